"""Let device processes train a detector in an embedded cloud, each on its own folder of images. Nothing is imported."""

import json
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path
from typing import Final

import edgetrain
from edgetrain.cli.display.scores import listed
from edgetrain.common.reporter import Notes
from edgetrain.datasets.boxes.images import AnnotatedImage, ImageCollection
from edgetrain.documents.runs import RoundDocument

TASK: Final = "detection"
EDGETRAIN: Final = (sys.executable, "-m", "edgetrain.cli")


@dataclass(frozen=True)
class Camera:
    """A device with its `images`, its own `state` and its `log`, all in one folder."""

    folder: Path

    @property
    def images(self) -> Path:
        """Return the folder that it trains on."""
        return self.folder / "images"

    @property
    def log(self) -> Path:
        """Return the file with all that its training has printed."""
        return self.folder / "log"

    def command(self, *words: str | Path) -> list[str | Path]:
        """Return `edgetrain device` with these words, for this device."""
        return [*EDGETRAIN, "device", *words, "--folder", self.folder / "state"]

    def store(self, annotated: Sequence[AnnotatedImage], labels: Sequence[str]) -> None:
        """Write images and their boxes in COCO's layout."""
        self.images.mkdir(parents=True)
        images = []
        boxes = list[dict[str, object]]()
        for image in annotated:
            name = Path(image.name).name
            (self.images / name).write_bytes(image.read())
            images.append({"id": image.id, "file_name": name, "width": image.width, "height": image.height})
            for box in image.boxes:
                place = {"bbox": [box.xmin, box.ymin, box.width, box.height], "iscrowd": int(box.crowd)}
                boxes.append({"id": len(boxes) + 1, "image_id": image.id, "category_id": box.label + 1, **place})
        classes = [{"id": number, "name": name} for number, name in enumerate(labels, 1)]
        (self.images / "boxes.json").write_text(
            json.dumps({"images": images, "annotations": boxes, "categories": classes})
        )

    def enrol(self, operator: edgetrain.Deployment) -> None:
        """Enrol it under its folder's name."""
        code = operator.devices.enrol(self.folder.name).code
        subprocess.run(
            self.command("enrol", "--api", operator.api_url(), "--code", code), check=True, stdout=subprocess.DEVNULL
        )

    @contextmanager
    def training(self, task: str, *options: str) -> Iterator["subprocess.Popen[bytes]"]:
        """Let it ask for work during the block."""
        with self.log.open("a") as log:
            words = self.command("train", "--task", task, "--data", self.images, *options)
            process = subprocess.Popen(words, stdout=log, stderr=log)
        try:
            yield process
        finally:
            process.kill()
            process.wait()


def round_printer(progress: Callable[[str], None]) -> Callable[[RoundDocument], None]:
    """Return a function that passes a line about each finished round to `progress`."""
    return lambda done: progress(f"round {done.round}: {listed(done.metrics) or 'not measured'}")


def train_on_devices(
    collection: ImageCollection, model: str, seed: int, folder: Path, progress: Callable[[str], None]
) -> Path:
    """Give each client's training images to a device, federate with masks and default settings,
    and return the model's folder.
    """
    with ExitStack() as running:
        running.callback(edgetrain.down, folder / "cloud")
        operator = edgetrain.up(folder / "cloud", stacks=["EdgetrainEdge"], progress=Notes(progress))
        operator.build(TASK, folder / "program", model=model, classes=collection.labels)
        cameras = []
        training = (one for one in collection if not (one.held_out or one.validation))
        for name, own in groupby(training, lambda image: image.client):
            cameras.append(camera := Camera(folder / name))
            camera.store(list(own), collection.labels)
            camera.enrol(operator)
        run = operator.federate(
            TASK, devices=len(cameras), min_clients=len(cameras), secure_aggregation=True, seed=seed
        )
        for camera in cameras:
            running.enter_context(camera.training(TASK))
        run.wait(round_printer(progress))
        operator.models.download(TASK, folder / "model")
    return folder / "model"
