"""Add the sample task's data and program to a deployment that does not use that task yet.

The sample task is `digits`. A `Sample` holds the objects that an import of it has written into temporary folders
(`edgetrain/operating/setup/sample.py`). Copying them gives a new deployment something to train at once, without
importing or compiling there. `edgetrain setup` calls `add_sample`, and so does the custom resource `Setup`, which gets
the sample as an archive.

The stores `data` and `models` are DataBucket and ModelsBucket. The *index* describes a data set. A task has two
*pointers*, which name its current index and its current training program.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final, Self

from edgetrain import keys
from edgetrain.contracts import DataIndex, DatasetPointer, ProgramPointer
from edgetrain.contracts.sample_inputs import SAMPLE_TASK
from edgetrain.errors import DataInvalid
from edgetrain.server.state.current_task import find_index, write_index
from edgetrain.server.state.published_versions import read_manifests
from edgetrain.storage.base import ObjectStore, find_record

#: The entries of the sample's archive: a folder for each bucket, and `Sample.bare_program_id`.
DATA: Final = "data/"
MODELS: Final = "models/"
BARE_PROGRAM_ID: Final = "bare_program_id"
JSON: Final = "application/json"


@dataclass(frozen=True, kw_only=True)
class Sample:
    """What an import of the sample writes into empty buckets: key -> content for DataBucket and for ModelsBucket."""

    data: Mapping[str, bytes]
    models: Mapping[str, bytes]
    #: The id of the same program before an import has added the names of its data,
    #: as `edgetrain tasks build` stores it.
    bare_program_id: str

    def to_entries(self) -> dict[str, bytes]:
        """Return name -> content for an archive."""
        return {
            **{DATA + key: body for key, body in self.data.items()},
            **{MODELS + key: body for key, body in self.models.items()},
            BARE_PROGRAM_ID: self.bare_program_id.encode(),
        }

    @classmethod
    def from_entries(cls, entries: Mapping[str, bytes]) -> Self:
        """Read the result of `to_entries`."""

        def read_folder(folder: str) -> dict[str, bytes]:
            return {name.removeprefix(folder): body for name, body in entries.items() if name.startswith(folder)}

        return cls(
            data=read_folder(DATA), models=read_folder(MODELS), bare_program_id=entries[BARE_PROGRAM_ID].decode()
        )


def is_sample_in_use(data: ObjectStore, models: ObjectStore) -> bool:
    """Return whether the sample's task has data or versions.

    A task that sites have trained has versions but no data. Its runs would be evaluated on the sample's test set.
    """
    return find_index(data, SAMPLE_TASK) is not None or bool(read_manifests(models, SAMPLE_TASK))


def add_sample(data: ObjectStore, models: ObjectStore, load: Callable[[], Sample], say: Callable[[str], None]) -> bool:
    """Store the sample, unless its task has data, versions or a program of the user's. Return whether it did.

    The pointers are written last, so that a run never sees half of the sample. They are written only if there are none,
    so that a concurrent import of the user's wins. `load` returns the sample, and is not called if the task is in use.
    `say` receives a line about the result.

    Raises:
        DataInvalid: a stored object of the sample was modified.
    """
    if is_sample_in_use(data, models):
        return False
    sample = load()
    data_objects = dict(sample.data)
    model_objects = dict(sample.models)
    program_key = keys.program_pointer(SAMPLE_TASK)
    dataset_key = keys.dataset_pointer(SAMPLE_TASK)
    # The pointers and the index are taken out of the objects, to be written after all others.
    program_pointer = model_objects.pop(program_key)
    dataset_pointer = data_objects.pop(dataset_key)
    # A program that is already there is the user's, unless it is the sample's own, with or without its data's names.
    sample_ids = (ProgramPointer.model_validate_json(program_pointer).program_id, sample.bare_program_id)
    current = find_record(models, program_key, ProgramPointer)
    if current is not None and current.program_id not in sample_ids:
        return False
    index = DataIndex.model_validate_json(
        data_objects.pop(DatasetPointer.model_validate_json(dataset_pointer).index_key)
    )
    _store_absent(data, data_objects)
    _store_absent(models, model_objects)
    write_index(data, index)
    models.put_once(program_key, program_pointer, content_type=JSON)
    if not data.put_once(dataset_key, dataset_pointer, content_type=JSON).created:
        return False
    examples = sum(client.num_examples for client in index.clients)
    say(f"imported {examples:,} examples of task {SAMPLE_TASK} for {len(index.clients)} clients")
    return True


def _store_absent(store: ObjectStore, objects: Mapping[str, bytes]) -> None:
    """Store the objects that do not exist. Raise `DataInvalid` if one exists with other content."""
    for key, body in objects.items():
        is_created = store.put_once(key, body).created
        # `TASKS_PREFIX` has the archives for training jobs. Their keys do not determine all their bytes, so any archive
        # that is there stays.
        if not is_created and not key.startswith(keys.TASKS_PREFIX) and store.get(key) != body:
            raise DataInvalid(f"{key} has unexpected content: a stored object of the sample was modified")
