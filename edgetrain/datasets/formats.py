"""Find the file format that the data options name, and check the other options against it."""

from typing import TYPE_CHECKING

from edgetrain.common.options import flag
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.datasets.options import DataOptions
    from edgetrain.inputs.base import FileFormat, InputKind
    from edgetrain.tasks.base import Task


def find_format(options: "DataOptions") -> "FileFormat | None":
    """Return the format of the files that the options name, after `detect_format`; None if they name no files."""
    from edgetrain.inputs.registry import list_formats

    if hasattr(options, "format"):  # DetectedOptions
        return list_formats()[options.format]
    named = [one for name, one in list_formats().items() if name in options.given()]
    return next((one for one in named if not any(one.name in other.options for other in named)), None)


def check_kind_options(options: "DataOptions", kind: "InputKind", format_name: str, task: "Task | None" = None) -> None:
    """Raise `UsageError` for an option that has no effect when this kind of input reads a format,
    for a task or a new one.
    """
    from edgetrain.inputs.registry import list_readers
    from edgetrain.tasks.base import advise_generating

    own = kind.get_format(format_name)
    for name in options.given():
        if name in (format_name, "files", *own.options):
            continue
        for other in list_readers(format_name):
            if other.chosen_by and name in (theirs := other.get_format(format_name)).options:
                purpose = f"{flag(name)} is for {theirs.contents}"
                if task is None:
                    raise UsageError(f"{purpose}: expected {' or '.join(map(flag, other.chosen_by))}, too")
                raise UsageError(f"{purpose}, which task {task.name} does not take. {advise_generating(task)}")
        raise UsageError(f"{flag(name)} has no effect on {own.contents}: leave it out")
