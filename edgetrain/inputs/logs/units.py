"""Units of time, in options and in the names of columns."""

import re
from typing import Final, NamedTuple

from edgetrain import limits
from edgetrain.common.text.durations import SPELLINGS, TimeUnit, find_seconds, parse_duration, split_quantity
from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.errors import UsageError

HERTZ: Final = {"": 1, "hz": 1, "khz": 1000}
ROWS: Final = re.compile("(row|sample|step)s?")


class Length(NamedTuple):
    """A stretch of a log, either in `seconds` or in `rows`. The other is 0."""

    seconds: float = 0
    rows: int = 0

    def count_samples(self, rate: float) -> int:
        """Return its samples at a rate."""
        return self.rows or round(self.seconds * rate)


def parse_length(given: object, name: str) -> Length:
    """Return the value of the option of this name, such as `2.56s` or `30rows`, or raise `UsageError`."""
    number, word = split_quantity(given)
    if ROWS.fullmatch(word) and number >= 1 and number == int(number):
        return Length(rows=int(number))
    try:
        return Length(seconds=parse_duration(given, option(name)))
    except UsageError as error:
        raise UsageError(f"{error}; or whole rows, such as 30rows") from None


def find_named_unit(name: str) -> TimeUnit | None:
    """Return the unit in a name such as `time_ms`, `timeMs` or `Time (s)`."""
    words = re.findall(r"[a-zμ]+", plain(re.sub(r"(?<=[a-z]{2})(?=[A-Z])", " ", name)))
    return next((unit for unit, pattern in SPELLINGS.items() for word in words if re.fullmatch(pattern, word)), None)


def parse_rate(given: object) -> float | None:
    """Return the rows in a second of an option such as `50`, `2kHz` or `1/15min`, if it was given, or raise `UsageError`."""
    if given is None:
        return None
    rows, slash, time = str(given).partition("/")
    number, word = split_quantity(rows)
    rate = number * HERTZ.get(word, 0)
    if slash:
        seconds = find_seconds(time if time.strip()[:1].isdigit() else f"1{time}")
        rate = number / seconds if seconds and not word else 0
    if not 0 < rate <= limits.MAX_LOG_RATE:
        raise UsageError(
            f"{option('rate')} is {given!r}: expected the rows in a second, such as 50, 0.1 or 1/15min, and at most {limits.MAX_LOG_RATE:,}"
        )
    return rate
