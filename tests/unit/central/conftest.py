"""A central training in memory: data, a model in SageMaker's format, and an endpoint."""

import hashlib
import io
import json
import tarfile
from dataclasses import dataclass, field

import pytest

from edgetrain import keys
from edgetrain.central.start_training import Platform, start_training
from edgetrain.contracts import Feedback, StartedTraining, StartTrainingRequest, TrainedFile, TrainedModel
from edgetrain.federated import weights
from edgetrain.rounds.shared import RoundStores
from edgetrain.sdk.data.task_data import Split, import_data
from edgetrain.stores.central.promotions import Promotions
from edgetrain.tasks.registry import get_task
from tests.unit.fakes.federation import memory_federation
from tests.unit.fakes.sagemaker import Bucket, SageMaker

ARN = "arn:aws:states:us-east-1:123456789012:execution:CentralTraining:first"
PLATFORM = Platform(
    "image", "arn:aws:iam::123456789012:role/Job", "ml.m5.xlarge", {"data": "d", "models": "m"}, trains_on_gpus=False
)
DIGITS = get_task("digits")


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


@pytest.fixture(scope="session")
def models() -> dict[str, dict[str, bytes]]:
    """Return two frozen models for digits in the format of a job's result: one with little training, and one without any."""
    from edgetrain.tasks.compiler import exporting, variables
    from edgetrain.tasks.compiler.freezing import freeze
    from edgetrain.tasks.compiler.losses import KERAS_LOSSES
    from edgetrain.tasks.compiler.specs import task_spec

    model = exporting.seeded(DIGITS.models()["mlp"], 3)
    spec = task_spec(DIGITS, "mlp", variables.weight_specs(model))
    found = {}
    for name in ("untrained", "trained"):
        if name == "trained":
            data = DIGITS.load()
            model.compile("adam", lambda y, z: KERAS_LOSSES[spec.loss](y, z))
            model.fit(data.x, data.y, epochs=4, verbose=0)
        files = {
            keys.MODEL_FILE: freeze(model, spec).program,
            keys.SPEC_FILE: spec.model_dump_json().encode(),
            keys.WEIGHTS_FILE: weights.encode(variables.program_weights(model)),
            "saved_model/saved_model.pb": b"of TensorFlow",
        }
        found[name] = files
    return found


@dataclass
class MemoryFeedback:
    """Accepted feedback with its images."""

    rows: list[Feedback] = field(default_factory=list)
    pictures: dict[str, bytes] = field(default_factory=dict)

    def accepted(self, task: str) -> list[Feedback]:
        return [row for row in self.rows if row.task == task]

    def picture(self, feedback: Feedback) -> bytes:
        return self.pictures[feedback.id]


@dataclass
class Central:
    """The stores after an import of digits, and methods for the steps."""

    stores: RoundStores
    sagemaker: SageMaker = field(default_factory=SageMaker)
    feedback: MemoryFeedback = field(default_factory=MemoryFeedback)
    platform: Platform = PLATFORM

    @property
    def promotions(self) -> Promotions:
        return Promotions(s3=Bucket(self.stores.models), bucket="m", sleep=lambda _: None)

    def start(self, name: str = "first", **given) -> StartedTraining:
        request = StartTrainingRequest(execution_arn=ARN, execution_name=name, input={"task": "digits"} | given)
        return start_training(self.stores, self.feedback, self.platform, request, clock=lambda: 0.0)

    def train(self, files: dict[str, bytes], training_id: str = "first") -> None:
        """Write a job's model to the requested location, as SageMaker does."""
        job = json.loads(self.stores.runs.get(keys.training_file(training_id, keys.TRAINING_FILE)))["job_name"]
        body = packed(files | {keys.MANIFEST_FILE: listed(files)})
        self.stores.models.put(keys.trained_archive(training_id, job), body)


@pytest.fixture
def central() -> Central:
    federation = memory_federation()
    import_data(federation, DIGITS, Split(clients=3, alpha=10.0, seed=0))
    return Central(
        RoundStores(federation.data, federation.runs, federation.models, federation.state_table, federation.tickets)
    )
