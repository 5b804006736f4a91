"""Decide how the clients of a round are divided among invocations of TrainClient.

This concerns only clients that are Lambda functions. A *batch* here is the clients that one invocation trains, not a
batch of examples. A run's `max_concurrency` is the number of invocations that may run at a time.

`server/rounds/participants/functions.py` divides a round's clients into `count_batches` batches. The estimates of time
and cost in `server/reports/` call the same function, so that they agree with the run.
"""

from edgetrain import limits
from edgetrain.contracts import RunInput


def count_batches(run_input: RunInput, clients: int) -> int:
    """Return the number of invocations that train this many clients.

    Usually there is one for each function that may run at a time. A round that may last longer than one invocation has
    several times as many, which take turns.
    """
    seconds = run_input.round_timeout_seconds
    # Up to `MAX_BATCH_SECONDS`, one invocation can last the whole round. A longer round has a turn for each
    # `BATCH_SECONDS`; `-(-a // b)` divides and rounds up.
    turns = -(-seconds // limits.BATCH_SECONDS) if seconds > limits.MAX_BATCH_SECONDS else 1
    # No batch is empty, and the outputs of all batches must fit into the payload of one state (`MAX_BATCHES`).
    return min(clients, turns * run_input.max_concurrency, limits.MAX_BATCHES)


def choose_concurrency(quota: int | None) -> int:
    """Return the default `max_concurrency` for an account's quota of concurrent executions, or for an unknown one."""
    if quota is None:
        return limits.DEFAULT_MAX_CONCURRENCY
    # Some executions are left to the API and to the functions that run each minute.
    return max(1, min(limits.DEFAULT_MAX_CONCURRENCY, quota - limits.SPARE_EXECUTIONS))


def with_concurrency(run_input: RunInput, functions: int) -> RunInput:
    """Return a copy of the input with `max_concurrency` set to `functions`.

    The default of `round_timeout_seconds` depends on that value, so it is recomputed unless the user has set it.
    """
    changed = run_input.model_copy(update={"max_concurrency": functions})
    if "round_timeout_seconds" in run_input.model_fields_set:
        return changed
    return changed.model_copy(update={"round_timeout_seconds": changed.default_deadline})
