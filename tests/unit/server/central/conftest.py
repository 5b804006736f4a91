"""A central training in memory: data, a model in SageMaker's format, and an endpoint."""

import json
from dataclasses import dataclass, field

import pytest

from edgetrain import keys
from edgetrain.contracts import StartedTraining, StartTrainingRequest
from edgetrain.federated import weights
from edgetrain.importing.task_data import import_data
from edgetrain.server.central.start_training import Platform, start_training
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.tasks.partition import Split
from edgetrain.tasks.registry import get_task
from tests.helpers.central import ARN, PLATFORM, MemoryFeedback, listed, packed
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.sagemaker import Bucket, SageMaker

DIGITS = get_task("digits")


@pytest.fixture(scope="session")
def models() -> dict[str, dict[str, bytes]]:
    """Return two frozen models for digits in the format of a job's result: one with little training,
    and one without any.
    """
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
