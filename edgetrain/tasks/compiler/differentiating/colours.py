"""Replace TensorFlow's conversions between RGB and hue, saturation and value, for which LiteRT has no operators.

A. R. Smith: "Color Gamut Transform Pairs" (1978).

While a graph is copied (`copying`), a *replacement* gets an operator and its inputs, and returns the outputs that take
its place. Colours are [..., 3], with channels from 0 to 1.
"""

from collections.abc import Mapping, Sequence
from typing import Final

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor

#: Smaller divisors are raised to this, so that a quotient stays finite if they are 0.
MIN_DIVISOR: Final = 1e-30


def _hsv(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:  # noqa: ARG001
    """Convert red, green and blue into hue, saturation and value, as `tf.image.rgb_to_hsv` does."""
    (colours,) = inputs
    red, green, blue = tf.unstack(colours, axis=-1)
    value = tf.reduce_max(colours, -1)
    spread = value - tf.reduce_min(colours, -1)
    # The hue is a fraction of the colour circle, with red at 0, green at 2/6 and blue at 4/6. The largest channel
    # chooses among these, and the difference of the other two moves the hue by up to 1/6. Grey has the hue 0.
    part = 1.0 / (6.0 * tf.maximum(spread, MIN_DIVISOR))
    hue = tf.where(
        tf.equal(red, value),
        part * (green - blue),
        tf.where(tf.equal(green, value), part * (blue - red) + 2 / 6, part * (red - green) + 4 / 6),
    )
    hue = tf.where(spread > 0, hue, 0.0)
    saturation = tf.where(value > 0, spread / tf.maximum(value, MIN_DIVISOR), 0.0)
    return [tf.stack([tf.where(hue < 0, hue + 1.0, hue), saturation, value], -1)]


def _rgb(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:  # noqa: ARG001
    """Convert hue, saturation and value into red, green and blue, as `tf.image.hsv_to_rgb` does."""
    hue, saturation, value = tf.unstack(inputs[0], axis=-1)
    sixth = 6.0 * hue
    # Clipped to [0, 1], these are red, green and blue of the pure hue. Less saturation mixes them with white.
    shares = (tf.abs(sixth - 3.0) - 1.0, 2.0 - tf.abs(sixth - 2.0), 2.0 - tf.abs(sixth - 4.0))
    return [
        tf.stack([(1.0 - saturation + saturation * tf.clip_by_value(share, 0.0, 1.0)) * value for share in shares], -1)
    ]


#: By the type of TensorFlow's operator.
REPLACEMENTS: Final[Mapping[str, Replacement]] = {"RGBToHSV": _hsv, "HSVToRGB": _rgb}
