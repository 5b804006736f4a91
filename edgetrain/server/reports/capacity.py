"""Compare a planned round with its deadline and with the account's quota, and find settings that are enough.

`planning.py` estimates how long clients train, and gets the warnings of `edgetrain plan` from here. A round can be late
in three ways: all clients together need longer than its deadline, the largest client does, or one invocation, which
trains a *batch* of clients in turn, exceeds Lambda's time limit.

`run.functions` is the number of a round's clients that Lambda functions train, as opposed to devices. At most
`run.max_concurrency` invocations do that at a time. Elsewhere in this module, `functions` is such a number of
concurrent invocations. `limits.MAX_BATCH_SECONDS` is Lambda's time limit, less a margin.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from math import ceil
from typing import Final

from edgetrain import limits
from edgetrain.contracts import RunInput
from edgetrain.federated.batches import count_batches, with_concurrency

#: Recommended settings leave this much more time than the estimate needs.
HEADROOM: Final = 1.2


@dataclass(frozen=True, kw_only=True)
class Capacity:
    """The limits on how many functions compute at the same time.

    `quota` is the account's quota of concurrent Lambda executions, or None if it is unknown. `processors` are those of
    the embedded cloud's machine, or None on AWS.
    """

    quota: int | None
    processors: int | None

    def lanes(self, functions: int) -> int:
        """Return how many of these functions compute at the same time."""
        return max(1, min(limit for limit in (functions, self.quota, self.processors) if limit is not None))


UNLIMITED: Final = Capacity(quota=None, processors=None)


@dataclass(frozen=True, kw_only=True)
class Training:
    """Estimates of how long clients train, in seconds.

    Attributes:
        average: The time of the average client.
        largest: The time of the client with the most work.
        seconds: Predicts the time until all clients of a round are done, for other settings and limits, too.
    """

    average: float
    largest: float
    seconds: Callable[[RunInput, Capacity], float]

    def of_a_batch(self, run: RunInput) -> float:
        """Return the seconds of a round's longest invocation, if all its clients are average."""
        return self.average * ceil(run.functions / count_batches(run, run.functions))

    def fits(self, run: RunInput, capacity: Capacity, deadline: int) -> bool:
        """Return whether a round ends well before `deadline`, and each invocation before Lambda's limit."""
        return (
            self.of_a_batch(run) <= limits.MAX_BATCH_SECONDS
            and HEADROOM * max(self.seconds(run, capacity), self.largest) <= deadline
        )


def capacity_warnings(run: RunInput, training: Training, capacity: Capacity) -> Iterator[str]:
    """Yield warnings if a round or some of its clients are likely to be late, or if Lambda would throttle the run."""
    deadline = run.round_timeout_seconds
    seconds = training.seconds(run, capacity)
    if seconds > deadline:
        yield (
            f"A round is likely to miss its deadline: its clients need about {seconds:,.0f} s with max_concurrency "
            f"{run.max_concurrency}, and round_timeout_seconds is {deadline}. {_remedies(run, training, capacity)}"
        )
        return
    if (longest := max(training.largest, training.of_a_batch(run))) > limits.MAX_BATCH_SECONDS:
        yield (
            f"Some clients are likely to be lost: one invocation would train for about {longest:,.0f} s, "
            f"and Lambda ends it after {limits.LAMBDA_TIMEOUT_SECONDS} s, whatever the deadline. "
            "Limit the work of a client with client.steps."
        )
    elif training.largest > deadline:
        yield (
            f"The largest client is likely to miss the deadline: it needs about {training.largest:,.0f} s, "
            f"and round_timeout_seconds is {deadline}. {_remedies(run, training, capacity)}"
        )
    functions = min(run.max_concurrency, run.functions)
    needed = _describe_needed_quota(functions, capacity)
    # If the quota is unknown, warn only above `DEFAULT_MAX_CONCURRENCY`, which is the quota of a new account.
    if capacity.quota is None and functions > limits.DEFAULT_MAX_CONCURRENCY:
        yield f"The run needs {needed}."
    elif capacity.quota is not None and functions > capacity.quota:
        yield (
            f"Lambda will throttle clients and the API: the run needs {needed}. Raise the quota"
            + (f", or use max_concurrency {capacity.quota}." if capacity.quota else ".")
        )


def _remedies(run: RunInput, training: Training, capacity: Capacity) -> str:
    """Return the sentences that name a sufficient concurrency with its quota, and a sufficient deadline."""
    functions = _enough_functions(run, training)
    deadline = _enough_time(run, training, capacity)
    if functions is None:
        more = f"No max_concurrency is enough for this deadline (the account's quota {_describe_quota(capacity)})."
    else:
        more = f"It needs max_concurrency {functions} and {_describe_needed_quota(functions, capacity)}."
        if capacity.processors is not None and functions > capacity.processors:
            more += (
                f" That helps only on AWS: the embedded cloud computes at most {capacity.processors} at a time here."
            )
    less = "train less, with fewer epochs, steps or clients"
    if deadline is None:
        return f"{more} A longer deadline is not enough: {less}."
    return f"{more} Otherwise use round_timeout_seconds {deadline}, or {less}."


def _enough_functions(run: RunInput, training: Training) -> int | None:
    """Return the least `max_concurrency` that meets the deadline, or None if no value does.

    The default deadline depends on `max_concurrency`, so each value has to meet both the run's present deadline and
    the one that it would give. The quota is ignored, because the caller reports which one is needed.
    """
    counts = range(1, min(run.functions, limits.MAX_CONCURRENCY) + 1)
    for other in (with_concurrency(run, count) for count in counts):
        if training.fits(other, UNLIMITED, min(run.round_timeout_seconds, other.round_timeout_seconds)):
            return other.max_concurrency
    return None


def _enough_time(run: RunInput, training: Training, capacity: Capacity) -> int | None:
    """Return the shortest deadline, in whole minutes, that the round meets with its concurrency, or None.

    Each candidate is tested again, because a deadline above Lambda's time limit divides the clients into more and
    smaller batches (`count_batches`). No deadline helps a client that alone exceeds that limit.
    """
    if training.largest > limits.MAX_BATCH_SECONDS:
        return None
    for seconds in _deadlines_from(HEADROOM * max(training.seconds(run, capacity), training.largest)):
        if training.fits(run.model_copy(update={"round_timeout_seconds": seconds}), capacity, seconds):
            return seconds
    return None


def _deadlines_from(seconds: float) -> Iterable[int]:
    """Return the valid deadlines of at least `seconds`, in whole minutes."""
    return range(60 * ceil(seconds / 60), limits.MAX_ROUND_TIMEOUT_SECONDS + 1, 60)


def _describe_needed_quota(functions: int, capacity: Capacity) -> str:
    return f"a quota of {functions:,} concurrent Lambda executions (the account's {_describe_quota(capacity)})"


def _describe_quota(capacity: Capacity) -> str:
    return (
        "is unknown without the permission lambda:GetAccountSettings"
        if capacity.quota is None
        else f"is {capacity.quota:,}"
    )
