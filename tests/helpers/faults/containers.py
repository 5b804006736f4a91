"""SageMaker's containers, which the injector can kill, and the models of training jobs.

A job takes half a minute, mostly in TensorFlow.
Therefore, only the first job, and jobs that are killed while they save their model, run the image's own program.
The others copy the first one's result. Tasks that need a detector get the pretrained one.
"""

import hashlib
import json
import shutil
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from edgetrain import keys
from edgetrain.contracts import TaskSpec, TrainedFile, TrainedModel
from edgetrain.federated import weights
from edgetrain.tasks.builtin.objects import pretrained_files
from localcloud.functions.logs import Event
from localcloud.sagemaker.image import BASE_VARIABLE
from localcloud.sagemaker.image_process import ImageProcess, Program
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.faults.faults import TRAIN_MODEL, Fault, Kind
from tests.helpers.faults.injector import Armed, Injector
from tests.helpers.faults.trainings import SERVED, TASK, Photographs

HAND_OUT = Path(__file__).with_name("hand_out.py")
#: A job's output when it begins to save its trained model, and when it continues from a checkpoint.
TRAINED = "kept epoch="
GOES_ON = "continuing after epoch "
#: Minimum learning rate for a useful model.
LEARNS = 1e-5

WriteLog = Callable[[Sequence[Event]], None]


class Containers:
    """Starts containers. `folder` has the results of jobs by task.

    `has_checkpoint` returns whether SageMaker has stored a checkpoint of a job.
    """

    def __init__(self, folder: Path, injector: Injector, has_checkpoint: Callable[[str], bool]) -> None:
        self._folder = folder
        self._injector = injector
        self._has_checkpoint = has_checkpoint
        #: Killed jobs, and their faults.
        self._killed: dict[str, tuple[Armed, Fault]] = {}

    def start_job(self, program: Program, write_log: WriteLog, when_ended: Callable[[], None]) -> ImageProcess:
        """Start a job's program, or one that copies an earlier result."""
        name = program.variables["TRAINING_JOB_NAME"]
        base = Path(program.variables[BASE_VARIABLE])
        given = _known(base / "input" / "config" / "hyperparameters.json")
        is_bad = float(given["learning_rate"]) < LEARNS
        left = self._folder / ("detector" if given["task"] in SERVED else "bad" if is_bad else "good")
        if left.name == "detector" and not left.exists():
            _leave_detector(left)
        if left.name == "bad" and not left.exists():
            _leave_bad(left, self._folder / "good")
        if name in self._killed:
            return self._go_on(name, program, write_log, when_ended)
        armed = self._injector.find(name)
        killed = [] if armed is None else self._injector.take(armed, TRAIN_MODEL, [Kind.JOB_KILLED])
        if armed is not None and killed:
            self._killed[name] = (armed, killed[0])
            return self._kill_trained(name, program, write_log, when_ended)
        if not left.exists():
            return ImageProcess(program, write_log, lambda: _keep(base / "model", left, when_ended))
        arguments = [str(HAND_OUT), str(left), str(base / "model")]
        process = ImageProcess(replace(program, arguments=arguments), write_log, when_ended)
        for fault in [] if armed is None else self._injector.take(armed, TRAIN_MODEL, [Kind.JOB_KILLED_AT_START]):
            process.kill()
            self._injector.happened(armed, fault)
        return process

    def _kill_trained(
        self, name: str, program: Program, write_log: WriteLog, when_ended: Callable[[], None]
    ) -> ImageProcess:
        """Train, and kill the process while it saves its model, once SageMaker has stored a checkpoint."""
        armed, _ = self._killed[name]

        def kill() -> None:
            eventually(lambda: self._has_checkpoint(name), f"a checkpoint of {name} is stored")
            process.kill()

        def watch(events: Sequence[Event]) -> None:
            write_log(events)
            if any(TRAINED in text for _, text in events):
                armed.in_background(kill)

        process = ImageProcess(program, watch, when_ended)
        return process

    def _go_on(self, name: str, program: Program, write_log: WriteLog, when_ended: Callable[[], None]) -> ImageProcess:
        """Record that the fault has occurred once the job continues from its checkpoint."""

        def watch(events: Sequence[Event]) -> None:
            write_log(events)
            if any(GOES_ON in text for _, text in events):
                self._injector.happened(*self._killed[name])

        return ImageProcess(program, watch, when_ended)


def _known(file: Path) -> dict[str, str]:
    """Return a job's hyperparameters with a task that its program knows,
    because the places of `Trainings` have separate tasks.
    """
    given: dict[str, str] = json.loads(file.read_text())
    if given["task"] not in SERVED:
        given["task"] = TASK
        file.write_text(json.dumps(given))
    return given


def _keep(model: Path, left: Path, then: Callable[[], None]) -> None:
    """Copy a finished model to `left`, and then call `then`, which may delete it."""
    if (model / keys.MANIFEST_FILE).is_file():
        shutil.copytree(model, left)
    then()


def _leave_bad(folder: Path, good: Path) -> None:
    """Write the result of a useless training: a good model without its weights."""
    shutil.copytree(good, folder)
    frozen = folder / keys.MODEL_FILE
    listed = folder / keys.MANIFEST_FILE
    body = frozen.read_bytes()
    for array in weights.decode((good / keys.WEIGHTS_FILE).read_bytes()).values():
        body = body.replace(array.T.tobytes(), bytes(array.nbytes))
    frozen.write_bytes(body)
    listed.write_text(listed.read_text().replace(_sha256(good / keys.MODEL_FILE), _sha256(frozen)))


def _sha256(file: Path) -> str:
    return hashlib.sha256(file.read_bytes()).hexdigest()


def _leave_detector(folder: Path) -> None:
    """Write the pretrained detector in the format of a job's result."""
    task = Photographs()
    spec = TaskSpec(
        task=task.name,
        title=task.title,
        model="pretrained",
        program_batch=1,
        x=task.x,
        y=task.y,
        weights=(),
        labels=task.labels,
        loss=task.loss,
        metrics=task.metrics,
        client=task.client,
    )
    bodies = {**pretrained_files(), keys.SPEC_FILE: spec.model_dump_json().encode()}
    files = tuple(
        TrainedFile(name=name, sha256=hashlib.sha256(body).hexdigest(), size=len(body)) for name, body in bodies.items()
    )
    listed = TrainedModel(task=spec.task, model=spec.model, files=files, metrics={}, history=(), hyperparameters={})
    bodies[keys.MANIFEST_FILE] = listed.model_dump_json().encode()
    folder.mkdir(parents=True)
    for name, body in bodies.items():
        (folder / name).write_bytes(body)
