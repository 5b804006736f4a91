"""A small detector of centres, its objects, and its targets computed in plain loops."""

from functools import cache

import numpy as np
from keras import Input, Model, layers

from edgetrain.contracts import ClientSettings, TaskSpec, TensorSpec
from edgetrain.models.detection.centres import OBJECT_SIZE
from edgetrain.tasks.compiler import exporting, variables
from tests.helpers.models.networks import Exported, conv

BATCH = 4
MOST = 3
CLASSES = 3
CELLS = 4
RATE = 0.3
NOBODY = (-1, 0, 0, 0, 0, 0)
#: Scenes that together cover all cases of a target.
SCENES = {
    "one": [(1, 0.1, 0.2, 0.5, 0.7, 0)],
    "none": [],
    "a centre between cells": [(0, 0.25, 0.25, 0.75, 0.75, 0)],
    "a whole image, and a point": [(2, 0, 0, 1, 1, 0), (0, 0.9, 0.9, 0.9001, 0.9001, 0)],
    "two in one cell": [(0, 0.0, 0.0, 0.4, 0.4, 0), (1, 0.05, 0.05, 0.3, 0.3, 0)],
    "neighbours of a class": [(1, 0.0, 0.0, 0.45, 0.5, 0), (1, 0.5, 0.0, 1.0, 0.5, 0)],
    "a crowd": [(0, 0.1, 0.1, 0.3, 0.3, 0), (1, 0.5, 0.0, 1.0, 0.6, 1)],
    "three": [(0, 0.1, 0.1, 0.3, 0.3, 0), (1, 0.5, 0.0, 1.0, 0.6, 0), (2, 0.1, 0.5, 0.4, 1.0, 0)],
}


def objects_of(*names: str) -> np.ndarray:
    rows = [[*SCENES[name], *[NOBODY] * (MOST - len(SCENES[name]))] for name in names]
    return np.array(rows, np.float32)


def plain_targets(rows, cells=CELLS, least_spread=0):
    """Return heat map, boxes by cell, and cells in a crowd for one image, with explicit loops."""
    heat = np.zeros((cells, cells, CLASSES))
    boxes = {}
    crowded = np.zeros((cells, cells))
    y, x = np.mgrid[:cells, :cells]
    for label, xmin, ymin, xmax, ymax, crowd in np.asarray(rows, np.float64):
        if label < 0:
            continue
        if crowd:
            inside = (x + 0.5 > xmin * cells) & (x + 0.5 < xmax * cells)
            crowded[inside & (y + 0.5 > ymin * cells) & (y + 0.5 < ymax * cells)] = 1
            continue
        height = ymax - ymin
        width = xmax - xmin
        middle = (ymin + ymax) / 2 * cells, (xmin + xmax) / 2 * cells
        cell = tuple(min(int(coordinate), cells - 1) for coordinate in middle)
        spread = np.maximum(0.54 / 6 * np.array([height, width]) * cells, least_spread)
        bump = np.exp(-((y - cell[0]) ** 2) / (2 * spread[0] ** 2) - (x - cell[1]) ** 2 / (2 * spread[1] ** 2))
        heat[..., int(label)] = np.maximum(heat[..., int(label)], bump)
        offsets = [middle[0] - cell[0] - 0.5, middle[1] - cell[1] - 0.5]
        boxes.setdefault(cell, [*offsets, np.log(height / OBJECT_SIZE), np.log(width / OBJECT_SIZE)])
    return heat, boxes, crowded


@cache
def detector() -> Exported:
    def build():
        x = Input((8, 8, 2))
        a = conv(5, 3, strides=2)(x)
        b = layers.UpSampling2D()(conv(5, 3, strides=2)(a))
        return Model(x, conv(CLASSES + 4, 1, activation=None, name="answer")(layers.Add()([a, b])))

    model = exporting.seeded(build, 5)
    spec = TaskSpec(
        task="detector",
        title="",
        model="small",
        program_batch=BATCH,
        x=TensorSpec(name="x", shape=(8, 8, 2)),
        y=(TensorSpec(name="y", shape=(MOST, 6)),),
        weights=variables.weight_specs(model),
        labels=("a", "b", "c"),
        loss="centres",
        metrics=("ap50", "ap"),
        client=ClientSettings(),
    )
    return Exported(model, spec, exporting.export_program(model, spec))
