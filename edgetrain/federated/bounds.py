"""Check the limits of an update: finite numbers in a range, and a norm that is not too large.

The range keeps the fixed-point sums from overflowing, and both limits bound what one client can do to the model. An
update beyond them is refused, never clipped (ADR 3). A client runs these checks before it sends its update, and the
aggregator runs them again.
"""

from collections.abc import Collection, Iterable
from math import ceil, log2, sqrt
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Float32
from edgetrain.contracts import AUXILIARY, NormStatistics, NumberFormat, TaskSpec
from edgetrain.errors import UpdateNormExceeded, UpdateNotFinite, UpdateOutOfBounds
from edgetrain.federated.sums.large_numbers import MAX_WHOLE, compute_split_unit

#: Parameters processed at once: enough to amortise the calls,
#: while their float64 block stays in a core's second-level cache.
BLOCK: Final = 1 << 16


def compute_value_bound(name: str, statistics: Collection[str], number_format: NumberFormat, examples: int) -> float:
    """Return the largest magnitude allowed in the tensor `name` of an update that was trained on this many `examples`.

    For weights, this is the run's `max_abs_delta`.
    `statistics` names the moving means and variances of normalisation layers, which have the magnitude of the data.
    They may change by as much as fits into the sums, after weighting by the number of examples.
    """
    if name in statistics:
        # A statistic may exceed a weight's bound, so it is summed in two parts: a whole number of *split units* (twice
        # that bound), and a rest. The whole number times the examples may be at most `MAX_WHOLE`, so that the sum over
        # all of a round's clients fits into int64.
        return MAX_WHOLE * compute_split_unit(number_format) / examples
    return number_format.max_abs_delta


def list_local_statistics(spec: TaskSpec, norm_statistics: NormStatistics) -> tuple[str, ...]:
    """Return the names of the moving means and variances that stay with the clients. An update has zeros for them."""
    # A name with `AUXILIARY` belongs to a strategy's additional tensors, and not to the model itself.
    return tuple(name for name in spec.statistics if AUXILIARY not in name) if norm_statistics == "local" else ()


def check_local_statistic(name: str, part: Float32, *, client: str = "") -> None:
    """Check that `part` is all zeros. It belongs to `name`, a moving mean or variance that must stay with the client.

    Raises:
        UpdateOutOfBounds: a value is not zero.
    """
    if part.any():
        raise UpdateOutOfBounds(
            f"{name} has statistics of the client's data, which stay with the client in this run (norm_statistics is "
            "local): expected zeros, as clients of this version of Edgetrain send them",
            client=client,
        )


def check_values(
    name: str, part: Float32, bound: float, *, is_statistic: bool = False, client: str = "", advice: str = ""
) -> None:
    """Check that every element of `part` is finite and in [-bound, bound].

    Args:
        name: the tensor's name.
        part: some or all of the tensor's values in an update.
        bound: the result of `compute_value_bound`.
        is_statistic: whether the tensor is a moving mean or variance, for which the error suggests another remedy.
        client: the client that the error is attributed to.
        advice: text to append to the error's message.

    Raises:
        UpdateNotFinite, UpdateOutOfBounds: the message contains `name`.
    """
    if is_within_bound(part, bound):
        return
    if not np.isfinite(part).all():
        raise UpdateNotFinite(f"{name} has NaN or an infinite value{advice}", client=client)
    furthest = part.flat[np.abs(part).argmax()]
    # The advice names the smallest power of two that would allow the value.
    needed = 2.0 ** ceil(log2(abs(float(furthest))))
    if is_statistic:
        limit = "the room for a statistic; scale the data down, or give a larger max_abs_delta (--max-abs-delta)"
    elif needed <= limits.MAX_ABS_DELTA:
        limit = f"the run's max_abs_delta; --max-abs-delta {needed:.15g} would allow this value"
    else:
        limit = (
            f"the run's max_abs_delta; --max-abs-delta goes only to {limits.MAX_ABS_DELTA:.0f}, so scale the data down"
        )
    raise UpdateOutOfBounds(
        f"{name} has the value {furthest!s}: expected |delta| <= {bound}, {limit}{advice}", client=client
    )


def check_norm(norm: float, bound: float | None, *, client: str = "", advice: str = "") -> None:
    """Check that an update's `norm` is at most `bound`, if there is one. `advice` is appended to the error's message.

    Raises:
        UpdateNormExceeded: the norm is larger.
    """
    if bound is not None and not norm <= bound:  # unlike `>`, this also refuses NaN
        raise UpdateNormExceeded(
            f"the update's norm is {norm:.6g}: expected at most {bound:.6g}, "
            f"the run's max_update_norm (--max-update-norm), or a private run's clip norm{advice}",
            client=client,
        )


def compute_norm(parts: Iterable[Float32]) -> float:
    """Return the Euclidean norm of all parts, in the model's order.

    Each part except a tensor's last must have a multiple of `BLOCK` elements. The blocks, and so the result's bits,
    are then the same whether a tensor is passed whole or in parts.

    Squares are exact in float64. They are added block by block with NumPy's sum, not with BLAS,
    whose order depends on the processor.
    """
    total = 0.0
    for part in parts:
        numbers = part.reshape(-1)
        for start in range(0, len(numbers), BLOCK):
            block = numbers[start : start + BLOCK].astype(np.float64)
            block *= block
            total += float(block.sum())
    return sqrt(total)


def is_within_bound(part: Float32, bound: float) -> bool:
    """Return True if every element is in [-bound, bound].

    NaN is not: it propagates through min and max, and fails both comparisons.
    """
    return part.size == 0 or bool(part.max() <= bound and part.min() >= -bound)
