"""The times and labels of forecasts in a calendar, compared with pandas. Each reading is its row's number."""

import io
from collections import Counter

import numpy as np
import pandas as pd
import pytest

from edgetrain.common.text.durations import DAY, MONTH
from edgetrain.datasets.logs.forecasts import Series, cut_examples
from edgetrain.datasets.logs.series_survey import is_running_total, recognise_calendar
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs import Windows
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.logs.encode import encode_file
from edgetrain.inputs.logs.forecast_cutter import ABSENT_DAYS, HELD
from edgetrain.inputs.logs.forecast_dates import DAYS_OFF
from edgetrain.inputs.logs.reader import LogReader
from edgetrain.inputs.logs.rows import RowParser
from edgetrain.inputs.logs.steps import WEEKDAYS, Calendar
from edgetrain.inputs.tables.reading import Reading, read_table

LENGTH = 14
FREQUENCIES = ("D", "3D", "W-WED", "4W", "MS", "ME", "BMS", "BME", "2MS", "QS", "QE", "YS", "YE", "B")
OFFSETS = (
    *map(pd.tseries.frequencies.to_offset, FREQUENCIES),
    pd.offsets.CustomBusinessDay(weekmask="Sun Mon Tue Wed Thu"),
    pd.offsets.CustomBusinessDay(weekmask="Mon Wed Fri"),
)
ZONES = (None, "Europe/Berlin", "Europe/London", "America/New_York", "Australia/Adelaide")
TRADING_DAYS = pd.bdate_range("2024-03-04", periods=40).drop(pd.to_datetime(["2024-03-29", "2024-04-01"]))


def make_settings(times, ahead=1):
    """Return the settings with the calendar that the times show."""
    local = (times.tz_localize(None) - pd.Timestamp("2000-01-01")).total_seconds().to_numpy()
    calendar = recognise_calendar([local])
    return Windows(
        channels=("row",),
        rate=calendar.rate,
        length=LENGTH,
        hop=1,
        ahead=ahead,
        has_calendar=True,
        version=2,
        steps=calendar.unit,
        working_days=tuple(WEEKDAYS[day] for day in calendar.working_days),
    )


def write_log(times):
    return pd.DataFrame({"time": times, "row": range(len(times))}).to_csv(index=False).encode()


def encode(settings, log):
    """Return the windows, the columns `start`, `end` and `at`, and the notes."""
    batches = [*encode_file(settings, io.BytesIO(log), InputOrigin("log.csv"))]
    spans = [span for batch in batches for span in batch.spans or ()]
    return np.concatenate([batch.x for batch in batches]), [*zip(*spans, strict=True)], batches[-1].notes


def list_labels(settings, log, tmp_path):
    """Return each example's last reading and its label."""
    table = read_table(tmp_path / "log.csv", Reading(), log)
    parser = RowParser(settings, Counter())
    seconds, rows = parser.order_whole(table)
    values = np.concatenate([piece for _, piece in parser.read_values(table, rows)])
    [(x, y, _)] = cut_examples(settings, Series(seconds, values), Counter())
    return [*zip(x[:, -1, 0].tolist(), y[:, 0].tolist(), strict=True)]


def write_iso(times):
    return tuple(one.isoformat(timespec="milliseconds") for one in times)


@pytest.mark.parametrize("seed", range(3 * len(OFFSETS)))
def test_times_labels_and_seasons_are_those_of_pandas(seed, tmp_path):
    rng = np.random.default_rng(seed)
    first = pd.Timestamp("1975-01-01") + pd.Timedelta(days=int(rng.integers(12_000)), hours=int(rng.choice([0, 9, 23])))
    ahead = int(rng.integers(1, 6))
    rows = int(rng.integers(30, 45))
    future = pd.date_range(first, periods=rows + ahead, freq=OFFSETS[seed % len(OFFSETS)])
    future = future.tz_localize(ZONES[seed % len(ZONES)])
    times = future[:rows]
    settings = make_settings(times, ahead)

    x, (starts, ends, ats), notes = encode(settings, write_log(times))
    assert starts == write_iso(times[: 1 - LENGTH])
    assert ends == write_iso(times[LENGTH - 1 :])
    assert ats[:-ahead] == write_iso(times[LENGTH - 1 + ahead :])
    # A log does not show when its clocks will change, so times after its end are right on the local clock.
    assert tuple(at[:23] for at in ats[-ahead:]) == write_iso(future[rows:].tz_localize(None))
    assert x[..., 0].tolist() == [[*range(row, row + LENGTH)] for row in range(rows - LENGTH + 1)]
    seasons = times.month - 1 if settings.steps == "months" else 24 * times.day_of_week + times.hour
    assert x[:, -1, -1].tolist() == seasons[LENGTH - 1 :].tolist()
    assert not notes
    expected = [(row, row + ahead) for row in range(LENGTH - 1, rows - ahead)]
    assert list_labels(settings, write_log(times), tmp_path) == expected


def test_the_next_trading_day_follows_weekends_and_holidays(tmp_path):
    settings = make_settings(TRADING_DAYS)
    _, (_, _, ats), _ = encode(settings, write_log(TRADING_DAYS))
    assert ats == write_iso([*TRADING_DAYS[LENGTH:], pd.Timestamp("2024-04-29")])
    expected = [(row, row + 1) for row in range(LENGTH - 1, len(TRADING_DAYS) - 1)]
    assert list_labels(settings, write_log(TRADING_DAYS), tmp_path) == expected


def test_a_holiday_with_an_empty_row_is_skipped_like_an_absent_one():
    log = pd.Series(1.0, TRADING_DAYS, name="row").asfreq("B").to_csv(index_label="time").encode()
    _, (_, _, ats), _ = encode(make_settings(TRADING_DAYS), log)
    assert ats[:-1] == write_iso(TRADING_DAYS[LENGTH:])


def test_a_week_ahead_is_the_same_weekday_in_spite_of_holidays():
    _, (_, ends, ats), _ = encode(make_settings(TRADING_DAYS, ahead=5), write_log(TRADING_DAYS))
    assert {*(pd.to_datetime([*ats]) - pd.to_datetime([*ends]))} == {pd.Timedelta(weeks=1)}


def test_a_row_on_a_day_off_is_skipped_with_a_note():
    times = TRADING_DAYS.union(pd.to_datetime(["2024-04-13"]))
    _, (_, ends, _), notes = encode(make_settings(TRADING_DAYS), write_log(times))
    assert ends == write_iso(TRADING_DAYS[LENGTH - 1 :])
    assert f"{DAYS_OFF}: 1" in notes


@pytest.mark.parametrize(
    ("readings", "days", "expected"),
    [
        (4000.25 + np.arange(38), TRADING_DAYS, []),
        (4000 + np.arange(38), TRADING_DAYS, []),
        (np.arange(38) % 5 + 1, TRADING_DAYS, [ABSENT_DAYS]),
        (np.arange(38) / 4, pd.date_range("2024-03-04", periods=39).delete(20), [HELD]),
    ],
    ids=["prices", "whole prices", "counts", "temperatures"],
)
def test_only_counts_get_the_advice_to_add_zeros(readings, days, expected):
    log = pd.DataFrame({"time": days, "row": readings}).to_csv(index=False).encode()
    assert [note.rpartition(":")[0] for note in encode(make_settings(days), log)[2]] == expected


@pytest.mark.parametrize("zone", ["UTC", "America/New_York", "Asia/Tokyo", "Unix"])
def test_days_that_were_converted_to_another_zone_stay_the_same_days(zone):
    days = pd.bdate_range("2024-03-04", periods=40, tz="Europe/Madrid")
    settings = make_settings(days).model_copy(update={"zones": ("+01:00", "+02:00")})
    expected, (_, _, expected_ats), _ = encode(settings, write_log(days))
    converted = days.as_unit("s").astype("int64") if zone == "Unix" else days.tz_convert(zone)
    x, (_, _, ats), notes = encode(settings, write_log(converted))
    assert x.tolist() == expected.tolist()
    assert ats == (tuple(pd.Timestamp(at).timestamp() for at in expected_ats) if zone == "Unix" else expected_ats)
    assert not notes


def test_the_midnights_of_another_place_are_its_own_days():
    days = pd.bdate_range("2024-03-04", periods=40, tz="Asia/Tokyo")
    settings = make_settings(days).model_copy(update={"zones": ("+01:00", "+02:00")})
    _, (_, ends, _), notes = encode(settings, write_log(days))
    assert ends == write_iso(days[LENGTH - 1 :])
    assert not notes


def test_an_impossible_month_is_quoted_as_the_file_has_it():
    months = pd.date_range("1969-01-01", periods=30, freq="MS")
    log = write_log(months.strftime("%Y-%m")).replace(b"1970-06", b"1970-13")
    with pytest.raises(DataFileInvalid, match="line 19: time is '1970-13':"):
        encode(make_settings(months), log)


def test_weeks_are_described_as_weeks():
    assert [Calendar(1 / (7 * DAY), "days").describe(steps) for steps in (1, 312)] == ["1 week", "312 weeks"]


@pytest.mark.parametrize("frequency", ["B", "ME", "BMS", "QS"])
def test_a_stream_names_the_next_time_before_its_row_arrives(frequency, tmp_path):
    times = pd.date_range("2019-01-01", periods=30, freq=frequency)
    table = read_table(tmp_path / "log.csv", Reading(), write_log(times[:-1]))
    reader = LogReader(make_settings(times))
    spans = [span for row in range(len(table)) for span in reader.format_spans(reader.feed(table.rows([row])))]
    assert tuple(at for _, _, at in spans) == write_iso(times[LENGTH:])


def test_unix_times_of_months_keep_their_unit():
    times = pd.date_range("2019-01-01", periods=30, freq="MS")
    milliseconds = times.as_unit("ms").astype("int64")
    _, (_, _, ats), _ = encode(make_settings(times), write_log(milliseconds[:-1]))
    assert [*ats] == milliseconds[LENGTH:].tolist()


def test_a_stored_monthly_task_keeps_its_windows_and_names_the_right_month():
    times = pd.date_range("2019-01-01", periods=30, freq="MS")
    stored = Windows.model_validate(
        {"channels": ["row"], "rate": 1 / 2_629_578, "length": LENGTH, "hop": 1, "ahead": 1}
    )
    x, (_, ends, ats), _ = encode(stored, write_log(times[:-1]))
    assert x[:, 0, 0].tolist() == [*range(len(times) - LENGTH)]
    assert ends == write_iso(times[LENGTH - 1 : -1])
    assert ats == write_iso(times[LENGTH:])


def test_days_with_many_absent_rows_are_still_days():
    days = np.flatnonzero(np.random.default_rng(0).random(400) < 0.45)
    assert recognise_calendar([days * float(DAY)]) == Calendar(1 / DAY, "days")


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"steps": "days", "version": 1}, "need version=2"),
        ({"version": 2, "steps": "months"}, "expected a rate of 1 / .2629746"),
        ({"version": 2, "steps": "months", "rate": 1 / MONTH, "working_days": ("Mon",)}, "for daily logs"),
    ],
)
def test_a_calendar_that_contradicts_itself_is_refused(fields, message):
    with pytest.raises(ValueError, match=message):
        Windows(**{"channels": ("row",), "rate": 1 / DAY, "length": LENGTH, "hop": 1, "ahead": 1} | fields)


@pytest.mark.parametrize(
    ("readings", "expected"),
    [
        (np.arange(500) // 3, True),
        (np.r_[5000:5300, 0:200], True),
        (np.arange(500) % 24, False),
        (np.zeros(500), False),
        (100 + np.random.default_rng(0).normal(1, 1, 500).cumsum(), False),
    ],
)
def test_a_running_total_falls_only_at_rare_resets(readings, expected):
    assert is_running_total([readings], 168) is expected
