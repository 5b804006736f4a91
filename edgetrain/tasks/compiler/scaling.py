"""Check that a private run can fold its centres and scales into a task's Keras model (ADR 96).

Such a run first estimates the centre and the scale of each number, and trains on standardised examples. It then *folds*
these estimates into the first and the last Dense layer, so that the published model takes the original examples. If a
model does not allow that, its task gets no scaling rounds.

`preparing.py` calls `check_scaling` when it builds a task without a learner. `spec.run_defaults.dp_sgd` has the task's
default settings for DP-SGD, and its `scaling_rounds` is the number of first rounds that only estimate. `spec.seen`
describes the input of the layers that learn: the frozen layers' output, or else the example. The `layout` lists the
`places` of the scaled numbers in that input, and the `means` and `deviations` by which the model itself normalises
them.
"""

from collections.abc import Mapping
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.scaling import SCALING_ROWS, LabelScale, Scaling
from edgetrain.federated.scaling.layout import find_layout
from edgetrain.federated.scaling.scaler import Scaler
from edgetrain.tasks.compiler.variables import program_variables

#: The number of random examples in the trial of `_keeps_answers`.
EXAMPLES: Final = 8
#: The largest difference between the answers, relative to their spread.
#: A model that does not fit differs by about all of it.
TOLERANCE: Final = 0.02
UNSCALABLE: Final = (
    "runs with --example-epsilon cannot centre and scale this model's numbers, and will learn less: "
    "expected a Dense layer with a bias directly behind the frozen layers or the Normalization by `columns`, "
    "and for numbers a last one before a Rescaling by `label_scale`"
)


def check_scaling(spec: TaskSpec, head: Any) -> tuple[TaskSpec, list[str]]:
    """Remove the scaling rounds from the `dp_sgd` of `spec` if its model cannot use them.

    `head` is the part of the Keras model that follows its frozen layers.

    Returns:
        The spec, and a remark for the user if there are numbers that cannot be scaled.
    """
    defaults = spec.run_defaults
    if defaults is None or defaults.dp_sgd is None or not defaults.dp_sgd.scaling_rounds:
        return spec, []
    # The layout lists the inputs and labels whose centres and scales a run would estimate.
    has_numbers = find_layout(spec).size > 0
    if has_numbers and _has_dense_ends(spec) and _keeps_answers(spec, head):
        return spec, []
    unscaled = defaults.model_copy(update={"dp_sgd": defaults.dp_sgd.model_copy(update={"scaling_rounds": 0})})
    return spec.model_copy(update={"run_defaults": unscaled}), [UNSCALABLE] if has_numbers else []


def _has_dense_ends(spec: TaskSpec) -> bool:
    """Return whether the first weights, and in a regression also the last, are shaped as a Dense layer with a bias."""
    shapes = [tensor.shape for tensor in spec.weights]
    # Models with moving statistics, as of BatchNormalization, or with constraints on their weights are ruled out.
    if len(shapes) < 2 or spec.statistics or spec.constrained or spec.kind == "detection":
        return False
    # The first two weights have to be a kernel [inputs, units] and a bias [units]; the last two a kernel [units,
    # labels] and a bias [labels].
    has_first = len(shapes[1]) == 1 and shapes[0] == (spec.seen.size, *shapes[1])
    has_last = shapes[-1] == shapes[-2][1:] == (spec.y[0].size,)
    return has_first and (has_last or spec.kind != "regression")


def _keeps_answers(spec: TaskSpec, head: Any) -> bool:
    """Return whether folding works for this model, in a trial with a random estimate, weights and examples.

    The folded weights have to give the same answers for the original examples as the unfolded ones give for the
    standardised examples. The shapes alone do not prove that, because other layers may come before the first Dense one.
    """
    rng = np.random.default_rng(0)
    layout = find_layout(spec)
    # The estimate's rows are the centres, the scales and the least variances, with a column for each scaled number.
    estimate = rng.uniform(0.5, 2, (SCALING_ROWS, layout.size))
    scaler = Scaler(spec, Scaling(rounds=1, size=layout.size, label=spec.label_scale), estimate)
    trained = {one.name: rng.normal(size=one.shape).astype(np.float32) / one.shape[0] ** 0.5 for one in spec.weights}
    x = rng.normal(size=(EXAMPLES, spec.seen.size)).astype(np.float32)
    x[:, layout.places] = layout.means + layout.deviations * x[:, layout.places]
    # These inputs mark missing values, and the trial's examples have none.
    x[:, layout.gap_marks] = 0
    x = x.reshape(EXAMPLES, *spec.seen.shape)
    # The folded model's answers are scaled as labels are, which makes them comparable with the unfolded model's.
    scaled_x, expected = scaler.scale_examples(x, _infer(head, scaler.fold(trained), x))
    spread = (spec.label_scale or LabelScale()).deviation if layout.labels else 1.0
    return bool(np.abs(_infer(head, trained, scaled_x) - expected).max() <= TOLERANCE * spread)


def _infer(head: Any, weights: Mapping[str, Array], x: Array) -> Array:
    """Return the model's answers for `x` with these weights, by their names in the program. It does not change."""
    names = {id(variable): name for name, variable in program_variables(head).items()}
    values = [np.asarray(weights[names[id(variable)]], np.float32) for variable in head.trainable_variables]
    return np.asarray(head.stateless_call(values, head.non_trainable_variables, x, training=False)[0])
