"""Run a model that differs from the version that is rolled out.

`OwnModel` runs a downloaded version that the owner has chosen with `--model`. `OwnPredictor` runs a rolled-out version
with personal weights.
"""

from pathlib import Path

import numpy as np
from pydantic import ValidationError

from edgetrain import keys
from edgetrain.clients.device.api import Told
from edgetrain.clients.device.doubts import Doubts
from edgetrain.clients.device.files import Download
from edgetrain.clients.device.greeting import skip_greeting
from edgetrain.clients.device.models import Running
from edgetrain.clients.device.state import State
from edgetrain.common.array_types import Array
from edgetrain.contracts import Manifest, TaskSpec
from edgetrain.errors import ProgramInvalid, UsageError
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.federated.templates import replace_weights
from edgetrain.inputs.encoders import EncodedInputs, Inputs
from edgetrain.models.detection.detections import Detection
from edgetrain.models.inference.answers import Answers
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.self_test import load_tested
from edgetrain.models.runtime.frozen_model import FrozenModel
from edgetrain.models.runtime.learners import StandaloneProgram
from edgetrain.models.runtime.training_program import TrainingProgram


class OwnModel:
    """Takes the place of `Models`. It stores nothing, so the rolled-out versions on the disk stay as they are."""

    def __init__(self, folder: Path, task: str, delegate: str | None = None) -> None:
        """Load and test the folder of `models download`. `delegate` is the library of a LiteRT delegate.

        The files are not compared with the manifest, because an accelerator's compiler rewrites `model.tflite`.

        Raises:
            UsageError: it is not such a folder, or one of another task.
            SelfTestFailed: the model or the delegate cannot be loaded, or the model's answers are wrong.
        """
        try:
            manifest = Manifest.model_validate_json((folder / keys.MANIFEST_FILE).read_bytes())
        except (OSError, ValidationError) as error:
            raise UsageError(
                f"--model {folder} has no {keys.MANIFEST_FILE} of a version: "
                "expected the folder of `edgetrain models download`"
            ) from error
        if manifest.task != task:
            raise UsageError(f"--model {folder} is a version of task {manifest.task}: expected --task {manifest.task}")
        # This keeps LiteRT's line about XNNPACK, which it prints for the first model, out of the log.
        skip_greeting()
        predictor = load_tested(folder, manifest.golden, delegate=delegate)
        self.running = Running(manifest.version, str(folder), predictor, Doubts.read(manifest))
        self.state = State()
        #: Whether another version is rolled out.
        self.is_overriding = False

    def update(self, assigned: Told, download: Download) -> str | None:  # noqa: ARG002 (as in `Models`)
        """Return a message if another version is rolled out. It is not installed."""
        if assigned.model is None:
            return None
        self.state = State(etag=assigned.etag)
        self.is_overriding = assigned.model.version != self.running.version
        if not self.is_overriding:
            return None
        return (
            f"version {assigned.model.version} is rolled out, but --model keeps version {self.running.version} running"
        )

    def predict(self, inputs: Inputs, cut_for: Running | None = None) -> tuple[int, Answers, tuple[Detection, ...]]:
        """Return the same as `Models.predict`, with the same errors. There is no version to fall back to."""
        return (cut_for or self.running).answer(inputs)

    def fall_back_if(self, *_: object) -> str | None:
        """Return None: there is no previous version."""
        return None

    def close(self) -> None:
        """Do nothing: no version is on trial."""


class OwnPredictor(Predictor):
    """A version with other weights. It reads its input and decides its classes as the version does."""

    def __init__(self, folder: Path, own: Tensors, program: bytes | None = None) -> None:
        """Load the version in `folder`.

        Its training `program` answers if one is given, which is slower (`can_take_weights`).

        Raises:
            ProgramInvalid, DataInvalid: a file is invalid, or the weights are not of this version.
        """
        super().__init__(folder)
        if (spec := self.spec) is None:
            raise ProgramInvalid(f"{folder} has a detector: expected a version with a {keys.SPEC_FILE}")
        self._weights = own
        # The weights answer in one of three ways: as a learner's own model such as a forest, which is exported anew;
        # put into the version's `model.tflite`; or through the training program.
        self._program = None if program is None else TrainingProgram(program, spec)
        if spec.is_standalone:
            self.model = FrozenModel(StandaloneProgram(spec).learner.export(own))
        elif program is None:
            self.model = FrozenModel(replace_weights((folder / keys.MODEL_FILE).read_bytes(), spec, own))

    def _compute_outputs(self, examples: EncodedInputs) -> Array:
        if self._program is None:
            return super()._compute_outputs(examples)
        x = np.array([examples.x[row] for row in range(len(examples.x))], np.float32)
        return self._program.infer(self._weights, x.reshape(len(x), *self._program.spec.x.shape))


def can_take_weights(folder: Path, spec: TaskSpec, shared: Tensors) -> bool:
    """Return whether other weights can be put into the `model.tflite` of the version in `folder`.

    As a test, putting in the version's own weights (`shared`) must give the same bytes. The model of a central training
    has no places for weights.
    """
    if spec.is_standalone:
        return True
    model = (folder / keys.MODEL_FILE).read_bytes()
    return bool(spec.frozen) and replace_weights(model, spec, shared) == model
