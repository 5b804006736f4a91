"""Tasks of each kind with their raw test data: generated ones, and real ones from the folder `EDGETRAIN_DATASETS`."""

import io
import json
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
from PIL import Image

from edgetrain import DataOptions
from tests.helpers.fakes.site_data import real

SIDE = 32
CLASSIFIER = f"""
labels = %r


def model():
    from keras import Sequential, layers

    first = [layers.Input(({SIDE}, {SIDE}, 3)), layers.Rescaling(1 / 255), layers.Conv2D(8, 3, strides=2, activation="relu")]
    return Sequential([*first, layers.MaxPooling2D(3), layers.Flatten(), layers.Dense(len(labels), activation="softmax")])
"""  # noqa: E501
DETECTOR = """
from edgetrain import ClientSettings, TensorSpec
from edgetrain.tasks.builtin.detection import Detection, answer_layer


class Own(Detection):
    name = %r
    x = TensorSpec(name="x", shape=(64, 64, 3))
    client = ClientSettings(epochs=4, batch_size=4, optimizer="adam", learning_rate=0.005, clip_norm=50.0)

    def models(self):
        return {"own": self.network}

    def network(self):
        from keras import Sequential, layers

        hidden = [layers.Conv2D(16, 3, strides=stride, padding="same", activation="relu") for stride in (2, 2, 1, 1)]
        return Sequential([layers.Input(self.x.shape), layers.Rescaling(1 / 128, -1), *hidden, answer_layer(len(self.labels))])
"""  # noqa: E501


@dataclass(frozen=True)
class Case:
    """The arguments of `import_data`, and the raw test data: one table, or images."""

    task: str
    data: dict[str, Any]
    files: list[Path]
    run: dict[str, Any] = field(default_factory=lambda: {"rounds": 4})


def of_table(name, folder, rows, label, **more):
    # An import would leave out a test row that equals a training row.
    rows = rows.drop_duplicates([name for name in rows if name != more.get("client_column")])
    is_test = np.arange(len(rows)) % 5 == 0
    test = rows[is_test].drop(columns=more.get("client_column", []))
    (folder / "new").mkdir()
    test.drop(columns=label).iloc[:, ::-1].to_csv(file := folder / "new" / "rows.csv", index=False)
    return Case(name, {"data": rows[~is_test], "test": test, "label_column": label, "model": "network", **more}, [file])


def machines(name, folder):
    rng = np.random.default_rng(0)
    rows = pd.DataFrame({"Heat": rng.normal(70, 10, 300).round(1), "Line": rng.choice([*"ABC"], 300)})
    rows["Age"] = np.where(rng.random(300) < 0.2, np.nan, rng.integers(1, 20, 300))
    rows["Fails"] = np.where(rows["Heat"] + 9 * (rows["Line"] == "B") > 75, "yes", "no")
    return of_table(name, folder, rows, "Fails", clients=3)


def penguins(name, folder):
    return of_table(name, folder, pd.read_csv(real("penguins/penguins.csv")), "species", clients=3)


def wisdm(name, folder):
    head, _, body = real("wisdm/WISDM_ar_v1.1_transformed.arff").read_text().partition("@data")
    rows = pd.read_csv(io.StringIO(body), names=re.findall(r'@attribute "?(\w+)', head), na_values="?")
    return of_table(name, folder, rows.drop(columns="UNIQUE_ID"), "class", client_column="user")


def squares(folder):
    """Write images with a red or a blue square in COCO's format, in the layout of BCCD."""
    rng = np.random.default_rng(0)
    for part, count in (("train", 96), ("test", 6)):
        (folder / part).mkdir(parents=True)
        images = []
        things = []
        for number in range(count):
            pixels = rng.integers(90, 140, (90, 120, 3), np.uint8)
            left, top = rng.integers(0, 60, 2).tolist()
            pixels[top : top + 28, left : left + 36] = [(230, 30, 30), (30, 30, 230)][number % 2]
            Image.fromarray(pixels).save(folder / part / f"{number}.png")
            images.append({"id": number, "file_name": f"{number}.png", "width": 120, "height": 90})
            things.append({"id": number, "image_id": number, "category_id": number % 2, "bbox": [left, top, 36, 28]})
        kinds = [{"id": 0, "name": "red"}, {"id": 1, "name": "blue"}]
        (folder / f"{part}.json").write_text(json.dumps({"images": images, "annotations": things, "categories": kinds}))
    return folder


def of_objects(name, folder, coco):
    """A classifier of the objects that are cut out of images with boxes: at most 60 of a class to train,
    and 4 to test.
    """
    for part, most in (("train", 60), ("test", 4)):
        document = json.loads((coco / f"{part}.json").read_text())
        files = {image["id"]: Path(image["file_name"]).name for image in document["images"]}
        for kind in document["categories"]:
            (place := folder / "cut" / part / kind["name"]).mkdir(parents=True)
            for thing in [one for one in document["annotations"] if one["category_id"] == kind["id"]][:most]:
                left, top, width, height = thing["bbox"]
                with Image.open(coco / part / files[thing["image_id"]]) as whole:
                    whole.crop((left - 5, top - 5, left + width + 5, top + height + 5)).save(
                        place / f"{thing['id']}.png"
                    )
    (task := folder / f"{name}.py").write_text(CLASSIFIER % (tuple(kind["name"] for kind in document["categories"]),))
    return Case(str(task), {"data": DataOptions(images=folder / "cut", clients=3)}, sorted(folder.glob("cut/test/*/*")))


def of_boxes(name, folder, coco):
    (task := folder / f"{name}.py").write_text(DETECTOR % name)
    return Case(str(task), {"data": DataOptions(coco=coco, clients=2)}, sorted(coco.glob("test/*"))[:6])


#: By the name of their task, which no other test of the part may use: they share a cloud.
CASES = {
    "machines": machines,
    "colours": lambda name, folder: of_objects(name, folder, squares(folder / "coco")),
    "squares": lambda name, folder: of_boxes(name, folder, squares(folder / "coco")),
    "penguins": penguins,
    "wisdm": wisdm,
    "cells": lambda name, folder: of_objects(name, folder, real("bccd")),
    "blood": lambda name, folder: of_boxes(name, folder, real("bccd")),
}
