"""Build a version's `reference.json`: the histograms and ranges of its test examples (ADR 84).

Devices and endpoints compare their input with this reference, to notice input that the training did not cover. It is
published with the version, so it must reveal no single example: small groups are hidden, and figures are rounded.

Each histogram is of one *quantity*: a number or a category that every example or answer has, such as a table's column,
a summary of an image, or the predicted class. A quantity's `centre` and `scale` are its mean and standard deviation.
The `spec` is the version's `task.json`, and its *interface* describes the model's input and answers.
"""

import math
from collections.abc import Callable
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.drift import Reference
from edgetrain.federated.fleet.histograms import hide_small_groups
from edgetrain.federated.small_groups import find_usual_range
from edgetrain.inputs.images.spec import is_like_image
from edgetrain.inputs.tables.columns import Columns
from edgetrain.models.detection.centres import MIN_SCORE
from edgetrain.models.inference.answers import Answers, collect_detections, convert_outputs
from edgetrain.models.inference.counting import HistogramCounter
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.outliers import compute_ranges
from edgetrain.models.inference.quantities import InputMeter, Quantity, measure_answers
from edgetrain.models.runtime.metrics.evaluation import detections_in

#: A smaller deviation, relative to the mean, is the rounding of float32.
ROUNDING: Final = 1e-6
#: If a larger share of the test examples are outliers by a task's mean and deviation, these are out of date.
MAX_FAR_SHARE: Final = 0.05
#: The sample of examples other than images has about this many numbers at most. However large they are, it may have
#: `limits.MAX_REFERENCE_IMAGES` examples.
MAX_SAMPLE_NUMBERS: Final = 2**23


def sample_reference(
    spec: TaskSpec, x: Array, infer: Callable[[Array], Array] | None, min_score: float = MIN_SCORE
) -> Reference | None:
    """Return the reference of a sample of the test examples `x`; None if they are too few.

    `infer` returns the model's raw outputs; without it only the input is counted.
    `min_score` is a detector's threshold.
    """
    if len(x) < limits.MIN_COUNTED_ANSWERS:
        return None
    interface = describe_interface(spec)
    most = limits.MAX_REFERENCE_IMAGES
    if not is_like_image(spec.x.shape):
        # The numbers of an example or of its answer, whichever are more. `spec.steps` is the shape of the places that
        # each get an answer, such as the pixels of a segmentation, and is empty for a single answer.
        size = max(spec.x.size, math.prod(spec.steps) * len(spec.labels))
        most = min(max(MAX_SAMPLE_NUMBERS // size, most), limits.MAX_REFERENCE_EXAMPLES)
    if len(x) > most:
        # The sample is random, because taking every n-th row could coincide with a period in the data.
        # The seed is fixed, so the same examples always give the same sample.
        x = x[np.sort(np.random.default_rng(0).choice(len(x), most, replace=False))]
    if infer is None:
        return build_reference(spec, x, None)
    if spec.kind == "detection":
        return build_reference(spec, x, collect_detections(interface, detections_in(spec, infer(x)), min_score))
    outputs = infer(x).reshape(len(x), *interface.steps, -1)
    return build_reference(spec, x, Answers(interface, convert_outputs(interface, outputs)))


def build_reference(spec: TaskSpec, x: Array, answers: Answers | None) -> Reference | None:
    """Return the reference of examples and their answers; None if they are too few."""
    if len(x) < limits.MIN_COUNTED_ANSWERS:
        return None
    table = spec.input_spec.columns
    meter = InputMeter(describe_interface(spec), None if table is None else Columns.of_json(table))
    quantities = meter.quantities
    # `values` is [examples, quantities].
    values = meter.measure(x).astype(float)
    if answers is not None:
        # `remove_level` turns a forecast into its relative step from the last reading, and keeps other answers.
        answer_quantities, answered = measure_answers(meter.remove_level(answers, x))
        quantities = [*answer_quantities, *quantities]
        values = np.hstack([answered, values])
    # The examples of a trainer (a task's own training code) may have NaN, which no predictor accepts.
    values = values[np.isfinite(values).all(1)]
    if not quantities or len(values) < limits.MIN_COUNTED_ANSWERS:
        return None
    grids = [_fit_grid(quantity, column) for quantity, column in zip(quantities, values.T, strict=True)]
    counts = hide_small_groups(HistogramCounter(grids).count(values), limits.MIN_GROUP)
    return Reference(counts=counts, ranges=compute_ranges(counts))


def _fit_grid(quantity: Quantity, values: Array) -> Quantity:
    """Return a quantity with the centre and scale on which its histogram's bins are laid out.

    The task's mean and deviation are kept if they fit the `values`. Otherwise the values' own are used, rounded to two
    significant digits of the deviation. If a column's unit has changed since the task was written, and the model was
    trained on the new one, input in that unit is thus not reported as a fault.

    A `scale` of None means that the task gives no deviation. Categories need none, and constant values get none.
    """
    if quantity.scale is not None:
        is_far = np.abs(values - quantity.centre) > limits.OUTLIER_DEVIATIONS * quantity.scale
        if quantity.categories:  # a column of zeros and ones, whose empty cells are filled with its mean
            is_far = ~np.isin(values, np.array([0, 1, quantity.centre], np.float32))
        if is_far.mean() <= MAX_FAR_SHARE:
            return quantity
    elif quantity.categories:
        return quantity
    # An outlier counts as the nearest other value, because it could be read back from the mean and the deviation.
    values = values.clip(*find_usual_range(np.sort(values).tolist(), limits.MIN_GROUP))
    mean = float(values.mean())
    deviation = float(values.std())
    if deviation <= ROUNDING * abs(mean):
        return Quantity(quantity.subject, quantity.name, centre=float(f"{mean:.6g}"))
    digits = 1 - math.floor(math.log10(deviation))
    # Adding 0.0 turns -0.0 into 0.0.
    return Quantity(quantity.subject, quantity.name, (), round(mean, digits) + 0.0, round(deviation, digits))
