"""The order of a long help: the usual options first, then the others by topic."""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Any, Final, TypeVar

USUAL: Final = "Usual options"
OTHER: Final = "Other options"
#: Width of the column with the options' names.
NAMES_WIDTH: Final = 26

Command = TypeVar("Command", bound=Callable[..., Any])


@dataclass(frozen=True, kw_only=True)
class Layout:
    """A decorator that arranges a command's help. `usual` and `hidden` name parameters, and `topics` are the panels in their order."""

    usual: tuple[str, ...]
    topics: tuple[str, ...]
    hidden: tuple[str, ...] = ()

    def __call__(self, command: Command) -> Command:
        """Attach the layout to a command's function."""
        vars(command)["layout"] = self
        return command

    def arranged(self, options: Sequence[Any]) -> list[Any]:
        """Give Typer's options their panels, and return them in the order of the help."""
        by_name = {option.name: option for option in options}
        for name in self.hidden:
            by_name[name].hidden = True
        usual = [by_name.pop(name) for name in self.usual]
        for option in options:
            option.rich_help_panel = USUAL if option in usual else option.rich_help_panel or OTHER
        panels = (*self.topics, OTHER)
        return [*usual, *sorted(by_name.values(), key=lambda option: panels.index(option.rich_help_panel))]


def layout_of(function: object) -> Layout | None:
    """Return the layout of a command's function, or None if it has none."""
    return getattr(function, "layout", None)


def print_options(options: Sequence[Any], context: Any) -> None:
    """Print arranged options in panels of two columns. Typer's own six columns leave a third of a narrow terminal for the text."""
    from rich.console import Console
    from rich.panel import Panel
    from rich.table import Table
    from rich.text import Text

    shown = [option for option in options if not option.hidden]
    for topic, members in groupby(shown, lambda option: option.rich_help_panel or OTHER):
        table = Table.grid(padding=(0, 1))
        table.add_column(width=NAMES_WIDTH, overflow="fold")
        table.add_column(overflow="fold")
        for option in members:
            names, about = option.get_help_record(context)
            name = Text(names.replace("<int range>", "<int>"))
            name.highlight_regex(r"(?<!\S)-[\w-]+", "bold cyan")
            about = re.sub(r"default: \((.*)\)(?=[];])", r"default: \1", about).replace("  [", " [")
            table.add_row(name, Text(about.replace("`", "")))
        Console().print(Panel(table, title=topic, title_align="left", border_style="dim"))
