"""An operator sees the trade of a version's thresholds, tries others, and publishes them."""

import re
import shlex
from pathlib import Path

import numpy as np
import pytest
from sklearn.metrics import confusion_matrix
from typer.testing import CliRunner

import edgetrain
from edgetrain.cli.app import app
from tests.helpers.advice import read_next
from tests.helpers.pumps import make_pumps

NEW = make_pumps(1500, seed=1)


@pytest.fixture
def deployment(shell, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EDGETRAIN_DATA_DIR", str(shell.data_dir))
    make_pumps(5000, seed=0).to_csv("old.csv", index=False)
    NEW.to_csv("new.csv", index=False)
    return edgetrain.connect(data_dir=shell.data_dir, progress=False)


def run(*words: str, code: int = 0) -> str:
    done = CliRunner().invoke(app, words, catch_exceptions=False)
    assert done.exit_code == code, f"{words}: {done.output}"
    return done.output


def write_task(name: str, line: str, *options: str) -> str:
    """Import the table for a task whose file has this line in place of any for its rare class."""
    data = ("--csv", "old.csv", "--label-column", "state", "--clients", "3")
    run("data", "import", "--task", name, *data, *options)
    file = Path(f"{name}.py")
    file.write_text(re.sub(r"(?m)^(class_weight|class_thresholds) = .*\n", "", file.read_text()) + f"\n{line}\n")
    run("data", "import", "--task", file.name, *data)
    return file.name


def test_from_the_table_to_a_live_version_with_another_threshold(deployment):
    file = write_task("pumps", 'class_thresholds = {"fails": 0.04}', "--model", "trees")
    assert 'It answers "fails" from a probability of 0.04 on.' in run("federate", "--task", file, "--rounds", "12")
    (trade,) = deployment.models.show("pumps").verdict.assessment.trades
    row = next(one for one in trade.rows if one.threshold == 0.1)
    assert re.search(rf"\n +0\.1 +{row.found} +{row.false_alarms} ", run("models", "show", "pumps"))

    own = deployment.models.predict("pumps", NEW)
    expected = tuple(np.where(own.values[:, own.labels.index("fails")] >= 0.1, "fails", "works"))
    assert own.classes != expected
    printed = re.findall(r"(?m)^\d+,(\w+),", run("predict", "pumps", "new.csv", "--threshold", "10%"))
    assert tuple(printed) == expected
    assert "'broken'" in run("predict", "pumps", "new.csv", "--threshold", "broken=0.1", code=2)
    (_, false_alarms), (_, found) = confusion_matrix(NEW["state"] == "fails", np.array(expected) == "fails")
    run("models", "download", "pumps", "--out", "saved")
    assert edgetrain.predict("saved", NEW, thresholds=0.1).classes == expected
    for tried in (
        edgetrain.evaluate("saved", "new.csv", thresholds={"fails": 0.1}),
        deployment.evaluate("pumps", data="new.csv", thresholds="0,1"),
    ):
        assert (tried.classes["fails"].right, tried.classes["fails"].answers) == (found, found + false_alarms)
    assert f"fails: finds {row.found} of" in run("evaluate", "pumps", "--threshold", "fails=0.1")

    assert "add up to 1.2" in run("models", "choose-thresholds", "pumps", "fails=0.6", "works=0.6", code=2)
    run("models", "promote", "pumps")
    promoted = " ".join(run(*read_next(run("models", "choose-thresholds", "pumps", "0.1"))).split())
    assert "Version 2 has the weights of version 1, with other thresholds." in promoted
    assert (promoted.count('"fails" from 0.04 to 0.1'), "is worse" in promoted) == (1, False)
    second = deployment.models.show("pumps")
    assert (second.version, second.is_live, second.verdict.assessment.classes["fails"].right) == (2, True, row.found)
    assert deployment.models.verify("pumps").intact
    assert deployment.verify(second.lineage["run_id"]).verified
    assert deployment.predict("pumps", NEW).classes == expected
    assert deployment.predict("pumps", NEW, thresholds=0.04).classes == own.classes
    assert "version 1, with other thresholds" in " ".join(run("models", "list", "--task", "pumps").split())
    later = run("federate", "--task", file, "--rounds", "1", "--base-version", "2")
    assert "keeps the thresholds that an operator has chosen for version 2" in later
    result = deployment.run(deployment.models.show("pumps", 3).lineage["run_id"]).wait()
    for threshold, answers in ((0.1, result.predict(NEW)), (0.3, result.predict(NEW, thresholds=0.3))):
        assert np.array_equal(np.array(answers.classes) == "fails", answers.values[:, 0] >= threshold)

    anew = run("federate", "--task", file, "--rounds", "12", "--promote")
    assert "keeps the thresholds that an operator has chosen for version 2" in anew
    assert deployment.models.show("pumps", 4).lineage["thresholds"]["fails"] == 0.1
    assert deployment.predict("pumps", NEW).thresholds == (0.1, 0.9)
    back = " ".join(run("models", "promote", "pumps", "--version", "1").split())
    assert '"fails" from 0.1 to 0.04' in back
    run(*shlex.split(re.search(r"`edgetrain (models choose-thresholds pumps [^`]+)`", back)[1]))
    assert deployment.models.show("pumps", 5).lineage["thresholds"]["fails"] == 0.1


def test_class_weights_get_their_warning_and_a_central_version_gets_thresholds(deployment):
    file = write_task("weighted", 'class_weight = {"fails": 20}', "--model", "network")
    trained = " ".join(run("train", "--task", file, "--epochs", "3").split())
    assert 'its probabilities of "fails" are too high' in trained
    assert re.search(r'`class_thresholds = \{"fails": 0\.0\d+\}`', trained)
    assert "0.5  " in run("evaluate", "weighted", "--data", "new.csv").partition("false alarms  precision")[2]
    second = deployment.models.choose_thresholds("weighted", 0.8)
    assert second.lineage["training_id"] == deployment.models.show("weighted", 1).lineage["training_id"]
    assert "keeps the thresholds" in run("train", "--task", file, "--epochs", "1", "--base-version", "2")
    assert deployment.models.show("weighted", 3).lineage["thresholds"] == {"fails": 0.8, "works": 0.2}
    answers = deployment.models.predict("weighted", NEW, version=3)
    assert np.array_equal(np.array(answers.classes) == "fails", answers.values[:, 0] >= 0.8)
