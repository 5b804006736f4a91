"""Measure the detector on real photographs, centrally and federated:
`python -m benchmarks.accuracy.photographs FOLDER`.

FOLDER is a data set in COCO's, Pascal VOC's or YOLO's layout, or has such sets as its subfolders.
Every training uses the model that the images choose, with its default settings.
Its `model.tflite` is scored by pycocotools on all boxes of the set's test split, and of its validation split if it has
one, in the pixels of the original images. The time of `dinov2` leaves out features that were already cached.
"""

import argparse
import contextlib
import io
import json
import os
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from functools import cache
from itertools import product
from pathlib import Path
from statistics import mean
from typing import Any, Final

import numpy as np
from pycocotools.coco import COCO
from pycocotools.cocoeval import COCOeval

from benchmarks.accuracy.devices import round_printer, train_on_devices
from benchmarks.tables import Cells, add_write_option
from edgetrain import DataOptions, keys
from edgetrain.common.quiet import quiet
from edgetrain.datasets.boxes.checks import encode_objects
from edgetrain.datasets.boxes.coco import CocoFolder
from edgetrain.datasets.boxes.formats import COCO as COCO_FORMAT
from edgetrain.datasets.boxes.formats import VOC, YOLO, find_formats
from edgetrain.datasets.boxes.images import AnnotatedImage, ImageCollection, ImageSource
from edgetrain.datasets.boxes.voc import VocFolder
from edgetrain.datasets.boxes.yolo import YoloFolder
from edgetrain.datasets.from_options import choose_hold_out
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.images.decoding import read_image, resize
from edgetrain.models.detection.baselines import constant_boxes
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.model_choice import DINOV2, LARGE, PRETRAINED
from edgetrain.models.runtime.detector import Detector
from edgetrain.sdk.simulation.simulate import simulate
from edgetrain.tasks import backbones
from edgetrain.tasks.builtin.detection import SMALL
from edgetrain.tasks.registry import get_task
from training_jobs.local import train_locally

TASK: Final = get_task("detection")
CAMERAS: Final = 10
#: Pixels of the images by whose features the cameras are formed.
LOOKED_AT: Final = 160
READERS: Final[Mapping[Any, Callable[[Path], ImageCollection]]] = {
    COCO_FORMAT: CocoFolder,
    VOC: VocFolder,
    YOLO: YoloFolder,
}
CORNER: Final = "data set and split: model, training"
#: The file with `Trained`, in the folder of a kept model.
RECORD: Final = "trained.json"
WAYS: Final = ("small", "central", "federated", "masked", "devices", "tuned")
TITLES: Final = {
    "small": "central",
    "central": "central",
    "federated": f"federated, {CAMERAS} unequal cameras",
    "masked": f"federated, {CAMERAS} unequal cameras, with secure aggregation",
    "devices": f"{CAMERAS} devices with secure aggregation, nothing imported",
    "tuned": "central, with `--tune-backbone`",
}


@dataclass(frozen=True)
class Score:
    """COCO's average precisions."""

    ap50: float
    ap: float

    def __str__(self) -> str:
        return f"{self.ap50:.3f} / {self.ap:.3f}"


@dataclass(frozen=True)
class Trained:
    """The processor seconds of a training."""

    seconds: float


class Cameras(ImageCollection):
    """A collection whose training images belong to unequal cameras: clusters of images that look alike."""

    kind = "cameras"

    def __init__(self, collection: ImageCollection) -> None:
        from sklearn.cluster import KMeans

        self.labels = collection.labels
        self.most_objects = collection.most_objects
        self.has_validation = collection.has_validation
        self._description = collection.description()
        images = list(collection)
        with quiet():
            scaled = np.stack([resize(read_image(image.read()).rgb, LOOKED_AT, LOOKED_AT) for image in images])
            maps = backbones.mobilenet(LOOKED_AT).predict(scaled, verbose=0)
        looks = np.concatenate([level.mean((1, 2)) for level in maps], 1)
        looks = (looks - looks.mean(0)) / (looks.std(0) + 1e-3)
        trained = [not (image.held_out or image.validation) for image in images]
        cameras = KMeans(CAMERAS, n_init=3, random_state=0).fit(looks[trained]).predict(looks)
        owned = (replace(image, client=f"camera-{camera}") for image, camera in zip(images, cameras, strict=True))
        self._images = sorted(owned, key=lambda image: image.client)

    def description(self) -> Mapping[str, Any]:
        """See `ImageCollection`."""
        return {**self._description, "kind": self.kind}

    def clients(self) -> Sequence[str]:
        """See `ImageCollection`."""
        return sorted({image.client for image in self._images})

    def __iter__(self) -> Iterator[AnnotatedImage]:
        """See `ImageCollection`."""
        return iter(self._images)


def main(arguments: Sequence[str] | None = None) -> None:
    """Train every way on every set, and print the table.

    With `--write`, each row is written as soon as it is measured.
    """
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("folder", type=Path)
    parser.add_argument(
        "--sets", nargs="+", metavar="NAME", help="the data sets to measure, by their folders' names (all)"
    )
    parser.add_argument("--seeds", type=int, default=3, help="trainings of each way, whose scores are averaged (3)")
    parser.add_argument("--ways", nargs="+", choices=WAYS, default=WAYS, help="(all; tuned takes most of the time)")
    parser.add_argument("--model", choices=(PRETRAINED, LARGE, DINOV2), help="(the one that the images choose)")
    parser.add_argument("--out", type=Path, help="a folder that keeps the models, as SET/WAY-SEED")
    parser.add_argument(
        "--reuse", action="store_true", help="score the models that --out has, and train only the others"
    )
    add_write_option(parser, "docs/central.md")
    options = parser.parse_args(arguments)
    if options.seeds < 1:
        parser.error(f"--seeds is {options.seeds}: expected at least 1")
    if options.reuse and options.out is None:
        parser.error("--reuse needs the --out of an earlier call")
    sets, refusals = find_sets(options.folder)
    if not sets:
        missing = f"neither {options.folder} nor a folder in it has images with boxes and a test split"
        parser.error("\n".join([missing, *refusals]))
    if unknown := set(options.sets or ()) - sets.keys():
        parser.error("\n".join([f"--sets has {min(unknown)}: expected some of {', '.join(sets)}", *refusals]))
    sets = {name: sets[name] for name in options.sets or sets}
    table = Cells(CORNER)
    with tempfile.TemporaryDirectory() as scratch:
        out = options.out or Path(scratch)
        for name, way, seed in product(sets, options.ways, range(options.seeds)):
            if (kept := out / name / folder_name(way, options.model, seed)).exists() and not options.reuse:
                parser.error(f"{kept} exists: add --reuse to score it again, or give another --out")
        print(f"data sets: {', '.join(sets)}", flush=True)
        for name, collection in sets.items():
            for row, cells in measure(collection, options.ways, options.model, options.seeds, out / name):
                table.rows.setdefault(row, {}).update(cells)
                if options.write is not None:
                    table.put_into(options.write, "photographs")
    print(table)


def find_sets(folder: Path) -> tuple[dict[str, ImageCollection], list[str]]:
    """Return the data sets in a folder's subfolders or else the one in it, by name,
    and why other folders could not be read.

    Only sets with their own training and test splits count.
    """
    refusals: list[str] = []
    subfolders = sorted(path for path in folder.glob("*") if path.is_dir())
    sets = {path.name: found for path in subfolders if (found := _read(path, refusals)) is not None}
    if not sets and (whole := _read(folder, refusals)) is not None:
        sets = {folder.resolve().name: whole}
    return sets, refusals


def _read(folder: Path, refusals: list[str]) -> ImageCollection | None:
    reader = next((reader for known, reader in READERS.items() if known in find_formats(folder)), None)
    try:
        collection = None if reader is None else reader(folder)
    except DataFileInvalid as error:
        refusals.append(str(error))
        return None
    return collection if collection is not None and {image.held_out for image in collection} == {True, False} else None


def measure(
    collection: ImageCollection, ways: Sequence[str], named: str | None, seeds: int, folder: Path
) -> Iterator[tuple[str, dict[str, str]]]:
    """Yield the table's rows for each split of this set as soon as they are measured:
    the constant box, then each way.
    """
    splits = {f"{folder.name}, test": [image for image in collection if image.held_out]}
    if collection.has_validation:
        validation = [image for image in collection if image.validation]
        splits = {f"{folder.name}, validation": validation, **splits}
    source = ImageSource(TASK, collection, choose_hold_out(DataOptions(), 0))
    classes = len(collection.labels)
    task = source.fit(TASK, named)
    model = next(iter(task.models()))
    if named is None:
        print(f"{folder.name}: {source.model_reason}", flush=True)
    for split, images in splits.items():
        objects = np.stack([encode_objects(one.boxes, one.width, one.height, task.y[0].shape[0]) for one in images])
        yield f"{split}: a constant box", format_mean([score(images, constant_boxes(objects), classes)])
    cameras = cache(lambda: Cameras(collection))
    for way in ways:
        scores = {split: list[Score]() for split in splits}
        records = list[Trained]()
        for seed in range(seeds):
            kept = folder / folder_name(way, named, seed)
            if not kept.exists():
                train_and_keep(way, cameras(), model, seed, kept)
            records.append(Trained(json.loads((kept / RECORD).read_text())["seconds"]))
            detector = Detector(kept)
            size = (kept / keys.MODEL_FILE).stat().st_size / 1e6
            for split, images in splits.items():
                found = [detector.detect(read_image(image.read()).rgb, min_score=0.01) for image in images]
                scores[split].append(score(images, found, classes))
                facts = f"{records[-1].seconds:.0f} s, {size:.1f} MB, threshold {detector.spec.min_score}"
                print(f"{split}, {way}, seed {seed}: {scores[split][-1]}; {facts}", flush=True)
        seconds = mean(record.seconds for record in records)
        effort = {"seeds averaged": str(seeds), "processor seconds of a training": f"{seconds:,.0f}"}
        for split, own in scores.items():
            yield f"{split}: `{SMALL if way == 'small' else model}`, {TITLES[way]}", format_mean(own) | effort


def folder_name(way: str, named: str | None, seed: int) -> str:
    """Return the name of the folder that keeps a training's model."""
    return "-".join([way, *([named] if named else []), str(seed)])


def train_and_keep(way: str, collection: ImageCollection, model: str, seed: int, kept: Path) -> None:
    """Train, and make the folder `kept` with only the model's files and `RECORD`:
    the updates of a run take gigabytes.
    """
    kept.parent.mkdir(parents=True, exist_ok=True)

    def progress(line: str) -> None:
        print(f"  {kept.parent.name}/{kept.name}: {line}", flush=True)

    with tempfile.TemporaryDirectory(dir=kept.parent) as scratch:
        began = processor_seconds()
        trained = train(way, collection, model, seed, Path(scratch), progress)
        (trained / RECORD).write_text(json.dumps(asdict(Trained(processor_seconds() - began))))
        trained.rename(kept)


def train(
    way: str, collection: ImageCollection, model: str, seed: int, folder: Path, progress: Callable[[str], None]
) -> Path:
    """Train with the model's default settings, and return the folder with its files."""
    if way == "devices":
        return train_on_devices(collection, model, seed, folder, progress)
    source = ImageSource(TASK, collection, choose_hold_out(DataOptions(), seed))
    if way in {"federated", "masked"}:
        result = simulate(
            TASK,
            data=source,
            model=model,
            seed=seed,
            folder=folder,
            secure_aggregation=way == "masked",
            say=progress,
            on_round=round_printer(progress),
        )
        return (folder / "models" / str(result.run.model.key)).parent
    model = SMALL if way == "small" else model
    tune = way == "tuned" or None
    return train_locally(
        TASK.name, folder, source=source, model=model, tune_backbone=tune, seed=seed, progress=progress
    ).folder


def score(labelled: Sequence[AnnotatedImage], found: Sequence[Sequence[Detection]], classes: int) -> Score:
    """Score detections with pycocotools' own summary."""
    truths = list[dict[str, Any]]()
    results = []
    for number, (image, detections) in enumerate(zip(labelled, found, strict=True)):
        for box in image.boxes:
            place = {"bbox": [box.xmin, box.ymin, box.width, box.height], "area": box.width * box.height}
            truths.append(
                {
                    "id": len(truths) + 1,
                    "image_id": number,
                    "category_id": box.label,
                    "iscrowd": int(box.crowd),
                    **place,
                }
            )
        for one in detections:
            shares = np.array([one.xmin, one.ymin, one.xmax - one.xmin, one.ymax - one.ymin])
            pixels = (shares * [image.width, image.height, image.width, image.height]).tolist()
            results.append({"image_id": number, "category_id": one.label, "bbox": pixels, "score": one.score})
    if not results:
        return Score(0.0, 0.0)
    with contextlib.redirect_stdout(io.StringIO()):
        truth = COCO()
        images, categories = ([{"id": number} for number in range(count)] for count in (len(labelled), classes))
        truth.dataset = {"info": {}, "images": images, "annotations": truths, "categories": categories}
        truth.createIndex()
        tool = COCOeval(truth, truth.loadRes(results), "bbox")
        tool.evaluate()
        tool.accumulate()
        tool.summarize()
    return Score(float(tool.stats[1]), float(tool.stats[0]))


def format_mean(scores: Sequence[Score]) -> dict[str, str]:
    """Return the means of scores as cells, by their headings."""
    return {"AP50": f"{mean(one.ap50 for one in scores):.3f}", "AP": f"{mean(one.ap for one in scores):.3f}"}


def processor_seconds() -> float:
    """Return the processor time of this process and of its children that have ended."""
    return sum(os.times()[:4])


if __name__ == "__main__":
    main()
