"""A time has the same value, and a bad one the same message, in a short table and in a long one."""

import random
from datetime import UTC, datetime, timedelta
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.dates import START, parse_moment
from edgetrain.inputs.tables.iso_times import read_iso_seconds
from edgetrain.inputs.tables.reading import Reading, read_table
from edgetrain.inputs.tables.values import DateRule, read_seconds

#: Python reads the first. NumPy reads the times of the second, and also the lines of the third.
ROW_COUNTS = (3, 20, 700)


def read_with_last(cell, rows):
    text = "when,n\n" + "2024-01-01 00:00:00,1\n" * (rows - 1) + f'"{cell}",1\n'
    return read_seconds(read_table(Path("log.csv"), Reading(), text.encode()), 0, DateRule())


@pytest.mark.parametrize(
    "cell",
    [
        *("2024-02-30 10:00:00", "2023-02-29 10:00", "2100-02-29 10:00", "2024-13-01 00:00", "2024-00-10 00:00"),
        *("2024-01-00 00:00", "2024-01-01 25:00", "2024-01-01 24:01", "2024-01-01 24:00:01", "2024-01-01 10:60"),
        *("2024-01-01 24:00:00.5", "2016-12-31 23:59:60", "9999-12-31 24:00", "2024-01-01 24:00 pm"),
    ],
)
def test_an_impossible_time_is_named_by_its_line(cell):
    for rows in ROW_COUNTS:
        with pytest.raises(DataFileInvalid, match=f"log.csv, line {rows + 1}: when is '{cell}': expected a date"):
            read_with_last(cell, rows)


@pytest.mark.parametrize(
    ("cell", "moment"),
    [
        ("2024-02-28 24:00", datetime(2024, 2, 29)),
        ("2023-02-28T24:00:00", datetime(2023, 3, 1)),
        ("2024-12-31 24:00:00.000", datetime(2025, 1, 1)),
        ("31.12.2024 24:00", datetime(2025, 1, 1)),
        ("24 Dec 2024 24:00", datetime(2024, 12, 25)),
        ("2024-01-24 10:24:00", datetime(2024, 1, 24, 10, 24)),
        ("24:00", START + timedelta(days=1)),
    ],
)
def test_hour_24_is_the_next_midnight(cell, moment):
    for rows in ROW_COUNTS:
        assert read_with_last(cell, rows)[-1] == (moment - START).total_seconds()


@pytest.mark.parametrize("cell", ["2024-01-31T24:00Z", "31.01.2024 24:00 +00:00", "2024-02-01 12:00amz"])
def test_a_zone_stays(cell):
    assert parse_moment(cell, day_first=True) == datetime(2024, 2, 1, tzinfo=UTC)


def test_a_date_that_stands_for_a_gap_is_one_in_a_long_table(tmp_path):
    (path := tmp_path / "days.csv").write_text("when,n\n" + "2000-01-02,1\n" * 20 + "1900-01-01,1\n")
    seconds = read_seconds(read_table(path, Reading(missing=("1900-01-01",))), 0, DateRule())
    np.testing.assert_array_equal(seconds, [86_400] * 20 + [np.nan])


def test_the_digits_give_the_seconds_of_python():
    rng = random.Random(0)
    moments = [datetime(1800, 1, 1) + timedelta(seconds=rng.uniform(0, 1.2e10)) for _ in range(3_000)]
    cells = [
        moment.isoformat(rng.choice("T "), "microseconds")[: rng.choice([10, 16, 19, 21, 23, 26])] for moment in moments
    ]
    expected = [(datetime.fromisoformat(cell) - START).total_seconds() for cell in cells]
    seconds = read_iso_seconds(np.array([*cells, "", "2024-01-01 00:00:00.123456789"], "T"), None)
    np.testing.assert_array_equal(seconds, [*expected, np.nan, 757_382_400.123456])


@pytest.mark.parametrize(("name", "form"), [("Hour", "{}"), ("Time (HH:MM)", "{:02}:00")])
def test_hours_from_1_to_24_are_the_clock_of_a_forecast(name, form, tmp_path):
    rows = (f"2024-01-{at // 24 + 1:02},{form.format(at % 24 + 1)},{at % 7}.5" for at in range(720))
    (path := tmp_path / "load.csv").write_text("\n".join([f"Date,{name},load", *rows]))
    file = edgetrain.new_task(
        "load", sample=path, out=tmp_path / "load.py", label_column="load", ahead="1h", progress=False
    )
    assert f'time_column="Date+{name}"' in file.read_text()
