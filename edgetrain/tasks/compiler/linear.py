"""Check that `Linear` can solve a task's Keras model, and enter this learner into the `task.json` (ADR 74).

`Linear` computes a model's last layer from sums over the clients' examples, in place of gradient descent. That works
only if the model's *head*, the part behind its frozen layers, is one linear layer. Settings for gradient descent would
have no effect, so they are refused.

The head's input is the *features*, whose shape is `spec.seen`. `RescaledLinear` is `Linear` with what the build has
found behind the layer: a scale and an offset, or the arithmetic of a forecast.
"""

import sys
from collections.abc import Mapping
from typing import Any, Final, cast

import numpy as np

from edgetrain import limits
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.learners import Linear, RescaledLinear
from edgetrain.errors import TaskInvalid
from edgetrain.federated.learners.linear.relative import REFERENCES, compute_forecast
from edgetrain.federated.learners.registry import add_learner
from edgetrain.inputs.base import InputSettings
from edgetrain.inputs.declarations import find_kind, find_settings
from edgetrain.inputs.tables.spec import TABLES
from edgetrain.tasks.base import OF_THE_TASK, Task
from edgetrain.tasks.files.model_file import GENERATED, ShortTask
from edgetrain.tasks.kinds import CLASSES, OWN

#: The losses that a task with `Linear` may have. `CLASSES` is softmax cross-entropy, and `OWN` a task's own function.
LOSSES: Final = (CLASSES, "binary_crossentropy", "mean_squared_error", OWN)
#: The fields of `run_defaults` that concern only gradient descent, with their values for a single round of sums.
ONE_ROUND: Final = {"rounds": 1, "momentum": None, "strategy": None, "sampling_rate": None, "fedsgd": None}
#: The layer's output at which the scale behind it is measured: so large that no offset costs digits.
FAR: Final = 2.0**40


def add_linear(task: Task, spec: TaskSpec, head: Any) -> tuple[TaskSpec, list[str]]:
    """Return the spec with the learner, and remarks for the user. `head` is the model behind its frozen layers.

    Raises:
        TaskInvalid: the head is not one linear layer, or the task has settings without an effect.
    """
    if spec.heads:
        raise TaskInvalid(
            f"task {spec.task!r}: Linear solves one output, and the model has {len(spec.heads)}: remove `learner`"
        )
    settings = complete_settings(cast("Linear", task.learner), find_settings(spec))
    if is_relative := _gives_relative_forecast(spec, head):
        settings = RescaledLinear(**dict(settings), is_relative=True)
    elif settings.refine is None:
        settings = settings.model_copy(update={"refine": _gains_from_refining(spec, settings)})
    # A layer of one round is stored without this setting, so that clients without the feature can read it.
    settings = settings.model_copy(update={"refine": settings.refine or None})
    # This raises if the learner does not suit the task. It is repeated below if the head rescales its output.
    solved = add_learner(spec, settings)
    remarks = []
    is_generated = GENERATED in (sys.modules[type(task).__module__].__doc__ or "")
    # A refined layer takes the rounds that the user has written, and otherwise the learner's.
    fixed: dict[str, object] = dict(ONE_ROUND)
    if settings.refine:
        fixed["rounds"] = None if is_generated or task.run_defaults is None else task.run_defaults.rounds
    unused = _list_gradient_settings(task, fixed)
    # In a file that Edgetrain has generated, the user did not write these settings, so they get only a remark.
    if unused and is_generated:
        remarks.append(
            f"Linear takes no training steps: the generated {', '.join(unused)} are not used, and can be removed"
        )
        unused = []
    if spec.loss not in LOSSES:
        unused.append(f"the loss {spec.loss}")
    for kind in ("regularizer", "constraint"):
        unused += [
            f"the {kind} of the {variable.name}" for variable in head.trainable_variables if getattr(variable, kind)
        ]
    if unused:
        raise TaskInvalid(
            f"task {spec.task!r}: Linear does not use {', '.join(unused)}: "
            "remove that, or remove `learner` to train in steps"
        )
    if spec.loss == OWN:
        remarks.append("the task's loss is only measured: Linear does not minimise it")
    if spec.seen.size > limits.MAX_SOLVED_FEATURES and not settings.refine:
        remarks.append(f"Linear projects the {spec.seen.size:,} features to {limits.MAX_SOLVED_FEATURES:,}")
    if not is_relative and (rescaled := _measure_rescaling(spec, head)) != RescaledLinear():
        solved = add_learner(spec, rescaled.model_copy(update=dict(settings)))
    defaults = spec.run_defaults and spec.run_defaults.model_copy(update=fixed)
    return solved.model_copy(update={"run_defaults": defaults}), remarks


def complete_settings(given: Linear, input_kind: InputSettings | None) -> Linear:
    """Return the user's settings, with those that the task's kind of input implies in place of missing ones."""
    if input_kind is None:
        return given
    implied = Linear(repeats=input_kind.count_repeats(), is_series=input_kind.is_series)
    return implied.model_copy(update=given.model_dump(exclude_none=True))


def _gains_from_refining(spec: TaskSpec, settings: Linear) -> bool:
    """Return whether further rounds make a layer better on such a task (docs/adr/0074)."""
    features = spec.seen.size
    # Held-out examples would have near copies among the others.
    if settings.is_series or (settings.repeats or 1) > 1:
        return False
    # An update has four sums for each weight, and some more.
    if 5 * features * len(spec.labels) > limits.MAX_SUMS:
        return False
    has_table = find_kind(spec) is TABLES
    if spec.kind == "regression":  # one round is exact, unless it folds
        return has_table and features > limits.MAX_SOLVED_FEATURES
    return has_table or features <= limits.MAX_WHITENED_FEATURES


def _list_gradient_settings(task: Task, fixed: Mapping[str, object]) -> list[str]:
    """Return the names of the task's settings that only gradient descent would use, formatted for a message."""
    # A `ShortTask` records in `origins` where each setting comes from, and only its own `client` counts.
    is_short = isinstance(task, ShortTask)
    has_client = task.origins.get("client") == OF_THE_TASK if is_short else bool(task.client.model_fields_set)
    run_settings = [
        f"`run_defaults.{name}`" for name, value in task.run_defaults or () if value != fixed.get(name, value)
    ]
    unused = ["`client`"] if has_client else []
    unused += run_settings
    if task.training_defaults is not None:
        unused.append("`training_defaults`")
    return unused


def _gives_relative_forecast(spec: TaskSpec, head: Any) -> bool:
    """Return whether the head turns its layer's output into a forecast as that of `backbones.forecast` does."""
    # Such a head's input ends with three references, which its layer does not get: the usual change, the last reading
    # and the lowest forecast. The head is tried with a random kernel and the bias 1.
    features = spec.seen.size - REFERENCES
    if spec.kind != "regression" or [one.shape for one in spec.weights] != [(features, 1), (1,)]:
        return False
    rng = np.random.default_rng(0)
    x = rng.normal(size=(16, *spec.seen.shape)).astype(np.float32)
    kernel = rng.normal(size=(features, 1)).astype(np.float32)
    answer = head.stateless_call([kernel, np.ones(1, np.float32)], head.non_trainable_variables, x, training=False)[0]
    inputs, *references = np.hsplit(x.reshape(len(x), -1), range(features, spec.seen.size))
    return np.allclose(answer, compute_forecast(inputs @ kernel + 1, *references), rtol=1e-3, atol=1e-2)


def _measure_rescaling(spec: TaskSpec, head: Any) -> RescaledLinear:
    """Return the scale and the offset that the head applies to its linear layer's output.

    They are measured by calling the head with chosen weights, which covers activations and a user's own layers alike.

    Raises:
        TaskInvalid: the head's output is not linear in its features.
    """
    rng = np.random.default_rng(0)
    features, outputs = spec.weights[0].shape
    x = rng.normal(size=(16, *spec.seen.shape)).astype(np.float32)
    kernel = rng.normal(size=(features, outputs))

    def call(factor: float, bias: float) -> Any:
        weights = [(factor * kernel).astype(np.float32), np.full(outputs, bias, np.float32)]
        answer = head.stateless_call(weights, head.non_trainable_variables, x, training=False)[0]
        return np.asarray(answer, np.float64).reshape(len(x), -1)

    # The answer should be (x @ kernel + bias) * scale + offset. Without a kernel it is the same everywhere, so its
    # first number gives the offset, and with a large bias the scale. A last call checks the whole formula.
    offset = call(0, 0)[0, 0]
    scale = (call(0, FAR)[0, 0] - offset) / FAR
    expected = (x.reshape(len(x), -1) @ kernel + 1) * scale
    if not np.abs(call(1, 1) - offset - expected).max() < 1e-3 * np.abs(expected).max() + 1e-6 * abs(offset):
        raise TaskInvalid(
            f"task {spec.task!r}: Linear needs an output that is linear in the frozen features: "
            "expected Dropout only just before the last Dense layer, and behind it only a softmax, "
            "a sigmoid or a Rescaling by one number; change that, or remove `learner`"
        )
    # The scale was measured in float32, which has about seven digits.
    return RescaledLinear(scale=float(f"{scale:.7g}"), offset=float(offset))
