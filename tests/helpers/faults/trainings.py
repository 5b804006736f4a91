"""Minimal central trainings, and their results in the registry and at the endpoint."""

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from queue import SimpleQueue
from tempfile import TemporaryDirectory
from typing import Any

from edgetrain import keys
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import connect
from edgetrain.contracts import Manifest, ServedPointer, TensorSpec
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.boxes.checks import Box
from edgetrain.datasets.boxes.images import AnnotatedImage, ImageSource
from edgetrain.datasets.synthetic.scenes import GeneratedScenes, draw_scene
from edgetrain.errors import TrainingNotFound
from edgetrain.importing.client_data import import_clients
from edgetrain.importing.task_data import import_data
from edgetrain.inputs.images.decoding import read_image, resize
from edgetrain.models.detection import detections
from edgetrain.models.runtime.detector import Detector
from edgetrain.runs.trainings import connect_trainings, read_training
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.storage.base import read_digested, read_record
from edgetrain.storage.executions import Execution
from edgetrain.tasks.base import Task
from edgetrain.tasks.builtin.detection import Detection
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.builtin.objects import INPUT, pretrained_files
from edgetrain.tasks.partition import Split
from tests.helpers.faults.playing import Playing, is_typed, require, sha256

TASK = Digits.name
MODEL = "mlp"
#: Tasks with an endpoint.
SERVED = ("objects", "detection")
#: Half of them are test images. The gate compares two versions only on 20 or more.
SCENES = 60
#: With spot instances, a killed job continues.
TRAINING_INPUT: Mapping[str, Any] = {"model": MODEL, "epochs": 2, "seed": 3, "spot": True}
#: Files that are reproducible. Keras's own formats contain times and random names.
MADE_AGAIN = frozenset(
    {
        keys.MODEL_FILE,
        keys.SELF_TEST_FILE,
        keys.REFERENCE_FILE,
        keys.WEIGHTS_FILE,
        keys.PROGRAM_FILE,
        keys.SPEC_FILE,
        keys.DETECTOR_FILE,
        "frozen_inference_graph.pb",
    }
)


class Photographs(Detection):
    """Images in the pretrained detector's size, because the functions that measure a model cannot scale them."""

    x = TensorSpec(name="x", shape=(INPUT.height, INPUT.width, 3))


class KnownScenes(GeneratedScenes):
    """Scenes whose objects are those that the pretrained detector finds.

    That detector stands in for a job's result, and goes live only if it is good on these.
    """

    def __init__(self) -> None:
        super().__init__(SCENES, 0)

    def __iter__(self) -> Iterator[AnnotatedImage]:
        with TemporaryDirectory() as folder:
            for name, body in pretrained_files().items():
                Path(folder, name).write_bytes(body)
            detector = Detector(Path(folder))
            for number, scene in enumerate(super().__iter__()):
                seen = detector.detect(resize(read_image(scene.read()).rgb, INPUT.height, INPUT.width))
                objects = tuple(
                    Box(100 * scene.id + place, one.label, *_measure_in_pixels(one, scene.width))
                    for place, one in enumerate(seen)
                    if one.label < len(self.labels)
                )
                yield replace(scene, boxes=objects, held_out=number % 2 == 1)


def _measure_in_pixels(found: detections.Detection, side: int) -> tuple[float, float, float, float]:
    """Return a detection's left, top, width and height in a square image."""
    return side * found.xmin, side * found.ymin, side * (found.xmax - found.xmin), side * (found.ymax - found.ymin)


@dataclass(frozen=True)
class Published:
    """The content that must not depend on faults: files by name, the decision with its reasons,
    and whether the version is live.
    """

    files: Mapping[str, str]
    status: str
    metrics: Mapping[str, float]
    live_metrics: Mapping[str, float] | None
    is_pointed_to: bool
    is_served: bool


class Trainings(Playing[Published]):
    """Central trainings in a cloud.

    Two concurrent promotions of one task would conflict, as intended. Therefore, each training runs at its own place:
    a task with the same data, whose live version is the previous one.
    """

    def __init__(self, connection: Connection, places: Sequence[str]) -> None:
        self._trainings = connect_trainings(connection)
        self._federation = connect(connection)
        self._endpoints = SageMakerEndpoints(connection.client("sagemaker-runtime"), self._federation.outputs.endpoints)
        super().__init__(self._trainings.executions)
        self.places = places
        self._free: SimpleQueue[str] = SimpleQueue()
        for place in places:
            self._free.put(place)

    def provide(self) -> None:
        """Import the data for each place."""
        for place in self.places:
            if place in SERVED:
                task = _called(Photographs, place)
                import_clients(self._federation, task, ImageSource(task, KnownScenes(), HoldOut()))
            else:
                import_data(self._federation, _called(Digits, place), Split(clients=3, alpha=1.0, seed=5))

    @contextmanager
    def place(self, changes: Mapping[str, Any]) -> Iterator[Mapping[str, Any]]:
        task = self._free.get()
        try:
            yield {"task": task, **changes}
        finally:
            self._free.put(task)

    def start(self, play_id: str, name: str, changes: Mapping[str, Any]) -> str:
        return self._start(name, json.dumps({**TRAINING_INPUT, **changes, "training_id": play_id}))

    def start_again(self, play_id: str, changes: Mapping[str, Any]) -> tuple[str, str]:
        """Start another training with the same input, because a training that has ended does not change."""
        again = f"{play_id}-again"
        return again, self.start(again, again, changes)

    def left_of(self, play_id: str) -> Published:
        document = read_training(self._trainings, play_id)
        key = keys.model_file(document.task, document.version or 0, keys.MANIFEST_FILE)
        manifest, digest = read_digested(self._federation.models, key, Manifest)
        require(manifest.lineage.training_id == play_id, f"version {manifest.version} is of {manifest.lineage}")
        files = {file.name: sha256(self._federation.models.get(file.key)) for file in manifest.files}
        require(files == {file.name: file.sha256 for file in manifest.files}, f"{key} names other files")
        pointer = self._pointer(document.task)
        return Published(
            files={name: file for name, file in files.items() if name in MADE_AGAIN},
            status=document.status,
            metrics=document.metrics,
            live_metrics=document.live_metrics,
            is_pointed_to=(pointer.version, pointer.manifest_sha256) == (manifest.version, digest),
            is_served=document.task not in SERVED or self._answering(document.task) == manifest.version,
        )

    def everything(self, play_id: str) -> object:
        document = read_training(self._trainings, play_id)
        where = self._answering(document.task) if document.task in SERVED else None
        return self.left_of(play_id), document, self._pointer(document.task), where

    def check_records(self, play_id: str) -> None:
        document = read_training(self._trainings, play_id)
        require(document.error is None, f"the records say {document}")

    def visible_failure(self, play_id: str, ended: Execution) -> str:
        require(is_typed(ended.error), f"the execution ended with {ended.error}: {ended.cause}")
        try:
            document = read_training(self._trainings, play_id)
        except TrainingNotFound:  # it failed before its record was written, so only the execution has the reason
            return f"{ended.error}: {ended.cause}"
        require(document.status == "FAILED", f"the records say {document}")
        if document.error is not None:  # otherwise, the error could not be recorded
            shown = (document.error, document.why)
            require(shown == (ended.error, ended.cause), f"the records say {shown}, the execution {ended}")
        return f"{ended.error}: {ended.cause}"

    def rejection(self, play_id: str, expected: Published) -> str:
        document = read_training(self._trainings, play_id)
        if document.status == expected.status:
            return ""
        pointer = self._pointer(document.task)
        require(pointer.version == document.live_version, f"{pointer} after {document}")
        return document.why or ""

    def status(self, play_id: str) -> str:
        """Return how a training has ended."""
        return read_training(self._trainings, play_id).status

    def has_checkpoint(self, job_name: str) -> bool:
        """Return whether SageMaker has stored a checkpoint of a job, which has its training's name."""
        return any(True for _ in self._federation.models.keys(f"{keys.job_checkpoints(job_name)}/"))

    def _pointer(self, task: str) -> ServedPointer:
        return read_record(self._federation.models, keys.served_pointer(task), ServedPointer)

    def _answering(self, task: str) -> int:
        """Return the version with which a task's endpoint answers."""
        image, _ = draw_scene(0, 0, 0, held_out=False)
        return int(self._endpoints.detect(task, image, "image/jpeg", min_score=None, max_detections=None).version or 0)


def _called(kind: type[Task], name: str) -> Task:
    """Return the task under another name."""
    return type(kind.__name__, (kind,), {"name": name})()
