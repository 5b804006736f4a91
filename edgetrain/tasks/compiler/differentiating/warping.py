"""Rotate, move or stretch images by a projective transform; LiteRT has no operator for this.

`REPLACEMENTS` maps TensorFlow's operator to a function that computes the same outputs from simpler operators. A *place*
is a tensor of coordinates along one axis of the images, and `extent` is that axis's length in pixels.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor


def _projected(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    """Read each pixel from the position that the transform gives; between pixels, interpolate the four neighbours."""
    # The inputs are the images, the transforms [batch or 1, 8], the output's size, and the scalar fill value.
    images, transforms, _, outside = inputs
    batch, height, width, channels = images.shape
    _, rows, columns, _ = operation.outputs[0].shape
    # TensorFlow's eight parameters: the pixel (x, y) is read from ((a x + b y + c) / depth, (d x + e y + f) / depth).
    a, b, c, d, e, f, g, h = (tf.reshape(column, [-1, 1, 1]) for column in tf.unstack(transforms, axis=1))
    x = tf.reshape(tf.range(float(columns)), [1, 1, columns])
    y = tf.reshape(tf.range(float(rows)), [1, rows, 1])
    depth = g * x + h * y + 1.0
    move_inside = INSIDE[operation.get_attr("fill_mode").decode()]
    # Along an axis that a transform does not change, the coordinates still have length 1.
    full_shape = tf.zeros([batch, rows, columns])
    at_x = move_inside((a * x + b * y + c) / depth + full_shape, width)
    at_y = move_inside((d * x + e * y + f) / depth + full_shape, height)
    # The pixels of all images form one table, and `first` is the row at which each image begins.
    pixels = tf.reshape(images, [batch * height * width, channels])
    first = tf.reshape(tf.range(batch) * (height * width), [batch, 1, 1])

    # This maps whole coordinates [batch, rows, columns] to pixels [batch, rows, columns, channels]. A place that
    # clipping changes is outside the image, and gets the fill value.
    def read(row: Tensor, column: Tensor) -> Tensor:
        near_row = tf.clip_by_value(row, 0.0, height - 1.0)
        near_column = tf.clip_by_value(column, 0.0, width - 1.0)
        values = tf.gather(pixels, first + tf.cast(near_row * width + near_column, tf.int32))
        hit = tf.logical_and(tf.equal(near_row, row), tf.equal(near_column, column))
        return tf.where(hit[..., tf.newaxis], values, outside)

    if operation.get_attr("interpolation") == b"NEAREST":
        return [read(_rounded(at_y), _rounded(at_x))]
    top = tf.floor(at_y)
    left = tf.floor(at_x)
    down = (at_y - top)[..., tf.newaxis]
    right = (at_x - left)[..., tf.newaxis]
    upper = (1.0 - right) * read(top, left) + right * read(top, left + 1.0)
    lower = (1.0 - right) * read(top + 1.0, left) + right * read(top + 1.0, left + 1.0)
    return [(1.0 - down) * upper + down * lower]


def _rounded(place: Tensor) -> Tensor:
    """Round to the nearest whole number, halves away from 0."""
    return tf.sign(place) * tf.floor(tf.abs(place) + 0.5)


def _reflected(place: Tensor, extent: int) -> Tensor:
    """Reflect positions outside the image: dcba|abcd|dcba."""
    period = 2.0 * extent
    within = place - period * tf.floor(place / period)
    return _nearest(tf.where(within >= extent, period - within - 1.0, within), extent)


def _wrapped(place: Tensor, extent: int) -> Tensor:
    """Wrap positions outside the image: abcd|abcd|abcd."""
    # Like TensorFlow's kernel, this counts periods of `extent - 1`, but shifts by `extent` for each. The minimum of 1
    # avoids a division by zero for an axis with one pixel.
    last = max(extent - 1.0, 1.0)
    below = place + extent * (tf.floor(-place / last) + 1.0)
    above = place - extent * tf.floor(place / last)
    return _nearest(tf.where(place < 0, below, tf.where(place > extent - 1.0, above, place)), extent)


def _nearest(place: Tensor, extent: int) -> Tensor:
    """Move positions outside the image to its edge: aaaa|abcd|dddd."""
    return tf.clip_by_value(place, 0.0, extent - 1.0)


def _as_it_is(place: Tensor, extent: int) -> Tensor:  # noqa: ARG001 (places have one signature)
    return place


#: TensorFlow's fill modes -> the position that is read instead of one outside the image.
INSIDE: Final[Mapping[str, Callable[[Tensor, int], Tensor]]] = {
    "CONSTANT": _as_it_is,
    "NEAREST": _nearest,
    "REFLECT": _reflected,
    "WRAP": _wrapped,
}
REPLACEMENTS: Final[Mapping[str, Replacement]] = {"ImageProjectiveTransformV3": _projected}
