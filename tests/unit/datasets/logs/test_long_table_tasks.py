"""The task that is generated from a long table, and its examples. A reading's thousands show its series."""

import numpy as np
import pandas as pd
import pytest

from edgetrain import DataOptions
from edgetrain.arguments.given import Given
from edgetrain.arguments.tables import convert_series
from edgetrain.datasets.from_options import open_named_data
from edgetrain.datasets.kinds import TaskRequest
from edgetrain.datasets.logs.propose import propose_task
from edgetrain.datasets.one_client import make_reader_task
from edgetrain.inputs.tables.inputs import not_measured
from edgetrain.inputs.tables.reading import Reading, read_table
from tests.helpers.meters import describe_forecaster

TIMES = pd.date_range("2024-03-01", periods=120, freq="h")


def make_sales():
    index = pd.MultiIndex.from_product([[1, 2, 3], [10, 20], TIMES], names=["store", "item", "time"])
    rows = np.arange(len(index))
    return index.to_frame(index=False).assign(sold=rows // len(TIMES) * 1000 + rows % len(TIMES) % 17)


@pytest.fixture
def generate(tmp_path):
    """Return a function from a table and data options to the settings of its new task, and a function that opens it."""

    def run(frame, **given):
        frame.to_csv(tmp_path / "sales.csv", index=False)
        options = DataOptions(csv=tmp_path / "sales.csv", **given)
        request = TaskRequest(file=tmp_path / "sales.py", folder=open_named_data(options), options=options, say=print)
        exec(propose_task(request).source, names := {})  # noqa: S102
        task = make_reader_task(describe_forecaster(names["input_kind"]))
        return names["input_kind"], lambda: [*open_named_data(options).source(task)]

    return run


@pytest.mark.parametrize("order", [["store", "item"], ["time"]], ids=["by series", "by time"])
@pytest.mark.parametrize("client_column", [None, "store"])
def test_no_example_spans_two_series_and_each_is_tested_on_its_end(generate, order, client_column):
    frame = make_sales().sort_values(order, kind="stable")
    settings, read = generate(frame, ahead="1h", client_column=client_column)
    assert (settings.series_columns, settings.channels, settings.rate) == (("store", "item"), ("sold",), 1 / 3600)
    assert settings.length <= len(TIMES) / 3
    assert "series_columns" in settings.list_features()
    parts = read()
    assert len(parts) == (6 if client_column else 2)
    for part in parts:
        series = np.column_stack([part.x[:][..., 0], part.y[:]]) // 1000
        assert (series == series[:, :1]).all()
        counts = np.unique(series[:, 0], return_counts=True)[1]
        assert len(counts) == (2 if client_column else 6)
        assert len({*counts}) == 1


def test_sensors_with_times_of_their_own_keep_their_rate(generate):
    rooms = {"sensor.temperature_hall": 20, "sensor.temperature_attic": 200}
    times = pd.date_range("2024-03-01", periods=200, freq="10min", tz="UTC")
    frame = pd.concat(
        pd.DataFrame({"entity_id": name, "state": np.sin(range(200)), "last_changed": times + pd.Timedelta(delay, "s")})
        for name, delay in rooms.items()
    )
    settings = generate(frame, ahead="1h", label_column="state")[0]
    assert (settings.series_columns, settings.rate, settings.zones) == (("entity_id",), 1 / 600, ("+00:00",))


def test_a_history_of_changes_with_unavailable_states_needs_no_options(generate):
    rng = np.random.default_rng(0)
    times = pd.Timestamp("2024-03-01", tz="UTC") + pd.to_timedelta(rng.exponential(40, 400).cumsum(), "min").round("s")
    states = np.sin(range(400)).round(1).astype(object)
    states[[0, 70, 71]] = "unavailable", "unavailable", "unknown"
    settings, read = generate(
        pd.DataFrame({"entity_id": "sensor.hall", "state": states, "last_changed": times}), ahead="1h"
    )
    assert (settings.channels, settings.missing) == (("state",), ("unavailable", "unknown"))
    assert settings.ahead / settings.rate == pytest.approx(3600)
    assert len(read()) == 2


@pytest.mark.parametrize(("ahead", "step"), [("1h", 3600), ("1min", 10)])
def test_hourly_statistics_before_dense_rows_give_the_step_if_the_horizon_allows_it(generate, ahead, step):
    times = pd.date_range("2024-03-01", periods=500, freq="h")
    times = times.union(pd.date_range(times[-1], periods=2000, freq="10s"))
    frame = pd.DataFrame({"time": times, "kw": np.sin(range(len(times)))})
    assert generate(frame, ahead=ahead)[0].rate == pytest.approx(1 / step)


def test_the_nights_between_dense_days_are_no_step(generate):
    times = pd.date_range("2024-03-01", periods=24 * 120, freq="h")
    times = times[times.hour < 6]
    frame = pd.DataFrame({"time": times, "kw": np.sin(range(len(times)))})
    assert generate(frame, ahead="19h")[0].rate == pytest.approx(1 / 3600)


def test_a_note_names_a_long_table_once_and_its_first_series(generate, tmp_path):
    index = pd.MultiIndex.from_product([range(101, 131), TIMES], names=["store", "time"])
    frame = index.to_frame(index=False).assign(sold=np.sin(range(len(index))))
    settings = generate(frame[frame.time != TIMES[60]], ahead="1h")[0]
    source = open_named_data(DataOptions(csv=tmp_path / "sales.csv", ahead="1h")).source(
        make_reader_task(describe_forecaster(settings))
    )
    assert len([*source]) == 2
    assert source.notes[0].endswith("(sales.csv, 101, 102, 103, 104, 105, 106, 107, 108, 109, 110, ...)")


@pytest.mark.parametrize("names", [["store", "item", "time"], ["store", "item", None]])
def test_the_levels_of_a_multiindex_are_columns(names, tmp_path):
    frame = make_sales().set_index(["store", "item", "time"]).rename_axis(names)
    options = DataOptions(ahead="1h")
    folder = open_named_data(options, frames={"data": frame})
    request = TaskRequest(file=tmp_path / "sales.py", folder=folder, options=options, say=print)
    exec(propose_task(request).source, found := {})  # noqa: S102
    assert (found["input_kind"].time_column, found["input_kind"].series_columns) == ("time", ("store", "item"))


@pytest.mark.parametrize(("name", "label", "column"), [("milk", None, "milk"), (None, None, "value"), ("a", "b", "b")])
def test_a_series_of_pandas_is_a_forecasts_table(name, label, column, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    series = pd.Series(1.0, TIMES, name=name)
    frame = convert_series(Given(task="milk", data=series, options=DataOptions(ahead="1h", label_column=label))).data
    assert frame.equals(series.to_frame(column))


def test_a_long_id_is_quoted_with_all_its_digits(tmp_path):
    text = "meter,kwh\n" + "".join(f"87168712006140245{row % 2},{row}\n" for row in range(8))
    table = read_table(tmp_path / "meters.csv", Reading(), text.encode())
    assert not_measured(table, 0).endswith("such as 871687120061402450")


@pytest.mark.parametrize("length", [{"ahead": "1d"}, {"window": "8rows", "clients": 2}], ids=["forecast", "windows"])
def test_weekdays_are_neither_series_nor_sensors(generate, length):
    days = pd.date_range("2024-03-01", periods=200)
    frame = pd.DataFrame(
        {"date": days, "weekday": days.day_name(), "heat": np.cos(range(200)), "sold": np.sin(range(200))}
    )
    settings = generate(frame, label_column="sold", **length)[0]
    assert (settings.series_columns, settings.sensors) == ((), ())


def test_a_task_records_the_zones_of_winter_and_summer(generate):
    times = pd.date_range("2024-03-28", periods=150, freq="h", tz="Europe/Berlin")
    assert generate(pd.DataFrame({"time": times, "sold": np.sin(range(150))}), ahead="1h")[0].zones == (
        "+01:00",
        "+02:00",
    )


def test_a_unix_time_of_zero_leaves_a_new_task_its_calendar(generate):
    seconds = np.where(np.arange(120) == 50, 0, TIMES.map(pd.Timestamp.timestamp))
    settings = generate(pd.DataFrame({"time": seconds, "sold": np.sin(range(120))}), ahead="1h")[0]
    assert (settings.rate, settings.has_calendar) == (1 / 3600, True)


@pytest.mark.parametrize("wrong", ["1970-01-01", "2099-01-01", "2024-03-04 23:00"])
@pytest.mark.parametrize("row", [0, 50, 119])
def test_a_wrong_time_costs_training_only_its_row(generate, row, wrong):
    log = make_sales()[["time", "sold"]][: len(TIMES)]
    expected = generate(log.drop(row), ahead="1h", window="12h")[1]()
    log.loc[row, "time"] = pd.Timestamp(wrong)
    for part, other in zip(generate(log, ahead="1h", window="12h")[1](), expected, strict=True):
        np.testing.assert_array_equal(part.x[:], other.x[:])
        np.testing.assert_array_equal(part.y[:], other.y[:])
