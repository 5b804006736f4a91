"""Translate the metrics with which a Keras model was compiled into the metrics of its task.

`settings.py` calls `compiled_metrics` when it completes a task from the arguments of Keras's `compile`. Clients have no
Keras, so each metric has to become one of two things:

- One of Edgetrain's own metrics, if both give the same value on random answers.
- Otherwise a `WeightedSum` with the metric's function as its only `Term`, which is compiled into the training program.
  That works only for a mean over examples, which in Keras is a `MeanMetricWrapper`.

`Outputs` describes the model's outputs. If there are several, they may be *heads*, each with its own kind of task. An
output's `ending` is its final softmax or sigmoid, or None if it has neither. `given` is a metric as the user wrote it:
a name, a function or an object. `truth` is a batch of labels in Keras's form, and `answers` are the model's outputs.
"""

import re
from collections.abc import Iterator
from functools import partial
from typing import Any, Final

import keras
import numpy as np
import tensorflow as tf
from keras import tree

from edgetrain.contracts import METRICS, SHORT_METRICS, find_metric
from edgetrain.contracts.metrics import OVERLAPS, TOP
from edgetrain.errors import TaskInvalid
from edgetrain.models.runtime.metrics.task_metrics import can_measure, measured
from edgetrain.tasks.compile_settings.losses import has_loss_for_classes
from edgetrain.tasks.compile_settings.outputs import HeadMetric, Outputs, Term, WeightedSum, one_hot
from edgetrain.tasks.keras_internals import (
    is_minimised,
    measured_with,
    takes_logits,
    wrapped_arguments,
    wrapped_function,
)
from edgetrain.tasks.kinds import metric_named

#: The seed and the size of the random sample on which two metrics are compared.
SEED: Final = 19
EXAMPLES: Final = 2_000
#: How far two values may differ and still count as equal, by metric; `TOLERANCE` is for all others. For values above 1
#: it is relative. Areas under a curve get more, because Keras approximates them with 200 thresholds.
TOLERANCES: Final = {"auc": 3e-3, "micro_auc": 3e-3, "pr_auc": 3e-3}
TOLERANCE: Final = 1e-4
#: Names for which Keras chooses the binary or the categorical metric by an output's shape -> their long form.
BY_SHAPE: Final = {"accuracy": "accuracy", "acc": "accuracy", "crossentropy": "crossentropy", "ce": "crossentropy"}


def compiled_metrics(model: Any, outputs: Outputs, ending: str | None) -> dict[str, WeightedSum | HeadMetric | None]:
    """Return the metrics of a compiled model by their names in the task.

    The value is None for a metric that Edgetrain has, a `HeadMetric` for such a metric of one head, and otherwise a
    `WeightedSum` that the program computes. `ending` is the model's final softmax or sigmoid.

    Raises:
        TaskInvalid: one is neither Edgetrain's nor a mean over examples.
    """
    metrics: dict[str, WeightedSum | HeadMetric | None] = {}
    # Soft labels are probabilities between 0 and 1, which a task learns as a regression (ADR 29).
    is_soft = outputs.kind == "regression" and ending is not None and has_loss_for_classes(model)
    for output, given in _list_metrics(model, outputs):
        if outputs.heads:
            metrics |= _translate_for_head(given, outputs, output)
            continue
        if isinstance(given, str) and given in BY_SHAPE:
            is_binary = (
                outputs.shapes[output][-1] == 1 or outputs.kind == "multilabel" or (is_soft and ending == "sigmoid")
            )
            # For one output with classes or labels, Edgetrain has both metrics, so no comparison is needed.
            is_plain = len(outputs.names) == 1 and outputs.kind != "regression"
            full = f"{'binary' if is_binary else 'categorical'}_{BY_SHAPE[given]}"
            if is_plain:
                metrics[given if BY_SHAPE[given] == "accuracy" else full] = None
                continue
            metric = keras.metrics.get(full)
        else:
            metric = _resolve_metric(given)
        name = _find_equal_metric(metric, outputs, ending) if len(outputs.names) == 1 else None
        if name is not None:
            # A short name that the user typed, such as `mae`, is kept.
            metrics[given if isinstance(given, str) and SHORT_METRICS.get(given) == name else name] = None
        else:
            name = _name_metric(metric, outputs.names[output] if len(outputs.names) > 1 else "")
            function = _function_of(metric)
            if is_soft and "accuracy" in getattr(wrapped_function(metric), "__name__", ""):
                function = partial(_compare_with_likeliest, function, ending)
            metrics[name] = WeightedSum(name, outputs, [Term(output, function)])
    return metrics


def _translate_for_head(given: Any, outputs: Outputs, at: int) -> dict[str, WeightedSum | HeadMetric]:
    """Translate a metric of the head at position `at`, and return it under its name, as a dict with one item.

    The value is a `HeadMetric` for the name `accuracy` on a head with classes or labels, and for a metric that is not a
    mean over examples but equals one of Edgetrain's. Any other metric keeps its own function.
    """
    # `alone` describes this head as if it were the only output. `plain` will be the name of Edgetrain's equal metric,
    # or None. A head `is_sparse` if its labels are class numbers, and not one-hot.
    head = outputs.heads[at]
    alone = outputs.select(at)
    if isinstance(given, str) and given in BY_SHAPE:
        form = "binary" if head.shape[-1] == 1 or head.kind == "multilabel" else "categorical"
        plain = "accuracy" if BY_SHAPE[given] == "accuracy" and head.kind != "regression" else None
        sparse = "sparse_" if head.is_sparse and plain is None else ""
        metric = keras.metrics.get(f"{sparse}{form}_{BY_SHAPE[given]}")
    else:
        metric = _resolve_metric(given)
        is_mean = isinstance(metric, keras.metrics.MeanMetricWrapper)
        plain = None if is_mean else _find_equal_metric(metric, alone, outputs.endings[at])
    name = _name_metric(metric, head.name)
    if plain is not None:
        return {name: HeadMetric(at, plain)}
    return {name: WeightedSum(name, outputs, [Term(at, _function_of(metric))])}


def _list_metrics(model: Any, outputs: Outputs) -> Iterator[tuple[int, Any]]:
    """Yield each metric with the position of its output.

    Sample weights count in every metric, so Keras's two lists of metrics are treated alike.
    """
    for given in measured_with(model):
        by_output = outputs.for_each(given or None, "metrics") if len(outputs.names) > 1 else [given]
        for output, metrics in enumerate(by_output):
            yield from ((output, metric) for metric in tree.flatten(metrics) if metric is not None)


def _resolve_metric(given: Any) -> Any:
    """Return a Keras metric object for a name, a function or an object. Raise `TaskInvalid` for an unknown name."""
    try:
        metric = keras.metrics.get(given)
    except ValueError as error:
        raise TaskInvalid(f"the model is compiled with the metric {given!r}: expected one that Keras has") from error
    if isinstance(metric, keras.Metric):
        return metric
    return keras.metrics.MeanMetricWrapper(metric, name=getattr(metric, "__name__", "metric"))


def _find_equal_metric(metric: Any, outputs: Outputs, ending: str | None) -> str | None:
    """Return the name of Edgetrain's metric that has the same values, or None.

    Only Keras's own metrics are considered. The name gives the candidates, and a trial on `_sample` decides, because a
    metric's arguments can change what it computes.
    """
    # `named` is what identifies the metric: the function inside a plain wrapper, or else the metric's class.
    named = wrapped_function(metric) if type(metric) is keras.metrics.MeanMetricWrapper else type(metric)
    name = _keras_named(getattr(named, "__name__", ""))
    if name is None or not named.__module__.startswith("keras.") or not can_measure(outputs.kind, name):
        return None
    # The trial uses a new metric, so that the state of the user's object does not change.
    fresh = (
        keras.metrics.MeanMetricWrapper(named, **wrapped_arguments(metric))
        if named is not type(metric)
        else type(metric).from_config(metric.get_config())
    )
    labels, logits = _sample(outputs)
    # The metric gets what the model would output. The exception is a metric that counts at thresholds, such as a
    # precision: unless it is set up for logits, it gets probabilities, even if the model leaves them to its loss.
    of_logits = takes_logits(metric) or getattr(metric, "init_thresholds", None) == 0
    is_threshold = not isinstance(metric, keras.metrics.MeanMetricWrapper) and not of_logits
    usual = "softmax" if outputs.kind == "classification" and logits.shape[-1] > 1 else "sigmoid"
    activation = ending or (usual if is_threshold else None)
    answers = logits if outputs.kind == "regression" else keras.activations.get(activation)(logits)
    try:
        fresh.update_state(outputs.truths(labels)[0], answers)
    except ValueError, tf.errors.InvalidArgumentError:
        # Keras cannot apply the metric to these labels, for example a recall to class numbers.
        return name if _has_defaults(metric) else None
    wanted = float(np.mean(fresh.result()))
    # One Keras class stands for several of Edgetrain's metrics: its settings choose a micro average, or the area under
    # the precision-recall curve. The values show which one it is.
    candidates = [one for one in (name, f"micro_{name}", f"pr_{name}") if one in METRICS]
    values = measured(outputs.kind, candidates, labels, logits)
    for candidate in candidates:
        if abs(values[candidate] - wanted) <= TOLERANCES.get(candidate, TOLERANCE) * max(1, abs(wanted)):
            return candidate
    return None


def _keras_named(name: str) -> str | None:
    """Return the name of Edgetrain's metric that corresponds to a Keras name, or None.

    Edgetrain's `dice` and `iou` (`OVERLAPS`) are defined differently from Keras's, and never match.
    """
    metric = metric_named(name)
    return None if metric in OVERLAPS else metric


def _has_defaults(metric: Any) -> bool:
    """Return whether a metric has only Keras's default arguments, apart from its name."""
    if type(metric) is keras.metrics.MeanMetricWrapper:
        return not wrapped_arguments(metric)
    return bool(metric.get_config() == type(metric)(name=metric.name).get_config())


def _sample(outputs: Outputs) -> tuple[Any, Any]:
    """Return random labels, and logits or numbers [examples, size] that predict them, for comparing two metrics.

    The classes differ in their frequency, and in how well they are predicted. The labels are class numbers [examples]
    for a classification, and otherwise [examples, size].
    """
    rng = np.random.default_rng(SEED)
    size = outputs.shapes[0][-1]
    # `noise[0]` makes the logits [examples, size], and `noise[1]` the labels' deviation from them. `spread` gives each
    # class another mean and variance, so that different ways to average over classes give different values.
    noise = rng.standard_normal((2, EXAMPLES, size), np.float32)
    spread = np.linspace(1, -1, size, dtype=np.float32)
    logits = (1 + spread / 2) * noise[0] - spread
    if outputs.kind == "regression":
        return np.abs(logits + noise[1]), np.abs(logits)
    if outputs.kind == "multilabel":
        return (logits + noise[1] > spread).astype(np.int32), logits
    if size > 1:
        return (logits + noise[1]).argmax(1), logits
    return (logits + noise[1] > 0).astype(np.int32)[:, 0], logits


def _function_of(metric: Any) -> Any:
    """Return a function of labels and outputs that computes a Keras metric for each example.

    Raises:
        TaskInvalid: the metric has its own thresholds, or is not a mean over examples.
    """
    # A threshold of 0 for logits and one of 1/2 for probabilities are both the usual decision.
    if (thresholds := getattr(metric, "init_thresholds", None)) not in (None, 0, 1 / 2):
        raise TaskInvalid(
            f"the model is compiled with {type(metric).__name__}(thresholds={thresholds}), and all metrics count the "
            "same predictions: expected the metric without that argument. A classifier's own thresholds apply to all "
            "of them, as in class_thresholds = {1: 0.3} in the task's file, or thresholds={1: 0.3} in `simulate`"
        )
    if not isinstance(metric, keras.metrics.MeanMetricWrapper):
        raise TaskInvalid(
            f"the model is compiled with the metric {metric.name} ({type(metric).__name__}), "
            "which Edgetrain cannot compute with these settings or outputs: expected one of docs/tasks.md, "
            "or a function that returns a number for each example"
        )
    function = wrapped_function(metric)
    arguments = wrapped_arguments(metric)
    name = metric_named(getattr(function, "__name__", "")) if function.__module__.startswith("keras.") else None
    # The categorical accuracies are replaced by an equivalent that LiteRT can run. Without "top_k", k is 1.
    if name is not None and name.endswith("categorical_accuracy"):
        return partial(_top_k_accuracy, arguments.get("k", TOP if "top_k" in name else 1))
    return lambda truth, answers: function(truth, answers, **arguments)


def _compare_with_likeliest(accuracy: Any, ending: str | None, truth: Any, answers: Any) -> Any:
    """Return an accuracy for labels between 0 and 1, each of which stands for its likeliest class."""
    if ending == "sigmoid":
        return accuracy(tf.cast(truth > 1 / 2, tf.float32), answers)
    return accuracy(one_hot(tf.cast(tf.argmax(truth, -1, tf.int32), tf.float32), truth.shape[-1]), answers)


def _top_k_accuracy(count: int, truth: Any, answers: Any) -> Any:
    """Return Keras's top-k accuracy of each example, with operators that LiteRT has."""
    flags = truth if truth.shape == answers.shape else one_hot(truth, answers.shape[-1])
    # The true class is among the top `count` if fewer than `count` classes have a higher answer.
    higher = tf.cast(answers > tf.reduce_sum(flags * answers, -1, keepdims=True), tf.float32)
    return tf.cast(tf.reduce_sum(higher, -1) < count, tf.float32)


def _name_metric(metric: Any, output: str) -> str:
    """Return the name of a metric that Edgetrain does not know, with the name of its `output` in front.

    Its suffix shows how to read it (`edgetrain.contracts.metrics`): lower is better for `_error`, and higher for
    `_score` and for `_share`, which is a fraction.
    """
    name = re.sub(r"\W+", "_", f"{output}_{metric.name}").strip("_").lower()
    # The name already has such an ending, and does not collide with one of Edgetrain's own metrics.
    if find_metric(name) is not None and metric_named(name) is None:
        return name
    known = find_metric(_keras_named(type(metric).__name__) or _keras_named(metric.name) or "")
    is_error = known.is_error if known else is_minimised(metric)
    if is_error:
        return f"{name}_error"
    if known and known.is_share:
        return f"{name}_share"
    return f"{name}_score"
