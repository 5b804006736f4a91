"""Decide how the metrics of a trainer, a task file with its own training code, are computed.

Either the file's `evaluate` function returns them, or Edgetrain computes them exactly from the outputs of its
`predict` function.
Throughout, `defined` holds the file's variables and functions by name,
and `mentions` what its code uses: `names` are the global names that it reads, and `words` its strings and the names of
its keyword arguments. A *built-in* metric is one that Edgetrain can compute itself.
"""

from collections.abc import Iterator, Mapping, Sized
from pathlib import Path
from typing import Any

from edgetrain.contracts import METRICS, SHORT_METRICS, Kind
from edgetrain.contracts.metrics import ENDINGS
from edgetrain.errors import TaskInvalid
from edgetrain.models.runtime.metrics.task_metrics import LOSS_OF_KIND, can_measure
from edgetrain.tasks.files.trainer_variables import Mentions
from edgetrain.tasks.kinds import METRICS_OF_KIND


def should_call_predict(defined: Mapping[str, Any], mentions: Mentions, *, reads: bool) -> bool:
    """Return whether Edgetrain should call a trainer's `predict` function to compute metrics.

    If `evaluate` appears to return all metrics, `predict` is taken for a helper of the file,
    except in a detector or with `reads`, which means that the trainer reads its clients' folders itself.
    """
    if not callable(defined.get("predict")):
        return False
    if reads or defined.get("kind") == "detection" or not callable(defined.get("evaluate")):
        return True
    known = _list_built_in_metrics(defined)
    # `evaluate` appears to return all metrics if the code reads the variable `metrics`, or has the name of each
    # built-in one as a string or a keyword.
    return bool(known) and "metrics" not in mentions.names and not set(known) <= mentions.words


def warn_about_unused_predict(defined: Mapping[str, Any], mentions: Mentions, *, predicts: bool) -> Iterator[str]:
    """Yield a warning if neither Edgetrain (see `predicts`) nor the trainer's own code calls its `predict`."""
    if not predicts and callable(defined.get("predict")) and "predict" not in mentions.names:
        known = _list_built_in_metrics(defined)
        remedy = f"remove {', '.join(known)} from evaluate" if known else "add one such as accuracy to `metrics`"
        yield f"`predict` is not called, because evaluate returns all metrics: {remedy} to get exact ones."


def build_metric_attributes(defined: Mapping[str, Any], labels: Any, path: Path, *, predicts: bool) -> dict[str, Any]:
    """Return the task's attributes `loss`, `metrics` and `predicts`, as far as a trainer's functions determine them.

    `predicts` is whether Edgetrain computes metrics from the outputs of `predict`. An `evaluate` function becomes the
    task's `loss`.

    Raises:
        TaskInvalid: the file has a metric that neither `evaluate` nor `predict` can provide,
            or lacks the labels that `predict` needs.
    """
    evaluate = defined.get("evaluate")
    kind = defined.get("kind", "classification")
    attributes: dict[str, Any] = {}
    if callable(evaluate):
        # The attributes go into a class, where a plain function would become a method.
        attributes["loss"] = staticmethod(evaluate)
    if not predicts:
        return attributes
    # The user's value may be unhashable, so it is not looked up in the dictionary.
    if kind not in tuple(LOSS_OF_KIND):
        raise TaskInvalid(f"{path}: kind is {kind!r}: expected classification, multilabel, regression or detection")
    # `labels` are the names of the classes, as the file gives them. Only their absence is checked here.
    if isinstance(labels, Sized) and not len(labels):
        raise TaskInvalid(
            f'{path} has predict and no labels: expected the names of the classes, such as labels = ["no", "yes"], '
            'or kind = "regression"'
        )
    metrics = _read_metrics(defined)
    if kind != "detection":
        _check_metrics(metrics, kind, path, has_evaluate=callable(evaluate))
    elif metrics != METRICS_OF_KIND["detection"]:
        raise TaskInvalid(f"{path}: metrics is set: expected none for a detector, which gets ap50 and ap")
    # `attributes` comes last, so `evaluate` takes the place of the kind's usual loss.
    return {"predicts": True, "metrics": metrics, "loss": LOSS_OF_KIND[kind], **attributes}


def _check_metrics(metrics: tuple[Any, ...], kind: Kind, path: Path, *, has_evaluate: bool) -> None:
    """Refuse a built-in metric that does not suit the kind of task, and a custom one if there is no `evaluate`."""
    for name in metrics:
        # `ENDINGS`, such as `_score`, are the endings that the name of a custom metric may have.
        if _is_built_in_metric(name) and not can_measure(kind, name):
            raise TaskInvalid(
                f"{path}: metrics has {name}, which does not follow from the answers of a {kind}: expected one of "
                f"docs/tasks.md, or a name that ends in {', '.join(ENDINGS)} for a number that evaluate returns"
            )
        if not has_evaluate and not _is_built_in_metric(name):
            raise TaskInvalid(
                f"{path}: metrics has {name!r}, which is none of docs/tasks.md: "
                "expected one of these, or an evaluate that returns it"
            )


def _read_metrics(defined: Mapping[str, Any]) -> tuple[Any, ...]:
    """Return a trainer's `metrics` as a tuple, without validating them. The default depends on its kind of task."""
    # The kind is not validated yet and may be unhashable, so it is compared instead of looked up.
    usual = next(
        (names for kind, names in METRICS_OF_KIND.items() if kind == defined.get("kind", "classification")), ()
    )
    given = defined.get("metrics", usual)
    return tuple(given) if isinstance(given, tuple | list) else (given,)


def _list_built_in_metrics(defined: Mapping[str, Any]) -> list[str]:
    """Return the names of a trainer's metrics that are built into Edgetrain."""
    return [name for name in _read_metrics(defined) if _is_built_in_metric(name)]


def _is_built_in_metric(name: Any) -> bool:
    """Return whether a value is the full or short name of a built-in metric other than the loss."""
    return isinstance(name, str) and name != "loss" and SHORT_METRICS.get(name, name) in METRICS
