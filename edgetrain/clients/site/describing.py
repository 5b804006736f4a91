"""Answer the operator's questions about a site's tables, from which a task can be made without seeing the data.

`columns_of` says which columns there are, and of which kind. `tally_of` then returns counts and sums for the columns
that the operator asks about. Both answer only from groups of at least `min_group` rows (`groups.py`), and withhold
columns that may identify people (`identifiers.py`).

The *owner* runs the site, and `options` are the settings for its data in the owner's policy. The *operator* runs the
federation, and must not see single rows. A *gap* is a cell without a value, and a *place* is a column's position.
`plain` returns a name or word in the form in which they are compared.

The messages of errors may quote the data, so they are only for the owner. `for_the_owner` makes them name options as a
policy spells them, and turns a `UsageError` into `DataFileInvalid`.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np
import numpy.typing as npt
from pydantic import ValidationError

from edgetrain.clients.shared.data import format_as_setting, open_tables
from edgetrain.clients.site import identifiers
from edgetrain.clients.site.groups import Groups, Numbers, groups_of_numbers, groups_of_words
from edgetrain.common.options import list_texts
from edgetrain.common.text.names import plain
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import SiteColumns, SiteData, TallyQuestion
from edgetrain.contracts.sites.descriptions import (
    MAX_BYTES,
    MAX_COLUMNS,
    MAX_WORD_LENGTH,
    MAX_WORDS,
    ColumnQuestion,
    SiteColumn,
)
from edgetrain.datasets.holdout.ids import IdFinder
from edgetrain.datasets.one_client import for_the_owner
from edgetrain.datasets.tables.label_survey import MAX_WHOLE
from edgetrain.errors import DataFileInvalid, WorkRefused
from edgetrain.federated.sums.wide_sums import compute_sum, compute_sum_of_products, encode_digits
from edgetrain.inputs.tables.cells import distinct, is_number, spell_number
from edgetrain.inputs.tables.columns import TREND, Category, Date, Number, without_unit
from edgetrain.inputs.tables.dates import DAY, START, YEAR, day_orders
from edgetrain.inputs.tables.labels import USUAL
from edgetrain.inputs.tables.persons import person_keys
from edgetrain.inputs.tables.survey import SPANS, ColumnSurvey, date_parts
from edgetrain.inputs.tables.table import Table, index_words
from edgetrain.inputs.tables.values import DateRule, read_seconds

#: A column's position in each of the site's tables.
Cells = Sequence[tuple[Table, int]]
#: The sum of the squares of larger numbers may not fit into a tally.
MAX_MAGNITUDE: Final = 1e19
TOO_LARGE: Final = (
    f"the tables have too many columns or words to be described: expected at most {MAX_COLUMNS} columns, "
    f"names of at most {MAX_WORD_LENGTH} characters, and {MAX_BYTES:,} bytes of names and frequent words; "
    "leave some out with ignore_column"
)


class Described(NamedTuple):
    """A column's description for the operator, and the groups from which its tally is made.

    `withheld` tells the owner why the column's values are not described, if they may identify people.
    """

    column: SiteColumn
    groups: Groups
    withheld: str | None = None


def columns_of(folder: Path, options: SiteData, min_group: int, withheld: dict[str, str] | None = None) -> SiteColumns:
    """Return the names and kinds of the columns, and the words that at least `min_group` rows have.

    `withheld` gets the columns that may identify people, with the reason.

    Raises:
        DataFileInvalid: the tables cannot be read, or do not show what a column is.
    """
    with for_the_owner(format_as_setting):
        tables, columns = _read(folder, options)
        try:
            ids = find_ids(tables, options)
            described = [_column(name, cells, options, min_group, ids) for name, cells in columns.items()]
            if withheld is not None:
                withheld |= {column.column.name: column.withheld for column in described if column.withheld}
            descriptions = tuple(column.column for column in described)
            return SiteColumns(columns=descriptions, min_group=min_group, has_header=tables[0].has_header)
        except ValidationError as error:
            # The contracts limit the number of columns, and the size of their names and words.
            raise DataFileInvalid(TOO_LARGE) from error


def tally_of(folder: Path, options: SiteData, question: TallyQuestion, min_group: int) -> npt.NDArray[np.int64]:
    """Return the counts and sums that a question asks for.

    Raises:
        DataFileInvalid: see `columns_of`.
        WorkRefused: the site has fewer than `min_group` rows.
            It does not answer with zeros, because it would then count among the sites that hide each other in a masked
            sum, without hiding any.
    """
    with for_the_owner(format_as_setting):
        tables, columns = _read(folder, options)
        if (rows := sum(map(len, tables))) < min_group:
            raise WorkRefused(f"the tables have {rows:,} rows, and min_group is {min_group:,}", code="examples")
        asked = {plain(column.name) for column in question.columns}
        ids = find_ids(tables, options)
        groups = {
            plain(name): _column(name, cells, options, min_group, ids).groups
            for name, cells in columns.items()
            if plain(name) in asked
        }
    # A column that this site lacks gives zeros, so that the tallies of all sites have the same layout.
    # `Groups(0, 0)` has no values and no gaps.
    parts = (_counted(column, groups.get(plain(column.name), Groups(0, 0))) for column in question.columns)
    return np.array([rows, *(number for part in parts for number in part)], np.int64)


def _counted(asked: ColumnQuestion, groups: Groups) -> list[int]:
    """Return a column's part of a tally.

    In order: the numbers of values, of gaps and of numbers; the digits of the sum and of the sum of squares; the count
    of each word that is asked for; and the count in each bin.
    """
    numbers = groups.numbers
    words = {plain(word): count for word, count in groups.words.items()}
    # `digits` and `bins` are 0 if the question asks for no sums, or has no edges.
    _, digits, _, bins = asked.sizes
    sums = [0] * digits
    if digits and len(numbers):
        # The exact sums are too large for one integer, so each is split into digits that can be added over sites.
        sums = encode_digits([compute_sum(numbers), compute_sum_of_products(numbers, numbers)]).tolist()
    # All rows of a group fall into the bin of the group's mean. The arguments of `bincount` are each group's bin, its
    # number of rows as the weight, and the least number of bins.
    counts = np.bincount(np.searchsorted(asked.edges, groups.means, side="right"), groups.sizes, bins)[:bins]
    return [
        groups.values,
        groups.gaps,
        len(numbers),
        *sums,
        *(words.get(plain(word), 0) for word in asked.words),
        *map(int, counts),
    ]


def _read(folder: Path, options: SiteData) -> tuple[list[Table], dict[str, Cells]]:
    """Return the tables, and the named columns of the first one that the owner does not ignore."""
    if options.format not in (None, "csv"):
        raise DataFileInvalid(f"format is {options.format}: only tables can be described")
    # All tables below the folder belong to one client, whose name does not matter here.
    files = open_tables(folder, options, "site")
    # `USUAL` are the usual names of a label column, such as "label" and "target".
    reading = replace(files.options.reading, names=() if options.label_column else USUAL)
    tables = [table for _, table in files.read(reading, Remarks())]
    if not tables:
        raise DataFileInvalid(f"the tables in {folder} have no rows: expected at least one")
    if options.named_persons is not None:
        tables = _one_row_of_each(tables, options.named_persons)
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
    return tables, {name: [(table, table.place(name, remedy)) for table in tables] for name in names}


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
    # As in `groups.py`, no count may show fewer than `min_group` rows: too few values count as gaps, and too few gaps
    # as values.
    if survey.values < min_group:
        return Described(SiteColumn(name=name, kind="empty"), Groups(0, survey.values + survey.gaps))
    gaps = survey.gaps if survey.gaps >= min_group else 0
    other = Described(SiteColumn(name=name, kind="other"), Groups(survey.values + survey.gaps - gaps, gaps))
    if not is_listed and (why := identifiers.by_name(name, survey.texts)):
        return other._replace(withheld=why)
    if not is_listed and name == ids:
        return other._replace(withheld="its values repeat like the ids of people")
    # This is the encoding that an import would choose, or a sentence if it would leave the column out. With `is_kept`,
    # it is asked again as for a column that the user insists on.
    proposal = survey.proposal()
    if is_listed and isinstance(proposal, str):
        proposal = replace(survey, is_kept=True).proposal()
    if isinstance(proposal, Number):
        values = np.concatenate([without_unit(table, at, proposal.unit).numbers(at).values for table, at in cells])
        values = values[~np.isnan(values)]
        why = None if is_listed else identifiers.by_numbers(values, min_group)
        return other._replace(withheld=why) if why else _numbers(proposal, values, survey.gaps, min_group)
    if isinstance(proposal, Date):
        seconds = np.concatenate(
            [read_seconds(table, place, DateRule(proposal.day_first, proposal.zone)) for table, place in cells]
        )
        # Whether any date is written like 01/02/2024, for which the order of day and month matters.
        has_order = any(day_orders(distinct(table.columns[place])[0]) for table, place in cells)
        seconds = seconds[~np.isnan(seconds)]
        # Dates are described in calendar years with a fraction. `seconds` count from `START`.
        groups = groups_of_numbers(START.year + seconds / YEAR, survey.gaps, min_group)
        # If an import would learn no part of the date, a column in `describe_anyway` offers all parts in `SPANS`.
        parts = _parts_of_dates(seconds, groups, min_group) or (tuple(SPANS) if is_listed else ())
        # `TREND` is the year. As in an import, it is left out if it only rises from row to row.
        parts = tuple(part for part in parts if part != TREND or is_listed or not survey.drops_year)
        column = SiteColumn(
            name=name,
            kind="dates",
            parts=parts,
            day_first=proposal.day_first if has_order else None,
            zone=proposal.zone,
        )
        return Described(column, groups) if parts else other
    if not isinstance(proposal, Category):
        return other
    if not is_listed and (why := identifiers.by_words(proposal.values)):
        return other._replace(withheld=why)
    groups = groups_of_words(_words(cells, min_group), survey.gaps, min_group)
    words = sorted(word for word in groups.words if 0 < len(word) <= MAX_WORD_LENGTH)[:MAX_WORDS]
    named = replace(groups, words={word: groups.words[word] for word in words})
    return Described(SiteColumn(name=name, kind="words", words=words), named)


def _parts_of_dates(seconds: Numbers, years: Groups, min_group: int) -> tuple[str, ...]:
    """Return the parts of a date, such as the weekday, that an import would learn from this column.

    Outliers do not count towards the span of the dates, and times of day count only if `min_group` rows have one.
    """
    days = round(np.ptp(years.different) * YEAR) / DAY if len(years.different) else 0
    has_times = int(np.count_nonzero(seconds % DAY)) >= min_group
    return tuple(date_parts(days, has_times=has_times))


def _numbers(found: Number, values: Numbers, gaps: int, min_group: int) -> Described:
    """Describe a numeric column: as codes if it has only a few different whole numbers, and otherwise as numbers.

    *Codes* may stand for categories, so they are also counted like words. `found` is the encoding that an import would
    choose, and `values` are the column's numbers without gaps.
    """
    groups = groups_of_numbers(values, gaps, min_group)
    if (np.abs(groups.means) >= MAX_MAGNITUDE).any():
        raise DataFileInvalid(
            f"{found.name} has a number of {MAX_MAGNITUDE:.0e} or more: "
            "expected smaller ones, or missing with it if it stands for a gap"
        )
    if len(groups.different) > MAX_WHOLE or (groups.different % 1).any():
        return Described(
            SiteColumn(
                name=found.name, kind="numbers", unit=found.unit, decimal=found.decimal, thousands=found.thousands
            ),
            groups,
        )
    words = {
        # A code is named only if enough rows really have it. Its count is that of its group, which others may have
        # joined.
        spell_number(float(code)): int(groups.sizes[groups.means == code].sum())
        for code in groups.different
        if (values == code).sum() >= min_group
    }
    column = SiteColumn(name=found.name, kind="codes", words=tuple(words), unit=found.unit)
    return Described(column, replace(groups, words=words))


def _words(cells: Cells, min_group: int) -> Counter[str]:
    """Return the number of rows with each word, ignoring differences of case and spacing.

    A word is named by its most frequent spelling if at least `min_group` rows have that, and otherwise in lower case.
    """
    spellings = Counter[str]()
    for table, place in cells:
        texts, codes = index_words(table, place)
        rows = np.bincount(codes[~table.numbers(place).gaps], minlength=len(texts)).tolist()
        for text, count in zip(texts, rows, strict=True):
            spellings[" ".join(text.split())] += count
    chosen = dict[str, str]()
    counts = Counter[str]()
    for text, count in (+spellings).most_common():
        # The most frequent spelling comes first, and so names the word. The `+` above drops spellings without rows.
        counts[chosen.setdefault(plain(text), text if count >= min_group else plain(text))] += count
    return counts
