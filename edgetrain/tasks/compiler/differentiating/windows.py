"""A sliding window over the inner axes of a tensor [batch, ..., channels].

When a model is compiled into a training program, operators that LiteRT lacks or runs slowly are replaced.
`depthwise.py`, `products.py` and `pooling.py` build their replacements of convolutions, pooling and their gradients on
`Windows`. It uses only slices, pads, sums and reshapes, which LiteRT runs fast for any tensor.

The *inner* axes are those between the batch and the channels, such as an image's height and width. An *element* is one
cell of the window, so a 3 x 3 kernel has nine. `Windows.seen` gives one tensor for each element, with the values that
it reads as the window slides. `Windows.returned` is the way back, which a gradient takes.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import product
from math import prod
from typing import Self

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Operation, Tensor
from edgetrain.tasks.compiler.lowering.ops import window

#: One number for each inner axis.
Extents = tuple[int, ...]


@dataclass(frozen=True)
class Windows:
    """The positions of a window with `size` elements on a tensor whose inner axes have the lengths `source`.

    For each axis, `before` is the padding at its beginning, and `stops` the number of positions of the window, which is
    the length of the output.

    `strides` are the distances between the window's positions, and `dilations` those between its elements.
    """

    source: Extents
    size: Extents
    strides: Extents
    dilations: Extents
    before: Extents
    stops: Extents

    @classmethod
    def of(cls, operation: Operation, source: Sequence[int], size: Sequence[int]) -> Self:
        """Return the windows of a TensorFlow operator, from its attributes for strides, dilations and padding."""
        # The attributes also have entries for the batch and the channels, which are cut off.
        strides = tuple(operation.get_attr("strides")[1:-1])
        known = operation.node_def.attr
        dilations = tuple(known["dilations"].list.i[1:-1]) if "dilations" in known else (1,) * len(strides)
        padding = operation.get_attr("padding").decode()
        # A span is the extent that a dilated window covers. `-(-a // b)` divides and rounds up.
        spans = [(length - 1) * apart + 1 for length, apart in zip(size, dilations, strict=True)]
        if padding == "SAME":
            # TensorFlow pads just enough for these positions. The smaller half of the padding is at the beginning.
            stops = [-(-extent // stride) for extent, stride in zip(source, strides, strict=True)]
            before = [
                max((stop - 1) * stride + span - extent, 0) // 2
                for stop, stride, span, extent in zip(stops, strides, spans, source, strict=True)
            ]
        else:
            # The list has the padding before and after each axis in turn.
            pads = operation.get_attr("explicit_paddings")[2:-2] if padding == "EXPLICIT" else [0] * 2 * len(spans)
            before = pads[::2]
            stops = [
                (extent + low + high - span) // stride + 1
                for extent, low, high, span, stride in zip(source, before, pads[1::2], spans, strides, strict=True)
            ]
        return cls(tuple(source), tuple(size), strides, dilations, tuple(before), tuple(stops))

    @cached_property
    def offsets(self) -> list[Extents]:
        """Return the position in the tensor that each element reads at the window's first stop, in row-major order.

        A negative one is in the padding. A window of 3 with a padding of 1 has the offsets -1, 0 and 1 on that axis.
        """
        axes = zip(self.size, self.dilations, self.before, strict=True)
        return list(product(*(range(-low, size * apart - low, apart) for size, apart, low in axes)))

    @property
    def is_pointwise(self) -> bool:
        """Return whether the window has one element at each position of the tensor."""
        return self.stops == self.source and prod(self.size) == 1

    def along(self, axis: int | None) -> Self:
        """Return the windows that slide like these along one axis, and have a single element along the others.

        With None, they have a single element along all axes.
        """

        def only(extents: Extents, others: Extents) -> Extents:
            """Return the entry of `extents` for `axis`, and those of `others` for the remaining axes."""
            return tuple(extents[index] if index == axis else other for index, other in enumerate(others))

        ones = (1,) * len(self.source)
        zeros = (0,) * len(self.source)
        size, strides, dilations = (only(extents, ones) for extents in (self.size, self.strides, self.dilations))
        return type(self)(
            self.source, size, strides, dilations, only(self.before, zeros), only(self.stops, self.source)
        )

    def seen(self, x: Tensor, outside: float = 0.0) -> list[Tensor]:
        """Return what each element reads from `x` at all stops: one tensor [batch, *stops, channels] for each offset.

        An element that reaches beyond `x` reads the value `outside`.
        """
        if self.is_pointwise:
            return [x]
        # The tensor is padded once, as far as any element reaches beyond it, and each element is then a slice of that.
        # `lows` and `highs` are the padding at both ends of each axis, and `ends` is one past the last position read.
        lows = [-min(offset[axis] for offset in self.offsets) for axis in range(len(self.source))]
        ends = [
            max(offset[axis] for offset in self.offsets) + (self.stops[axis] - 1) * self.strides[axis] + 1
            for axis in range(len(self.source))
        ]
        lows = [max(low, 0) for low in lows]
        highs = [max(end - extent, 0) for end, extent in zip(ends, self.source, strict=True)]
        if any(lows) or any(highs):
            x = tf.pad(x, [[0, 0], *zip(lows, highs, strict=True), [0, 0]], constant_values=outside)
        return [self._at(x, [place + low for place, low in zip(offset, lows, strict=True)]) for offset in self.offsets]

    def returned(self, parts: Sequence[Tensor], *, pads: bool = False) -> Tensor:
        """Do the transpose of `seen`: add each element's part to the position that it was read from.

        `parts` has one tensor [batch, *stops, channels] for each offset, and the result is [batch, *source, channels].
        Positions that no element reads get zeros. The zeros for those that a stride skips are stored as constants in
        the program's file, unless `pads` is set and an operator pads them in.
        """
        if self.is_pointwise:
            return parts[0]
        return self._woven(list(zip(self.offsets, parts, strict=True)), 0, pads)

    def _at(self, x: Tensor, begin: Sequence[int]) -> Tensor:
        """Return what one element reads from the padded `x`: the position `begin`, and one for each further stop."""
        ends = [
            low + (stops - 1) * stride + 1 for low, stops, stride in zip(begin, self.stops, self.strides, strict=True)
        ]
        if set(self.strides) == {1}:
            return tf.slice(x, [0, *begin, 0], [x.shape[0], *self.stops, x.shape[-1]])
        return tf.strided_slice(x, [0, *begin, 0], [x.shape[0], *ends, x.shape[-1]], [1, *self.strides, 1])

    def _woven(self, parts: list[tuple[Extents, Tensor]], axis: int, pads: bool) -> Tensor:
        """Join the parts along `axis` and the following axes. Each part comes with its element's offset.

        With a stride, an element reads only every stride-th position, which is its *phase*. The parts of one phase are
        added, and the phases are then interleaved.
        """
        # All axes are done. The parts that remain have the same offset, and are simply added.
        if axis == len(self.source):
            total = parts[0][1]
            for _, part in parts[1:]:
                total = total + part
            return total
        stride = self.strides[axis]
        extent = self.source[axis]
        # `length` is the number of positions in a phase, rounded up. A phase that no element reads is None in `phases`.
        length = -(-extent // stride)
        phases = list[Tensor]()
        for phase in range(stride):
            in_phase = [(offset, part) for offset, part in parts if offset[axis] % stride == phase]
            # Elements with the same offset on this axis are first joined along the later axes, and then moved together.
            groups = {
                offset[axis]: [entry for entry in in_phase if entry[0][axis] == offset[axis]] for offset, _ in in_phase
            }
            # Output position p has read position p * stride + place, which is entry p + place // stride of its phase.
            # `window` makes this shift: it cuts or pads with zeros to `length`. The tensor's axis 0 is the batch.
            moved = [
                window(self._woven(group, axis + 1, pads), axis + 1, -(place // stride), length)
                for place, group in groups.items()
            ]
            phases.append(tf.add_n(moved) if moved else None)
        # All phases have the same shape, which `some` supplies.
        some = next(phase for phase in phases if phase is not None)
        if stride == 1:
            return some
        # Both branches put the phases on a new axis of length `stride`, behind this one. Merging the two interleaves
        # them.
        if pads and any(phase is None for phase in phases):
            rows = [prod(some.shape[: axis + 2]), 1, -1]
            read = {place: tf.reshape(phase, rows) for place, phase in enumerate(phases) if phase is not None}
            woven = tf.add_n([window(phase, 1, -place, stride) for place, phase in read.items()])
        else:
            shape = [*some.shape[: axis + 2], 1, *some.shape[axis + 2 :]]
            filled = [tf.reshape(tf.zeros_like(some) if phase is None else phase, shape) for phase in phases]
            woven = tf.concat(filled, axis + 2)
        joined = tf.reshape(woven, [*some.shape[: axis + 1], length * stride, *some.shape[axis + 2 :]])
        # `length` was rounded up, so the end may have to be cut off.
        return window(joined, axis + 1, 0, extent)
