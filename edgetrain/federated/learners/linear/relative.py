"""Convert between a forecast and the output of its linear layer.

The layer does not predict the next reading itself, but its change since the last one, in units of the window's usual
change, and compressed. So clients of any level share one layer, and a spike weighs about as much as it does in the mean
absolute error. `compute_targets` converts labels into such outputs, and `compute_forecast` converts back.
"""

from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array, Float64

#: The features end with the usual change, the last reading and the lowest forecast, which the layer does not get.
REFERENCES: Final = 3
#: Changes are clipped at this many usual ones.
MAX_CHANGE: Final = 100.0


def compress_change(change: Any, ops: Any = np) -> Any:
    """Return small numbers almost unchanged, and about the signed root of large ones.

    `ops` is NumPy, or Keras's like module.

    Unlike a logarithm, a root has the same bits on every processor.
    """
    clipped = ops.minimum(ops.maximum(change, -MAX_CHANGE), MAX_CHANGE)
    # This is the inverse of y · (|y| + 1), which `compute_forecast` applies.
    return clipped / (ops.sqrt(ops.abs(clipped) + 0.25) + 0.5)


def compute_forecast(output: Any, usual_change: Any, last: Any, lowest: Any, ops: Any = np) -> Any:
    """Return the reading for which a layer's output stands."""
    return ops.maximum(output * (ops.abs(output) + 1.0) * usual_change + last, lowest)


def compute_targets(x: Array, labels: Array) -> tuple[Float64, Array]:
    """Return the outputs that would give the labels, [n, 1], and which examples have one.

    A flat window has none, because it has no usual change.
    """
    usual_change, last, _ = np.hsplit(x[:, -REFERENCES:].astype(np.float64), REFERENCES)
    varies = usual_change > 0
    return compress_change((labels - last) / np.where(varies, usual_change, 1)), varies
