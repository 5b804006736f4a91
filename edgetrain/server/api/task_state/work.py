"""Read the runs, central trainings and promotions of a task's state. The reads do not grow with the number of runs."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Final

from pydantic import ValidationError

from edgetrain import keys
from edgetrain.contracts import RunInput, RunRecord, RunRow, TrainingRecord, VersionPromotion
from edgetrain.errors import RequestRefused
from edgetrain.server.api.runs.messages import RunEntry, Waiting
from edgetrain.server.api.runs.status import KnownExecutions, Runs, measured_rounds
from edgetrain.server.api.runs.waiting import waiting_of
from edgetrain.server.api.runs.watched_rounds import WatchedRounds
from edgetrain.server.api.task_state import words
from edgetrain.server.api.task_state.facts import RunFacts
from edgetrain.server.api.task_state.messages import NumberedRun, Work
from edgetrain.server.api.task_state.sources import Sources
from edgetrain.server.state.central.trainings import settled_training
from edgetrain.server.state.run_history import RunState
from edgetrain.storage.base import find_record, read_record

#: The newest runs of a task that are looked at. Older ones matter only while they are running.
RECENT_RUNS: Final = 10


class WorkReader:
    """Reads what is running. A warm function keeps one instance, with the caches of its readers."""

    def __init__(self, sources: Sources, clock: Callable[[], float]) -> None:
        self._sources = sources
        self._clock = clock
        self._runs = Runs(sources.state_table, sources.executions, clock=clock)
        self._rounds = WatchedRounds(sources.runs, sources.state_table, sources.tickets, sources.sites, clock=clock)
        self._describe = KnownExecutions(sources.executions.describe, clock).describe

    def list_running_runs(self) -> list[RunState]:
        """Return the runs of all tasks that Step Functions lists as running, however old they are."""
        states = []
        for execution in self._sources.executions.list_running():
            # An execution whose input is refused is no run, and ends within seconds.
            with suppress(ValidationError, RequestRefused):
                named = RunInput.model_validate_json(execution.input or "").run_id
                states.append(self._runs.state(named or execution.arn.rpartition(":")[2]))
        return states

    def list_recent_runs(self, task: str | None) -> list[RunRow]:
        """Return the newest runs of one task, or of each. A task's newest run comes before its others."""
        index = self._runs.index
        if task is None:
            run_ids = [run_id for of_task in index.list_newest(RECENT_RUNS).values() for run_id in of_task]
        else:
            run_ids = index.page(task, after=None, limit=RECENT_RUNS).run_ids
        return [row for row in self._runs.find_rows(run_ids) if row.deleted_at is None]

    def read_runs(self, task: str, recent: Sequence[RunRow], listed: Sequence[RunState], *, admin: bool) -> RunFacts:
        """Return a task's runs, from the results of `list_recent_runs` and `list_running_runs`."""
        rows = [row for row in recent if row.task == task]
        training = next((row for row in rows if row.rounds), None)
        # Step Functions lists an execution only some time after its start, so the recent rows are asked, too.
        wanted = [row for row in rows if row.status == "RUNNING" or row is training or row is rows[0]]
        states = {state.row.run_id: state for state in listed if state.row.task == task}
        states |= {row.run_id: self._runs.settled(row) for row in wanted}
        entries = {run_id: self._describe_run(state, admin=admin) for run_id, state in states.items()}
        running = [state.row for state in states.values() if state.status == "RUNNING"]
        running.sort(key=lambda row: row.created_at, reverse=True)
        return RunFacts(
            newest=entries[rows[0].run_id] if rows else None,
            latest_training=None if training is None else entries[training.run_id],
            running=tuple(self._describe_progress(row, entries[row.run_id], admin=admin) for row in running),
        )

    def number_runs(self, run_ids: Sequence[str]) -> tuple[NumberedRun, ...]:
        """Return what the names of those of these runs that exist consist of."""
        return tuple(
            NumberedRun(run_id=one.run_id, number=one.number, caused_by=one.caused_by, started_at=one.created_at)
            for one in self._runs.index.find_places(run_ids).values()
        )

    def _describe_run(self, state: RunState, *, admin: bool) -> RunEntry:
        entry = self._runs.entry(state, self._runs.find_number(state.row), admin=admin)
        # This also removes from the error what a private run must not show.
        return self._rounds.described(entry, measured_rounds(state.row), admin=admin)

    def _describe_progress(self, row: RunRow, entry: RunEntry, *, admin: bool) -> Work:
        waiting = self._find_waiting(row)
        if waiting is not None and not admin:
            waiting = waiting.model_copy(update={"sites": ()})
        return Work(
            kind="run",
            id=row.run_id,
            name=words.name_run(entry),
            started_at=entry.started_at,
            sentence=words.describe_progress(entry, waiting),
            waiting=waiting,
            run=entry,
        )

    def _find_waiting(self, row: RunRow) -> Waiting | None:
        """Return what the round in progress waits for. Unlike `WatchedRounds.live`, this reads no row of a client."""
        sources = self._sources
        number = row.rounds_done + 1
        record = find_record(sources.runs, keys.run_record(row.run_id), RunRecord)
        if record is None or sources.runs.find(keys.sealed_round(row.run_id, number)) is not None:
            return None
        return waiting_of(record, number, sources.tickets, sources.sites, self._clock())

    def list_trainings(self) -> list[tuple[str, Work]]:
        """Return the central trainings in progress, each with its task."""
        found = []
        for record in self._list_unfinished_trainings():
            if settled_training(self._sources.runs, self._describe, record)[0] != "RUNNING":
                continue
            work = Work(
                kind="training",
                id=record.training_id,
                name="A central training",
                started_at=record.created_at,
                sentence="It trains centrally, on the imported data.",
            )
            found.append((record.task, work))
        return found

    def _list_unfinished_trainings(self) -> Iterator[TrainingRecord]:
        """Yield the records of the trainings without an outcome, which one listing shows."""
        stored = set(self._sources.runs.keys(keys.TRAININGS_PREFIX))
        for training_id in sorted({key.split("/")[1] for key in stored}):
            key = keys.training_file(training_id, keys.TRAINING_FILE)
            if key in stored and keys.training_file(training_id, keys.OUTCOME_FILE) not in stored:
                yield read_record(self._sources.runs, key, TrainingRecord)

    def list_promotions(self) -> list[tuple[str, Work]]:
        """Return the promotions in progress that the API has started, each with its task."""
        machine = self._sources.promotions
        found = []
        for execution in () if machine is None else machine.list_running():
            if execution.status != "RUNNING":  # it has ended since it was listed
                continue
            promotion = VersionPromotion.model_validate_json(execution.input or "")
            work = Work(
                kind="promotion",
                id=promotion.id,
                name=f"The promotion of version {promotion.version}",
                started_at=execution.started_at,
                sentence="It waits for the endpoint to load and test the version.",
                version=promotion.version,
            )
            found.append((promotion.task, work))
        return found
