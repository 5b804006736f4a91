"""Convert between a forecast and the output of its linear layer.

The layer does not predict the next reading itself, but its change since the last one, in units of the window's usual
change, and compressed. So clients of any level share one layer, and a spike weighs about as much as it does in the mean
absolute error. `compute_targets` converts labels into such outputs, and `compute_forecast` converts back.

A *reading* is a value of the series that is forecast, and a *window* is the recent readings that make one example. The
forecast's frozen layers (`tasks/pretrained/forecast.py`) compute the *features* of a window, and `learner.py` solves
the linear layer on top of them. The same formulas serve both: `ops` is NumPy, or `keras.ops` inside a model.
"""

from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array, Float64

#: The number of final features that the layer does not get, because they only convert its output. In this order: the
#: window's usual change, its last reading, and the lowest forecast that is allowed.
REFERENCES: Final = 3
#: A change is clipped at this many times the usual change.
MAX_CHANGE: Final = 100.0


def compress_change(change: Any, ops: Any = np) -> Any:
    """Return small numbers almost unchanged, and about the signed square root of large ones.

    Unlike a logarithm, a root has the same bits on every processor.
    """
    clipped = ops.minimum(ops.maximum(change, -MAX_CHANGE), MAX_CHANGE)
    # This is the inverse of y · (|y| + 1), which `compute_forecast` applies.
    return clipped / (ops.sqrt(ops.abs(clipped) + 0.25) + 0.5)


def compute_forecast(output: Any, usual_change: Any, last: Any, lowest: Any, ops: Any = np) -> Any:
    """Return the reading that a layer's output predicts. The next three arguments are the `REFERENCES`."""
    return ops.maximum(output * (ops.abs(output) + 1.0) * usual_change + last, lowest)


def compute_targets(x: Array, labels: Array) -> tuple[Float64, Array]:
    """Return the layer's outputs that would predict the labels exactly, and which examples have such an output.

    `x` is [n, features], with the `REFERENCES` at its end. `labels` and both results are [n, 1]. A flat window has no
    such output, because its usual change is 0. The caller has to ignore its entry in the first result.
    """
    usual_change, last, _ = np.hsplit(x[:, -REFERENCES:].astype(np.float64), REFERENCES)
    varies = usual_change > 0
    return compress_change((labels - last) / np.where(varies, usual_change, 1)), varies
