"""A mean over clients of what a trainer's `evaluate` returns is called so wherever it is shown."""

from dataclasses import replace
from pathlib import Path

import pytest

import edgetrain
from edgetrain import keys
from edgetrain.contracts import Manifest, RunRecord
from edgetrain.server.api.runs.watched_rounds import WatchedRounds
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.comparison import comparison
from edgetrain.storage.base import read_record
from tests.helpers.fakes.federation import DIGEST, PlayedRun
from tests.helpers.fakes.reading import MEAN, numbers_in
from tests.helpers.fakes.workers import without_workers
from tests.helpers.reports.runs import made
from tests.helpers.rounds.federation import RUN

__all__ = ["without_workers"]  # a fixture

BOTH = """kind, metrics = "regression", ["largest_error", "r2"]
train = lambda weights, data: weights
evaluate = lambda weights, data: {"loss": 1.0, "largest_error": max(abs(value - weights["mean"]) for value in data)}
predict = lambda weights, data: ([weights["mean"]] * len(data), list(data))
"""


@pytest.fixture
def earlier(federation) -> PlayedRun:
    """Return a trainer's run on devices, with the records of a version that did not name its means."""
    run = PlayedRun.begin(federation, federation.executions.start("old", "{}"), {"task": "digits", "rounds": 1})
    run.reported(1, 0.9)
    run.publish(0.9)
    record = read_record(federation.runs, key := keys.run_record("old"), RunRecord)
    changed = record.model_copy(update={"trainer": DIGEST, "devices_report": True})
    federation.runs.put(key, changed.model_dump_json(exclude={"format", "client_means"}).encode())
    manifest = read_record(federation.models, key := keys.model_file("digits", 1, keys.MANIFEST_FILE), Manifest)
    stored = manifest.model_dump_json(exclude={"lineage": {"client_means"}})
    federation.models.put(key, stored.replace(keys.PROGRAM_FILE, keys.TRAINER_FILE).encode())
    return run


@pytest.mark.parametrize(
    ("words", "shown"),
    [
        (("runs", "show", "old"), "loss, accuracy (means over clients)"),
        (("models", "list"), "accuracy 0.9000, loss 0.1000; means over clients"),
        (("models", "show", "digits"), "accuracy (mean over clients)"),
    ],
)
def test_commands_name_the_means_of_an_earlier_run(edgetrain_, earlier, monkeypatch, words, shown) -> None:
    monkeypatch.setenv("COLUMNS", "200")
    assert shown in edgetrain_(*words).stdout


def test_documents_and_the_api_name_them(edgetrain_, earlier, federation) -> None:
    run = edgetrain_("runs", "show", "old", "--json").document
    version = edgetrain_("models", "show", "digits", "--json").document
    assert [one["client_means"] for one in (*run["rounds"], run["model"], version)] == [["accuracy", "loss"]] * 3
    (round_,) = WatchedRounds(federation.runs, federation.state_table, federation.tickets, None).finished(
        "old", range(1, 2)
    )
    assert (round_.shown.title, round_.client_means) == ("Accuracy (mean over clients)", ("accuracy", "loss"))


def test_a_simulation_names_only_the_means(edgetrain_, tmp_path: Path) -> None:
    (file := tmp_path / "mean.py").write_text(MEAN + BOTH)
    for client, first in (("a", 0), ("b", 100)):
        numbers_in(tmp_path / "data" / client, range(first, first + 30))
    done = edgetrain_(
        "simulate",
        "--task",
        str(file),
        "--data",
        str(tmp_path / "data"),
        "--rounds",
        "1",
        "--out",
        str(out := tmp_path / "out"),
    )
    line, *_, closing = done.stdout.splitlines()
    assert " (means over clients), " in line
    assert "; loss, largest_error: means over clients)" in closing
    report = (out / "report.html").read_text()
    assert ("Largest error (mean over clients)" in report, "R² (mean" in report, "R²" in report) == (True, False, True)
    (manifest,) = (out / "models").rglob(keys.MANIFEST_FILE)
    assert Manifest.model_validate_json(manifest.read_bytes()).lineage.client_means == ("loss", "largest_error")

    data = {"data": tmp_path / "data", "rounds": 1, "progress": False}
    assert "(loss, largest_error: means over clients)" in repr(edgetrain.simulate(file, **data))
    assert edgetrain.simulate(file, **data, test=tmp_path / "data/a").client_means == ()


def test_a_report_without_metrics_promises_none_and_explains_no_means(tmp_path: Path) -> None:
    (file := tmp_path / "mean.py").write_text(MEAN + BOTH)
    data = {"north": numbers_in(tmp_path / "north", range(5))}
    edgetrain.simulate(file, data=data, test_share=0, rounds=1, processes=1, progress=False, folder=tmp_path / "run")
    (report,) = (file.read_text() for file in (tmp_path / "run").rglob("report.html"))
    assert "There are no metrics: no round" in report
    assert ("no data yet" in report, "A mean over clients is" in report) == (False, False)


def test_a_comparison_names_the_runs_that_have_means() -> None:
    world = made()
    world.start(rounds=1)
    world.play(1)
    exact = read_facts(world.stores, RUN)
    means = replace(exact, record=exact.record.model_copy(update={"run_id": "other", "client_means": ("accuracy",)}))
    page = comparison([exact, means])
    assert "other (mean over clients)" in page
    assert "other (accuracy: mean over clients)" in page
    assert f"{RUN} (mean" not in page
