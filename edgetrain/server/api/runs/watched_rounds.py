"""Read a run's rounds for the many callers that poll them, and turn them into the API's responses.

`GET /runs` and `GET /runs/{run}` use one `WatchedRounds` for the life of a warm function. Three rules keep them fast:

- A finished round never changes, so it is read once and cached.
- The round in progress is cached for a second or more.
- Reading stops after `READING_SECONDS`. The answer is then partial, and the next request continues from the cache.

All rounds come through `PublicHistory`, which removes what a private run must not show.

- A run's *row* (`RunRow`) is in the state table, and has its status and progress. Its *record* is an object in
  RunsBucket (`records`) that has its input, and each step of a round writes a further record there.
- An *entry* (`RunEntry`) is a run as the API returns it. `done` is a number of finished rounds.
- `admin` says whether the caller is an administrator. Only those get the names of devices and sites.
- A *run without rounds*, or *evaluation*, only measures an existing version.
- The *shown* metric is the one that stands for a round or a run, such as the accuracy. *Reported* metrics are those
  that sites or devices have measured. Some metrics are only known as *means* of the clients' values.
"""

import time
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import lru_cache
from typing import Final

from edgetrain import keys
from edgetrain.contracts import PeerMasks, Refusal, ReportedRound, RowResult, RunRow
from edgetrain.contracts.evaluations import EVALUATION_ROUND
from edgetrain.contracts.listed.results import RunResult, shown_of
from edgetrain.contracts.rounds import is_remote
from edgetrain.contracts.run_input import CAUSED_BY_DATA
from edgetrain.errors import ModelDiverged, ObjectNotFound, QuorumNotReached
from edgetrain.federated.privacy.example_origins import compute_run_example_epsilon
from edgetrain.federated.privacy.site_names import anonymize_reason
from edgetrain.server.api.http import utc
from edgetrain.server.api.runs.messages import (
    Difference,
    LiveRound,
    RefusedUpdates,
    ReportedMetrics,
    RoundState,
    RunEntry,
    RunPrivacy,
    Spread,
    Waiting,
    WatchedRound,
)
from edgetrain.server.api.runs.reasons import reason_of
from edgetrain.server.api.runs.status import measured_rounds
from edgetrain.server.api.runs.waiting import waiting_of
from edgetrain.server.history.public import RECORDS, PublicHistory
from edgetrain.server.history.redaction import redact_cause
from edgetrain.server.reports.differences import differences
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.run_history import RunState
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.base import ObjectStore, find_record

#: Cache sizes of a warm function: finished rounds, and states of rounds in progress.
FINISHED: Final = 4_096
LIVE: Final = 64
#: Number of records that are read concurrently. The record of a round with 10,000 clients has a few megabytes.
AT_ONCE: Final = 4
#: After this time the answer contains only the rounds read so far.
READING_SECONDS: Final = 5
#: Reading the state of a round reads a row for each client, so the state is cached for one second, plus one for
#: each this many rows.
ROWS_A_SECOND: Final = 100


class WatchedRounds:
    """A cache of the rounds of all runs. It reads only records and rows, and never models or updates."""

    def __init__(
        self,
        records: ObjectStore,
        state_table: StateTable,
        tickets: TicketStore,
        sites: SiteStore,
        *,
        clock: Callable[[], float] = time.time,
    ) -> None:
        self._records = records
        self._tickets = tickets
        self._sites = sites
        self._clock = clock
        self._history = PublicHistory(records, state_table, tickets)
        # These are cached forms of the methods below. Callers use them in place of those methods.
        self._finished = lru_cache(FINISHED)(self._read)
        self._looked_at = lru_cache(LIVE)(self._look)
        self._privacy = lru_cache(RECORDS)(self._read_privacy)
        self._evaluation = lru_cache(FINISHED)(self._read_evaluation)
        #: What was read for rows that lack it: the result by run and round, and the strategy by run.
        self._results: dict[tuple[str, int], RowResult | None] = {}
        self._strategies: dict[str, str] = {}

    def described(self, entry: RunEntry, done: int, *, admin: bool) -> RunEntry:
        """Return a run's entry with its strategy, its privacy loss, and the result of the round `done`.

        A run that is being started has no record yet, and its entry is returned unchanged.
        """
        try:
            record = self._history.record(entry.run_id)
        except ObjectNotFound:
            return entry
        return self.redact(entry, admin=admin).model_copy(
            update={
                # `method` is the name of the run's strategy, or of the learner that takes its place.
                "strategy": record.method,
                "measured_version": record.input.base_version if record.input.is_evaluation else None,
                "is_masked": bool(record.input.secure_aggregation),
                "has_peers": isinstance(record.masks, PeerMasks),
                "privacy": self._privacy(entry.run_id, entry.rounds_done),
                # A run without rounds only measures an existing version.
                "result": self._result(entry.run_id, done) if entry.rounds else self._find_evaluation(entry),
            }
        )

    def redact(self, entry: RunEntry, *, admin: bool) -> RunEntry:
        """Return a run's entry without its error's own message, if it is a private run.

        Only an administrator's entry of a failed run has that message, so no record is read for others.
        """
        if not admin or entry.error is None:
            return entry
        try:
            record = self._history.record(entry.run_id)
        except ObjectNotFound:  # it was refused before it used any data
            return entry
        return entry.model_copy(update={"error": redact_cause(record, entry.error)})

    def results(self, rows: Sequence[RunRow]) -> dict[str, RowResult | None]:
        """Return the latest result of each run by id; None for a run without a measured round.

        Usually the run's row has it. Otherwise the round is read, and a run for which there is no time is left out.
        """
        by_run = dict[str, RowResult | None]()
        lacking = list[tuple[str, int]]()
        for row in rows:
            # Sites and devices measure a round's model in the next round, so this may be one less than `rounds_done`.
            done = measured_rounds(row)
            # The row's result counts only if it is that of the last measured round or of the published one, or if the
            # run has no rounds.
            if row.result is not None and (row.result.round == done or row.status == "SUCCEEDED" or not row.rounds):
                by_run[row.run_id] = row.result
            elif done:
                lacking.append((row.run_id, done))
            else:
                by_run[row.run_id] = None
        read = self._in_time(self._results, lacking, lambda run: self._history.result(*run))
        return by_run | {run_id: result for (run_id, _), result in read.items()}

    def strategies(self, rows: Sequence[RunRow]) -> dict[str, str]:
        """Return the strategy of each run by id.

        Usually the run's row has it. Otherwise its record is read, and a run for which there is no time is left out.
        """
        lacking = [row.run_id for row in rows if row.strategy is None]
        read = self._in_time(self._strategies, lacking, self._strategy)
        return {row.run_id: row.strategy for row in rows if row.strategy is not None} | read

    def differences(self, run_ids: Iterable[str], *, admin: bool) -> tuple[Difference, ...]:
        """Return the settings in which runs differ. Only administrators get the names of sites and clients."""
        found = differences([self._history.record(run_id) for run_id in run_ids], names_clients=admin)
        return tuple(Difference(setting=name, values=values) for name, values in found.items())

    def finished(self, run_id: str, numbers: range, *, admin: bool = False) -> list[WatchedRound | None]:
        """Return the finished rounds with these numbers, in order, or as many of the first as there is time to read.

        A round whose record was deleted is None. Only an `admin` gets the names of missing devices.
        """
        began = self._clock()
        finished = list[WatchedRound | None]()
        with ThreadPoolExecutor(AT_ONCE) as pool:
            while len(finished) < len(numbers) and self._clock() - began < READING_SECONDS:
                batch = numbers[len(finished) : len(finished) + AT_ONCE]
                finished += pool.map(lambda number: self._finished(run_id, number), batch)
        if admin:
            return finished
        return [None if round_ is None else round_.model_copy(update={"missing_names": ()}) for round_ in finished]

    def live(self, row: RunRow, *, admin: bool) -> LiveRound | None:
        """Return the round in progress of a run in progress; None between two rounds."""
        number = row.rounds_done + 1
        # This is None until the round's clients are selected.
        rows = self._history.rows_to_read(row.run_id, number)
        if rows is None:
            return None
        # `moment` numbers the intervals of time. It is part of the cache key, so an entry expires with its interval.
        moment = int(self._clock() // (1 + rows / ROWS_A_SECOND))
        live = self._looked_at(row.run_id, number, moment)
        if admin or live is None or live.waiting is None:
            return live
        # Other callers do not get the names of the sites for which the round waits.
        return live.model_copy(update={"waiting": live.waiting.model_copy(update={"sites": ()})})

    def find_measuring(self, row: RunRow, *, admin: bool) -> Waiting | None:
        """Return the devices or sites for which a run without rounds waits, or None."""
        if row.rounds:
            return None
        try:
            record = self._history.record(row.run_id)
        except ObjectNotFound:  # it is being started
            return None
        waiting = waiting_of(record, EVALUATION_ROUND, self._tickets, self._sites, self._clock())
        return waiting if admin or waiting is None else waiting.model_copy(update={"sites": ()})

    def has_diverged(self, state: RunState) -> bool:
        """Return whether a run has failed because the numbers in its model or its updates grew too large.

        Only the updates of functions count as evidence, because devices and sites can send any numbers. A private round
        shows no refusals, so its updates do not count either.
        """
        # A round may also fail for lack of updates because its clients' numbers have diverged. Its refusals show that.
        if state.error != QuorumNotReached.__name__:
            return state.error == ModelDiverged.__name__
        failed = self._history.in_progress(state.row.run_id, state.row.rounds_done + 1)
        refused = () if failed is None else failed.refused
        # `CAUSED_BY_DATA` has the refusals that a client's examples can cause. Only functions are not *remote*.
        return any(refusal.error in CAUSED_BY_DATA and not is_remote(refusal.kind) for refusal in refused)

    def _in_time[Key: Hashable, Value](
        self, known: dict[Key, Value], wanted: Sequence[Key], read: Callable[[Key], Value]
    ) -> dict[Key, Value]:
        """Read the `wanted` values that the cache `known` lacks until time runs out, and return those that it has."""
        unread = [key for key in wanted if key not in known]
        began = self._clock()
        with ThreadPoolExecutor(AT_ONCE) as pool:
            while unread and self._clock() - began < READING_SECONDS:
                batch = unread[:AT_ONCE]
                unread = unread[AT_ONCE:]
                known.update(zip(batch, pool.map(read, batch), strict=True))
        return {key: known[key] for key in wanted if key in known}

    def _strategy(self, run_id: str) -> str:
        """Return a run's strategy, or an empty string if its record was deleted."""
        try:
            return self._history.record(run_id).method
        except ObjectNotFound:
            return ""

    def _result(self, run_id: str, done: int) -> RunResult | None:
        """Return the shown metric of round `done` with its value, or None if there is no such round or value."""
        last = self._finished(run_id, done) if done else None
        value = None if last is None else last.metrics.get(last.shown.name)
        return None if last is None or value is None else RunResult(shown=last.shown, value=value)

    def _find_evaluation(self, entry: RunEntry) -> RunResult | None:
        """Return the result of a run without rounds, once it has succeeded."""
        return self._evaluation(entry.run_id) if entry.status == "SUCCEEDED" else None

    def _read_evaluation(self, run_id: str) -> RunResult | None:
        """Read the result of a run without rounds. Return None if it has none."""
        reported = find_record(self._records, keys.reported_round(run_id, EVALUATION_ROUND), ReportedRound)
        if reported is None:
            return None
        metrics = reported.metrics
        shown = shown_of(metrics, reported.deviation, self._history.record(run_id).means_among(metrics))
        return RunResult(shown=shown, value=metrics[shown.name]) if shown.name in metrics else None

    def _read(self, run_id: str, number: int) -> WatchedRound | None:
        """Read a finished round, with the names of its missing devices. Return None if its record was deleted."""
        summary = self._history.evaluated(run_id, number)
        if summary is None:
            return None
        # A *spread* says how a metric varies among the clients. Only the fields of the API's own class are passed on.
        fields = set(Spread.model_fields)
        model = summary.model_privacy
        run = self._history.record(run_id)
        means = run.means_among(summary.metrics)
        # A device whose update was refused has answered, so it is not missing.
        kinds = Counter(summary.updates) + Counter(refusal.kind for refusal in summary.refused)
        missing = run.input.devices_wanted - kinds["device"] - kinds["browser"]
        return WatchedRound(
            round=number,
            missing_devices=missing if missing > 0 else None,
            missing_names=summary.missing_devices if missing > 0 else (),
            updates=dict(summary.updates),
            refused=by_reason(summary.refused),
            metrics=dict(summary.metrics),
            train_metrics=dict(summary.train_metrics) or None,
            client_means=means,
            reported=self._reported(run_id, summary.reported if summary.has_reported_metrics else None),
            shown=shown_of(summary.metrics, summary.metrics_deviation, means),
            spread={metric: Spread(**spread.model_dump(include=fields)) for metric, spread in summary.spread.items()},
            seconds=summary.seconds,
            is_private=summary.is_private,
            # The model's own privacy loss is preferred, because it covers all that the model depends on. Its `loss` is
            # None if the model has no epsilon.
            epsilon=summary.epsilon if model is None else getattr(model.loss, "epsilon", None),
        )

    def _reported(self, run_id: str, reported: ReportedRound | None) -> ReportedMetrics | None:
        """Return how many sites or devices have measured a model, and on how many examples, without their names."""
        if reported is None:
            return None
        sites = self._history.record(run_id).input.sites
        return ReportedMetrics(
            kind="site" if sites else "device",
            clients=len(reported.sites or reported.devices),
            examples=reported.examples,
            why=anonymize_reason(reported.why, sites),
        )

    def _look(self, run_id: str, number: int, _moment: int) -> LiveRound | None:
        """Read the round in progress. `_moment` is only there to be part of the cache key."""
        state = self._state(run_id, number)
        run = self._history.record(run_id)
        waiting = waiting_of(run, number, self._tickets, self._sites, self._clock()) if state == "training" else None
        live = self._history.in_progress(run_id, number)
        if live is None:
            return None
        return LiveRound(
            round=number,
            state=state,
            started_at=utc(live.started_at),
            clients=dict(live.clients),
            updates=dict(live.updates),
            refused=by_reason(live.refused),
            is_private=live.is_private,
            waiting=waiting,
        )

    def _read_privacy(self, run_id: str, done: int) -> RunPrivacy | None:
        """Return the privacy loss after `done` rounds, or None for a run without differential privacy."""
        run = self._history.record(run_id)
        # An epsilon per example follows from the run's settings. One per client is recorded with each round.
        if (examples := run.input.example_privacy) is not None:
            epsilon = compute_run_example_epsilon(run, done) if done else None
            return RunPrivacy(
                unit="example",
                epsilon=epsilon,
                delta=examples.delta,
                planned_epsilon=examples.epsilon,
                is_declared=run.trainer is not None,
            )
        if (clients := run.input.privacy) is None:
            return None
        last = self._finished(run_id, done) if done else None
        epsilon = None if last is None else last.epsilon
        return RunPrivacy(unit="client", epsilon=epsilon, delta=clients.delta, planned_epsilon=clients.epsilon)

    def _state(self, run_id: str, number: int) -> RoundState:
        """Return the step that a round is in, which follows from the records that it has written so far."""
        if self._records.find(keys.closed_round(run_id, number)) is not None:
            return "testing"
        return "training" if self._records.find(keys.sealed_round(run_id, number)) is None else "summing"


def by_reason(refusals: Iterable[Refusal]) -> tuple[RefusedUpdates, ...]:
    """Count the refusals by reason, the most common first."""
    counts = Counter(refusal.error for refusal in refusals).most_common()
    return tuple(RefusedUpdates(reason=error, about=reason_of(error), count=count) for error, count in counts)
