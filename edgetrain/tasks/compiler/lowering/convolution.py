"""Convolution with stride 1, including the relu and the max-pool that follow it.

Pooling is done before bias and relu: the three commute (a bias is constant over a window, relu is monotonic), so bias,
relu and their gradients are computed only for the pooled part.

In the shapes below, H and W are an image's height and width (W' after the convolution), B is the batch, kh and kw are
the kernel's extents, and cin and cout the channels. Before a pool, the kernel is multiplied by `SCALE`, which `ops`
explains.

The blocks here compute a layer and its gradients with matrix products, because XNNPACK, LiteRT's fast backend, has no
convolution with filters that change. Images are in the *layout of rows*, [H, W B, channels]. `weights` has the kernel
[kh, kw, cin, cout], and then the bias if there is one. `d` is the gradient of the loss with respect to a block's
output.

`shift_concat` puts shifted copies of a tensor side by side on the channels, and `shift_sum` adds shifted groups of
channels. `matmul_apart` equals `matmul`, but reshapes its operands so that the converter keeps a fast operator.
`positive` is 1 for numbers above 0, and otherwise 0. `relu` has to know whether its input is a sum (`of_sum`), because
the converter would lose it directly after a product.
"""

from dataclasses import dataclass, field
from typing import Any

import numpy as np
import numpy.typing as npt
import tensorflow as tf

from edgetrain.tasks.compiler.lowering.blocks import ImageShape
from edgetrain.tasks.compiler.lowering.ops import (
    SCALE,
    Tensor,
    matmul,
    matmul_apart,
    matmul_transposed,
    positive,
    relu,
    shift_concat,
    shift_sum,
    window,
)
from edgetrain.tasks.compiler.lowering.pooling import Pool, pool_gradient, pool_max


@dataclass(frozen=True)
class Kernel:
    """The geometry of a convolution.

    `height` and `width` are the kernel's size, and `top` and `left` the padding before the image. `source` is the
    input's shape, and `out` the shape after the convolution, before any pool.
    """

    height: int
    width: int
    top: int
    left: int
    source: ImageShape
    out: ImageShape


@dataclass
class ConvBlock:
    """Half im2col: columns are gathered before one matrix product, rows are added after it.

    x_h = the kernel's columns of x side by side, of shape [H, W' B, kw cin]
    z   = x_h K, with K of shape [kw cin, kh cout]
    out = sum over the kernel's rows i of z's group i, shifted by i

    `relu` says whether a relu follows. `saved` has the tensors that `forward` keeps for `backward`.
    """

    weight_names: tuple[str, ...]
    kernel: Kernel
    pool: Pool | None
    relu: bool
    saved: dict[str, Tensor] = field(default_factory=dict)

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:
        """Return the activation for `x` [H, W B, cin], in the same layout of rows."""
        k = self.kernel
        out = self.kernel.out
        scale = SCALE if self.pool else 1.0
        # The examples of a pixel are next to each other, so a shift by one column is one by B positions.
        columns = [(j - k.left) * out.batch for j in range(k.width)]
        gathered = shift_concat(x, 1, columns, out.width * out.batch)
        matrix = tf.reshape(tf.transpose(weights[0], [1, 2, 0, 3]), [k.width * k.source.channels, -1]) * scale
        rows = [i - k.top for i in range(k.height)]
        # With one output channel or one row, the converter would turn a plain `matmul` into a slow FULLY_CONNECTED.
        product = matmul if out.channels > 1 and k.source.height > 1 else matmul_apart
        z = shift_sum(product(gathered, matrix), 0, rows, out.height, out.channels)
        return self._finish(z, weights, {"gathered": gathered})

    def _finish(self, z: Tensor, weights: list[Tensor], saved: dict[str, Tensor]) -> Tensor:
        """Apply pool, bias and relu to the convolution's result `z`, and keep `saved` and more for `backward`."""
        if self.pool:
            # `mask` is 1 at each window's maxima, and `share` is 1 / their number, so that they share the gradient.
            peak, mask, share = pool_max(z, self.kernel.out, self.pool)
            z = peak * (1 / SCALE)
            saved = saved | {"mask": mask, "share": share}
        if len(weights) > 1:
            z = z + weights[1]
        a = relu(z, of_sum=len(weights) > 1) if self.relu else z
        self.saved = saved | {"a": a}
        return a

    def _begin(self, d: Tensor, weights: list[Tensor]) -> tuple[Tensor, list[Tensor]]:
        """Go back through relu, bias and pool: return the gradients of z and of the bias."""
        if self.relu:
            d = d * positive(self.saved["a"])
        bias = [tf.reduce_sum(d, [0, 1])] if len(weights) > 1 else []
        if self.pool:
            d = pool_gradient(d, self.saved["mask"], self.saved["share"], self.kernel.out, self.pool)
        return d, bias

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:
        """Compute the gradients, mirroring `forward`: rows are gathered, columns added."""
        k = self.kernel
        source = self.kernel.source
        out = self.kernel.out
        d, bias = self._begin(d, weights)
        gathered = shift_concat(d, 0, [k.top - i for i in range(k.height)], source.height)  # [H, W' B, kh cout]
        # Each image row gives [kw cin, kh cout]. Their sum is the gradient of K, which is turned back to Keras's [kh,
        # kw, cin, cout].
        product = tf.reduce_sum(matmul(self.saved["gathered"], gathered, adjoint_a=True), 0)
        product = tf.reshape(product, [k.width, source.channels, k.height, out.channels])
        gradients = [tf.transpose(product, [2, 0, 1, 3]), *bias]
        if not need_input:
            return None, gradients
        columns = [(k.left - j) * out.batch for j in range(k.width)]
        spread = self._spread_back(gathered, weights[0])
        return shift_sum(spread, 1, columns, source.width * source.batch, source.channels), gradients

    def _spread_back(self, gathered: Tensor, kernel: Tensor) -> Tensor:
        """Multiply [H, W' B, kh cout] by the kernel as [kh cout, kw cin]."""
        k = self.kernel
        # Such a kernel is [kw cin, cout] as it is stored, so the product can do the transposing.
        if k.height == 1:
            return matmul_transposed(gathered, tf.reshape(kernel, [-1, k.out.channels]))
        matrix = tf.reshape(tf.transpose(kernel, [0, 3, 1, 2]), [k.height * k.out.channels, -1])
        return (matmul if k.source.height > 1 else matmul_apart)(gathered, matrix)


@dataclass
class FirstConvBlock(ConvBlock):
    """The convolution of the input itself, whose gradient is not needed.

    Windows are cut out by a convolution with a constant one-hot filter, which XNNPACK supports.
    With a 2x2 pool after it, a window contains all four candidates ((kh+1) x (kw+1), stride 2),
    and a constant matrix puts the kernel at its four positions. With strides no pool follows.
    """

    strides: tuple[int, int] = (1, 1)

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:
        """Return the activation; `x` is [batch, height, width, channels] here."""
        k = self.kernel
        source = self.kernel.source
        out = self.kernel.out
        # `step` is the pool's window, `size` the patch of the input that one pooled pixel depends on, `at` the shape
        # after pooling, and `hop` the distance between patches.
        step = (self.pool.height, self.pool.width) if self.pool else (1, 1)
        size = (k.height + step[0] - 1, k.width + step[1] - 1)
        at = ImageShape(out.height // step[0], out.width // step[1], out.channels, out.batch)
        hop = (step[0] * self.strides[0], step[1] * self.strides[1])
        # `window` pads with zeros or cuts, so that exactly `count` patches fit along each axis.
        for axis, before, count, stride, extent in (
            (1, k.top, at.height, hop[0], size[0]),
            (2, k.left, at.width, hop[1], size[1]),
        ):
            x = window(x, axis, -before, (count - 1) * stride + extent)
        one_hot = tf.constant(np.eye(size[0] * size[1] * source.channels, dtype=np.float32))
        filters = tf.reshape(one_hot, [*size, source.channels, -1])
        cut = tf.nn.conv2d(x, filters, hop, "VALID")
        taps = filters.shape[-1]
        places = step[0] * step[1]
        # [B, pixels, taps] becomes [pixels B, taps], the order of the layout of rows. `taps` counts a patch's numbers.
        cut = tf.reshape(tf.transpose(tf.reshape(cut, [source.batch, -1, taps]), [1, 0, 2]), [-1, taps])
        scale = SCALE if self.pool else 1.0
        flat = tf.reshape(weights[0], [-1, out.channels]) * scale
        if places > 1:
            flat = tf.reshape(matmul(tf.constant(self._spread(size, step)), flat), [taps, places * out.channels])
        product = matmul if at.height * at.width > 1 else matmul_apart
        # This is [pixels B, places, cout]: axis 1 has the candidates of each pool.
        z = tf.reshape(product(cut, flat), [-1, places, out.channels])
        saved: dict[str, Any] = {"cut": cut}
        if self.pool:
            peak = tf.reduce_max(z, 1, keepdims=True)
            # Because of `SCALE`, this is 1 at a maximum and 0 elsewhere. Equal maxima share the gradient.
            mask = tf.exp(z - peak)
            saved |= {"mask": mask, "share": 1.0 / tf.reduce_sum(mask, 1, keepdims=True)}
            z = peak * (1 / SCALE)
        z = tf.reshape(z, at.rows)
        if len(weights) > 1:
            z = z + weights[1]
        a = relu(z, of_sum=len(weights) > 1) if self.relu else z
        self.saved = saved | {"a": a}
        return a

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:  # noqa: ARG002
        """Return the kernel's gradient, dK = (spread)^T cut^T dz.

        `cut` has the input's patches, `spread` is the matrix of `_spread`, and dz is the gradient before pool, bias and
        relu. The bias's gradient follows the kernel's, and that of the input is None.
        """
        k = self.kernel
        out = self.kernel.out
        step = (self.pool.height, self.pool.width) if self.pool else (1, 1)
        size = (k.height + step[0] - 1, k.width + step[1] - 1)
        if self.relu:
            d = d * positive(self.saved["a"])
        bias = [tf.reduce_sum(d, [0, 1])] if len(weights) > 1 else []
        d = tf.reshape(d, [-1, 1, out.channels])
        if self.pool:
            d = self.saved["mask"] * (d * self.saved["share"])
        d = tf.reshape(d, [-1, step[0] * step[1] * out.channels])
        kernel = matmul(self.saved["cut"], d, adjoint_a=True)
        if self.pool:
            spread = self._spread(size, step)
            product = tf.reshape(kernel, [spread.shape[0], out.channels])
            kernel = matmul(tf.constant(np.ascontiguousarray(spread.T)), product)
        return None, [tf.reshape(kernel, weights[0].shape), *bias]

    def _spread(self, size: tuple[int, int], step: tuple[int, int]) -> npt.NDArray[np.float32]:
        """Return the matrix [taps * places, kh kw cin] that puts the kernel at each place of a pool's window."""
        k = self.kernel
        channels = self.kernel.source.channels
        spread = np.zeros((*size, channels, *step, k.height, k.width, channels), np.float32)
        # For the candidate at (p, q) of the pool, the kernel's element (i, j) reads the patch at (i + p, j + q).
        for p, q, i, j, c in np.ndindex(*step, k.height, k.width, channels):
            spread[i + p, j + q, c, p, q, i, j, c] = 1
        return spread.reshape(-1, k.height * k.width * channels)
