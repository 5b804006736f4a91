"""Compare the frozen layers of two models on made-up examples, because `task.json` does not describe them.

A version's trained weights only make sense on the features that its frozen layers computed. They can still be carried
over if the new model's features differ from those by a factor and an offset each, because the next layer can make up
for that. They are returned as a *scaling*: an array with three numbers for each feature, which are its position, its
factor and its offset (`make_scaling`).

The made-up examples are called *probes*. `spec.x` describes an example, and `spec.seen` the features computed from it.
"""

from collections.abc import Callable
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.models.warm_start.layers import CannotCarry, make_scaling

#: Computes the features of examples with a model's frozen layers.
Front = Callable[[Array], Array]
#: The number of probes on which two models are compared.
PROBES: Final = 4
#: Relative differences of features up to this are rounding.
ROUNDING: Final = 1e-3
#: Inputs that show a scaling. They are far apart, so that a large mean does not hide the factor in float32.
LEVELS: Final = (0.0, 2.0**20, -(2.0**20), 2.0**18)


def measure_normalization(spec: TaskSpec, front: Front) -> Array | None:
    """Return the scaling of frozen layers that only scale each input, as a `Normalization` does; otherwise None."""
    if spec.seen.shape != spec.x.shape or spec.x.dtype != "float32":
        return None
    # `x` is [4, inputs]: one probe for each level.
    x = np.outer(LEVELS, np.ones(spec.x.size))
    # The first three probes determine the factor and the offset. The last one checks that nothing else happens.
    x[-1] *= np.random.default_rng(0).uniform(-1, 1, spec.x.size)
    features = _compute_features(spec, front, x)
    scale = (features[1] - features[2]) / (x[1] - x[2])
    offset = features[0]
    return make_scaling(spec.x.shape, scale, offset) if _agree(x * scale + offset, features) else None


def compare_features(spec: TaskSpec, old: Front, new: Front) -> Array:
    """Return the scaling that turns the new model's features into the old one's.

    Raises:
        CannotCarry: they differ in more than scale.
    """
    # Probe within the inputs that the task accepts: by default pixels for an image, and otherwise 0 to 1. The probes
    # [PROBES, inputs] are random with growing amplitudes, and the first has only the two extremes.
    # The clipping keeps the probes moderate if the task allows a huge range.
    low, high = np.clip(spec.input_spec.range or (0, 255 if len(spec.x.shape) == 3 else 1), -1e5, 1e5)
    shares = np.random.default_rng(0).random((PROBES, spec.x.size)) * np.linspace(0.25, 1, PROBES)[:, None]
    x = low + (high - low) * shares
    x[0] = np.where(shares[0] > shares[0].mean(), high, low)
    before, after = (_compute_features(spec, front, x) for front in (old, new))
    if _agree(after, before):
        return make_scaling(spec.seen.shape)  # the factor 1 and the offset 0
    # Fit a line for each feature by least squares, and accept it only if it fits up to rounding. A feature that is
    # the same for all probes determines no line, so the models then count as different.
    centred = after - after.mean(0)
    if (spread := (centred**2).sum(0)).all():
        scale = (centred * before).sum(0) / spread
        if _agree(centred * scale, before - before.mean(0)):
            return make_scaling(spec.seen.shape, scale, (before - after * scale).mean(0))
    raise CannotCarry(
        "its frozen layers compute other features than the task's",
        "restore its backbone, and any Rescaling or Normalization next to that",
    )


def _compute_features(spec: TaskSpec, front: Front, x: Array) -> Array:
    """Return the features [probes, features] of the probes `x` [probes, inputs], in float64."""
    return front(x.reshape(-1, *spec.x.shape).astype(spec.x.dtype)).reshape(len(x), -1).astype(np.float64)


def _agree(found: Array, wanted: Array) -> bool:
    return bool(np.linalg.norm(found - wanted) <= ROUNDING * np.linalg.norm(wanted))
