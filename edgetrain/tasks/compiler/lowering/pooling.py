"""Max-pooling, fused with a convolution or separate. Equal maxima share the gradient evenly.

This is part of the hand-written forward and backward pass for simple networks, which uses only operators that LiteRT
runs fast. A batch of images is stored as [height, width * batch, channels], which is `ImageShape.rows`.

The gradient needs a mask of the maxima. So the input is multiplied by `SCALE`, a huge power of two, which makes exp(z -
max) vanish for all other elements. `window` takes a range of an axis, and pads it with zeros beyond the end.
"""

from dataclasses import dataclass, field

import tensorflow as tf

from edgetrain.tasks.compiler.lowering.blocks import ImageShape
from edgetrain.tasks.compiler.lowering.ops import SCALE, Tensor, window


@dataclass(frozen=True)
class Pool:
    """Pooling windows of `height` x `width` that do not overlap.

    A remainder at the lower and right edge is dropped, as with Keras's "valid".
    """

    height: int
    width: int

    def out(self, shape: ImageShape) -> ImageShape:
        """Return the shape after pooling."""
        return ImageShape(shape.height // self.height, shape.width // self.width, shape.channels, shape.batch)


def pool_max(z: Tensor, shape: ImageShape, pool: Pool) -> tuple[Tensor, Tensor, Tensor]:
    """Return the maximum over each window of z (already scaled by SCALE), with what its gradient needs.

    Returns:
        The maxima [height', width' * batch, channels], which are still scaled; the mask of the maxima
        [height', pool.height, width', pool.width, batch * channels]; and 1 / the number of equal maxima in each
        window, whose axes 1 and 3 have length 1. height' and width' are the sizes after pooling.
    """
    out = pool.out(shape)
    # This cuts off the rows and columns that fill no whole window.
    z = window(window(z, 0, 0, out.height * pool.height), 1, 0, out.width * pool.width * shape.batch)
    z = tf.reshape(z, [out.height, pool.height, out.width, pool.width, shape.batch * shape.channels])
    peak = tf.reduce_max(z, [1, 3], keepdims=True)
    # Because z is scaled by SCALE, this is 1 at a maximum and 0 elsewhere.
    mask = tf.exp(z - peak)
    share = 1.0 / tf.reduce_sum(mask, [1, 3], keepdims=True)
    return tf.reshape(peak, out.rows), mask, share


def pool_gradient(d: Tensor, mask: Tensor, share: Tensor, shape: ImageShape, pool: Pool) -> Tensor:
    """Return the gradient of the pool's input, given that of the maxima. A dropped remainder gets zeros.

    `d` has the shape of the maxima, `mask` and `share` are from `pool_max`, and `shape` is that of the input.
    """
    d = mask * (tf.reshape(d, share.shape) * share)
    out = pool.out(shape)
    d = tf.reshape(d, [out.height * pool.height, out.width * pool.width * shape.batch, shape.channels])
    return window(window(d, 0, 0, shape.height), 1, 0, shape.width * shape.batch)


@dataclass
class PoolBlock:
    """Max-pooling that does not follow a convolution.

    It implements the protocol `Block`, but has no weights, and so ignores `weights` and returns no gradients for them.
    `forward` leaves in `saved` what `backward` needs. The input's gradient is returned even without `need_input`.
    """

    shape: ImageShape
    pool: Pool
    weight_names: tuple[str, ...] = ()
    saved: dict[str, Tensor] = field(default_factory=dict)

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:  # noqa: ARG002
        """Return the maxima. Scaling by a power of two and back is exact, and gives `pool_max` its mask."""
        peak, mask, share = pool_max(x * SCALE, self.shape, self.pool)
        self.saved = {"mask": mask, "share": share}
        return peak * (1 / SCALE)

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:  # noqa: ARG002
        """Return the input's gradient: each window's goes to its maxima."""
        return pool_gradient(d, self.saved["mask"], self.saved["share"], self.shape, self.pool), []
