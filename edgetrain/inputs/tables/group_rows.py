"""Put rows into the groups of `edgetrain evaluate --by`: by a column of their table, or by the model's inputs.

Files may be grouped by any column, so its cells travel with the examples (`read_group_cells`, `group_cells`). A stored
test set and that of a site have only the inputs (`group_examples`).
"""

import math
from collections.abc import Sequence
from dataclasses import replace
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import merge_spellings, plain
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.subgroups import MAX_GROUPS, Grouping
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.tables.columns import Category, Column, Columns, Number, without_unit
from edgetrain.inputs.tables.grouping import choose_cuts, name_groups, name_number
from edgetrain.inputs.tables.table import Table, index_words
from edgetrain.inputs.tables.values import read_categories
from edgetrain.notes import find_note

#: A column of numbers with at most this many different ones has codes, and each is a group.
MAX_CODES: Final = 12
#: Larger whole numbers are not taken for codes. Their squares then fit into a tally.
MAX_CODE: Final = 2**20


class GroupedRows(NamedTuple):
    """The `names` of a column's groups, and the `group` of each row. `numbers` has the rows' values, if known."""

    column: str
    names: Sequence[str]
    group: Array
    numbers: Array | None = None

    def find_code(self, group: int) -> int | None:
        """Return the whole number that all rows of a band have, if there is one. It then names the group."""
        if self.numbers is None or group == len(self.names) - 1:  # the gaps
            return None
        found = np.unique(self.numbers[self.group == group])
        return int(found[0]) if len(found) == 1 and found[0] % 1 == 0 and abs(found[0]) <= MAX_CODE else None


def read_group_cells(table: Table, name: str, columns: Columns | None) -> Array:
    """Return a column as floats, or as objects if it has words. Gaps are NaN. `columns` are the task's inputs.

    Raises:
        DataFileInvalid: the table lacks the column.
    """
    place = table.place(name, "the column of --by in all tables")
    known = next((one for one in (columns.columns if columns else ()) if table.find(one.name) == place), None)
    if isinstance(known, Number):
        table = without_unit(table, place, known.unit)
    numbers = table.numbers(place)
    if not (numbers.words.any() or isinstance(known, Category) or place in table.categorical):
        return np.where(numbers.gaps, np.nan, table.require_numbers(place).values)
    texts, codes = index_words(table, place)
    words: Array = np.where(numbers.gaps, np.nan, np.array(texts, object)[codes])
    if not isinstance(known, Category):
        return words
    # The task knows other spellings of its categories, and `NA` may be one of them.
    values = [*map(str, known.values)]
    unnoted = replace(table, notes=[], unknown_lines=None, rare_words=None)  # the encoder has made the notes
    chosen, gaps = read_categories(unnoted, place, values, alone=False)
    return np.where(chosen >= 0, np.array(values, object)[chosen.clip(0)], np.where(gaps, np.nan, words))


def group_cells(column: str, cells: Array, cuts: Sequence[float] = ()) -> GroupedRows:
    """Group rows by the results of `read_group_cells`, which may be of several tables.

    Raises:
        UsageError: there are too many groups, or `cuts` for words.
    """
    if cells.dtype != object:
        return _group_numbers(column, cells, cuts)
    if cuts:
        raise UsageError(f"--by: {column} has words or categories, and no bands: expected only its name")
    # A table in which the column has only numbers or gaps has given floats.
    values = {cell for cell in cells if isinstance(cell, str) or not math.isnan(cell)}
    words = {cell: cell if isinstance(cell, str) else name_number(cell) for cell in values}
    categories = merge_spellings(sorted(words.values()))
    if len(categories) > MAX_GROUPS:
        raise UsageError(
            f"--by: {column} has {len(categories):,} different words: expected at most {MAX_GROUPS}, or only numbers"
        )
    names = name_groups(Grouping(column=column, categories=tuple(categories)))
    places = {plain(name): place for place, name in enumerate(categories)}
    groups = {cell: places[plain(word)] for cell, word in words.items()}
    return GroupedRows(column, names, np.array([groups.get(cell, len(names) - 1) for cell in cells]))


def _group_numbers(column: str, numbers: Array, cuts: Sequence[float]) -> GroupedRows:
    gaps = np.isnan(numbers)
    codes = np.unique(numbers[~gaps])
    if not cuts and len(codes) <= MAX_CODES:
        names = name_groups(Grouping(column=column, categories=tuple(map(name_number, codes.tolist()))))
        return GroupedRows(column, names, np.where(gaps, len(names) - 1, np.searchsorted(codes, numbers)))
    if not cuts:
        low, high = np.quantile(numbers[np.isfinite(numbers)], (0.05, 0.95)).tolist()
        # In a column that is nearly always the same, such as zero, the other numbers form one band on each side.
        cuts = choose_cuts(low, high) if low < high else (low, *codes[codes > low][:1].tolist())
    return _cut(Grouping(column=column, cuts=tuple(cuts)), numbers, gaps)


def _cut(grouping: Grouping, numbers: Array, gaps: Array) -> GroupedRows:
    # The cuts get the precision of the numbers, so that a float32 of 0.7 is not under 0.7.
    with np.errstate(over="ignore"):
        bands = np.searchsorted(np.array(grouping.cuts, numbers.dtype), numbers, side="right")
    return GroupedRows(grouping.column, name_groups(grouping), np.where(gaps, grouping.size - 1, bands), numbers)


def group_examples(spec: TaskSpec, grouping: Grouping, x: Array, notes: Sequence[str]) -> GroupedRows:
    """Group a task's examples by one of their inputs.

    Args:
        spec: the task's spec.
        grouping: the result of `plan_grouping`.
        x: the examples.
        notes: those of their reader, which say whether it has filled gaps for which the task has no input.

    Raises:
        DataFileInvalid: the task has no such input.
    """
    column, begin = _locate(spec, grouping)
    end = begin + len(column.scales)
    x = x.reshape(len(x), -1)
    gaps = x[:, end] > 0 if column.gaps else np.zeros(len(x), np.bool_)
    if isinstance(column, Number):
        if _has_filled_gaps(column, notes):
            gaps = x[:, begin] == np.float32(column.mean or 0)
        return _cut(grouping, x[:, begin], gaps)
    inputs = x[:, begin:end]
    others = np.where(gaps, grouping.size - 1, grouping.size - 2)
    return GroupedRows(column.name, name_inputs(spec, grouping), np.where(inputs.any(1), inputs.argmax(1), others))


def _has_filled_gaps(column: Number, notes: Sequence[str]) -> bool:
    """Return whether numbers that are exactly the column's mean are taken for gaps."""
    if column.gaps or column.mean is None:
        return False
    filled = {found.subject for note in notes if (found := find_note(note, "unmarked_gaps")) is not None}
    # A stored note no longer names its column. A whole number is then more likely a value.
    return column.name in filled or ("" in filled and column.mean % 1 != 0)


def name_inputs(spec: TaskSpec, grouping: Grouping) -> list[str]:
    """Return the names of the groups of `group_examples`."""
    return name_groups(grouping, tells_gaps=_locate(spec, grouping)[0].gaps)


def _locate(spec: TaskSpec, grouping: Grouping) -> tuple[Column, int]:
    """Return the grouping's column, and the position of its first input."""
    begin = 0
    for column in Columns.of_json(spec.input_spec.columns).columns if spec.input_spec.columns else ():
        has_bands = isinstance(column, Number) and bool(grouping.cuts)
        has_categories = isinstance(column, Category) and (*column.values,) == grouping.categories
        if column.name == grouping.column and (has_bands or has_categories):
            return column, begin
        begin += len(column.scales) + column.gaps
    raise DataFileInvalid(f"the groups of {grouping.column} are not those of an input of task {spec.task}")
