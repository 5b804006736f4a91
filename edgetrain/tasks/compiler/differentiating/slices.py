"""The gradient of a slice: the slice's gradient, surrounded by zeros.

TensorFlow computes it with the operator `StridedSliceGrad`. When `copying` copies a traced step into the training
program, `REPLACEMENTS` makes it use reshapes, pads and slices instead, which LiteRT runs. `d` is the gradient of the
loss with respect to the slice.
"""

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np
import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor


def _gradient_of_slice(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    # The first four inputs are constants that describe the slice, and the fifth is its gradient. That is reshaped to
    # the rank of the original, which undoes dropped and new axes.
    shape, begin, end, strides = (np.asarray(tf.get_static_value(tensor)).tolist() for tensor in inputs[:4])
    axes = _axes(operation, shape, begin, end, strides)
    d = tf.reshape(inputs[4], [len(places) for places in axes])
    for axis, places in enumerate(axes):
        d = _put(d, axis, places, shape[axis])
    return [d]


def _axes(
    operation: Operation, shape: Sequence[int], begin: Sequence[int], end: Sequence[int], strides: Sequence[int]
) -> list[range]:
    """Return the positions that the slice took on each axis."""
    # Bit i of a mask describes entry i of the index: its start or its end is left out, or it is `...`, `None`, or a
    # single number (`shrink_axis`).
    masks = {
        name: int(operation.get_attr(f"{name}_mask"))
        for name in ("begin", "end", "ellipsis", "new_axis", "shrink_axis")
    }

    def has(name: str, position: int) -> bool:
        return bool(masks[name] >> position & 1)

    whole = [range(extent) for extent in shape]
    taken = list[range]()
    positions = [position for position in range(len(begin)) if not has("new_axis", position)]
    for position in positions:
        # An ellipsis stands for all the axes that the other entries leave over.
        if has("ellipsis", position):
            taken += whole[len(taken) : len(taken) + len(shape) - len(positions) + 1]
            continue
        places = whole[len(taken)]
        if has("shrink_axis", position):
            taken.append(places[begin[position] :][:1])
            continue
        first = None if has("begin", position) else begin[position]
        last = None if has("end", position) else end[position]
        taken.append(places[first : last : strides[position]])
    return [*taken, *whole[len(taken) :]]


def _put(d: Tensor, axis: int, places: range, extent: int) -> Tensor:
    """Move the rows of an axis back to their positions, with zeros between them.

    `places` are the positions that the slice took on this axis, and `extent` is the axis's original length.
    """
    if places.step < 0:
        d = tf.reverse(d, [axis])
        places = places[::-1]
    pads = [[0, 0] for _ in d.shape]
    if places.step > 1 and len(places) > 1:
        # Each row gets step - 1 zeros behind it, on a new axis that is then merged. Those behind the last row are cut
        # off.
        apart = [*d.shape[: axis + 1], 1, *d.shape[axis + 1 :]]
        between = [*pads[: axis + 1], [0, places.step - 1], *pads[axis + 1 :]]
        spread = tf.pad(tf.reshape(d, apart), between)
        d = tf.reshape(spread, [*d.shape[:axis], -1, *d.shape[axis + 1 :]])
        wanted = [*d.shape]
        wanted[axis] = places[-1] - places[0] + 1
        d = tf.slice(d, [0] * len(wanted), wanted)
    pads[axis] = [places.start, extent - places.start - d.shape[axis]]
    return tf.pad(d, pads) if any(pads[axis]) else d


REPLACEMENTS: Final[Mapping[str, Replacement]] = {"StridedSliceGrad": _gradient_of_slice}
