"""Recognise the calendar of a new forecast's logs, and whether its column is a running total.

The *calendar* says what one step of the series is: a fixed time, some days, a working day, or some months. A *running
total* is a reading that only rises until it is reset, as that of an electricity meter does. Both become settings of the
task (ADR 81).

A *log* is a table of readings in time, and its *clock* is the column of times. A *survey* looks only at the first few
logs. A rate is in samples per second, so a step takes `1 / rate` seconds.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import DAY, MONTH
from edgetrain.datasets.logs.files import Logs
from edgetrain.datasets.logs.survey import Clock, read_first_logs
from edgetrain.inputs.logs.dips import DipFinder
from edgetrain.inputs.logs.rows import RowParser, read_channel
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
#: A running total rises at least this often, and at least this often for each reset.
MIN_RISES: Final = 20
#: Its other falls are *corrections*. Their number is at most this share of that of its rises.
MAX_CORRECTIONS: Final = 0.005
#: A fall below this share of the reading before it is a reset.
RESET: Final = 0.5
#: A reading with more resets is not treated as a running total if half of its windows or more would include one. Its
#: resets are then a regular pattern, which a model can learn.
FEW_RESETS: Final = 3


def survey_calendar(logs: Logs, clock: Clock, *, is_rate_given: bool) -> Calendar:
    """Return the calendar of the first logs' readings. A rate that the user has given stays."""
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
    for log in read_first_logs(logs):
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
    days = _find_usual_step(logs, "days")
    months = _find_usual_step(logs, "months")
    # Four weeks are nearly a month, too. Unlike months, they are always equally long.
    if months and (not days or _measure_share(logs, "months", months) > _measure_share(logs, "days", days)):
        return Calendar(1 / (months * MONTH), "months")
    if not days:
        return None
    # Times count from `START`, so its weekday is the offset. Monday is 0.
    weekdays = (np.concatenate(logs) // DAY + START.weekday()).astype(np.int64) % len(WEEKDAYS)
    counts = np.bincount(weekdays, minlength=len(WEEKDAYS))
    working_days = np.flatnonzero(counts > MAX_ON_DAYS_OFF * counts.max()).tolist()
    # Steps of a week or more skip weekdays anyway, and rows on a single weekday are a weekly series.
    if days < len(WEEKDAYS) and 1 < len(working_days) < len(WEEKDAYS) and counts.max() >= MIN_WEEKS:
        return Calendar(1 / DAY, "days", tuple(working_days))
    return Calendar(1 / (days * DAY), "days")


def _measure_steps(logs: Sequence[Array], unit: StepUnit) -> Array:
    """Return the steps of all logs in days or months."""
    seconds = UNIT_SECONDS[unit]
    steps = [np.diff(place_times(Calendar(1 / seconds, unit), times)) / seconds for times in logs]
    return np.concatenate([np.empty(0), *steps])


def _measure_share(logs: Sequence[Array], unit: StepUnit, size: int) -> float:
    """Return the share of the steps that are `size` days or months long."""
    return float((np.abs(_measure_steps(logs, unit) - size) < TOLERANCE).mean())


def _find_usual_step(logs: Sequence[Array], unit: StepUnit) -> int:
    """Return the days or months of the usual step; 0 unless the steps are whole."""
    steps = _measure_steps(logs, unit)
    whole = steps.round()[(np.abs(steps - steps.round()) < TOLERANCE) & (steps.round() > 0)]
    if len(whole) <= MIN_WHOLE * len(steps):
        return 0
    sizes, counts = np.unique(whole, return_counts=True)
    return int(next(iter(sizes[counts >= MIN_USUAL * len(steps)]), 0))


def survey_total(logs: Logs, settings: Windows) -> bool:
    """Return whether the column that is forecast is a running total in the first logs."""
    series = []
    for log in read_first_logs(logs):
        # The second result has the positions of the usable rows, in the order of time.
        rows = RowParser(settings, Counter()).order_whole(log)[1]
        place = log.place(settings.channels[0], "the column to forecast")
        # With `alone=False`, the column's other cells may show which decimal mark a cell has.
        readings = read_channel(log, place, settings.decimal, alone=False)[rows]
        series.append(readings[~np.isnan(readings)])
    return is_running_total(series, settings.length)


def is_running_total(series: Sequence[Array], length: int) -> bool:
    """Return whether readings rise and hardly ever fall, except when they are reset. A window has this `length`."""
    # After a deep fall, low readings are dropped until later ones confirm a reset. So a meter's glitch, such as a
    # single zero, does not count as one.
    series = [one[~DipFinder(RESET).mark(one)] for one in series]
    # `earlier` and `later` are the pairs of consecutive readings within each series.
    earlier = np.concatenate([np.empty(0), *(one[:-1] for one in series)])
    later = np.concatenate([np.empty(0), *(one[1:] for one in series)])
    rises = np.count_nonzero(later > earlier)
    resets = int(np.count_nonzero((later >= 0) & (later < RESET * earlier)))
    corrections = np.count_nonzero(later < earlier) - resets
    has_few_resets = resets <= FEW_RESETS or resets * length < len(later) / 2
    return bool(rises >= MIN_RISES * max(1, resets) and corrections <= MAX_CORRECTIONS * rises and has_few_resets)
