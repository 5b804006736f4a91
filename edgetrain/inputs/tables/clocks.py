"""Recognise the clock of a log. A model that learns from it fails later, because no time comes again (ADR 61).

A clock is a column of numbers that says when a row was recorded. The survey for a new task leaves it out of the inputs,
unless the user keeps it with `--keep-column`.

A *step* is the difference between a row's number and that of the same client's previous row. Arrays of values and of
`clients` have one entry for each row.
"""

import re
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import plain
from edgetrain.inputs.tables.cells import FIRST_ROWS, clip_to_float32

IS_CLOCK: Final = "it is a clock, and later rows will have other times"
#: Names of clocks: an optional prefix, a word for time, and an optional unit. Only the listed prefixes are allowed,
#: because durations such as `reaction_time` are measurements.
NAME: Final = re.compile(
    r"((unix|epoch|utc|gps|sys(tem)?|device|sensor|sample|log|event|arrival|creation|boot|rel(ative)?|elapsed|seconds)"
    r"[ ._-]*)?"
    r"(t|ts|time|.*time[ _]?stamp|date([ _]?time)?|uptime|"
    r"elapsed|clock|epoch|ticks?|millis|micros|nanos|zeit(stempel)?|temps|tiempo)"
    r"([ ._(\[/-]*([mnuμ]?s(ecs?)?|(milli|micro|nano)?(s|seconds)|min(utes)?|h(ours)?|d(ays)?|utc|unix)[)\]]?)?"
)
#: Seconds since 1970 in the years 1990 to 2040, and the parts of a second in which they are counted.
UNIX_TIMES: Final = (6.3e8, 2.2e9)
UNITS: Final = (1, 1e3, 1e6, 1e9)
#: The fewest steps that show an order, and the largest share that may go back, as after a restart.
MIN_STEPS: Final = 10
RESTARTS: Final = 0.02
#: An even pace: of at least this many steps, this share differs from the usual one by at most this fraction.
MIN_EVEN_STEPS: Final = 100
EVEN_SHARE: Final = 0.9
JITTER: Final = 0.35


def is_clock(name: str, values: Array, clients: Array | None = None, *, is_strict: bool = False) -> bool:
    """Return whether a column is a clock.

    A table may be sorted by a measurement, so the order alone is not enough. It takes two of three signs: the order,
    the name, and the size of Unix times.

    Args:
        name: the column's name.
        values: its numbers, with NaN for other cells.
        clients: a number for each row's client, if the table has the rows of several.
        is_strict: unless it is set, numbers that rise at an even pace are a clock without any other sign. Callers set
            it if they must be sure, for example because they would refuse the data.
    """
    # `signs` counts two of the three: the name and the size.
    signs = has_clock_name(name) + are_unix_times(values)
    if signs:
        return signs > 1 or is_in_order(values, clients)
    # The first rows rule out most columns, without a pass over all rows.
    if is_strict or (_compute_steps(values[:FIRST_ROWS], None if clients is None else clients[:FIRST_ROWS]) < 0).any():
        return False
    steps = _compute_steps(values, clients)
    if len(steps) < MIN_EVEN_STEPS or (steps < 0).any():
        return False
    usual = np.median(steps)
    return bool(np.mean(np.abs(steps - usual) < JITTER * usual) >= EVEN_SHARE)


def has_clock_name(name: str) -> bool:
    """Return whether a column is named like a clock."""
    return NAME.fullmatch(plain(name)) is not None


def are_unix_times(values: Array) -> bool:
    """Return whether all numbers could be the time since 1970, in one unit."""
    # `fmin` and `fmax` ignore NaN.
    low, high = (np.fmin.reduce(values), np.fmax.reduce(values)) if len(values) else (0, 0)
    return any(UNIX_TIMES[0] < low / unit and high / unit < UNIX_TIMES[1] for unit in UNITS)


def are_compact_dates(values: Array) -> bool:
    """Return whether all numbers could be dates such as 20241231."""
    month = values // 100 % 100
    day = values % 100
    is_date = (values >= 19000101) & (values <= 21001231) & (month >= 1) & (month <= 12) & (day >= 1) & (day <= 31)
    return bool(is_date.all())


def is_in_order(times: Array, clients: Array | None = None) -> bool:
    """Return whether each client's rows begin with the oldest, or with the newest."""
    steps = _compute_steps(times, clients)
    # "Forward" is the commoner direction, whichever that is.
    back, forward = sorted((int((steps < 0).sum()), int((steps > 0).sum())))
    return forward >= MIN_STEPS and back <= RESTARTS * forward


def measure_duration(times: Array, clients: Array | None = None) -> float:
    """Return the mean time that a client's log covers, in the unit of `times`, with its longest pauses shortened."""
    steps = np.abs(_compute_steps(times, clients))
    if not len(steps := steps[steps > 0]):
        return 0.0
    # The longest steps, a share of `RESTARTS`, are taken for pauses. They are cut to the length at that quantile.
    covered = np.minimum(steps, np.quantile(steps, 1 - RESTARTS)).sum()
    return float(covered) / (1 if clients is None else len(np.unique(clients)))


def _compute_steps(values: Array, clients: Array | None) -> Array:
    """Return the differences between each client's consecutive numbers."""
    rows = np.flatnonzero(np.isfinite(values))
    # This only limits huge numbers, so that their differences cannot overflow. It does not round.
    values = clip_to_float32(values)
    if clients is None:
        return np.diff(values[rows])
    # Group the rows by client, in their order, and leave out the steps from one client to the next.
    clients = clients.astype(np.min_scalar_type(clients.max(initial=0)))  # small types are sorted faster
    rows = rows[np.argsort(clients[rows], kind="stable")]
    return np.asarray(np.diff(values[rows])[np.diff(clients[rows]) == 0])
