"""Sum masked updates, and subtract the masks from the sum.

AggregateTile calls `sum_masked` for each tile. The elements of single updates look random, so unlike plain ones they
cannot be checked. CloseRound then reads the total through `UnmaskedSum`, which looks like an ordinary partial sum to
the code that makes the next model.

A *mask* is a random vector that a client adds to its fixed-point update, so that only the sum of many updates can be
read. An *element* is one masked number, an integer modulo 2^(8 size) that takes `size` bytes; these integers are the
*ring*. The uint64 arithmetic here may wrap around, which does not change a result in the ring. The *mask keeper* is a
separate function that computes the sum of the masks from the clients' encrypted seeds.
"""

from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from math import ceil

import numpy as np

from edgetrain.common.array_types import Float32
from edgetrain.contracts import MaskedBytes
from edgetrain.federated.bounds import BLOCK
from edgetrain.federated.headers import ByteSource
from edgetrain.federated.masking.checks import read_masked_header
from edgetrain.federated.masking.formats import count_elements
from edgetrain.federated.masking.ring import SPARE_BYTES, reduce_to_ring, sign_extend, view_elements
from edgetrain.federated.sums.aggregation import (
    Read,
    Sink,
    TileSum,
    Update,
    UpdateRules,
    Weighting,
    open_updates,
    read_ahead,
)
from edgetrain.federated.weights import CHUNK, split_into_chunks


def open_masked(update: Update, rules: UpdateRules, size: MaskedBytes, *, has_seed: bool) -> "MaskedUpdate":
    """Check the header of a masked update with elements of `size` bytes, and return where they are.

    Raises:
        UpdateRefused: it is invalid.
    """
    length = size * count_elements(rules.specs, rules.statistics)
    header = read_masked_header(update.source, length, client=update.client, has_seed=has_seed)
    if rules.admit is not None:
        rules.admit(header, update)
    return MaskedUpdate(update, header.tensors[0].begin)


def sum_masked(
    updates: Sequence[Update],
    rules: UpdateRules,
    size: MaskedBytes,
    weighting: Weighting,
    sink: Sink,
    *,
    ahead: int,
    has_seed: bool,
) -> TileSum:
    """Write the sum of the updates, with their masks still in it, to `sink` as raw little-endian 64-bit integers.

    `size` is the number of bytes of an element, and `has_seed` says whether each update must have a seed for the mask
    keeper. The other arguments and the result are those of `sum_updates`.
    """
    look = partial(open_masked, rules=rules, size=size, has_seed=has_seed)
    opened, refused = open_updates(updates, rules.number_format, look, max(1, ahead))
    numbers = count_elements(rules.specs, rules.statistics)
    with closing(
        read_ahead(_plan_reads(opened, numbers, size), _count_floats(size * min(CHUNK, numbers)), ahead)
    ) as parts:
        for start, stop in split_into_chunks(numbers, CHUNK):
            total = np.zeros(stop - start, np.uint64)
            # `parts` yields, for each chunk, that chunk of every update in turn. The clients have applied their weights
            # already.
            for _ in opened:
                total += view_elements(next(parts).data.cast("B"), len(total), size)
            sink.write(reduce_to_ring(total, size).astype("<u8", copy=False).data.cast("B"))
    examples = sum(entry.update.num_examples for entry in opened)
    return TileSum(
        weight=len(opened) if weighting == "uniform" else examples,
        examples=examples,
        accepted=tuple(entry.update.client for entry in opened),
        refused=tuple(refused),
    )


@dataclass(frozen=True, slots=True)
class MaskedUpdate:
    """An update whose elements begin at byte `begin`."""

    update: Update
    begin: int

    def read(self, size: int, first: int, into: Float32) -> None:
        """Read `size` bytes of the elements, from byte `first` on. `into` only provides memory."""
        self.update.source.read_into(self.begin + first, into.data.cast("B")[:size])


def _plan_reads(opened: Sequence[MaskedUpdate], numbers: int, size: MaskedBytes) -> Iterator[Read]:
    """Yield each chunk of every update's elements, as `read_ahead` expects them: counted in units of four bytes."""
    for start, stop in split_into_chunks(numbers, CHUNK):
        wanted = size * (stop - start)
        yield from ((partial(entry.read, wanted), size * start, _count_floats(wanted)) for entry in opened)


def _count_floats(size: int) -> int:
    """Return the number of four-byte units that hold this many bytes and the spare bytes of `view_elements`."""
    return ceil((size + SPARE_BYTES) / 4)


class UnmaskedSum:
    """Partial sums of masked updates, without their masks, as one partial sum: a `ByteSource`."""

    def __init__(self, partials: Sequence[ByteSource], masks: ByteSource | None, size: MaskedBytes) -> None:
        """Combine the partial sums.

        `masks` is the sum of all masks, in elements of `size` bytes, or None if they cancel.

        Raises:
            ValueError: the sizes of the masks and of the partial sums differ.
        """
        # A partial sum has 8 bytes for each number, and the masks have `size`. All must have the same count of numbers.
        if masks is not None and {8 * masks.size} != {size * partial.size for partial in partials}:
            raise ValueError(f"the sum of masks has {masks.size} bytes: expected {size} for each number of the sums")
        self._partials = partials
        self._masks = masks
        self._size = size
        self.size = partials[0].size

    def read_into(self, offset: int, buffer: memoryview) -> None:
        """Fill `buffer` with the unmasked sum as int64. `offset` and the buffer's length are multiples of 8 bytes."""
        # `total` is a view of `buffer`, and `sign_extend` turns its elements into signed integers in place.
        total = np.frombuffer(buffer, "<u8")
        self._partials[0].read_into(offset, buffer)
        for partial_sum in self._partials[1:]:
            addend = np.empty(len(total), "<u8")
            partial_sum.read_into(offset, addend.data.cast("B"))
            total += addend
        if self._masks is None:
            sign_extend(total, self._size)
            return
        # `view_elements` reads eight bytes for each element, so it needs spare bytes after the last one.
        masks = bytearray(self._size * len(total) + SPARE_BYTES)
        self._masks.read_into(self._size * (offset // 8), memoryview(masks)[:-SPARE_BYTES])
        masking = view_elements(masks, len(total), self._size)
        # A block stays in the processor's cache between the two operations.
        for start, stop in split_into_chunks(len(total), BLOCK):
            total[start:stop] -= masking[start:stop]
            sign_extend(total[start:stop], self._size)
