"""Delete old runs, trainings, versions and data sets, for `Deployment.prune`.

Something may start to use an item while it is being deleted, so pruning has four steps:

1. Plan, and show the user a preview to confirm.

2. Mark the confirmed versions and data sets as deleted, so that nothing starts to use them.

3. Wait briefly, and plan again. What has come into use meanwhile stays, and loses its mark.

4. Delete the objects. The marks stay, so the next call completes an interrupted one.

A `TaskPlan` lists a task's items. An item's `why` is the reason for which it stays, or None. It `goes` if it has no
such reason and something of it is left to delete, and its `name` is its task, kind and id. A *stray file* is a file in
a task's uploaded sources that the task's code does not name.
"""

import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from typing import Final

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.contracts import RunRow
from edgetrain.contracts.deletions import DeletionMark
from edgetrain.documents.pruning import PrunedItem, PruneDocument
from edgetrain.errors import UsageError
from edgetrain.ids import is_id
from edgetrain.migrations.deployment.stray_files import StrayFile, list_stray_files, remove_stray_files
from edgetrain.operating.pruning.datasets import mark_dataset
from edgetrain.operating.pruning.planning import ListReleased, TaskPlan
from edgetrain.operating.pruning.selection import STRAY_FILES, Item, Selection
from edgetrain.storage.base import ObjectStore, StoredVersion, write_record

#: The time in which a promotion, a roll-out or a start that has just found no mark completes its write.
SETTLING_SECONDS: Final = 3
#: The kinds that others can start to use.
INPUTS: Final = ("version", "dataset")


def prune(
    federation: Federation,
    task: str | None,
    selection: Selection,
    list_released: ListReleased,
    confirm: Callable[[PruneDocument], bool],
    sleep: Callable[[float], None] = time.sleep,
) -> PruneDocument:
    """Prune a task, or all, if `confirm` accepts the preview; otherwise return that.

    `list_released` yields those of a task's versions that endpoints or devices need, each with the reason.
    """
    tasks = _list_tasks(federation, task, selection)
    if STRAY_FILES in selection.only:
        return _prune_stray_files(federation.models, tasks, selection, confirm)
    planned: list[Item] = []
    for name in tasks:
        plan = TaskPlan(federation, name, selection, list_released)
        for item in plan.items:
            if item.why is None:
                _count(item, [one for _, versions in plan.find_objects(item) for one in versions])
        planned += plan.items
    if not confirm(preview := _build_document(planned, selection, is_done=False)):
        return preview
    selection = replace(selection, confirmed={item.name for item in planned if item.goes})
    done = list[Item]()
    for name in tasks:
        done += _prune_task(federation, name, selection, list_released, sleep)
    return _build_document(done, selection, is_done=True)


def _prune_stray_files(
    models: ObjectStore, tasks: Sequence[str], selection: Selection, confirm: Callable[[PruneDocument], bool]
) -> PruneDocument:
    """Remove the stray files from the tasks' archives, if `confirm` accepts the preview.

    Nothing uses them, so they need no mark.
    """
    planned = [item for task in tasks for item in _merge_copies(task, list_stray_files(models, task))]
    if not confirm(preview := _build_document(planned, selection, is_done=False)):
        return preview
    done: list[Item] = []
    for task in tasks:
        if paths := {item.id for item in planned if item.task == task}:
            done += _merge_copies(task, remove_stray_files(models, task, paths))
    return _build_document(done, selection, is_done=True)


def _merge_copies(task: str, copies: Iterable[StrayFile]) -> list[Item]:
    """Return an item for each path, with the time of its first upload and the size of all its copies."""
    items: dict[str, Item] = {}
    for copy in sorted(copies, key=lambda copy: copy.stored_at):
        stored_at = datetime.fromtimestamp(copy.stored_at, UTC)
        item = items.setdefault(copy.path, Item(task, "stray-file", copy.path, stored_at, is_marked=False))
        item.bytes += copy.size
    return [*items.values()]


def _list_tasks(federation: Federation, task: str | None, selection: Selection) -> list[str]:
    """Return the tasks of the named runs, or else the given task, or else all.

    Raises:
        UsageError: a named run does not exist, or belongs to another task.
    """
    if selection.runs:
        known = {row.run_id: row.task for row in federation.state_table.runs() if task in (None, row.task)}
        for run_id in selection.runs:
            if run_id not in known:
                owner = "the deployment" if task is None else f"task {task!r}"
                raise UsageError(f"{owner} has no run {run_id!r}: expected one that `edgetrain runs list` shows")
        return sorted({known[run_id] for run_id in selection.runs})
    if task is not None:
        return [task]
    stored = (key for prefix in (keys.PROGRAMS_PREFIX, keys.models_prefix()) for key in federation.models.keys(prefix))
    # Under both prefixes, the second part of a key is the task.
    return sorted(filter(is_id, {key.split("/")[1] for key in stored}))


def _prune_task(
    federation: Federation, task: str, selection: Selection, list_released: ListReleased, sleep: Callable[[float], None]
) -> list[Item]:
    """Delete the confirmed items that are still unused, and return these and the ones that stay."""
    plan = TaskPlan(federation, task, selection, list_released)  # the confirmation may have taken long
    going = [item for item in plan.items if item.why is None and item.name in (selection.confirmed or ())]
    confirmed = {item.name for item in going}
    deleted_at = selection.now.isoformat(timespec="milliseconds")
    if inputs := [item for item in going if item.kind in INPUTS]:
        for item in inputs:
            _mark_input(federation, item, deleted_at)
        sleep(SETTLING_SECONDS)
        plan = TaskPlan(federation, task, replace(selection, confirmed=confirmed), list_released)
    for item in reversed(plan.items):  # data sets first, because an import can start to use their objects
        # It has come into use, and still has all its files, so its mark is removed.
        if item.why is not None and item.is_marked and plan.is_whole(item):
            _mark_input(federation, item, None)
        if item.why is not None or item.name not in confirmed:
            continue
        # Versions and data sets were marked above. A training or a run is marked just before its objects are deleted.
        if item.kind == "training":
            mark = DeletionMark(deleted_at=deleted_at)
            write_record(federation.runs, keys.training_file(item.id, keys.DELETED_FILE), mark)
        elif item.kind not in INPUTS and not _mark_run(federation, plan.rows[item.id], deleted_at):
            item.why = "resumed meanwhile"
            continue
        for store, versions in plan.find_objects(item):
            store.delete(versions)
            _count(item, versions)
    # Without its mark, a confirmed item `goes`, and so is reported as deleted even if no object of it was left.
    return [replace(item, is_marked=False) for item in plan.items if item.why is not None or item.name in confirmed]


def _mark_input(federation: Federation, item: Item, deleted_at: str | None) -> None:
    """Mark a version or a data set as deleted. None removes the mark."""
    if item.kind == "dataset":
        mark_dataset(federation.data, item.task, item.id, deleted_at)
        return
    key = keys.model_file(item.task, int(item.id), keys.DELETED_FILE)
    if deleted_at is None:
        federation.models.delete([*federation.models.versions(key)])
    else:
        write_record(federation.models, key, DeletionMark(deleted_at=deleted_at))


def _mark_run(federation: Federation, seen: RunRow, deleted_at: str) -> bool:
    """Mark a run as deleted unless another execution has taken it over, and return whether it is marked."""

    def mark(row: RunRow) -> RunRow:
        is_same = row.execution_arn == seen.execution_arn
        return row.model_copy(update={"deleted_at": row.deleted_at or deleted_at}) if is_same else row

    return federation.state_table.change_run(seen.run_id, mark).deleted_at is not None


def _count(item: Item, versions: Sequence[StoredVersion]) -> None:
    item.objects += len(versions)
    item.bytes += sum(version.size for version in versions)


def _build_document(items: Iterable[Item], selection: Selection, *, is_done: bool) -> PruneDocument:
    if selection.runs:
        # Only the runs that the user has named are reported.
        items = filter(selection.names, items)
    listed = [
        PrunedItem(
            task=item.task,
            kind=item.kind,
            id=item.id,
            created_at=item.created_at.isoformat(timespec="seconds"),
            bytes=item.bytes,
            why=item.why,
        )
        for item in sorted(items, key=lambda item: (item.task, item.kind, item.created_at))
        if item.goes or item.why is not None
    ]
    return PruneDocument(
        is_done=is_done,
        deleted=tuple(item for item in listed if item.why is None),
        kept=tuple(item for item in listed if item.why is not None),
        bytes=sum(item.bytes for item in listed),
    )
