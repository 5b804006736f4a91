"""Tell the user what a schedule's attempt is doing, while `--now` waits for it.

A *schedule* retrains or measures a task at intervals, and an *attempt* is its work for one due time. An attempt may
train a version, and then start `evaluations`: runs without rounds that each measure one version. A `Federation` has the
stores of the deployment.
"""

import time
from collections.abc import Iterator
from typing import Final

from edgetrain.cloud.federation import Federation
from edgetrain.contracts.schedules import Attempt
from edgetrain.federated.fleet.turnout import describe_missing, describe_wait
from edgetrain.runs.awaited_devices import name_awaited_devices
from edgetrain.runs.shown_rounds import is_round_shown
from edgetrain.server.history.rounds import RunHistory
from edgetrain.server.state.run_history import find_row, read_run_record

#: A round or a measurement that has waited this long for devices gets a sentence.
LONG_WAIT_SECONDS: Final = 30


def describe_progress(federation: Federation, attempt: Attempt, *, only_measures: bool) -> Iterator[str]:
    """Yield sentences about an attempt's current state.

    The caller polls this, and shows each different sentence once. So a sentence must stay the same until there is news.
    `only_measures` is set for a schedule that evaluates and does not train.
    """
    if attempt.phase == "ended":
        return
    yield f"Attempt {attempt.id} is {'measuring' if only_measures else attempt.phase.replace('_', ' ')}."
    # A central training has no rounds and no devices to report on.
    if attempt.architecture == "central":
        return
    yield from _describe_last_round(federation, attempt.id)
    for run_id in attempt.evaluations[-1:]:
        yield f"Run {run_id} measures one of the versions."
    # The training run has the attempt's id, and the runs that measure follow it. Only the last can have an open round.
    opened = federation.tickets.opened(attempt.task, (attempt.id, *attempt.evaluations)[-1])
    now = time.time()
    # `waits` means that the round is before its deadline, and has fewer updates from devices than its `goal`.
    if opened is not None and opened.waits(now) and now > opened.round.opened_at + LONG_WAIT_SECONDS:
        row = opened.round
        what = f"The measurement in run {row.run_id}" if row.is_evaluation else f"Round {row.round}"
        awaited = name_awaited_devices(federation, read_run_record(federation.runs, row.run_id), now)
        yield f"{what} has {opened.received} of {row.goal} devices, and {describe_wait(awaited)}"


def _describe_last_round(federation: Federation, run_id: str) -> Iterator[str]:
    """Yield a sentence on the run's last finished round. In a long run, `is_round_shown` selects only some rounds."""
    row = find_row(federation.state_table, run_id)
    if row is None or not row.rounds_done or not is_round_shown(row.rounds_done, row.rounds):
        return
    finished = RunHistory(federation.runs, federation.state_table, federation.tickets).closed(run_id, row.rounds_done)
    if finished is None:
        return
    closed = finished.closed
    wanted = read_run_record(federation.runs, run_id).input
    # Devices may fail to come, so the count is shown with the most updates that the round could have had.
    count = f"{len(closed.updates)} of {wanted.most_updates}" if wanted.devices else len(closed.updates)
    parts = [f"Round {closed.round}/{row.rounds}: {count} trained", describe_missing(closed.missing_devices)]
    yield "; ".join(filter(None, parts)) + "."
