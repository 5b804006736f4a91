"""Harrell's concordance, its interval, and its sums in tallies."""

import numpy as np
import pytest

from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES
from edgetrain.inputs.tables.events import sign_times
from edgetrain.models.runtime.learners import StandaloneProgram
from edgetrain.models.runtime.metrics.concordance import PairSums, compute_cox_loss, sum_pairs
from edgetrain.models.runtime.metrics.tallies import assess_tally, contradiction_in, metrics_of, tally_of
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.registry import get_task
from tests.helpers.survival import draw_patients, list_pairs


@pytest.mark.parametrize("seed", range(20))
def test_the_sums_are_those_of_all_pairs(seed):
    rng = np.random.default_rng(seed)
    count = int(rng.integers(2, 80))
    times, events, hazards = rng.integers(0, (6, 2, 1 + seed), (count, 3)).T
    weights = rng.uniform(0.5, 2, count) if seed % 2 else np.ones(count)
    sources = rng.integers(0, 30, count) if seed % 3 else np.arange(count)
    by_row = [one * np.outer(weights, weights) for one in list_pairs(times, events, hazards)]
    w, t = (np.bincount(sources, one.sum(0) + one.sum(1)) for one in by_row)
    wanted = count, events.sum(), len({*sources[events == 1]}), w.sum(), t.sum(), w @ w, w @ t, t @ t
    assert sum_pairs(sign_times(times, events), hazards, weights, sources) == pytest.approx(wanted)


@pytest.mark.parametrize("count", [30, 300])
def test_the_interval_has_the_true_value_in_about_95_of_100_tests(count):
    def measure(rows):
        return sum_pairs(sign_times(rows.days, rows.death), rows.age.to_numpy())

    truth = measure(draw_patients(100_000)).concordance
    intervals = np.array([measure(draw_patients(count, seed)).estimate() for seed in range(1, 401)])
    assert 0.92 < np.mean((intervals[:, 0] < truth) & (truth < intervals[:, 1])) < 0.985


def test_rows_without_an_event_have_no_concordance_and_no_loss():
    times = np.array([[-0.0], [-3.0]])
    assert sum_pairs(times, np.ones(2)) == PairSums(2)
    assert PairSums(2).estimate() is None
    assert compute_cox_loss(times, np.ones(2)) == 0


@pytest.fixture
def program(tmp_path, monkeypatch):
    (file := tmp_path / "wards.py").write_text(
        'from edgetrain import Regression\nfrom edgetrain.tables import *\nkind = "survival"\nlabels = ("days",)\n'
        'event_column = "death"\ncolumns = Columns(Number("age"))\nlearner = Regression()\nweighted = True\n'
    )
    program = StandaloneProgram(build_program(get_task(str(file))).spec)
    monkeypatch.setattr(program, "infer", lambda _, x: x)
    return program


def tally(program, rows, **beside):
    y = {"y": sign_times(rows.days, rows.death).astype(np.float32)[:, None], **beside}
    return tally_of(program, {}, rows[["age"]].to_numpy(np.float32), y, min_group=10)


def test_tallies_add_the_pairs_within_each_owner_and_none_of_too_few_events(program):
    owners = [draw_patients(100, 1), draw_patients(200, 2, pace=5)]
    small = draw_patients(50, 3).assign(death=np.arange(50) < 9)
    total = sum(tally(program, rows) for rows in (*owners, small))
    pairs, concordant = np.sum([[one.sum() for one in list_pairs(r.days, r.death, r.age)] for r in owners], 0)
    assert contradiction_in(program.spec, total) is None
    assert metrics_of(program.spec, total)["concordance"] == pytest.approx(concordant / pairs)
    found = assess_tally(program.spec, total)
    assert found.events == sum(rows.death.sum() for rows in owners)
    assert found.caveats[0].startswith("50 of the test examples are in no pair")
    assert "concordance" not in metrics_of(program.spec, tally(program, small))


def test_a_tally_depends_only_on_the_order_of_the_times(program):
    rows = draw_patients()
    assert np.array_equal(tally(program, rows), tally(program, rows.assign(days=rows.days**2 + 7)))


def test_a_tally_allows_for_weights_and_sources(program):
    rows = draw_patients(200)
    weights = np.random.default_rng(0).integers(0, 3, 200).astype(np.float32)
    is_pair, concordant = (one * np.outer(weights, weights) for one in list_pairs(rows.days, rows.death, rows.age))
    weighted = tally(program, rows, **{SAMPLE_WEIGHT: weights})
    assert metrics_of(program.spec, weighted)["concordance"] == pytest.approx(concordant.sum() / is_pair.sum())
    assert not assess_tally(program.spec, weighted).caveats

    repeated = rows.loc[rows.index.repeat(4)]
    once, copies = tally(program, rows), tally(program, repeated, **{SOURCES: repeated.index.to_numpy()})
    first, second = (assess_tally(program.spec, one).intervals["concordance"] for one in (once, copies))
    assert second == pytest.approx(first, abs=0.005)
