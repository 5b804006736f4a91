"""Give a command the options that are declared for the Python API, so that both have the same ones.

Typer reads a command's options from its signature. Each decorator here replaces one parameter of that signature with a
group of options, and passes their values to the command as one object. `edgetrain.common.options` says how an option is
declared.

The modules in `cli/commands/` apply the decorators. There are two sets of options:

- *Data options* say which files are read, and how they become examples. `DATA_ANNOTATIONS` has the declaration of each
  by its name in Python, and `DATA_OPTIONS` has all names. `PREDICTING`, `NOTATION`, `DESCRIBING` and `MEASURING` are
  groups of these names.
- *Run options* set the fields of a run's input, such as the number of rounds. `RunOptions` declares them, and `OPTIONS`
  has all names.

A declaration has the form `Annotated[int | None, Option(...)]`. `list_types` returns its types, and `option_of` its
`Option`.
"""

import inspect
from collections.abc import Callable, Collection, Iterable
from enum import Enum
from functools import wraps
from pathlib import Path
from typing import Annotated, Any, Literal

import typer

from edgetrain.cli.numbers import parse_version, share
from edgetrain.common.options import flag, list_types, option_of
from edgetrain.common.text.option_groups import DESCRIBING, MEASURING, NOTATION, PREDICTING
from edgetrain.datasets.option_fields import DATA_ANNOTATIONS, DATA_OPTIONS
from edgetrain.datasets.options import DataOptions
from edgetrain.server.validation.run_options import OPTIONS, RUN, RunOptions

Command = Callable[..., None]
# Two options that commands declare directly, without a decorator. `RUN` is the title of their panel in `--help`.
InputFile = Annotated[
    Path | None,
    typer.Option(
        "--input",
        metavar="FILE",
        help="JSON file with the run's input (docs/reference/run-input.md), or `-` for standard input. Options "
        "override its fields.",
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
    return _add_data_options(command, DATA_OPTIONS)


def with_reading_options(command: Command) -> Command:
    """Replace a command's parameter `options` with the data options that say how a table or a log is read."""
    return _add_data_options(command, PREDICTING)


def with_notation_options(command: Command) -> Command:
    """Replace a command's parameter `options` with the data options that say how a table's cells are written."""
    return _add_data_options(command, NOTATION)


def with_describing_options(command: Command) -> Command:
    """Replace a command's parameter `options` with the data options of `edgetrain tasks new`.

    They describe the data of the new task, or say how its sample of example data (`--sample`) is read.
    """
    return _add_data_options(command, DESCRIBING)


def with_measuring_options(command: Command) -> Command:
    """Replace a command's parameter `options` with the data options that name and read labelled files.

    `edgetrain evaluate` uses them to measure an existing model.
    """
    # The options that take a path. Most of them name the data in one format, as `--csv` and `--coco` do.
    paths = [name for name, annotation in DATA_ANNOTATIONS.items() if Path in list_types(annotation)]
    # `files` is `--data`, which the command declares itself. `public_test` names a separate test set, which the command
    # does not need, because it measures on all examples.
    formats = [name for name in paths if name not in ("files", "public_test")]
    return _add_data_options(command, (*formats, *MEASURING))


def with_run_options(*names: str) -> Callable[[Command], Command]:
    """Return a decorator that replaces a command's parameter `run_options` with run options.

    That parameter then receives a dict with only the options that the user has given.

    Args:
        *names: The options' names in Python. Default: all.
    """
    annotations = {name: RunOptions.__annotations__[name] for name in names or OPTIONS}

    def is_set(name: str, value: Any) -> bool:
        if value is False:  # a plain flag is also false if it is not given
            return _has_opposite(annotations[name])
        return value is not None

    def select_set(**values: Any) -> dict[str, Any]:
        return {name: value for name, value in values.items() if is_set(name, value)}

    options = [_make_parameter(name, annotation) for name, annotation in annotations.items()]
    return lambda command: replace_parameter(command, "run_options", options, select_set)


def read_input(file: Path | None) -> dict[str, Any]:
    """Return the JSON document in the file of `--input`, or an empty one if that option is not given."""
    from edgetrain.runs.inputs import read_json_object

    return {} if file is None else read_json_object(file)


def _add_data_options(command: Command, names: Iterable[str]) -> Command:
    options = [_make_parameter(name, DATA_ANNOTATIONS[name]) for name in names]
    return replace_parameter(command, "options", options, DataOptions)


def replace_parameter(
    command: Command, replaced: str, options: Collection[inspect.Parameter], combine: Callable[..., Any]
) -> Command:
    """Return the command with a group of options in place of one of its parameters.

    Args:
        command: The command's function.
        replaced: The name of that parameter.
        options: The group's options, in the form that Typer reads.
        combine: Gets the options' values as keywords, and returns the value of the replaced parameter.
    """

    @wraps(command)
    def run(**values: Any) -> None:
        # Typer passes every option as a keyword. The group's values are taken out, and the others are the command's
        # own.
        combined = combine(**{option.name: values.pop(option.name, option.default) for option in options})
        command(**{replaced: combined}, **values)

    signature = inspect.signature(command)
    parameters: list[inspect.Parameter] = []
    for parameter in signature.parameters.values():
        if parameter.name == replaced:
            parameters += options
        else:
            parameters.append(parameter)
    run.__signature__ = signature.replace(parameters=parameters)  # type: ignore[attr-defined]  # Typer reads it
    run.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    return run


def _has_opposite(annotation: Any) -> bool:
    """Return whether an option has the form `--x/--no-x`, so that false differs from not being given."""
    option = option_of(annotation)
    return option is not None and any("/" in name for name in option.flags)


def _make_parameter(name: str, annotation: Any) -> inspect.Parameter:
    """Return a declared option in the form that Typer reads."""
    option = option_of(annotation)
    assert option is not None, name  # noqa: S101
    types = list_types(annotation)
    settings: dict[str, Any]
    # An option that accepts "live" is a version, and a share is a fraction that may be typed as `20%`. Their parsers
    # replace Typer's own conversion and its bounds.
    if Literal["live"] in types:
        settings = {"parser": parse_version}
    elif option.is_share:
        settings = {"parser": share}
    else:
        settings = {"min": option.least}
    info = typer.Option(
        *(option.flags or (flag(name),)),
        help=option.help,
        show_default=option.default or False,
        metavar=option.metavar,
        rich_help_panel=option.panel,
        **settings,
    )
    # The Python API may accept several types for an option, but the command line accepts only the first.
    kind = types[0] if _can_be_typed(types[0]) else str
    keyword = inspect.Parameter.KEYWORD_ONLY
    # A plain flag defaults to False. Every other option defaults to None, which means that it was not given.
    if kind is bool and not _has_opposite(annotation):
        return inspect.Parameter(name, keyword, default=False, annotation=Annotated[bool, info])
    return inspect.Parameter(name, keyword, default=None, annotation=Annotated[kind | None, info])


def _can_be_typed(kind: Any) -> bool:
    """Return whether Typer converts words to this type. Other options arrive as text, which the Python API parses."""
    return kind in (int, float, bool, Path, list[str]) or (isinstance(kind, type) and issubclass(kind, Enum))
