"""Tasks for a time to an event: their columns, their generation, their answers and their measurement."""

from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.common.reporter import Notes
from edgetrain.datasets.tables.frames import convert_to_table
from edgetrain.errors import DataFileInvalid, EdgetrainError, TaskInvalid, UsageError
from edgetrain.inputs.tables.events import EventColumn, with_signed_times
from edgetrain.tasks.registry import get_task
from tests.helpers.survival import COLUMNS, count_concordance, draw_patients

ROWS = draw_patients()
NEW = draw_patients(200, seed=1)


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def simulate(task="wards", data=ROWS, notes=None, **options):
    say = (lambda _: None) if notes is None else notes.append
    return edgetrain.simulate(task, data=data, processes=1, baselines=False, say=say, **options)


def recode(rows, censored, event):
    return rows.assign(death=rows.death.map({0: censored, 1: event}))


@pytest.mark.parametrize(
    ("censored", "event"), [(0, 1), ("no", "Yes"), ("N", "Y"), ("Alive", "Dead"), ("censored", "event"), (1, 2)]
)
def test_the_usual_codes_are_recognised_and_named(censored, event):
    notes = []
    edgetrain.new_task("wards", sample=recode(ROWS, censored, event), progress=Notes(notes.append), **COLUMNS)
    task = get_task("wards.py")
    assert (task.kind, task.labels, task.columns.names) == ("survival", ("days",), ("age", "sex"))
    assert f"{event} is the event, and {censored} means censored".lower() in " ".join(notes).lower()
    table = convert_to_table("new", recode(NEW, censored, event))
    _, y = with_signed_times(table, table.find("days"), EventColumn.find(task.input_spec))
    assert np.array_equal(~np.signbit(y[:, 0]), NEW.death)


@pytest.mark.parametrize(("given", "wanted"), [("death", [1, 0]), ("death=false", [0, 1]), ("death=1.0", [1, 0])])
def test_true_is_the_number_one(given, wanted):
    table = convert_to_table("rows", {"death": ["TRUE", "FALSE"]})
    assert [*EventColumn.parse(given).read(table, 0)] == wanted


def test_a_row_with_a_typo_gets_a_finite_answer():
    wrong = NEW.assign(age=[65e3, -65e3, *NEW.age[2:]])
    result = simulate(test=wrong, save="model", **COLUMNS)
    assert np.isfinite(result.predict(wrong).values).all()
    assert edgetrain.evaluate("model", data=wrong).metrics["concordance"] > 0.6


def test_a_time_of_zero_keeps_its_event_and_gaps_are_skipped():
    table = convert_to_table("rows", {"days": [0, 0, None, 4, 5], "death": [1, 0, 1, None, 0]})
    table, y = with_signed_times(table, 0, EventColumn("death"))
    assert [*map(str, y[:, 0])] == ["0.0", "-0.0", "-5.0"]
    assert table.notes == [("Skipped rows without a label", "rows, rows 2-3")]


@pytest.mark.parametrize(
    ("rows", "options", "message"),
    [
        (ROWS.assign(death=np.arange(400) % 3), {}, "death has 0, 1, 2, and the event is unclear.*death=VALUE"),
        (recode(ROWS, "C", "D"), {}, "the event is unclear"),
        (ROWS.assign(death=0), {}, "expected rows with the event"),
        (ROWS, {"event_column": "death=2"}, "expected rows with 2"),
        (ROWS.rename(columns={"death": "CNSR"}), {"event_column": "CNSR"}, "may mark the rows without the event"),
        (ROWS.assign(days=-1 - ROWS.days), {}, "expected a time from 0"),
        (ROWS, {"event_column": "days"}, "both name days"),
        (ROWS, {"event_column": "dead"}, "there is no column dead"),
        (ROWS, {"label_column": None}, "needs one label_column"),
        (ROWS, {"model": "trees"}, "trees.* cannot learn a time to an event"),
        (ROWS, {"model": "network"}, "network.* cannot learn a time to an event"),
        (ROWS, {"clients": 3, "alpha": 0.5}, "hazard ratios would be wrong"),
        (ROWS, {"window": "10rows"}, "event_column.* has no effect"),
        (ROWS, {"learn": "counts"}, "cannot be combined with event_column"),
    ],
)
def test_what_is_unclear_is_refused(rows, options, message):
    with pytest.raises((UsageError, DataFileInvalid), match=message):
        simulate(data=rows, **COLUMNS | options)
    assert not Path("wards.py").exists()


def test_one_table_is_one_stratum_whichever_way_it_is_given():
    notes = []
    result = simulate(notes=notes, test=NEW, **COLUMNS)
    assert f"{ROWS.death.sum()} of 400 rows have the event (death is 1)" in " ".join(notes)
    found = result.predict(NEW)
    assert found.labels == ("hazard_ratio",)
    assert result.history["concordance"][-1] == pytest.approx(count_concordance(NEW, found.values))
    assert f"rests on {NEW.death.sum()} events" in result.verdict.summary
    assert np.log(result.predict(ROWS).values).mean() == pytest.approx(0, abs=1e-3)

    ROWS.assign(death=np.where(ROWS.death, 2, np.arange(400) % 2)).to_csv("rows.csv", index=False)
    x, y = ROWS[["age", "sex"]], ROWS[["days", "death"]]
    records = y[["death", "days"]].astype({"death": bool}).to_records(index=False)
    ways = [("rows.csv", "death=2"), ((x, y), "death"), ((x, y.to_numpy()), "death"), ((x, records), "death")]
    for number, (data, event) in enumerate(ways):
        other = simulate(f"way{number}", data, label_column="days", event_column=event, test_share=0)
        assert other.predict(NEW).values == pytest.approx(found.values, rel=1e-4)

    simulate(notes=notes, clients=4)
    assert "made-up clients has its own baseline hazard" in " ".join(notes)


def test_a_saved_model_is_measured_on_other_files():
    data = {"north": ROWS, "south": draw_patients(seed=2, pace=4)}
    hazards = simulate(data=data, save="model", **COLUMNS).predict(NEW).values
    wanted = pytest.approx(count_concordance(NEW, hazards))
    assert edgetrain.evaluate("model", data=NEW).metrics["concordance"] == wanted
    with pytest.raises(EdgetrainError, match=r"death is .2.: expected the task's codes"):
        edgetrain.evaluate("model", data=recode(NEW, 1, 2))
    assert edgetrain.evaluate("model", data=recode(NEW, 1, 2), event_column="death=2").metrics["concordance"] == wanted
    assert edgetrain.evaluate("model", data=NEW.assign(death=1 - NEW.death, age=-NEW.age)).verdict.is_poor
    with pytest.raises(DataFileInvalid, match="has the event: expected some"):
        edgetrain.evaluate("model", data=NEW.assign(death=0))
    with pytest.raises(UsageError, match="names other events than task wards has"):
        simulate(data=data, event_column="death=0")
    with pytest.raises(UsageError, match="cannot learn a time to an event"):
        simulate(data=data, model="trees")


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("import Regression", "import Trees\nRegression = lambda **_: Trees()", "cannot learn a time to an event"),
        ('event_column = "death"', "", "expected the column of times and that of events"),
        ('kind = "survival"', 'kind = "regression"', 'expected kind = "survival"'),
        ("labels =", 'event_codes = ["2"]\nlabels =', "expected a dict"),
    ],
)
def test_a_wrong_file_is_refused(old, new, message):
    file = edgetrain.new_task("wards", bounds={"age": (20, 100)}, progress=False, **COLUMNS)
    file.write_text(file.read_text().replace(old, new))
    with pytest.raises(TaskInvalid, match=message):
        get_task("wards.py")
