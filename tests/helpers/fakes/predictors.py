"""Versions of every kind whose `model.tflite` is a matrix in JSON, for tests without TensorFlow."""

import json
from pathlib import Path

import numpy as np

from edgetrain import keys
from edgetrain.contracts import ClientSettings, InputSpec, TaskSpec, TensorSpec
from edgetrain.errors import DataInvalid
from edgetrain.models.inference import made_up_inputs, predictor
from edgetrain.tables import Category, Columns, Number, Text, Tokenizer
from tests.helpers.sentences import TOKENIZER

PUMPS = Columns(Number("Heat"), Category("Line", ["A", "B"]), Number("Age", mean=7.0, gaps=True), missing=["-999"])


class MatrixModel:
    """Replaces `FrozenModel`: the answer is the example times a matrix. A first number of 77 is an unknown id."""

    cuts_padding = False

    def __init__(self, model, threads=1, *, in_place=False, delegate=None):
        self.matrix = np.array(json.loads(model.read_bytes() if isinstance(model, Path) else model), np.float32)
        self.shape = (len(self.matrix),)
        self.outputs = {"logits": 0}

    def output(self, preferred=None):
        return "logits"

    def largest_tensor(self):
        return self.matrix.nbytes

    def run(self, example, output):
        if example.flat[0] == 77:
            raise DataInvalid("an example has an unknown id")
        with np.errstate(all="ignore"):
            return example.astype(np.float32).ravel() @ self.matrix


def use_matrices(monkeypatch):
    for module in (predictor, made_up_inputs):
        monkeypatch.setattr(module, "FrozenModel", MatrixModel)


def input_spec_of(table_columns=None, input_kind=None, input_names=(), x_range=None, **others):
    return InputSpec(columns=table_columns, kind=input_kind, names=input_names, range=x_range, **others)


def spec_for(shape, labels, kind="classification", steps=(), **of_input):
    y = TensorSpec(name="y", shape=steps if kind == "classification" else (len(labels),))
    return TaskSpec(
        task="pumps",
        title="Pumps",
        model="m",
        program_batch=1,
        x=TensorSpec(name="x", shape=shape),
        y=(y,),
        weights=(),
        labels=labels,
        loss="own",
        client=ClientSettings(),
        kind=kind,
        input_spec=input_spec_of(**of_input),
    )


def write_version(folder, spec, matrix):
    folder.mkdir(parents=True, exist_ok=True)
    (folder / keys.SPEC_FILE).write_text(spec.model_dump_json())
    (folder / keys.MODEL_FILE).write_text(json.dumps(np.asarray(matrix).tolist()))
    return folder


def write_pumps(folder):
    """A regression whose five answers are its encoded inputs."""
    spec = spec_for((5,), ("heat", "a", "b", "age", "gap"), "regression", table_columns=PUMPS.to_json())
    return write_version(folder, spec, np.eye(5))


def write_notes(folder, *others):
    """A regression whose answers are its inputs: six tokens for each of its texts, `note` and `others`."""
    columns = Columns(*(Text(name, 0) for name in ("note", *others)), tokenizer=Tokenizer(TOKENIZER, 6))
    spec = spec_for((columns.width,), [*map(str, range(columns.width))], "regression", table_columns=columns.to_json())
    return write_version(folder, spec, np.eye(columns.width))
