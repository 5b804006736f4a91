"""Versions of real trees for a fake deployment, and the examples of a device on which their rule is wrong."""

from functools import cache
from pathlib import Path

import numpy as np

from edgetrain import keys
from edgetrain.contracts import InputSpec
from edgetrain.contracts.learners import Trees
from edgetrain.federated import weights
from edgetrain.federated.learners.registry import add_learner
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.learners import StandaloneProgram
from edgetrain.tables import Columns, Number
from tests.helpers.boosting import make_spec

COLUMNS = Columns(Number("heat"), Number("age"))
NAMES = {"task": "pumps", "labels": ("good", "worn")}
NAMES["input_spec"] = InputSpec(columns=COLUMNS.to_json(), label_column="state")
SPEC = add_learner(make_spec(COLUMNS, "classification", 2).model_copy(update=NAMES), Trees(depth=2))
#: Other pumps wear with heat, and this device's with age.
#: So the shared model answers `worn`, and the personal one `good`.
ROW = {"heat": 0.9, "age": 0.1}


def draw_rows(count: int, seed: int) -> np.ndarray:
    return np.random.default_rng(seed).random((count, 2)).round(4).astype(np.float32)


def write_examples(folder: Path, count: int, seed: int = 0, *, cause: str = "age") -> Path:
    x = draw_rows(count, seed)
    states = np.where(x[:, ["heat", "age"].index(cause)] > 0.5, "worn", "good")
    rows = [f"{heat:.4f},{age:.4f},{state}" for (heat, age), state in zip(x, states, strict=True)]
    folder.mkdir(exist_ok=True)
    (file := folder / f"{seed}.csv").write_text("\n".join(["heat,age,state", *rows, ""]))
    return file


@cache
def make_files(version: int) -> dict[str, bytes]:
    program = StandaloneProgram(SPEC)
    x = draw_rows(300, 100 + version)
    first = program.learner.make_initial_model()
    y = {"y": (x[:, 0] > 0.5).astype(np.int32)}
    shared = train_alone(program, first, x, y, SPEC.client, 12, seed=0, client="all")[0]
    return {
        keys.SPEC_FILE: SPEC.model_dump_json().encode(),
        keys.WEIGHTS_FILE: weights.encode(shared),
        keys.MODEL_FILE: program.learner.export(shared),
    }


def roll_out_trees(cloud, version: int) -> None:
    cloud.rollouts.roll_out(cloud.versions.publish("pumps", version, make_files(version)), 100)
