"""In-memory services for the API: endpoints, the bucket of images, published versions, and Lambda's context."""

import hashlib
import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any

from edgetrain import keys
from edgetrain.contracts import DetectorSpec, FileEntry, Manifest, ServedPointer
from edgetrain.errors import InputInvalid, RequestRefused
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import read_body
from edgetrain.notes import read_message
from edgetrain.server.state.central.endpoints import EndpointAnswer, EndpointReply, not_a_detector, not_promoted
from tests.helpers.fakes.stores import MemoryStore
from training_jobs.serve.reading import parse_options

ROWS = [[0, 0.9, 0.1, 0.2, 0.5, 0.75], [2, 0.4, 0.0, 0.0, 1.0, 1.0]]


@dataclass
class FakeEndpoints:
    """Endpoints that return `rows` for every image.
    `asked` has the requests, and `raises` an exception to raise instead.

    `tasks` are detectors with an endpoint of their own, `shared` those without,
    and `predictors` the other served tasks.
    """

    rows: list[list[int | float]] = field(default_factory=lambda: [list(row) for row in ROWS])
    version: str | None = "3"
    raises: Exception | None = None
    asked: list[tuple[str, bytes, str, float | None, int | None]] = field(default_factory=list)
    tasks: Collection[str] = ("objects",)
    shared: Collection[str] = ()
    predictors: dict[str, Predictor] = field(default_factory=dict)
    notes: tuple[str, ...] = ()

    def detect(
        self,
        task: str,
        image: bytes,
        media_type: str,
        *,
        min_score: float | None,
        max_detections: int | None,
        count: bool = True,
    ) -> EndpointAnswer:
        if task not in {*self.tasks, *self.shared}:
            raise not_a_detector(task) if task in self.predictors else not_promoted(task)
        self.asked.append((task, image, media_type, min_score, max_detections))
        if self.raises is not None:
            raise self.raises
        return EndpointAnswer(self.rows, self.version, self.notes)

    def predict(
        self,
        task: str,
        body: bytes,
        media_type: str,
        *,
        min_score: float | None = None,
        max_detections: int | None = None,
        notation: Mapping[str, str] | None = None,
    ) -> EndpointReply:
        """Read the body as the container does. A detector finds nothing."""
        if task not in {*self.tasks, *self.shared, *self.predictors}:
            raise not_promoted(task)
        if self.raises is not None:
            raise self.raises
        try:
            if (predictor := self.predictors.get(task)) is None:
                spec = DetectorSpec.model_validate_json(detector("cat"))
                unloaded: Any = SimpleNamespace(interface=describe_interface(spec), form=None)
                reply: Any = {"predictions": [{"objects": []}] * len(read_body(unloaded, body, media_type))}
            else:
                wishes = parse_options(";".join(f"{name}={value}" for name, value in (notation or {}).items()))
                inputs = read_body(predictor, body, media_type, wishes.reading, wishes.separator, wishes.for_logs)
                answers = predictor.predict(inputs, min_score=min_score, max_detections=max_detections)
                reply = answers.reply()
        except InputInvalid as error:
            raise RequestRefused(read_message(error), code=error.code) from None
        self.asked.append((task, body, media_type, min_score, max_detections))
        return EndpointReply(json.dumps(reply).encode(), self.version)


@dataclass
class FakeImages:
    """A write-only bucket: key -> (bytes, content type, name)."""

    kept: dict[str, tuple[bytes, str, str]] = field(default_factory=dict)
    raises: Exception | None = None

    def keep(self, key: str, body: bytes, *, content_type: str, name: str) -> None:
        if self.raises is not None:
            raise self.raises
        assert key not in self.kept
        self.kept[key] = (body, content_type, name)


@dataclass
class FakeVersions(MemoryStore):
    """ModelsBucket. `read` has the keys that were read, in order."""

    read: list[str] = field(default_factory=list)

    def get(self, key: str, *, version_id: str | None = None) -> bytes:
        self.read.append(key)
        return super().get(key, version_id=version_id)

    def presigned(self, key: str, *, seconds: int) -> str:
        return f"https://models.example/{key}?expires={seconds}"

    def list_folders(self, prefix: str) -> list[str]:
        parts = (key.removeprefix(prefix).partition("/") for key in self.keys(prefix))
        return sorted({name for name, slash, _ in parts if slash})

    def publish(
        self, task: str, version: int, files: dict[str, bytes], lineage: dict[str, Any] | None = None
    ) -> Manifest:
        """Publish a version with these files."""
        entries = []
        for name, body in files.items():
            key = keys.model_file(task, version, name)
            self.put(key, body)
            entries.append(FileEntry(name=name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body)))
        manifest = Manifest(
            task=task,
            version=version,
            created_at=f"2026-01-{version:02d}T00:00:00Z",
            files=tuple(entries),
            metrics={"accuracy": 0.5},
            lineage={"run_id": "r", **(lineage or {})},
        )
        self.put(keys.model_file(task, version, keys.MANIFEST_FILE), manifest.model_dump_json().encode())
        return manifest

    def promote(self, task: str, version: int) -> None:
        """Set the version that the endpoint serves."""
        pointer = ServedPointer(
            task=task, version=version, manifest_sha256="0" * 64, promoted_at="2026-01-01T00:00:00Z"
        )
        self.put(keys.served_pointer(task), pointer.model_dump_json().encode())


def detector(*labels: str) -> bytes:
    """Return a detector.json with these labels."""
    return (
        DetectorSpec.model_validate(
            {
                "task": "objects",
                "title": "Objects",
                "labels": labels,
                "input": {"height": 300, "width": 300, "scale": 1 / 127.5, "offset": -1.0},
                "decoder": {
                    "boxes": "boxes",
                    "logits": "logits",
                    "background": True,
                    "centre_scale": 10,
                    "size_scale": 5,
                    "anchors": {"strides": [16], "min_scale": 0.2, "max_scale": 0.9, "aspect_ratios": [1.0]},
                },
                "min_score": 0.3,
                "iou": 0.5,
                "max_detections": 20,
            }
        )
        .model_dump_json()
        .encode()
    )


class FakeContext:
    """The attributes of Lambda's context that Powertools reads."""

    function_name = "function"
    memory_limit_in_mb = 128
    invoked_function_arn = "arn:aws:lambda:eu-central-1:123456789012:function:function"
    aws_request_id = "request"
