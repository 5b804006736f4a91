"""A forecast's windows, beside those that pandas makes."""

import io
from itertools import pairwise

import numpy as np
import pandas as pd
import pytest
from numpy.lib.stride_tricks import sliding_window_view

from edgetrain.errors import DataFileInvalid
from edgetrain.inputs import Windows
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.logs.cutter import Cut
from edgetrain.inputs.logs.encode import encode_file
from edgetrain.inputs.logs.forecast_cutter import ForecastCutter

PLAIN = Windows(channels=("kwh", "heat"), rate=1, length=12, hop=5, max_gap=6, ahead=2)
DATED = Windows(channels=("kwh",), rate=1 / 900, length=12, hop=1, max_gap=6, ahead=4, has_calendar=True)


def make_rough_log(seed):
    """Return seconds and values with jitter, lost, late and repeated rows, empty cells and a restart."""
    rng = np.random.default_rng(seed)
    seconds = rng.choice([1, 0, -1, 0.3, 3, 9], 200, p=[0.8, 0.04, 0.04, 0.06, 0.05, 0.01]).cumsum()
    seconds[150:] -= 100
    values = np.where(rng.random((200, 2)) < [0.05, 0.5], np.nan, rng.normal(size=(200, 2)))
    return seconds + rng.choice([0, 0.2, -0.2], 200), values


def make_log(first="2024-03-01", rows=300, zone=None):
    return pd.DataFrame(
        {"time": pd.date_range(first, periods=rows, freq="15min", tz=zone), "kwh": np.arange(rows) - 20}
    )


def encode(log, settings=DATED):
    batches = [*encode_file(settings, io.BytesIO(log.to_csv(index=False).encode()), InputOrigin("log.csv"))]
    return np.concatenate([one.x for one in batches]), " ".join(note for one in batches for note in one.notes)


@pytest.mark.parametrize("seed", range(5))
def test_changing_later_readings_changes_no_earlier_window(seed):
    seconds, values = make_rough_log(seed)
    for row in range(40, 200, 20):
        changed = values.copy()
        changed[row:] = 1000
        earlier = ForecastCutter(PLAIN).feed(seconds[:row], values[:row]).x
        assert len(earlier)
        np.testing.assert_array_equal(ForecastCutter(PLAIN).feed(seconds, changed).x[: len(earlier)], earlier)


@pytest.mark.parametrize("seed", range(5))
def test_no_window_has_a_reading_from_after_its_end(seed):
    seconds, values = make_rough_log(seed)
    cut = ForecastCutter(PLAIN).feed(seconds, 0 * values + seconds[:, None])
    np.testing.assert_array_equal(cut.x.max((1, 2)), cut.ends.astype(np.float32))


@pytest.mark.parametrize("size", [1, 7])
def test_windows_and_counts_do_not_depend_on_the_pieces(size):
    seconds, values = make_rough_log(size)
    whole = ForecastCutter(PLAIN)
    stream = ForecastCutter(PLAIN)
    pieces = [stream.feed(seconds[a:b], values[a:b]) for a, b in pairwise(range(0, 210, size))]
    np.testing.assert_array_equal(Cut.join(pieces).x, whole.feed(seconds, values).x)
    assert stream.counts == whole.counts


def test_a_gap_repeats_the_reading_before_it_and_a_longer_one_ends_the_windows():
    log = make_log().drop([*range(30, 35), *range(100, 106)])
    readings = log.set_index("time").kwh.asfreq("15min")
    expected = sliding_window_view(readings.ffill(limit=5), 12)[readings.notna()[11:]]
    x, notes = encode(log)
    np.testing.assert_array_equal(x[..., 0], expected[~np.isnan(expected).any(1)])
    assert "Gaps in time, which no window spans: 1" in notes


def test_a_reading_far_from_the_others_is_noted():
    assert encode(make_log().replace({50: -9999}))[1].endswith("(if it marks a gap, leave it empty): 12")


def test_another_channel_that_fails_costs_no_forecast():
    values = np.stack([np.arange(30), np.where(np.arange(30) == 5, 7, np.nan)], 1)
    cutter = ForecastCutter(PLAIN)
    assert cutter.feed(np.arange(30.0), values).x[..., 1].tolist() == [[7] * 12] * 6 + [[0] * 12] * 13
    assert +cutter.counts == {"Windows without any reading of heat, which then counts as steady": 13}


@pytest.mark.parametrize(
    "save",
    [
        lambda log: log[::-1],
        lambda log: log.sample(frac=1, random_state=0),
        lambda log: log.sort_values("time", key=lambda time: -time.dt.day, kind="stable"),
        lambda log: pd.concat([log[:200], log[100:]]),
        lambda log: log.assign(time=log.time.map(pd.Timestamp.timestamp) * 1000),
        lambda log: log.assign(time=log.time.dt.strftime("%d.%m.%Y %H:%M")),
    ],
    ids=["newest first", "no order", "newest day first", "exports that overlap", "Unix time", "German"],
)
def test_a_log_gives_the_same_windows_however_it_is_saved(save):
    np.testing.assert_array_equal(encode(save(make_log()))[0], encode(make_log())[0])


@pytest.mark.parametrize("day", ["2024-03-30", "2024-10-26"])
def test_times_with_a_zone_lose_nothing_when_the_clocks_change_and_keep_their_local_hour(day):
    log = make_log(day, zone="Europe/Berlin")
    x, notes = encode(log)
    np.testing.assert_array_equal(x[..., 0], sliding_window_view(log.kwh, 12))
    local = log.time.dt
    assert x[:, -1, 1].tolist() == (24 * local.day_of_week + local.hour + local.minute / 60)[11:].tolist()
    assert not notes


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize(("day", "skipped"), [("2024-03-30", []), ("2024-10-26", [108, 109, 110, 111])])
def test_local_times_lose_only_the_repeated_hour_which_reaches_no_earlier_window(day, skipped, order):
    log = make_log(day, zone="Europe/Berlin")
    log["time"] = log.time.dt.tz_localize(None) - pd.to_timedelta(log.index, "ms")
    x = encode(log[::order])[0][..., 0]
    assert x[:, -1].tolist() == log.kwh.drop(skipped)[11:].tolist()
    assert (np.diff(x) >= 0).all()


@pytest.mark.parametrize(
    "parts",
    [
        {"Date": "%Y-%m-%d", "Time": "%H.%M.%S"},
        {"year": "%Y", "month": "%m", "day": "%d", "hour": "%H", "minute": "%M"},
    ],
)
def test_a_clock_may_have_several_columns(parts):
    log = make_log()
    split = pd.DataFrame({name: log.time.dt.strftime(form) for name, form in parts.items()}).assign(kwh=log.kwh)
    settings = DATED.model_copy(update={"time_column": "+".join(parts)})
    np.testing.assert_array_equal(encode(split, settings)[0], encode(log)[0])


@pytest.mark.parametrize(
    ("log", "message"),
    [
        (
            pd.concat([make_log(), make_log().assign(kwh=0.5)]),
            "several values of kwh for the same time, as in lines 2 and 302",
        ),
        (make_log().assign(time=np.arange(300) * 900), "needs its hour and weekday: expected a date"),
    ],
)
def test_what_is_not_one_series_with_dates_is_refused(log, message):
    with pytest.raises(DataFileInvalid, match=message):
        encode(log)


@pytest.mark.parametrize(("ahead", "name", "days"), [(1, "a day", 1), (24, "a day", 1), (25, "2 days", 2)])
def test_naive_answers_are_whole_days_before_the_time_that_is_forecast(ahead, name, days):
    settings = Windows(channels=("kwh",), rate=1 / 3600, length=168, hop=1, ahead=ahead)
    hours = np.arange(-167, 1)[None, :, None] - ahead
    assert settings.compute_naive_answers(hours) == {
        "the last value": -ahead,
        f"the same time {name} before": -24 * days,
        "the same time a week before": -168,
        "the last change": 0,
    }
