"""Sum masked updates, and subtract the masks from the sum. The elements of single updates are never interpreted."""

from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from math import ceil

import numpy as np

from edgetrain.contracts import MaskedBytes, NumberFormat, TaskSpec
from edgetrain.federated.aggregation import Admission, Float32, Read, Sink, TileSum, Update, open_updates, read_ahead
from edgetrain.federated.bounds import BLOCK
from edgetrain.federated.headers import ByteSource
from edgetrain.federated.masking.checks import read_masked_header
from edgetrain.federated.masking.formats import numbers_of
from edgetrain.federated.masking.ring import SPARE, numbers_in, reduced, signed
from edgetrain.federated.weights import CHUNK, chunks


def sum_masked(
    updates: Sequence[Update],
    spec: TaskSpec,
    number_format: NumberFormat,
    size: MaskedBytes,
    sink: Sink,
    *,
    is_uniform: bool,
    admit: Admission,
    ahead: int,
) -> TileSum:
    """Write the sum of the updates with their masks to `sink`, as `sum_updates` does: raw little-endian int64, modulo 2^64."""

    def look(update: Update) -> _Opened:
        header = read_masked_header(update.source, spec, size, client=update.client)
        admit(header, update)
        return _Opened(update, header.tensors[0].begin)

    opened, refused = open_updates(updates, number_format, look, max(1, ahead))
    numbers = numbers_of(spec)
    with closing(read_ahead(_reads(opened, numbers, size), _floats(size * min(CHUNK, numbers)), ahead)) as parts:
        for start, stop in chunks(numbers, CHUNK):
            total = np.zeros(stop - start, np.uint64)
            for _ in opened:
                total += numbers_in(next(parts).data.cast("B"), len(total), size)
            sink.write(reduced(total, size).astype("<u8", copy=False).data.cast("B"))
    examples = sum(entry.update.num_examples for entry in opened)
    return TileSum(
        weight=len(opened) if is_uniform else examples,
        examples=examples,
        accepted=tuple(entry.update.client for entry in opened),
        refused=tuple(refused),
    )


@dataclass(frozen=True, slots=True)
class _Opened:
    """An update whose elements begin at byte `begin`."""

    update: Update
    begin: int

    def read(self, size: int, first: int, into: Float32) -> None:
        """Read `size` bytes of the elements, from byte `first` on. `into` only provides memory."""
        self.update.source.read_into(self.begin + first, into.data.cast("B")[:size])


def _reads(opened: Sequence[_Opened], numbers: int, size: MaskedBytes) -> Iterator[Read]:
    """Yield each chunk of every update's elements, as `read_ahead` expects them: counted in units of four bytes."""
    for start, stop in chunks(numbers, CHUNK):
        wanted = size * (stop - start)
        yield from ((partial(entry.read, wanted), size * start, _floats(wanted)) for entry in opened)


def _floats(size: int) -> int:
    """Return the number of four-byte units that hold this many bytes and the spare bytes of `numbers_in`."""
    return ceil((size + SPARE) / 4)


class Unmasked:
    """Partial sums of masked updates, without their masks, as one partial sum: a `ByteSource`."""

    def __init__(self, partials: Sequence[ByteSource], masks: ByteSource, size: MaskedBytes) -> None:
        """Combine the partial sums. `masks` is the sum of all masks, in elements of `size` bytes.

        Raises:
            ValueError: there is no partial sum, or their sizes differ.
        """
        if not partials or {8 * masks.size} != {size * partial.size for partial in partials}:
            raise ValueError(f"the sum of masks has {masks.size} bytes: expected {size} for each number of the sums")
        self._partials, self._masks, self._size = partials, masks, size
        self.size = partials[0].size

    def read_into(self, offset: int, buffer: memoryview) -> None:
        """Fill `buffer`, which begins and ends between two elements."""
        total = np.frombuffer(buffer, "<u8")
        self._partials[0].read_into(offset, buffer)
        for partial_sum in self._partials[1:]:
            addend = np.empty(len(total), "<u8")
            partial_sum.read_into(offset, addend.data.cast("B"))
            total += addend
        masks = bytearray(self._size * len(total) + SPARE)
        self._masks.read_into(self._size * (offset // 8), memoryview(masks)[:-SPARE])
        masking = numbers_in(masks, len(total), self._size)
        for start, stop in chunks(len(total), BLOCK):
            total[start:stop] -= masking[start:stop]
            signed(total[start:stop], self._size)
