"""Sum the moving means and variances of normalisation layers exactly, although they exceed the weights' range.

These numbers have the magnitude of the data, and would overflow the fixed-point sums. So each is divided by the *split
unit*, a power of two. The rounded quotient is its *whole*, and the remainder its *rest*, which is in the range of
weights. Both are summed in int64, and together give the same integer as the number itself, S = sum_k rint(n_k d_k 2^f).

In that formula, client k has n_k examples and has changed the number by d_k, and f is the round's `fraction_bits`. One
*step* of the fixed-point format is 2^-f. The range of weights is `max_abs_delta`, the most that an update may change
one.

A tile's stored sum has the rests in their parameters' places, and all wholes at its end. The *wanted* tensors below are
those with such large numbers. Parameters are numbered across all tensors, in the order of `specs`.
"""

from collections.abc import Collection, Iterator, Sequence
from itertools import accumulate
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float32, Int64
from edgetrain.contracts import NumberFormat, TensorSpec

#: The limit for a client's whole times its number of examples, so that the sum over a round's clients stays inside
#: int64. `bounds.py` refuses larger values.
MAX_WHOLE: Final = 2.0**49


def compute_split_unit(number_format: NumberFormat) -> float:
    """Return the divisor that splits a large moving mean or variance into its whole and its rest.

    It is twice the bound of a weight, so that rests are within that bound. It is also at least two fixed-point steps,
    and so an even number of them: rounding half to even then treats a rest exactly as it would the unsplit number.
    """
    return 2 * max(number_format.max_abs_delta, 2.0**-number_format.fraction_bits)


def count_steps_per_unit(number_format: NumberFormat) -> int:
    """Return the split unit in fixed-point steps of 2^-f: the factor that converts a quotient to the scale of the sums.

    The split unit is the divisor by which large moving means and variances are split into a quotient and a remainder.
    """
    return int(compute_split_unit(number_format) * 2.0**number_format.fraction_bits)


def split_off_wholes(part: Float32, unit: float) -> Int64:
    """Return the rounded quotients `part / unit`, and leave the remainders in `part`.

    Both are exact, because `unit` is a power of two.
    """
    wholes: Float32 = np.rint(part / np.float32(unit))
    part -= wholes * np.float32(unit)
    return wholes.astype(np.int64)


def join_rests_and_wholes(rests: Int64, wholes: Int64, number_format: NumberFormat) -> Int64 | npt.NDArray[np.float64]:
    """Rejoin the summed remainders (`rests`) and quotients (`wholes`) of large numbers into fixed-point sums.

    The result is `rests + wholes * steps per unit`: int64 if all quotients are zero, otherwise float64, rounded once.
    """
    if not wholes.any():
        return rests
    steps = count_steps_per_unit(number_format)
    # The result may exceed int64, so it is computed with Python's integers, which are exact.
    pairs = zip(rests.tolist(), wholes.tolist(), strict=True)
    return np.array([float(rest + whole * steps) for rest, whole in pairs])


def locate_wanted_tensors(
    specs: Sequence[TensorSpec], wanted: Collection[str], start: int, stop: int
) -> Iterator[tuple[slice, slice]]:
    """Yield two slices for each tensor in `wanted` that overlaps the model's parameters `start` to `stop`.

    The first locates the overlap relative to `start`. The second locates it in the concatenation of all wanted tensors.
    """
    # The number of parameters in the wanted tensors before the current one.
    before = 0
    for spec, end in zip(specs, accumulate(spec.size for spec in specs), strict=True) if wanted else ():
        if spec.name not in wanted:
            continue
        first = end - spec.size
        low = max(first, start)
        high = min(end, stop)
        if low < high:
            yield slice(low - start, high - start), slice(before + low - first, before + high - first)
        before += spec.size


def locate_tensors(specs: Sequence[TensorSpec], start: int, stop: int) -> Iterator[tuple[str, slice]]:
    """Yield each tensor that overlaps the parameters `start` to `stop`: its name, and the overlap from `start`."""
    for spec, end in zip(specs, accumulate(spec.size for spec in specs), strict=True):
        low = max(end - spec.size, start)
        high = min(end, stop)
        if low < high:
            yield spec.name, slice(low - start, high - start)


def count_wanted_parameters(specs: Sequence[TensorSpec], wanted: Collection[str]) -> int:
    """Return the number of parameters of the wanted tensors."""
    return sum(spec.size for spec in specs if spec.name in wanted)
