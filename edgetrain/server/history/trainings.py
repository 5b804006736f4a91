"""Read the central trainings, for the API, the commands and Python.

A central training is one execution of a state machine. Its *record* is written at its start, its *scores* when its
model has been measured, and its *outcome* at its end.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from functools import cache, partial
from typing import Final, NamedTuple

from edgetrain import keys
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import ScoredModel, TrainingRecord
from edgetrain.contracts.listed.results import RunResult, shown_of
from edgetrain.contracts.listed.trainings import TrainingEntry
from edgetrain.models.evaluation.verdicts import judge_training
from edgetrain.server.state.central.trainings import find_deletion_time, settled_training, training_ids
from edgetrain.storage.base import ObjectStore, find_record, read_record
from edgetrain.storage.executions import Execution

#: Number of trainings that are read concurrently.
AT_ONCE: Final = 4


class NumberedTraining(NamedTuple):
    """A training's record, and its number within its task. Pruning keeps the records, so it changes no number."""

    record: TrainingRecord
    number: int


class TrainingHistory:
    """The central trainings of a deployment. Their records never change, so each is read once.

    `runs` is the bucket with their records. `describe` returns the execution with an ARN, or None if it is unknown.
    """

    def __init__(self, runs: ObjectStore, describe: Callable[[str], Execution | None]) -> None:
        self._runs = runs
        self._record = cache(self._read)
        self._describe = describe

    def list_numbered(self) -> list[NumberedTraining]:
        """Return all trainings, newest first."""
        records = map_at_once(self._record, training_ids(self._runs), AT_ONCE)
        counts = Counter[str]()
        numbered = []
        for record in sorted(records, key=lambda record: (record.created_at, record.training_id)):
            counts[record.task] += 1
            numbered.append(NumberedTraining(record, counts[record.task]))
        return numbered[::-1]

    def entries(self, trainings: Iterable[NumberedTraining], *, has_history: bool = False) -> tuple[TrainingEntry, ...]:
        """Return these trainings with their scores and outcomes. `has_history` adds the metrics of each epoch."""
        return tuple(map_at_once(partial(self._entry, has_history=has_history), trainings, AT_ONCE))

    def _entry(self, training: NumberedTraining, *, has_history: bool) -> TrainingEntry:
        record = training.record
        # An aborted execution cannot write an outcome, so without one the status comes from the execution.
        status, outcome = settled_training(self._runs, self._describe, record)
        scored = find_record(self._runs, keys.training_file(record.training_id, keys.SCORED_FILE), ScoredModel)
        metrics = {} if scored is None else scored.metrics
        # `live` has the metrics of the version that was live when the model was scored. `shown` describes the main
        # metric.
        live = {} if scored is None or scored.live_metrics is None else scored.live_metrics
        shown = shown_of(metrics)
        return TrainingEntry(
            training_id=record.training_id,
            task=record.task,
            number=training.number,
            status=status,
            started_at=record.created_at,
            deleted_at=find_deletion_time(self._runs, record.training_id),
            version=None if outcome is None else outcome.version,
            why=None if outcome is None else outcome.why,
            error=None if outcome is None else outcome.error,
            # The id has a separate field, and `release_terms` are set by a schedule, not by the user.
            input=record.input.model_dump(mode="json", exclude={"training_id", "release_terms"}),
            result=RunResult(shown=shown, value=metrics[shown.name]) if shown.name in metrics else None,
            live_value=live.get(shown.name),
            verdict=None if scored is None else judge_training(scored),
            history=scored.history if scored is not None and has_history else (),
        )

    def _read(self, training_id: str) -> TrainingRecord:
        return read_record(self._runs, keys.training_file(training_id, keys.TRAINING_FILE), TrainingRecord)
