"""Logs with short dates, or with a clock in several columns,
from which the web app has to read the same times as Python does.
"""

from collections.abc import Iterator
from datetime import datetime, timedelta

from edgetrain.inputs import Windows

ROWS = 10
HOUR = timedelta(hours=1)
DAY = timedelta(days=1)
YEAR = 365.25 * DAY
#: A step's clocks, each with the form of its times, in which `{q}` is the quarter.
CLOCKS = {
    HOUR: (
        ("time", "%Y%m%d%H"),
        ("time", "%Y%m%d%H%M"),
        ("time", "%Y%m%dT%H%M%SZ"),
        ("date+hour", "%Y%m%d,%H"),
        ("Date+Time (UTC+1)", "%Y-%m-%d,%H:%M"),
        ("year+month+day+hour", "%Y,%b,%d,%H"),
    ),
    DAY: (("date", "%Y%m%d"), ("year+month+day", "%Y,%m,%d")),
    7 * DAY: (("week", "%G-W%V"), ("Year+Week", "%G,%V")),
    YEAR / 12: (
        *(("Month", form) for form in ("%Y-%m", "%Y/%m", "%m/%Y", "%b %Y", "%Y %B", "%YM%m", "%Y%m")),
        ("Year+Month", "%Y,%m"),
        ("Year+Month", "%Y,%b"),
        ("Year+Month", "%Y.0,%m.0"),
        ("Month", "%Y%m.0"),
    ),
    YEAR / 4: (*(("Quarter", form) for form in ("%Y Q{q}", "%YQ{q}", "Q{q} %Y")), ("Year+Quarter", "%Y,{q}")),
    YEAR: (("Year", "%Y"),),
}
#: Hours cross a midnight from here, and weeks the 53rd of a year. Longer steps stay in the middle of their months.
FIRST = datetime(2020, 12, 14, 20)


def write_clock_logs() -> Iterator[tuple[Windows, str, str]]:
    """Yield the settings, the name and the text of each log."""
    for step, clocks in CLOCKS.items():
        for clock, form in clocks:
            yield _make_settings(clock, step), f"the clock {clock} as {form}", _write_log(clock, step, form)
    days = _make_settings("date", DAY)
    text = _write_log("date", DAY, "%Y%m%d")
    yield days.model_copy(update={"has_short_dates": False}), "digits for a task without short dates", text
    yield days, "an impossible day in digits", text.replace("20201216", "20201232")
    yield days, "a missing day in digits", text.replace("20201223", "")
    weeks = _write_log("week", 7 * DAY, "%G-W%V")
    yield _make_settings("week", 7 * DAY), "a week that its year lacks", weeks.replace("2021-W03", "2021-W53")


def _make_settings(clock: str, step: timedelta) -> Windows:
    rate = 1 / step.total_seconds()
    return Windows(channels=("ax",), rate=rate, length=8, hop=1, time_column=clock, has_short_dates=True)


def _write_log(clock: str, step: timedelta, form: str) -> str:
    """Return a log with the newest row first."""
    lines = [clock.replace("+", ",").replace("UTC,", "UTC+") + ",ax"]
    for row in reversed(range(ROWS)):
        time = FIRST + row * step
        lines.append(f"{time.strftime(form).format(q=(time.month + 2) // 3)},{row * row % 7}")
    return "\n".join(lines)
