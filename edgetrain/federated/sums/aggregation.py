"""Check updates, and sum them exactly (docs/adr/0003).

AggregateTile calls `sum_updates` for its *tile*, its share of a round's updates, and `edgetrain.federated.next_model`
continues with the result.

Floating-point sums depend on their order, so the sum is in fixed point. A client with n examples, whose training
changed a parameter by d, contributes the integer q = rint_half_even(n d 2^f), where f is the round's number of fraction
bits. These integers are added in int64, modulo 2^64.

Working memory is a few chunks, whatever the model's size and the number of updates: the outer loop goes over chunks of
the parameters, and the inner one reads that chunk of each update. Parameters are numbered across all tensors in the
global model's order.

An update is a safetensors file, whose `Header` lists its tensors. Its *deltas* are the values d. The round's
`NumberFormat` has f as `fraction_bits`, and the largest allowed d and n as `max_abs_delta` and `max_examples`. It is
chosen so that no sum overflows, and each contribution is below 2^51.
"""

from collections.abc import Callable, Collection, Generator, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from itertools import cycle
from typing import Final, Literal, Protocol

import numpy as np

from edgetrain.common.array_types import Float32, Float64, Int64
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import NumberFormat, TensorSpec
from edgetrain.errors import ObjectNotFound, UpdateMissing, UpdateOutOfBounds, UpdateRefused
from edgetrain.federated.bounds import (
    BLOCK,
    check_local_statistic,
    check_norm,
    check_values,
    compute_norm,
    compute_value_bound,
    is_within_bound,
)
from edgetrain.federated.headers import ByteSource, Header, check_tensors, read_header
from edgetrain.federated.sums.large_numbers import (
    compute_split_unit,
    count_wanted_parameters,
    locate_wanted_tensors,
    split_off_wholes,
)
from edgetrain.federated.weights import CHUNK, ParameterReader, split_into_chunks

#: 1.5 * 2^52. Added to a float64 of magnitude below 2^51 it rounds half to even and leaves the integer in the low bits.
MAGIC: Final = np.float64(1.5 * 2.0**52)
MAGIC_BITS: Final = int(MAGIC.view(np.int64))
#: Parameters summed at once if reading does not wait, and small reads are therefore cheap:
#: their sums stay in the processor's cache.
CACHED_CHUNK: Final = 1 << 17

Weighting = Literal["examples", "uniform"]
#: A function with the arguments and the result of `add_scaled`.
AddScaled = Callable[[Float32, np.float64, float, Int64, Float64], bool]
#: One read that is to be made: a function `read(first, into)`, the number of the first parameter, and how many to read.
Read = tuple[Callable[[int, Float32], None], int, int]


class Sink(Protocol):
    """Destination of results, which arrive piece by piece."""

    def write(self, piece: memoryview) -> None: ...

    def restart(self) -> None:
        """Forget what was written."""
        ...


@dataclass(frozen=True, slots=True)
class Update:
    """An update that the round's seal lists: the values of its receipt, and access to the bytes of its file."""

    client: str
    num_examples: int
    source: ByteSource


@dataclass(frozen=True)
class TileSum:
    """What became of a tile's updates.

    `weight` is the divisor of their mean: the accepted updates' examples, or their number for uniform weighting.
    """

    weight: int
    examples: int
    accepted: tuple[str, ...]
    refused: tuple[UpdateRefused, ...]
    #: The Euclidean norms of the accepted updates. They are empty if there was no checking pass, which a bound on the
    #: norm always causes.
    norms: tuple[float, ...] = ()


#: A further check of an update's header. Raises `UpdateRefused`.
Admission = Callable[[Header, Update], None]


class Reader(Protocol):
    """The float32 parameters of an update, by their numbers in the model's order."""

    def read(self, start: int, into: Float32) -> None:
        """Fill `into` with the parameters from `start` on."""
        ...


def open_float32(update: Update, header: Header, rules: "UpdateRules") -> Reader:
    """Return the reader of an update with the global model's tensors.

    Raises:
        UpdateRefused: it has other tensors.
    """
    check_tensors(header, rules.specs, client=update.client)
    return ParameterReader(update.source, header, rules.specs)


@dataclass(frozen=True)
class UpdateRules:
    """Everything that an update is checked against, and how it is read.

    `statistics` names the tensors that have their own bound, such as the moving means and variances of normalisation
    layers. `kept` names those that clients keep to themselves, for which an update has zeros. `specs` are the model's
    tensors in order, and `max_norm` is the largest Euclidean norm of an update. `open_reader` checks a header's tensors
    and decodes the update, so another format of updates needs another function there.
    """

    specs: Sequence[TensorSpec]
    number_format: NumberFormat
    admit: Admission | None = None
    max_norm: float | None = None
    statistics: Collection[str] = ()
    kept: Collection[str] = ()
    open_reader: "Callable[[Update, Header, UpdateRules], Reader]" = open_float32


def add_scaled(delta: Float32, scale: np.float64, bound: float, total: Int64, scratch: Float64) -> bool:
    """Compute `total += rint(delta * scale) + MAGIC_BITS`, or return False as soon as an element is out of bounds.

    Adding `MAGIC` and reading the bits as int64 rounds and converts in one operation. The caller subtracts the surplus
    `MAGIC_BITS` once for all updates.

    `delta` and `total` are vectors of one length. `bound` is the largest magnitude allowed in `delta`. `scratch` is
    working memory for `BLOCK` numbers, or for all of a shorter `delta`. After False, `total` is partly changed.
    """
    for start in range(0, len(delta), BLOCK):
        block = delta[start : start + BLOCK]
        if not is_within_bound(block, bound):
            return False
        contribution = scratch[: len(block)]
        np.copyto(contribution, block)  # faster than letting the product convert
        np.multiply(contribution, scale, out=contribution)
        np.add(contribution, MAGIC, out=contribution)
        total[start : start + BLOCK] += contribution.view(np.int64)
    return True


def sum_updates(
    updates: Sequence[Update],
    rules: UpdateRules,
    weighting: Weighting,
    sink: Sink,
    *,
    ahead: int = 0,
    add: AddScaled = add_scaled,
) -> TileSum:
    """Write the weighted fixed-point sum of the valid updates to `sink`.

    The sum is raw little-endian int64, in the model's order. Normalisation statistics (moving means and variances) can
    be too large for that, so they are split (`large_numbers`): their remainders are in their places, and their
    quotients follow at the end.

    Invalid updates are rare, so the values are usually checked while they are summed. If one is invalid, all updates
    are checked in a second pass, and the valid ones are summed in a third. If the norm has a limit, the checking pass
    comes first, because a norm is known only at the end of an update. The same applies if there are normalisation
    statistics. Which updates are refused depends only on their bytes.

    Args:
        updates: the tile's updates.
        rules: what they are checked against, and how they are read.
        weighting: whether an update is weighted by its examples, or all count alike.
        sink: receives the sum.
        ahead: how many chunks, and how many headers, are read in advance. Use 0 if reading does not wait, as with
            files.
        add: may be a faster function that computes the same bits as `add_scaled`.

    Returns:
        The sum's weight and examples, and which updates were accepted and refused.
    """
    opened, refused = _admit_updates(updates, rules, weighting, max(1, ahead))
    norms: list[float] = []
    must_check_first = rules.max_norm is not None or bool(rules.statistics)
    if must_check_first or not _write_sum(opened, rules, sink, ahead, add):
        if not must_check_first:
            sink.restart()
        opened, norms = _select_valid(opened, refused, rules, ahead)
        if not _write_sum(opened, rules, sink, ahead, add):
            raise RuntimeError("an update changed between two reads of one version")
    return TileSum(
        weight=sum(entry.weight for entry in opened),
        examples=sum(entry.update.num_examples for entry in opened),
        accepted=tuple(entry.update.client for entry in opened),
        refused=tuple(refused),
        norms=tuple(norms),
    )


def check_update(update: Update, rules: UpdateRules) -> None:
    """Read an update once, and check it as `sum_updates` would.

    Raises:
        UpdateRefused: the update would not count.
    """
    # The second result has the update's error, if there is one.
    for error in open_valid_updates([update], rules)[1]:
        raise error


def open_valid_updates(
    updates: Sequence[Update], rules: UpdateRules, ahead: int = 0
) -> tuple[dict[str, Reader], list[UpdateRefused]]:
    """Read and check all updates once, as `sum_updates` would.

    Returns a reader for each valid update, by client, and the errors of the others.
    """
    opened, refused = _admit_updates(updates, rules, "uniform", max(1, ahead))
    valid, _ = _select_valid(opened, refused, rules, ahead)
    return {entry.update.client: entry.reader for entry in valid}, refused


@dataclass(frozen=True, slots=True)
class _OpenedUpdate:
    update: Update
    weight: int
    reader: Reader

    def check(self, rules: UpdateRules, ahead: int) -> float:
        """Read the whole update once, and return its norm. Raise for the first invalid tensor, or else for the norm."""
        norm = compute_norm(self._read_and_check(rules, ahead))
        check_norm(norm, rules.max_norm, client=self.update.client)
        return norm

    def _read_and_check(self, rules: UpdateRules, ahead: int) -> Iterator[Float32]:
        """Yield the update in pieces, after checking each. A piece's memory is reused for the next one."""
        batches = _group_chunks(rules.specs)
        # Each batch of chunks is one read: from its first chunk's start to its last chunk's end.
        reads = [(self.reader.read, batch[0][1], batch[-1][2] - batch[0][1]) for batch in batches]
        largest = max((count for *_, count in reads), default=0)
        with closing(read_ahead(reads, largest, ahead if len(reads) > 1 else 0)) as read:
            for batch, numbers in zip(batches, read, strict=True):
                first = batch[0][1]
                for name, start, stop in batch:
                    part = numbers[start - first : stop - first]
                    if name in rules.kept:
                        check_local_statistic(name, part, client=self.update.client)
                    bound = compute_value_bound(name, rules.statistics, rules.number_format, self.update.num_examples)
                    check_values(name, part, bound, is_statistic=name in rules.statistics, client=self.update.client)
                    yield part


def _group_chunks(specs: Sequence[TensorSpec]) -> list[list[tuple[str, int, int]]]:
    """Divide each tensor into chunks, and group neighbours that fit into one read.

    A chunk is a name, a first parameter, and an end.
    """
    batches: list[list[tuple[str, int, int]]] = []
    first = 0
    for spec in specs:
        for start, stop in split_into_chunks(spec.size, CHUNK):
            if not batches or first + stop - batches[-1][0][1] > CHUNK:
                batches.append([])
            batches[-1].append((spec.name, first + start, first + stop))
        first += spec.size
    return batches


def _admit_updates(
    updates: Sequence[Update], rules: UpdateRules, weighting: Weighting, at_once: int
) -> tuple[list[_OpenedUpdate], list[UpdateRefused]]:
    """Check the updates' headers, `at_once` at a time.

    Return the admitted updates, each with its weight and reader, and the refusals.
    """

    def admit(update: Update) -> _OpenedUpdate:
        header = read_header(update.source, client=update.client)
        reader = rules.open_reader(update, header, rules)
        if rules.admit is not None:
            rules.admit(header, update)
        return _OpenedUpdate(update, update.num_examples if weighting == "examples" else 1, reader)

    return open_updates(updates, rules.number_format, admit, at_once)


def open_updates[Opened](
    updates: Sequence[Update], number_format: NumberFormat, look: Callable[[Update], Opened], at_once: int
) -> tuple[list[Opened], list[UpdateRefused]]:
    """Open each update with `look`, which raises `UpdateRefused` for an invalid header.

    Returns the valid ones, and the others' errors.
    """

    def judge(update: Update) -> Opened | UpdateRefused:
        try:
            if not 1 <= update.num_examples <= number_format.max_examples:
                raise UpdateOutOfBounds(
                    f"num_examples is {update.num_examples}: expected 1 to {number_format.max_examples}, "
                    "the run's max_examples",
                    client=update.client,
                )
            return look(update)
        except UpdateRefused as error:
            return error
        except ObjectNotFound as error:
            return UpdateMissing(f"its sealed version is gone: {error}", client=update.client)

    judged = map_at_once(judge, updates, at_once)
    opened = [verdict for verdict in judged if not isinstance(verdict, UpdateRefused)]
    return opened, [verdict for verdict in judged if isinstance(verdict, UpdateRefused)]


def _select_valid(
    opened: Sequence[_OpenedUpdate], refused: list[UpdateRefused], rules: UpdateRules, ahead: int
) -> tuple[list[_OpenedUpdate], list[float]]:
    """Read each update completely.

    Returns the valid ones with their norms, and adds the others' errors to `refused`.
    """
    valid = []
    norms = []
    for entry in opened:
        try:
            norms.append(entry.check(rules, ahead))
            valid.append(entry)
        except UpdateRefused as error:
            refused.append(error)
    return valid, norms


def _write_sum(opened: Sequence[_OpenedUpdate], rules: UpdateRules, sink: Sink, ahead: int, add: AddScaled) -> bool:
    """Write the sum, and return True if all updates were valid. Otherwise the content of `sink` is invalid."""
    specs = rules.specs
    number_format = rules.number_format
    statistics = rules.statistics
    unit = compute_split_unit(number_format)
    # With statistics, all values were checked before. The bound then only has to admit their remainders, which are at
    # most half of the `unit` by which they are divided.
    bound = unit / 2 if statistics else number_format.max_abs_delta
    # The summed quotients of all statistics. `split_off_wholes` leaves the remainders in the chunk.
    wholes = np.zeros(count_wanted_parameters(specs, statistics), np.int64)
    parameters = sum(spec.size for spec in specs)
    chunk = CHUNK if ahead else min(CHUNK, CACHED_CHUNK)
    total = np.empty(min(chunk, parameters), np.int64)
    scratch = np.empty(min(BLOCK, parameters), np.float64)
    # The sum of all MAGIC_BITS that are added, subtracted in advance; modulo 2^64 like everything here.
    offset = np.uint64(-len(opened) * MAGIC_BITS % 2**64).view(np.int64)
    reads = (
        (entry.reader.read, start, stop - start)
        for start, stop in split_into_chunks(parameters, chunk)
        for entry in opened
    )
    with closing(read_ahead(reads, len(total), ahead)) as parts:
        for start, stop in split_into_chunks(parameters, chunk):
            sums = total[: stop - start]
            sums[:] = offset
            statistic_slices = list(locate_wanted_tensors(specs, statistics, start, stop))
            for entry in opened:
                delta = next(parts)
                for in_chunk, among_wholes in statistic_slices:
                    wholes[among_wholes] += entry.weight * split_off_wholes(delta[in_chunk], unit)
                scale = np.float64(entry.weight * 2.0**number_format.fraction_bits)
                if not add(delta, scale, bound, sums, scratch):
                    return False
            if stop == parameters:
                parts.close()  # frees the read buffers before the sink needs memory for its copy of the sums
            sink.write(sums.astype("<i8", copy=False).data.cast("B"))
    if len(wholes):
        sink.write(wholes.astype("<i8", copy=False).data.cast("B"))
    return True


def read_ahead(reads: Iterable[Read], largest: int, ahead: int) -> Generator[Float32]:
    """Yield the pieces in order, of at most `largest` elements each, while `ahead` further pieces are being read.

    A piece is valid until the next is requested, because its memory is reused.
    A read's error is raised when its turn comes.
    """
    # One buffer is the caller's, and the others belong to the reads that are under way.
    buffers = cycle([np.empty(largest, np.float32) for _ in range(ahead + 1)])

    def fill(wanted: Read, buffer: Float32) -> Float32:
        read, first, count = wanted
        read(first, buffer[:count])
        return buffer[:count]

    if not ahead:
        yield from map(fill, reads, buffers, strict=False)
        return
    with ThreadPoolExecutor(ahead, thread_name_prefix="read-ahead") as pool:
        yield from pool.map(fill, reads, buffers, buffersize=ahead)
