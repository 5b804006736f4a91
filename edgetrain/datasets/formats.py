"""Find the source or file format that the data options name, and check the other options against it.

Each start of the command imports this module, so it imports the kinds of input only on use.

A *format* is a way of storing files, such as `csv` or `coco`, and most formats are also the name of the option that
gives their path. A *kind of input* is what a model takes, such as rows, logs or images; it reads one or more formats. A
*source* is a format, or one of the options in `WITHOUT_FILES`. The option `files` (`--data`) gives a path without a
format, which `detect_format` in `options.py` then finds out. `options.given()` lists the options that are set.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from edgetrain.common.options import flag, list_texts
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_groups import TEST_OPTIONS
from edgetrain.common.text.option_words import option
from edgetrain.datasets.option_fields import OptionFields
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.inputs.base import FileFormat, InputKind
    from edgetrain.tasks.base import Task

#: Option for data that are not the user's files -> the options that can be combined with it.
WITHOUT_FILES: Final = {
    "generate_writers": TEST_OPTIONS,
    "dataset": ("test_share", "clients", "alpha"),
    "generate": (),
}
#: The options that apply to the data that come with a task.
FOR_BUILT_IN_DATA: Final = ("clients", "alpha")
#: Pairs of options that exclude each other, whatever the data are.
EXCLUSIVE_PAIRS: Final = (
    ("header", "no_header"),
    ("clients", "client_column"),
    ("public_test", "test_last"),
    ("test_clients", "test_share"),
    ("test_clients", "test_last"),
    ("test_clients", "public_test"),
)


def list_named_sources(options: OptionFields) -> list[str]:
    """Return the given options that each name a source of data, such as `csv` or `dataset`. `files` is not one."""
    from edgetrain.inputs.registry import list_formats

    sources = {*list_formats(), *WITHOUT_FILES}
    return [name for name in options.given() if name in sources]


def find_format(options: OptionFields) -> "FileFormat | None":
    """Return the format of the files that the options name, after `detect_format`; None if they name no files."""
    from edgetrain.inputs.registry import list_formats

    # `DetectedOptions` name a format that has no option of its own. Their module imports this one.
    if hasattr(options, "format"):
        return list_formats()[options.format]
    named = [one for name, one in list_formats().items() if name in options.given()]
    for candidate in named:
        # One format's option may belong to another, as `--images` does to `--coco`.
        if not any(candidate.name in other.options for other in named):
            return candidate
    return None


def list_combinable(source: str | None) -> set[str]:
    """Return the options that can be combined with a result of `DataOptions.source`, for any kind of input.

    None stands for the data that come with the task.
    """
    from edgetrain.inputs.registry import list_readers

    if source is None:
        return {*FOR_BUILT_IN_DATA}
    if source in WITHOUT_FILES:
        return {*WITHOUT_FILES[source]}
    return {name for kind in list_readers(source) for name in kind.get_format(source).options}


def check_pairs(options: OptionFields) -> None:
    """Raise `UsageError` if two of the given options exclude each other."""
    given = options.given()
    for one, other in EXCLUSIVE_PAIRS:
        if one in given and other in given:
            raise UsageError(f"{option(one)} and {option(other)} cannot be combined: expected only one of them")


def check_kind_options(options: OptionFields, kind: "InputKind", format_name: str, task: "Task | None" = None) -> None:
    """Raise `UsageError` for an option that has no effect when one kind of input reads a format.

    Several kinds may read the same format, as rows and logs both come from tables. If the option belongs to another of
    them, the message says how to get that kind.

    Args:
        options: What the user has given.
        kind: The kind of input that reads the files.
        format_name: The files' format, such as `csv`.
        task: The task for which they are read, or None if one is generated from them.
    """
    from edgetrain.inputs.registry import list_readers
    from edgetrain.tasks.base import advise_generating

    file_format = kind.get_format(format_name)
    for name in options.given():
        if name in (format_name, "files", *file_format.options):
            continue
        for other_kind in list_readers(format_name):
            other_format = other_kind.get_format(format_name)
            # `chosen_by` lists the options that select a kind, as `--window` selects logs.
            if other_kind.chosen_by and name in other_format.options:
                purpose = f"{option(name)} is for {other_format.contents}"
                if task is None:
                    raise UsageError(f"{purpose}: expected {' or '.join(map(flag, other_kind.chosen_by))}, too")
                raise UsageError(f"{purpose}, which task {task.name} does not take. {advise_generating(task)}")
        raise UsageError(f"{option(name)} has no effect on {file_format.contents}: leave it out")
    check_one_label(kind, list_texts(options.label_column), options.learn)


def check_one_label(kind: "InputKind", label_columns: Sequence[str], learn: str | None = None) -> None:
    """Raise `UsageError` for several label columns or for tags, unless the examples are rows of tables."""
    if kind.name == "tables":
        return
    if len(label_columns) > 1:
        raise UsageError(
            f"{option('label_column')} names {listed(label_columns)}, but only rows of a table can have several label "
            f"columns: expected one for {kind.noun}, and a task for each"
        )
    if learn == "tags":
        raise UsageError(
            f"{option('learn', 'tags')} is only for rows of a table: expected classes or numbers for {kind.noun}"
        )
