"""Parse numbers in tables: decimal commas, thousands separators, typographic minus signs, full-width digits."""

import math
import re
from collections.abc import Iterable
from datetime import date
from decimal import Decimal
from itertools import groupby
from typing import Final, Literal

from edgetrain.common.text.values import BOOLEANS

#: The content of a table's cell: text, or the value from a workbook or a Parquet file.
Cell = str | bytes | float | bool | Decimal | date | None
Mark = Literal[".", ","]

OTHER: Final[dict[Mark, Mark]] = {".": ",", ",": "."}
#: Characters that are typed or printed instead of ASCII's: full-width forms, dashes, spaces and apostrophes.
#: They are listed by hand, because Unicode's NFKC normalisation would also turn `10²` into 102.
ASCII: Final[dict[int, str]] = str.maketrans(
    {
        **{chr(code): chr(code - 0xFEE0) for code in range(0xFF01, 0xFF5F)},  # full-width forms
        **dict.fromkeys("\u2010\u2011\u2012\u2013\u2212\ufe63", "-"),
        **dict.fromkeys("\u00a0\u2007\u2009\u202f\u3000", " "),
        **dict.fromkeys("\u2019\u02bc", "'"),
    }
)


def _forms(decimal: str, group: str) -> tuple[re.Pattern[str], re.Pattern[str]]:
    """Return patterns of numbers with this decimal mark: without thousands separators, and with them."""
    plain = rf"(?:\d+(?:_\d+)*(?:{decimal}\d*)?|{decimal}\d+)(?:[eE][+-]?\d+)?"
    # Groups of three digits, all with the same separator: the `group` mark, an apostrophe or a space.
    grouped = rf"[1-9]\d{{0,2}}([{group}' ])\d{{3}}(?:\1\d{{3}})*(?:{decimal}\d*)?"
    return re.compile(plain), re.compile(grouped)


FORMS: Final[dict[Mark, tuple[re.Pattern[str], re.Pattern[str]]]] = {".": _forms(r"\.", ","), ",": _forms(",", r"\.")}
#: The forms `-4.5`, `(4.5)` and `4.5-`. The one group that matches has the number without its sign.
NEGATIVE: Final = re.compile(r"-\s*+(.+)|\((.+)\)|(.+)-")


def number_in(cell: Cell, decimal: Mark) -> float | None:
    """Return a cell's finite number, or None; `decimal` is the mark before its fraction.

    `(4.5)` and `4.5-` are negative, as in accounting and SAP. Words such as `true` and `falsch` give 1 and 0.
    """
    if isinstance(cell, str):
        text = cell.translate(ASCII).strip()
        negative = NEGATIVE.fullmatch(text)
        if negative:
            value = _unsigned(next(filter(None, negative.groups())), decimal)
            return None if value is None else -value
        return _unsigned(text.removeprefix("+"), decimal)
    if isinstance(cell, bool | int | float | Decimal):
        value = float(cell)
        return value if math.isfinite(value) else None
    return None


def _unsigned(text: str, decimal: Mark) -> float | None:
    plain, grouped = FORMS[decimal]
    if plain.fullmatch(text):
        value = float(text.replace(",", "."))
        return value if math.isfinite(value) else None
    if grouped.fullmatch(text):
        return float(re.sub(rf"[{OTHER[decimal]}' ]", "", text).replace(",", "."))
    flag = BOOLEANS.get(text.casefold())
    return None if flag is None else float(flag)


def named_ranges(noun: str, numbers: Iterable[int]) -> str:
    """Name numbered things by their ranges: `round 2`, `rounds 1 to 3, 7`."""
    ordered = sorted(numbers)
    # Within a run of consecutive numbers, each differs from its position by the same amount.
    runs = ([number for _, number in run] for _, run in groupby(enumerate(ordered), lambda pair: pair[1] - pair[0]))
    ranges = (str(run[0]) if len(run) == 1 else f"{run[0]} to {run[-1]}" for run in runs)
    return f"{noun}{'' if len(ordered) == 1 else 's'} {', '.join(ranges)}"
