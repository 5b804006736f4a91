"""How a trainer's file is measured: by the numbers of its `evaluate`, or exactly, from the answers of its `predict`."""

from collections.abc import Iterator, Mapping, Sized
from pathlib import Path
from typing import Any

from edgetrain.contracts import METRICS, SHORT_METRICS
from edgetrain.contracts.metrics import ENDINGS
from edgetrain.errors import TaskInvalid
from edgetrain.runtime.metrics.task_metrics import LOSS_OF_KIND, can_measure
from edgetrain.tasks.files.trainer_variables import Mentions
from edgetrain.tasks.kinds import METRICS_OF_KIND


def has_predict(defined: Mapping[str, Any], mentions: Mentions, *, reads: bool) -> bool:
    """Return whether a file's `predict` is for Edgetrain. One whose `evaluate` returns all metrics may use the name for a helper."""
    if not callable(defined.get("predict")):
        return False
    if reads or defined.get("kind") == "detection" or not callable(defined.get("evaluate")):
        return True
    known = _known_metrics(defined)
    return bool(known) and "metrics" not in mentions.names and not set(known) <= mentions.words


def remarks_on_predict(defined: Mapping[str, Any], mentions: Mentions, *, predicts: bool) -> Iterator[str]:
    """Yield a sentence if neither Edgetrain nor the code calls a file's `predict`."""
    if not predicts and callable(defined.get("predict")) and "predict" not in mentions.names:
        known = _known_metrics(defined)
        remedy = f"remove {', '.join(known)} from evaluate" if known else "add one such as accuracy to `metrics`"
        yield f"`predict` is not called, because evaluate returns all metrics: {remedy} to get exact ones."


def measuring_of(defined: Mapping[str, Any], labels: Any, path: Path, *, predicts: bool) -> dict[str, Any]:
    """Return the attributes of a task that say how it is measured.

    Raises:
        TaskInvalid: the file has a metric that neither of its functions gives, or lacks the labels that `predict` needs.
    """
    evaluate, kind = defined.get("evaluate"), defined.get("kind", "classification")
    own: dict[str, Any] = {"loss": staticmethod(evaluate)} if callable(evaluate) else {}
    if not predicts:
        return own
    if kind not in tuple(LOSS_OF_KIND):
        raise TaskInvalid(f"{path}: kind is {kind!r}: expected classification, multilabel, regression or detection")
    if isinstance(labels, Sized) and not len(labels):
        raise TaskInvalid(
            f'{path} has predict and no labels: expected the names of the classes, such as labels = ["no", "yes"], or kind = "regression"'
        )
    metrics = _metrics_of(defined)
    if kind == "detection" and metrics != METRICS_OF_KIND["detection"]:
        raise TaskInvalid(f"{path}: metrics is set: expected none for a detector, which gets ap50 and ap")
    for name in () if kind == "detection" else metrics:
        if _is_known(name) and not can_measure(kind, name):
            raise TaskInvalid(
                f"{path}: metrics has {name}, which does not follow from the answers of a {kind}: expected one of docs/tasks.md, or a "
                f"name that ends in {', '.join(ENDINGS)} for a number that evaluate returns"
            )
        if not own and not _is_known(name):
            raise TaskInvalid(
                f"{path}: metrics has {name!r}, which is none of docs/tasks.md: expected one of these, or an evaluate that returns it"
            )
    return {"predicts": True, "metrics": metrics, "loss": LOSS_OF_KIND[kind], **own}


def _metrics_of(defined: Mapping[str, Any]) -> tuple[Any, ...]:
    usual = next(
        (names for kind, names in METRICS_OF_KIND.items() if kind == defined.get("kind", "classification")), ()
    )
    given = defined.get("metrics", usual)
    return tuple(given) if isinstance(given, tuple | list) else (given,)


def _known_metrics(defined: Mapping[str, Any]) -> list[str]:
    return [name for name in _metrics_of(defined) if _is_known(name)]


def _is_known(name: Any) -> bool:
    return isinstance(name, str) and name != "loss" and SHORT_METRICS.get(name, name) in METRICS
