"""Explain why an update or a run failed, to people who are not administrators: the texts name no client."""

import inspect
from typing import Final

from edgetrain import errors

#: Errors that end an execution and have no class in this project.
OTHERS: Final = {
    "RunStopped": "The run was stopped.",
    "States.Timeout": "A step exceeded its time limit.",
    "States.TaskFailed": "A step failed.",
}
UNKNOWN: Final = "The run failed for an unexpected reason. Administrators can see the details."


def reason_of(error: str | None) -> str:
    """Return the meaning of an error's name: the first paragraph of its class's docstring."""
    kind = getattr(errors, error or "", None)
    if isinstance(kind, type) and issubclass(kind, errors.EdgetrainError):
        paragraph = inspect.cleandoc(kind.__doc__ or UNKNOWN).partition("\n\n")[0]
        return " ".join(paragraph.split()).replace("`", "")
    return OTHERS.get(error or "", UNKNOWN)
