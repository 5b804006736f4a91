"""Let a device run another model than the version that the operator has rolled out.

Normally `Models` (`models.py`) installs the rolled-out version, and returns to the previous one if it fails. There are
two exceptions. `OwnModel` runs a downloaded version that the device's owner has chosen with
`edgetrain device run --model`. `OwnPredictor` runs a rolled-out version with *personal* weights, which the device has
trained on its owner's examples (`personalising.py`); `personal_store.py` loads it.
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
from edgetrain.contracts.versions import ON_DEVICE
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
    """Takes the place of `Models` in a `Device`, with the methods that it calls.

    It stores nothing, so the rolled-out versions on the disk stay as they are.
    """

    def __init__(self, folder: Path, task: str, delegate: str | None = None) -> None:
        """Load and test the folder of `models download`. `delegate` is the library of a LiteRT delegate.

        The files are not compared with the manifest, because an accelerator's compiler rewrites `model.tflite`.

        Raises:
            UsageError: it is not such a folder, or one of another task.
            SelfTestFailed: the model or the delegate cannot be loaded, or the model's answers are wrong.
        """
        try:
            manifest = Manifest.model_validate_json((folder / keys.MANIFEST_FILE).read_bytes(), context=ON_DEVICE)
        except (OSError, ValidationError) as error:
            raise UsageError(
                f"--model {folder} has no {keys.MANIFEST_FILE} of a version: "
                "expected the folder of `edgetrain models download`"
            ) from error
        if manifest.task != task:
            raise UsageError(f"--model {folder} is a version of task {manifest.task}: expected --task {manifest.task}")
        # This keeps LiteRT's line about XNNPACK, which it prints for the first model, out of the log.
        skip_greeting()
        # `golden` is the self-test that some manifests have.
        predictor = load_tested(folder, manifest.golden, delegate=delegate)
        # `Doubts` finds the detections of which the model is unsure, by a threshold in the manifest.
        self.running = Running(manifest.version, str(folder), predictor, Doubts.read(manifest))
        # Only the state's `etag` is ever set: it identifies the API's last answer about the roll-out.
        self.state = State()
        #: Whether another version is rolled out.
        self.is_overriding = False

    def update(self, assigned: Told, download: Download) -> str | None:  # noqa: ARG002 (as in `Models`)
        """Return a message if another version is rolled out. That version is not installed, so `download` is not used.

        `assigned` is the API's answer to the device's poll. Its `model` is None if nothing has changed, or if nothing
        is rolled out.
        """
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
        """Return the version's number, its answers, and the doubtful detections in the first image.

        `cut_for` is the version for which windows of a log or a sound were cut, if they were. The errors are those of
        `Models.predict`, but there is no version to fall back to.
        """
        return (cut_for or self.running).answer(inputs)

    def fall_back_if(self, *_: object) -> str | None:
        """Return None: there is no previous version."""
        return None

    def close(self) -> None:
        """Do nothing: unlike `Models`, this class has no newly installed version whose crashes are counted."""


class OwnPredictor(Predictor):
    """A version with other weights. It reads its input and decides its classes as the version does."""

    def __init__(self, folder: Path, own: Tensors, program: bytes | None = None) -> None:
        """Load the version in `folder`, with the weights `own` in place of its own.

        `program` is the task's training program, which then computes the answers. That is slower, so it is given only
        if the version's `model.tflite` cannot take other weights (`can_take_weights`).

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
            self.model = FrozenModel(StandaloneProgram(spec).learner.export(own), in_place=True)
        elif program is None:
            self.model = FrozenModel(replace_weights((folder / keys.MODEL_FILE).read_bytes(), spec, own))

    def _compute_outputs(self, examples: EncodedInputs) -> Array:
        """Return the model's outputs, from the training program if there is one, and otherwise from `self.model`."""
        if self._program is None:
            return super()._compute_outputs(examples)
        # `examples.x` may decode each example only when it is indexed, so the examples are read one by one.
        x = np.array([examples.x[row] for row in range(len(examples.x))], np.float32)
        return self._program.infer(self._weights, x.reshape(len(x), *self._program.spec.x.shape))


def can_take_weights(folder: Path, spec: TaskSpec, shared: Tensors) -> bool:
    """Return whether other weights can be put into the `model.tflite` of the version in `folder`.

    As a test, putting in the version's own weights (`shared`) must give the same bytes. The model of a central training
    has no places for weights.
    """
    # A learner's own model, such as a forest, is exported anew from any weights.
    if spec.is_standalone:
        return True
    model = (folder / keys.MODEL_FILE).read_bytes()
    # `spec.frozen` has the position of each weight in the file.
    return bool(spec.frozen) and replace_weights(model, spec, shared) == model
