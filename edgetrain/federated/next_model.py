"""Compute the next global model from a round's partial sums.

CloseRound calls `make_next_model`. To bound its memory, it works on one chunk of the parameters at a time: it adds the
tiles' sums for that chunk, passes them to the strategy with the same chunk of the model and of the strategy's state,
and writes out the results.

A *tile* is the part of a round's updates that one function has added up. Its *partial sum* is a raw array with an int64
for each parameter: the clients' weighted changes, in fixed point. A *strategy*, such as FedAvg or FedAdam, is the
server's optimiser. *Auxiliary tensors*, such as SCAFFOLD's control variates, travel like weights but belong to the
strategy.

Moving means and variances are too large for the int64 sums, so each is divided by a power of two. The remainders arrive
as *rests* in their usual places, and the quotients as *wholes* at the end of each partial sum. They are joined here
(`sums/large_numbers.py`).
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from functools import cache
from itertools import accumulate, pairwise
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float32, Int64
from edgetrain.contracts import AUXILIARY, ONLY, NumberFormat, TensorSpec
from edgetrain.federated.bounds import BLOCK
from edgetrain.federated.headers import ByteSource, check_tensors, read_header
from edgetrain.federated.strategies import FedAvg, State, Strategy, Sums, state_names
from edgetrain.federated.strategies.base import WithAuxiliary, takes_whole_tensors
from edgetrain.federated.sums.combining import ConcatenatedSource
from edgetrain.federated.sums.large_numbers import (
    count_steps_per_unit,
    count_wanted_parameters,
    join_rests_and_wholes,
    locate_tensors,
    locate_wanted_tensors,
)
from edgetrain.federated.weights import CHUNK, ParameterReader, encode_header, split_into_chunks

#: Statistics are averaged, whatever the run's strategy is.
PLAIN_MEAN: Final = FedAvg(server_learning_rate=1.0)


def make_next_model(
    partials: Sequence[ByteSource],
    base: ByteSource,
    specs: Sequence[TensorSpec],
    weight: int,
    number_format: NumberFormat,
    strategy: Strategy,
    write: Callable[[bytes | memoryview], None],
    *,
    state: Mapping[str, ByteSource] | None = None,
    write_state: Mapping[str, Callable[[memoryview], None]] | None = None,
    statistics: Collection[str] = (),
    ranges: bool = False,
    round_number: int = 1,
    share: float | None = None,
) -> None:
    """Add a round's partial sums, apply the strategy, and write the next global model as a safetensors file.

    Args:
        partials: the partial sum of each tile.
        base: the current global model's safetensors file.
        specs: the model's tensors, in order.
        weight: the total weight of the summed updates.
        number_format: the fixed-point format of the sums.
        strategy: computes the next parameters from the sums.
        write: receives the new file, piece by piece.
        state: the strategy's state after the previous round, by array name, as raw little-endian float64.
            None in the first round.
        write_state: by array name, receives the state after this round, in the same form.
        statistics: names of the tensors that get the plain mean of the clients' changes, such as the moving means and
            variances of normalisation layers. The strategy may override that for auxiliary tensors.
        ranges: whether `partials` are a robust rule's results for consecutive ranges of the parameters
            (`combine_updates`), instead of sums.
        round_number: passed on to the strategy.
        share: the weight of the round's clients as a fraction of all clients' weight, if known.
            Passed on to the strategy.

    Raises:
        ValueError: there is no partial sum, one does not have the model's size, `weight` is not positive,
            or the arrays of the state do not match the strategy's.
    """
    # The phases: add up the wholes of all partial sums, write the new file's header, and then go through the chunks.
    # Within a chunk, the strategy gets one block of one tensor at a time.
    parameters = sum(spec.size for spec in specs)
    if ranges:  # a robust rule's result is the change itself, in float64, so nothing is left to divide by
        partials = [ConcatenatedSource(partials)]
        dtype = "<f8"
        divisor = 1
        fraction_bits = 0
    else:
        dtype = "<i8"
        divisor = weight
        fraction_bits = number_format.fraction_bits
    chunks, block_size = _plan_chunks(specs, strategy)
    longest = max((stop - start for start, stop in chunks), default=0)
    state_arrays = StateArrays(strategy, parameters, longest, state, write_state or {})
    wholes = np.zeros(count_wanted_parameters(specs, statistics), np.int64)
    # Each number has 8 bytes. Partial sums without wholes, such as a robust rule's result, count as zero there.
    sizes = {8 * parameters, 8 * (parameters + len(wholes))}
    if weight <= 0 or not partials or any(partial.size not in sizes for partial in partials):
        raise ValueError(f"expected partial sums of {max(sizes)} bytes and a positive weight, not {weight}")
    for partial in partials:
        if partial.size > 8 * parameters:
            partial_wholes = np.empty(len(wholes), "<i8")
            partial.read_into(8 * parameters, partial_wholes.data.cast("B"))
            wholes += partial_wholes
    header = read_header(base)
    check_tensors(header, specs)
    reader = ParameterReader(base, header, specs)
    write(encode_header(specs))
    params = np.empty(longest, np.float32)
    total = np.empty(len(params), dtype)
    addend = np.empty(len(params), dtype)
    # The position of each statistic's first number among the wholes, minus its position among all parameters.
    shifts = {
        name: among_wholes.start - place.start
        for name, (place, among_wholes) in zip(
            (spec.name for spec in specs if spec.name in statistics and spec.size),
            locate_wanted_tensors(specs, statistics, 0, parameters),
            strict=True,
        )
    }

    # Only a strategy that gets each tensor in one piece is told its shape.
    shapes = {spec.name: spec.shape for spec in specs if takes_whole_tensors(strategy)}

    def get_wholes(name: str, first: int, count: int) -> Int64:
        """Return the wholes of `count` numbers of a statistic, from the position `first` among all parameters."""
        return wholes[first + shifts[name] : first + shifts[name] + count]

    @cache
    def compute_group_mean(group: str) -> npt.NDArray[np.float64]:
        """Return the mean of what the clients sent in an auxiliary tensor, which any chunk may need whole."""
        # A strategy declares its auxiliary tensors in named groups. `AUXILIARY` separates a group's name from a
        # tensor's. A group that was declared with a shape has only one tensor, which is called `ONLY`.
        name = group + AUXILIARY + ONLY
        place = dict(locate_tensors(specs, 0, parameters))[name]
        shape = next(spec.shape for spec in specs if spec.name == name)
        rests = np.empty(place.stop - place.start, dtype)
        _add_partial_sums(partials, place.start, rests, np.empty_like(rests))
        exact = join_rests_and_wholes(rests, get_wholes(name, place.start, len(rests)), number_format)
        return Sums(exact, divisor, fraction_bits).mean().reshape(shape)

    def make_sums(name: str, values: npt.NDArray[Any]) -> Sums:
        """Wrap a block's sums with what a strategy needs to turn them into the mean change."""
        return Sums(values, divisor, fraction_bits, name, round_number, share, compute_group_mean, shapes.get(name, ()))

    for start, stop in chunks:
        count = stop - start
        reader.read(start, params[:count])
        _add_partial_sums(partials, start, total[:count], addend[:count])
        state_arrays.read(start, params[:count])
        for name, span in locate_tensors(specs, start, stop):
            # `span` and `block` are positions within the chunk, so `start + low` is the position in the model.
            for low in range(span.start, span.stop, block_size):
                block = slice(low, min(low + block_size, span.stop))
                averaged = None
                if name in shifts:
                    block_wholes = get_wholes(name, start + low, block.stop - low)
                    averaged = _average_statistic(
                        strategy,
                        params[block],
                        make_sums(name, join_rests_and_wholes(total[block], block_wholes, number_format)),
                    )
                    # The strategy's parameters are ignored for this block, but it still computes its state from these.
                    total[block] += block_wholes * count_steps_per_unit(number_format)
                next_params, next_state = strategy.apply(
                    params[block], state_arrays.get_block(block), make_sums(name, total[block])
                )
                state_arrays.replace(block, next_state)
                params[block] = next_params if averaged is None else averaged
        write(params[:count].astype("<f4", copy=False).data.cast("B"))
        state_arrays.write(count)


def _plan_chunks(specs: Sequence[TensorSpec], strategy: Strategy) -> tuple[list[tuple[int, int]], int]:
    """Return the ranges of parameters to load at once, and the most parameters that the strategy gets in one call."""
    sizes = [spec.size for spec in specs if spec.size]
    if takes_whole_tensors(strategy):
        return list(pairwise(accumulate(sizes, initial=0))), max(sizes, default=1)
    return list(split_into_chunks(sum(sizes), CHUNK)), BLOCK


def _add_partial_sums(
    partials: Sequence[ByteSource], start: int, total: npt.NDArray[Any], addend: npt.NDArray[Any]
) -> None:
    """Fill `total` with the sum of the partial sums from parameter `start` on.

    `addend` is scratch space of the same length.
    """
    for number, partial in enumerate(partials):
        partial.read_into(8 * start, (addend if number else total).data.cast("B"))
        if number:
            total += addend


def _average_statistic(strategy: Strategy, values: Float32, sums: Sums) -> Float32:
    """Return the next values of a moving mean or variance, or of an auxiliary tensor.

    They move by the plain mean of the clients' changes, unless the strategy has its own rule for auxiliary tensors.
    """
    if AUXILIARY in sums.tensor and isinstance(strategy, WithAuxiliary):
        return strategy.apply_further(values.copy(), sums)
    # `apply` returns the next values and the next state, which is empty here.
    return PLAIN_MEAN.apply(values, {}, sums)[0]


class StateArrays:
    """A buffer for the strategy's state, such as its moments, that holds one chunk of the parameters at a time."""

    def __init__(
        self,
        strategy: Strategy,
        parameters: int,
        chunk: int,
        sources: Mapping[str, ByteSource] | None,
        writes: Mapping[str, Callable[[memoryview], None]],
    ) -> None:
        """Prepare for a model of `parameters` parameters, in chunks of at most `chunk`.

        Raises:
            ValueError: `sources` (None in the first round) or `writes` do not match the strategy's arrays or
                the model's size.
        """
        self._strategy = strategy
        self._sources = sources
        self._writes = writes
        names = set(state_names(strategy))
        if names != writes.keys() or (sources is not None and names != sources.keys()):
            raise ValueError(f"expected the strategy's state: {', '.join(sorted(names)) or 'none'}")
        for name, source in (sources or {}).items():
            if source.size != 8 * parameters:
                raise ValueError(f"{name} of the strategy's state has {source.size} bytes: expected {8 * parameters}")
        self._arrays = {name: np.empty(chunk, "<f8") for name in names}

    def read(self, start: int, params: Float32) -> None:
        """Read or initialise the state of the parameters from `start` on, whose values are `params`."""
        if self._sources is None:
            for name, values in self._strategy.init(params).items():
                self._arrays[name][: len(params)] = values
        else:
            for name, source in self._sources.items():
                source.read_into(8 * start, self._arrays[name][: len(params)].data.cast("B"))

    def get_block(self, block: slice) -> State:
        """Return the state of a part of the chunk."""
        return {name: array[block] for name, array in self._arrays.items()}

    def replace(self, block: slice, following: State) -> None:
        """Replace the state of a part of the chunk with `following`."""
        for name, array in self._arrays.items():
            array[block] = following[name]

    def write(self, count: int) -> None:
        """Write out the state of the chunk's first `count` parameters."""
        for name, write in self._writes.items():
            write(self._arrays[name][:count].data.cast("B"))
