"""Compute the moving means and variances of a model from examples, instead of collecting them during training.

During training, a layer such as BatchNormalization uses the mean and variance of the batch and ignores
the collected ones. So clients need not share theirs (`norm_statistics` is `local`): the statistics can be computed
from any examples (Andreux et al. 2020, "Siloed Federated Learning for Multi-Centric Histopathology Datasets"; Li et al.
2016, "Revisiting Batch Normalization For Practical Domain Adaptation").

A step of the training program changes a statistic s, with the momentum m and the batch's mean b, into

    s' = m s + (1 - m) b

independently of the learning rate. Two steps determine m and b. For several batches b is the mean weighted by examples,
which collected statistics converge to; so a variance is the mean of the variances within batches.
"""

from collections.abc import Mapping
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float32
from edgetrain.contracts import ClientSettings
from edgetrain.errors import InvalidRunInput, ModelDiverged, TrainingFailed
from edgetrain.models.runtime.training_program import TrainingProgram

#: Number of batches used: more would hardly change the result.
MAX_BATCHES: Final = 50
#: The momentum is read from a statistic that is larger than a batch's contribution by this factor.
FAR: Final = 2.0**10
#: Decimals of a momentum: people type no more, and float32 steps preserve this many.
DECIMALS: Final = 6


def with_statistics_of(
    program: TrainingProgram, weights: Mapping[str, Float32], x: npt.NDArray[Any], y: Mapping[str, npt.NDArray[Any]]
) -> dict[str, Float32]:
    """Return the weights with the statistics of these examples.

    The result does not depend on the statistics that `weights` already contains.
    A model without statistics is returned unchanged.

    Raises:
        DataInvalid: examples or weights do not match the program.
        ModelDiverged: the loss is not finite.
        InvalidRunInput: the model collects something other than moving means.
    """
    names = program.spec.statistics
    if not names:
        return dict(weights)
    # Sample weights change no statistic, and a test set may have them although the program takes none.
    labels = {tensor.name: y[tensor.name] for tensor in program.spec.y}
    # The seed is fixed, so that the result can be repeated. `program_batch` is the most rows that the program takes at
    # once; a step on more rows is computed in batches of that size.
    rows = np.random.default_rng(0).permutation(len(x))[: MAX_BATCHES * program.spec.program_batch]

    def step(start: Mapping[str, Float32], few: npt.NDArray[np.int64]) -> Mapping[str, Float32]:
        """Return the weights after one step on these rows, starting from these statistics."""
        try:
            # The list has one step, as its rows and its learning rate. With a rate of 0, only the statistics change.
            return program.train_on({**weights, **start}, x, labels, ClientSettings(), [(few, 0.0)]).weights
        except TrainingFailed as error:
            raise ModelDiverged(f"the statistics of {len(x)} examples cannot be computed: {error}") from error

    batch = rows[: program.spec.program_batch]
    zeros = {name: np.zeros_like(weights[name]) for name in names}
    # A step on one batch gives (1 - m) b from s = 0, and m s more from a large s. The difference reveals m.
    near = step(zeros, batch)
    far = {name: np.full_like(weights[name], FAR * max(1.0, float(np.abs(near[name]).max()))) for name in names}
    moved = step(far, batch)
    # From s = 0, a step on all rows gives (1 - m) times their mean.
    all_batches = step(zeros, rows)
    computed = {}
    for name in names:
        momentum = _momentum(name, (moved[name].astype(np.float64) - near[name]) / far[name])
        computed[name] = (all_batches[name] / (1 - momentum)).astype(np.float32)
    return {**weights, **computed}


def _momentum(name: str, momenta: npt.NDArray[np.float64]) -> float:
    """Return the momentum of a moving mean, which must be the same for all its numbers."""
    momentum = round(float(np.median(momenta)), DECIMALS)
    if not (np.abs(momenta - momentum) < 10.0**-DECIMALS).all() or not 0 <= momentum < 1:
        raise InvalidRunInput(
            f"norm_statistics is 'local', and {name} is not a moving mean that can be computed from examples: expected "
            "'average' for this model"
        )
    return momentum
