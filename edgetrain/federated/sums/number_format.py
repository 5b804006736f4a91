"""Choose the fixed-point format of a round's sums (docs/adr/0003).

A client with n examples contributes the integer round(n d 2^f) for each element d of its update, which is also called
its *delta*. Sums of integers have the same bits in any order. The number of *fraction bits* f sets their precision:

    f = min(28, 62 - ceil(log2(N W B)), 50 - ceil(log2(W B)))

N is the size of the cohort, W the bound on n (`max_examples`), and B the bound on |d| (`max_abs_delta`). The second
term keeps the sum of N contributions inside int64. The third keeps one contribution at |n d 2^f| <= 2^50, which float64
holds exactly and which the aggregator's rounding needs. W and B are powers of two, so their logarithms are whole.

`n d 2^f` is exact in float64 before it is rounded: d has 24 significant bits and n at most 27, and 2^f adds none.

f depends only on the run's settings and the cohort's size, so no client's update can reduce the others' precision.
"""

from math import frexp

from edgetrain.contracts import NumberFormat

MAX_FRACTION_BITS = 28


def choose_number_format(cohort_size: int, max_abs_delta: float, max_examples: int) -> NumberFormat:
    """Return the most precise fixed-point format in which the sum of a cohort's updates cannot overflow.

    Raises:
        ValueError: `max_abs_delta` or `max_examples` is not a power of two, or together they leave no fraction bits.
    """
    # `bound`, `weight` and `cohort` are the base-2 logarithms of B, W and N in the formula above.
    bound = compute_exact_log2(max_abs_delta, "max_abs_delta")
    weight = compute_exact_log2(max_examples, "max_examples")
    cohort = (cohort_size - 1).bit_length()  # ceil(log2 N)
    bits = min(MAX_FRACTION_BITS, 62 - cohort - weight - bound, 50 - weight - bound)
    if bits < 1:
        raise ValueError(
            f"max_abs_delta is {max_abs_delta!r} and max_examples {max_examples}: with {cohort_size} clients, "
            "they leave no fraction bits: expected smaller values"
        )
    return NumberFormat(
        cohort_size=cohort_size, max_abs_delta=max_abs_delta, max_examples=max_examples, fraction_bits=bits
    )


def compute_exact_log2(value: float, name: str) -> int:
    """Return the base-2 logarithm of a power of two. `name` is what the error calls the value.

    Raises:
        ValueError: `value` is not a power of two.
    """
    # `frexp` returns a mantissa from 0.5 to below 1, which is exactly 0.5 for a power of two.
    mantissa, power = frexp(value)
    if mantissa != 0.5:
        raise ValueError(f"{name} is {value!r}: expected a power of two")
    return power - 1
