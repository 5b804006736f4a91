"""The logs of meters, from which the web app has to cut the same windows for forecasts as Python does."""

from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime, timedelta, timezone

import numpy as np
import pandas as pd

from edgetrain.common.text.durations import DAY, MONTH
from edgetrain.inputs import Windows

STEP = timedelta(minutes=15)
METER = Windows(channels=("ax", "gz"), rate=1 / STEP.seconds, length=8, hop=3, max_gap=3, ahead=2, has_calendar=True)
#: A week ends after twelve steps.
FIRST = datetime(2026, 10, 25, 21, tzinfo=UTC)
EVEN = range(14)


def write_forecast_logs() -> Iterator[tuple[Windows, str, str]]:
    """Yield the settings, the name and the text of each log."""
    for name, text in _write_dated_logs():
        yield METER, f"a forecast with {name}", text
    for clock, form in (
        ("Date+Time", "%d.%m.%Y,%H.%M.%S"),
        ("Day+Clock", "%Y-%m-%d 00:00:00,%H:%M"),
        ("year+month+day+hour+minute", "%Y,%m,%d,%H,%M"),
        ("date+hour", "%Y-%m-%d,%H"),
    ):
        settings = METER.model_copy(update={"time_column": clock, "rate": 1 / 3600})
        text = _write_log(range(0, 40, 4), _make_speller(form), clock.replace("+", ","))
        yield settings, f"a forecast with the clock {clock}", text
    yield from _write_calendar_logs()
    long = METER.model_copy(update={"series_columns": ("store", "item")})
    yield long, "a forecast of a long table", _write_long_table([("1", "a"), ("1", "b"), ("2", "a")])
    yield (
        long.model_copy(update={"ahead": 0, "has_calendar": False}),
        "windows of a long table",
        _write_long_table([("1", "a"), ("2", "a")]),
    )
    yield long, "a forecast with a short series", _write_long_table([("1", "a")]) + "\n9,z,2026-10-25 21:00:00,1,2"
    yield long, "a forecast without the task's series", _write_log(EVEN)
    for zone in ("", "Z", "+02:00", "-05:00"):
        zoned = METER.model_copy(update={"version": 2, "zones": ("+01:00",)})
        yield (
            zoned,
            f"a forecast in the zone {zone or 'local'}",
            _write_log(EVEN, _make_speller(f"%Y-%m-%d %H:%M:%S{zone}")),
        )
    yield long, "a forecast with a lone row", _write_long_table([("1", "a")]) + "\n1,a,2026-11-25 21:00:00,1,2"
    unnamed = METER.model_copy(update={"time_column": "1"})
    yield unnamed, "a forecast whose clock has no name", _write_log(EVEN, header="")
    total = METER.model_copy(update={"version": 2, "is_total": True, "max_gap": 5})
    readings: list[object] = [*range(90, 100), 0, 101, 102, 0, 0, 105, 106, 1, 2, 3, 0, 0, 0, 0, 1]
    yield total, "a forecast of a total with dips and resets", _write_readings(readings, STEP)
    counted = METER.model_copy(update={"has_calendar": False})
    yield counted, "a forecast with a restart", _write_log([*EVEN, *EVEN], lambda step: 900 * step)
    yield counted, "a forecast with a late row", _write_log([*range(9), 10, 9, 11, 12], lambda step: 900_000 * step)
    yield counted.model_copy(update={"time_column": None}), "a forecast without times", _write_log(EVEN, str, "other")


def _write_calendar_logs() -> Iterator[tuple[Windows, str, str]]:
    def write(times: pd.Index) -> str:
        return _write_log(range(len(times)), lambda row: times[int(row)])

    daily = METER.model_copy(update={"rate": 1 / DAY, "version": 2, "steps": "days", "ahead": 1})
    monthly = daily.model_copy(update={"rate": 1 / MONTH, "steps": "months", "ahead": 2})
    for frequency in ("MS", "ME", "BME", "BMS"):
        months = pd.date_range("1999-01-01", periods=14, freq=frequency).delete(3)
        yield monthly, f"a forecast of months, {frequency}", write(months.strftime("%Y-%m-%d"))
    starts = pd.date_range("2023-01-01", periods=14, freq="MS")
    yield monthly, "a forecast of months in Unix time", write(starts.as_unit("ms").astype("int64"))
    yield monthly, "a forecast of months on the 30th", write(starts.map(lambda one: one + pd.DateOffset(day=30)))
    stored = METER.model_copy(update={"rate": 1 / 2_629_000, "has_calendar": False})
    yield stored, "a forecast of months without steps", write(starts)
    quarterly = monthly.model_copy(update={"rate": 1 / (3 * MONTH)})
    yield quarterly, "a forecast of quarters", write(pd.date_range("1960", periods=10, freq="QE")[::-1])
    local = pd.date_range("2024-03-21", periods=14, tz="America/St_Johns") - pd.DateOffset(days=20)
    yield daily, "a forecast of local days", write(local.delete(4))
    yield METER.model_copy(update={"rate": 1 / DAY}), "a forecast of local days without steps", write(local)
    sales = _write_readings([3, 1, 4, 1, 5, "", 2, 6, 5, 3], timedelta(days=1))
    yield daily, "a forecast of daily counts", sales
    working = daily.model_copy(update={"working_days": ("Mon", "Tue", "Wed", "Thu", "Fri")})
    days = pd.bdate_range("2024-03-11", periods=20).delete([14, 15]).union([pd.Timestamp("2024-03-16")])
    yield working, "a forecast of working days", write(days)
    yield working.model_copy(update={"ahead": 5}), "a forecast of working days, a week ahead", write(days)
    zoned = working.model_copy(update={"zones": ("+01:00", "+02:00")})
    midnights = pd.bdate_range("2024-03-18", periods=16, tz="Europe/Madrid")
    for zone in ("UTC", "America/New_York"):
        yield zoned, f"a forecast of days that were converted to {zone}", write(midnights.tz_convert(zone))
    yield zoned, "a forecast of days that were converted to Unix time", write(midnights.as_unit("s").astype("int64"))


def _write_dated_logs() -> Iterator[tuple[str, str]]:
    def spell_in_zone(step: float) -> datetime:
        return (FIRST + step * STEP).astimezone(timezone(timedelta(hours=2 if step < 9 else 1)))

    def empty_cells(column: int, rows: Iterable[int]) -> str:
        cells = [line.split(",") for line in _write_log(EVEN).splitlines()]
        for row in rows:
            cells[row][column] = ""
        return "\n".join(map(",".join, cells))

    yield "even rows", _write_log(EVEN)
    yield "an outlier", _write_log(EVEN).replace(",2.00", ",-9999", 1)
    yield "jitter", _write_log(np.arange(16) + np.random.default_rng(0).uniform(-0.4, 0.4, 16))
    yield "a higher rate", _write_log(np.arange(26) / 3)
    yield "a lower rate", _write_log(range(0, 16, 2))
    yield "a short and a long gap", _write_log([*range(4), *range(6, 10), *range(13, 22)])
    yield "the newest row first", _write_log(EVEN[::-1])
    yield "the newest block first", _write_log([*range(7, 14), *range(7)])
    yield "the end of summer time", _write_log([*range(12), *range(8, 22)])
    yield "a late row in the repeated hour", _write_log([*range(9), 10, 11, *range(8, 22)])
    yield "a change of the zone", _write_log(EVEN, spell_in_zone)
    yield "dates before 1970", _write_log(EVEN).replace("2026", "1966")
    yield "Unix times", _write_log([*range(7, 14), *range(7)], lambda step: 1000 * (FIRST + step * STEP).timestamp())
    yield "a Unix time of zero", _write_log(EVEN, lambda step: (step != 9) * (FIRST + step * STEP).timestamp())
    blocks = _write_log([*range(12, 24), *range(12)], lambda step: (step != 5) * (FIRST + step * STEP).timestamp())
    yield "a Unix time of zero and the newest block first", blocks
    yield "a missing time", empty_cells(0, [9])
    yield "a silent channel", empty_cells(1, range(2, 12))
    yield "missing readings", empty_cells(2, [1, 10])
    for row in (0, 1, 9, 13):
        for name, shift in (("long ago", -1e6), ("far ahead", 1e6), ("a little ahead", 4)):
            yield f"row {row} {name}", _write_log(step + shift * (step == row) for step in EVEN)
    yield "a row out of place", _write_log([0, 1, *range(3, 18), 2, 18, 19])
    yield "two series", _write_log([*EVEN, *EVEN])
    yield "numbers for dates", _write_log(EVEN, lambda step: 900 * step)
    yield "times of day", _write_log(EVEN, _make_speller("%H:%M"))
    yield "a given rate for dates", _write_log(EVEN, header="other")
    yield "too few rows", _write_log(range(7))


def _write_long_table(series: list[tuple[str, str]]) -> str:
    """Return the rows of these stores and items in the order of their times."""
    header, *rows = _write_log(step for step in EVEN for _ in series).splitlines()
    named = (",".join([*series[at % len(series)], row]) for at, row in enumerate(rows))
    return "\n".join([f"store,item,{header}", *named])


def _write_readings(readings: list[object], step: timedelta) -> str:
    """Return a log with these readings of the channel that is forecast."""
    rows = (f"{FIRST + row * step:%Y-%m-%d %H:%M},{np.sin(row):.2f},{one}" for row, one in enumerate(readings))
    return "\n".join(["time,gz,ax", *rows])


def _make_speller(form: str) -> Callable[[float], str]:
    return lambda step: (FIRST + step * STEP).strftime(form)


def _write_log(steps: Iterable[float], spell: Callable[[float], object] | None = None, header: str = "time") -> str:
    """Return a log with other values in each row. `spell` writes the time of a step."""
    spell = spell or _make_speller("%Y-%m-%d %H:%M:%S")
    rows = (f"{spell(step)},{np.sin(row):.2f},{2 * np.cos(3 * row):.2f}" for row, step in enumerate(steps))
    return "\n".join([f"{header},gz,ax", *rows])
