"""The cutter gives the right samples for logs as loggers write them, in whatever pieces they arrive."""

import numpy as np
import pytest

from edgetrain import limits
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs import Windows
from edgetrain.inputs.logs.cutter import Cut, WindowCutter
from tests.helpers.object_sizes import measure_contents

SETTINGS = Windows(channels=("a", "b"), rate=50, length=32, hop=16)
TIMES = np.r_[37:240, 420:611] / 50


def measure(seconds):
    return np.stack([np.sin(2 * np.pi * 3 * seconds), np.cos(2 * np.pi * 1.3 * seconds) + 9], -1)


def cut(seconds, values, size=10**6, cutter=None):
    cutter = cutter or WindowCutter(SETTINGS)
    cuts = [cutter.feed(seconds[at : at + size], values[at : at + size]) for at in range(0, len(seconds), size)]
    return Cut.join([*cuts, cutter.finish()])


def find_error(found):
    return np.abs(found.x - measure(found.starts[:, None] + np.arange(32) / 50))[1:-1].max()


@pytest.mark.parametrize("writing", ["clean", "since 1970", "late", "twice", "tenths", "whole seconds"])
def test_windows_are_the_rows_themselves_and_span_no_gap(writing):
    rows = np.arange(len(TIMES))
    offset = 1.8e9 if writing == "since 1970" else 0
    if writing == "late":
        rows[:200] = rows[:200].reshape(-1, 8)[:, ::-1].ravel()
    if writing == "twice":
        rows = np.sort(np.r_[rows, 0, 50, 51, 202])
    ticks = {"tenths": 10, "whole seconds": 1}.get(writing, 50)
    found = cut(np.floor(TIMES[rows] * ticks + 1e-6) / ticks + offset, measure(TIMES)[rows])
    firsts = np.r_[0:172:16, 203:363:16]
    np.testing.assert_array_equal(found.x, measure(TIMES)[firsts[:, None] + np.arange(32)].astype(np.float32))
    np.testing.assert_allclose([found.starts - offset, found.ends - offset - 0.64], [TIMES[firsts]] * 2, atol=1e-6)


@pytest.mark.parametrize(("rate", "error"), [(25, 0.02), (49, 0.005), (60, 0.005), (128, 0.005), (1000, 0.005)])
def test_another_rate_gives_the_signal_at_the_tasks_rate(rate, error):
    seconds = np.arange(4 * rate) / rate
    assert find_error(cut(seconds, measure(seconds))) < error


@pytest.mark.parametrize("rate", [100, 128, 400])
def test_fast_vibration_does_not_look_slow(rate):
    seconds = np.arange(4 * rate) / rate
    assert find_error(cut(seconds, measure(seconds) + np.sin(2 * np.pi * 40 * seconds)[:, None])) < 0.03


def test_jitter_and_short_runs_of_missing_values_are_interpolated():
    seconds = (np.arange(300) + np.random.default_rng(1).uniform(-0.4, 0.4, 300)) / 50
    values = measure(seconds)
    values[::7, 0] = values[100:103, 1] = np.nan
    found = cut(seconds, values)
    assert len(found) == 17
    wanted = found.starts[:, None] + np.arange(32) / 50
    known = ~np.isnan(values)
    straight = [np.interp(wanted, seconds[rows], values[rows, at]) for at, rows in enumerate(known.T)]
    assert find_error(found) < 0.8 * find_error(Cut(np.stack(straight, -1), found.starts, found.ends))


def test_no_window_spans_a_channels_gap_or_a_restart_of_the_clock():
    seconds = np.r_[0:112, 0:40] / 50
    values = measure(seconds)
    values[50:56, 1] = np.nan
    assert (cut(seconds, values).starts * 50).round().tolist() == [0, 16, 64, 80, 0]


@pytest.mark.parametrize("seed", range(4))
def test_the_pieces_change_neither_windows_nor_notes(seed):
    draws = np.random.default_rng(seed)
    steps = draws.choice([0.02, 0.007, 0, -0.03, 0.5, -3], 400, p=[0.65, 0.2, 0.1, 0.04, 0.005, 0.005])
    seconds = steps.cumsum().round(1 + seed)
    values = draws.choice([0, 1, np.nan], (400, 2), p=[0.45, 0.45, 0.1])
    whole = cut(seconds, values, cutter=(first := WindowCutter(SETTINGS)))
    assert len(whole) > 2
    for size in (1, 37):
        found = cut(seconds, values, size, cutter := WindowCutter(SETTINGS))
        np.testing.assert_array_equal(found.x, whole.x)
        assert (found.starts.tolist(), cutter.counts) == (whole.starts.tolist(), first.counts)


def test_memory_does_not_grow_even_if_the_clock_stands_still(monkeypatch):
    cutter = WindowCutter(SETTINGS)
    sizes = []
    for seconds in np.arange(6400).reshape(-1, 64) / 50:
        cutter.feed(seconds, measure(seconds))
        sizes.append(measure_contents(cutter))
    assert sizes[-1] < sizes[5] + 20
    monkeypatch.setattr(limits, "MAX_ROWS_AT_ONCE", 100)
    with pytest.raises(DataFileInvalid, match="a clock that advances"):
        cutter.feed(np.full(101, 200.0), np.zeros((101, 2)))
