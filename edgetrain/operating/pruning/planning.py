"""Decide what pruning deletes and what it keeps in one task, and find the objects to delete. Nothing here writes.

Each run, training, version and data set is an `Item`, and an item stays if it gets a reason (`why`). Reasons spread in
this order: versions that are in use stay; then what the user has not selected; then what the remaining runs and
trainings need; and last what the personal models of the remaining versions are made from.

`prune.py` makes a `TaskPlan` to show the user what would go, and new ones before it deletes.

- `Federation` has a deployment's state table and its three buckets: `data`, `runs` and `models`.
- The `Selection` is what the user wants to delete. Its `apply` gives a reason to all other items.
- An item is *marked* once its deletion has begun, and *whole* while it still has all its files. A marked item can only
  be kept if it is a whole version or data set.
- An *evaluation* is a run without rounds, which only measures a version. A *training* is a central training.
- A version's manifest lists its files, and its `lineage` names the run or training that made it.
- A *personal* or *own* model is one that is adapted to a single client.
- `store.versions(prefix)` lists S3's versions of objects (`StoredVersion`), which are not the versions of a model.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import datetime
from functools import cached_property
from typing import NamedTuple

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.cloud.registry import list_models
from edgetrain.contracts import RunRecord, TrainingRecord
from edgetrain.contracts.evaluations import EVALUATION_ROUND
from edgetrain.importing.stored_sides import find_dataset
from edgetrain.notes import has_code
from edgetrain.operating.pruning.datasets import StoredDatasets
from edgetrain.operating.pruning.selection import Item, Selection
from edgetrain.server.state.central.trainings import find_deletion_time, settled_training, training_ids
from edgetrain.server.state.run_history import settled
from edgetrain.storage.base import ObjectStore, StoredVersion, find_record, read_record

#: Gets a task and its version numbers, and yields those that endpoints or devices need, each with the reason.
ListReleased = Callable[[str, Sequence[int]], Iterable[tuple[int | None, str]]]


class _Work(NamedTuple):
    """A run, an evaluation or a central training, with the stored record of its input, and its current status.

    The `record` is None for a run that is marked, or whose record is not stored.
    """

    item: Item
    record: RunRecord | TrainingRecord | None
    status: str


class TaskPlan:
    """The `items` of a task as they are stored now, each with its reason to stay, if it has one."""

    def __init__(self, federation: Federation, task: str, selection: Selection, list_released: ListReleased) -> None:
        self._federation = federation
        self._task = task
        self._named_runs = selection.runs
        # The state table's rows of the task's runs, by id.
        self.rows = {row.run_id: row for row in federation.state_table.runs() if row.task == task}
        works = [*self._list_runs(), *self._list_trainings()]
        self._manifests = {str(one.version): one for one in list_models(federation, task, with_deleted=True)}
        self._model_keys = set(federation.models.keys(keys.models_prefix(task)))
        self._datasets = StoredDatasets(federation.data, task, selection.now)
        versions = [*self._list_versions()]
        self.items = [*(work.item for work in works), *versions, *self._datasets.items]
        self._by_name: dict[tuple[str, str], Item] = {(item.kind, item.id): item for item in self.items}

        # A version whose deletion has removed some files cannot be kept, so it must not count as the newest.
        self._keep_released([item for item in versions if self.is_whole(item) or not item.is_marked], list_released)
        selection.apply(self.items)
        for work in works:
            self._keep_inputs(work, versions)
        runs = {work.item.id: work.record for work in works if isinstance(work.record, RunRecord)}
        for item in versions:
            if item.why is not None and (run := runs.get(self._manifests[item.id].lineage.run_id or "")):
                self._keep_own_models(item, run)

    def is_whole(self, item: Item) -> bool:
        """Return whether an item is a version or a data set that has all its files, so that its mark can be removed."""
        if item.kind == "version":
            return all(file.key in self._model_keys for file in self._manifests[item.id].files)
        return item.kind == "dataset" and self._datasets.is_whole(item.id)

    def find_objects(self, item: Item) -> list[tuple[ObjectStore, list[StoredVersion]]]:
        """Return the objects to delete with an item, as groups of one bucket each, in the order of their deletion."""
        data = self._federation.data
        runs = self._federation.runs
        models = self._federation.models
        if item.kind == "dataset":
            return [(data, versions) for versions in self._dataset_objects[item.id]]
        if item.kind == "version":
            # An empty name gives the prefix of all the version's files. Its records stay, so that it is still listed.
            stored = models.versions(keys.model_file(item.task, int(item.id), ""))
            return [(models, [one for one in stored if not keys.is_version_record(one.key)])]
        if item.kind == "training":
            report = runs.versions(keys.training_file(item.id, keys.TRAINING_REPORT_FILE))
            return [(runs, [*report]), (models, [*models.versions(keys.job_prefix(item.id))])]
        # A run or an evaluation loses its weights, tallies, secrets and reports (`RUN_CONTENT`), but keeps its records.
        content = [one for one in runs.versions(keys.run_prefix(item.id)) if keys.RUN_CONTENT.fullmatch(one.key)]
        if item.kind == "evaluation" and runs.find(keys.reported_round(item.id, EVALUATION_ROUND)) is None:
            # Without a result, only its tallies tell `privacy show` that clients were measured.
            content = [one for one in content if not one.key.startswith(keys.rounds_prefix(item.id))]
        return [(runs, [*content, *runs.versions(keys.run_uploads(item.id))]), (data, self._states.get(item.id, []))]

    @cached_property
    def _dataset_objects(self) -> dict[str, list[list[StoredVersion]]]:
        """Return the groups of objects to delete with each data set, by its id."""
        return self._datasets.assign_objects()

    @cached_property
    def _states(self) -> dict[str, list[StoredVersion]]:
        """Return, by run, the objects in which clients keep their state between rounds."""
        by_run = defaultdict(list)
        for version in self._federation.data.versions(keys.STATES_PREFIX):
            if (state := keys.CLIENT_STATE.match(version.key)) and state["run"] in self.rows:
                by_run[state["run"]].append(version)
        return by_run

    def _keep(self, kind: str, name: object, why: str) -> None:
        """Give an item a reason to stay, unless it has one, or its deletion has already removed some of its files."""
        # Callers may pass None as the `name`, as for a run without a base version. No item has that name.
        item = self._by_name.get((kind, str(name)))
        if item is None:
            return
        # That the user has not confirmed an item's deletion is the weakest reason to keep it, so any other replaces it.
        has_reason = item.why is not None and not has_code(item.why, "deletion_unconfirmed")
        if not has_reason and (not item.is_marked or self.is_whole(item)):
            item.why = why

    def _keep_released(self, versions: Sequence[Item], list_released: ListReleased) -> None:
        """Keep the versions that are in use, and their runs, by which they can be verified.

        Pretrained versions and the newest one stay, too, because commands take them by default.
        """
        numbers = [int(item.id) for item in versions]
        for number, why in list_released(self._task, numbers):
            self._keep("version", number, why)
        for item in versions:
            lineage = self._manifests[item.id].lineage
            # A run that the user has named may go even if its version is in use.
            if item.why is not None and lineage.run_id not in self._named_runs:
                self._keep("run", lineage.run_id, f"made version {item.id}, which is in use")
            # A pretrained model has this entry, for the package or repository from which it comes.
            if lineage.source is not None:
                self._keep("version", item.id, "pretrained")
        self._keep("version", max(numbers, default=None), "the newest")

    def _keep_own_models(self, version: Item, run: RunRecord) -> None:
        """Keep what a version's personal models are made from: the clients' states in its run, or their examples."""
        if run.client.is_personal:
            self._keep("run", run.run_id, f"has the clients' own models of version {version.id}")
        # Such models are made from the imported examples of the clients that run as functions.
        if run.input.personal and run.input.functions:
            index = find_dataset(self._federation.data, self._task, run.dataset_id)  # an erasure may have replaced it
            self._keep("dataset", index and index.dataset_id, f"the personal models of version {version.id} need it")

    def _keep_inputs(self, work: _Work, versions: Sequence[Item]) -> None:
        """Keep the data set, the base version and the results of a run or training that is not finished.

        That is one in progress, or a run that stays and has not succeeded, because that can be resumed.
        """
        item = work.item
        is_running = work.status == "RUNNING"
        is_resumable = item.why is not None and item.kind != "training" and work.status != "SUCCEEDED"
        if work.record is not None and (is_running or is_resumable):
            why = f"{item.kind} {item.id} " + ("uses it" if is_running else "needs it to resume")
            self._keep("dataset", work.record.dataset_id, why)
            self._keep("version", work.record.input.base_version, why)
            for version in versions:  # it may still promote its result
                lineage = self._manifests[version.id].lineage
                if item.id == (lineage.training_id if item.kind == "training" else lineage.run_id):
                    self._keep("version", version.id, why)

    def _list_versions(self) -> Iterator[Item]:
        """Yield an item for each of the task's versions, including the deleted ones."""
        for name, manifest in self._manifests.items():
            is_marked = keys.model_file(self._task, manifest.version, keys.DELETED_FILE) in self._model_keys
            yield Item(self._task, "version", name, datetime.fromisoformat(manifest.created_at), is_marked)

    def _list_runs(self) -> Iterator[_Work]:
        """Yield the task's runs and evaluations. One in progress already has its reason to stay."""
        federation = self._federation
        for run_id, row in self.rows.items():
            created_at = datetime.fromisoformat(row.created_at)
            item = Item(row.task, "run" if row.rounds else "evaluation", run_id, created_at, bool(row.deleted_at))
            if item.is_marked:
                yield _Work(item, None, "DELETED")
                continue
            # An aborted execution cannot update its row, so `settled` asks Step Functions for the true status.
            status = settled(federation.state_table, federation.executions.describe, row).status
            item.why = "in progress" if status == "RUNNING" else None
            yield _Work(item, find_record(federation.runs, keys.run_record(run_id), RunRecord), status)

    def _list_trainings(self) -> Iterator[_Work]:
        """Yield the task's central trainings. One in progress already has its reason to stay."""
        runs = self._federation.runs
        for name in training_ids(runs):
            record = read_record(runs, keys.training_file(name, keys.TRAINING_FILE), TrainingRecord)
            if record.task == self._task:
                status, _ = settled_training(runs, self._federation.executions.describe, record)
                is_marked = find_deletion_time(runs, name) is not None
                created_at = datetime.fromisoformat(record.created_at)
                why = "in progress" if status == "RUNNING" else None
                yield _Work(Item(record.task, "training", name, created_at, is_marked, why), record, status)
