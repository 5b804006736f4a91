"""Small data of each kind, which every model learns in a few steps.

A writer puts labelled examples into a folder, and returns the right answers in the order of a prediction
for that folder.
"""

from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pandas as pd
from PIL import Image

from tests.helpers.meters import make_meter
from tests.helpers.sounds import make_whistle, save_sound

CLASSES = ("low", "up")
OBJECT = "square"
CLIENTS = ("north", "south")
#: Of a client. Without its test examples, a site still has as many as a new policy requires.
EXAMPLES = 80
SAMPLE_EXAMPLES = 50
NEW_EXAMPLES = 12
SIDE = 64
SQUARE = 24
RATE = 16
WINDOW = 16
HOURS_OF_WINDOW = 24


def draw_levels(rng, count, target):
    """Return what the inputs show, in two groups between -1 and 1, and the labels. Numbers are far from 0 and 1."""
    groups = np.arange(count) % 2
    levels = (2 * groups - 1) * rng.uniform(0.5, 1, count)
    return levels, np.array(CLASSES)[groups] if target == "classes" else (500 + 100 * levels).round(2)


def write_table(folder, rng, count, target):
    levels, labels = draw_levels(rng, count, target)
    size = 40 + 10 * levels + rng.normal(0, 0.5, count)
    table = pd.DataFrame({"size": size.round(2), "soil": rng.choice(["clay", "sand"], count), "label": labels})
    table.to_csv(folder / "rows.csv", index=False)
    return labels


def write_arrays(folder, rng, count, target):
    levels, labels = draw_levels(rng, count, target)
    y = labels if target == "classes" else levels[:, None]
    np.savez(folder / "rows.npz", x=np.float32(levels[:, None] * [1, -1] + rng.normal(0, 0.05, (count, 2))), y=y)
    return y.ravel()


def write_log(folder, rng, count, target):
    """Write a window for each example, in which the label shows in the level and the strength of a vibration."""
    levels, labels = draw_levels(rng, count, target)
    level = np.repeat(levels, WINDOW)
    seconds = np.arange(len(level)) / RATE
    shake = 3 * level + (1.2 + level) * np.sin(4 * np.pi * seconds) + rng.normal(0, 0.05, len(level))
    log = pd.DataFrame({"seconds": seconds, "shake": shake.round(3), "label": np.repeat(labels, WINDOW)})
    log.to_csv(folder / "log.csv", index=False)
    return labels


def write_meter(folder, rng, count, target):
    """Write hourly readings. Six hours ahead, the last reading is a worse answer than the mean."""
    meter = make_meter(HOURS_OF_WINDOW + 2 * count + 6, rng.integers(2**32))
    meter[:-6].to_csv(folder / "log.csv", index=False)
    return meter.kwh[HOURS_OF_WINDOW + 5 :].to_numpy()


def make_class_folders(folder, count):
    """Return a path without an ending for each example, in the folder of its class."""
    for name in CLASSES:
        (folder / name).mkdir()
    return [folder / name / f"{number:03}" for name in CLASSES for number in range(count // 2)]


def write_images(folder, rng, count, target):
    """Write stripes whose colour and direction show the class."""
    paths = make_class_folders(folder, count)
    for path in paths:
        number = CLASSES.index(path.parent.name)
        pixels = rng.integers(0, 50, (8, 8, 3), np.uint8)
        pixels[::2, :, number] += 200
        image = Image.fromarray(np.rot90(pixels, number)).resize((SIDE, SIDE), Image.Resampling.NEAREST)
        image.save(path.with_suffix(".png"))
    return np.array([path.parent.name for path in paths])


def write_sounds(folder, rng, count, target):
    paths = make_class_folders(folder, count)
    for path in paths:
        whistle = make_whistle(path.parent.name, rng.uniform(0.4, 0.5), pitch=rng.uniform(0.95, 1.05))
        path.with_suffix(".wav").write_bytes(save_sound(whistle))
    return np.array([path.parent.name for path in paths])


def write_boxes(folder, rng, count, target):
    """Write images with one bright square each, in YOLO's format. An answer has the corners."""
    (folder / "classes.txt").write_text(OBJECT)
    answers = []
    size = SQUARE / SIDE
    for number in range(count):
        pixels = rng.integers(0, 8, (SIDE, SIDE, 3), np.uint8)
        left, top = rng.integers(0, SIDE - SQUARE, 2)
        pixels[top : top + SQUARE, left : left + SQUARE] = 255
        Image.fromarray(pixels).save(folder / f"{number:03}.png")
        x = left / SIDE
        y = top / SIDE
        (folder / f"{number:03}.txt").write_text(f"0 {x + size / 2} {y + size / 2} {size} {size}")
        answers.append((x, y, x + size, y + size))
    return np.array(answers)


WRITERS = {
    "tables": write_table,
    "arrays": write_arrays,
    "images": write_images,
    "logs": write_log,
    "audio": write_sounds,
    "forecasts": write_meter,
    "boxes": write_boxes,
}


@dataclass(frozen=True)
class Data:
    """A folder with those of the `clients`, a public `sample`, and `new` examples whose right answers are `truth`."""

    clients: Path
    sample: Path
    new: Path
    truth: np.ndarray


def write_data(folder: Path, kind: str, target: str) -> Data:
    rng = np.random.default_rng(3)

    def write(name, count):
        (folder / name).mkdir(parents=True)
        return WRITERS[kind](folder / name, rng, count, target)

    for client in CLIENTS:
        write(f"clients/{client}", EXAMPLES)
    write("sample", SAMPLE_EXAMPLES)
    truth = write("new", NEW_EXAMPLES)
    for labels in (folder / "new").glob("*.txt"):
        labels.unlink()
    return Data(folder / "clients", folder / "sample", folder / "new", truth)
