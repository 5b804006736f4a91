"""The kinds of tasks, and the defaults that follow: a task's loss, its metrics and the shape of its labels.

The kinds are classification, multilabel, regression, detection and survival. A task may state its `kind`, its `loss`,
both or neither, and what it leaves out is derived from the rest. `Task` declares these attributes with `following`,
which computes a value from the class unless a subclass has set one.

A *trainer* is a task with the user's own training code in place of a Keras model. A *head* is one output of a model
that has several.
"""

import inspect
from collections.abc import Callable
from typing import Any, Final, cast, get_args

from edgetrain.contracts import METRICS, SHORT_METRICS, Kind, LabelScale, TensorSpec, find_metric
from edgetrain.contracts.metrics import CONCORDANCE, ENDINGS
from edgetrain.models.detection.centres import LOSSES as OF_DETECTORS
from edgetrain.models.runtime.metrics.task_metrics import LOSS_OF_KIND, can_measure

#: The name of the default loss, which is for exclusive classes.
CLASSES: Final = "softmax_cross_entropy"
#: A loss that a task defines as a function, or as a configured Keras object.
OWN: Final = "own"
#: Losses that take a model's raw scores, and never convert them to probabilities.
OF_LOGITS: Final = ("hinge", "squared_hinge", "categorical_hinge")
#: Keras's name of a loss -> the kind of tasks that it is for.
#: The binary losses are also for two classes with a single logit.
LOSSES: Final[dict[str, Kind]] = {
    **dict.fromkeys(
        (CLASSES, "categorical_focal_crossentropy", "categorical_hinge", "kl_divergence"), "classification"
    ),
    **dict.fromkeys(("binary_crossentropy", "binary_focal_crossentropy", "hinge", "squared_hinge"), "multilabel"),
    **dict.fromkeys(("dice", "tversky"), "multilabel"),
    **dict.fromkeys(("mean_squared_error", "mean_absolute_error", "huber", "log_cosh"), "regression"),
    **dict.fromkeys(("mean_absolute_percentage_error", "mean_squared_logarithmic_error"), "regression"),
    **dict.fromkeys(("poisson", "cosine_similarity"), "regression"),
    **dict.fromkeys(OF_DETECTORS, "detection"),
    LOSS_OF_KIND["survival"]: "survival",
}
#: Other names: Keras's abbreviations, and losses that differ only in the encoding of classes or logits.
OTHER_NAMES: Final = {
    "sparse_categorical_crossentropy": CLASSES,
    "categorical_crossentropy": CLASSES,
    "bce": "binary_crossentropy",
    "kld": "kl_divergence",
    "mae": "mean_absolute_error",
    "mape": "mean_absolute_percentage_error",
    "mse": "mean_squared_error",
    "msle": "mean_squared_logarithmic_error",
}
METRICS_OF_KIND: Final[dict[Kind, tuple[str, ...]]] = {
    "classification": ("accuracy",),
    "multilabel": ("f1_score", "accuracy"),
    "regression": ("mean_absolute_error", "r2_score"),
    "detection": ("ap50", "ap"),
    "survival": (CONCORDANCE,),
}
#: For numbers that are mostly zero. The absolute error rewards their median, so always answering 0 would win by it.
METRICS_OF_MEANS: Final = ("root_mean_squared_error", "r2_score", "mean_absolute_error")


class _Following[Found]:
    """A class attribute whose default depends on other attributes, unless a subclass sets it."""

    def __init__(self, compute: Callable[[type], Found]) -> None:
        self._compute = compute

    def __get__(self, task: object, kind: type) -> Found:
        # Here `kind` is the class on which the attribute is read, and not a kind of task.
        return self._compute(kind)


def following[Found](compute: Callable[[type], Found]) -> Found:
    """Return an attribute that is computed from the task's class on every access."""
    return cast(Found, _Following(compute))


def is_stated(task: type, name: str) -> bool:
    """Return whether a task's class sets an attribute that would otherwise follow from the others."""
    return not isinstance(inspect.getattr_static(task, name), _Following)


def loss_named(loss: Any) -> str | None:
    """Return a loss's name in `task.json`: `own` for a function or an object, None for an unknown name."""
    if not isinstance(loss, str):
        return OWN
    names = {_plain(name): name for name in LOSSES} | {_plain(name): of for name, of in OTHER_NAMES.items()}
    return names.get(_plain(loss))


def metric_named(metric: Any) -> str | None:
    """Return the name under which a metric is shown, or None if it is unknown.

    For example, `MeanAbsoluteError` becomes `mean_absolute_error`.
    """
    names = {_plain(name): name for name in (*METRICS, *SHORT_METRICS)}
    return names.get(_plain(metric)) if isinstance(metric, str) else None


def complaint_about(task: Any) -> str | None:
    """Return a sentence about what is wrong with a task's kind, loss, client settings or metrics, or None.

    If nothing is wrong, this also changes the task's `metrics` to the names under which they are shown.
    """
    if task.kind not in get_args(Kind):
        return f"kind is {task.kind!r}: expected one of {', '.join(get_args(Kind))}"
    loss = loss_named(task.loss)
    if loss is None:
        of_keras = ", ".join(sorted(LOSSES.keys() - {CLASSES, *OF_DETECTORS, LOSS_OF_KIND["survival"]}))
        return f"loss is {task.loss!r}: expected a function, or a loss of Keras: {of_keras}"
    if loss == OWN and not is_stated(task, "kind") and _name_of_object(task.loss) is None:
        return 'loss is a function: expected kind as well, such as kind = "regression", to define the labels'
    if (problem := task.client.explain_ignored_setting()) is not None:
        return f"client: {problem}"
    if task.average_boxes and task.kind != "detection":
        return "average_boxes is True: expected it only for a detector"
    if task.non_negative is True and (task.kind != "regression" or task.output_heads):
        return "non_negative is True: expected it only for a model whose one output has numbers"
    if isinstance(task.label_scale, LabelScale) and loss != "mean_squared_error":
        return f"label_scale is for the loss mean_squared_error, and the task has {loss}: remove one of them"
    # The remaining checks, of the labels and the metrics, do not apply to detectors.
    if task.kind == "detection":
        return None
    if task.kind == "classification" and len(task.labels) == 1:
        return (
            f"it has one label, {task.labels[0]!r}: expected two or more classes, "
            'or kind = "regression" to predict numbers'
        )
    listed = [task.metrics] if isinstance(task.metrics, str) else list(task.metrics)
    known = [name for name in METRICS if name != "loss" and can_measure(task.kind, name)]
    # A trainer computes its metrics itself, so only their names are checked. Any other task's metric is one of a head,
    # a function of the class, or one that Edgetrain can measure. A name's ending says whether higher is better.
    for metric in listed:
        if task.is_trainer:
            if metric == "loss" or not isinstance(metric, str) or find_metric(metric) is None:
                return (
                    f"metrics has {metric!r}: expected a name such as {known[0]}, "
                    f"or one that ends in {', '.join(ENDINGS)}"
                )
            continue
        if any(metric in head.metrics for head in task.output_heads if isinstance(metric, str)):
            continue
        is_own = isinstance(metric, str) and metric_named(metric) is None and callable(getattr(task, metric, None))
        if is_own and find_metric(metric) is None:
            return (
                f"metrics has its function {metric}: expected a name that ends in {', '.join(ENDINGS)}, "
                "to interpret its values"
            )
        if not is_own and not can_measure(task.kind, metric_named(metric) or ""):
            return f"metrics has {metric!r}: expected functions of the class, or some of {', '.join(known)}"
    if task.is_trainer and not listed and not task.reads_own_data:
        return f"metrics is empty: expected at least one besides the loss, such as {known[0]}"
    named = tuple(listed if task.is_trainer else (metric_named(metric) or metric for metric in listed))
    if named != task.metrics:
        task.metrics = named
    return None


def kind_of(task: type) -> Kind:
    """Return a task's kind according to its loss.

    With a binary loss, two labels are taken as exclusive classes. A task that means otherwise states
    `kind = "multilabel"`, and this default is then not used.
    """
    # The attribute is read without computing its default, because `kind` and `loss` follow from each other.
    loss = inspect.getattr_static(task, "loss")
    if isinstance(loss, _Following):
        return "classification"
    kind = LOSSES.get(_name_of_object(loss) or loss_named(loss) or "", "classification")
    has_two_labels = len(getattr(task, "labels", ())) == 2
    return "classification" if kind == "multilabel" and has_two_labels else kind


def loss_of(task: type) -> str:
    """Return the default loss for a task's kind."""
    kind = inspect.getattr_static(task, "kind")
    return CLASSES if isinstance(kind, _Following) else LOSS_OF_KIND[kind]


def metrics_of(task: Any) -> tuple[str, ...]:
    """Return the default metrics for a task's kind."""
    return METRICS_OF_KIND[task.kind]


def labels_of(task: Any) -> tuple[TensorSpec, ...]:
    """Return the shape of an example's labels: a class's number, or a number for each label."""
    several = task.kind in ("multilabel", "regression", "survival")
    return (TensorSpec(name="y", shape=(len(task.labels),) if several else ()),)


def _name_of_object(loss: Any) -> str | None:
    """Return the name of one of Keras's loss objects, or None for anything else."""
    return loss_named(type(loss).__name__) if type(loss).__module__.startswith("keras.") else None


def _plain(name: str) -> str:
    """Normalise a name, so that `MeanSquaredError` equals `mean_squared_error`."""
    return name.replace("_", "").lower()
