"""Find a run's position: its next round, if it has one.

StartRun and EvaluateModel return the position, and the state machine chooses its next state by it.

A run's `record` has its input, and its `row` in the state table has its progress: the `rounds` that it is to have, and
`rounds_done`. In the *last evaluation*, sites or devices measure the final model on their own test examples.
"""

from edgetrain import keys
from edgetrain.contracts import EvaluatedRound, LastEvaluation, ReportedRound, RunPosition, RunRecord, RunRow
from edgetrain.contracts.evaluations import EVALUATION_ROUND
from edgetrain.server.rounds.participants import get_awaited_participants
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.fleet.reachable import find_waking_seconds
from edgetrain.storage.base import read_record


def find_run_position(stores: RoundStores, record: RunRecord, row: RunRow, now: float) -> RunPosition:
    """Return the run's next round, and whether that round is to be run (`more_rounds`).

    A run ends when it has done its rounds, when a metric reaches its `target`, when neither its score nor its loss
    has improved for `patience` rounds, when another round would exceed its budget in dollars, or when its regression
    has converged.

    Only the rounds that `row` counts are done. If a further one has finished but is not counted yet, it is run again,
    and its steps reuse their stored records.

    The time limit of a last evaluation is extended by the time that sleeping devices need to wake up.
    """
    position = _find_position(stores, record, row)
    if (last := position.last_evaluation) is None:
        return position
    seconds = last.seconds + find_waking_seconds(stores.tickets, record.input, now)
    return position.model_copy(update={"last_evaluation": LastEvaluation(round=last.round, seconds=seconds)})


def _find_position(stores: RoundStores, record: RunRecord, row: RunRow) -> RunPosition:
    """Return the position, without the extra time for sleeping devices."""
    rounds_done = row.rounds_done
    # A run that only measures a version has no rounds, and goes straight to the last evaluation.
    if record.input.is_evaluation:
        evaluation = LastEvaluation(round=EVALUATION_ROUND, seconds=record.input.device_wait_seconds)
        return RunPosition(
            run_id=record.run_id, next_round=EVALUATION_ROUND, more_rounds=False, last_evaluation=evaluation
        )
    more_rounds = rounds_done < row.rounds
    if more_rounds and rounds_done and record.may_end_early:
        last = read_record(stores.runs, keys.evaluated_round(record.run_id, rounds_done), EvaluatedRound)
        more_rounds = not ends_early(stores, record, last)
    return RunPosition(
        run_id=record.run_id,
        next_round=rounds_done + 1,
        more_rounds=more_rounds,
        is_private=record.input.privacy is not None,
        # A run whose clients are all Lambda functions has no last evaluation.
        last_evaluation=None if more_rounds else get_awaited_participants(record).plan_last_evaluation(rounds_done),
    )


def ends_early(stores: RoundStores, record: RunRecord, last: EvaluatedRound) -> bool:
    """Return whether its target, its patience, its budget or convergence ends a run after the round `last`."""
    has_reached_target = record.input.target is not None and record.input.target.reached_by(
        # Without metrics on an imported test set, those of sites or devices count. They measure a model one round
        # later, so their newest metrics are the previous round's.
        last.metrics or _read_reported_metrics(stores, record, last.closed.round - 1)
    )
    has_stalled = last.best is not None and last.best.exhausts(record.input.patience)
    is_affordable = last.cost is None or last.cost.leaves_room_in(record.input.budget_dollars)
    return last.has_converged or has_reached_target or has_stalled or not is_affordable


def _read_reported_metrics(stores: RoundStores, run: RunRecord, number: int) -> dict[str, float]:
    """Return the metrics that sites or devices reported for the model of round `number`, if they report any."""
    if not run.is_reported or not number:
        return {}
    return read_record(stores.runs, keys.reported_round(run.run_id, number), ReportedRound).metrics
