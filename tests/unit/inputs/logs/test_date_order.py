"""A log whose dates are regular only in the other order of day and month gets no misdated window."""

import numpy as np
import pandas as pd
import pytest

from edgetrain.common.text.durations import DAY, MONTH
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs import Windows
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.logs import encode, follow
from edgetrain.inputs.tables.reading import Reading, read_table

HOURLY = Windows(channels=("kwh",), rate=1 / 3600, length=8, hop=1, max_gap=4, ahead=1, series_columns=("meter",))
DAILY = HOURLY.model_copy(update={"rate": 1 / DAY, "steps": "days"})
MONTHLY = HOURLY.model_copy(update={"rate": 1 / MONTH, "steps": "months"})
ENTRANCES = ["file", "long file", "stream", "rows"]


def make_hours(*days, hours=24):
    return pd.DatetimeIndex(np.concatenate([pd.date_range(day, periods=hours, freq="h") for day in days]))


FOUR_DAYS = make_hours("2016-10-05", hours=96)
REGULAR = {
    "hours": (HOURLY, FOUR_DAYS),
    "hours of two months": (HOURLY, make_hours("2016-10-05", "2016-11-05", hours=96)),
    "days": (DAILY, pd.date_range("2024-03-01", periods=12)),
    "months": (MONTHLY, pd.date_range("2024-01-01", periods=10, freq="MS")),
    "months of years": (MONTHLY, pd.date_range("2022-01-01", periods=30, freq="MS")),
}


def write(times, day_first, form="{}/{}/%Y %H:%M", meters=("a",)):
    form = form.format(*(("%d", "%m") if day_first else ("%m", "%d")))
    header = "meter,day,time,kwh" if "," in form else "meter,time,kwh"
    rows = (f"{meter},{time:{form}},{at + 0.5}" for at, time in enumerate(times) for meter in meters)
    return "\n".join([header, *rows]).encode()


@pytest.fixture
def read(tmp_path, monkeypatch):
    """Return a function that gives a log's spans, notes and faults."""

    def run(body, settings, day_first, entrance="file", given=None):
        settings = settings.model_copy(update={"day_first": day_first})
        origin = InputOrigin("log.csv", Reading(day_first=given))
        (path := tmp_path / "log.csv").write_bytes(body)
        if entrance in ("stream", "rows"):
            table = read_table(path, origin.reading)
            size = 1 if entrance == "rows" else len(table)
            stream = follow.LogStream(settings, origin)
            batches = [stream.feed(table.rows(slice(at, at + size))) for at in range(0, len(table), size)]
            batches.append(stream.finish())
        else:
            monkeypatch.setattr(encode, "WHOLE_FILE_BYTES", 0 if entrance == "long file" else 10**6)
            try:
                with path.open("rb") as file:
                    batches = [*encode.encode_file(settings, file, origin)]
            except DataFileInvalid as error:
                return [], [], [str(error)]
        return [[item for one in batches for item in getattr(one, name)] for name in ("spans", "notes", "faults")]

    return run


@pytest.mark.parametrize("entrance", ENTRANCES)
@pytest.mark.parametrize("day_first", [True, False])
@pytest.mark.parametrize("log", REGULAR)
def test_the_other_order_is_refused_until_the_user_names_it(read, log, day_first, entrance):
    settings, times = REGULAR[log]
    body = write(times, day_first, meters="ab")
    expected = read(write(times, None, "%Y-%m-%d %H:%M", "ab"), settings, None, entrance)[0]
    assert expected
    spans, _, faults = read(body, settings, not day_first, entrance)
    # Row by row, the first day cannot show its order.
    assert len(spans) == (2 * 17 if entrance == "rows" and settings is HOURLY else 0)
    assert f"expected --date-order {'day' if day_first else 'month'}-first" in faults[-1]
    assert read(body, settings, day_first, entrance)[::2] == [expected, []]
    assert read(body, settings, not day_first, entrance, given=day_first)[::2] == [expected, []]


@pytest.mark.parametrize("entrance", ["file", "stream"])
@pytest.mark.parametrize("form", ["{}.{}.%Y %H:%M", "{}-{}-%y %H:%M:%S", "{}/{}/%y %I:%M %p", "{}/{}/%Y,%H:%M"])
def test_each_form_of_dates_is_checked(read, form, entrance):
    settings = HOURLY.model_copy(update={"time_column": "day+time" if "," in form else "time"})
    spans, _, faults = read(write(FOUR_DAYS, True, form), settings, False, entrance)
    assert not spans
    assert "read as 2016-05-10, but the dates are regular only with the day first" in faults[0]


@pytest.mark.parametrize("rows", [slice(None, None, -1), np.random.default_rng(0).permutation(96)])
def test_the_order_of_rows_hides_nothing(read, rows):
    assert "regular only with the day first" in read(write(FOUR_DAYS[rows], True), HOURLY, False)[2][0]


@pytest.mark.parametrize("entrance", ENTRANCES)
@pytest.mark.parametrize("day_first", [True, False])
@pytest.mark.parametrize(
    ("settings", "times"),
    [
        (HOURLY, make_hours("2016-02-10", "2016-05-10", "2016-08-10")),
        (HOURLY, make_hours("2016-05-10 06:00", "2016-06-10 06:00", "2016-07-10 06:00", hours=12)),
        (HOURLY, make_hours("2016-01-01", "2016-02-01", "2016-03-01", hours=48)),
        (DAILY, pd.date_range("2016-10-01", periods=9).append(pd.date_range("2016-12-10", periods=2))),
        (MONTHLY, pd.date_range("2016-01-01", periods=9, freq="MS").append(pd.DatetimeIndex(["2018-10-01"]))),
    ],
)
def test_true_gaps_of_months_are_read(read, settings, times, day_first, entrance):
    expected = read(write(times, None, "%Y-%m-%d %H:%M"), settings, None, entrance)[0]
    assert expected
    assert read(write(times, day_first), settings, day_first, entrance)[::2] == [expected, []]


@pytest.mark.parametrize("entrance", ENTRANCES)
def test_a_given_order_that_the_dates_contradict_gets_one_note(read, entrance):
    spans, notes, faults = read(write(FOUR_DAYS, True), HOURLY, True, entrance, given=False)
    assert (len(spans), faults) == (4 * 17, [])
    assert sum("read by --date-order month-first, although" in note for note in notes) == 1


@pytest.mark.parametrize(("day_first", "form"), [(True, "{}/{}/%Y %H:%M"), (None, "{}.{}.%Y %H:%M")])
def test_a_stream_remembers_the_days_that_only_the_other_order_has(read, day_first, form):
    times = make_hours("2016-10-31", "2016-11-01 08:00", hours=12)
    spans, _, faults = read(write(times, False, form), HOURLY, day_first, "rows")
    assert not any("2016-01-11" in str(span) for span in spans)
    assert "expected --date-order month-first" in faults[-1]


def test_a_stream_continues_when_a_date_proves_the_order(read):
    times = make_hours("2016-05-10", "2016-06-10", "2016-06-13")
    spans, _, faults = read(write(times, False), HOURLY, False, "rows")
    assert (len(spans), len(faults)) == (2 * 17, 24)


def test_one_day_with_dots_is_no_reason_to_take_the_month_first(read):
    form = "{}.{}.%Y %H:%M"
    assert "may begin with the day or the month" in read(write(FOUR_DAYS[:24], True, form), HOURLY, False)[2][0]
    assert len(read(write(FOUR_DAYS, False, form), HOURLY, False)[0]) == 96 - 7
