"""Composes a run's input from a file and options."""

from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType
from typing import Any

from edgetrain.errors import UsageError
from edgetrain.text.json_files import name_of, read_json
from edgetrain.text.values import share_of

DEFAULT_METRIC = "accuracy"


def compose(
    file: Path | None, options: Mapping[str, Any], defaults: Mapping[str, Any] = MappingProxyType({})
) -> dict[str, Any]:
    """Return a run's input: the fields of the file, overridden by the `options` that are not None.

    Keys of `options` can be nested, such as `client.epochs`. `defaults` apply to fields that neither of them has. The input is checked
    like in StartRun, so that errors are reported before the run starts.

    Raises:
        UsageError: the file is not a JSON object, or the task is missing.
        InvalidRunInput: a field is invalid; the message names it.
    """
    from edgetrain.federated.input_checks import parse_input

    document = {} if file is None else read_json_object(file)
    for name, value in options.items():
        if value is not None:
            _put(document, name.split("."), value)
    for name, value in defaults.items():
        _put(document, name.split("."), value, over=False)
    if "task" not in document:
        raise UsageError("the task is missing: expected --task, or --input FILE with a field `task`")
    parse_input(document)
    return document


def read_json_object(file: Path) -> dict[str, Any]:
    """Read a JSON object from a file, or from standard input for `-`.

    Raises:
        UsageError: the file cannot be read, or has no JSON object.
    """
    document = read_json(file, "a run's input, a JSON object with at least a task")
    if not isinstance(document, dict):
        raise UsageError(f"{name_of(file)} is not a JSON object: expected a run's input with at least a task")
    return document


def parse_target(text: str | None, task: str | None = None) -> dict[str, Any] | None:
    """Parse `accuracy=0.95`, `accuracy=95%` or `loss=0.2`. A value without a metric applies to the task's first metric.

    Raises:
        UsageError: the text has another form.
    """
    if text is None:
        return None
    metric, _, typed = text.rpartition("=")
    value = share_of(typed)
    if value is None:
        raise UsageError(f"--target is {text!r}: expected METRIC=VALUE, such as accuracy=0.95 or accuracy=95%")
    return {"metric": metric.strip() or _first_metric(task), "value": value}


def _first_metric(task: str | None) -> str:
    """Return the first metric of a task, or accuracy if the task is not installed here."""
    from edgetrain.errors import TaskNotFound
    from edgetrain.tasks.registry import get_task

    try:
        return DEFAULT_METRIC if task is None else get_task(task).metrics[0]
    except TaskNotFound:
        return DEFAULT_METRIC


def _put(document: dict[str, Any], path: list[str], value: Any, *, over: bool = True) -> None:
    for name in path[:-1]:
        inner = document.setdefault(name, {})
        if not isinstance(inner, dict):
            return  # the check of the input reports the invalid field
        document = inner
    if over or path[-1] not in document:
        document[path[-1]] = value
