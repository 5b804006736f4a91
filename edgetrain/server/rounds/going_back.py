"""Let a run without `keep` go back to an earlier round if its model has declined since (docs/adr/0053).

The verdict's rule decides (`models/evaluation/declines.py`). EvaluateModel applies it once the last round is measured,
and the record with that measurement has the `Decline`: `evaluated.json`, or `reported.json` if only sites or devices
measure.
"""

from collections.abc import Callable, Mapping
from functools import cache

from edgetrain import keys
from edgetrain.contracts import EvaluatedRound, ReportedRound, RunRecord
from edgetrain.contracts.metrics import main_metric
from edgetrain.contracts.round_metrics import Decline
from edgetrain.models.evaluation.declines import DetailedResults, Measured, find_decline
from edgetrain.server.history.rounds import RunHistory, read_rounds
from edgetrain.server.rounds.shared import RoundStores, read_spec
from edgetrain.storage.base import read_record


def decide_after_round(
    stores: RoundStores, run: RunRecord, last: EvaluatedRound, assess: Callable[[], DetailedResults]
) -> Decline | None:
    """Return the decline that is known after the `last` round, before any last evaluation by sites or devices.

    `assess` measures that round's model in detail on the imported test set.
    """
    number = last.closed.round
    if last.metrics:
        rounds = _read_measured(stores, run, number - 1) | {number: Measured(last.metrics)}
        return _choose(stores, run, rounds, last.thresholds_since, cache(assess))
    if not run.input.sites:
        return None
    # In their last evaluation, sites make personal models and compare, so they should get the model that is published.
    # One more round does not undo a steady decline, but it may undo a single bad round.
    return _choose(stores, run, _read_measured(stores, run, number - 1), last.thresholds_since, None)


def decide_after_report(stores: RoundStores, run: RunRecord, reported: ReportedRound) -> Decline | None:
    """Return the decline that the last evaluation by sites or devices shows, unless the choice is already made."""
    number = reported.round
    last = read_record(stores.runs, keys.evaluated_round(run.run_id, number), EvaluatedRound)
    if last.metrics or last.decline is not None:
        return None
    rounds = _read_measured(stores, run, number - 1) | {number: Measured(reported.metrics, reported.testers)}
    assess = (lambda: reported.assessment or reported.findings) if reported.metrics else None
    return _choose(stores, run, rounds, last.thresholds_since, assess)


def _read_measured(stores: RoundStores, run: RunRecord, rounds: int) -> dict[int, Measured]:
    """Return the results of the run's first `rounds` rounds, by round."""
    history = RunHistory(stores.runs, stores.state_table, stores.tickets)
    finished = read_rounds(rounds, lambda number: history.evaluated(run.run_id, number))
    return {one.summary.number: Measured(one.summary.metrics, one.summary.testers) for one in finished}


def _choose(
    stores: RoundStores,
    run: RunRecord,
    rounds: Mapping[int, Measured],
    thresholds_since: int | None,
    assess: Callable[[], DetailedResults] | None,
) -> Decline | None:
    """Return `find_decline` for those of the `rounds` whose models can be published."""
    # Scores by other thresholds cannot be compared.
    candidates = {number: one for number, one in rounds.items() if number >= (thresholds_since or 1) and one.metrics}
    if not candidates:
        return None
    last = candidates[max(candidates)].metrics
    score = main_metric(last, len(read_spec(stores, run.task, run.program_id).labels))
    target = run.input.target
    while (decline := find_decline(candidates, score, assess)) is not None:
        earlier = rounds[decline.round].metrics
        misses_target = target is not None and target.reached_by(last) and not target.reached_by(earlier)
        # Erasing a client deletes the models that would expose its update.
        is_erased = stores.runs.find(keys.global_model(run.run_id, decline.round)) is None
        if not misses_target and not is_erased:
            break
        del candidates[decline.round]
    return decline
