"""A generated task has no category and no statistic of fewer than ten people."""

import runpy
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain import DataOptions
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.proposals import task_source
from edgetrain.datasets.tables.frames import convert_to_table
from edgetrain.datasets.tables.scales import GroupSpread
from edgetrain.datasets.tables.survey import survey_tables
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.notes import has_code
from edgetrain.tables import Category, Columns
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.tables import table_source, tables_in

ROWS = 300
PAY = np.random.default_rng(0).normal(50_000, 9000, ROWS).round()


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def make_rows(**columns):
    return pd.DataFrame({"pay": PAY, "illness": ["flu", "cold"] * 150, "label": ["a", "b", "b"] * 100, **columns})


def write(rows, clients=3):
    """Deal the rows out to some clients, so that none of them has a whole group."""
    (folder := Path("tables")).mkdir(exist_ok=True)
    for client in range(clients):
        rows[client::clients].to_csv(folder / f"{client}.csv", index=False)
    return folder


def survey(rows, **options):
    return survey_tables(tables_in(write(rows), "label", **options))


def find_column(found, name):
    return found.columns.columns[found.columns.names.index(name)]


@pytest.mark.parametrize(("people", "values"), [(9, ["cold", "flu"]), (10, ["cold", "flu", "gout"])])
def test_a_category_needs_ten_people_in_all_tables_and_spellings(people, values):
    rows = make_rows()
    rows.loc[: people - 1, "illness"] = np.resize(["gout", "GOUT "], people)
    found = survey(rows)
    assert (find_column(found, "illness").values, bool(found.columns.with_rare)) == (values, people == 9)


def test_spellings_of_yes_count_together():
    found = survey(make_rows(smokes=["yes"] * 5 + ["true"] * 5 + ["no"] * 290))
    assert len(find_column(found, "smokes").values) == 2


@pytest.mark.parametrize(
    ("name", "ids", "is_person"),
    [
        ("patient_id", [f"P-{at // 12}" for at in range(ROWS)], True),
        ("CustomerID", np.arange(ROWS) // 12, True),
        ("subject", np.arange(ROWS) // 12, True),
        ("store_id", np.arange(ROWS) // 12, False),
        ("student", np.arange(ROWS) // 150, False),
    ],
)
def test_one_persons_rows_are_no_group(name, ids, is_person):
    rows = make_rows(**{name: ids})
    rows.loc[:11, ["illness", "pay"]] = "gout", 9e6
    found = survey(rows)
    assert ("gout" in find_column(found, "illness").values) != is_person
    assert (find_column(found, "pay").deviation < 12_000) == is_person


def test_ids_that_only_later_tables_show_count_the_people():
    rows = make_rows(speaker=[f"S-{at // 12}" for at in range(ROWS)])
    rows.loc[12:23, "illness"] = "gout"
    (folder := Path("tables")).mkdir()
    rows[:1].to_csv(folder / "a.csv", index=False)
    rows[1:].to_csv(folder / "b.csv", index=False)
    assert find_column(survey_tables(tables_in(folder, "label")), "illness").values == ["cold", "flu"]


def test_a_column_of_only_rare_categories_is_left_out_or_refused():
    rows = make_rows(town=[f"town{at % 50}" for at in range(ROWS)])
    assert "each of its values is one of fewer than 10 people" in survey(rows).left_out["town"]
    with pytest.raises(DataFileInvalid, match=r"town cannot be kept, because .* --categories"):
        survey(rows, kept=("town",))


@pytest.mark.parametrize(("usual", "reason"), [(np.nan, "have a value in it"), (0, "differ from the others")])
def test_numbers_of_a_few_people_give_no_scale(usual, reason):
    rows = make_rows(bonus=[81_234.0] * 9 + [usual] * 291, flag=[1] * 3 + [0] * 297)
    found = survey(rows)
    assert reason in found.left_out["bonus"]
    assert find_column(found, "flag").scales == [(0, 1)]
    assert find_column(survey(rows, kept=("bonus",)), "bonus").scales == [(0, 1)]


def test_extreme_cells_labels_and_dates_leave_no_trace_in_the_file():
    def generate(factor):
        pay = np.append(PAY[:-9], factor * np.arange(1e6, 1e7, 1e6))
        days = pd.date_range("2001-01-01", periods=ROWS, freq="7D")[np.argsort(PAY)].astype(str)
        born = [f"{1900 + factor}-01-01", *days[1:]]
        found = survey(make_rows(pay=pay, price=[f"${one:.0f}" for one in pay], born=born, label=pay[::-1] + 0.5))
        return task_source(found)

    assert generate(1) == generate(7)
    assert all(part in generate(1) for part in ('unit="$"', '"year"', "LabelScale(mean=5"))


@pytest.mark.parametrize("rows_of_each", [1, 7])
def test_ordinary_numbers_keep_their_exact_statistics(rows_of_each):
    values = np.random.default_rng(1).normal(1e6, 3, 10_000)
    running = GroupSpread()
    for rows in np.split(np.arange(len(values)), [1, 30, 9000]):
        running.add(values[rows], rows // rows_of_each)
    spread = running.measure(10)
    assert (spread.count, spread.mean, spread.squares) == pytest.approx((10_000, values.mean(), 10_000 * values.var()))


def test_a_person_with_most_rows_does_not_decide_the_mean():
    running = GroupSpread()
    running.add(np.append(np.full(100_000, 5.0), np.linspace(0, 100, 2000)), np.arange(102_000).clip(99_999))
    assert running.measure(10).mean == pytest.approx((200 * 5 + 2000 * 50) / 2200, abs=1)


def test_one_persons_sample_gives_the_scale_of_readings_but_not_their_age():
    file = edgetrain.new_task("made", sample=make_rows(patient_id=7, age=47))
    scales = {column.name: column.mean for column in runpy.run_path(file)["columns"].columns}
    assert scales == {"pay": pytest.approx(PAY.mean(), abs=2000), "age": 0}


def test_a_small_sample_gives_a_network_only_with_public_scales():
    rows = make_rows()[:9]
    np.savez("few.npz", x=PAY[:9], y=np.arange(9) % 2)
    for sample, options in ((rows, {"model": "network"}), ("few.npz", {})):
        with pytest.raises(UsageError, match=r"fewer than 10 people.*public=True"):
            edgetrain.new_task("made", sample=sample, **options)
    edgetrain.new_task("bounded", sample=rows, model="network", bounds={"pay": (0, 100_000)})
    pay, illness = runpy.run_path(edgetrain.new_task("public", sample=rows, public=True))["columns"].columns
    assert (pay.mean, illness.values) == (pytest.approx(PAY[:9].mean(), abs=1), ["cold", "flu"])


@pytest.mark.parametrize(("people", "is_noted"), [(9, False), (10, True)])
def test_an_import_notes_only_categories_that_the_task_could_get(people, is_noted):
    rows = make_rows()
    rows.loc[299, "illness"] = "fabry"
    Path("made.py").write_text(task_source(survey(rows), has_trees=True))
    rows.loc[: people - 1, "illness"] = "gout"
    source = table_source(get_task("made.py"), write(rows), HoldOut(0))
    assert sum(len(part.y) for part in source) == ROWS
    notes = [note for note in source.notes if has_code(note, "unknown_categories")]
    assert [note.endswith("(gout)") for note in notes] == [True] * is_noted


@pytest.mark.parametrize(
    ("cells", "is_noted"), [(["gout"], True), (["flu"] * 20 + ["gout"] * 9, False), (["flu", "gout"] * 10, True)]
)
def test_a_prediction_notes_a_rare_category_only_if_it_is_frequent_in_the_request(cells, is_noted):
    columns = Columns.of_json(Columns(Category("illness", ["flu"]), with_rare=["illness"]).to_json())
    table = convert_to_table("rows", pd.DataFrame({"illness": cells}))
    assert columns.encode(table, alone=True)[:, 0].tolist() == [cell == "flu" for cell in cells]
    assert bool(table.notes) == is_noted


def test_an_update_adds_only_what_ten_people_have():
    Path("made.py").write_text(task_source(survey(make_rows()), has_trees=True))
    rows = make_rows(ward=["east"] * 299 + ["cellar"], bonus=[81_234] + [None] * 299)
    rows.loc[:10, "illness"] = ["gout"] * 10 + ["fabry"]
    update = edgetrain.update_task("made.py", data=DataOptions(csv=write(rows)))
    assert (update.categories, update.columns) == ({"illness": ("gout",)}, ("ward",))
    assert runpy.run_path("made.py")["columns"].with_rare == ("illness", "ward")
    assert not any(word in Path("made.py").read_text() for word in ("fabry", "cellar", "8123"))
    edgetrain.update_task("made.py", categories={"illness": ["fabry"]})
    assert "fabry" in Path("made.py").read_text()
