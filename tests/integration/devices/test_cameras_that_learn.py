"""The whole loop: three devices train a detector with masks, measure it and run it.

No image and no box reaches the cloud.
"""

import base64
import io
import json
import os
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path

import numpy as np
import pytest

from benchmarks.accuracy.devices import EDGETRAIN, Camera
from benchmarks.accuracy.photographs import score
from edgetrain.common.reporter import SILENT
from edgetrain.datasets.boxes.coco import CocoFolder
from edgetrain.datasets.boxes.images import AnnotatedImage
from edgetrain.datasets.synthetic.scenes import GeneratedScenes
from edgetrain.inputs.images.decoding import read_image, resize
from edgetrain.models.detection.detections import Detection
from edgetrain.sdk.deployment import Deployment
from tests.helpers.cloud.session import Cloud
from tests.helpers.cloud.traces import Traces, contents

DEVICES = 3
CELLS = """
from edgetrain import PhotographDetection

class Cells(PhotographDetection):
    name = "smears"
"""
MARKS = """
from edgetrain import TensorSpec
from edgetrain.tasks.builtin.detection import Detection, answer_layer

class Marks(Detection):
    name = "marks"
    x = TensorSpec(name="x", shape=(48, 48, 3))

    def models(self):
        return {"tiny": self.tiny}

    def tiny(self):
        from keras import Sequential, layers

        steps = [layers.Conv2D(16, 3, strides=stride, padding="same", activation="relu") for stride in (2, 2, 1, 1)]
        return Sequential([layers.Input(self.x.shape), layers.Rescaling(1 / 64, -2.0), *steps, answer_layer(len(self.labels))])
"""  # noqa: E501


@dataclass(frozen=True)
class Case:
    """A task's file, its input's side, the images, the options of the run, and the AP50 that it has to reach."""

    task: str
    code: str
    side: int
    labels: Sequence[str]
    images: Sequence[AnnotatedImage]
    options: dict
    aim: float


def generated_scenes() -> Case:
    """Return scenes in which all digits are one class, which a tiny network learns in seconds."""
    scenes = [
        replace(
            scene,
            name=f"private-{scene.id:04d}.jpg",
            boxes=[replace(box, label=0) for box in scene.boxes],
        )
        for scene in GeneratedScenes(240, seed=4901, cameras=DEVICES)
    ]
    return Case("marks", MARKS, 48, ["digit"], scenes, {"rounds": 3, "epochs": 20, "learning_rate": 0.005}, 0.25)


def bccd() -> Case:
    folder = Path(os.environ.get("EDGETRAIN_DATASETS", ""), "bccd")
    if "EDGETRAIN_DATASETS" not in os.environ or not folder.exists():
        pytest.skip("needs BCCD in COCO's layout as bccd in the folder EDGETRAIN_DATASETS")
    cells = CocoFolder(folder)
    return Case("smears", CELLS, 320, cells.labels, list(cells), {"rounds": 10}, 0.5)


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("make_case", [generated_scenes, bccd])
def test_devices_learn_and_detect_and_the_cloud_has_no_image_and_no_box(
    cloud: Cloud, tmp_path: Path, make_case
) -> None:
    case = make_case()
    operator = Deployment(lambda: cloud.connection, SILENT)
    began = datetime.now(UTC)
    own, unseen = ([one for one in case.images if bool(one.held_out) is held] for held in (False, True))
    (file := tmp_path / f"{case.task}.py").write_text(case.code)
    operator.build(file, tmp_path / "program", classes=case.labels)
    cameras = [Camera(tmp_path / f"{case.task}-{number}") for number in range(DEVICES)]
    with ExitStack() as running:
        for number, camera in enumerate(cameras):
            camera.store(own[number::DEVICES], case.labels)
            camera.enrol(operator)
            running.callback(operator.devices.revoke, camera.folder.name)

        run = operator.federate(
            file, devices=DEVICES, min_clients=DEVICES, secure_aggregation=True, require_enrolled=True, **case.options
        )
        rounds = str(case.options["rounds"])
        trainings = [running.enter_context(camera.training(case.task, "--rounds", rounds)) for camera in cameras]
        done = run.wait().run
        assert [training.wait(60) for training in trainings] == [0] * DEVICES, cameras[0].log.read_text()
        for round_ in done.rounds:
            assert len(round_.updates) == len(round_.reported.devices) == DEVICES
            assert round_.examples + round_.reported.examples == len(own), "an image is for training or for the test"
        assert done.model.metrics["ap50"] == done.rounds[done.model.round - 1].metrics["ap50"] > case.aim
        assert done.model.metrics["ap"] > 0
        quality = done.model.verdict.quality
        assert (quality.tested_by, quality.unmeasured) == ("devices", "remote")
        assert (quality.test.pictures, quality.test.right > 0) == (done.rounds[-1].reported.examples, True)
        subprocess.run([*EDGETRAIN, "verify", run.run_id, "--data-dir", cloud.data_dir], check=True)

        operator.models.rollout(case.task, done.model.version)
        traces = Traces(case.images, case.side)
        found = {}
        for number, camera in enumerate(cameras):
            lines = detect(camera, case.task, unseen[number::DEVICES], "--keep", camera.folder / "doubtful")
            assert {line["version"] for line in lines} == {done.model.version}
            found |= {line["picture"]: [Detection(*row) for row in line["detections"]] for line in lines}
        detections = [found[Path(image.name).name] for image in unseen]
        assert score(unseen, detections, len(case.labels)).ap50 > case.aim / 2
        for image, boxes in zip(unseen, detections, strict=True):
            traces.add_boxes([(box.xmin, box.ymin, box.xmax, box.ymax) for box in boxes], image.width, image.height)

        held = list(contents(cloud.connection, began))
        for kind in ("bucket", "table", "log", "execution"):
            assert any(place.startswith(kind) and run.run_id.encode() in body for place, body in held), kind
        assert traces.found_in(held) == set()

        # The control: the same search finds what a device is told to send, and what is planted.
        began = datetime.now(UTC)
        detect(cameras[0], case.task, own[:1], "--send", "all")
        with planted(cloud, own[1], case.side):
            leaks = {(place.split()[0], kind) for place, kind in traces.found_in(contents(cloud.connection, began))}
        assert leaks >= {("bucket", "picture"), ("bucket", "pixels"), ("table", "box"), ("log", "picture")}


def detect(camera: Camera, task: str, images: Sequence[AnnotatedImage], *options: str | Path) -> list[dict]:
    """Let a device look at images, and return its lines."""
    (folder := camera.folder / f"seen{options[0]}").mkdir()
    for image in images:
        (folder / Path(image.name).name).write_bytes(image.read())
    words = camera.command("run", "--task", task, "--camera", folder, "--once", *options)
    return [json.loads(line) for line in subprocess.run(words, stdout=subprocess.PIPE, check=True).stdout.splitlines()]


@contextmanager
def planted(cloud: Cloud, image: AnnotatedImage, side: int) -> Iterator[None]:
    """During the block, a bucket has an image's compressed pixels, a table one of its boxes, and a log its file."""
    s3, dynamodb, logs = (cloud.connection.client(name) for name in ("s3", "dynamodb", "logs"))
    arrays = io.BytesIO()
    box = image.boxes[0]
    name = "planted"
    np.savez_compressed(arrays, x=resize(read_image(image.read()).rgb, side, side).astype(np.uint8))
    with ExitStack() as removing:
        s3.create_bucket(Bucket=name)
        removing.callback(s3.delete_bucket, Bucket=name)
        s3.put_object(Bucket=name, Key=name, Body=arrays.getvalue())
        removing.callback(s3.delete_object, Bucket=name, Key=name)
        dynamodb.create_table(
            TableName=name,
            KeySchema=[{"AttributeName": "box", "KeyType": "HASH"}],
            AttributeDefinitions=[{"AttributeName": "box", "AttributeType": "S"}],
            BillingMode="PAY_PER_REQUEST",
        )
        removing.callback(dynamodb.delete_table, TableName=name)
        dynamodb.put_item(TableName=name, Item={"box": {"S": json.dumps([box.xmin, box.ymin, box.width, box.height])}})
        logs.create_log_group(logGroupName=name)
        removing.callback(logs.delete_log_group, logGroupName=name)
        logs.create_log_stream(logGroupName=name, logStreamName=name)
        line = {
            "timestamp": int(datetime.now(UTC).timestamp() * 1000),
            "message": base64.b64encode(image.read()).decode(),
        }
        logs.put_log_events(logGroupName=name, logStreamName=name, logEvents=[line])
        yield
