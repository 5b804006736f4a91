"""A trainer's own settings and figures: what a run may set, what clients accept, and what leaves them."""

import re
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.errors import DataInvalid, InvalidRunInput, TaskInvalid
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.server.reports.reproduce import federate_command
from tests.helpers.fakes.trainer_files import TUNABLE, built_from

ROWS = {"a": 10, "b": 30}
DATA = {name: (np.full((count, 1), count, np.float32), np.arange(count) % 2) for name, count in ROWS.items()}


def write(folder: Path, more: str = "") -> Path:
    (folder / "tuned.py").write_text(TUNABLE + more)
    return folder / "tuned.py"


def simulate(folder: Path, more: str = "", /, **options) -> edgetrain.Result:
    options = {"rounds": 1, "processes": 1, "progress": False} | options
    return edgetrain.simulate(write(folder, more), data=DATA, test=DATA["a"], **options)


@pytest.mark.parametrize(
    ("given", "bias"),
    [
        (None, 0.25),
        ({"step": 1, "times": 2.0}, 2),
        (["step = 0.5", "way=down"], -0.5),
        (["times=3", "twice=True"], 1.5),
    ],
)
def test_train_gets_the_runs_values_and_else_its_defaults(tmp_path: Path, given, bias: float):
    found = simulate(tmp_path, set=given)
    assert found.weights["bias"].item() == bias
    assert [type(value) for value in found.run.client.tunable.values()] == [float, int, str, bool]


@pytest.mark.parametrize(
    ("given", "message"),
    [
        (["step=1.5"], "step is '1.5': expected a number from 0.0 to 1.0"),
        (["step=0,5"], "step is '0,5': expected a number from"),
        (["step=nan"], "step is 'nan'"),
        ({"step": True}, "step is True"),
        ({"times": 1.5}, "expected a whole number from 1 to 3"),
        ({"twice": 1}, "expected one of False, True"),
        (["way=Down"], "expected one of up, down"),
        (["dropout=1"], "dropout is not among the settings .* expected one of step, times, way, twice"),
        (["step"], "expected NAME=VALUE"),
        (["step=0", "step=1"], "each name once"),
    ],
)
def test_other_values_are_refused_by_name(tmp_path: Path, given, message: str):
    with pytest.raises(InvalidRunInput, match=message):
        simulate(tmp_path, set=given)


@pytest.mark.parametrize(
    ("more", "message"),
    [
        ('tunable["step"] = (0.5, 1.0)', "the default of step is 0.25: expected a number from 0.5"),
        ('tunable["step"] = (1, 0)', "expected bounds as a tuple"),
        ('tunable["way"] = [None]', "expected bounds as a tuple"),
        ('tunable["depth"] = (1, 2)', "tunable has depth: expected a parameter of train with a default"),
        ('tunable["epochs"] = (1, 2)', "which train gets from the run already"),
        ('train_metrics = ["a b"]', "expected a name of at most 64"),
    ],
)
def test_a_wrong_declaration_is_refused(tmp_path: Path, more: str, message: str):
    with pytest.raises(TaskInvalid, match=message):
        built_from(write(tmp_path, more))


def test_a_client_takes_the_bounds_from_the_code_that_its_owner_has_allowed(tmp_path: Path):
    built = built_from(write(tmp_path))
    wider = built.spec.trainer.tunable["step"].model_copy(update={"high": 100.0})
    forged = built.spec.model_copy(
        update={"trainer": built.spec.trainer.model_copy(update={"tunable": {"step": wider}})}
    )
    program = load_program(built.files["trainer.tar.gz"], forged)
    x, y = DATA["a"]
    settings = built.spec.client.changed({"tunable": {"step": 50.0}})
    with pytest.raises(DataInvalid, match=r"step is 50\.0: expected a number from 0\.0 to 1\.0"):
        program.train({"bias": np.zeros(1, np.float32)}, x, {"y": y}, settings, np.random.default_rng(0), deadline=None)


def test_a_report_gives_the_command_with_the_values(tmp_path: Path):
    found = simulate(tmp_path, set={"step": 0.5, "twice": True})
    assert "--set step=0.5 --set twice=True" in federate_command(found.run.input)


def test_declared_figures_are_means_by_examples_and_others_are_named(tmp_path: Path):
    said: list[str] = []
    found = simulate(tmp_path, rounds=2, say=said.append, folder=tmp_path / "run")
    assert found.history["size"].tolist() == [np.average([10, 30], weights=[10, 30])] * 2
    assert "other" not in found.history
    assert any(
        'train returns other, which is not sent: to record it, add train_metrics = ["other"]' in line for line in said
    )
    assert "size, during training" in (tmp_path / "run" / "report.html").read_text()


def test_a_private_run_gets_no_figure(tmp_path: Path):
    found = simulate(tmp_path, noise_multiplier=1.0, privacy_clip_norm=1.0, folder=tmp_path / "run")
    assert found.run.rounds[0].train_metrics == {}
    assert not [file for file in (tmp_path / "run" / "runs").rglob("*.json") if 'train_metrics":{' in file.read_text()]


@pytest.mark.parametrize(
    ("more", "ours"),
    [
        ("", set()),
        (
            "uses_sgd = True\n"
            "def train(weights, x, y, learning_rate, step=0.25, times=1, way='up', twice=False): "
            "return weights, {'steps': 1}",
            {"optimizer", "learning_rate"},
        ),
    ],
)
def test_a_report_has_only_the_settings_that_the_trainer_uses(tmp_path: Path, more: str, ours: set[str]):
    result = simulate(tmp_path, more, set={"step": 0.5})
    page = result.report
    assert {*re.findall(r">client\.(\w+)", page)} == {*result.run.trainer_settings} == {"tunable", *ours}
    assert "client.tunable.step</dt><dd>0.5<" in page
    assert (">rate<" in page) == bool(ours)
