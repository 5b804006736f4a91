"""Combine updates with a robust rule, such as the median, in bounded memory.

A robust rule needs all clients' values of a parameter at once. So AggregateTile divides the work by ranges of the
parameters, and calls `combine_updates` for each. Every call first reads all updates completely to find the invalid
ones, so that all ranges count the same clients. If the rule compares updates, as Krum does, they are read once more for
their distances. `ConcatenatedSource` joins the ranges' results for `make_next_model`.

An update's *deltas* are its changes of the parameters. `rule` is the robust rule, whereas `rules` are the checks and
the format of updates. Their `statistics` name the tensors with the moving means and variances of normalisation layers.
Weighted means are summed exactly, as integers in steps of 2^-`fraction_bits`.
"""

from collections.abc import Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import repeat
from typing import Final

import numpy as np

from edgetrain.contracts import NumberFormat, TensorSpec
from edgetrain.errors import UpdateRefused
from edgetrain.federated.bounds import BLOCK
from edgetrain.federated.headers import ByteSource
from edgetrain.federated.strategies.rule import Float32, Float64, Int64, Rule
from edgetrain.federated.sums.aggregation import Reader, Sink, Update, UpdateRules, open_valid_updates
from edgetrain.federated.sums.distances import MAX_NUMBERS, compute_squared_distances
from edgetrain.federated.sums.large_numbers import locate_tensors, locate_wanted_tensors
from edgetrain.federated.sums.number_format import compute_exact_log2
from edgetrain.federated.weights import split_into_chunks

#: Numbers of all updates that are in memory together: 128 MiB.
NUMBERS_AT_ONCE: Final = 1 << 25
#: Updates that are read in parallel.
READS_AT_ONCE: Final = 16
#: The largest weight of an update is 2 to this power, or less if the weighted sum would otherwise overflow int64.
WEIGHT_BITS: Final = 20


def combine_updates(
    updates: Sequence[Update], rules: UpdateRules, rule: Rule, parameters: range, sink: Sink, *, ahead: int = 0
) -> tuple[set[str], list[UpdateRefused]]:
    """Write a robust rule's result for a range of the parameters to `sink`, as raw little-endian float64.

    Moving means and variances have the magnitude of the data. So every rule combines them by the median of all valid
    updates, and ignores them in distances between updates. If no update is valid, the result is all zeros, and the
    round misses its quorum.

    Args:
        updates: all updates of the round.
        rules: what they are checked against, and how they are read.
        rule: the robust rule.
        parameters: the range to compute, numbered across all tensors.
        sink: receives the result.
        ahead: how many chunks are read in advance while updates are checked.

    Returns:
        The clients whose updates are valid, and the errors of the others.
    """
    specs = rules.specs
    number_format = rules.number_format
    statistics = rules.statistics
    valid, refused = open_valid_updates(updates, rules, ahead)
    readers = [valid[client] for client in sorted(valid)]  # so that a tie does not depend on the updates' order
    if not readers:
        for start, stop in split_into_chunks(len(parameters)):
            # A float64 zero is eight zero bytes.
            sink.write(memoryview(bytes(8 * (stop - start))))
        return set(valid), refused
    weights = _weigh_updates(readers, specs, number_format, rule, statistics)
    if not statistics:  # updates without a weight need not be read again
        readers = [reader for reader, weight in zip(readers, weights.tolist(), strict=True) if weight]
    for first, all_deltas in _read_ranges(readers, parameters):
        for name, span in locate_tensors(specs, first, first + all_deltas.shape[1]):
            for start, stop in split_into_chunks(span.stop - span.start, BLOCK):
                deltas = all_deltas[:, span.start + start : span.start + stop]
                if name in statistics:
                    combined = _compute_median(deltas)
                else:
                    # The rule gets the deltas of only those updates whose weight is above 0, but the weights of all.
                    # The other updates were dropped above, unless the median of the statistics needs them.
                    has_only_weighted = len(deltas) < len(weights) or weights.all()
                    chosen = deltas if has_only_weighted else deltas[weights > 0]
                    combined = rule.for_tensor(name).combine(chosen, weights, number_format.fraction_bits)
                sink.write(combined.astype("<f8", copy=False).data.cast("B"))
    return set(valid), refused


class ConcatenatedSource:
    """A `ByteSource` that consists of several sources, one after the other."""

    def __init__(self, parts: Sequence[ByteSource]) -> None:
        self._parts = parts
        self.size = sum(part.size for part in parts)

    def read_into(self, offset: int, buffer: memoryview) -> None:
        """Fill `buffer` from byte `offset` on."""
        first = 0
        end = offset + len(buffer)
        for part in self._parts:
            low = max(first, offset)
            high = min(first + part.size, end)
            if low < high:
                part.read_into(low - first, buffer[low - offset : high - offset])
            first += part.size


def _weigh_updates(
    readers: Sequence[Reader],
    specs: Sequence[TensorSpec],
    number_format: NumberFormat,
    rule: Rule,
    statistics: Collection[str],
) -> Int64:
    """Return the weight of each update as an integer, such that a weighted sum of deltas stays inside int64."""
    if not rule.compares_updates:
        return np.ones(len(readers), np.int64)
    fraction_bits = number_format.fraction_bits

    def read_without_statistics() -> Iterator[Float32]:
        for start, deltas in _read_ranges(readers, range(sum(spec.size for spec in specs))):
            # Each `part` is the place of a statistic in this range. Zeros there add nothing to a distance.
            for part, _ in locate_wanted_tensors(specs, statistics, start, start + deltas.shape[1]):
                deltas[:, part] = 0
            yield deltas

    shares = rule.weigh(compute_squared_distances(read_without_statistics(), len(readers), fraction_bits))
    # An unweighted sum needs bits for the number of updates, the fraction and the bound. The weights get the rest.
    bits_of_sum = (
        (len(readers) - 1).bit_length()
        + fraction_bits
        + compute_exact_log2(number_format.max_abs_delta, "max_abs_delta")
    )
    # Sums are kept within 2^62, which leaves int64 its sign and one spare bit.
    largest = 2.0 ** min(WEIGHT_BITS, 62 - bits_of_sum)
    weights: Int64 = np.rint(shares / shares.max() * largest).astype(np.int64)
    return weights


def _read_ranges(readers: Sequence[Reader], parameters: range) -> Iterator[tuple[int, Float32]]:
    """Yield each range's first index, and all updates' values in it, [updates, numbers].

    The array is reused for the next range.
    """
    # `MAX_NUMBERS` is the longest range for which `compute_squared_distances` does not overflow.
    size = max(1, min(MAX_NUMBERS, NUMBERS_AT_ONCE // len(readers), len(parameters)))
    held = np.empty((len(readers), size), np.float32)
    with ThreadPoolExecutor(READS_AT_ONCE, thread_name_prefix="reading") as pool:
        for start, stop in split_into_chunks(len(parameters), size):
            first = parameters.start + start
            deltas = held[:, : stop - start]
            # Each row of `deltas` is filled by one reader. `list` waits for all of them, and raises their errors.
            list(pool.map(_read, readers, repeat(first), deltas))
            yield first, deltas


def _read(reader: Reader, first: int, into: Float32) -> None:
    reader.read(first, into)


def _compute_median(deltas: Float32) -> Float64:
    """Return the median of each column.

    Adding 0.0 turns -0.0 into 0.0. The two sort as equal, so the result's bits would otherwise depend on their order.
    """
    middle = np.sort(deltas, axis=0).astype(np.float64)
    median: Float64 = (middle[(len(middle) - 1) // 2] + middle[len(middle) // 2]) / 2 + 0.0
    return median
