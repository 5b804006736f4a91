"""`edgetrain compare`: compare a run of the deployed state machine with central training of the same program."""

import json
from pathlib import Path

import pytest
from jsonschema import validate

from edgetrain.documents.comparison import ComparisonDocument
from tests.helpers.cloud.shell import Shell
from tests.helpers.project import ROOT

SCHEMA = ROOT / "docs" / "reference" / "comparison.schema.json"


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("comparison")


@pytest.fixture(scope="module")
def compared(shell: Shell, folder: Path) -> ComparisonDocument:
    words = ("compare", "--task", "digits", "--rounds", "2", "--clients-per-round", "5", "--large-batch", "4")
    printed = shell.json(*words, "--warm-up-epochs", "1", "--out", str(folder))
    validate(printed, json.loads(SCHEMA.read_text()))
    return ComparisonDocument.model_validate(printed)


def test_three_ways_begin_alike_and_train_on_as_much(shell: Shell, compared: ComparisonDocument) -> None:
    central, large, federated = compared.ways
    assert [way.way for way in compared.ways] == ["central", "large_batch", "federated"]
    assert len({way.curve[0].model_copy(update={"seconds": 0}) for way in compared.ways}) == 1
    assert (large.batch_size, large.learning_rate) == (4 * central.batch_size, 4 * central.learning_rate)
    run = shell.json("runs", "show", compared.run_id)
    trained = sum(round_["examples"] for round_ in run["rounds"]) * run["client"]["epochs"]
    assert federated.epochs == pytest.approx(trained / compared.examples, abs=1e-4)
    assert [point.score for point in federated.curve[1:]] == [round_["accuracy"] for round_ in run["rounds"]]
    assert federated.seconds == pytest.approx(sum(round_["seconds"] for round_ in run["rounds"]), abs=0.01)
    assert federated.epochs <= central.epochs < federated.epochs + central.batch_size / compared.examples
    assert federated.epochs <= large.epochs < federated.epochs + large.batch_size / compared.examples
    assert central.score is not None
    assert central.score > central.curve[0].score


def test_data_transfer_and_cost(compared: ComparisonDocument) -> None:
    central, _, federated = compared.ways
    pixels = 4 * compared.examples * 8 * 8
    assert pixels < central.bytes_from_owners < 1.2 * pixels
    ten_models = 10 * 4 * compared.parameters
    assert ten_models < federated.bytes_from_owners < 1.1 * ten_models
    assert (central.bytes_to_owners, federated.bytes_to_owners) == (0, ten_models)
    for way in compared.ways:
        assert way.dollars == pytest.approx(sum(item.dollars for item in way.costs))
        assert all(item.dollars > 0 for item in way.costs)


def test_table_image_and_document_are_kept(compared: ComparisonDocument, folder: Path) -> None:
    assert {path.name for path in folder.iterdir()} == {
        "comparison.json",
        "comparison.md",
        "comparison.png",
        "comparison.svg",
    }
    assert ComparisonDocument.model_validate_json((folder / "comparison.json").read_text()) == compared
    assert f"run {compared.run_id}" in (folder / "comparison.md").read_text()


def test_a_run_that_is_there_is_compared_again(shell: Shell, compared: ComparisonDocument, tmp_path: Path) -> None:
    """One epoch, and a large batch that is no larger: both central curves equal the beginning of the earlier one."""
    words = ("compare", "--task", "digits", "--run", compared.run_id, "--large-batch", "1", "--warm-up-epochs", "0")
    printed = shell.json(*words, "--central-epochs", "1", "--out", str(tmp_path))
    again = ComparisonDocument.model_validate(printed)
    assert again.ways[2] == compared.ways[2]
    assert again.ways[0].epochs == pytest.approx(1, abs=0.02)
    curves = [[(at.epochs, at.score, at.loss) for at in way.curve] for way in (*again.ways[:2], compared.ways[0])]
    assert curves[0] == curves[1] == curves[2][: len(curves[0])]
