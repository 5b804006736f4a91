"""Write docs/reference/commands.md from the command line itself."""

from collections.abc import Iterator
from itertools import groupby
from pathlib import Path
from typing import Any, Final

import typer

from edgetrain.cli.app import CONTENTS, app
from edgetrain.cli.layout import describe_parameter, layout_of

PAGE: Final = Path(__file__).parents[1] / "docs" / "reference" / "commands.md"
#: Options that have the same meaning wherever they occur.
SHARED: Final = ("cloud", "stack", "data_dir", "as_json")
HEAD: Final = """\
# Commands

Every command and option, as `edgetrain COMMAND --help` shows them. `make generate` writes this page.

`--version` prints the version. `--verbose`, anywhere in the line, shows all details, and an error's traceback.
How commands end, and what they print with `--json`: [reference](README.md).
"""


def write() -> None:
    """Write the page."""
    PAGE.write_text(page(), encoding="utf-8")


def page() -> str:
    """Return the page as it should be."""
    root = typer.main.get_command(app)
    parts = [HEAD, "\n".join(["| command | what it does |", "| --- | --- |", *_contents(root)]) + "\n"]
    parts += ["## Shared options\n", _shared(root)]
    for panel, listed in _panels(root).items():
        parts.append(f"## {panel}\n")
        for words, command in listed.items():
            parts.extend(_section(command, ("edgetrain", *words)))
    return "\n".join(parts)


def commands(command: Any, path: tuple[str, ...] = ("edgetrain",)) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Yield each command and group with the words that call it."""
    yield path, command
    for name, inner in getattr(command, "commands", {}).items():
        yield from commands(inner, (*path, name))


def _panels(root: Any) -> dict[str, dict[tuple[str, ...], Any]]:
    """Return the commands and groups of each panel by their words. Each stands in the first panel that has it."""
    left = dict(commands(root, ()))
    panels = {}
    for panel, names in CONTENTS.items():
        starts = [tuple(name.split()) for name in names]
        panels[panel] = {
            words: left.pop(words) for start in starts for words in list(left) if words[: len(start)] == start
        }
    return panels


def _is_only_a_group(command: Any) -> bool:
    return hasattr(command, "commands") and not command.params


def _contents(root: Any) -> Iterator[str]:
    for panel, listed in _panels(root).items():
        yield f"| **{panel}** | |"
        for words, command in listed.items():
            if not _is_only_a_group(command):
                about = command.help.strip().partition("\n\n")[0]
                yield f"| [`{' '.join(words)}`](#edgetrain-{'-'.join(words)}) | {' '.join(about.split())} |"


def _section(command: Any, words: tuple[str, ...]) -> Iterator[str]:
    yield f"### {' '.join(words)}\n"
    if _is_only_a_group(command):
        yield f"{command.help.strip()}\n"
        return
    context = typer.Context(command, info_name=command.name)
    arguments = [describe_parameter(one, context).names for one in command.params if one.param_type_name == "argument"]
    yield f"```text\n{' '.join([*words, *arguments, '[OPTIONS]'])}\n```\n"
    yield f"{command.help.strip()}\n"
    own = [parameter for parameter in command.params if parameter.name not in SHARED and not parameter.hidden]
    if (layout := layout_of(command.callback)) is not None:
        if layout.examples:
            yield "\n".join(["```sh", *layout.examples, "```\n"])
        for topic, options in groupby(own, lambda option: option.rich_help_panel):
            yield f"**{topic}**\n"
            yield _table(command, list(options))
    elif own:
        yield _table(command, own)
    if shared := [f"`{parameter.opts[0]}`" for parameter in command.params if parameter.name in SHARED]:
        yield f"{'Also' if own else 'Options:'} {', '.join(shared)} ([shared options](#shared-options)).\n"


def _shared(root: Any) -> str:
    """Return the table of the options that most commands have, as one of them explains them."""
    status = root.commands["status"]
    return _table(status, [parameter for parameter in status.params if parameter.name in SHARED])


def _table(command: Any, parameters: list[Any]) -> str:
    return "\n".join(["| option | meaning | default |", "| --- | --- | --- |", *_rows(command, parameters)]) + "\n"


def _rows(command: Any, parameters: list[Any]) -> Iterator[str]:
    context = typer.Context(command, info_name=command.name)
    for parameter in parameters:
        name, about, default, variable = describe_parameter(parameter, context)
        about += f" Environment variable: `{variable}`." if variable else ""
        cells = [f"`{name}`", about, default or ("required" if parameter.required else "")]
        yield f"| {' | '.join(cell.replace('|', chr(92) + '|') for cell in cells)} |".replace("|  |", "| |")
