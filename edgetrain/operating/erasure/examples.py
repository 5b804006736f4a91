"""Erase a client's examples from all data sets of a task.

Data sets are immutable. So each one that has the client is "retired", and gets a successor without it
(`successors.py`). Only then are the objects deleted. Each step can be repeated, and a new run can start after any of
them.

An *index* is the record that describes a data set. *Common files* have examples or annotations of several clients, such
as the test set and a detector's COCO files. An example's *side* is whether it was used for training or for testing,
which a task remembers so that later imports keep it.
"""

import json
import re
from collections.abc import Iterable, Sequence

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.contracts import DataIndex
from edgetrain.contracts.single_examples import drop_examples
from edgetrain.importing.task_data import make_current
from edgetrain.inputs.tables.columns import describe_unmarked_gaps
from edgetrain.notes import has_code
from edgetrain.operating.erasure.successors import has_client, store_successor
from edgetrain.server.state.current_task import find_index, replace_index
from edgetrain.storage.base import ObjectStore, read_record, read_recoverable


def read_indexes(data: ObjectStore, task: str) -> list[DataIndex]:
    """Return the indexes of all data sets of a task."""
    index_keys = (key for key in data.keys(keys.datasets_prefix(task)) if key.endswith(f"/{keys.INDEX_FILE}"))
    return [read_record(data, key, DataIndex) for key in index_keys]


def list_recoverable_datasets(data: ObjectStore, task: str) -> list[str]:
    """Return the ids of the data sets whose index was deleted, but could still be recovered."""
    stored = {one.key for one in data.versions(keys.datasets_prefix(task)) if one.size}
    deleted = stored.difference(data.keys(keys.datasets_prefix(task)))
    return sorted(key.split("/")[-2] for key in deleted if key.endswith(f"/{keys.INDEX_FILE}"))


def own_keys(data: ObjectStore, task: str, client: str) -> list[str]:
    """Return the keys of the client's examples and of their sides, also recoverable ones and of interrupted imports."""
    return sorted({one.key for one in data.versions(keys.datasets_prefix(task)) if _parse_owner(one.key) == client})


def retire_datasets(federation: Federation, indexes: Sequence[DataIndex], client: str) -> list[str]:
    """Replace each data set that has the client by its successor, and return the ids of all that it is erased from.

    The replaced index stays for the reports of earlier runs. It loses its counts of labels, because their difference
    from the successor's would be the client's.
    """
    data = federation.data
    retired = []
    current = find_index(data, indexes[0].task) if indexes else None
    for index in indexes:
        if client not in index.erased:
            if not has_client(data, index, client):
                continue
            # A data set that was retired earlier gets no new successor.
            successor = None if index.is_retired else store_successor(federation, index, client)
            if current is not None and current.dataset_id == index.dataset_id:
                # No client or no test example is left, so the task has no current data any longer.
                if successor is None:
                    data.delete(list(data.versions(keys.dataset_pointer(index.task))))
                else:
                    make_current(data, successor)
            changes = {"erased": (*index.erased, client), "examples_per_label": ()}
            # A name in `erased` marks the index as retired. `drop_examples` clears the fields that describe single
            # examples.
            replace_index(data, drop_examples(index).model_copy(update=changes))
        retired.append(index.dataset_id)
    return retired


def delete_notes(data: ObjectStore, task: str, client: str) -> None:
    """Remove the notes of each import that had the client or names it, because they quote cells and file names.

    The bucket's earlier versions of all indexes are deleted, too, also those of an index that was deleted itself.
    """
    for index in read_indexes(data, task):
        # The clients that were erased from it, or from its predecessors, and every word of its notes.
        named = {*index.erased, *index.source.get("erased", ()), *re.findall(r"[\w-]+", " ".join(index.notes))}
        # One note is kept, in words that name no column: that empty cells were filled, and cannot be told from values.
        # A comparison of versions on this test set learns that only from the notes.
        has_unmarked_gaps = any(has_code(note, "unmarked_gaps") for note in index.read_notes())
        kept = (describe_unmarked_gaps("Some gaps"),) if has_unmarked_gaps else ()
        if index.notes != kept and client in named:
            replace_index(data, index.with_notes(kept))
    stored = data.versions(keys.datasets_prefix(task))
    data.delete([one for one in stored if one.key.endswith(f"/{keys.INDEX_FILE}") and not one.is_latest])


def delete_examples(data: ObjectStore, task: str, client: str) -> int:
    """Delete the client's objects, and the common files and images that only retired data sets have.

    Returns the number of deleted keys, without the summary of sides.
    """
    indexes = read_indexes(data, task)
    stored = list(data.versions(keys.datasets_prefix(task)))
    used = {key for index in indexes if not index.is_retired for key in index.file_keys}
    unused = {version.key for version in stored if keys.COMMON_DATA.fullmatch(version.key)} - used
    images = list_images(data, task, unused)
    # Data sets share their images, so those that a remaining COCO file names have to stay.
    if images:
        images -= list_images(data, task, used)
    client_keys = {version.key for version in stored if _parse_owner(version.key) == client}
    # The summary of sides has the client's examples, too. The next import makes it again from what is left.
    for doomed in (
        images,
        unused,
        client_keys,
        {keys.known_sides(task)},
    ):  # images first, because only COCO files name them
        data.delete([version for version in stored if version.key in doomed])
    return len((images | unused | client_keys) & {version.key for version in stored})


def _parse_owner(key: str) -> str | None:
    """Return the client whose examples or sides have this key, or None for any other object."""
    found = keys.CLIENT_DATA.fullmatch(key)
    return None if found is None else found["client"]


def list_images(data: ObjectStore, task: str, files: Iterable[str]) -> set[str]:
    """Return the keys of the images that the COCO files among these name, even if those were deleted by mistake."""
    stored = (read_recoverable(data, data.versions(key)).get(key) for key in files if key.endswith(".json"))
    documents = map(json.loads, filter(None, stored))
    return {keys.images_prefix(task) + image["file_name"] for coco in documents for image in coco["images"]}
