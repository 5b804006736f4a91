"""`GET /trainings`: list the central trainings in pages, newest first. Only administrators may.

A central training is one execution of a state machine. Its *record* is written at its start, its *scores* when its
model has been measured, and its *outcome* at its end. `fresh` makes a response with status 200 that must not be cached.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial

from edgetrain import keys, limits
from edgetrain.contracts import ScoredModel, TrainingRecord
from edgetrain.models.evaluation.verdicts import judge_training
from edgetrain.server.api.callers import check_admin
from edgetrain.server.api.http import Request, Response, fresh, page_after, read_query
from edgetrain.server.api.queries import TrainingsQuery
from edgetrain.server.api.runs.messages import RunResult
from edgetrain.server.api.runs.status import KnownExecutions
from edgetrain.server.api.runs.watched_rounds import AT_ONCE, shown_of
from edgetrain.server.api.trainings.messages import TrainingEntry, TrainingList
from edgetrain.server.state.central.trainings import find_deletion_time, settled_training, training_ids
from edgetrain.storage.base import ObjectStore, find_record, read_record
from edgetrain.storage.executions import Execution


class Trainings:
    """The central trainings of a deployment. Their records never change, so each is read once.

    `runs` is the bucket with their records. `describe` returns the execution with an ARN, or None if it is unknown.
    """

    def __init__(self, runs: ObjectStore, describe: Callable[[str], Execution | None]) -> None:
        self._runs = runs
        self._record = cache(self._read)
        # This caches the answers for a while, so that callers who poll do not exhaust the quota of Step Functions.
        self._describe = KnownExecutions(describe).describe

    def list_records(self) -> list[TrainingRecord]:
        """Return all records, newest first."""
        with ThreadPoolExecutor(AT_ONCE) as pool:
            records = list(pool.map(self._record, training_ids(self._runs)))
        return sorted(records, key=lambda record: (record.created_at, record.training_id), reverse=True)

    def entry(self, record: TrainingRecord, numbers: Mapping[str, int], *, has_history: bool) -> TrainingEntry:
        """Return a training with its score and its outcome, as far as it has them.

        `numbers` has each training's number within its task. `has_history` adds the metrics of each epoch.
        """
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
            number=numbers[record.training_id],
            status=status,
            started_at=record.created_at,
            deleted_at=find_deletion_time(self._runs, record.training_id),
            version=None if outcome is None else outcome.version,
            why=None if outcome is None else outcome.why,
            # The id has a separate field, and `release_terms` are set by a schedule, not by the user.
            input=record.input.model_dump(mode="json", exclude={"training_id", "release_terms"}),
            result=RunResult(shown=shown, value=metrics[shown.name]) if shown.name in metrics else None,
            live_value=live.get(shown.name),
            verdict=None if scored is None else judge_training(scored),
            history=scored.history if scored is not None and has_history else (),
        )

    def _read(self, training_id: str) -> TrainingRecord:
        return read_record(self._runs, keys.training_file(training_id, keys.TRAINING_FILE), TrainingRecord)


def list_trainings(trainings: Trainings, request: Request) -> Response:
    """Return one page, or with `id` one training and the metrics of its epochs.

    Raises:
        RequestRefused: the caller is not an administrator, or a parameter is wrong.
    """
    check_admin(request)
    query = read_query(request, TrainingsQuery)
    records = trainings.list_records()
    selected = {
        record.training_id: record
        for record in records
        if query.id in (None, record.training_id) and query.task in (None, record.task)
    }
    # `query.next` is the last id of the previous page, and `following` is that value for the next request.
    page, following = page_after(selected, query.next, limits.RUNS_PAGE)
    describe = partial(trainings.entry, numbers=_number_trainings(records), has_history=query.id is not None)
    with ThreadPoolExecutor(AT_ONCE) as pool:
        entries = tuple(pool.map(describe, page))
    return fresh(TrainingList(trainings=entries, next=following))


def _number_trainings(newest_first: Sequence[TrainingRecord]) -> dict[str, int]:
    """Return each training's number within its task. Pruning keeps the records, so it changes no number."""
    numbers: dict[str, int] = {}
    counts = Counter[str]()
    for record in reversed(newest_first):
        counts[record.task] += 1
        numbers[record.training_id] = counts[record.task]
    return numbers
