"""The block for a convolution with strides.

A *block* computes one layer and its gradients with the operators that LiteRT runs fast, mainly matrix products.
`walk.py` chooses this one for a strided convolution, unless `FirstConvBlock` can compute it directly from the model's
input. It follows `ConvBlock` (`convolution.py`), which is easier to read first.

The input's rows and columns are separated by their *phase*, their position within a stride. Each phase then needs only
a convolution with stride 1, and nothing is computed in vain.

In the shapes, H and W are the input's height and width, W' is the output's width, and B the batch's size. kh and kw are
the kernel's extents, sh and sw the strides, and cin and cout the channels. Images are in the *layout of rows*,
[H, W B, channels], so a shift by one column is one by B positions. `weights` has the kernel [kh, kw, cin, cout], and
then the bias if there is one. `d` is the gradient of the loss with respect to the block's output.

From `ops.py`: `window(t, axis, begin, length)` is a slice with zeros outside `t`, and a fifth argument (first, count)
selects channels. `shift_concat` puts shifted copies of a tensor side by side on the channels, and `shift_sum` adds
shifted groups of channels.
"""

from dataclasses import dataclass
from math import prod

import tensorflow as tf

from edgetrain.tasks.compiler.lowering.convolution import ConvBlock
from edgetrain.tasks.compiler.lowering.ops import (
    SCALE,
    Tensor,
    concat,
    matmul,
    matmul_apart,
    matmul_transposed,
    shift_concat,
    shift_sum,
    window,
)


@dataclass
class StridedConvBlock(ConvBlock):
    """A convolution whose output (h, w) depends on the input from (sh h - top, sw w - left) on.

    `top` and `left` are the padding before the image. `self.kernel` has them and the other sizes, but not the weights.
    A kernel's row i uses the input's rows of one phase, (i - top) mod sh, and these form a plain convolution; the same
    holds for columns.
    """

    strides: tuple[int, int] = (1, 1)

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:
        """Return the activation for `x` [H, W B, cin], in the same layout of rows."""
        k = self.kernel
        out = self.kernel.out
        # If a max-pool follows, it finds its maxima on scaled values (see `SCALE`). `_finish` undoes the scaling.
        kernel = weights[0] * SCALE if self.pool else weights[0]
        # The kernel's column j reads the phase (j - left) mod sw, shifted by (j - left) // sw pixels. `gathered` has
        # these side by side, [H, W' B, kw cin]. `window` pads with zeros.
        columns = _split_phases(x, 1, self.strides[1], out.batch)
        gathered = concat(
            [
                window(
                    columns[(j - k.left) % self.strides[1]],
                    1,
                    (j - k.left) // self.strides[1] * out.batch,
                    out.width * out.batch,
                )
                for j in range(k.width)
            ]
        )
        rows = _split_phases(gathered, 0, self.strides[0], 1)
        # Each phase of rows is multiplied by the kernel's rows that read it, its *taps*, as a matrix [kw cin, taps
        # cout]. The taps' results are shifted and added, as in `ConvBlock`.
        z = None
        for phase, taps in self._taps_of_rows().items():
            matrix = tf.reshape(
                tf.transpose(_select_rows(kernel, taps), [1, 2, 0, 3]), [k.width * k.source.channels, -1]
            )
            shifts = [(i - k.top) // self.strides[0] for i in taps]
            part = shift_sum(_product(rows[phase], matrix), 0, shifts, out.height, out.channels)
            z = part if z is None else z + part
        # `_finish` applies the pool, the bias and the relu, and saves `rows` for `backward`.
        return self._finish(z, weights, {"rows": rows})

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:
        """Return the gradient of the input, or None without `need_input`, and the gradients of the weights.

        This mirrors `forward`, phase by phase.
        """
        k = self.kernel
        source = self.kernel.source
        out = self.kernel.out
        kernel = weights[0]
        # `_begin` goes back through the relu, the bias and the pool. `bias` is a list with the bias's gradient, or
        # empty.
        d, bias = self._begin(d, weights)
        rows: list[Tensor] = self.saved["rows"]
        # `of_rows` has the gradient of each phase of rows, and `of_kernel` that of each kernel row, [kw cin, cout].
        of_rows: dict[int, Tensor] = {}
        of_kernel: dict[int, Tensor] = {}
        for phase, taps in self._taps_of_rows().items():
            shifts = [-((i - k.top) // self.strides[0]) for i in taps]
            gathered = shift_concat(d, 0, shifts, rows[phase].shape[0])  # [H / sh, W' B, taps cout]
            # The kernel's gradient for this phase, [kw cin, taps cout], summed over the image's rows.
            product = tf.reduce_sum(matmul(rows[phase], gathered, adjoint_a=True), 0)
            for place, i in enumerate(taps):
                of_kernel[i] = tf.slice(product, [0, place * out.channels], [product.shape[0], out.channels])
            if need_input:
                of_rows[phase] = self._spread_phase(gathered, _select_rows(kernel, taps))
        joined = tf.reshape(
            concat([of_kernel[i] for i in range(k.height)]), [k.width, source.channels, k.height, out.channels]
        )
        gradients = [tf.transpose(joined, [2, 0, 1, 3]), *bias]
        if not need_input:
            return None, gradients
        # This is the gradient of the gathered columns, [H, W' B, kw cin]. Each kernel column's channels are then
        # shifted back and added to their phase of the input.
        spread = window(_join_phases(of_rows, 0, self.strides[0], 1), 0, 0, source.height)
        columns: dict[int, Tensor] = {}
        # The length of one phase of columns: W / sw, rounded up, times B.
        length = -(-source.width // self.strides[1]) * source.batch
        for j in range(k.width):
            offset = j - k.left
            part = window(
                spread, 1, -(offset // self.strides[1]) * source.batch, length, (j * source.channels, source.channels)
            )
            phase = offset % self.strides[1]
            columns[phase] = columns[phase] + part if phase in columns else part
        return window(
            _join_phases(columns, 1, self.strides[1], source.batch), 1, 0, source.width * source.batch
        ), gradients

    def _spread_phase(self, gathered: Tensor, kernel: Tensor) -> Tensor:
        """Return the gradient of one phase of rows, [rows, W' B, kw cin].

        `gathered` [rows, W' B, taps cout] is multiplied by the taps' part of the kernel, as a matrix
        [taps cout, kw cin].
        """
        if kernel.shape[0] == 1:  # a plain transposed matrix, which the converter would treat differently
            return matmul_transposed(gathered, tf.reshape(kernel, [-1, self.kernel.out.channels]))
        matrix = tf.reshape(tf.transpose(kernel, [0, 3, 1, 2]), [gathered.shape[-1], -1])
        return _product(gathered, matrix)

    def _taps_of_rows(self) -> dict[int, list[int]]:
        """Return the kernel's rows that use each phase of the input's rows."""
        taps: dict[int, list[int]] = {}
        for i in range(self.kernel.height):
            taps.setdefault((i - self.kernel.top) % self.strides[0], []).append(i)
        return taps


def _product(a: Tensor, b: Tensor) -> Tensor:
    """Return `a` [rows, m, k] times the matrix `b` [k, n].

    For a single row of `a` or a single column of `b`, the converter would make a slow operator of a plain product,
    which `matmul_apart` avoids.
    """
    return matmul(a, b) if b.shape[1] > 1 and a.shape[0] > 1 else matmul_apart(a, b)


def _select_rows(kernel: Tensor, rows: list[int]) -> Tensor:
    """Return some rows of a kernel [kh, kw, cin, cout]."""
    return concat([tf.slice(kernel, [i, 0, 0, 0], [1, *kernel.shape[1:]]) for i in rows], 0)


def _split_phases(t: Tensor, axis: int, stride: int, group: int) -> list[Tensor]:
    """Split `axis` into its phases: one tensor with every `stride`-th slice for each, padded with zeros at the end.

    A slice has `group` positions, which for columns is the batch's size.
    """
    if stride == 1:
        return [t]
    length = -(-t.shape[axis] // (stride * group))
    whole = window(t, axis, 0, length * stride * group)
    before = whole.shape[:axis]
    after = whole.shape[axis + 1 :]
    parted = tf.reshape(whole, [prod(before) * length, stride, group * prod(after)])
    return [tf.reshape(window(parted, 1, phase, 1), [*before, length * group, *after]) for phase in range(stride)]


def _join_phases(phases: dict[int, Tensor], axis: int, stride: int, group: int) -> Tensor:
    """Reverse `_split_phases`; a missing phase is zero."""
    if stride == 1:
        return phases[0]
    shape = next(iter(phases.values())).shape
    before = shape[:axis]
    after = shape[axis + 1 :]
    length = shape[axis] // group
    total = None
    for phase, part in phases.items():
        # Zeros are padded around each slice, so that it is number `phase` of `stride`. The sum then interleaves the
        # phases.
        placed = window(tf.reshape(part, [prod(before) * length, 1, group * prod(after)]), 1, -phase, stride)
        total = placed if total is None else total + placed
    return tf.reshape(total, [*before, length * stride * group, *after])
