"""The default model for each kind of input learns real data.

Its answers are scored here, on examples that the command never saw.
"""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest
from sklearn.metrics import accuracy_score, r2_score
from typer.testing import CliRunner

import edgetrain
from edgetrain.cli.app import app
from edgetrain.inputs.registry import KINDS
from tests.helpers import real_data


@dataclass(frozen=True)
class Case:
    write: Callable
    #: They describe the data. None may tune the training.
    options: str
    #: The lowest accuracy that passes, or R² for a number.
    floor: float


def bound(names: str, limit: int) -> str:
    return " ".join(f"--bounds {name}=-{limit}:{limit}" for name in names.split())


PRIVATE = f"--task new --csv data --example-epsilon 3 {bound('ax ay', 4)} {bound('wx wy wz', 20)}"
EXERCISES = "0,1,2,3,4,5,6"
#: A name begins with its kind of input. The comments have the measured scores.
CASES = {
    "tables-network": Case(real_data.write_digit_table, "--task new --csv data --model network", 0.95),  # 0.970
    "tables-number": Case(real_data.write_diabetes, "--task new --csv data --model network", 0.47),  # 0.515
    "tables-trees": Case(real_data.write_digit_table, "--task new --csv data", 0.94),  # 0.960
    "arrays": Case(real_data.write_digit_arrays, "--task digits --npz data", 0.96),  # 0.979
    "images": Case(real_data.write_photographs, "--task new --images data", 0.93),  # 0.970
    "logs": Case(real_data.write_exercises, "--task new --csv data --window 2.56s", 0.81),  # 0.859
    "audio": Case(real_data.write_drums, "--task new --audio data", 0.78),  # 0.857
    "tables-private-number": Case(
        real_data.write_readings, f"{PRIVATE} {bound('label', 4)} --categories exercise={EXERCISES}", 0.26
    ),  # 0.30 to 0.37; the noise has no seed
    "logs-private": Case(
        real_data.write_exercises, f"{PRIVATE} {bound('az', 4)} --classes {EXERCISES} --window 2.56s --rate 50", 0.68
    ),  # 0.74 to 0.78
}


def score_answers(answers, inputs, truth):
    """Return R² for numbers, and otherwise the accuracy. Each window of a file has the file's class."""
    if answers.classes is None:
        return r2_score(truth, answers.values)
    if isinstance(inputs, list):
        by_file = {file.name: label for file, label in zip(inputs, truth, strict=True)}
        answered = [Path(file).name for file in answers.files]
        assert set(answered) == by_file.keys()
        truth = [by_file[name] for name in answered]
    return accuracy_score([*map(str, truth)], answers.classes)


@pytest.mark.parametrize("name", CASES)
def test_the_default_reaches_its_floor(name, tmp_path, monkeypatch, capsys):
    case = CASES[name]
    monkeypatch.chdir(tmp_path)
    inputs, truth = case.write(tmp_path / "data")
    done = CliRunner().invoke(
        app, f"simulate {case.options} --out model --no-baselines --cores 1", catch_exceptions=False
    )
    assert done.exit_code == 0, done.output
    score = score_answers(edgetrain.predict("model", inputs), inputs, truth)
    with capsys.disabled():
        print(f"\n{name}: {score:.3f}, with a floor of {case.floor}")  # noqa: T201
    assert score >= case.floor, done.output


def test_every_kind_of_input_has_a_case():
    assert {name.partition("-")[0] for name in CASES} == {kind.name for kind in KINDS}
