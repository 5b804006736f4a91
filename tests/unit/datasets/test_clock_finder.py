"""Tables, windows and forecasts find the same clock, however it is written. pandas has the right times."""

from collections import Counter

import numpy as np
import pandas as pd
import pytest

from edgetrain import DataOptions
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.clock_finder import find_log_clock, find_table_clock
from edgetrain.datasets.from_options import open_named_data
from edgetrain.datasets.kinds import TaskRequest
from edgetrain.datasets.logs.propose import propose_task
from edgetrain.datasets.tables.row_times import RowClocks, order_by_time
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs import Windows
from edgetrain.inputs.logs.rows import RowParser
from edgetrain.inputs.logs.short_dates import expand_short_date
from edgetrain.inputs.tables.dates import START
from edgetrain.inputs.tables.reading import Reading, read_table

ROWS = 120
#: The header, pandas' step, and the form of the times, in which `{q}` is the quarter.
SHORT_CLOCKS = [
    ("Month", "MS", "%Y-%m"),
    ("Month", "MS", "%Y/%m"),
    ("when", "MS", "%m/%Y"),
    ("Month", "MS", "%b %Y"),
    ("Month", "MS", "%B-%Y"),
    ("Title", "MS", "%Y %b"),
    ("TIME_PERIOD", "MS", "%YM%m"),
    ("month", "MS", "%Y%m"),
    ("Quarter", "QS", "%Y Q{q}"),
    ("Quarter", "QS", "%YQ{q}"),
    ("period", "QS", "Q{q} %Y"),
    ("week", "W-MON", "%G-W%V"),
    ("Year", "YS", "%Y"),
    ("time", "YS", "%Y"),
    ("date", "D", "%Y%m%d"),
    ("recorded", "D", "%Y%m%d"),
    ("time", "h", "%Y%m%d%H"),
    ("MESS_DATUM", "10min", "%Y%m%d%H%M"),
    ("time", "h", "%Y%m%d:%H%M"),
    ("Year,Month", "MS", "%Y,%m"),
    ("Year,Month", "MS", "%Y,%B"),
    ("Year,Period", "MS", "%Y,M%m"),
    ("year,quarter", "QS", "%Y,{q}"),
    ("Year,Quarter", "QS", "%Y.0,{q}.0"),
    ("date", "D", "%Y%m%d.0"),
    ("Year,Qtr", "QS", "%Y,Q{q}"),
    ("Year,Week", "W-MON", "%G,%V"),
    ("year,month,day", "D", "%Y,%b,%d"),
    ("YYYYMMDD,HH", "h", "%Y%m%d,%H"),
    ("Date,Time", "h", "%Y%m%d,%H:%M"),
]
SPLIT_CLOCKS = [
    ("Date,Time", "h", "%Y-%m-%d,%H:%M:%S"),
    ("Datum,Uhrzeit", "h", "%d.%m.%Y,%H:%M"),
    ("date,hour", "h", "%Y-%m-%d,%H"),
    ("year,month,day,hour", "h", "%Y,%m,%d,%H"),
]


def write_log(path, header, cells, *, is_reversed=False):
    """Write a log whose column `heat` has about the number of each row in the order of time."""
    rows = [f"{cell},{row + row % 3 / 4},{'on' if row < ROWS / 2 else 'off'}" for row, cell in enumerate(cells)]
    path.write_text("\n".join([f"{header},heat,state", *(rows[::-1] if is_reversed else rows)]))
    return path


def write_clock(path, header, step, form):
    """Write a log with the newest row first, and return its times from the oldest on."""
    times = pd.date_range("1949-01-01", periods=ROWS, freq=step)
    write_log(path, header, [time.strftime(form).format(q=time.quarter) for time in times], is_reversed=True)
    return times


def generate(path, **given):
    options = DataOptions(csv=path, clients=None if "ahead" in given else 2, **given)
    request = TaskRequest(file=path.with_name("task.py"), folder=open_named_data(options), options=options, say=print)
    exec(propose_task(request).source, names := {})  # noqa: S102
    return names["input_kind"]


def read_times(settings, path):
    """Return a log's times from the oldest on. With `steps`, they would be spaced evenly after they are read."""
    settings = settings.model_copy(update={"steps": None})
    seconds, _ = RowParser(settings, Counter()).order_whole(read_table(path, Reading()))
    return [*(START + pd.to_timedelta(seconds, "s"))]


@pytest.mark.parametrize("given", [{"ahead": "1row", "label_column": "heat"}, {"window": "12rows"}], ids=str)
@pytest.mark.parametrize("clock", SHORT_CLOCKS + SPLIT_CLOCKS, ids=str)
def test_a_new_task_reads_the_clock_and_takes_none_of_its_columns_as_a_channel(tmp_path, clock, given):
    path = tmp_path / "log.csv"
    times = write_clock(path, *clock)
    settings = generate(path, **given)
    assert settings.time_column == clock[0].replace(",", "+")
    assert settings.channels == ("heat",)
    assert read_times(settings, path) == [*times]
    features = settings.list_features()
    assert ("short_dates" in features) == (clock in SHORT_CLOCKS)
    assert ("split_clocks" in features) == ("," in clock[0] and "window" in given)


@pytest.mark.parametrize("clock", [one for one in SHORT_CLOCKS if one[0] not in ("YYYYMMDD,HH", "Date,Time")], ids=str)
def test_a_table_is_ordered_by_the_same_clock(tmp_path, clock):
    write_clock(tmp_path / "a.csv", *clock)
    table = read_table(tmp_path / "a.csv", Reading())
    clocks = RowClocks(None, ["heat"])
    places = clocks.find_places("one", table, None)
    assert ",".join(table.names[at] for at in places) == clock[0]
    assert order_by_time(clocks.read_times(table, places, Remarks()), Remarks()).tolist() == [*range(ROWS)][::-1]


def test_a_table_keeps_its_finer_clock_beside_years_and_names_of_months(tmp_path):
    cells = [f"{time:%Y,%b},{time.timestamp()}" for time in pd.date_range("2024-01-01", periods=ROWS, freq="D")]
    table = read_table(write_log(tmp_path / "a.csv", "year,month,timestamp", cells), Reading())
    assert find_table_clock(table, ["heat"]).name == "timestamp"


def test_a_year_that_is_a_property_is_no_clock_of_a_table(tmp_path):
    years = np.random.default_rng(0).integers(1990, 2020, ROWS)
    assert find_table_clock(read_table(write_log(tmp_path / "cars.csv", "year", years), Reading()), ["heat"]) is None


@pytest.mark.parametrize(
    ("header", "first", "step"),
    [
        ("time", 1_799_000_000, 3600),
        ("time", 2_024_010_100, 1),
        ("time", 1600, 4),
        ("time_ms", 1900, 1),
        ("time", 201_000, 7),
    ],
)
def test_numbers_that_only_begin_like_dates_stay_numbers(tmp_path, header, first, step):
    path = write_log(tmp_path / "log.csv", header, first + step * np.arange(ROWS))
    assert not find_log_clock(read_table(path, Reading()), ["heat"]).has_short_dates


def test_a_stored_task_reads_digits_as_numbers(tmp_path):
    path = write_log(tmp_path / "log.csv", "time", range(2024010100, 2024010120))
    stored = Windows(channels=("heat",), rate=1, length=8, hop=1, time_unit="s")
    assert stored.to_json()["has_short_dates"] is False
    seconds, _ = RowParser(stored, Counter()).order_whole(read_table(path, Reading()))
    assert seconds.tolist() == [*range(2024010100, 2024010120)]


def test_a_plus_in_the_name_of_one_column_needs_no_feature():
    settings = Windows(channels=("heat",), rate=1, length=8, hop=1, time_column="Time (UTC+1)", label_at="mean")
    assert not settings.list_features()


def test_a_stream_reads_digits_row_by_row_and_a_saved_window_keeps_its_seconds(tmp_path):
    settings = Windows(channels=("heat",), rate=1 / 1800, length=8, hop=1, has_short_dates=True)

    def follow(cells):
        table = read_table(write_log(tmp_path / "log.csv", "time", cells), Reading())
        parser = RowParser(settings, Counter())
        pieces = [parser.parse_piece(table.rows(slice(row, row + 1)))[0] for row in range(len(table))]
        return np.diff(np.concatenate(pieces)).tolist()

    assert follow(pd.date_range("2024-01-31 21:00", periods=12, freq="30min").strftime("%Y%m%d%H%M")) == [1800] * 11
    assert follow(range(0, 12 * 1800, 1800)) == [1800] * 11


@pytest.mark.parametrize(
    ("header", "form"),
    [
        ("Month", "%b-%y"),
        ("Month", "%y_%m"),
        ("Month", "%B"),
        ("month", "%m"),
        ("when", "%a %b %d %Y"),
        ("when", "%Y年%m月"),
    ],
)
@pytest.mark.parametrize("given", [{"ahead": "1row", "label_column": "heat"}, {"window": "12rows"}], ids=str)
def test_times_that_cannot_be_read_are_refused_by_name_until_they_are_ignored(tmp_path, header, form, given):
    path = tmp_path / "log.csv"
    write_clock(path, header, "MS", form)
    with pytest.raises(DataFileInvalid, match=f"line 2: {header} is .*looks like a time.*--ignore-column {header}"):
        generate(path, **given)
    assert generate(path, ignore_column=header, **given).time_column is None


def test_dates_without_a_name_are_the_clock_and_times_of_day_do_not_replace_unread_dates(tmp_path):
    path = tmp_path / "log.csv"
    write_clock(path, "", "D", "%Y-%m-%d")
    assert generate(path, ahead="1row", label_column="heat").time_column == "1"
    assert generate(path, ahead="1row", label_column="heat", rate="1/d").time_column is None
    write_clock(path, "Date,Time", "h", "%d %b,%H:%M")
    with pytest.raises(DataFileInvalid, match="Date is '05 Jan', which looks like a time"):
        generate(path, ahead="1h", label_column="heat")


def test_the_remedy_for_parts_without_a_year_names_all_of_them(tmp_path):
    path = tmp_path / "log.csv"
    write_clock(path, "Month,Day", "D", "%m,%d")
    with pytest.raises(DataFileInvalid, match="--ignore-column Month and --ignore-column Day"):
        generate(path, ahead="1row", label_column="heat")
    assert generate(path, ahead="1row", ignore_column=["Month", "Day"]).time_column is None


def test_the_index_of_a_frame_is_the_clock_beside_columns_that_are_derived_from_it(tmp_path):
    times = pd.date_range("2024-01-29", periods=ROWS, freq="h")
    columns = {
        "year": times.year,
        "month": times.month,
        "heat": np.sin(range(ROWS)),
        "state": ["on", "off"] * (ROWS // 2),
    }
    options = DataOptions(window="12h", clients=2, label_column="state")
    folder = open_named_data(options, frames={"one": pd.DataFrame(columns, times)})
    request = TaskRequest(file=tmp_path / "task.py", folder=folder, options=options, say=print)
    assert 'time_column="time"' in propose_task(request).source


def test_several_sensors_share_a_clock_in_several_columns(tmp_path):
    path = tmp_path / "log.csv"
    times = pd.date_range("2024-01-31", periods=ROWS // 2, freq="h")
    write_log(path, "Date,Time,sensor", [f"{time:%Y-%m-%d,%H:%M},{name}" for time in times for name in ("acc", "gyro")])
    settings = generate(path, window="12h")
    assert (settings.time_column, settings.channels) == ("Date+Time", ("acc.heat", "gyro.heat"))
    parser = RowParser(settings, Counter())
    seconds, _ = parser.order_whole(parser.spread_sensors(read_table(path, Reading())))
    assert [*(START + pd.to_timedelta(seconds, "s"))] == [*times.repeat(2)]


def test_an_empty_series_is_named(tmp_path):
    (tmp_path / "log.csv").write_text("Month,sales\n" + "".join(f"2024-{month:02},\n" for month in range(1, 13)))
    with pytest.raises(DataFileInvalid, match="no log has two readings of sales"):
        generate(tmp_path / "log.csv", ahead="1row", label_column="sales")


def test_an_impossible_date_in_digits_is_named_by_its_line(tmp_path):
    path = tmp_path / "log.csv"
    write_clock(path, "date", "D", "%Y%m%d")
    path.write_text(path.read_text().replace("19490228", "19490230"))
    with pytest.raises(DataFileInvalid, match="line 63: date is '19490230'"):
        generate(path, ahead="1d", label_column="heat")


def test_the_time_of_day_is_the_clock_if_the_dates_are_ignored(tmp_path):
    write_clock(tmp_path / "log.csv", "Date,Time", "s", "01/02/2024,%H:%M:%S")
    assert generate(tmp_path / "log.csv", window="12s", ignore_column="Date").time_column == "Time"


def test_a_task_from_public_values_reads_a_given_clock_in_several_columns(tmp_path):
    path = tmp_path / "log.csv"
    times = write_clock(path, "day,at", "h", "%Y%m%d,%H")
    given = {"bounds": {"heat": (0, 200)}, "categories": {"state": ["on", "off"]}, "label_column": "state"}
    settings = generate(path, window="12h", rate="1/h", time_column="day+at", **given)
    assert read_times(settings, path) == [*times]


@pytest.mark.parametrize("text", ["1949-1-1", "Mark 1949", "1990 Q5", "2021-W53", "949", "1704067200", "٢٠٢١"])
def test_other_texts_are_no_short_dates(text):
    assert expand_short_date(text) is None
