"""Generate tasks for tables without a description."""

import csv
import re
from dataclasses import replace
from datetime import datetime, timedelta

import numpy as np
import pandas as pd
import pytest
from sklearn.linear_model import LogisticRegression
from sklearn.metrics import balanced_accuracy_score, log_loss

import edgetrain
from edgetrain.contracts import FedSgd, TaskOrigin
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.proposals import task_source
from edgetrain.datasets.tables.survey import survey_tables
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.survey import Spread
from edgetrain.tables import Category, Columns, Date, Number
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.tables import table_source, tables_in

SIZES = [[1.5, 20.0], [2.5, 40.0], [3.5, 30.0], [4.5, 70.0]]
ROWS = 240
DAYS = [datetime(2020, 1, 1) + timedelta(days=5 * at) for at in range(ROWS)]
FRACTIONS = [at * 7 % 101 + 0.5 for at in range(ROWS)]


@pytest.fixture
def folder(tmp_path):
    """Return a function that writes clients' tables, given their column names and rows."""

    def write(names, *clients, separator=","):
        place = tmp_path / "tables"
        place.mkdir(exist_ok=True)
        for number, rows in enumerate(clients):
            with (place / f"client-{number}.csv").open("w", newline="") as opened:
                csv.writer(opened, delimiter=separator).writerows([*filter(None, [names]), *rows])
        return place

    return write


@pytest.fixture
def proposal(folder):
    """Return a function that returns the encoding of a column with these cells, or why it is left out."""

    def propose(cells, name="it", **options):
        rows = [[cell, FRACTIONS[at], "ab"[at % 2]] for at, cell in enumerate(cells)]
        survey = survey_tables(tables_in(folder([name, "size", "label"], rows[:100], rows[100:]), **options))
        return survey.left_out.get(name) or survey.columns.columns[0]

    return propose


def _rows(labels, numbers=SIZES):
    return [[*numbers[at % len(numbers)], label] for at, label in enumerate(labels)]


def test_mean_and_variance_cover_all_clients():
    rng = np.random.default_rng(1)
    spread = Spread()
    clients = [rng.normal(1e6, 3.0, size) for size in (1, 50, 7)]
    for numbers in clients:
        spread.add(np.append(numbers, np.nan))
    together = np.concatenate(clients)
    assert np.allclose(spread.mean, together.mean(), rtol=1e-12)
    assert np.allclose(spread.squares / spread.count, together.var(), rtol=1e-6)


@pytest.mark.parametrize("value", [0.1, 12345.6789])
def test_a_column_of_equal_numbers_is_not_blown_up(value):
    spread = Spread()
    spread.add(np.full(1000, value))
    spread.add(np.full(7, value))
    assert spread.scale[1] == 1


def test_means_have_the_digits_that_count(folder):
    rows = [[1013250.25 + at % 2, at / 1e6, "ab"[at % 2]] for at in (0, 1, 2, 5) * 3]
    source = task_source(survey_tables(tables_in(folder(["pressure", "rest", "kind"], rows))))
    assert 'Number("pressure", mean=1013250.75, deviation=0.5)' in source
    assert 'Number("rest", mean=2e-06, ' in source


@pytest.mark.parametrize(
    ("labels", "learned", "found"),
    [
        (["b", "a", "B", "a"], None, (("a", "b"), "it has words")),
        (["none", "a", "a", "none"], None, (("a", "none"), "it has words")),
        (["poor", "average", "good"] * 2 + ["average"], None, (("average", "good", "poor"), "it has words")),
        (["EU", "NA", "AS", ""], None, (("AS", "EU", "NA"), "it has words")),
        (["male", "NA", "female", ""], None, (("female", "male"), "it has words")),
        ([10, 9, 9, 10], None, (("9", "10"), "it has 2 different whole numbers, at most 20")),
        (["1.0", "0.0", "1.0", "0.0"], None, (("0", "1"), "it has 2 different whole numbers, at most 20")),
        (range(21), None, ((), "it has 21 different whole numbers, more than 20")),
        (range(21), "classes", (tuple(map(str, range(21))), "--learn classes")),
        ([10, 9, 9, 10], "numbers", ((), "--learn numbers")),
        ([0.5, 1, 2, 1], None, ((), "it has fractions")),
    ],
)
def test_labels_are_classes_or_numbers_by_one_rule(folder, labels, learned, found):
    survey = survey_tables(tables_in(folder(["length", "width", "kind"], _rows(labels)), "kind"), learned)
    assert (survey.classes, survey.why) == found
    assert survey.columns.names == ("length", "width")


@pytest.mark.parametrize(
    ("names", "rows", "found"),
    [
        (["a", "Target", "c"], [[1, 2, 3], [2, 1, 4]], "Target"),
        (["sex", "Outcome", "c"], [["f", 0, 3], ["f", 1, 4], ["m", 1, 4], ["m", 1, 4]], "Outcome"),
        (["who", "a", "kind"], [["Ann", 3, "x"], ["Bob", 4, "x"], ["Cy", 4, "y"], ["Di", 4, "y"]], "kind"),
        (["a", "b", "price"], [[1, 2, 3], [2, 1, 4]], "price"),
        ([], [[39, "clerk", "low"], [50, "clerk", "high"], [38, "cook", "low"], [53, "cook", "low"]], "3"),
    ],
)
def test_the_column_that_is_learned(folder, names, rows, found):
    survey = survey_tables(tables_in(folder(names, rows, separator=";")))
    assert (survey.label, survey.rows) == (found, len(rows))


@pytest.mark.parametrize(
    ("cells", "found"),
    [
        (["S", "c", " C ", "?"] * 60, Category("it", ["c", "S"], gaps=True)),
        (["<1H OCEAN", "20-29", "None"] * 80, Category("it", ["20-29", "<1H OCEAN", "None"])),
        (["2", "3.0", "5more", "3"] * 60, Category("it", ["2", "3", "5more"])),
        ([1, 3, "", "NA", "None", "#DIV/0!"] * 40, Number("it", 2.0, 1.0, gaps=True)),
        ([f"${1000 + at % 30 * 100:,}" for at in range(ROWS)], Number("it", 2450.0, 865.5, unit="$", thousands=",")),
        ([f"{at % 30} kg" for at in range(ROWS)], Number("it", 14.5, 8.655, unit="kg")),
        ([f"{at % 24}:30" for at in range(ROWS)], Date("it", ["hour"], zone="local")),
        ([f"{day:%Y-%m-%d}" for day in DAYS[:24]] * 10, Date("it", ["weekday"], zone="local")),
        ([f"{day:%d/%m/%Y}" for day in DAYS[:80]] * 3, Date("it", ["weekday", "season"], day_first=True, zone="local")),
        ([f"{day:%d %b %Y}" for day in DAYS], Date("it", ["weekday", "season"], zone="local")),
        (
            [f"{DAYS[at * 37 % ROWS]:%d %b %Y}" for at in range(ROWS)],
            Date("it", ["weekday", "season", "year"], 21.6363, 0.9484, zone="local"),
        ),
        (
            [f"{day:%m/%d/%Y}" for day in DAYS[:80]] * 3,
            Date("it", ["weekday", "season"], day_first=False, zone="local"),
        ),
        ([f"2024-03-31 {at % 24}:30+0{1 + at % 2}" for at in range(ROWS)], Date("it", ["hour"], zone="+01:00")),
        ([f"2024-03-31 {at % 24}:30{['-05', '+09'][at % 2]}:00" for at in range(ROWS)], Date("it", ["hour"])),
        (
            ["007", "7", "250.1", "250.10", "250", "250.0", "V58", "E880"] * 30,
            Category("it", ["007", "250", "250.0", "250.1", "250.10", "7", "E880", "V58"]),
        ),
        (["007", "7", "012"] * 80, Category("it", ["007", "7", "12"])),
        (["250.1", "250.10"] * 120, Category("it", ["250.1", "250.10"])),
        (["1", "3.0", "3", "1.0"] * 60, Number("it", 2.0, 1.0)),
        (["1.000,5", "1.002,5"] * 120, Number("it", 1001.5, 1.0, decimal=",", thousands=".")),
        (["2024-01-01"] * ROWS, "its dates cover less than two weeks"),
        ([f"note {at}" for at in range(ROWS)], "it has ids or free text"),
        ([f"town {at % 119}" for at in range(ROWS)], "it has more than 100 categories"),
        # The rows of each of these towns have a similar size.
        (
            [f"town {at // 2 % 101}" for at in range(ROWS)],
            "it is an id that repeats, which a model would learn by heart",
        ),
        (range(500, 500 + ROWS), "it counts the rows"),
        ([1704189600 + 3600 * at for at in range(ROWS)], "it has dates, times or ids, such as 1704189600"),
        ([""] * ROWS, "it is empty"),
    ],
)
def test_what_a_column_becomes(proposal, cells, found):
    assert proposal(cells) == found


@pytest.mark.parametrize(
    ("name", "is_id"),
    [
        ("rownames", True),
        ("patient_id", True),
        ("PassengerId", True),
        ("ID", True),
        ("paid", False),
        ("acid", False),
    ],
)
def test_ids_are_known_by_their_names_unless_they_are_kept(proposal, name, is_id):
    cells = [at * 37 % 1009 for at in range(ROWS)]
    assert (proposal(cells, name) == "it is an index or an id") == is_id
    assert isinstance(proposal(cells, name, kept=(name,)), Number)


@pytest.mark.parametrize(
    ("cells", "sentence", "option", "found"),
    [
        (
            [*FRACTIONS[:-1], "unknown"],
            "line 141: it is 'unknown', and most are numbers.*--missing",
            {"missing": ("Unknown",)},
            Number,
        ),
        (
            [f"{at % 12 + 1}/{at % 5 + 1}/2024" for at in range(ROWS)],
            "expected --date-order day-first or",
            {"day_first": False},
            Date,
        ),
        (
            [f"{day:%Y-%m-%d}" for day in DAYS[:-1]] + ["soon"],
            "it is 'soon': expected a date.*--missing",
            {"missing": ("soon",)},
            Date,
        ),
    ],
)
def test_what_cells_do_not_show_is_asked(proposal, cells, sentence, option, found):
    with pytest.raises(DataFileInvalid, match=sentence):
        proposal(cells)
    assert isinstance(proposal(cells, **option), found)


@pytest.mark.parametrize(
    ("names", "rows", "label", "sentence"),
    [
        (["a", "kind"], [[1, "x"], [2, "x"]], "kind", "kind has 1 class: expected 2 to 1,000, or another"),
        (
            ["a", "kind"],
            [["x", "x"], ["y", "y"]],
            "kind",
            "no input column besides kind; a is left out, because it has ids",
        ),
        (["a", "b"], [[1, "x"], [2, "y"]], "kind", "there is no column kind"),
        (
            ["a", "sex", "c"],
            [[1, "f", 3], [2, "f", 4], [5, "m", 4], [5, "m", 4]],
            None,
            "last column, c, or in .* sex: expected --label-column",
        ),
        (
            ["town", 2019, 2020],
            [["Bonn", 1.5, 2], ["Ulm", 2.5, 3]],
            None,
            "may be names or an example: expected --header or --no-header",
        ),
    ],
)
def test_tables_from_which_no_task_follows(folder, names, rows, label, sentence):
    with pytest.raises(DataFileInvalid, match=sentence):
        survey_tables(tables_in(folder(names, rows), label))


@pytest.mark.tensorflow
@pytest.mark.parametrize(("labels", "kind"), [(["b", 'a "1"'] * 4, "classification"), ([1.5, 2.5] * 4, "regression")])
def test_the_proposed_file_is_a_task_that_reads_these_tables(folder, tmp_path, labels, kind):
    rows = _rows(labels, [[1.5, '"); import os #' * 10], ["", "\\"], [2.5, "two\nlines"], [2.5, "\\"]])
    place = folder(["length", 'a """b', 'sort """of\\'], rows * 5, rows[:4])
    file = tmp_path / "mine.py"
    file.write_text(task_source(survey_tables(tables_in(place, 'sort """of\\'))))
    task = get_task(str(file))
    assert (task.name, task.kind) == ("mine", kind)
    first, second = table_source(task, place, HoldOut(0))
    assert len(first.y) == 40
    assert second.x.tolist() == [
        [1.5, 0, 1, 0, 0],
        [pytest.approx(2.1667), 1, 0, 1, 0],
        [2.5, 0, 0, 0, 1],
        [2.5, 0, 0, 1, 0],
    ]


@pytest.mark.parametrize(("rows", "widths"), [(3_999, ["32"]), (4_000, ["64", "64"]), (15_000, ["128", "128"])])
def test_the_network_grows_with_the_rows_unless_they_must_not_show(folder, rows, widths):
    survey = replace(survey_tables(tables_in(folder(["a", "b", "kind"], _rows("xyxy")))), rows=rows, clients=10)
    source = task_source(survey)
    assert re.findall(r'Dense\((\d+), activation="relu"', source) == widths
    assert ("momentum=0.7" in source) == (len(widths) > 1)
    for_private_runs = task_source(survey, TaskOrigin(kind="public"))
    assert re.findall(r'Dense\((\d+), activation="elu"', for_private_runs) == ["32"]
    assert "momentum" not in for_private_runs
    assert "FedSgd" not in for_private_runs


@pytest.mark.parametrize(
    ("changed", "fedsgd"),
    [
        ({"rows": 6_000}, FedSgd(weight_decay=0.001)),
        ({"rows": 40}, FedSgd(rounds=50, weight_decay=0.05)),
        ({"rows": 600}, FedSgd(rounds=50, weight_decay=0.02)),
        ({"rows": 600, "counts": (590, 10)}, FedSgd()),
        ({"rows": 600, "counts": (590, 10), "is_divided": True}, FedSgd()),
        ({"is_divided": True}, None),
        ({"clients": 1}, None),
    ],
)
def test_real_clients_and_rare_classes_get_fedsgd(folder, changed, fedsgd):
    survey = survey_tables(tables_in(folder(["a", "b", "kind"], _rows("xyxy"), _rows("yxyx"))))
    defined: dict = {}
    exec(task_source(replace(survey, **changed)), defined)  # noqa: S102
    assert defined["run_defaults"].fedsgd == fedsgd


@pytest.mark.parametrize(("faults", "thresholds"), [(21, {"1": 0.052}), (3, {"1": 0.025}), (41, None)])
@pytest.mark.parametrize("has_trees", [False, True])
def test_rare_classes_get_thresholds_from_all_clients_and_a_metric_that_shows_them(
    folder, faults, thresholds, has_trees
):
    """The first client has no row of the rare class, and the second spells both classes differently."""
    first = [[size, "no"] for size in FRACTIONS[:200]]
    second = [[FRACTIONS[at], "TRUE" if at < faults else "FALSE"] for at in range(200)]
    source = task_source(survey_tables(tables_in(folder(["size", "label"], first, second))), has_trees=has_trees)
    defined: dict = {}
    exec(source, defined)  # noqa: S102
    assert "class_weight" not in defined
    assert defined.get("class_thresholds") == thresholds
    assert ("training_defaults" in defined) == (thresholds is not None and not has_trees)
    assert defined["metrics"][0] == ("balanced_accuracy" if thresholds else "accuracy")


@pytest.mark.parametrize(
    ("counts", "changed", "widths"),
    [
        ((20_000, 400), {}, ["32"]),
        ((20_000, 500), {}, ["128", "128"]),
        ((20_000, 490, 10), {"classes": ("x", "y", "z")}, ["128", "128"]),
    ],
)
def test_few_rare_rows_get_a_small_network(folder, counts, changed, widths):
    survey = survey_tables(tables_in(folder(["a", "b", "kind"], _rows("xyxy"))))
    survey = replace(survey, counts=counts, rows=sum(counts), **changed)
    assert re.findall(r"Dense\((\d+)", task_source(survey)) == widths


@pytest.mark.parametrize(("inputs", "penalty"), [(29, []), (120, ["l1=0.004, l2=0.0"])])
def test_only_a_wide_table_gets_a_penalty_without_rare_classes(folder, inputs, penalty):
    survey = survey_tables(tables_in(folder(["a", "b", "kind"], _rows("xyxy"))))
    columns = Columns(*(Number(f"x{at}", mean=0.0, deviation=1.0) for at in range(inputs)))
    survey = replace(survey, columns=columns, counts=(500, 500), rows=1_000)
    assert re.findall(r"L1L2\((.*)\)", task_source(survey)) == penalty
    assert "regularizers" not in task_source(survey, TaskOrigin(kind="public"))


@pytest.mark.tensorflow
def test_a_network_has_true_probabilities_although_clients_have_other_shares_of_the_rare_class(tmp_path, monkeypatch):
    """The labels are drawn from known probabilities, which depend on two of forty columns."""
    monkeypatch.chdir(tmp_path)
    rng = np.random.default_rng(1)
    x = rng.normal(size=(6_000, 40)).round(2)
    true = 1 / (1 + np.exp(4.2 - 1.5 * x[:, 0] - 0.8 * x[:, 1]))
    fails = rng.random(len(x)) < true
    table = pd.DataFrame(x).add_prefix("x").assign(state=np.where(fails, "fails", "works"))
    table[:3_000].to_csv("old.csv", index=False)
    data = {"data": "old.csv", "label_column": "state", "clients": 5, "alpha": 0.5}
    result = edgetrain.simulate("pumps", model="network", **data, baselines=False, processes=1)
    answers = result.predict(table[3_000:])
    pooled = LogisticRegression().fit(x[:3_000], fails[:3_000]).predict_proba(x[3_000:])[:, 1]
    weighted = LogisticRegression(class_weight="balanced").fit(x[:3_000], fails[:3_000]).predict(x[3_000:])
    true = true[3_000:]
    fails = fails[3_000:]
    assert answers.values[:, 0].mean() == pytest.approx(true.mean(), rel=0.25)
    assert log_loss(fails, answers.values[:, 0]) < 1.05 * log_loss(fails, pooled)
    found = np.array(answers.classes) == "fails"
    assert balanced_accuracy_score(fails, found) > balanced_accuracy_score(fails, weighted)
