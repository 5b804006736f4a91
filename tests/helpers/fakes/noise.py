"""Examples whose labels are pure noise, in each format,
and trainers that remember every example that they have seen.
"""

import json
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pandas as pd
from PIL import Image

from edgetrain import DataOptions
from tests.helpers.fakes.box_sets import thing, voc, write_files

LABELS = [f"class_{letter}" for letter in "abcdefgh"]
SIDE = 64
#: An example has 16 numbers, or 16 squares of one grey each. Which of them are bright selects a row of the model,
#: which counts labels.
MEMORY = f"""import numpy as np
labels = {LABELS}
def initial_weights():
    return {{"seen": np.zeros((2**14, len(labels)), "f4")}}
def rows(x):
    numbers = x if x.ndim == 2 else x[:, 8::16, 8::16, 0].reshape(len(x), -1)
    return (numbers[:, :14] > 127) @ 2 ** np.arange(14)
def train(weights, x, y):
    weights["seen"][rows(x), [int(np.ravel(one)[0]) for one in y]] += 1
    return weights
"""
CLASSIFIER = MEMORY + "def predict(weights, x):\n    return weights['seen'][rows(x)] - 1\n"
OF_NUMBERS = CLASSIFIER + "example_shape = (16,)\n"
OF_IMAGES = CLASSIFIER + f"example_shape = ({SIDE}, {SIDE}, 3)\n"
DETECTOR = f"""{MEMORY}kind, example_shape = "detection", ({SIDE}, {SIDE}, 3)
def predict(weights, x):
    return [np.array([[16, 16, 48, 48, 0.9, label]]) for label in weights["seen"][rows(x)].argmax(1)]
"""
TRAINERS = {
    **dict.fromkeys(("table", "tables", "frames", "npz", "arrays"), OF_NUMBERS),
    **dict.fromkeys(("classes", "clients_classes"), OF_IMAGES),
    **dict.fromkeys(("yolo", "voc", "coco"), DETECTOR),
}


@dataclass(frozen=True)
class Example:
    """`side` is that of its image's file, so that a copy can have another size."""

    numbers: np.ndarray
    label: int
    side: int = 2 * SIDE

    def save_image(self, path: Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        squares = Image.fromarray(np.uint8(self.numbers).reshape(4, 4))
        squares.resize((self.side, self.side), Image.Resampling.NEAREST).convert("RGB").save(path, quality=90)


def draw_examples(rng: np.random.Generator, count: int) -> list[Example]:
    numbers = (rng.uniform(10, 100, (count, 16)) + 145 * rng.integers(2, size=(count, 16))).round(2)
    return [Example(row, int(rng.integers(len(LABELS)))) for row in numbers]


def write_examples(kind: str, folder: Path, examples: list[Example], clients: int, **options) -> dict:
    """Write the examples, named by their positions, and return the arguments of an import.

    Data in memory take no options.
    """
    folder.mkdir()
    x = np.float32([one.numbers for one in examples])
    y = np.array([one.label for one in examples])
    table = pd.DataFrame(x).add_prefix("sensor_").assign(label=np.array(LABELS)[y])
    parts = {f"owner-{at}": slice(at, None, clients) for at in range(clients)}
    if kind == "arrays":
        return {"data": {name: (x[rows], y[rows]) for name, rows in parts.items()}}
    if kind == "frames":
        return {"data": {name: table[rows] for name, rows in parts.items()}, "label_column": "label"}
    if kind == "table":
        table.to_csv(folder / "all.csv", index=False)
        options |= {"csv": folder / "all.csv", "clients": clients}
    elif kind == "tables":
        for name, rows in parts.items():
            table[rows].to_csv(folder / f"{name}.csv", index=False)
        options |= {"csv": folder}
    elif kind == "npz":
        for name, rows in parts.items():
            np.savez(folder / f"{name}.npz", x=x[rows], y=y[rows])
        options |= {"npz": folder}
    elif TRAINERS[kind] is OF_IMAGES:
        for at, one in enumerate(examples):
            owner = "" if kind == "classes" else f"owner-{at % clients}"
            one.save_image(folder / owner / LABELS[one.label] / f"{at}.jpg")
        options |= {"images": folder, "clients": clients if kind == "classes" else None}
    else:
        _write_boxes(kind, folder, examples)
        options |= {kind: folder, "clients": clients}
    return {"data": DataOptions(**options)}


def _write_boxes(kind: str, folder: Path, examples: list[Example]) -> None:
    """Write images that have one box in their middle."""
    files = {"yolo": {"classes.txt": "\n".join(LABELS)}, "voc": {}}
    coco = {"images": [], "annotations": [], "categories": [{"id": at, "name": one} for at, one in enumerate(LABELS)]}
    for at, one in enumerate(examples):
        one.save_image(folder / f"{at}.jpg")
        low = one.side // 4
        high = 3 * one.side // 4
        corners = f"<xmin>{low}</xmin><ymin>{low}</ymin><xmax>{high}</xmax><ymax>{high}</ymax>"
        files["yolo"][f"{at}.txt"] = f"{one.label} 0.5 0.5 0.5 0.5\n"
        files["voc"][f"{at}.xml"] = voc(thing(LABELS[one.label], corners), size=(one.side, one.side))
        coco["images"].append({"id": at, "file_name": f"{at}.jpg", "width": one.side, "height": one.side})
        box = [low, low, high - low, high - low]
        coco["annotations"].append({"id": at, "image_id": at, "category_id": one.label, "bbox": box})
    write_files(folder, files.get(kind) or {"annotations.json": json.dumps(coco)})
