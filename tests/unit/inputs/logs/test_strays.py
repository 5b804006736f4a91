"""One wrong time stamp, or one dip of a running total, costs one row:
the windows are those of the same log without that row.
"""

import io

import numpy as np
import pandas as pd
import pytest

from edgetrain.inputs import Windows
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.logs.dips import DIPS
from edgetrain.inputs.logs.encode import encode_file
from edgetrain.inputs.logs.follow import LogStream
from edgetrain.inputs.logs.ordering import RESTARTS
from edgetrain.inputs.logs.strays import LONE, STRAYS
from edgetrain.inputs.tables.reading import Reading, read_table

FORECAST = Windows(channels=("kwh",), rate=1 / 3600, length=60, hop=1, max_gap=30, ahead=1, has_calendar=True)
TOTAL = FORECAST.model_copy(update={"version": 2, "is_total": True})
WINDOWS = Windows(channels=("kwh",), rate=1 / 3600, length=16, hop=4)
DAY = pd.Timedelta(days=1)
WRONG = {
    "1970": lambda _: pd.Timestamp("1970-01-01"),
    "2099": lambda _: pd.Timestamp("2099-01-01"),
    "a day before": lambda time: time - DAY,
    "a day later": lambda time: time + DAY,
}
ROWS = 160


def make_log(row=None, wrong=None):
    log = pd.DataFrame({"time": pd.date_range("2024-03-01", periods=ROWS, freq="h"), "kwh": np.arange(ROWS) + 0.5})
    if row is not None:
        log.loc[row, "time"] = WRONG[wrong](log.time[row])
    return log


def collect(batches):
    """Return the samples of each window by its times, and all remarks."""
    windows = [(span, x.tolist()) for one in batches for span, x in zip(one.spans, one.x, strict=True)]
    return windows, " ".join(text for one in batches for text in (*one.notes, *one.gaps, *one.faults))


def read_whole(log, settings):
    return collect([*encode_file(settings, io.BytesIO(log.to_csv(index=False).encode()), InputOrigin("log.csv"))])


def follow(log, settings, size, tmp_path):
    table = read_table(tmp_path / "log.csv", Reading(), log.to_csv(index=False).encode())
    stream = LogStream(settings, InputOrigin("-"))
    batches = [stream.feed(table.rows(slice(at, at + size))) for at in range(0, len(table), size)]
    return collect([*batches, stream.finish()])


@pytest.mark.parametrize("settings", [FORECAST, WINDOWS], ids=["forecast", "windows"])
@pytest.mark.parametrize("wrong", WRONG)
@pytest.mark.parametrize("row", [0, 1, 90, ROWS - 2, ROWS - 1])
def test_a_wrong_time_costs_only_its_row(settings, wrong, row, tmp_path):
    log = make_log(row, wrong)
    expected = read_whole(log.drop(row), settings)[0]
    found = read_whole(log, settings)[0]
    if settings.is_forecast and (row, wrong) in ((0, "a day before"), (ROWS - 1, "a day later")):
        # Nothing tells these from a reading beside a short gap.
        assert [one for one in found if one in expected] == expected
    else:
        assert found == expected
    assert follow(log, settings, 8, tmp_path)[0] == found


@pytest.mark.parametrize("wrong", WRONG)
def test_rows_that_arrive_one_by_one_lose_no_more(wrong, tmp_path):
    log = make_log(90, wrong)
    expected, notes = read_whole(log, FORECAST)
    assert f"{STRAYS}: 1 (line 92)" in notes
    found, remarks = follow(log, FORECAST, 1, tmp_path)
    if wrong == "a day later":  # it was answered before the next row came
        del found[90 - FORECAST.length + 1]
    assert found == expected
    assert remarks.count(STRAYS) == 1
    assert RESTARTS not in remarks


def test_the_first_row_after_a_short_gap_is_answered_at_once_and_only_once(tmp_path):
    log = make_log().drop(range(80, 90))
    table = read_table(tmp_path / "log.csv", Reading(), log.to_csv(index=False).encode())
    stream = LogStream(FORECAST, InputOrigin("-"))
    assert stream.feed(table.rows(slice(81))).x[-1, -1, 0] == 90.5
    assert stream.feed(table.rows(slice(81, 82))).x[:, -1, 0].tolist() == [91.5]


@pytest.mark.parametrize("settings", [FORECAST, WINDOWS], ids=["forecast", "windows"])
@pytest.mark.parametrize("days", [-400, 400])
def test_a_real_jump_of_the_clock_is_followed(settings, days, tmp_path):
    log = make_log()
    log.loc[80:, "time"] += days * DAY
    found, remarks = follow(log, settings, 1, tmp_path)
    assert found == read_whole(log[:80], settings)[0] + read_whole(log[80:], settings)[0]
    assert STRAYS not in remarks


@pytest.mark.parametrize(("row", "wrong"), [(0, "1970"), (ROWS - 1, "2099")])
def test_a_row_in_order_beside_a_long_gap_is_named_and_not_called_wrong(row, wrong, tmp_path):
    log = make_log(row, wrong).assign(site="Oslo")
    settings = FORECAST.model_copy(update={"series_columns": ("site",)})
    assert read_whole(log, settings)[1] == f"{LONE}: 1 (line {row + 2} in Oslo)"
    remarks = follow(log, settings, 8, tmp_path)[1]
    assert LONE in remarks
    assert STRAYS not in remarks


@pytest.mark.parametrize("low", [0, 80])
@pytest.mark.parametrize("rows", [[90], [90, 91, 92], [ROWS - 1]])
def test_a_dip_of_a_running_total_costs_only_its_rows(rows, low, tmp_path):
    log = make_log()
    log.loc[rows, "kwh"] = low
    found, notes = read_whole(log, TOTAL)
    assert found == read_whole(log.drop(rows), TOTAL)[0]
    assert f"{DIPS}: {len(rows)} (line {rows[0] + 2}" in notes
    streamed, remarks = follow(log, TOTAL, 1, tmp_path)
    assert streamed == found
    assert remarks.count(DIPS) == len(rows)


@pytest.mark.parametrize(("after", "lost"), [(np.arange(70), 1), (np.zeros(70), 3)], ids=["rises", "stays"])
def test_a_reset_total_is_followed_from_its_new_level(after, lost):
    log = make_log()
    log.loc[90:, "kwh"] = after
    lasts = [x[-1][0] for _, x in read_whole(log, TOTAL)[0]]
    assert lasts == log.kwh.drop(range(90, 90 + lost))[TOTAL.length - 1 :].tolist()


def test_a_file_keeps_a_row_that_is_only_out_of_place():
    log = make_log()
    moved = pd.concat([log[:120].drop(70), log[70:71], log[120:]])
    assert read_whole(moved, FORECAST)[0] == read_whole(log, FORECAST)[0]


def test_a_unix_time_of_zero_costs_its_row(tmp_path):
    log = make_log(90, "1970")
    log["time"] = log.time.map(pd.Timestamp.timestamp).astype(int)
    expected = read_whole(log.drop(90), FORECAST)[0]
    assert read_whole(log, FORECAST)[0] == expected
    assert follow(log, FORECAST, 8, tmp_path)[0] == expected
