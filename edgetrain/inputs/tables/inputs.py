"""Distinguish a table's measurements from row numbers, ids and times, which are no use as inputs.

When a new task is generated from a table, `survey.py` asks `not_measured` about each column of numbers. An import
(`datasets/tables/encoder.py`) calls `plain_inputs` for a task that describes no `columns`, and so says only how many
numbers an example has.

A `place` is a column's position in the table. `table.numbers(place)` has the column's `values`, with NaN for a cell
without a number, and its `gaps`, which marks the cells that have no value at all.
"""

import re
import shlex
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Final

import numpy as np

from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.cells import FIRST_ROWS, clip_to_float32, distinct, drop_gaps, read_cell_text
from edgetrain.inputs.tables.clocks import are_compact_dates, are_unix_times, is_clock
from edgetrain.inputs.tables.table import Table

#: Names of columns that number the rows in databases and spreadsheets, in lower case. `no` needs its full stop,
#: because a column NO may measure nitric oxide.
NUMBERING: Final = re.compile(
    r"((row|object|sample|record|lfd)[ ._-]*(id|idx|index|nr|no|number)|id|idx|index|nr|no\.|row|#)\W*"
)
#: The name that R gives to saved row numbers, in lower case. A part of such a table has gaps in them.
SAVED_INDEX: Final = re.compile(r"row[ ._]?names")
#: Names of other ids, such as `patient_id` and `PassengerId`.
ID: Final = re.compile(r"(?i:(.*[\W_])?(id|uid|uuid)|id[\W_].*)|.*[a-z](Id|ID)")
#: A time of day such as `08.30`, or a day and a month such as `24.12`. Both would be read as decimal numbers.
CLOCK: Final = re.compile(r"(?:[01]\d|2[0-3])\.[0-5]\d|(?:0[1-9]|[12]\d|3[01])\.(?:0[1-9]|1[0-2])")
#: Fewest rows that show whether a column counts them.
COUNTED: Final = 3
#: float32 represents all whole numbers up to here.
EXACT: Final = 2**24


def not_measured(table: Table, place: int, *, is_strict: bool = False) -> str | None:
    """Return why a column of numbers is not an input, as a clause for a message; None if it may be a measurement.

    With `is_strict`, only certain signs count. A name such as `patient_id`, numbers that count up from another start
    than 0 or 1, and rising Unix times are then not reason enough.
    """
    values = table.numbers(place).values
    name = table.names[place]
    values = clip_to_float32(drop_gaps(values))
    # So few values show nothing, and only a missing name speaks against the column.
    if len(values) < COUNTED:
        return None if is_strict or name else "it has no name"
    # Ids and counters are whole. A column with fractions is a measurement, unless it has times such as `08.30`.
    if any((part != np.floor(part)).any() for part in (values[:FIRST_ROWS], values)):
        padded = _find_clock_cell(table, place)
        return f"it has times or days, such as {padded!r}" if padded else None
    if (
        values[-1] - values[0] == len(values) - 1
        and (np.diff(values) == 1).all()
        and (values[0] in (0, 1) or not is_strict)
    ):
        return "it counts the rows"
    # pandas writes its index without a name. With many unnamed columns, a missing name means nothing.
    max_unnamed = 1 if is_strict else 2
    is_index = NUMBERING.fullmatch(plain(name)) if name else table.names.count("") <= max_unnamed
    # The name of an index is certain if all values differ. Unless `is_strict`, it also suffices that the column has the
    # name of another id, or is one of few without a name.
    is_certain = is_index and len(np.unique(values)) == len(values)
    if is_certain or (not is_strict and (ID.fullmatch(name) or (is_index and not name))):
        return "it is an index or an id"
    if not is_strict and SAVED_INDEX.fullmatch(plain(name)):
        return "it is an index or an id"
    # The remaining tests are for dates such as 20241231, Unix times and long ids, all of which exceed `EXACT`.
    if abs(values[0]) <= EXACT or not (np.abs(values) > EXACT).all():
        return None
    are_days = are_compact_dates(values)
    are_times = not is_strict and (np.diff(values) >= 0).all() and are_unix_times(values)
    # Numbers that float32 mostly rounds together differ only in their last digits, as ids do.
    is_too_long = 2 * len(np.unique(values.astype(np.float32))) <= len(np.unique(values))
    if not (are_days or are_times or is_too_long):
        return None
    # The message quotes the first cell that has a number.
    first = table.columns[place][int(np.isnan(table.numbers(place).values).argmin())]
    example = first.strip() if isinstance(first, str) else f"{values[0]:.0f}"  # a float loses the last digits of an id
    return f"it has dates, times or ids, such as {example}"


def plain_inputs(table: Table, places: Sequence[int], count: int, task: str, kept: Collection[int]) -> list[int]:
    """Return the positions of a table's input columns, for a task that describes no `columns`.

    Several selections are tried, and the first that has exactly `count` columns is taken. So a column is only left out
    if it is empty, has only words, or does not look like a measurement.

    Args:
        table: the import's first table with examples.
        places: the columns that have no other role, such as the label or the client.
        count: how many numbers the task's examples have.
        task: its name, for messages.
        kept: the columns that the user wants as inputs in any case.

    Raises:
        DataFileInvalid: there are too few or too many, or one of them is an index.
    """
    # The task may have been written for the columns in the files, without those in the names of their folders.
    if len(own := [place for place in places if place in kept or table.names[place] not in table.partitions]) < len(
        places
    ):
        with suppress(DataFileInvalid):
            return plain_inputs(table, own, count, task, kept)
    # Drop the columns that have neither a name nor a value. `numbers` are those with at least one number.
    places = [place for place in places if table.names[place] or not table.numbers(place).gaps.all()]
    numbers = [place for place in places if place in kept or not np.isnan(table.numbers(place).values).all()]
    # `certain` lacks the columns that are surely no measurements, and `likely` also those that are probably none.
    certain, likely = (
        [place for place in numbers if place in kept or not not_measured(table, place, is_strict=is_strict)]
        for is_strict in (True, False)
    )
    # `timeless` also lacks the columns that look like a clock, such as seconds that rise evenly.
    timeless = [
        position
        for position in likely
        if position in kept or not is_clock(table.names[position], table.numbers(position).values)
    ]
    # `with_flags` adds to `likely` the columns of words for yes and no, which can be read as 1 and 0.
    with_flags = [place for place in places if place in likely or table.flags(place)]
    choices = certain, likely, numbers, places, with_flags, timeless
    chosen = next((choice for choice in choices if len(choice) == count), None)
    if chosen is None:
        words = [table.describe_column(place) for place in places if place not in numbers]
        ignore = f"{option('ignore_column')} leaves one out"
        raise DataFileInvalid(
            f"{table.where}: "
            f"{len(numbers)} input columns with numbers ({listed([*map(table.describe_column, numbers)]) or 'none'}"
            f"{f'; there are none in {listed(words)}' if words else ''}): "
            f"expected {count}, as examples of task {task} have this many numbers. "
            f"{ignore if len(numbers) > count else 'A new task name generates a task for these columns'}"
        )
    for place in chosen:
        # A column that is surely no measurement may have made the count fit by chance, so the user has to confirm it.
        if place not in certain and place in numbers:
            raise DataFileInvalid(
                f"{table.where}: {table.describe_column(place)} would be an input, "
                f"but {not_measured(table, place, is_strict=True)}: expected {count} columns besides it, "
                f"or {f'--keep-column {shlex.quote(table.names[place])}' if table.names[place] else 'a name for it'}"
            )
    return chosen


def _find_clock_cell(table: Table, place: int) -> str | None:
    """Return a cell with a leading 0, if all cells match `CLOCK`; otherwise None.

    Prices such as `12.50` match it, too, but they are not written with a leading 0.
    """
    # The first cells rule out most columns, without a pass over all rows.
    if not all(CLOCK.fullmatch(read_cell_text(cell)) for cell in table.columns[place][:FIRST_ROWS]):
        return None
    texts = [*map(read_cell_text, distinct(table.columns[place])[0])]
    return next((text for text in texts if text.startswith("0")), None) if all(map(CLOCK.fullmatch, texts)) else None
