"""A long table gives the windows that each of its series gives alone, by every way of reading it."""

from copy import deepcopy

import numpy as np
import pandas as pd
import pytest

from edgetrain.inputs import Windows
from edgetrain.inputs.examples import InputOrigin, NoWindow, name_times
from edgetrain.inputs.logs import encode, follow
from edgetrain.inputs.tables.reading import Reading, read_table

COLUMNS = ("store", "item")
FORECAST = Windows(
    channels=("sold",), rate=1 / 3600, length=8, hop=1, max_gap=4, ahead=2, has_calendar=True, series_columns=COLUMNS
)
WINDOWS = Windows(channels=("sold",), rate=1 / 3600, length=8, hop=4, series_columns=COLUMNS)


def make_table(rows=30):
    times = pd.date_range("2024-03-01", periods=rows, freq="h")
    index = pd.MultiIndex.from_product([[1, 2], ["milk", "tea"], times], names=[*COLUMNS, "time"])
    return index.to_frame(index=False).assign(sold=np.arange(4 * rows) + 0.5)


@pytest.fixture
def read(tmp_path):
    """Return a function that gives the batches of a table's file."""

    def run(frame, settings):
        frame.to_csv(tmp_path / "log.csv", index=False)
        with (tmp_path / "log.csv").open("rb") as file:
            return [*encode.encode_file(settings, file, InputOrigin("log.csv"))]

    return run


def list_windows(batches, **further):
    found = [
        name_times(span) | further | {"x": x.tolist()}
        for one in batches
        for span, x in zip(one.spans, one.x, strict=True)
    ]
    return sorted(found, key=lambda window: (window.get("series"), window["start"]))


def join_notes(batches):
    return " ".join(note for one in batches for note in one.notes)


def parse(frame, tmp_path):
    return read_table(tmp_path / "log.csv", Reading(), frame.to_csv(index=False).encode())


@pytest.mark.parametrize("settings", [FORECAST, WINDOWS], ids=["forecast", "windows"])
@pytest.mark.parametrize("order", [[*COLUMNS], ["time"]], ids=["by series", "by time"])
@pytest.mark.parametrize("entrance", ["file", "long file", "stream"])
def test_each_series_gives_its_own_windows(read, settings, order, entrance, tmp_path, monkeypatch):
    frame = make_table().sort_values(order, kind="stable")
    expected = []
    for (store, item), own in frame.groupby([*COLUMNS]):
        expected += list_windows(read(own[["time", "sold"]], settings), series=f"{store}/{item}")
    if entrance == "stream":
        table = parse(frame, tmp_path)
        stream = follow.LogStream(settings, InputOrigin("-"))
        batches = [*(stream.feed(table.rows(slice(at, at + 7))) for at in range(0, len(table), 7)), stream.finish()]
    else:
        monkeypatch.setattr(encode, "WHOLE_FILE_BYTES", 0 if entrance == "long file" else 10**6)
        batches = read(frame, settings)
        assert not join_notes(batches)
    assert list_windows(batches) == expected


def test_a_forecast_whose_task_names_no_series_finds_them_in_a_file(read):
    earlier = FORECAST.model_copy(update={"series_columns": ()})
    assert list_windows(read(make_table(), earlier)) == list_windows(read(make_table(), FORECAST))


def test_a_series_that_is_too_short_is_named(read):
    assert join_notes(read(make_table()[:-25], FORECAST)) == "Skipped series without a whole window: 1 (2/tea)"
    with pytest.raises(NoWindow, match="its series 1/milk, and no other has one"):
        read(make_table(5), FORECAST)


def test_copies_of_a_stream_continue_independently(tmp_path):
    table = parse(make_table().sort_values("time"), tmp_path)
    stream = follow.LogStream(FORECAST, InputOrigin("-"))
    stream.feed(table.rows(slice(60)))
    twin = deepcopy(stream)
    rest = table.rows(slice(60, None))
    first = list_windows([stream.feed(rest)])
    assert len(first) == 60
    assert list_windows([twin.feed(rest)]) == first


def test_a_stream_names_the_series_that_it_has_no_room_for(tmp_path, monkeypatch):
    monkeypatch.setattr(follow, "MAX_SERIES", 3)
    batch = follow.LogStream(FORECAST, InputOrigin("-")).feed(parse(make_table(), tmp_path))
    assert {window["series"] for window in list_windows([batch])} == {"1/milk", "1/tea", "2/milk"}
    assert len(batch.faults) == 30
    assert "so all after 2/milk are skipped" in batch.faults[0]


@pytest.mark.parametrize(
    ("trained", "zone", "note"),
    [
        (("+01:00",), "UTC", "Rows in UTC, while the model has learned the hours of the day in UTC+01:00"),
        (("local",), "UTC", "write the times in local time"),
        (("+00:00",), None, "Rows in local time"),
        (("+01:00",), "America/New_York", "Rows in UTC-05:00"),
        (("+02:00",), "Europe/Berlin", ""),
        (("+01:00",), None, ""),
        (("+00:00", "+01:00"), "Europe/London", ""),
        ((), "UTC", ""),
    ],
)
def test_times_in_another_zone_than_in_training_get_a_note(read, trained, zone, note):
    frame = make_table()
    frame["time"] = frame.time.dt.tz_localize(zone)
    found = join_notes(read(frame, FORECAST.model_copy(update={"zones": trained})))
    assert note in found
    assert bool(note) == bool(found)
