"""Measure generated tasks on photographs in folders of classes:
`python -m benchmarks.accuracy.image_classes FOLDER...`.

Each FOLDER has `train/CLASS/` and `test/CLASS/`.
All runs are `edgetrain simulate` with its defaults, and the first one begins with an empty cache.
The references are scikit-learn's linear models on the same features of all training images together,
with the strength of their penalty chosen by cross-validation. `--model dinov2` gives a shorter table for that backbone.
"""

import argparse
import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path
from statistics import median
from typing import Any, Final

import numpy as np
import numpy.typing as npt
from sklearn.linear_model import LogisticRegression, RidgeClassifier
from sklearn.model_selection import GridSearchCV

from benchmarks.tables import add_write_option, markdown, show
from edgetrain import backbones, keys
from edgetrain.common.quiet import quiet
from edgetrain.datasets.class_layout import find_layout
from edgetrain.datasets.images.class_folders import IMAGE_FILES
from edgetrain.datasets.images.networks import PRETRAINED_SIDE, choose_pretrained_side
from edgetrain.datasets.splits import Split
from edgetrain.inputs.images.resizing import example_of
from edgetrain.models.runtime.frozen_model import FrozenModel

CLIENTS: Final = 5
MANY_CLIENTS: Final = 20
SHAPE: Final = (PRETRAINED_SIDE, PRETRAINED_SIDE, 3)
TIMED_CALLS: Final = 30
DINOV2_PAGE: Final = Path(__file__).resolve().parents[2] / "docs" / "adr" / "0052-classifier-for-photographs.md"


def simulate(scratch: Path, task: str, images: Path, *options: str) -> tuple[str, str]:
    """Run a simulation in `scratch`, and return its accuracy and the processor time of all its processes."""
    command = [sys.executable, "-m", "edgetrain.cli", "simulate", "--task", task, "--images", str(images), "--json"]
    command.append("--no-baselines")
    environment = {
        "HF_HOME": str(Path.home() / ".cache" / "huggingface"),
        **os.environ,
        "XDG_CACHE_HOME": str(scratch / "cache"),
    }
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run(
        [*command, *options], cwd=scratch, env=environment, capture_output=True, text=True, check=False
    )
    if done.returncode:
        raise SystemExit(done.stderr)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    accuracy = json.loads(done.stdout)["rounds"][-1]["metrics"]["accuracy"]
    return f"{accuracy:.1%}", f"{after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime:.0f} s"


def divide_by_class(folder: Path, clients: int, target: Path) -> Path:
    """Link a folder's images into `target`, so that each client has as few classes as possible, and return it."""
    by_class = defaultdict[str, list[Path]](list)
    for number, image in enumerate(find_layout(folder, IMAGE_FILES, 1).files):
        link = target / "test" / "common" / image.label / f"{number}{image.path.suffix}"
        if image.split is Split.TEST:
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(image.path)
        else:
            by_class[image.label].append(image.path)
    shards = -(-clients // len(by_class))
    for place, (label, paths) in enumerate(sorted(by_class.items())):
        for number, path in enumerate(paths):
            client = (place * shards + number % shards) % clients
            link = target / "train" / f"client-{client}" / label / f"{number}{path.suffix}"
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(path)
    return target


def compute_features(folder: Path) -> tuple[npt.NDArray[Any], ...]:
    """Return the features and the classes of a folder's images, and which are test images."""
    with quiet():
        backbone = backbones.efficientnet()
    images = find_layout(folder, IMAGE_FILES, 1).files
    features: list[npt.NDArray[Any]] = []
    for begin in range(0, len(images), 8):
        batch = np.stack([example_of(image.path, SHAPE)[0] for image in images[begin : begin + 8]])
        features.append(backbone.predict_on_batch(batch.astype(np.float32)))
    x = np.concatenate(features)
    y = np.array([image.label for image in images])
    return x, y, np.array([image.split is Split.TEST for image in images])


def fit_references(folder: Path) -> dict[str, str]:
    """Return the test accuracy of scikit-learn's linear models."""
    x, y, tested = compute_features(folder)
    searches = {
        "central `LogisticRegression`": GridSearchCV(LogisticRegression(max_iter=1000), {"C": [0.1, 1, 10]}),
        "central `RidgeClassifier`": GridSearchCV(RidgeClassifier(), {"alpha": [2, 6, 20, 60]}),
    }
    return {
        name: f"{one.fit(x[~tested], y[~tested]).score(x[tested], y[tested]):.1%}" for name, one in searches.items()
    }


def time_model(file: Path, side: int = PRETRAINED_SIDE) -> dict[str, str]:
    """Return the cells with the size of a `model.tflite`, and the median processor time of a call in one thread."""
    with quiet():
        model = FrozenModel(file.read_bytes())
    image = np.zeros((side, side, 3), np.float32)
    seconds = []
    for _ in range(TIMED_CALLS):
        began = time.process_time()
        model.run(image, model.output(None))
        seconds.append(time.process_time() - began)
    return {
        "the model": f"{file.stat().st_size / 1e6:.1f} MB",
        "one image on one core": f"{1000 * median(seconds):.0f} ms",
    }


def name_classes(folder: Path) -> tuple[str, str]:
    """Return the option that makes a folder's classes public."""
    return "--classes", ",".join(sorted({image.label for image in find_layout(folder, IMAGE_FILES, 1).files}))


def measure_backbone(folder: Path, scratch: Path, model: str) -> dict[str, str]:
    """Return the cells of a folder's column in the table for one `--model`."""
    even = ("--clients", str(CLIENTS), "--model", model)
    accuracy, seconds = simulate(scratch, "photos", folder, *even, "--out", "out")
    price = time_model(next((scratch / "out").rglob(keys.MODEL_FILE)), choose_pretrained_side(model))
    public = (*even, *name_classes(folder))
    return {
        "5 equal clients": accuracy,
        "the task with `--classes`": simulate(scratch, "private", folder, *public)[0],
        "the same with epsilon 8": simulate(scratch, "private", folder, *public, "--example-epsilon", "8")[0],
        "processor time of the first run": seconds,
        **price,
    }


def measure(folder: Path, scratch: Path) -> dict[str, str]:
    """Return the cells of a folder's column."""
    even = ("--clients", str(CLIENTS))
    public = name_classes(folder)
    accuracy, first = simulate(scratch, "photos", folder, *even)
    _, second = simulate(scratch, "photos", folder, *even, "--out", "out")
    unequal, many = (divide_by_class(folder, count, scratch / f"by-class-{count}") for count in (CLIENTS, MANY_CLIENTS))
    runs: dict[str, tuple[str, Path, *tuple[str, ...]]] = {
        "5 clients with one or two classes": ("photos", unequal),
        "20 such clients, 10 in a round": ("photos", many),
        "secure aggregation": ("photos", folder, *even, "--secure-aggregation"),
        "epsilon 8 for each image": ("private", folder, *even, *public, "--example-epsilon", "8"),
        "the same with all images at one client": ("private", folder, "--clients", "1", "--example-epsilon", "8"),
        "`--model mobilenet`": ("included", folder, *even, "--model", "mobilenet"),
        "`--model small`": ("small", folder, *even, "--model", "small"),
    }
    return {
        "**5 equal clients**": f"**{accuracy}**",
        **{name: simulate(scratch, *arguments)[0] for name, arguments in runs.items()},
        **fit_references(folder),
        "processor time of the first run": first,
        "processor time of the second run": second,
        **time_model(next((scratch / "out").rglob(keys.MODEL_FILE))),
    }


def main() -> None:
    parser = argparse.ArgumentParser("python -m benchmarks.accuracy.image_classes", description=__doc__)
    parser.add_argument("folders", type=Path, nargs="+", metavar="FOLDER", help="Images in train/CLASS and test/CLASS.")
    parser.add_argument("--model", choices=["dinov2"], help="Measure only this one, for the table in ADR 52.")
    add_write_option(parser, "docs/tutorials/fine_tuning.md")
    options = parser.parse_args()
    columns = {}
    for folder in options.folders:
        print(f"measuring {folder.name}", file=sys.stderr)
        with tempfile.TemporaryDirectory() as scratch:
            places = folder.resolve(), Path(scratch)
            columns[folder.name] = measure_backbone(*places, options.model) if options.model else measure(*places)
    rows = [[name, *(cells[name] for cells in columns.values())] for name in next(iter(columns.values()))]
    page = DINOV2_PAGE if options.model and options.write else options.write
    show(markdown(["accuracy and cost", *columns], rows).replace("%", " %"), options.model or "image classes", page)


if __name__ == "__main__":
    main()
