"""Clip DP-SGD's gradients by factors that do not depend on the labels, so that a model's probabilities stay true.

Usual clipping shortens the gradients of surprising labels most. The model then learns that these labels are rarer than
they are, at any epsilon. Here each example gets a clip norm of its own: the norm that its gradient would have with the
most surprising label. Its factor is then the same whichever label it has. That only weights the loss by a function of
the inputs, which leaves its minimum at the true probabilities, or at the true mean (ADR 96).

Privacy does not rest on these norms. An engine scales any gradient to at most the run's clip norm, whatever norm it is
given (`private_steps.py`). It only matters that no example affects the norm of another.
"""

from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float32
from edgetrain.contracts import SAMPLE_WEIGHT, ClientSettings, TaskSpec
from edgetrain.models.runtime.engines import Engine
from edgetrain.models.runtime.private_steps import CLIP_NORMS
from edgetrain.models.runtime.steps import Part

#: A regression's most surprising label is this many of the labels' standard deviations from the model's answer.
#: Larger errors are still clipped.
MAX_ERROR: Final = 4.0
#: The same for a table without free text. Its few weights bear more noise, and labels such as costs have long tails.
MAX_TABLE_ERROR: Final = 12.0


def add_clip_norms(
    engine: Engine, spec: TaskSpec, settings: ClientSettings, draws: np.random.Generator, part: Part
) -> Part:
    """Return the examples with their `CLIP_NORMS` for the engine's current weights among their labels."""
    x, y = part
    name = spec.y[0].name
    # The last axis has a label's classes, or else a single number.
    answers = engine.infer_each(x).reshape(*y[name].shape, -1)
    labels = _find_surprising_labels(spec, settings, answers)
    surprising: dict[str, Array] = {name: labels.reshape(y[name].shape).astype(y[name].dtype)}
    if SAMPLE_WEIGHT in y:
        # All examples get the heaviest class's weight, because their own would cancel out of their gradients.
        # Only a still higher weight has to, and padding keeps its 0.
        heaviest = max(spec.class_weight) if isinstance(spec.class_weight, tuple) else 1.0
        surprising[SAMPLE_WEIGHT] = np.where(y[SAMPLE_WEIGHT] > 0, np.maximum(y[SAMPLE_WEIGHT], heaviest), 0)
    return x, {**y, CLIP_NORMS: engine.measure_gradients(x, surprising, draws)}


def has_surprising_labels(spec: TaskSpec, settings: ClientSettings) -> bool:
    """Return whether a task's most surprising label is known: the least likely class, or a number with a scale."""
    if spec.heads or spec.kind == "detection":
        return False
    return spec.kind != "regression" or _find_label_deviation(spec, settings) is not None


def _find_surprising_labels(spec: TaskSpec, settings: ClientSettings, answers: Float32) -> Array:
    """Return the labels with which these answers would have about the longest gradients."""
    if spec.kind == "regression":
        has_columns = spec.input_spec.columns is not None and not spec.text_inputs
        return answers + (MAX_TABLE_ERROR if has_columns else MAX_ERROR) * (_find_label_deviation(spec, settings) or 0)
    if spec.kind == "multilabel" or answers.shape[-1] == 1:  # each logit decides between 0 and 1
        return answers < 0
    return np.asarray(answers.argmin(-1))


def _find_label_deviation(spec: TaskSpec, settings: ClientSettings) -> float | None:
    """Return the standard deviation of a regression's labels as the program gets them, or None if it is unknown."""
    scale = spec.label_scale if settings.scaling is None else settings.scaling.label
    return None if scale is None else scale.deviation
