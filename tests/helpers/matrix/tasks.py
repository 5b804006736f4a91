"""Make a cell's task as its user would. Networks for images then get smaller inputs, which saves most of their time."""

import re
from pathlib import Path

from edgetrain.tasks.builtin.detection import MIN_OBJECTS
from edgetrain.tasks.registry import get_task
from tests.helpers.matrix.cells import KERAS, NETWORK, Cell
from tests.helpers.matrix.commands import run_command
from tests.helpers.matrix.data import CLASSES, OBJECT, Data

KIND_OPTIONS = {
    "tables": "--label-column label",
    "logs": "--label-column label --window 1s --hop 1s",
    "forecasts": "--label-column kwh --ahead 6h --window 1d --hop 1h",
    "audio": "--window 0.5s",
}
HEADS = {"classes": f"labels = {CLASSES}", "numbers": 'labels = ("level",)\nkind = "regression"'}
KERAS_TASK = """
def model():
    from keras import Sequential, layers

    return Sequential([layers.Input((2,)), layers.Dense(8, activation="tanh"), layers.Dense(len(labels))])
"""
TRAINER_TASK = """
import numpy as np

example_shape = (2,)

def initial_weights():
    return {"kernel": np.zeros((2, len(labels)), "f4")}

def train(weights, x, y, batches):
    wanted = y.reshape(-1, 1) if len(labels) == 1 else np.eye(len(labels))[y]
    for rows in batches:
        weights["kernel"] -= 0.3 * x[rows].T @ (predict(weights, x[rows]) - wanted[rows]) / len(rows)
    return weights

def predict(weights, x):
    return x @ weights["kernel"]

def export(weights, folder):
    from tests.helpers.fakes.trainers import write_graph

    write_graph(folder, ["batch", 2], [("MatMul", weights["kernel"])])
"""
DETECTOR_TASK = """
from edgetrain import TensorSpec
from {base.__module__} import {base.__name__}

class Squares({base.__name__}):
    name = "{name}"
    labels = {labels}
    x = TensorSpec(name="x", shape=({side}, {side}, 3))
"""


def list_task_options(cell: Cell) -> list[str]:
    """Return the options that generate the cell's task. `--learn` is given if the data show the other target."""
    options = KIND_OPTIONS.get(cell.kind, "").split()
    if cell.model != NETWORK:
        options += ["--model", cell.model]
    if (cell.kind, cell.target) in {("images", "numbers"), ("audio", "numbers"), ("forecasts", "classes")}:
        options += ["--learn", cell.target]
    return options


def list_data_options(cell: Cell, data: Data) -> list:
    """Return the options that read all clients' data.

    Without --classes, a detector would take its classes from them.
    """
    return ["--data", data.clients, *(["--classes", OBJECT] if cell.kind == "boxes" else [])]


def list_build_options(cell: Cell) -> list:
    """Return the options that give a detector the same program as its data do, so that it is built once."""
    return ["--max-objects", MIN_OBJECTS] if cell.kind == "boxes" else []


def write_task(cell: Cell, file: Path, data: Data) -> None:
    """Write a task that takes nothing from the clients' data."""
    if cell.kind == "arrays":
        file.write_text(HEADS[cell.target] + (KERAS_TASK if cell.model == KERAS else TRAINER_TASK))
    elif cell.kind == "boxes":
        side = {"dinov2": 56, "centrenet": 32}.get(cell.model, 64)
        file.write_text(
            DETECTOR_TASK.format(base=find_detector(cell.model), name=file.stem, labels=(OBJECT,), side=side)
        )
    else:
        run_command(
            "tasks", "new", file.stem, "--out", file, "--sample", data.sample, "--public", *list_task_options(cell)
        )
    if cell.kind == "images":
        shrink_images(file, 28 if cell.model == "dinov2" else 32)


def find_detector(model: str) -> type:
    """Return the class from which a user derives a detector with this model."""
    built_in = type(get_task("detection").with_model(model))
    return next(base for base in built_in.__mro__ if base.__module__ != built_in.__module__)


def shrink_images(file: Path, side: int) -> None:
    """Give a generated classifier's input and backbone another side."""
    source = re.sub(r"Input\(\(\d+, \d+", f"Input(({side}, {side}", file.read_text())
    file.write_text(re.sub(r"(backbones\.\w+\()\d+", rf"\g<1>{side}", source))
