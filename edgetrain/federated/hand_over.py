"""Decide after how many rounds a run is *handed over* to a fresh execution of the state machine (docs/adr/0015).

Step Functions ends an execution whose history has 25,000 events. So the first execution runs some rounds itself, and
then starts further executions, one after another, and waits for each. `limits.HISTORY_BUDGET` is half of that limit,
and the other half is reserved for retries.

The step `EvaluateModel` calls `hands_over_after` after each round. `edgetrain/server/validation/inputs.py` calls
`check_history_length` before a run starts.

The constants below were counted in histories without retries, and tests/unit/deployment/constructs/test_hand_over.py
counts them again:

- A round writes 42 events, 7 more for each tile (5 of its task, 2 of its iteration), and 6 more if it waits for
  devices. Clients train in child executions, so their number adds no events.
- A hand-over writes 8: 6 of the task that waits, and 2 of the Choice.
- A run's first execution writes 25 once: its start and end, StartRun, the first Choice, PublishModel, `Promote?`,
  WriteReport, and the states that say how it ended.
"""

from typing import Final

from edgetrain import limits
from edgetrain.contracts import RunInput

EVENTS_PER_ROUND: Final = 42
EVENTS_PER_DEVICE_WAIT: Final = 6
EVENTS_PER_TILE: Final = 7
EVENTS_PER_HAND_OVER: Final = 8
EVENTS_PER_RUN: Final = 25


def count_rounds_per_execution(run_input: RunInput) -> int:
    """Return the number of rounds after which a run is handed over to a new execution.

    This is the requested number, or fewer if they would use over half of `limits.HISTORY_BUDGET`. The first execution
    needs the rest for the hand-overs.
    """
    return max(1, min(run_input.rounds_per_execution, limits.HISTORY_BUDGET // 2 // _count_round_events(run_input)))


def hands_over_after(run_input: RunInput, round_number: int) -> bool:
    """Return True if a new execution runs the rounds after this one.

    It depends only on the round's number, so an execution that resumes the run hands over after the same rounds.
    """
    return round_number % count_rounds_per_execution(run_input) == 0


def check_history_length(run_input: RunInput) -> None:
    """Refuse a run whose first execution would have too many history events.

    That execution has the longest history, because it runs its own rounds and then waits for every hand-over.

    Raises:
        ValueError: the run does not fit. The message names the settings to change.
    """
    per_execution = count_rounds_per_execution(run_input)
    # `-(-a // b)` divides and rounds up. The first execution needs no hand-over.
    hand_overs = -(-run_input.rounds // per_execution) - 1
    events = EVENTS_PER_RUN + per_execution * _count_round_events(run_input) + hand_overs * EVENTS_PER_HAND_OVER
    if events > limits.HISTORY_BUDGET:
        raise ValueError(
            f"rounds is {run_input.rounds}: its history would have {events} events (tiles in a round: "
            f"{_count_tiles(run_input)}, rounds in an execution: {per_execution}): expected at most "
            f"{limits.HISTORY_BUDGET}; choose fewer rounds, a larger updates_per_tile or a larger rounds_per_execution"
        )


def _count_tiles(run_input: RunInput) -> int:
    """Return the tiles of a round in which every client sends an update. The division rounds up."""
    return -(-run_input.clients_per_round // run_input.updates_per_tile)


def _count_round_events(run_input: RunInput) -> int:
    """Return how many events one round adds to the history of the state machine's execution."""
    return (
        EVENTS_PER_ROUND
        + EVENTS_PER_TILE * _count_tiles(run_input)
        + (EVENTS_PER_DEVICE_WAIT if run_input.devices else 0)
    )
