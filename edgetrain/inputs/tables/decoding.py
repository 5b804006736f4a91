"""Turn an example's numbers back into the cells of its row, as far as they determine them.

This reverses `Columns.encode`, so that a report can show a stored example to a person
(`server/reports/image_files.py`). Free text and unknown categories are not restored, and appear as placeholders.

An example is a flat vector with the *inputs* of each column in turn. A number has one input, a category one for each
known value (one-hot), and a text one for each bucket into which its words are hashed. A date has inputs for each of its
`parts`. A *gap* is a missing value; a column with `gaps` has one more input, which is 1 for it.
"""

import math
from datetime import timedelta
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.inputs.tables.columns import CYCLES, TREND, Category, Column, Columns, Date, Number, Text
from edgetrain.inputs.tables.dates import DAY, START, YEAR

GAP = "(gap)"
OTHER = "(another value)"
HASHED = "(text, stored only as hashes)"
TOKENS = "(text, stored as tokens)"
#: Units that stand before their number.
PREFIXES: Final = ("$", "£", "¥", "₹")


def decode_row(columns: Columns, example: Array) -> dict[str, str]:
    """Return the text of each column. A gap that no input marks appears as the value that has filled it."""
    cells = {}
    end = 0
    for column in columns.columns:
        # `scales` has one entry for each of the column's inputs, apart from the mark of gaps.
        inputs = example[end : end + len(column.scales)]
        end += len(inputs) + column.gaps
        # The input that marks a gap is the column's last.
        if column.gaps and example[end - 1]:
            cells[column.name] = GAP
        elif isinstance(column, Text) and columns.tokenizer and (inputs.any() or not column.buckets):
            cells[column.name] = TOKENS
        else:
            cells[column.name] = _decode_cell(column, inputs)
    return cells


def format_input(value: float) -> str:
    """Return the shortest text that gives this float32."""
    # Very small and very large numbers are written with an exponent.
    is_plain = not value or 1e-6 <= abs(value) < 1e16
    return np.format_float_positional(np.float32(value), trim="-") if is_plain else str(np.float32(value))


def _decode_cell(column: Column, inputs: Array) -> str:
    """Return the text of one column from its `inputs`, which do not include the mark of gaps."""
    if isinstance(column, Number):
        # The number is written as in the training data. If they had a point between thousands, the decimal mark is a
        # comma.
        implied_mark = "," if column.thousands == "." else "."
        digits = format_input(inputs[0]).replace(".", column.decimal or implied_mark)
        return column.unit + digits if column.unit.endswith(PREFIXES) else f"{digits} {column.unit}".rstrip()
    if isinstance(column, Category):
        return str(column.values[int(inputs.argmax())]) if inputs.any() else OTHER
    if isinstance(column, Text):
        return HASHED if inputs.any() else GAP
    return _decode_date(column, inputs)


def _decode_date(column: Date, inputs: Array) -> str:
    """Return the day and time, or those parts of them that the model gets.

    Without its year, a season may be off by a day.

    The part `TREND` is one input, the years since `START`, 1 January 2000. Each other part is a position in a cycle
    (`hour` in the day, `weekday` in the week, `season` in the year), as the sine and the cosine of an angle.
    """
    values = iter(inputs.tolist())
    # For each part: the seconds since `START`, or since the beginning of its cycle. All cycles begin at `START`.
    seconds = dict[str, float]()
    for part in column.parts:
        if part == TREND:
            seconds[part] = next(values) * YEAR
            continue
        sine = next(values)
        cosine = next(values)
        # No angle has both at 0. Only the filling of a gap does.
        if not (sine or cosine):
            return GAP
        seconds[part] = round(math.atan2(sine, cosine) / math.tau * CYCLES[part]) % CYCLES[part]
    # A float32 has a year only to some minutes, which could put a time near midnight on the wrong day. So the date is
    # read at the noon of its day, or without a time of day ten minutes later.
    to_noon = DAY / 2 - seconds["hour"] if "hour" in seconds else 600
    if TREND in seconds:
        words = [f"{START + timedelta(seconds=seconds[TREND] + to_noon):%Y-%m-%d}"]
    else:
        forms = {"weekday": "%A", "season": "about %d %B"}
        words = [
            f"{START + timedelta(seconds=seconds[part]):{form}}" for part, form in forms.items() if part in seconds
        ]
    if "hour" in seconds:
        words.append(f"{START + timedelta(seconds=seconds['hour']):%H:%M:%S}".removesuffix(":00"))
    return " ".join(words)
