"""Units of time, in options and in the names of columns."""

import re
from typing import Final

from edgetrain import limits
from edgetrain.common.text.durations import SPELLINGS, TimeUnit, split_quantity
from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.errors import UsageError

HERTZ: Final = {"": 1, "hz": 1, "khz": 1000}


def find_named_unit(name: str) -> TimeUnit | None:
    """Return the unit in a name such as `time_ms`, `timeMs` or `Time (s)`."""
    words = re.findall(r"[a-zμ]+", plain(re.sub(r"(?<=[a-z]{2})(?=[A-Z])", " ", name)))
    return next((unit for unit, pattern in SPELLINGS.items() for word in words if re.fullmatch(pattern, word)), None)


def parse_rate(given: object) -> float | None:
    """Return the rows in a second of an option such as `50` or `2kHz`, if it was given, or raise `UsageError`."""
    if given is None:
        return None
    number, word = split_quantity(given)
    if not 0 < (rate := number * HERTZ.get(word, 0)) <= limits.MAX_LOG_RATE:
        raise UsageError(
            f"{option('rate')} is {given!r}: expected the rows in a second, such as 50 or 0.1, and at most {limits.MAX_LOG_RATE:,}"
        )
    return rate
