"""A small trainer, its simulation, and graphs for its `export`."""

import io
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import onnx
from onnx import helper, numpy_helper
from PIL import Image

import edgetrain
from edgetrain.cloud.session import Session
from edgetrain.common.reporter import Notes
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.simulation.clients import folder_stores
from edgetrain.simulation.federation import wrap_as_federation
from tests.helpers.fakes.box_sets import YOLO, thing, voc, write_files

TRAINER = """import numpy as np
example_shape, labels = (3,), ["no", "yes"]
def initial_weights():
    return {"kernel": np.eye(3, 2), "count": np.array(0), "mask": np.array([True, False]), "half": np.ones(1, "f2")}
def train(weights, x, y):
    return weights | {"kernel": weights["kernel"] + [0, 0.25], "count": weights["count"] + 3}
def evaluate(weights, x, y):
    return {"loss": 1.0, "accuracy": 0.5}
"""
ONNX_EXPORT = """def export(weights, folder):
    from tests.helpers.fakes.trainers import write_graph
    write_graph(folder, ["batch", 3], [("MatMul", weights["kernel"])])
"""
#: It learns the mean of all dogs' boxes, and finds that in every image.
DETECTOR = """import numpy as np
kind, labels, example_shape = "detection", ["cat", "dog"], (32, 64, 3)
image_input = {"mean": 0.5, "std": 0.5}
def initial_weights():
    return {"box": np.array([0, 0, 0.1, 0.1])}
def train(weights, x, y):
    assert x.dtype == np.uint8
    return {"box": np.mean([box for objects in y for label, *box in objects if label == 1], axis=0)}
def rows(weights):
    return np.array([[*weights["box"] * [64, 32, 64, 32], 0.9, 1]])
def predict(weights, x):
    return [rows(weights)] * len(x)
def export(weights, folder):
    from tests.helpers.fakes.trainers import write_detector
    write_detector(folder, rows(weights))
"""
X = np.random.default_rng(0).random((30, 3))
Y = np.arange(30) % 2


def simulated(folder: Path, source: str, **options) -> edgetrain.Result:
    (folder / "toy.py").write_text(source)
    data = {"a": (X[:10], Y[:10]), "b": (X[10:20], Y[10:20])}
    options |= {"rounds": 2, "processes": 1, "progress": False, "folder": folder / "run"}
    return edgetrain.simulate(folder / "toy.py", data=data, test=(X[20:], Y[20:]), **options)


def session_of(folder: Path, notes: list[str]) -> Session:
    """Return a session whose deployment has the versions that a simulation has published."""
    session = Session(lambda: None, Notes(notes.append))
    session.federation = wrap_as_federation(folder_stores(folder / "run", MemoryStateTable(), is_private=False))
    return session


def write_graph(
    folder: Path, sides: Sequence, steps: Sequence, output: str = "logits", kind: int = onnx.TensorProto.FLOAT
) -> Path:
    """Write a `model.onnx` with external data.

    A step is an operator's name, or a tuple of it, a constant or None, and attributes.
    """
    nodes = []
    constants = []
    last = "x"
    for at, step in enumerate(steps):
        operator, constant, attributes = (*step, {})[:3] if isinstance(step, tuple) else (step, None, {})
        inputs = [last] if constant is None else [last, f"constant{at}"][:: -1 if operator == "Gather" else 1]
        if constant is not None:
            constants.append(numpy_helper.from_array(np.float32(constant), f"constant{at}"))
        last = output if at == len(steps) - 1 else f"step{at}"
        nodes.append(helper.make_node(operator, inputs, [last], **attributes))
    given = helper.make_tensor_value_info("x", kind, sides)
    graph = helper.make_graph(nodes, "graph", [given], [onnx.ValueInfoProto(name=output)], constants)
    model = helper.make_model(graph, opset_imports=[helper.make_opsetid("", 17)], ir_version=8)
    onnx.save(model, file := folder / "model.onnx", save_as_external_data=True, location="numbers", size_threshold=0)
    return file


def write_token_graph(
    folder: Path,
    rows: np.ndarray,
    *,
    names: Sequence[str] = ("input_ids", "attention_mask"),
    length: int | str = "tokens",
    pad_id: int = 0,
    is_summed: bool = True,
) -> None:
    """Write a `model.onnx` that adds up the `rows` of a text's tokens. Without a mask, it leaves out the `pad_id`."""
    ids = "input_ids" if "input_ids" in names else names[0]
    mask = "attention_mask" if "attention_mask" in names else "is_token"
    constants = {"rows": np.float32(rows), "pad": np.array(pad_id), "one": np.array([1]), "two": np.array([2])}
    nodes = [
        helper.make_node("Equal", [ids, "pad"], ["is_padding"]),
        helper.make_node("Not", ["is_padding"], ["is_token"]),
        helper.make_node("Cast", [mask], ["flat"], to=onnx.TensorProto.FLOAT),
        helper.make_node("Unsqueeze", ["flat", "two"], ["factors"]),
        # Another type than 0 would select another row.
        helper.make_node("Add", [ids, "token_type_ids"], ["chosen"])
        if "token_type_ids" in names
        else helper.make_node("Identity", [ids], ["chosen"]),
        helper.make_node("Gather", ["rows", "chosen"], ["embedded"]),
        helper.make_node("Mul", ["embedded", "factors"], ["masked" if is_summed else "logits"]),
    ]
    if is_summed:
        nodes.append(helper.make_node("ReduceSum", ["masked", "one"], ["logits"], keepdims=0))
    inputs = [helper.make_tensor_value_info(name, onnx.TensorProto.INT64, [1, length]) for name in names]
    stored = [numpy_helper.from_array(array, name) for name, array in constants.items()]
    graph = helper.make_graph(nodes, "graph", inputs, [onnx.ValueInfoProto(name="logits")], stored)
    onnx.save(
        helper.make_model(graph, opset_imports=[helper.make_opsetid("", 17)], ir_version=8), folder / "model.onnx"
    )


def write_detector(folder: Path, rows: np.ndarray) -> Path:
    """Write a graph that has these final detections for every image of 32 x 64 pixels."""
    steps = [("ReduceMean", None, {"axes": [1], "keepdims": 0}), "ReduceMean", ("Mul", 0), ("Add", rows[None])]
    return write_graph(folder, [1, 3, 32, 64], steps, "output0")


def write_dogs(folder: Path, layout: str, missed: int) -> Path:
    """Write 30 training and 10 test images with a dog in the middle.

    `missed` of the latter have a second dog in a corner.
    """
    corner = thing(corners="<xmin>1</xmin><ymin>1</ymin><xmax>30</xmax><ymax>30</ymax>")
    files: dict[str, str | bytes] = {"classes.txt": "cat\ndog\n"} if layout == "yolo" else {}
    for number in range(40):
        split = "test" if number < 10 else "train"
        has_two = number < missed
        # Equal images would be copies, on which no model is tested.
        blocks = np.random.default_rng([*layout.encode(), number]).integers(256, size=(8, 16, 3), dtype=np.uint8)
        Image.fromarray(blocks).resize((400, 200)).save(image := io.BytesIO(), "JPEG")
        if layout == "yolo":
            files |= {f"{split}/images/{number}.jpg": image.getvalue(), f"{split}/labels/{number}.txt": YOLO}
        else:
            files |= {
                f"{split}/{number}.jpg": image.getvalue(),
                f"{split}/{number}.xml": voc(thing(), *[corner] * has_two),
            }
    return write_files(folder, files)
