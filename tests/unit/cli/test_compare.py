"""`edgetrain compare`: errors, the table and the plot."""

import json

import pytest

from edgetrain.cli.display.comparison_image import draw_comparison
from edgetrain.cli.display.comparison_table import markdown
from edgetrain.contracts import StrategySettings
from edgetrain.documents.comparison import ComparisonDocument, CurvePoint, WayDocument
from tests.helpers.fakes.federation import play


@pytest.fixture(autouse=True)
def _no_pauses(monkeypatch):
    monkeypatch.setattr("edgetrain.cloud.clouds.LOCAL_PAUSE", 0.0)


def way(name: str, score: float, **more: object) -> WayDocument:
    last = CurvePoint(epochs=2.0, seconds=8.0, score=score, loss=0.5)
    given = {
        "way": name,
        "batch_size": 20,
        "learning_rate": 0.1,
        "warm_up_epochs": 0.0,
        "curve": (CurvePoint(epochs=0.0, seconds=0.0, score=0.1, loss=2.3), last),
        **last.model_dump(),
        "bytes_from_owners": 1_500_000,
        "bytes_to_owners": 0,
        "dollars": 0.00025,
        "costs": (),
        "error": None,
        **more,
    }
    return WayDocument.model_validate(given)


@pytest.fixture
def document() -> ComparisonDocument:
    large = way(
        "large_batch", 0.4, batch_size=160, learning_rate=0.8, error="TrainingFailed: the loss became nan in step 3"
    )
    return ComparisonDocument(
        task="femnist",
        model="small",
        parameters=117_694,
        program_id="p",
        dataset_id="d",
        generated=True,
        clients=100,
        examples=20_070,
        test_examples=2_233,
        metric="accuracy",
        run_id="run-1",
        rounds=40,
        clients_per_round=10,
        local_epochs=2,
        optimizer="sgd",
        strategy=StrategySettings(),
        seed=3,
        times=8,
        instance="ml.m5.large",
        prices_region="us-east-1",
        prices_date="2026-11-25",
        ways=(way("central", 0.9), large, way("federated", 0.8, bytes_to_owners=2_000_000)),
    )


def test_the_table(document) -> None:
    lines = markdown(document).splitlines()
    assert lines[0] == (
        "Task femnist, model small (117,694 parameters): 20,070 generated examples of 100 clients, "
        "2,233 test examples. "
        "Federated: 40 rounds of 10 clients, 2 local epochs, fedavg, seed 3 (run run-1)."
    )
    cells = [[cell.strip() for cell in line.strip("|").split("|")] for line in lines[2:7]]
    assert (cells[0][4], cells[1][0].strip("-")) == ("accuracy", "")
    assert cells[2:] == [
        ["central", "20", "0.1", "2.0", "90.0 %", "8.0", "1.5", "0.0", "0.0003"],
        ["central, 8 x the batch", "160", "0.8", "2.0", "40.0 %", "8.0", "1.5", "0.0", "0.0003"],
        ["federated", "20", "0.1", "2.0", "80.0 %", "8.0", "1.5", "2.0", "0.0003"],
    ]
    assert len({len(line) for line in lines[2:7]}) == 1
    assert lines[-1] == "central, 8 x the batch failed: TrainingFailed: the loss became nan in step 3"


def test_the_image_is_the_same_bytes_twice(document, tmp_path) -> None:
    drawn = [[path.read_bytes() for path in draw_comparison(document, tmp_path)] for _ in range(2)]
    assert drawn[0] == drawn[1]
    png, svg = drawn[0]
    assert png.startswith(b"\x89PNG")
    assert b"<svg" in svg


@pytest.mark.parametrize(
    ("words", "sentence"),
    [
        (("--task", "letters"), "there is no task 'letters': expected one of detection, digits, femnist"),
        (("--task", "digits", "--large-batch", "0"), "the factor for large batches is 0: expected at least 1"),
        (
            ("--task", "digits", "--warm-up-epochs", "-1"),
            "the warm-up has -1.0 epochs: expected 0 or more",
        ),
        (
            ("--task", "digits", "--instance", "ml.p9.huge"),
            "the price of instance type 'ml.p9.huge' is unknown: expected one of",
        ),
        (("--task", "digits", "--rounds", "0"), "rounds is 0: expected 1 or more"),
        (
            ("--task", "digits", "--central-epochs", "0"),
            "central training has 0.0 epochs: expected more than 0",
        ),
        (("--task", "digits", "--run", "none"), "there is no run 'none'"),
        (
            ("--task", "digits", "--run", "none", "--rounds", "2", "--strategy", "fedadam"),
            "--run uses a finished run: it cannot be combined with --rounds or --strategy",
        ),
    ],
)
def test_the_users_mistakes(edgetrain_, federation, words, sentence) -> None:
    federation.executions.on_start = lambda arn, _: pytest.fail(f"{arn} was started")
    outcome = edgetrain_("compare", *words)
    assert (outcome.code, outcome.stdout) == (2, "")
    assert outcome.sentence.startswith(sentence)


def test_without_data_the_message_says_what_to_import(edgetrain_, federation) -> None:
    words = "task 'digits' has no imported data: import some first with `edgetrain data import --task digits`"
    federation.executions.on_start = lambda arn, _: federation.executions.end(arn, "FAILED", "DataNotFound", words)
    outcome = edgetrain_("compare", "--task", "digits", "--json")
    assert outcome.code == 2
    assert json.loads(outcome.stdout)["error"] == {"code": "DataNotFound", "message": words}


def test_a_run_of_another_task_is_refused(edgetrain_, federation) -> None:
    play(federation, federation.executions.start("other", "{}"), {"task": "femnist", "run_id": "other"})
    outcome = edgetrain_("compare", "--task", "digits", "--run", "other")
    assert (outcome.code, outcome.sentence) == (2, "run 'other' trained task femnist: expected a run of task digits")
