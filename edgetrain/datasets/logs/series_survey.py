"""Recognise the calendar of a new forecast's logs, and whether its column is a running total.

The *calendar* says what one step of the series is: a fixed time, some days, a working day, or some months. A *running
total* is a reading that only rises until it is reset, as that of an electricity meter does. Both become settings of the
task (ADR 81). They hold for all series, so each series has to allow them, and an import checks that later data do.

A *log* is a table of readings in time, and its *clock* is the column of times. A rate is in samples per second, so a
step takes `1 / rate` seconds.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple, Self

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import DAY, MONTH, WEEK
from edgetrain.datasets.logs.files import Logs
from edgetrain.datasets.logs.survey import Clock, read_logs
from edgetrain.inputs.logs.dips import DipFinder
from edgetrain.inputs.logs.rows import RowParser, choose_series_columns, read_channel
from edgetrain.inputs.logs.series import split_series
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.steps import UNIT_SECONDS, WEEKDAYS, Calendar, StepUnit
from edgetrain.inputs.logs.timetable import place_times
from edgetrain.inputs.tables.dates import START

#: Logs with shorter steps, in seconds, follow no calendar. A day may have 23 hours.
MIN_STEP: Final = 0.9 * DAY
#: A step is *whole* if it is within this many days or months of a whole number of them.
TOLERANCE: Final = 0.15
#: More than this share of the steps has to be whole.
MIN_WHOLE: Final = 0.8
#: The *usual* step is the shortest one that makes up this share of all steps. Longer ones skip absent rows.
MIN_USUAL: Final = 0.2
#: A weekday is a day off if it has at most this share of the rows of the fullest weekday.
MAX_ON_DAYS_OFF: Final = 0.05
#: Days off are recognised only if the fullest weekday has at least this many rows.
MIN_WEEKS: Final = 4
#: A series is *closed* on its days off if it has rows for this share of its other days. Others may just be sparse.
MIN_FULL: Final = 0.8
#: A running total rises at least this often, and at least this often for each reset.
MIN_RISES: Final = 20
#: Its other falls are *corrections*. Their number is at most this share of that of its rises.
MAX_CORRECTIONS: Final = 0.005
#: One series among many may have this larger share of corrections, or a few, before it is clearly not a total.
MAX_OWN_CORRECTIONS: Final = 0.1
FEW_CORRECTIONS: Final = 3
#: A fall below this share of the reading before it is a reset.
RESET: Final = 0.5
#: A reading with more resets is not treated as a running total if half of its windows or more would include one. Its
#: resets are then a regular pattern, which a model can learn.
FEW_RESETS: Final = 3


def survey_calendar(logs: Logs, clock: Clock, *, is_rate_given: bool) -> Calendar:
    """Return the calendar of the logs' readings. A rate that the user has given stays."""
    if not clock.is_dated or 1 / clock.rate < MIN_STEP:
        return Calendar(clock.rate)
    label = logs.options.label_column or ""
    # These settings serve only to read the clock. Their window and hop are placeholders.
    reading = Windows(
        channels=(label,),
        rate=clock.rate,
        length=limits.MIN_WINDOW_SAMPLES,
        hop=1,
        time_column=clock.column,
        day_first=clock.day_first,
        has_short_dates=clock.has_short_dates,
    )
    times = []
    for log in read_logs(logs):
        # The `Counter` receives the numbers of irregular rows, which a survey does not report.
        local = RowParser(reading, Counter()).read_local_times(log)
        has_reading = ~log.numbers(log.place(label, "the column to forecast")).gaps
        times.append(np.unique(local[has_reading & ~np.isnan(local)]))
    usual = Calendar.from_rate(clock.rate)
    found = recognise_calendar(times)
    if found is None or (is_rate_given and found.rate != usual.rate):
        return usual
    return found


def recognise_calendar(logs: Sequence[Array]) -> Calendar | None:
    """Return the calendar of some logs, or None if their steps are neither whole days nor whole months.

    Each of the `logs` is an array of rising local times, in seconds.
    """
    day_steps = _measure_steps(logs, "days")
    month_steps = _measure_steps(logs, "months")
    days = _find_usual_step(day_steps)
    months = _find_usual_step(month_steps)
    # Four weeks are nearly a month, too. Unlike months, they are always equally long.
    if months and (not days or _measure_share(month_steps, months) > _measure_share(day_steps, days)):
        return Calendar(1 / (months * MONTH), "months")
    if not days:
        return None
    # Steps of a week or more skip weekdays anyway.
    if days < len(WEEKDAYS) and (working_days := _find_working_days([times for times in logs if len(times)])):
        return Calendar(1 / DAY, "days", working_days)
    return Calendar(1 / (days * DAY), "days")


def _find_working_days(logs: Sequence[Array]) -> tuple[int, ...]:
    """Return the weekdays on which any of the logs works, or none if no log has days off.

    They are all seven if some logs are closed on a day on which others work. That day is then a holiday for the former,
    so that their forecasts lead across it.
    """
    # Times count from `START`, so its weekday is the offset. Monday is 0.
    weekdays = ((times // DAY + START.weekday()).astype(np.int64) % len(WEEKDAYS) for times in logs)
    # [logs, weekdays]
    counts = np.stack([np.bincount(one, minlength=len(WEEKDAYS)) for one in weekdays])
    totals = counts.sum(0)
    # A single row does not make a working day, however short its log is.
    works = counts > np.maximum(MAX_ON_DAYS_OFF * counts.max(1, keepdims=True), 1)
    working_days = tuple(np.flatnonzero(works.any(0) | (totals > MAX_ON_DAYS_OFF * totals.max())).tolist())
    if len(working_days) < len(WEEKDAYS):
        # Rows on a single weekday are a weekly series.
        return working_days if len(working_days) > 1 and totals.max() >= MIN_WEEKS else ()
    weeks = np.array([np.ptp(times) for times in logs]) / WEEK
    own_days = works.sum(1)
    has_days_off = (own_days > 1) & (own_days < len(WEEKDAYS)) & (counts.max(1) >= MIN_WEEKS)
    return working_days if (has_days_off & (counts.sum(1) >= MIN_FULL * weeks * own_days)).any() else ()


def works_on_days_off(calendar: Calendar, kept: int, skipped: int) -> bool:
    """Return whether a series has more readings on a calendar's days off than a survey would have allowed.

    `kept` is the number of its rows on working days, and `skipped` that of the others.
    """
    days_off = len(WEEKDAYS) - len(calendar.working_days)
    return skipped >= MIN_WEEKS and skipped > days_off * max(MAX_ON_DAYS_OFF * kept, 1)


def _measure_steps(logs: Sequence[Array], unit: StepUnit) -> Array:
    """Return the steps of all logs in days or months."""
    seconds = UNIT_SECONDS[unit]
    steps = [np.diff(place_times(Calendar(1 / seconds, unit), times)) / seconds for times in logs]
    return np.concatenate([np.empty(0), *steps])


def _measure_share(steps: Array, size: int) -> float:
    """Return the share of the steps that are `size` days or months long."""
    return float((np.abs(steps - size) < TOLERANCE).mean())


def _find_usual_step(steps: Array) -> int:
    """Return the days or months of the usual step; 0 unless the steps are whole."""
    whole = steps.round()[(np.abs(steps - steps.round()) < TOLERANCE) & (steps.round() > 0)]
    if len(whole) <= MIN_WHOLE * len(steps):
        return 0
    sizes, counts = np.unique(whole, return_counts=True)
    return int(next(iter(sizes[counts >= MIN_USUAL * len(steps)]), 0))


class Changes(NamedTuple):
    """How many `steps` from one reading to the next a series has, and how many of them rise or fall."""

    steps: int = 0
    rises: int = 0
    resets: int = 0
    corrections: int = 0

    @classmethod
    def from_readings(cls, readings: Array) -> Self:
        """Count the changes of readings in the order of time, among which NaN is a missing one."""
        readings = readings[~np.isnan(readings)]
        # After a deep fall, low readings are dropped until later ones confirm a reset. So a meter's glitch, such as a
        # single zero, does not count as one.
        readings = readings[~DipFinder(RESET).mark(readings)]
        earlier = readings[:-1]
        later = readings[1:]
        resets = int(((later >= 0) & (later < RESET * earlier)).sum())
        return cls(len(later), int((later > earlier).sum()), resets, int((later < earlier).sum()) - resets)

    def contradict_total(self, length: int) -> bool:
        """Return whether the series is clearly not a running total. A window has this `length`."""
        falls_often = self.corrections > max(FEW_CORRECTIONS, MAX_OWN_CORRECTIONS * self.rises)
        return falls_often or (self.resets > FEW_RESETS and self.resets * length >= self.steps / 2)


def survey_total(logs: Logs, settings: Windows) -> bool:
    """Return whether the column that is forecast is a running total in all logs."""
    return is_running_total(_read_series(logs, settings), settings.length)


def _read_series(logs: Logs, settings: Windows) -> Iterator[Array]:
    """Yield the readings of each series in the order of time, as an import divides and orders them."""
    for whole in read_logs(logs, 2):
        columns = choose_series_columns(settings, whole, ignored=logs.options.ignored)
        for _, log in split_series(whole, [name for name in columns if name not in logs.series_columns]):
            # The second result has the positions of the usable rows, in the order of time.
            rows = RowParser(settings, Counter()).order_whole(log)[1]
            place = log.place(settings.channels[0], "the column to forecast")
            # With `alone=False`, the column's other cells may show which decimal mark a cell has.
            yield read_channel(log, place, settings.decimal, alone=False)[rows]


def is_running_total(series: Iterable[Array], length: int) -> bool:
    """Return whether all series rise and hardly ever fall, except when they are reset. A window has this `length`."""
    counted = [Changes()]
    for changes in map(Changes.from_readings, series):
        if changes.contradict_total(length):
            return False
        counted.append(changes)
    total = Changes(*map(sum, zip(*counted, strict=True)))
    rises_often = total.rises >= MIN_RISES * max(1, total.resets)
    return rises_often and total.corrections <= MAX_CORRECTIONS * total.rises and not total.contradict_total(length)
