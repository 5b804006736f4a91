"""Which columns divide a table into series, and which only describe the rows of one."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from edgetrain.inputs.logs.series_search import find_series_columns
from edgetrain.inputs.tables.reading import Reading, read_table

ROWS = 400
HOUR = 3600
DAY = 24 * HOUR
WEEKDAYS = np.array(["Mo", "Di", "Mi", "Do", "Fr", "Sa", "So"])


def search(frame, *, has_exact_times=True):
    table = read_table(Path("log.csv"), Reading(), frame.assign(value=0.5).to_csv(index=False).encode())
    taken = {table.find("time"), table.find("value")}
    return find_series_columns(table, frame.time.to_numpy(float), taken, has_exact_times=has_exact_times)


def make_grid(**columns):
    index = pd.MultiIndex.from_product([*columns.values(), np.arange(60) * DAY], names=[*columns, "time"])
    return index.to_frame(index=False)


def make_own_times(name, values, draw_times):
    rng = np.random.default_rng(1)
    return pd.concat([pd.DataFrame({name: one, "time": draw_times(rng, at)}) for at, one in enumerate(values)])


def draw_steady(rng, at):
    return 600 * np.arange(ROWS) + 170 * at + rng.normal(0, 2, ROWS)


def draw_on_change(rng, _):
    return rng.exponential(600, ROWS).cumsum()


LONG_TABLES = {
    "tickers": (make_grid(ticker=["A", "B", "C"]), ("ticker",)),
    "words without a usual name": (make_grid(land=["de", "fr"]), ("land",)),
    "numbers without a usual name": (make_grid(filiale=[7, 12, 31]), ("filiale",)),
    "two ids": (make_grid(store=[1, 2, 3], item=[1, 2, 3, 4]), ("store", "item")),
    "lost rows": (make_grid(store=[1, 2, 3], art=["a", "b"]).sample(frac=0.8, random_state=1), ("store", "art")),
    "a property of each store": (
        make_grid(store=[1, 2]).eval("area = 40 * store")[["area", "store", "time"]],
        ("store",),
    ),
    "a measurement before the id": (
        make_grid(filiale=[1, 2]).assign(guests=np.random.default_rng(1).integers(9, size=120)).iloc[:, ::-1],
        ("filiale",),
    ),
    "own times": (make_own_times("entity_id", ["sensor.a", "sensor.b"], draw_steady), ("entity_id",)),
    "own times in rooms": (make_own_times("room", ["hall", "attic"], draw_steady), ("room",)),
    "rows on each change": (make_own_times("entity_id", ["a", "b", "c"], draw_on_change), ("entity_id",)),
    "meters in turn": (make_own_times("meter", [4, 9], lambda _, at: 600 * np.arange(ROWS) + 300 * at), ("meter",)),
}


@pytest.mark.parametrize("order", ["series", "time"])
@pytest.mark.parametrize("name", LONG_TABLES)
def test_the_columns_of_a_long_table_are_found(name, order):
    frame, expected = LONG_TABLES[name]
    assert search(frame.sort_values([*expected, "time"] if order == "series" else "time")) == expected


@pytest.mark.parametrize(
    "draw_times",
    [
        lambda _: HOUR * np.arange(ROWS),
        lambda _: DAY * np.arange(ROWS),
        lambda _: DAY * np.flatnonzero(np.isin(np.arange(ROWS) % 7, [0, 2, 4])),
        lambda rng: HOUR * np.flatnonzero(rng.random(ROWS) < 0.6),
        lambda rng: rng.exponential(600, ROWS).cumsum(),
        lambda _: HOUR * np.r_[0:300, 100:ROWS],
    ],
    ids=["hourly", "daily", "three days a week", "many lost rows", "irregular", "exports that overlap"],
)
def test_columns_that_describe_the_rows_of_one_series_are_not_taken(draw_times):
    rng = np.random.default_rng(2)
    times = draw_times(rng)
    ticks = np.unique(times, return_inverse=True)[1]
    frame = pd.DataFrame(
        {
            "time": times,
            "tag": WEEKDAYS[(times // DAY % 7).astype(int)],
            "hour": times // HOUR % 24,
            "weather": rng.choice(["sun", "rain", "fog"], ROWS)[ticks // 9],
            "state": rng.choice(["on", "off"], ROWS)[ticks],
            "switch": np.where(ticks % 2, "open", "closed"),
            "device_id": np.where(ticks < 100, "old", "new"),
            "operator_id": ticks // 40 % 3,
            "packet_id": ticks % 16,
        }
    )
    for name in frame.columns[1:]:
        assert search(frame[["time", name]]) == ()


def test_a_counter_within_rounded_seconds_is_no_series():
    frame = pd.DataFrame({"time": np.arange(ROWS) // 10, "tenth": np.arange(ROWS) % 10})
    assert search(frame, has_exact_times=False) == ()
