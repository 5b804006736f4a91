"""The block for convolutions of 3x3 and 5x5 at stride 1 by Winograd's minimal filtering.

An image is cut into tiles that overlap; tile and kernel are transformed, multiplied point by point, and transformed
back. Apart from the transforms, this needs at best a fifth of the multiplications for 3x3, and a sixth for 5x5. The
matrices (`models/runtime/native/matrices.py`) are extended to include cutting, padding and joining, so that only
products remain.

A *block* computes a Keras layer, here with the relu and the max-pool after it, and has a hand-written backward pass.
Its `weights` are the kernel [kh, kw, cin, cout] and, if there is one, the bias. Images are stored in the *layout of
rows*, [H, W B, channels], in which the B examples of a pixel are adjacent. A `Kernel` has the kernel's extents, the
padding at the `top` and the `left`, and the shapes of the input (`source`) and of the result before pooling (`out`).
"""

from dataclasses import dataclass
from functools import lru_cache
from typing import Final

import numpy as np
import numpy.typing as npt
import tensorflow as tf

from edgetrain.models.runtime.native.matrices import METHODS, POINTS, minimal_filtering
from edgetrain.tasks.compiler.lowering.convolution import ConvBlock, Kernel
from edgetrain.tasks.compiler.lowering.ops import SCALE, Tensor, matmul

Matrix = npt.NDArray[np.float32]
# A tile's side in the input, and after the transform: one number for each interpolation point, and one for infinity.
# The shapes below call it `points`.
TILE: Final = len(POINTS) + 1
#: Both the input and the result need this many channels, or the plain convolution is used.
MIN_CHANNELS: Final = 8
#: Positions of the result: for a smaller image the transforms are too small to be efficient.
MIN_PLACES: Final = 100
#: Channels times filters: transformed kernels up to this size fit into the cache.
MAX_FILTERS: Final = 128 * 128


@dataclass(frozen=True)
class Axis:
    """The matrices along one axis of an image.

    `cut` [points * tiles, extent] turns the image into transformed tiles, `join` [result's extent, points * tiles]
    turns the tiles into the result, and `filters` [points, kernel's extent] transforms the kernel.
    """

    tiles: int
    cut: Matrix
    join: Matrix
    filters: Matrix


def is_worth_it(kernel: Kernel) -> bool:
    """Return whether tiles save enough multiplications to justify the transforms."""
    size = kernel.height
    out = kernel.out
    channels = kernel.source.channels
    # `METHODS` has the supported pairs of a kernel's size and a tile's size.
    if size != kernel.width or (size, TILE) not in METHODS or min(channels, out.channels) < MIN_CHANNELS:
        return False
    if out.height * out.width < MIN_PLACES:
        return False
    tiles = _tiles(out.height, size) * _tiles(out.width, size)
    # For each pair of channels, tiles take TILE^2 multiplications each, and the plain form size^2 for each result.
    # Tiles have to save at least a third.
    return channels * out.channels <= MAX_FILTERS and 3 * TILE**2 * tiles <= 2 * size**2 * out.height * out.width


@dataclass
class WinogradConvBlock(ConvBlock):
    """A `ConvBlock` that multiplies transformed tiles by a transformed kernel.

    The tiles have the shape [points, tiles, points, tiles * batch, cin], and the kernel [points, 1, points, cin, cout].
    """

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:
        """Return the activation for `x` [H, W B, cin], in the same layout of rows."""
        k = self.kernel
        out = k.out
        down, right = self._axes()
        # [H, W, B cin] becomes [points * tiles, points * tiles, B cin]. The kernel's axis of length 1 broadcasts over
        # the tiles down.
        tiles = _transform_both_axes(down.cut, right.cut, tf.reshape(x, [k.source.height, k.source.width, -1]))
        tiles = tf.reshape(tiles, [TILE, down.tiles, TILE, right.tiles * out.batch, k.source.channels])
        # The max-pool finds its maxima in values that are multiplied by `SCALE` (see `ops`). `_finish` pools, removes
        # that factor, and applies bias and relu, so `backward` needs no such factor. It also keeps the tiles in
        # `saved`.
        filters = self._filters(weights[0] * (SCALE if self.pool else 1.0))
        z = tf.reshape(matmul(tiles, filters), [TILE * down.tiles, TILE * right.tiles, -1])
        return self._finish(
            tf.reshape(_transform_both_axes(down.join, right.join, z), out.rows), weights, {"tiles": tiles}
        )

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:
        """Compute the gradients: reverse the order of the products, and transpose each matrix."""
        k = self.kernel
        out = k.out
        down, right = self._axes()
        # `d` is the gradient of the activation. `_begin` takes it back through relu, bias and pool. `bias` is a list
        # with the bias's gradient, or empty.
        d, bias = self._begin(d, weights)
        d = _transform_both_axes(down.join.T, right.join.T, tf.reshape(d, [out.height, out.width, -1]))
        d = tf.reshape(d, [TILE, down.tiles, TILE, right.tiles * out.batch, out.channels])
        # The product sums over the batch and the tiles to the right, and the sum over those down: [points, points, cin,
        # cout].
        product = tf.reduce_sum(matmul(self.saved["tiles"], d, adjoint_a=True), 1)
        kernel = _transform_both_axes(down.filters.T, right.filters.T, tf.reshape(product, [TILE, TILE, -1]))
        gradients = [tf.reshape(kernel, weights[0].shape), *bias]
        if not need_input:
            return None, gradients
        spread = matmul(d, self._filters(weights[0]), adjoint_b=True)
        spread = _transform_both_axes(
            down.cut.T, right.cut.T, tf.reshape(spread, [TILE * down.tiles, TILE * right.tiles, -1])
        )
        return tf.reshape(spread, k.source.rows), gradients

    def _axes(self) -> tuple[Axis, Axis]:
        k = self.kernel
        return (
            _axis(k.source.height, k.out.height, k.height, k.top),
            _axis(k.source.width, k.out.width, k.width, k.left),
        )

    def _filters(self, kernel: Tensor) -> Tensor:
        k = self.kernel
        down, right = self._axes()
        transformed = _transform_both_axes(down.filters, right.filters, tf.reshape(kernel, [k.height, k.width, -1]))
        return tf.reshape(transformed, [TILE, 1, TILE, k.source.channels, k.out.channels])


def _tiles(extent: int, kernel: int) -> int:
    # A tile gives TILE + 1 - kernel results along an axis. The division rounds up.
    return -(-extent // (TILE + 1 - kernel))


@lru_cache
def _axis(source: int, out: int, kernel: int, before: int) -> Axis:
    """Make the matrices for an axis with `before` zeros in front of the image."""
    # These are Winograd's A [TILE, step], G [TILE, kernel] and B [TILE, TILE]. For a tile d and a kernel g, the results
    # are A^T ((G g) * (B d)). Places outside the image are left out of `cut`, which is the same as zeros.
    results, filters, images = (np.array(matrix, np.float64) for matrix in minimal_filtering(kernel, TILE))
    tiles = _tiles(out, kernel)
    step = TILE + 1 - kernel
    cut = np.zeros((TILE, tiles, source))
    join = np.zeros((out, TILE, tiles))
    for tile in range(tiles):
        for place in range(TILE):
            if 0 <= (at := tile * step + place - before) < source:
                cut[:, tile, at] = images[:, place]
        for place in range(min(step, out - tile * step)):
            join[tile * step + place, :, tile] = results[:, place]
    rows = cut.reshape(-1, source), join.reshape(out, -1), filters
    return Axis(tiles, *(np.ascontiguousarray(matrix, np.float32) for matrix in rows))


def _transform_both_axes(down: Matrix, right: Matrix, x: Tensor) -> Tensor:
    """Multiply by `down` along the first axis of x [rows, columns, numbers], and by `right` along the second."""
    rows, columns, numbers = x.shape
    x = matmul(tf.constant(np.ascontiguousarray(down)), tf.reshape(x, [rows, columns * numbers]))
    return matmul(tf.constant(np.ascontiguousarray(right)[None]), tf.reshape(x, [-1, columns, numbers]))
