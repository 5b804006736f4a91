"""Print the parameters in a command's help: examples and the usual options first, then the others by topic.

A command with many options is decorated with a `Layout`. `edgetrain.cli.groups` calls `print_parameters` for every
command, and the generated reference of the commands uses `describe_parameter`, too.

A *parameter* is one of Typer's objects for an option or a positional argument, and `context` is Typer's context of the
command. A *panel* is a framed part of the help with a title, which a parameter names in `rich_help_panel`. Rich draws
the panels. It is imported on use, because every command imports this module.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

#: The titles of the help's parts. `OTHER` is the panel of options that name none.
EXAMPLES: Final = "Examples"
USUAL: Final = "Usual options"
OTHER: Final = "Other options"
#: Width of the column with the options' names.
NAMES_WIDTH: Final = 26


@dataclass(frozen=True, kw_only=True)
class Layout:
    """A decorator that arranges a command's help.

    Attributes:
        topics: The titles of the panels, in their order. Each option names its own panel.
        usual: The parameters that are moved into the first panel.
        examples: Command lines to show first. A command with very many options has these and a `summary` in place of
            `usual`, so that the beginning of its help fits on one screen.
        summary: A few words for each usual parameter. Its whole text follows under its topic.
        hidden: The parameters that the help leaves out.
    """

    topics: tuple[str, ...]
    usual: tuple[str, ...] = ()
    examples: tuple[str, ...] = ()
    summary: Mapping[str, str] = field(default_factory=dict)
    hidden: tuple[str, ...] = ()

    def __call__[Command: Callable[..., Any]](self, command: Command) -> Command:
        """Attach the layout to a command's function."""
        vars(command)["layout"] = self
        return command

    def arranged(self, options: Sequence[Any]) -> list[Any]:
        """Give Typer's options their panels and hide some, in place. Return them in the order of the help.

        The `usual` ones come first. The others follow by topic, and keep their order within a topic.
        """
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


class Described(NamedTuple):
    """An option or an argument as the help and the reference show it.

    `names` are its spellings with the placeholder of its value, and `about` is its help text. `default` and `variable`,
    the environment variable that sets it, may be empty.
    """

    names: str
    about: str
    default: str
    variable: str


def describe_parameter(parameter: Any, context: Any) -> Described:
    """Return a parameter's texts without Typer's notation, such as `<int range>` and `x>=1`."""
    names, text = parameter.get_help_record(context)
    # Typer appends a bracket such as `[env var: NAME; default: 3; x>=1]`. A default in words is in parentheses.
    added = text.removeprefix(parameter.help or "")
    # Group 1 is a default in parentheses, and group 2 a plain one. The end of the pattern skips a range.
    default = re.search(r"default: (?:\((.*)\)|(.*?))(?:; [^()]*)?\]$", added)
    variable = re.search(r"env var: (\w+)", added)
    return Described(
        names=_name_argument(parameter) if _is_argument(parameter) else names.replace(" range>", ">"),
        about=" ".join((parameter.help or "").split()) + _describe_bounds(parameter),
        default="" if default is None else default[1] or default[2],
        variable="" if variable is None else variable[1],
    )


def _is_argument(parameter: Any) -> bool:
    return bool(parameter.param_type_name == "argument")


def _name_argument(parameter: Any) -> str:
    """Return an argument's name as in a line of usage: with `...` if it repeats, and in brackets if it is optional."""
    name = (parameter.metavar or parameter.name.upper()).strip("[].") + ("..." if parameter.nargs == -1 else "")
    return name if parameter.required else f"[{name}]"


def _describe_bounds(parameter: Any) -> str:
    """Return a sentence with the range of a number, with a space before it, or an empty text."""
    # A minimum of 0 or 1 is not worth a sentence, unless there is a maximum too.
    least = parameter.min or 0
    if parameter.max is None:
        return f" At least {least}." if least > 1 else ""
    return f" {least} to {parameter.max}."


def print_parameters(parameters: Sequence[Any], context: Any, layout: Layout | None) -> None:
    """Print the part of a help that follows the command's description."""
    if layout is not None and layout.examples:
        by_name = {parameter.name: parameter for parameter in parameters}
        _print_examples(layout.examples)
        summary = layout.summary.items()
        _print_panel(USUAL, ((describe_parameter(by_name[name], context).names, words) for name, words in summary))
    options_title = "Options" if layout is None else OTHER
    panels: dict[str, list[tuple[str, str]]] = {}
    # Arguments come first. The sort is stable, so the options keep the order that `Layout.arranged` gave them.
    for parameter in sorted(parameters, key=lambda parameter: not _is_argument(parameter)):
        if not parameter.hidden:
            usual = "Arguments" if _is_argument(parameter) else options_title
            panels.setdefault(parameter.rich_help_panel or usual, []).append(_make_row(parameter, context))
    for title, rows in panels.items():
        _print_panel(title, rows)


def _make_row(parameter: Any, context: Any) -> tuple[str, str]:
    """Return a parameter's two cells in a panel: its names, and its help with notes such as the default."""
    described = describe_parameter(parameter, context)
    notes = []
    if described.variable:
        notes.append(f"env var: {described.variable}")
    if described.default:
        notes.append(f"default: {described.default}")
    if parameter.required and not _is_argument(parameter):
        notes.append("required")
    return described.names, described.about + (f" [{'; '.join(notes)}]" if notes else "")


def print_paragraph(text: str) -> None:
    """Print a text without its backticks, with the margin that the rest of a help has."""
    from rich.console import Console
    from rich.padding import Padding
    from rich.text import Text

    Console().print(Padding(Text(text.replace("`", "")), (0, 1)))


def _print_examples(examples: Iterable[str]) -> None:
    """Print commands without a frame, so that they can be copied."""
    from rich.console import Console

    console = Console(highlight=False, markup=False, soft_wrap=True)
    console.print(f" {EXAMPLES}:", style="bold")
    for example in examples:
        console.print(f"  {example}")
    console.print()


def _print_panel(title: str, rows: Iterable[tuple[str, str]]) -> None:
    """Print names and texts in two columns. Typer's own six columns leave a third of a narrow terminal for the text."""
    from rich.console import Console
    from rich.panel import Panel
    from rich.table import Table
    from rich.text import Text

    table = Table.grid(padding=(0, 1))
    table.add_column(width=NAMES_WIDTH, overflow="fold")
    table.add_column(overflow="fold")
    for names, about in rows:
        name = Text(names)
        name.highlight_regex(r"(?<!\S)-[\w-]+", "bold cyan")
        table.add_row(name, Text(about.replace("`", "")))
    Console().print(Panel(table, title=title, title_align="left", border_style="dim"))
