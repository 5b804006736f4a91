"""The benchmark of published results: what it keeps, what its tables show, and one published row."""

import os
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from benchmarks.papers import flamby, mcmahan, niid_bench, writers
from benchmarks.papers.__main__ import PARTS, PLOT, chosen, main
from benchmarks.papers.cells import difference, first_round, over_seeds
from benchmarks.papers.trials import Curves, Store, Trial
from benchmarks.tables import ROOT


def keep(store: Store, trial: Trial, figures: dict[str, list[float]], *, finished: bool = True) -> None:
    store._write(trial, Curves(dict(trial.options), figures, finished))


def test_cells_show_missing_seeds_and_the_difference_of_printed_figures() -> None:
    assert [over_seeds(some, 2) for some in ([], [70], [70, 72])] == [
        ("not run", ""),
        ("70.0 (1 of 2 seeds)", ""),
        ("71.0", "1.4"),
    ]
    assert (difference(68.44, 68.36), difference(67.0, 68.5)) == ("+0.0", "-1.5")
    assert (first_round([0.5, 0.97, 0.9], 0.97), first_round([0.5], 0.97)) == (2, None)


def test_a_pattern_names_a_part_a_row_or_a_run() -> None:
    assert chosen(["mcmahan"]) == [*mcmahan.TRIALS]
    assert chosen(["writers/fedavg", "writers/fedavg-1"]) == writers.trials_of("fedavg")
    with pytest.raises(ValueError, match="no run is called writer:"):
        chosen(["writer"])


def test_a_kept_run_counts_only_if_it_has_ended_with_the_same_options(tmp_path: Path) -> None:
    store = Store(tmp_path)
    trial = Trial("part/run", {"rounds": 1}, lambda: pytest.fail("it runs again"))
    keep(store, trial, {"accuracy": [0.5]}, finished=False)
    assert store.finished([trial]) == []
    keep(store, trial, {"accuracy": [0.5]})
    store.measure(trial)
    assert [run.accuracy for run in store.finished([trial])] == [[0.5]]
    assert store.read(Trial(trial.name, {"rounds": 2}, trial.inputs)) is None


def test_a_shortened_run_shows_its_rounds_and_fedavg_by_that_round(tmp_path: Path) -> None:
    store = Store(tmp_path)
    keep(store, niid_bench.TRIALS[0], {"accuracy": [0.5, 0.6] + [0.88] * 48})
    keep(store, niid_bench.TRIALS[1], {"accuracy": [0.7, 0.65]}, finished=False)
    assert niid_bench.table(store).splitlines()[2:4] == [
        "| FedAvg | 88.09 | 0.29 | 88.00 | -0.09 | 50 |  |",
        "| FedProx | 88.15 | 0.42 | 70.00 | -18.15 | 2 | 60.00 |",
    ]


def test_each_row_of_the_data_goes_to_one_client() -> None:
    parts = niid_bench.divided(np.arange(5000) % 10, 10, 0.5, 1)
    assert sorted(np.concatenate(parts)) == list(range(5000))


def test_personalised_rows_show_the_own_models_and_are_plotted(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    figures = {"accuracy": [0.8] * 100, "own models' weighted accuracy": [0.6] * 90 + [0.7] * 10}
    for row in writers.ROWS:
        keep(Store(tmp_path), writers.trials_of(row)[0], figures if row == "ditto" else {"accuracy": [0.8] * 100})
    assert main(["writers", "--kept", "--out", str(tmp_path)]) == 0
    assert "| ditto, own models | 60.0 (1 of 3 seeds) |  | 70.0 (1 of 3 seeds) |  | never |" in capsys.readouterr().out
    with Image.open(tmp_path / PLOT) as image:
        assert image.format == "PNG"


def test_a_part_without_its_data_is_skipped(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("EDGETRAIN_DATASETS", str(tmp_path))
    assert main(["writers", "--out", str(tmp_path)]) == 1
    assert "writers is skipped: set EDGETRAIN_DATASETS" in capsys.readouterr().err


@pytest.mark.parametrize("part", PARTS)
def test_the_page_has_each_parts_table_with_its_columns(part: str, tmp_path: Path) -> None:
    _, table = PARTS[part]
    head, *rows = table(Store(tmp_path)).splitlines()
    assert f"<!-- {part}:begin -->\n\n{head}\n" in (ROOT / "docs" / "papers.md").read_text()
    assert {row.count("|") for row in rows} == {head.count("|")}


@pytest.mark.tensorflow
@pytest.mark.skipif(
    not Path(os.environ.get("EDGETRAIN_DATASETS", "/nonexistent"), "heart").is_dir(),
    reason="EDGETRAIN_DATASETS has no folder heart",
)
def test_only_the_pooled_row_has_a_fifth_client() -> None:
    sources = [flamby.trials_of(method)[0].inputs()["data"] for method in ("scaffold", "pooled")]
    assert [sum(not part.held_out for part in source) for source in sources] == [4, 5]
