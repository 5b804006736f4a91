"""Decide which of a task's stored data sets have to stay, and find the objects of the others.

Each import stores a data set: an index, and the files that it names. Data sets can share files and images, so an object
stays as long as any data set that names it.

An `Item` is something that pruning may delete. Its `why` is the reason for which it has to stay, or None. An *erasure*
removes one client's examples, and replaces the data set with a *successor* that lacks them. The old index then lists
the client in `erased`, and the successor's lists it in `source`. A deleted data set keeps its index, with the *mark*
`deleted_at`. An example's *side* is the part that it belongs to: training, validation or test.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from datetime import UTC, datetime, timedelta
from typing import Final

from edgetrain import keys
from edgetrain.contracts import DataIndex
from edgetrain.importing.stored_sides import find_dataset, store_sides
from edgetrain.operating.erasure.examples import list_images, read_indexes
from edgetrain.operating.pruning.selection import Item
from edgetrain.server.state.current_task import find_index, replace_index
from edgetrain.storage.base import ObjectStore, StoredVersion, find_record, read_record

#: An import without an index counts as interrupted when its newest object is this old.
MAX_IMPORT_PAUSE: Final = timedelta(days=1)


class StoredDatasets:
    """A listing of a task's data sets, with one of the `items` for each.

    A data set that an erasure has replaced is deleted together with its successor.
    """

    def __init__(self, data: ObjectStore, task: str, now: datetime) -> None:
        self._data = data
        self._task = task
        self._now = now
        # `_versions` has the S3 versions of each key, and `_own` the keys of the content in each data set's own folder.
        # The data set's id is the third part of such a key.
        self._versions: dict[str, list[StoredVersion]] = defaultdict(list)
        self._own: dict[str, set[str]] = defaultdict(set)
        for version in data.versions(keys.datasets_prefix(task)):
            self._versions[version.key].append(version)
            if keys.DATASET_CONTENT.fullmatch(version.key):
                self._own[version.key.split("/")[2]].add(version.key)
        indexes = {index.dataset_id: index for index in read_indexes(data, task)}
        self._indexes = {
            name: index
            for name, index in indexes.items()
            # For a data set that an erasure has replaced, `find_dataset` returns the successor. The replaced one gets
            # no item.
            if not index.erased or find_dataset(data, task, name) == index
        }
        # The argument has the data sets with content but no index, whose imports are in progress or were interrupted.
        self.items = [*self._list_items(sorted(self._own.keys() - indexes.keys()))]

    def is_whole(self, dataset_id: str) -> bool:
        """Return whether a data set has an index, and all the files that this names."""
        return dataset_id in self._indexes and all(key in self._versions for key in self._indexes[dataset_id].file_keys)

    def assign_objects(self) -> dict[str, list[list[StoredVersion]]]:
        """Return the images and the files to delete for each item that has no reason to stay.

        A shared object is listed once.

        The result maps a data set's id to two lists of S3 versions: those of its images, and those of its files.
        """
        to_delete = [item.id for item in self.items if item.why is None]
        # `taken` has the keys that must not be listed: those of data sets that stay, and then those that are assigned.
        # If nothing is deleted, the images of the others are not looked up.
        taken = {key for item in self.items if item.why is not None for key in self._list_files(item.id)}
        taken |= list_images(self._data, self._task, taken if to_delete else ())
        assigned = {}
        for name in to_delete:
            files = {key for key in self._list_files(name) if key in self._versions} - taken
            images = list_images(self._data, self._task, files) - taken
            taken |= files | images
            assigned[name] = [[one for key in part for one in self._versions.get(key, ())] for part in (images, files)]
        return assigned

    def _list_files(self, dataset_id: str) -> set[str]:
        """Return the keys in a data set's own folder, and those that its index names, which may be in other folders."""
        index = self._indexes.get(dataset_id)
        return {*self._own.get(dataset_id, ()), *(() if index is None else index.file_keys)}

    def _find_newest(self, wanted: Collection[str]) -> datetime:
        """Return when the newest of these objects was stored, or the year 1970 if none exists."""
        times = (version.stored_at for key in wanted for version in self._versions.get(key, ()))
        return datetime.fromtimestamp(max(times, default=0), UTC)

    def _is_being_imported(self, dataset_id: str) -> bool:
        index = self._indexes.get(dataset_id)
        newest = self._find_newest(self._own.get(dataset_id, ()))
        # An import writes its index last. Files that are newer than a deletion's mark show that the same data are being
        # imported again.
        is_open = index is None or (index.deleted_at is not None and newest > datetime.fromisoformat(index.deleted_at))
        return is_open and self._now - newest < MAX_IMPORT_PAUSE

    def _list_items(self, without_index: Sequence[str]) -> Iterator[Item]:
        current = find_index(self._data, self._task)
        importing = {name for name in (*self._indexes, *without_index) if self._is_being_imported(name)}
        for name in (*self._indexes, *without_index):
            index = self._indexes.get(name)
            why = None
            # The newest of these objects gives the data set's age.
            dated = self._list_files(name) | {keys.dataset_index(self._task, name)}
            # An erasure writes new objects but makes no data younger, so only the clients' files count after one.
            if index is not None and (index.erased or "erased" in index.source):
                dated = {member.key for member in index.clients}
            if current is not None and name == current.dataset_id:
                why = "current"
            elif name in importing:
                why = "its import may be in progress"
            elif importing and index is not None and index.pictures is not None and self.is_whole(name):
                why = "an import in progress may share its images"
            # An index that is newer than the listing belongs to an import that is just ending.
            elif index is not None and keys.dataset_index(self._task, name) not in self._versions:
                why = "just imported"
            yield Item(self._task, "dataset", name, self._find_newest(dated), bool(index and index.deleted_at), why)


def mark_dataset(data: ObjectStore, task: str, dataset_id: str, deleted_at: str | None) -> None:
    """Store the sides of a data set's examples, and then mark it as deleted. None removes the mark."""
    key = keys.dataset_index(task, dataset_id)
    index = find_record(data, key, DataIndex)
    if index is None or (index.deleted_at is None) == (deleted_at is None):
        return
    if deleted_at is not None:
        # The sides say, by a hash of each example, whether it was for training or testing. They outlive the examples,
        # so that later evaluations can still notice trained ones.
        store_sides(data, index)
        index = read_record(data, key, DataIndex)  # a client may have been erased meanwhile
        # The sides of an erased client must not stay, even if they were stored just now.
        for client in index.erased:
            data.delete([*data.versions(keys.dataset_sides(task, dataset_id, client))])
    replace_index(data, index.model_copy(update={"deleted_at": deleted_at}))
