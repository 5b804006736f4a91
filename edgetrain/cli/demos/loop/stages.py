"""Steps of `edgetrain demo central`: train, serve, roll out, correct detections, retrain, update over the air.

The command in `edgetrain/cli/demos/central.py` calls `demonstrate`. The first version learns to detect digits in
generated scenes by day. The device's camera shows scenes at night, on which that version makes mistakes. A scripted
reviewer corrects some of the images that the device uploads, and the second version is trained with them.

A *sight* is a generated camera image together with its true boxes (`night_scenes.py`). `Device` runs the real device
program as a child process, and its `look` returns the running version and the detections by image name. `say` prints a
line below the title of the current step.
"""

import shutil
from contextlib import ExitStack
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final

from edgetrain.cli.cloud import deploy_application
from edgetrain.cli.demos.federation import CLOUD, fresh_cloud
from edgetrain.cli.demos.loop.device import TASK, Device
from edgetrain.cli.demos.loop.night_scenes import is_wrong, score, sheet, sights
from edgetrain.cli.demos.loop.reviewer import review
from edgetrain.cli.steps import Say, Steps
from edgetrain.cloud.clouds import poll_interval
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import connect
from edgetrain.cloud.outputs import read_outputs
from edgetrain.cloud.publisher import connect_publisher
from edgetrain.cloud.registry import find_model
from edgetrain.common.reporter import SILENT
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.datasets.synthetic.scenes import LABELS, GeneratedScenes
from edgetrain.documents.general import LoopDocument, TrainingDocument
from edgetrain.importing.imports import import_task
from edgetrain.models.detection.baselines import worse_than_constant
from edgetrain.operating.feedback import connect_feedback
from edgetrain.runs.trainings import connect_trainings, ended, follow, start_training
from edgetrain.sdk.deployment import Deployment
from edgetrain.server.state.fleet.enrolling import enrol
from edgetrain.server.state.fleet.rollouts import Rollouts
from edgetrain.tasks.registry import get_task

#: The stacks of the demo; their dependencies are deployed with them.
STACKS: Final = ("EdgetrainFederated", "EdgetrainCentral", "EdgetrainEdge")
#: The name of the device, and of its folder.
NAME: Final = "porch"
#: Numbers of images: sent by the device, corrected by the reviewer, and used for the scores before and after.
FIRST_LOOK = 80
CORRECTED = 60
MEASURED = 100
#: The number of images in the picture that compares the detections before and after.
SHOWN: Final = 5
#: How far a new version may score below the live one on the other cameras' images, and still replace it.
MARGIN: Final = 0.05


def demonstrate(out: Path, scenes: int, epochs: int, batch_size: int) -> LoopDocument:
    """Run all steps, and return both trainings' results with the device's AP50 before and after the retraining.

    The embedded cloud is stopped at the end, also after an error.

    Args:
        out: The folder for the cloud's data, the device's files and the picture.
        scenes: The number of generated images that are imported.
        epochs: The epochs of each training.
        batch_size: The images in a training step.
    """
    steps = Steps(8)
    machine = Device(out / NAME)
    settings = {"epochs": epochs, "batch_size": batch_size}
    shutil.rmtree(machine.folder, ignore_errors=True)
    with ExitStack() as running:
        with steps.step("Start a separate embedded cloud, and deploy the application") as say:
            cloud = running.enter_context(fresh_cloud(out / CLOUD))
            for name, status in deploy_application(cloud.endpoint, say, only=STACKS).items():
                say(f"{name}: {status}")
        connection = Connection.embedded(cloud.endpoint)
        with steps.step(f"Generate {scenes:,} scenes with digits on photographs, and import them") as say:
            labels = _import(connection, scenes, say)
        with steps.step("Train the first version, and deploy it to its endpoint") as say:
            first = _train(connection, settings, say)
            _promote_if_held_back(connection, first, say)
        with steps.step("Enrol a device, and roll the version out to it") as say:
            _enrol(connection, machine, read_outputs(connection)["ApiUrl"])
            _roll_out(connection, first, say)
        # The two sets do not overlap, so the scores are measured on images that no version has trained on.
        seen = sights(0, FIRST_LOOK)
        measured = sights(FIRST_LOOK, MEASURED)
        with steps.step("Detect objects on the device, which has a night camera, and upload the images") as say:
            version, found = machine.look(seen, send="all")
            _, before = machine.look(measured, send="none")
            # The reviewer recognises an uploaded image by its hash, and takes the true boxes from here.
            wrong = {sight.sha256: sight for sight in seen if is_wrong(sight, found.get(sight.name, []))}
            say(f"version {version} makes mistakes in {len(wrong)} of {len(seen)} images")
        with steps.step("Correct some of them as a reviewer") as say:
            corrected = review(connect_feedback(connection), wrong, CORRECTED)
            say(f"{corrected} images are accepted with the correct boxes")
        with steps.step("Retrain the first version with the accepted images") as say:
            # `min_feedback` adds the accepted images to the training, and requires at least this many new ones.
            second = _train(connection, {**settings, "base_version": first.version, "min_feedback": 1}, say)
            _roll_out(connection, second, say)
        with steps.step("Update the device over the air, and detect objects again") as say:
            version, after = machine.look(measured, send="none")
            say(f"the device now runs version {version}")
    shutil.rmtree(out / CLOUD, ignore_errors=True)
    sheet(measured[:SHOWN], (before, after), labels, out / "before-and-after.png")
    return LoopDocument(
        first=first,
        second=second,
        corrected=corrected,
        before=score(measured, before, labels),
        after=score(measured, after, labels),
        picture=str(out / "before-and-after.png"),
    )


def _import(connection: Connection, scenes: int, say: Say) -> tuple[str, ...]:
    """Import the data and the training program, and return the class names."""
    task = get_task(TASK)
    import_task(connect(connection), task, ImageSource(task, GeneratedScenes(scenes, 0), HoldOut()), progress=say)
    return LABELS


def _train(connection: Connection, training_input: dict[str, Any], say: Say) -> TrainingDocument:
    """Run a central training with these fields of its input, print its progress, and return its result."""
    trainings = connect_trainings(connection)
    started = start_training(trainings, {"task": TASK, "margin": MARGIN, **training_input})
    for line in follow(trainings, started, poll_interval(is_local=True)):
        say(line)
    document = ended(trainings, started)
    say(f"version {document.version}: {document.why}")
    return document


def _promote_if_held_back(connection: Connection, first: TrainingDocument, say: Say) -> None:
    """Promote a poor first version as an operator would, because the demo shows how it gets better."""
    if first.status != "PROMOTED" and worse_than_constant(first.metrics) is None:
        promotion = Deployment(lambda: connection, SILENT).models.promote(first.task, first.version)
        say(f"version {promotion.version} is promoted by hand, and is live")


def _enrol(connection: Connection, machine: Device, url: str) -> None:
    """Create an enrolment code as the operator would, and let the device use it at the API's `url`."""
    publisher, devices = connect_publisher(connection)
    # The publisher has the key that signs roll-outs. `devices` are the fleet's rows in the state table.
    machine.join(url, enrol(devices, publisher, NAME, url, datetime.now(UTC)).code)


def _roll_out(connection: Connection, training: TrainingDocument, say: Say) -> None:
    """Assign the version of a finished training to 100 percent of the devices, without stages."""
    deployed = connect(connection)
    publisher, devices = connect_publisher(connection)
    rollouts = Rollouts(devices, deployed.models, publisher, partial(datetime.now, UTC))
    rollout = rollouts.roll_out(find_model(deployed, training.task, training.version), 100)
    say(f"version {rollout.version} is rolled out to all devices")
