"""The numbers that follow a tally if its examples have sample weights.

A tally counts each example once, so that it can say how many there are of each class. The same parts are then counted
again with the weights, and the metrics follow from those. What is stored is the *difference* between the two, so an
owner without weights has only zeros, and need not send anything.

Weights may have any scale. So the rows' total weight is a wide sum, and each count takes two integers: its whole part,
and its fraction in units of 2^-BITS. To make room for these, neighbouring bins of histograms may be merged.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from fractions import Fraction
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Int64
from edgetrain.federated.sums.wide_sums import BITS, WIDTH, decode_digits, encode_digits
from edgetrain.models.runtime.metrics.tally_layout import MIN_BINS, Layout
from edgetrain.models.runtime.metrics.tally_parts import Part, Sample

#: The integers of a weighted count.
PAIR: Final = 2


@dataclass(frozen=True)
class WeightedLayout:
    """Those `parts` of a tally's `plain` layout that have room to be weighted, with `bins` bins in each histogram."""

    plain: Layout
    parts: tuple[Part, ...]
    bins: int

    @property
    def size(self) -> int:
        """Return its number of integers."""
        return WIDTH + sum(_measure(part, self.bins) for part in self.parts)

    def count(self, sample: Sample, sums: Mapping[str, Int64], rows: int) -> Int64:
        """Return the numbers of a weighted sample, whose plain tally has these `sums` by part, and these rows.

        Raises:
            OverflowError: a sum is too large.
        """
        if sample.rows >= 2**BITS:
            raise OverflowError(f"the sample weights add up to {sample.rows:.0e}: expected less than {2**BITS:.0e}")
        numbers = [encode_digits([Fraction(sample.rows) - rows])]
        for part in self.parts:
            if part.name in sample.spec.evaluated:  # a trainer has reported this mean
                means = (total / rows * Fraction(sample.rows) for total in decode_digits(sums[part.name][1:]))
                weighted = np.append(sums[part.name][0], encode_digits(means))
            else:
                weighted = part.count(sample, self.plain.bins).reshape(-1)
            if part.digits_from is not None:
                numbers.append(weighted - sums[part.name])
                continue
            fractions, wholes = np.modf(self._merge_bins(part, weighted))
            numbers.append(wholes.astype(np.int64) - self._merge_bins(part, sums[part.name]))
            numbers.append(np.rint(fractions * 2**BITS).astype(np.int64))
        return np.concatenate(numbers)

    def read(self, numbers: Int64, sums: Mapping[str, Int64], rows: int) -> tuple[dict[str, Array], Fraction]:
        """Return the weighted sums by part, and the rows' weight. The last two arguments are those of `count`."""
        weighted: dict[str, Array] = {}
        for part, differences in self._split(numbers):
            if part.digits_from is not None:
                weighted[part.name] = sums[part.name] + differences
            else:
                wholes, fractions = differences.reshape(PAIR, -1)
                weighted[part.name] = self._merge_bins(part, sums[part.name]) + wholes + fractions / 2**BITS
        return weighted, decode_digits(numbers[:WIDTH])[0] + rows

    def _split(self, numbers: Int64) -> Iterator[tuple[Part, Int64]]:
        begin = WIDTH
        for part in self.parts:
            end = begin + _measure(part, self.bins)
            yield part, numbers[begin:end]
            begin = end

    def _merge_bins(self, part: Part, counts: Array) -> Array:
        if not part.histograms:
            return counts
        histograms = counts[part.fixed :].reshape(part.histograms, -1)
        begins = np.arange(self.bins) * self.plain.bins // self.bins
        return np.append(counts[: part.fixed], np.add.reduceat(histograms, begins, axis=1))


def lay_out_weighted(plain: Layout, room: int) -> WeightedLayout:
    """Lay out the weighted parts in so many integers, as `lay_out` does the plain ones."""
    parts = list[Part]()
    for part in plain.parts.values():
        if WeightedLayout(plain, (*parts, part), MIN_BINS).size <= room:
            parts.append(part)
    histograms = sum(part.histograms for part in parts)
    bins = (room - WeightedLayout(plain, tuple(parts), 0).size) // max(PAIR * histograms, 1)
    return WeightedLayout(plain, tuple(parts), min(bins, plain.bins))


def _measure(part: Part, bins: int) -> int:
    """Return how many integers a weighted part takes."""
    return part.size(bins) * (PAIR if part.digits_from is None else 1)
