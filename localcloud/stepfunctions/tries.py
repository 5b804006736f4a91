"""Apply the Retry and Catch fields to a failed state.

A *retrier* is an entry of Retry, and a *catcher* one of Catch. A `Step` is a state that an execution has entered, with
its unprocessed input in `raw`; `Working` is a state that can have these fields. The step's `lane` is the part of the
history to which its events go, with `notes` that are saved for a restart. `around` has the engine's clock, random
numbers and `wait`, which takes a future or None, and a timeout in seconds.
"""

from collections.abc import Awaitable, Callable

from localcloud.stepfunctions.definition import Retrier, Working
from localcloud.stepfunctions.documents import Document
from localcloud.stepfunctions.failures import (
    ALL,
    DATA_LIMIT_EXCEEDED,
    HEARTBEAT_TIMEOUT,
    RUNTIME,
    TASK_FAILED,
    TIMEOUT,
    StateFailed,
)
from localcloud.stepfunctions.steps import Step


def matches(names: tuple[str, ...], error: str | None) -> bool:
    """Return whether the error names of a retrier or a catcher match an error.

    Nothing matches `States.Runtime`. The wildcards `States.ALL` and `States.TaskFailed` exclude
    `States.DataLimitExceeded`, and `States.TaskFailed` also excludes `States.Timeout`. A missed heartbeat is matched by
    its own name, by `States.Timeout`, and by both wildcards.
    """
    if error == RUNTIME:
        return False
    if error in names:
        return True
    if error == HEARTBEAT_TIMEOUT and TIMEOUT in names:
        return True
    if error == DATA_LIMIT_EXCEEDED:
        return False
    return ALL in names or (TASK_FAILED in names and error != TIMEOUT)


async def with_tries(
    step: Step[Working], attempt: Callable[[], Awaitable[Document]], *, failed_event: str | None = None
) -> tuple[Document, str | None]:
    """Run attempts, and return the output and the next state: `Next`, or a catcher's if every attempt failed.

    `failed_event` is the type of the event that is added when no attempt remains, such as `MapStateFailed`. It is not
    added for `States.Runtime`, which ends the execution at once.

    Raises:
        StateFailed: every attempt failed, and no catcher matches the error.
    """
    state = step.state
    lane = step.lane
    around = step.run.around
    # The retries of each retrier so far, and the time of the next one, are in the notes to survive a restart.
    used = list(lane.notes.get("used", [0] * len(state.retriers)))
    seconds_to_wait = lane.notes.get("retry_at", 0) - around.clock()
    if seconds_to_wait > 0:
        await around.wait(None, seconds_to_wait)
    while True:
        step.context = with_retry_count(step, sum(used))
        try:
            # This turns an error in evaluating a path or a template into a `StateFailed` that names the state.
            with step.explained():
                return await attempt(), state.next
        except StateFailed as failure:
            delay = _delay(step, state.retriers, used, failure.error)
            if delay is None:
                if failed_event is not None and failure.error != RUNTIME:
                    step.lane.add(failed_event)
                return _caught(step, failure)
        # This discards the failed attempt's notes and branches, and saves the counts and the time of the retry.
        lane.again(used=list(used), retry_at=around.clock() + delay)
        await around.wait(None, delay)


def with_retry_count(step: Step[Working], count: int) -> dict[str, object]:
    """Return the context object with the number of retries."""
    return {**step.context, "State": {**step.context["State"], "RetryCount": count}}


def _delay(step: Step[Working], retriers: tuple[Retrier, ...], used: list[int], error: str | None) -> float | None:
    """Return the seconds until the next attempt, or None.

    The first retrier that matches the error applies, with its own count, which is incremented in `used`.
    """
    for index, retrier in enumerate(retriers):
        if matches(retrier.errors, error):
            if used[index] >= retrier.attempts:
                return None
            longest = float("inf") if retrier.longest is None else retrier.longest
            delay = _backoff_seconds(retrier, used[index], longest)
            used[index] += 1
            return step.run.around.random.uniform(0, delay) if retrier.jitter else delay
    return None


def _backoff_seconds(retrier: Retrier, times: int, longest: float) -> float:
    """Return the delay after `times` earlier retries: the first `interval`, multiplied by `rate` for each of them."""
    try:
        return min(retrier.interval * retrier.rate**times, longest)
    except OverflowError:
        return longest


def _caught(step: Step[Working], failure: StateFailed) -> tuple[Document, str | None]:
    """Return the output and the next state of the first catcher that matches, or raise the failure again."""
    state = step.state
    for catcher in state.catchers:
        if matches(catcher.errors, failure.error):
            # An error that has a name but no cause gets an empty cause instead of null.
            cause = "" if failure.cause is None and failure.error is not None else failure.cause
            output = {"Error": failure.error, "Cause": cause}
            # A ResultPath of null drops the error. Any other puts it into the input, whose size is then `checked`.
            if catcher.result_path is None:
                return step.raw, catcher.next
            return step.checked(Document(catcher.result_path.put(step.raw.value, output))), catcher.next
    raise failure
