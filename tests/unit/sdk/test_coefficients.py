"""A regression's table of coefficients: its numbers, its sentences, its file, and its part of the report."""

import io
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy import stats

import edgetrain
from edgetrain.contracts.learners import Regression
from edgetrain.datasets.tables.frames import convert_to_table
from edgetrain.errors import UsageError
from edgetrain.exporting.coefficient_files import format_csv
from edgetrain.federated.learners.base import Batch, Step
from edgetrain.federated.learners.registry import add_learner, create_learner
from edgetrain.models.runtime.learners import tabulate_coefficients
from edgetrain.sdk.models.coefficients import CoefficientTable
from edgetrain.server.reports.coefficients import build_section, choose_axis
from edgetrain.tables import Category, Columns, Number
from tests.helpers.boosting import make_spec
from tests.helpers.fakes.workers import without_workers
from tests.helpers.reports.pages import HOSTILE, stands_alone
from tests.helpers.reports.reading_html import parse

__all__ = ["without_workers"]  # a fixture

RNG = np.random.default_rng(0)
ROWS = pd.DataFrame({"age": RNG.integers(-20, 20, 400) * 1.0, "sex": RNG.choice(["F", "M"], 400)})
NUMBERS = 0.05 * ROWS.age + (ROWS.sex == "M") + RNG.normal(size=400)
EVENTS = NUMBERS > 0.5
QUICKLY = {"model": "regression", "label_column": "y", "progress": False, "processes": 1, "baselines": False}


def fit(rows, y, kind="classification", *, rounds=50, sources=None, weights=None, **settings):
    """Return the table of a regression on one client."""
    columns = Columns(
        *(
            Number(name, 0.0, deviation=cells.std() or 1.0, gaps=True)
            if cells.dtype == float
            else Category(name, sorted({*cells.dropna()}), gaps=True)
            for name, cells in rows.items()
        )
    )
    y = np.array(y, np.float32)
    spec = make_spec(columns, kind, int(y.max()) + 1 if kind == "classification" else 1)
    spec = add_learner(spec, Regression(**settings))
    learner = create_learner(spec)
    model = learner.make_initial_model()
    batch = Batch(columns.encode(convert_to_table("rows", rows), alone=True), y, weights, sources=sources)
    for step in (Step(number + 1, 0) for number in range(rounds)):
        model = learner.compute_next_model(model, learner.compute_sums(model, batch, step).sums, step)
        if learner.has_finished(model, step):
            break
    return CoefficientTable(tabulate_coefficients(spec, model))


def test_least_squares_have_students_intervals_and_no_ratios():
    table = fit(ROWS[["age"]][:30], NUMBERS[:30], "regression")
    line = stats.linregress(ROWS.age[:30], NUMBERS[:30])
    age = table["age"]
    assert (age.estimate, age.std_error, age.p_value) == pytest.approx((line.slope, line.stderr, line.pvalue), 1e-5)
    assert (age.low, age.high) == pytest.approx(stats.t.interval(0.95, 28, line.slope, line.stderr), 1e-5)
    assert age.ratio is None
    assert "Student's t with 28 degrees" in str(table)
    assert "No row was left out for a gap." in table.fit.notes
    assert not table.fit.warnings


def test_a_category_has_the_odds_ratio_of_its_counts():
    table = fit(ROWS[["sex"]], EVENTS)
    counts = pd.crosstab(ROWS.sex, EVENTS).to_numpy()
    expected = stats.contingency.odds_ratio(counts, kind="sample")
    male = table["sex=M"]
    assert (male.ratio, male.ratio_low, male.ratio_high) == pytest.approx(
        (expected.statistic, *expected.confidence_interval()), 1e-5
    )
    assert (male.column, male.reference, male.rows) == ("sex", "F", counts[1].sum())
    assert table["(intercept)"].ratio is None
    assert table.fit.summary == f"Logistic regression of 1 against 0, on 400 rows with {EVENTS.sum()} events."
    assert "sex=M vs F" in str(table)
    assert "sex=M" in table
    with pytest.raises(KeyError, match="expected one of"):
        table["sex=F"]


def test_each_class_is_compared_with_the_first_that_is_fitted():
    y = np.digitize(NUMBERS, [0, 1]) + 1
    y[:3] = 0
    table = fit(ROWS, y)
    assert [row.term for row in table] == [
        f"{term} [{one}]" for one in "23" for term in ("(intercept)", "age", "sex=M")
    ]
    assert "against 1, on 397 rows" in table.fit.summary
    assert "Classes with too few rows are not fitted: 0." in table.fit.notes


def test_terms_without_an_estimate_are_explained_and_have_no_row():
    rows = ROWS.assign(months=12 * ROWS.age, same=1.0, once=1.0 * (ROWS.index == 0))
    rows.loc[:2, "sex"] = "X"
    table = fit(rows, EVENTS)
    omitted = {one.term: (one.why, *one.partners) for one in table.fit.omitted}
    assert omitted == {"sex=X": ("small",), "months": ("collinear", "age"), "same": ("constant",), "once": ("small",)}
    for words in ("count as their reference: sex=X", "too few rows: once", "rows: same", "months (with age)"):
        assert words in str(table)
    assert {row.term: row.note for row in table} == {
        "(intercept)": None,
        "age": "includes the collinear months",
        "sex=M": "the reference includes sex=X",
    }
    with pytest.raises(KeyError, match="collinear"):
        table["months"]


@pytest.mark.parametrize("leak", [NUMBERS * 1e-3, NUMBERS * 1e3, EVENTS.map({True: "died", False: "well"})])
def test_the_column_that_separates_is_named_first(leak):
    table = fit(ROWS.assign(leak=leak), EVENTS)
    assert table.fit.status == "separated"
    assert table.fit.omitted[0].term.startswith("leak")
    assert table.fit.warnings[0].startswith("Separation")
    assert "Separation" in parse(build_section(table.fit)).text


def test_a_reference_without_events_is_suspected():
    ward = np.where(~EVENTS & (ROWS.index < 80), "a", np.resize(["b", "c"], 400))
    table = fit(ROWS.assign(ward=ward), EVENTS)
    assert "the reference ward=a" in table.fit.warnings[0]
    assert "separation" in table["age"].note


@pytest.mark.parametrize("rounds", [1, 3])
def test_an_unfinished_fit_says_so_everywhere(rounds):
    table = fit(ROWS, EVENTS, rounds=rounds)
    assert "NOT CONVERGED" in table.fit.summary
    assert "do not report" in parse(table._repr_html_()).text
    assert [*table.to_frame().note] == ["not converged"] * 3 * (rounds > 1)


@pytest.mark.parametrize(
    ("gaps", "settings", "words", "is_warning"),
    [
        (3, {}, "A few rows were left out for gaps in age.", False),
        (20, {}, "20 rows (5 %) were left out for gaps in age.", False),
        (200, {}, "200 rows (50 %) were left out for gaps in age.", True),
        (200, {"gaps": "mark"}, "The gaps are in age (200).", False),
    ],
)
def test_it_says_how_gaps_were_treated(gaps, settings, words, is_warning):
    table = fit(ROWS.assign(age=ROWS.age.mask(ROWS.index < gaps)), EVENTS, **settings)
    assert words in " ".join(table.fit.warnings if is_warning else table.fit.notes)
    assert bool(table.fit.warnings) == is_warning
    assert ("age=(missing)" in table) == bool(settings)


@pytest.mark.parametrize(
    ("given", "words"),
    [
        ({}, "overdispersed"),
        ({"robust": True}, "because the task has `robust=True`"),
        ({"weights": np.resize(np.float32([1, 2]), 400)}, "because the rows have weights"),
        ({"sources": np.arange(400) // 4}, "clustered by 100 sources"),
        ({"sources": np.arange(400) // 20}, "With only 20 sources"),
    ],
)
def test_it_explains_the_errors_of_counts(given, words):
    text = str(fit(ROWS, np.exp(NUMBERS).round(), "regression", counts=True, **given))
    assert words in text
    assert "rate ratio" in text
    assert ("overdispersed" in text) == (not given)


def test_cox_has_hazard_ratios_strata_and_no_intercept():
    table = fit(ROWS.assign(site=1.0), np.exp(-NUMBERS) * np.resize([1, 1, 1, -1], 400), "survival")
    assert [row.term for row in table] == ["age", "sex=M"]
    for words in ("hazard ratio", "300 events", "Each client is a stratum", "constant within each client: site"):
        assert words in str(table)


def test_names_stay_text_and_unique():
    rows = ROWS.assign(**{name: RNG.normal(size=400) for name in ("sex=M", "=1+1", HOSTILE)})
    table = fit(rows.assign(**{HOSTILE: rows[HOSTILE].mask(rows.index < 20)}), EVENTS)
    terms = [*pd.read_csv(io.BytesIO(format_csv(table.fit))).term]
    assert terms[:5] == ["(intercept)", "age", "sex=M", "sex=M #2", "'=1+1"]
    assert all(line.isprintable() for line in (*terms, *str(table).split("\n")))
    stands_alone(parse(build_section(table.fit)))


def test_an_extreme_ratio_neither_overflows_nor_hides_the_others():
    table = fit(ROWS.assign(age=ROWS.age * 1e-6), EVENTS)
    assert table["age"].ratio is None
    assert ">1e300" in str(table)
    axis = choose_axis(table[1:], is_ratio=True)
    assert axis.place(table["sex=M"].estimate) - axis.place(0) > 10
    assert parse(build_section(table.fit)).tags()["path"] == 1


@pytest.mark.usefixtures("without_workers")
def test_a_result_its_folder_and_its_report_have_the_same_table(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    rows = ROWS.assign(y=EVENTS * 1)
    data = {"north": rows[:200], "south": rows[200:]}
    result = edgetrain.simulate("risk", data=data, save="saved", **QUICKLY)
    table = result.coefficients
    saved = pd.read_csv("saved/coefficients.csv")
    assert [*saved][:6] == ["term", "estimate", "std_error", "low", "high", "p_value"]
    assert saved.iloc[:, :9].equals(table.to_frame().iloc[:, :9])
    assert saved.iloc[:, :9].equals(pd.DataFrame(table).iloc[:, :9])
    assert edgetrain.read_coefficients("saved").fit.terms == table.fit.terms
    assert "y=1 against y=0" in Path("saved/USAGE.md").read_text()
    assert "test_share=0" in table.fit.notes[-1]
    assert "odds ratio" in result._repr_html_()
    page = parse(result.report)
    stands_alone(page)
    assert table.fit.summary in page.text
    assert "trees" not in page.text

    whole = edgetrain.simulate("risk", data=data, test_share=0, **QUICKLY)
    assert whole.coefficients.fit.rows == 400
    assert "held out" not in str(whole.coefficients)
    assert "Its quality was not measured." in whole.report

    trees = edgetrain.simulate("other", data=data, save="saved", rounds=2, **QUICKLY | {"model": "trees"})
    assert trees.coefficients is None
    assert not Path("saved/coefficients.csv").exists()
    with pytest.raises(UsageError, match="has no coefficients"):
        edgetrain.read_coefficients("saved")
