"""What the exporter needs to know of a model, wherever it comes from.

The exporter is `saving.py`, which writes a model into a user's folder in some format. Its callers describe their model
as a `ModelSource`: a published version or a saved folder (`sources.py`), a simulation's result, or a site's own model.
Files, the task and images are given as functions, so that only what a format needs is loaded.

A *personal* model is one client's own variant of the *shared* model, which the run has trained. The *local step* is the
client's choice between the two. A *trainer* is a task's own training code, in place of a Keras model.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.contracts import Manifest, TaskSpec
from edgetrain.contracts.base import Document
from edgetrain.contracts.personal_choice import Choice
from edgetrain.tasks.base import Task

if TYPE_CHECKING:
    from edgetrain.exporting.example_hashes import ExampleHashes
    from edgetrain.exporting.exports import Exporter
    from edgetrain.exporting.int8_images import Images


class ClientModel(Document):
    """`client_model.json`: whose model a folder has. `choice` is the result of the local step, if that is known."""

    client: str
    choice: Choice | None = None
    description: str

    def introduce(self) -> str:
        """Return the paragraph with which `USAGE.md` says whose model it describes."""
        return f"{self.description} This folder is meant only for {self.client}, and is not the shared model's."


@dataclass(frozen=True)
class ModelSource:
    """A model that can be saved.

    Attributes:
        stage: Writes the model's files into an empty folder.
        note: Gets sentences for the user.
        task: Returns the task with the Keras model, if this machine may know it.
        trainer: For a task with its own trainer: calls that trainer's `export` with the weights.
        images: Takes the model's spec, and returns the task's images, on which the format int8 is calibrated.
        client: For a personal model: its client's id.
        shared_manifest: The manifest of the version, which describes the shared weights.
        clients: By client, the personal models that are saved beside this one.
        hashes: Those of a simulation's examples, which are saved beside its shared model.
    """

    stage: Callable[[Path], object]
    note: Callable[[str], None]
    task: Callable[[], Task] | None = None
    trainer: "Exporter | None" = None
    images: "Callable[[TaskSpec], Images] | None" = None
    client: str | None = None
    shared_manifest: Manifest | None = None
    clients: Mapping[str, "ModelSource"] = field(default_factory=dict)
    hashes: "ExampleHashes | None" = None
