"""Give a command the options of a table that the Python API has, too (`edgetrain.common.options`)."""

import inspect
from collections.abc import Callable, Mapping
from enum import Enum
from functools import wraps
from pathlib import Path
from typing import Annotated, Any, Literal, get_args

import typer

from edgetrain.cli.numbers import parse_version, share
from edgetrain.common.options import flag, option_of
from edgetrain.common.text.option_groups import DESCRIBING, NOTATION
from edgetrain.datasets.options import MEASURING, PREDICTING, DataOptions
from edgetrain.server.validation.run_options import OPTIONS, RUN, RunOptions

Command = Callable[..., None]
InputFile = Annotated[
    Path | None,
    typer.Option(
        "--input",
        metavar="FILE",
        help=(
            "JSON file with the run's input (docs/reference/run-input.md), or `-` for standard input. "
            "Options override its fields."
        ),
        rich_help_panel=RUN,
    ),
]
TaskName = Annotated[
    str | None,
    typer.Option(
        help="Name of the task (`edgetrain tasks list`), or the Python file of your own task.", rich_help_panel=RUN
    ),
]


def with_data_options(command: Command) -> Command:
    """Give a command all data options in place of its parameter `options`, which receives `DataOptions`."""
    return _expanded(command, "options", DataOptions.__annotations__, DataOptions)


def with_reading_options(command: Command) -> Command:
    """Do the same with only the options that say how the file of a table or a log is read."""
    return _expanded(command, "options", {name: DataOptions.__annotations__[name] for name in PREDICTING}, DataOptions)


def with_notation_options(command: Command) -> Command:
    """Do the same with the options that say how a table's cells are written."""
    return _expanded(command, "options", {name: DataOptions.__annotations__[name] for name in NOTATION}, DataOptions)


def with_describing_options(command: Command) -> Command:
    """Do the same with the options that describe the data of a new task, or say how its sample is read."""
    return _expanded(command, "options", {name: DataOptions.__annotations__[name] for name in DESCRIBING}, DataOptions)


def with_measuring_options(command: Command) -> Command:
    """Do the same with the options that name labelled files for an existing model."""
    table = DataOptions.__annotations__
    paths = [name for name, annotation in table.items() if Path in get_args(get_args(annotation)[0])]
    names = [name for name in (*paths, *MEASURING) if name not in ("files", "public_test")]
    return _expanded(command, "options", {name: table[name] for name in names}, DataOptions)


def with_run_options(*names: str) -> Callable[[Command], Command]:
    """Give a command these run options, or all, in place of its parameter `run_options`,
    which receives those that are set.
    """
    table = {name: RunOptions.__annotations__[name] for name in names or OPTIONS}

    def given(**values: Any) -> dict[str, Any]:
        return {
            name: value
            for name, value in values.items()
            if value is not None and (value is not False or _has_opposite(table[name]))
        }

    return lambda command: _expanded(command, "run_options", table, given)


def read_input(file: Path | None) -> dict[str, Any]:
    """Return the document of `--input`."""
    from edgetrain.sdk.runs.inputs import read_json_object

    return {} if file is None else read_json_object(file)


def _expanded(command: Command, whole: str, table: Mapping[str, Any], combine: Callable[..., Any]) -> Command:
    signature = inspect.signature(command)
    added = [_parameter(name, annotation) for name, annotation in table.items()]

    @wraps(command)
    def run(**values: Any) -> None:
        combined = combine(**{name: values.pop(name, None) for name in table})
        command(**{whole: combined}, **values)

    parameters = [one for own in signature.parameters.values() for one in (added if own.name == whole else [own])]
    run.__signature__ = signature.replace(parameters=parameters)  # type: ignore[attr-defined]  # Typer reads it
    run.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    return run


def _has_opposite(annotation: Any) -> bool:
    """Return whether an option has the form `--x/--no-x`, so that false differs from not being given."""
    option = option_of(annotation)
    return option is not None and any("/" in name for name in option.flags)


def _parameter(name: str, annotation: Any) -> inspect.Parameter:
    """Return Typer's form of an option.

    Its type is the first that Python takes, or text if a command line has no such values.
    """
    option = option_of(annotation)
    first = get_args(get_args(annotation)[0])[0]
    assert option is not None, name  # noqa: S101
    is_typed = first in (int, float, bool, Path, list[str]) or (isinstance(first, type) and issubclass(first, Enum))
    settings: dict[str, Any] = {"parser": share} if option.is_share else {"min": option.least}
    if Literal["live"] in get_args(get_args(annotation)[0]):
        settings = {"parser": parse_version}
    info = typer.Option(
        *(option.flags or (flag(name),)),
        help=option.help,
        show_default=option.default or False,
        metavar=option.metavar,
        rich_help_panel=option.panel,
        **settings,
    )
    is_flag = first is bool and not _has_opposite(annotation)
    kind, default = (bool, False) if is_flag else ((first if is_typed else str) | None, None)
    return inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, default=default, annotation=Annotated[kind, info])
