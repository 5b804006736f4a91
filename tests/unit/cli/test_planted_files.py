"""Search every file that commands and `save` write on this machine for planted people, for each kind of model."""

import shlex
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

import pytest
from typer.testing import CliRunner

import edgetrain
from edgetrain import DataOptions
from edgetrain.cli.app import app
from edgetrain.federated.learners.registry import LEARNERS
from edgetrain.inputs.registry import KINDS
from tests.helpers import planted
from tests.helpers.planted import CLIENTS, PLANTED, Search, search_folder


class Case(NamedTuple):
    """How a task's data are written and read, and the run's options.

    `shown` are the kinds of values that a report with examples has, and `formats` those that the model is saved in.
    """

    kind: str
    write: Callable
    data: dict
    run: dict
    shown: frozenset[str] = frozenset({"numbers"})
    formats: tuple[str, ...] = ("keras", "onnx")
    learner: str | None = None


NETWORK = {"rounds": 1}
TABLE_NETWORK = {"model": "network", **NETWORK}
TREES = {"model": "trees", "rounds": 4}
RECORDINGS = frozenset({"recordings"})
IMAGES = partial(planted.write_classes, planted.encode_image, "png")
SOUNDS = partial(planted.write_classes, planted.encode_sound, "wav")
CASES = {
    "network": Case("tables", planted.write_table, {}, TABLE_NETWORK),
    "trees": Case("tables", planted.write_table, {}, TREES, formats=("onnx",), learner="trees"),
    "regression": Case(
        "tables", planted.write_table, {}, {"model": "regression"}, formats=("onnx",), learner="regression"
    ),
    "survival": Case(
        "tables",
        planted.write_times,
        {"label_column": "label", "event_column": "death"},
        {},
        frozenset(),
        formats=("onnx",),
        learner="regression",
    ),
    "text": Case("tables", planted.write_table, {"text_column": "remark"}, TABLE_NETWORK, formats=("keras",)),
    "personal-network": Case("tables", planted.write_own_rule, {}, {**TABLE_NETWORK, "personal": True}, formats=()),
    "personal-trees": Case(
        "tables", planted.write_own_rule, {}, {**TREES, "personal": True}, formats=(), learner="trees"
    ),
    "arrays": Case("arrays", planted.write_arrays, {}, NETWORK),
    "log": Case("logs", planted.write_log, {"window": "1s", "hop": "1s"}, {}, learner="linear"),
    "forecast": Case(
        "logs",
        planted.write_log,
        {"label_column": "balance", "ignore_column": "label", "ahead": "1row", "window": "8rows"},
        {},
        learner="linear",
    ),
    "images": Case("images", IMAGES, {}, {"model": "small", **NETWORK}, RECORDINGS, formats=()),
    "sounds": Case("audio", SOUNDS, {}, {"model": "small", **NETWORK}, frozenset(), formats=()),
}
FORMATS = {"tables": "csv", "logs": "csv", "arrays": "npz", "images": "images", "audio": "audio"}


def run(command):
    done = CliRunner().invoke(app, shlex.split(command))
    assert done.exit_code == 0, done.stderr


def write_data(folder, write):
    folder.mkdir()
    for client in CLIENTS:
        write(folder, client)
    return folder


@pytest.fixture
def work(tmp_path, monkeypatch):
    """Return the current folder, which has only what Edgetrain writes."""
    (folder := tmp_path / "work").mkdir()
    monkeypatch.chdir(folder)
    return folder


def test_every_kind_of_input_and_every_learner_has_a_case():
    assert {case.kind for case in CASES.values()} == {kind.name for kind in KINDS}
    assert {case.learner for case in CASES.values()} == {None, *LEARNERS}


@pytest.mark.tensorflow
@pytest.mark.parametrize("name", CASES)
def test_no_saved_file_has_a_persons_value(name, work, tmp_path):
    case = CASES[name]
    data = write_data(tmp_path / "data", case.write)
    if case.kind == "arrays":  # only a sample generates a task for them
        edgetrain.new_task("made", sample=data / f"{PLANTED}.npz")
    options = DataOptions(**{FORMATS[case.kind]: data}, test_share=0.45, **case.data)
    result = edgetrain.simulate("made", data=options, save="model", baselines=False, cores=1, **case.run)
    result.save_history("history.csv")
    for wanted in case.formats:
        result.save(wanted, wanted)
    assert getattr(edgetrain.get_task("made.py").learner, "name", None) == case.learner
    if "personal" in case.run:
        assert result.for_client(PLANTED).personal_choice != "shared"

    assert {"made.py", "report.html", "task.json", "USAGE.md"} <= {path.name for path in work.rglob("*")}
    assert search_folder(work) == {}
    assert Search().find(result.report_with_examples.encode()) >= case.shown


def test_commands_write_examples_only_into_the_report_that_is_asked_for(work, tmp_path):
    data = write_data(tmp_path / "data", planted.write_table)
    sample = data / f"{PLANTED}.csv"
    run(f"tasks new sampled --sample {sample} --label-column label")
    run(f"tasks new network --sample {sample} --label-column label --model network")
    run(f"tasks new grown --sample {data / 'ada.csv'} --label-column label")
    run(f"tasks update grown --csv {data}")
    simulate = f"simulate --task made --csv {data} --model trees --rounds 4 --cores 1 --save model"
    run(f"{simulate} --report-with-examples own.html")
    assert search_folder(work) == {"own.html": {"numbers"}}

    refused = CliRunner().invoke(app, f"{simulate} --report-with-examples model/own.html")
    assert (refused.exit_code, "expected a file outside that folder" in " ".join(refused.stderr.split())) == (2, True)
