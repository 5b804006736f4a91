"""Parts of a central training in memory: a model in SageMaker's format, and feedback."""

import hashlib
import io
import tarfile
from dataclasses import dataclass, field

from edgetrain.contracts import Feedback, TrainedFile, TrainedModel
from edgetrain.server.central.start_training import Platform

ARN = "arn:aws:states:us-east-1:123456789012:execution:CentralTraining:first"
PLATFORM = Platform(
    "image",
    "arn:aws:iam::123456789012:role/Job",
    "ml.m5.xlarge",
    {"data": "d", "models": "m"},
    trains_on_gpus=False,
    tags={"edgetrain:deployment": "BlueEdgetrain"},
)


def packed(files: dict[str, bytes]) -> bytes:
    written = io.BytesIO()
    with tarfile.open(fileobj=written, mode="w:gz") as archive:
        for name, body in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(body)
            archive.addfile(entry, io.BytesIO(body))
    return written.getvalue()


def listed(files: dict[str, bytes]) -> bytes:
    """Return `manifest.json` as a job writes it."""
    return (
        TrainedModel(
            task="digits",
            model="mlp",
            files=tuple(
                TrainedFile(name=name, sha256=hashlib.sha256(body).hexdigest(), size=len(body))
                for name, body in files.items()
            ),
            metrics={"loss": 0.5, "accuracy": 0.8, "epochs": 2.0},
            history=({"train_loss": 2.0}, {"train_loss": 1.0}),
            hyperparameters={},
            doubt_score=0.45,
        )
        .model_dump_json()
        .encode()
    )


@dataclass
class MemoryFeedback:
    """Accepted feedback with its images."""

    rows: list[Feedback] = field(default_factory=list)
    images: dict[str, bytes] = field(default_factory=dict)

    def accepted(self, task: str) -> list[Feedback]:
        return [row for row in self.rows if row.task == task]

    def image(self, feedback: Feedback) -> bytes:
        return self.images[feedback.id]
