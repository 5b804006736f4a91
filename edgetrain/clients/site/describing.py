"""Read a site's tables as the columns that it may describe, so that a task can be made without seeing the data.

`read_tables` decides each column's kind, names the words that at least `min_group` rows have, and withholds columns
that may identify people (`identifiers.py`). `tallying.py` counts in the result.

The *owner* runs the site, and `options` are the settings for its data in the owner's policy. The *operator* runs the
federation, and must not see single rows. A *gap* is a cell without a value, and a *place* is a column's position.
`plain` returns a name or word in the form in which they are compared.

The messages of errors may quote the data, so they are only for the owner. `for_the_owner` makes them name options as a
policy spells them, and turns a `UsageError` into `DataFileInvalid`.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import numpy as np
from pydantic import ValidationError

from edgetrain.clients.shared.data import format_as_setting, open_tables
from edgetrain.clients.site import identifiers
from edgetrain.clients.site.groups import clip_outliers
from edgetrain.common.array_types import Float64, Int64
from edgetrain.common.options import list_texts
from edgetrain.common.text.names import plain
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import SiteColumns, SiteData
from edgetrain.contracts.sites.descriptions import MAX_BYTES, MAX_COLUMNS, MAX_WORD_LENGTH, MAX_WORDS, SiteColumn
from edgetrain.datasets.holdout.id_names import Naming, judge_name
from edgetrain.datasets.holdout.ids import IdFinder, find_person_column
from edgetrain.datasets.one_client import for_the_owner
from edgetrain.datasets.tables.label_survey import MAX_WHOLE
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.equal_rows import Mask
from edgetrain.inputs.tables.cells import distinct, is_number, spell_number
from edgetrain.inputs.tables.columns import TREND, Category, Date, Number, without_unit
from edgetrain.inputs.tables.dates import DAY, START, YEAR, day_orders
from edgetrain.inputs.tables.labels import USUAL
from edgetrain.inputs.tables.persons import person_keys, with_persons
from edgetrain.inputs.tables.survey import SPANS, ColumnSurvey, date_parts
from edgetrain.inputs.tables.table import Table, index_words
from edgetrain.inputs.tables.values import DateRule, read_seconds

#: A column's position in each of the site's tables.
Cells = Sequence[tuple[Table, int]]
#: Whole numbers that are far apart are no codes if more of them than this are rare.
MAX_RARE_CODES: Final = 4
#: The sum of the squares of larger numbers may not fit into a tally.
MAX_MAGNITUDE: Final = 1e19
TOO_LARGE: Final = (
    f"the tables have too many columns or words to be described: expected at most {MAX_COLUMNS} columns, "
    f"names of at most {MAX_WORD_LENGTH} characters, and {MAX_BYTES:,} bytes of names and frequent words; "
    "leave some out with ignore_column"
)


@dataclass(frozen=True)
class Described:
    """A column's description for the operator, and the rows from which its tally is made.

    Attributes:
        column: What the operator is told.
        is_filled: Whether each row has a value.
        numbers: For numbers, codes and dates: each row's, or NaN.
        words: For words and codes: the plain forms of all different ones, also the rare ones.
        places: Each row's position in `words`, or -1.
        withheld: For the owner, why the column's values are not described, if they may identify people.
    """

    column: SiteColumn
    is_filled: Mask
    numbers: Float64 | None = None
    words: tuple[str, ...] = ()
    places: Int64 | None = None
    withheld: str | None = None


@dataclass(frozen=True)
class SiteTables:
    """All tables of a site as one. `columns` are keyed by their plain names, and the operator is told `said`."""

    rows: int
    columns: dict[str, Described]
    said: SiteColumns


def read_tables(folder: Path, options: SiteData, min_group: int) -> SiteTables:
    """Return the site's columns with their rows.

    Raises:
        DataFileInvalid: the tables cannot be read, or do not show what a column is.
    """
    with for_the_owner(format_as_setting):
        tables, cells, ids, counts_people = _read(folder, options)
        try:
            columns = {plain(name): _column(name, own, options, min_group, ids) for name, own in cells.items()}
            descriptions = tuple(column.column for column in columns.values())
            said = SiteColumns(
                columns=descriptions, min_group=min_group, has_header=tables[0].has_header, counts_people=counts_people
            )
        except ValidationError as error:
            # The contracts limit the number of columns, and the size of their names and words.
            raise DataFileInvalid(TOO_LARGE) from error
    return SiteTables(sum(map(len, tables)), columns, said)


def columns_of(folder: Path, options: SiteData, min_group: int, withheld: dict[str, str] | None = None) -> SiteColumns:
    """Return the names and kinds of the columns, and the words that at least `min_group` rows have.

    `withheld` gets the columns that may identify people, with the reason. Raises as `read_tables` does.
    """
    tables = read_tables(folder, options, min_group)
    if withheld is not None:
        withheld |= {column.column.name: column.withheld for column in tables.columns.values() if column.withheld}
    return tables.said


def _read(folder: Path, options: SiteData) -> tuple[list[Table], dict[str, Cells], str | None, bool]:
    """Return the tables, and the named columns of the first one that the owner does not ignore.

    Also return the column of ids that was found, and whether people were found with several rows.
    """
    if options.format not in (None, "csv"):
        raise DataFileInvalid(f"format is {options.format}: only tables can be described")
    # All tables below the folder belong to one client, whose name does not matter here.
    files = open_tables(folder, options, "site")
    # `USUAL` are the usual names of a label column, such as "label" and "target".
    reading = replace(files.options.reading, names=() if options.label_column else USUAL)
    tables = [table for _, table in files.read(reading, Remarks())]
    if not tables:
        raise DataFileInvalid(f"the tables in {folder} have no rows: expected at least one")
    ids = find_ids(tables, options)
    found = _find_repeated_people(tables, ids, options) if options.person_column is None else None
    if (persons := found or options.named_persons) is not None:
        tables = _one_row_of_each(tables, persons)
    first = tables[0]
    ignored = files.places(tables[0])[1]  # the positions of the ignored columns, including that of persons
    has_numbers = any(not first.numbers(place).words.any() for place in range(len(first.names)))
    # Names leave the site, so a first row of data must not be taken for them. Unless the owner has set `header`, it is
    # trusted only if it has no number, and stands above at least one column without words (`has_numbers`).
    if first.has_header and options.header is None and (any(map(is_number, first.names)) or not has_numbers):
        raise DataFileInvalid(
            f"{first.where}: the first row may be an example, and the names of the columns leave the site: expected "
            "header = true or header = false"
        )
    names = [name for place, name in enumerate(first.names) if name and place not in ignored]
    if len({*map(plain, names)}) < len(names):
        twice = Counter(map(plain, names)).most_common(1)[0][0]
        raise DataFileInvalid(
            f"{first.where}: several columns are named {twice}: expected different names, in any letter case"
        )
    for name in options.describe_anyway:
        if first.place(name, "one for describe_anyway") in ignored:
            raise DataFileInvalid(f"describe_anyway has {name}, which is never described: remove it there")
    remedy = "the columns of the first table, or ignore_column"
    cells: dict[str, Cells] = {name: [(table, table.place(name, remedy)) for table in tables] for name in names}
    return tables, cells, ids, found is not None


def _find_repeated_people(tables: Sequence[Table], ids: str | None, options: SiteData) -> str | None:
    """Return the column by which a generated task would count people, if one of them has several rows."""
    column = find_person_column(tables[0]) or (ids if ids and judge_name(ids) != Naming.THING else None)
    if column is None or plain(column) in map(plain, options.describe_anyway):
        return None
    if any(table.find(column) is None for table in tables):
        return None
    keys = np.concatenate([person_keys(with_persons(table, column), column) for table in tables])
    return column if len(np.unique(keys)) < len(keys) else None


def _one_row_of_each(tables: list[Table], column: str) -> list[Table]:
    """Return the tables with one row of each person, so that every count is a count of people.

    The person's key selects the row, so that neither the first nor the last visit is preferred.
    """
    keys = np.concatenate([person_keys(table, column) for table in tables])
    # In sorted order, each person has `rows` adjacent rows from `starts` on. The key modulo `rows` picks one of them.
    order = np.argsort(keys, kind="stable")
    different, starts, rows = np.unique(keys[order], return_index=True, return_counts=True)
    is_other = np.ones(len(keys), np.bool_)
    is_other[order[starts + different % rows]] = False
    # One mask for each table.
    others = np.split(is_other, np.cumsum([*map(len, tables)])[:-1])
    kept = (table.drop_rows(dropped, "Further rows of a person") for table, dropped in zip(tables, others, strict=True))
    return [table for table in kept if len(table)]


def find_ids(tables: Sequence[Table], options: SiteData) -> str | None:
    """Return the column that an import would take as the tables' sources, unless the owner has set `person_column`."""
    if options.person_column is not None:
        return None
    finder = IdFinder()
    for table in tables:
        finder.add(table, "")
    first = tables[0]
    labels = list_texts(options.label_column)
    label = next(iter(labels or (name for name in first.names if plain(name) in USUAL)), "")
    ignored = {*map(plain, (label, *labels, *options.ignore_column))}
    return finder.find(label, (), [name for name in first.names if plain(name) not in ignored])


def _column(name: str, cells: Cells, options: SiteData, min_group: int, ids: str | None) -> Described:
    """Describe a column as empty, numbers, codes, dates, words or other.

    A column that may identify people counts as other, of which only the name and the numbers of values and gaps are
    sent. The owner can override that with `describe_anyway`.
    """
    table, place = cells[0]
    is_listed = place in map(table.find, options.describe_anyway)
    survey = ColumnSurvey(name)
    for table, place in cells:
        survey.add(table, place)
    is_filled = ~np.concatenate([table.numbers(place).gaps for table, place in cells])
    other = Described(SiteColumn(name=name, kind="other" if survey.values >= min_group else "empty"), is_filled)
    why = None
    if not is_listed:
        why = identifiers.by_name(name, survey.texts) or (
            "its values repeat like the ids of people" if name == ids else None
        )
    # Too few values show no kind. Their words may still be frequent at other sites, and then count in a pooled sum.
    if survey.values < min_group:
        may_identify = why or (not is_listed and identifiers.by_form(survey.texts.values()))
        return other if may_identify else _words(other.column, cells, is_filled, min_group)
    if why:
        return replace(other, withheld=why)
    # This is the encoding that an import would choose, or a sentence if it would leave the column out. With `is_kept`,
    # it is asked again as for a column that the user insists on.
    proposal = survey.proposal()
    if is_listed and isinstance(proposal, str):
        proposal = replace(survey, is_kept=True).proposal()
    if isinstance(proposal, Number):
        values = np.concatenate([without_unit(table, at, proposal.unit).numbers(at).values for table, at in cells])
        why = None if is_listed else identifiers.by_numbers(values[~np.isnan(values)], min_group)
        return replace(other, withheld=why) if why else _numbers(proposal, values, min_group)
    if isinstance(proposal, Date):
        seconds = np.concatenate(
            [read_seconds(table, place, DateRule(proposal.day_first, proposal.zone)) for table, place in cells]
        )
        # Whether any date is written like 01/02/2024, for which the order of day and month matters.
        has_order = any(day_orders(distinct(table.columns[place])[0]) for table, place in cells)
        is_date = ~np.isnan(seconds)
        # If an import would learn no part of the date, a column in `describe_anyway` offers all parts in `SPANS`.
        parts = _parts_of_dates(seconds[is_date], min_group) or (tuple(SPANS) if is_listed else ())
        # `TREND` is the year. As in an import, it is left out if it only rises from row to row.
        parts = tuple(part for part in parts if part != TREND or is_listed or not survey.drops_year)
        column = SiteColumn(
            name=name,
            kind="dates",
            parts=parts,
            day_first=proposal.day_first if has_order else None,
            zone=proposal.zone,
        )
        # Dates are described in calendar years with a fraction. `seconds` count from `START`.
        return Described(column, is_date, START.year + seconds / YEAR) if parts else other
    if not isinstance(proposal, Category):
        return other
    if not is_listed and (why := identifiers.by_words(proposal.values)):
        return replace(other, withheld=why)
    return _words(SiteColumn(name=name, kind="words"), cells, is_filled, min_group)


def _list_usual(numbers: Float64, min_group: int) -> Float64:
    """Return the different numbers, without outliers, and without rare ones if these are fewer than `min_group` rows.

    So a few rows do not decide what a site says about a column.
    """
    ordered = np.sort(numbers)
    different, rows = np.unique(ordered[ordered == clip_outliers(ordered, min_group)], return_counts=True)
    is_frequent = rows >= min_group
    return different[is_frequent] if is_frequent.any() and rows[~is_frequent].sum() < min_group else different


def _parts_of_dates(seconds: Float64, min_group: int) -> tuple[str, ...]:
    """Return the parts of a date, such as the weekday, that an import would learn from this column.

    Outliers do not count towards the span of the dates, and times of day count only if `min_group` rows have one.
    """
    days = round(np.ptp(_list_usual(seconds, min_group))) / DAY
    has_times = int(np.count_nonzero(seconds % DAY)) >= min_group
    return tuple(date_parts(days, has_times=has_times))


def _numbers(found: Number, values: Float64, min_group: int) -> Described:
    """Describe a numeric column: as codes if it has only a few different whole numbers, and otherwise as numbers.

    *Codes* may stand for categories, so they are also counted like words. `found` is the encoding that an import would
    choose, and `values` has each row's number, or NaN.
    """
    values = values + 0.0  # -0 becomes 0
    is_filled = ~np.isnan(values)
    usual = _list_usual(values[is_filled], min_group)
    if (np.abs(usual) >= MAX_MAGNITUDE).any():
        raise DataFileInvalid(
            f"{found.name} has a number of {MAX_MAGNITUDE:.0e} or more: "
            "expected smaller ones, or missing with it if it stands for a gap"
        )
    codes, rows = np.unique(values[is_filled], return_counts=True)
    # Rounded measurements, such as a small site's blood pressures, have few different numbers too.
    is_measured = np.ptp(usual) > MAX_WHOLE and np.isin(codes[rows < min_group], usual).sum() > MAX_RARE_CODES
    if len(usual) > MAX_WHOLE or (usual % 1).any() or is_measured:
        column = SiteColumn(
            name=found.name, kind="numbers", unit=found.unit, decimal=found.decimal, thousands=found.thousands
        )
        return Described(column, is_filled, values)
    words = tuple(map(spell_number, codes.tolist()))
    named = [word for word, count in zip(words, rows, strict=True) if count >= min_group]
    column = SiteColumn(name=found.name, kind="codes", words=named, unit=found.unit)
    return Described(column, is_filled, values, words, np.where(is_filled, np.searchsorted(codes, values), -1))


def _words(column: SiteColumn, cells: Cells, is_filled: Mask, min_group: int) -> Described:
    """Describe a column by its words, ignoring differences of case and spacing.

    A word is named by its most frequent spelling if at least `min_group` rows have that, and otherwise in lower case.
    """
    spellings = Counter[str]()
    # A word's plain form -> its position.
    known = dict[str, int]()
    places = []
    for table, place in cells:
        texts, codes = index_words(table, place)
        rows = np.bincount(codes[~table.numbers(place).gaps], minlength=len(texts)).tolist()
        positions = np.full(len(texts), -1)
        for position in np.flatnonzero(rows):
            spellings[" ".join(texts[position].split())] += rows[position]
            positions[position] = known.setdefault(plain(texts[position]), len(known))
        places.append(positions[codes])
    chosen = dict[str, str]()
    counts = Counter[str]()
    for text, count in spellings.most_common():
        # The most frequent spelling comes first, and so names the word.
        counts[chosen.setdefault(plain(text), text if count >= min_group else plain(text))] += count
    named = sorted(word for word, count in counts.items() if count >= min_group and 0 < len(word) <= MAX_WORD_LENGTH)
    column = column.model_copy(update={"words": tuple(named[:MAX_WORDS])})
    return Described(column, is_filled, None, tuple(known), np.where(is_filled, np.concatenate(places), -1))
