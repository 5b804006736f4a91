"""The task that is generated for a forecast, and its examples.

Each reading is its row's number, so a window shows its rows.
"""

from datetime import timedelta

import numpy as np
import pandas as pd
import pytest

from edgetrain import DataOptions
from edgetrain.datasets.from_options import open_named_data
from edgetrain.datasets.kinds import TaskRequest
from edgetrain.datasets.logs.propose import propose_task
from edgetrain.datasets.one_client import make_reader_task
from edgetrain.errors import UsageError
from edgetrain.inputs.declarations import find_settings
from edgetrain.inputs.logs.dips import DIPS
from tests.helpers.meters import describe_forecaster


def make_log(rows=111, step="h"):
    return pd.DataFrame({"time": pd.date_range("2024-03-01", periods=rows, freq=step), "kwh": np.arange(rows)})


@pytest.fixture
def generate(tmp_path):
    """Return a function from logs by their paths, and data options,
    to their new task and a function that opens them.
    """

    def run(logs, **given):
        for name, log in logs.items():
            path = tmp_path / "logs" / f"{name}.csv"
            path.parent.mkdir(parents=True, exist_ok=True)
            log.to_csv(path, index=False)
        options = DataOptions(csv=tmp_path / "logs", **given)
        file = tmp_path / "load.py"
        request = TaskRequest(file=file, folder=open_named_data(options), options=options, say=print)
        exec(propose_task(request).source, names := {})  # noqa: S102
        spec = describe_forecaster(names["input_kind"])
        task = make_reader_task(spec.model_copy(update={"labels": names["labels"]}))
        return task, lambda **other: open_named_data(DataOptions(csv=options.csv, **given | other)).source(task)

    return run


def list_ends(part):
    return part.x[:][:, -1, 0].tolist()


@pytest.mark.parametrize(
    ("step", "rows", "ahead", "expected"),
    [
        ("h", 600, "1h", (1, 168, 1)),
        ("h", 600, timedelta(days=1), (24, 168, 1)),
        ("h", 200, "2 rows", (2, 48, 1)),
        ("15min", 2100, "1h", (4, 672, 1)),
        ("5min", 6100, "1h", (12, 2016, 5)),
        ("s", 600, "10s", (10, 40, 1)),
        ("D", 200, "1d", (1, 32, 1)),
        ("D", 200, "1w", (7, 32, 1)),
        ("D", 1500, "1month", (30, 395, 1)),
        ("h", 9000, "1month", (720, 2880, 5)),
        ("B", 200, "1w", (5, 32, 1)),
        ("B", 200, "3d", (3, 32, 1)),
        ("W", 260, "2 weeks", (2, 104, 1)),
        ("W", 160, "1w", (1, 104, 1)),
        ("W", 260, "1month", (4, 104, 1)),
        ("MS", 200, "1row", (1, 72, 1)),
        ("ME", 105, "1month", (1, 48, 1)),
        ("MS", 200, "1y", (12, 72, 1)),
        ("QS", 100, "6months", (2, 32, 1)),
        ("YS", 60, "1year", (1, 20, 1)),
    ],
)
def test_the_default_window_suits_the_rate_the_horizon_and_the_log(generate, step, rows, ahead, expected):
    settings = find_settings(generate({"one": make_log(rows, step)}, ahead=ahead)[0])
    assert (settings.ahead, settings.length, settings.hop) == expected
    assert settings.has_calendar == (step not in ("W", "YS"))


def test_the_label_is_the_first_channel_and_no_part_of_the_clock_is_one(generate):
    time = make_log().time.dt
    log = pd.DataFrame({"Date": time.date, "Hour": time.hour, "heat": np.sin(range(111)), "kwh": range(111)})
    settings = find_settings(generate({"one": log}, ahead="1h", label_column="kwh")[0])
    assert (settings.channels, settings.time_column, settings.rate) == (("kwh", "heat"), "Date+Hour", 1 / 3600)


@pytest.mark.parametrize("jitter", [0, 20])
def test_many_missing_readings_do_not_lower_the_rate(generate, jitter):
    log = make_log(900, "5min").sample(frac=0.65, random_state=0)
    log["time"] += pd.to_timedelta(np.random.default_rng(0).integers(jitter + 1, size=len(log)), "s")
    assert find_settings(generate({"one": log}, ahead="1h")[0]).ahead == 12


def test_a_unix_time_beside_a_date_is_the_whole_clock(generate):
    log = make_log()
    log = log.assign(date=log.time.dt.date, time=log.time.map(pd.Timestamp.timestamp))
    settings = find_settings(generate({"one": log}, ahead="1h")[0])
    assert (settings.time_column, settings.has_calendar) == ("time", True)


def test_the_latest_fifth_tests_and_no_training_label_is_in_its_future(generate):
    train, test = generate({"one": make_log()[::-1]}, ahead="4h", window="8rows")[1]()
    assert list_ends(test) == [*range(87, 107)]
    assert list_ends(train) == [*range(7, 84)]
    assert train.y.ravel().tolist() == [*range(11, 88)]


def test_no_label_is_made_up_for_a_gap(generate):
    (part,) = generate({"one": make_log(30).drop([20, 21])}, ahead="1h", window="8h", test_share=0)[1]()
    assert part.y.ravel().tolist() == [*range(8, 20), *range(23, 30)]


def test_rows_need_no_clock(generate):
    train, test = generate({"one": make_log(108)[["kwh"]]}, ahead="1row", window="8rows", hop="10rows")[1]()
    assert (list_ends(train), list_ends(test)) == ([*range(10, 90, 10)], [90, 100])


def test_a_clients_daily_files_are_one_series_whatever_their_names(generate):
    days = {f"home/{9 - day}": make_log()[24 * day : 24 * day + 25] for day in range(5)}
    (part,) = generate(days, ahead="1h", window="2d", test_share=0)[1]()
    assert list_ends(part) == [*range(47, 110)]


def test_two_meters_of_one_client_stay_apart_and_both_test(generate):
    logs = {"home/a": make_log(18), "home/b": make_log(18).assign(kwh=range(100, 118))}
    source = generate(logs, ahead="1h", window="8h", sensors="none")[1]()
    assert list_ends([*source][1]) == [15, 16, 115, 116]
    assert source.notes[-2] == "Clients whose logs cover the same period, and count as a series each: home"


@pytest.mark.parametrize(
    ("log", "given", "message"),
    [
        (make_log(), {"ahead": "90min"}, "a row every 1 h: expected 1 to 4,096 whole steps"),
        (pd.concat([make_log(), make_log().assign(kwh=0.5)]), {}, "for the same time.*--client-column"),
        (make_log(), {"ahead": "1min"}, "a row every 1 h"),
        (make_log(), {"ahead": "3"}, "or whole rows, such as 30rows"),
        (make_log(), {"learn": "classes"}, "--learn classes cannot be combined with --ahead"),
        (make_log().assign(heat=1.5), {}, "numbers in kwh, heat: expected --label-column"),
        (make_log().assign(kwh="high"), {"label_column": "kwh"}, "expected a number to forecast"),
        (make_log().assign(time=np.arange(111) * 15), {}, "has no unit: expected --rate"),
    ],
)
def test_what_cannot_be_forecast_is_refused_with_a_remedy(generate, log, given, message):
    with pytest.raises(UsageError, match=message):
        generate({"one": log}, **{"ahead": "1h"} | given)


@pytest.mark.parametrize(
    ("other", "message"), [({"ahead": "2h"}, "has 1h"), ({"label_column": "heat"}, "forecasts kwh")]
)
def test_options_that_contradict_the_task_are_refused(generate, other, message):
    _, open_logs = generate({"one": make_log().assign(heat=1.5)}, ahead="1h", label_column="kwh")
    with pytest.raises(UsageError, match=message):
        open_logs(**other)


def test_a_new_task_without_a_horizon_labels_a_window_at_its_end(generate):
    log = pd.DataFrame({"wear": np.sin(range(60)), "life": [*range(59, 0, -1), None]})
    task, open_logs = generate({"one": log}, window="30rows", label_column="life", test_share=0)
    (part,) = open_logs()
    assert part.y.ravel().tolist() == [30, 15, 1]
    assert find_settings(task).list_features() == ("label_at_end",)


def test_the_end_of_life_is_learned_from_most_machines(generate):
    life = np.arange(400)[::-1]
    logs = {f"m{at}": pd.DataFrame({"wear": np.sin(life + at / 9), "life": life}) for at in range(6)}
    parts = [*generate(logs, window="20rows", label_column="life", test_share=0.1)[1]()]
    assert sum(0 in part.y for part in parts if not part.held_out) > 3
    assert [len(part.y) for part in parts if part.held_out] == [4] * 6


@pytest.mark.parametrize(("step", "ahead"), [("MS", "1w"), ("QS", "1month"), ("B", "12h")])
def test_a_horizon_that_is_not_whole_steps_of_the_calendar_is_refused(generate, step, ahead):
    with pytest.raises(UsageError, match=r"a row every (1 month|3 months|1 working day): expected 1 to"):
        generate({"one": make_log(step=step)}, ahead=ahead)


def test_a_running_total_is_tested_on_its_resets_and_does_not_learn_from_them(generate):
    log = make_log(400).assign(kwh=np.r_[1000:1200, 0:180, 0:20])
    task, open_logs = generate({"one": log}, ahead="2h")
    assert find_settings(task).is_total
    train, test = open_logs()
    assert (train.y[:, 0] == train.x[:][:, -1, 0] + 2).all()
    assert (test.y[:, 0] < test.x[:][:, -1, 0]).sum() == 1


def test_a_meters_glitches_are_neither_examples_nor_labels_and_are_named(generate):
    log = make_log(400).assign(kwh=np.arange(9000, 9400))
    log.loc[[50, 150, 200, 250, 380], "kwh"] = 0
    task, open_logs = generate({"one": log}, ahead="2h")
    assert find_settings(task).is_total
    source = open_logs()
    for part in source:
        assert (part.y[:, 0] == part.x[:][:, -1, 0] + 2).all()
        assert part.x[:][..., 0].min() >= 9000
    assert f"{DIPS}: 5 (one.csv, line 52, line 152, line 202, line 252, line 382)" in source.notes


@pytest.mark.parametrize(
    ("step", "zone", "form"),
    [("MS", None, "%Y-%m"), ("B", None, "%Y-%m-%d"), ("h", "Asia/Tokyo", "%Y-%m-%d %H:%M:%S+09:00")],
)
def test_a_note_gives_the_dates_of_the_test_set(generate, step, zone, form):
    log = make_log(step=step)
    log["time"] = log.time.dt.tz_localize(zone)
    source = generate({"one": log}, ahead="1row")[1]()
    ends = log.time[list_ends([*source][1])].dt.strftime(form).tolist()
    assert source.notes == [f"The test set has the windows that end from {ends[0]} to {ends[-1]}"]


def test_daily_logs_record_their_zones_only_if_their_rows_are_at_midnight(generate):
    days = pd.bdate_range("2024-03-01", periods=111, tz="Europe/Madrid")
    for hours, zones in ((0, ("+01:00", "+02:00")), (17, ())):
        log = make_log().assign(time=days + pd.Timedelta(hours=hours))
        assert find_settings(generate({"one": log}, ahead="1row")[0]).zones == zones


@pytest.mark.parametrize("given", [{}, {"time_column": "1"}])
def test_a_clock_without_a_name_is_called_by_its_number(generate, given):
    task, open_logs = generate({"one": make_log()[::-1].rename(columns={"time": ""})}, ahead="1h", **given)
    assert (find_settings(task).time_column, find_settings(task).channels) == ("1", ("kwh",))
    assert list_ends([*open_logs()][1])[-1] == 109


def test_days_without_sales_get_a_note_until_they_have_rows_with_zero(generate):
    sales = make_log(200, "D").assign(kwh=np.random.default_rng(0).poisson(1, 200))
    for log, is_noted in ((sales[sales.kwh > 0], True), (sales, False)):
        source = generate({"one": log}, ahead="1d")[1]()
        parts = [*source]
        assert any("add a row with 0" in line for line in source.notes) == is_noted
        assert (parts[0].y == 0).any() != is_noted
