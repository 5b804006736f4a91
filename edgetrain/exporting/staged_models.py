"""A model's files in a staged folder, from which the exporter makes every format.

To *stage* a model is to write its files into a temporary folder, whether they come from a published version, a
simulation or a saved folder. The exporter is `saving.py`. A *personal* model is a version adapted to one client.

The modules of `edgetrain.tasks.export` are imported within the methods, so that only a Keras model needs TensorFlow.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from edgetrain import keys
from edgetrain.common.array_types import Float32
from edgetrain.common.pieces import sha256_of_file
from edgetrain.common.quiet import quiet
from edgetrain.common.random_state import random_state_kept
from edgetrain.common.text.option_words import option
from edgetrain.contracts import FileEntry, Manifest, TaskSpec
from edgetrain.errors import TaskInvalid, TaskNotFound, UsageError
from edgetrain.exporting.saved_files import read_folder_manifest
from edgetrain.federated.weights import decode_as_views
from edgetrain.storage.base import parse_record
from edgetrain.tasks.base import Task


@dataclass(frozen=True)
class StagedModel:
    """The files in `folder`.

    `task` loads the task whose code builds their Keras model. It raises if this machine lacks that task, and is None if
    there is none to try. `note` shows a sentence to the user.
    """

    folder: Path
    task: Callable[[], Task] | None
    note: Callable[[str], None]

    @cached_property
    def spec(self) -> TaskSpec:
        """The model's `task.json`. Raises `UsageError` for a pretrained detector, which has none."""
        return parse_record(self._read_needed(keys.SPEC_FILE), keys.SPEC_FILE, TaskSpec)

    @cached_property
    def weights(self) -> Mapping[str, Float32]:
        """The trained weights by name."""
        return decode_as_views(self._read_needed(keys.WEIGHTS_FILE))

    @cached_property
    def frozen(self) -> bytes | None:
        """The `model.tflite`, if there is one: the model for inference, with its weights as constants."""
        return self.read(keys.MODEL_FILE)

    @cached_property
    def manifest(self) -> Manifest | None:
        """The version's manifest. A personal model has none."""
        return read_folder_manifest(self.folder)

    def read(self, name: str) -> bytes | None:
        """Return a file, or None if it is missing."""
        file = self.folder / name
        return file.read_bytes() if file.is_file() else None

    def list_own_files(self) -> tuple[FileEntry, ...]:
        """Return the files that the manifest lists, or else those that are in the folder now."""
        if self.manifest is not None:
            return self.manifest.files
        # These files are in no bucket, so their entries have no key.
        files = sorted(path for path in self.folder.iterdir() if path.is_file())
        return tuple(
            FileEntry(name=one.name, key="", sha256=sha256_of_file(one), size=one.stat().st_size) for one in files
        )

    def load_network(self) -> Any:
        """Return the Keras model with the trained weights: that of the task if it is at hand, or else the stored one.

        Raises:
            UsageError, TaskNotFound, TaskInvalid: only the task's code can build it,
                and that is missing or has changed.
        """
        # Building a Keras model must not print, or change the random numbers of the user's program.
        with quiet(), random_state_kept():
            from edgetrain.tasks.export.architectures import NeedsCode
            from edgetrain.tasks.export.keras_files import keras_model

            task_error = None
            if self.task is not None:
                try:
                    return keras_model(self.task(), self.spec, self.weights, self.frozen)
                except (TaskNotFound, TaskInvalid, UsageError) as error:
                    task_error = error
            try:
                network = self._load_stored_network()
            except NeedsCode as reason:
                refusal = f"task {self.spec.task} cannot be converted without its code, because {reason}"
                if task_error is None:
                    raise UsageError(f"{refusal}: name its file with {option('task', 'FILE')}") from reason
                # The error keeps the class of the task's own failure, and gives both reasons.
                raise type(task_error)(f"{refusal}, and {task_error}") from task_error
        # A task that is merely missing here gets no note. One that exists, but is invalid or has changed, gets one.
        if task_error is not None and not isinstance(task_error, TaskNotFound):
            self.note(f"The stored architecture is used in place of the task's: {task_error}")
        return network

    def _load_stored_network(self) -> Any:
        """Return the Keras model from the folder's data. Raises `NeedsCode` if they are not enough."""
        from edgetrain.tasks.export import architectures

        if (architecture := self.read(keys.ARCHITECTURE_FILE)) is not None:
            return architectures.build_from_architecture(architecture, self.spec, self.weights, self.frozen)
        if (self.folder / keys.KERAS_FILE).is_file():
            return architectures.load_keras_file(self.folder / keys.KERAS_FILE, self.spec, self.frozen)
        raise architectures.NeedsCode("it is stored without its architecture")

    def _read_needed(self, name: str) -> bytes:
        if (body := self.read(name)) is None:
            raise UsageError(
                f"the model has no {name}, so it has no other format: expected one that Edgetrain has trained"
            )
        return body
