"""Choose the window, the hop and the horizon of a new task for logs, in samples.

The *window* is the length of an example, the *hop* is the distance from one window to the next, and the *horizon*
(`--ahead`) is how far a forecast looks ahead. Users give them as times, and a `Calendar` converts these to samples.

`propose.py` calls these functions when it generates a task. A *log* is a table of readings over time. A *sample*, or
*step*, is one row at the log's *rate*, which is in rows per second. A calendar has a `unit` if its steps are whole days
or months, which differ in their seconds. A *channel* is a column of readings. A *season* is a period with which the
readings may repeat, such as a day or a year. A parameter `given` is an option's value as the user typed it.
"""

import math
from itertools import count
from typing import Final

from edgetrain import limits
from edgetrain.common.text.durations import DAY, WEEK, describe_duration
from edgetrain.common.text.option_words import option
from edgetrain.datasets.logs.survey import Clock
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import UsageError
from edgetrain.inputs.logs.steps import Calendar
from edgetrain.inputs.logs.units import parse_length

#: A horizon may differ from a whole number of steps by this fraction, because a measured rate is not exact.
TOLERANCE: Final = 0.05
#: A forecast's default window has at least `MIN_SAMPLES` samples, and `MIN_HORIZONS` times the horizon. It is cut to
#: `MAX_SHARE` of a client's rows.
MIN_SAMPLES: Final = 32
MIN_HORIZONS: Final = 4
MAX_SHARE: Final = 1 / 3
#: From this horizon on, in seconds, a window includes whole days, because the same time of earlier days helps.
MIN_SEASONAL_HORIZON: Final = 300
#: From this horizon on, it includes a whole year.
MIN_YEARLY_HORIZON: Final = 4 * WEEK
#: For steps of weeks or months, the window has whole years: at most `MAX_YEARS`. If the logs' length is unknown, it has
#: `USUAL_YEARS`, by the calendar's unit. Weeks have the unit `days`.
MAX_YEARS: Final = 6
USUAL_YEARS: Final = {"days": 1, "months": 3}
#: Such a window shows the season itself, so its years may take this share of the rows.
MAX_SHARE_FOR_YEARS: Final = 0.5
#: The fewest years that show a season. A log has them in its windows if it has a further year to learn from.
SEASON_YEARS: Final = 2
#: A forecast's default hop is long enough that all windows together have at most `MAX_NUMBERS` numbers, and that a
#: reading is in at most `MAX_REPEATS` windows.
MAX_NUMBERS: Final = 2**26
MAX_REPEATS: Final = 1024


def count_window(given: object, calendar: Calendar) -> int:
    """Return the samples of `--window`, or raise `UsageError`."""
    length = parse_length(given, "window").count_samples(calendar)
    fewest = limits.MIN_WINDOW_SAMPLES
    most = limits.MAX_WINDOW_SAMPLES
    if fewest <= length <= most:
        return length
    if calendar.unit:
        raise UsageError(
            f"{option('window', given)} has {length:,} steps of {calendar.describe(1)}: expected {fewest} to {most:,}"
        )
    rate = calendar.rate
    raise UsageError(
        f"{option('window', given)} has {length:,} samples at {rate:g} Hz: "
        f"expected {fewest} to {most:,}, which is {describe_duration(fewest / rate, '')} to "
        f"{describe_duration(most / rate, '')}, or another {option('rate')} to resample to"
    )


def count_hop(given: object, calendar: Calendar) -> int:
    """Return the samples of `--hop`, or raise `UsageError`."""
    if not (hop := parse_length(given, "hop").count_samples(calendar)):
        step = calendar.describe(1) if calendar.unit else describe_duration(1 / calendar.rate, "")
        raise UsageError(f"{option('hop')} is {given}: expected at least one sample, which is {step}")
    return hop


def fit_horizon(given: object, calendar: Calendar) -> tuple[int, Calendar]:
    """Return `--ahead` in samples, and the calendar with the nearest rate at which that number is exact.

    If a step is a week or less, a month is the nearest whole number of steps.

    Raises:
        UsageError: the horizon is not a whole number of steps, or is too long.
    """
    horizon = parse_length(given, "ahead")
    ahead = horizon.count_samples(calendar)
    # This is the rate at which `ahead` samples last exactly the horizon. A horizon in rows has no seconds.
    exact = ahead / horizon.seconds if horizon.seconds else calendar.rate
    is_rounded = bool(horizon.months) and 1 / calendar.rate <= WEEK
    is_whole = abs(exact / calendar.rate - 1) <= TOLERANCE
    if calendar.working_days:
        is_whole = horizon.seconds % DAY == 0
    if not (is_whole or is_rounded) or not 0 < ahead <= limits.MAX_WINDOW_SAMPLES:
        example = "1month" if calendar.unit == "months" and calendar.size == 1 else "1row"
        raise UsageError(
            f"{option('ahead')} is {given}, and the logs have a row every {calendar.describe(1)}: "
            f"expected 1 to {limits.MAX_WINDOW_SAMPLES:,} whole steps, such as {option('ahead', example)}; "
            f"or another {option('rate')} to resample to"
        )
    # Steps of days or months, a rounded month, and steps of more than a week keep their rate.
    if calendar.unit or is_rounded or 1 / calendar.rate > WEEK:
        return ahead, calendar
    return ahead, Calendar(exact)


def choose_forecast_rate(given: object, clock: Clock) -> float:
    """Return a forecast's rate for the `given` value of `--ahead`.

    If much of the log has a lower rate (`Clock.archive_rate`) that fits the horizon, that rate is taken, so that the
    model learns from the whole log. Irregular rows get the nearest rate at which the horizon is a whole number of
    steps.
    """
    seconds = parse_length(given, "ahead").seconds
    # A horizon in rows has no seconds. It keeps the measured rate, and so do steps of a day or more.
    if not seconds or 1 / clock.rate >= DAY:
        return clock.rate
    if clock.archive_rate is not None:
        steps = seconds * clock.archive_rate
        if abs(round(steps) / steps - 1) <= TOLERANCE:
            return clock.archive_rate
    if not clock.is_irregular:
        return clock.rate
    return min(max(1, round(seconds * clock.rate)), limits.MAX_WINDOW_SAMPLES) / seconds


def choose_lengths(options: DataOptions, rate: float, *, may_be_private: bool = False) -> tuple[int, int]:
    """Return the window and the hop for labelled logs, in samples.

    By default, windows overlap by half. If the task `may_be_private`, they do not overlap by default, because the
    privacy of single examples requires that a sample is in only one of them.
    """
    length = count_window(options.window, Calendar(rate))
    if options.hop is not None:
        return length, count_hop(options.hop, Calendar(rate))
    return length, length if may_be_private else length // 2


def choose_forecast_window(ahead: int, calendar: Calendar, rows: float = math.inf) -> int:
    """Return a forecast's default window, in samples.

    It covers whole seasons (days or years), as far as they fit into the limit and into a part of a client's `rows`.
    """
    rate = calendar.rate
    # `day`, `most`, `length` and `year` are numbers of samples.
    day = DAY * rate
    most = int(min(limits.MAX_WINDOW_SAMPLES, MAX_SHARE * rows))
    length = max(MIN_SAMPLES, MIN_HORIZONS * ahead)
    if ahead / rate >= MIN_SEASONAL_HORIZON:
        # As many whole days as fit, up to a week.
        length = max(length, round(min(7, most // day) * day))
    length = max(limits.MIN_WINDOW_SAMPLES, min(length, most))
    year = calendar.count_year()
    # The rest is for steps of days or months. Steps below a week get a year only for a long horizon. Longer steps
    # always get whole years, and `rows` is infinite if the logs' length is unknown.
    if calendar.unit is None or year <= 1:
        return length
    if not calendar.has_long_steps:
        # The window then reaches back to the same time of the previous year, if that fits.
        wants_year = ahead >= calendar.count_steps(MIN_YEARLY_HORIZON) and year + ahead < most
        return max(length, year + ahead + 1) if wants_year else length
    if math.isinf(rows):
        return max(MIN_HORIZONS * ahead, USUAL_YEARS[calendar.unit] * year, limits.MIN_WINDOW_SAMPLES)
    years = min(MAX_YEARS, int(MAX_SHARE_FOR_YEARS * rows / year))
    if rows >= (SEASON_YEARS + 1) * year + ahead:
        years = max(years, SEASON_YEARS)
    return max(length, years * year)


def choose_forecast_hop(length: int, calendar: Calendar, readings: int) -> int:
    """Return a forecast's default hop, for windows of this `length` and this number of `readings` of all channels.

    `readings` is 0 if that number is unknown, or must not be used.

    The hop has no common factor with the steps of a week, so the windows end at every time of the week in turn.
    """
    # A reading is in length / hop windows, so all windows together have readings * length / hop numbers.
    least = math.ceil(max(length / MAX_REPEATS, readings * length / MAX_NUMBERS))
    return next(hop for hop in count(least) if math.gcd(hop, max(1, calendar.count_steps(WEEK))) == 1)
