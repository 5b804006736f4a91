"""Choose the window, the hop and the horizon of a new task for logs, in samples."""

import math
from itertools import count
from typing import Final

from edgetrain import limits
from edgetrain.common.text.durations import SECONDS, describe_duration
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import UsageError
from edgetrain.inputs.logs.spec import WEEK
from edgetrain.inputs.logs.units import parse_length

#: A horizon may differ from a whole number of steps by this fraction, because a measured rate is not exact.
TOLERANCE: Final = 0.05
#: A forecast's default window has at least so many samples and horizons, and at most this share of a client's rows.
MIN_SAMPLES: Final = 32
MIN_HORIZONS: Final = 4
MAX_SHARE: Final = 1 / 3
#: From this horizon on, in seconds, the same time of earlier days tells something.
MIN_SEASONAL_HORIZON: Final = 300
#: A forecast's default hop keeps the numbers of all windows, and the windows in which a reading is, within these bounds.
MAX_NUMBERS: Final = 2**26
MAX_REPEATS: Final = 1024


def count_window(given: object, rate: float) -> int:
    """Return the samples of `--window`, or raise `UsageError`."""
    length = parse_length(given, "window").count_samples(rate)
    fewest, most = limits.MIN_WINDOW_SAMPLES, limits.MAX_WINDOW_SAMPLES
    if not fewest <= length <= most:
        raise UsageError(
            f"--window {given} has {length:,} samples at {rate:g} Hz: expected {fewest} to {most:,}, which is "
            f"{describe_duration(fewest / rate, '')} to {describe_duration(most / rate, '')}, or another --rate to resample to"
        )
    return length


def count_hop(given: object, rate: float) -> int:
    """Return the samples of `--hop`, or raise `UsageError`."""
    if not (hop := parse_length(given, "hop").count_samples(rate)):
        raise UsageError(f"--hop is {given}: expected at least one sample, which is {describe_duration(1 / rate, '')}")
    return hop


def fit_horizon(given: object, rate: float) -> tuple[int, float]:
    """Return the samples of `--ahead`, and the nearest rate at which they are exact, or raise `UsageError`."""
    horizon = parse_length(given, "ahead")
    ahead = horizon.count_samples(rate)
    exact = ahead / horizon.seconds if horizon.seconds else rate
    if abs(exact / rate - 1) > TOLERANCE or ahead > limits.MAX_WINDOW_SAMPLES:
        raise UsageError(
            f"--ahead is {given}, and the logs have a row every {describe_duration(1 / rate)}: expected 1 to "
            f"{limits.MAX_WINDOW_SAMPLES:,} whole steps, such as --ahead 1row; or another --rate to resample to"
        )
    return ahead, rate if 1 / rate > WEEK else exact  # months have no exact length


def choose_lengths(options: DataOptions, rate: float, *, may_be_private: bool = False) -> tuple[int, int]:
    """Return the window and the hop for labelled logs. Windows for private runs do not overlap, so a sample is in only one."""
    length = count_window(options.window, rate)
    if options.hop is not None:
        return length, count_hop(options.hop, rate)
    return length, length if may_be_private else length // 2


def choose_forecast_window(ahead: int, rate: float, rows: float = math.inf) -> int:
    """Return a forecast's default window: a week, or as many days as fit into the limit and into a part of a client's `rows`."""
    day = SECONDS["d"] * rate
    most = int(min(limits.MAX_WINDOW_SAMPLES, MAX_SHARE * rows))
    length = max(MIN_SAMPLES, MIN_HORIZONS * ahead)
    if ahead / rate >= MIN_SEASONAL_HORIZON:
        length = max(length, round(min(7, most // day) * day))
    return max(limits.MIN_WINDOW_SAMPLES, min(length, most))


def choose_forecast_hop(length: int, rate: float, readings: int) -> int:
    """Return a forecast's default hop for so many `readings` of all channels. Its windows end at every time of the week in turn."""
    least = math.ceil(max(length / MAX_REPEATS, readings * length / MAX_NUMBERS))
    return next(hop for hop in count(least) if math.gcd(hop, max(1, round(WEEK * rate))) == 1)
