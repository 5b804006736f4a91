"""A task's `class_thresholds`: from its file into `task.json`, a saved simulation, and a grown file."""

import json
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.contracts import TaskSpec
from edgetrain.datasets.growth import Growth
from edgetrain.datasets.task_editing import TaskFile
from edgetrain.errors import TaskInvalid
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.registry import get_task
from edgetrain.tasks.thresholds import thresholds_of
from tests.helpers.fakes.workers import without_workers

__all__ = ["without_workers"]  # a fixture

TREES = (
    'from edgetrain import Trees\nfrom edgetrain.tables import *\ncolumns = Columns(Number("heat"))\n'
    "learner = Trees()\n"
)
TRAINER = """import numpy as np
example_shape = (1,)
def initial_weights(): return {"w": np.zeros(1, np.float32)}
def train(weights, x, y): return weights
def predict(weights, x): return np.zeros((len(x), 3))
"""


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write_task(more, start=TREES, labels=("ok", "worn", "fails")):
    Path("wear.py").write_text(f"{start}labels = {labels}\n{more}\n")
    return get_task("wear.py")


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ('{"fails": 0.1}', (0.45, 0.45, 0.1)),
        ("{2: 0.1, 1: 0.6}", (0.3, 0.6, 0.1)),
        ("[0.72, 0.2, 0.1]", (0.72, 0.2, 0.1)),
        ("[0.33, 0.33, 0.33]", None),
        ("None", None),
    ],
)
@pytest.mark.parametrize("start", [TREES, TRAINER], ids=["trees", "trainer"])
def test_classes_that_are_left_out_share_the_rest(start, given, expected):
    assert build_program(write_task(f"class_thresholds = {given}", start)).spec.thresholds == expected


@pytest.mark.parametrize(
    ("more", "message"),
    [
        ("class_thresholds = 0.1", "thresholds is 0.1: expected probabilities by class"),
        ('class_thresholds = {"fail": 0.1}', "has the class 'fail': expected each of ok, worn, fails"),
        ('class_thresholds = {"fails": 0}', "has 0 for the class 'fails': expected a probability above 0 and below 1"),
        ('class_thresholds = {"fails": float("nan")}', "has nan for the class"),
        ('class_thresholds = {"fails": "0.1"}', "has '0.1' for the class"),
        ("class_thresholds = [0.9, 0.2, 0.1]", "class_thresholds add up to 1.2 for all classes: expected a sum of 1"),
        ('class_thresholds = {"fails": 0.3, "ok": 0.7}', "leaves nothing for the class 'worn'"),
        ('class_thresholds = {"fails": 0.1}\nkind = "multilabel"', "the task's kind is multilabel"),
    ],
)
def test_wrong_thresholds_are_refused_by_name(more, message):
    with pytest.raises(TaskInvalid, match=f"wear.py: .*{message}"):
        write_task(more)


@pytest.mark.parametrize("given", ["[3, 7]", '{"heat": 80}', '{"ok": 0.8}'])
def test_a_stored_file_keeps_its_own_variable_thresholds(given):
    assert thresholds_of(write_task(f"thresholds = {given}")) is None


def test_thresholds_change_nothing_else_in_task_json():
    plain, rare = (build_program(write_task(more)) for more in ("", 'class_thresholds = {"fails": 0.1}'))
    before, after = (json.loads(one.files["task.json"]) for one in (plain, rare))
    assert after["preprocessing"].pop("edgetrain_thresholds") == after["thresholds"] == [0.45, 0.45, 0.1]
    assert after | {"thresholds": None} == before
    assert TaskSpec.model_validate_json(rare.files["task.json"]).with_thresholds(None) == plain.spec


def test_a_saved_simulation_predicts_by_its_thresholds_and_states_them():
    rng = np.random.default_rng(0)
    rows = pd.DataFrame({"heat": rng.normal(size=900).round(2)})
    rows["label"] = np.where(rng.random(900) < 1 / (1 + np.exp(3 - 1.5 * rows.heat)), "fails", "ok")
    write_task('class_thresholds = {"fails": 0.1}', labels=("ok", "fails"))
    edgetrain.simulate(
        "wear.py", data=rows, clients=3, rounds=8, save="saved", progress=False, processes=1, baselines=False
    )
    answers = edgetrain.predict("saved", rows[["heat"]])
    chances = answers.values[:, 1]
    assert ((chances > 0.1) & (chances < 0.5)).any()
    assert [*answers.classes] == np.where(chances >= 0.1, "fails", "ok").tolist()
    assert json.loads(Path("saved/class_thresholds.json").read_text())["thresholds"] == {"ok": 0.9, "fails": 0.1}


@pytest.mark.parametrize(
    ("count", "expected"),
    [(100, {"ok": 0.818, "fails": 0.0909, "worn": 0.0909}), (0, {"ok": 0.474, "fails": 0.0526, "worn": 0.474})],
)
def test_a_new_class_gets_its_share_and_the_others_keep_their_ratio(count, expected):
    task = write_task('class_thresholds = {"fails": 0.1}', labels=("ok", "fails"))
    source = TaskFile(Path("wear.py").read_bytes())
    source.grow(task, Growth({"worn": count}, counts={"ok": 900, "fails": 100}))
    Path("wear.py").write_bytes(source.encode())
    assert get_task("wear.py").class_thresholds == expected
