"""Find the column of a table that names its rows' sources: a person, or another id that repeats (ADR 61).

`IdFinder` keeps a random sample of the rows of some tables, and judges each column by its name and by its values. The
values tell an id from a measurement: rows with the same id are alike, and rows with the next id are not, whereas people
of 50 resemble those of 51. The less a name says, the more the values have to show.

A column's *likeness* in another one is the mean distance there of rows that share a value, divided by that of rows with
neighbouring values. It is 0 if the other column is constant for each value, and about 1 if it is unrelated.
"""

import re
import zlib
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.text.names import plain
from edgetrain.datasets.holdout.id_names import MAY_NAME_PEOPLE, NAMES_PEOPLE, THING, Naming, judge_name
from edgetrain.datasets.holdout.sources import Sources
from edgetrain.inputs.tables.cells import distinct, read_cell_text
from edgetrain.inputs.tables.clocks import are_compact_dates, are_unix_times
from edgetrain.inputs.tables.dates import parse_moment
from edgetrain.inputs.tables.inputs import NUMBERING
from edgetrain.inputs.tables.persons import NO_PERSON, person_id, person_keys
from edgetrain.inputs.tables.survey import FEW, MAX_CATEGORIES, WITH_UNIT
from edgetrain.inputs.tables.table import Table
from edgetrain.tasks.example_identity import hash_rows

#: The size of the sample, and the most pairs of its rows that are compared for one column.
MAX_ROWS: Final = 20_000
MAX_PAIRS: Final = 2_000
#: Of a wider table, only this many columns at each end are examined, and those that are named like ids.
AT_EACH_END: Final = 24
#: Unless this share of a column's values repeat, it numbers rows, of which a few were entered twice.
MIN_REPEATED: Final = 0.05
#: The fewest different ids, by what the column's name says.
MIN_IDS: Final = {Naming.PERSON: 5, Naming.MAYBE_PERSON: 5, Naming.THING: 8, Naming.UNKNOWN: 10}
#: The likeness below which a label and an input are nearly constant, and below which either is related at all.
CONSTANT_LABEL: Final = 0.3
CONSTANT_INPUT: Final = 0.5
RELATED: Final = 0.9
#: The likeness below which an input never changes, like a person's sex.
FIXED: Final = 0.05
#: A likeness counts if the distances differ by this many standard errors.
MIN_ERRORS: Final = 4
#: Another column changes smoothly if rows with neighbouring values are less than this fraction as far apart as any two.
NOT_SMOOTH: Final = 0.6
#: An id is nested in another if this share of the pairs of its rows have the same value of the other.
NESTED: Final = 0.95
#: The upper half of a count's values has less than this share of the rows.
MAX_TAIL: Final = 0.1
#: Numbers from here on that all have the same length are codes.
MIN_CODE: Final = 100_000
CODE: Final = re.compile(r"([^\W\d]+ )?[\w#./-]*\d[\w#./-]*")


def find_person_column(table: Table) -> str | None:
    """Return the first column whose name says that it has each row's person, even if no person has two rows."""
    for place, name in enumerate(table.names):
        if not (NAMES_PEOPLE.fullmatch(plain(name)) or MAY_NAME_PEOPLE.fullmatch(plain(name))):
            continue
        numbers = table.numbers(place)
        if numbers.gaps.mean() > 1 / 2:
            continue
        if NAMES_PEOPLE.fullmatch(plain(name)):
            return name
        if not numbers.words.any() and limits.MIN_GROUP <= len(np.unique(numbers.values)) < len(table):
            return name
    return None


def choose_by_name(names: Sequence[str]) -> str | None:
    """Return the name that is most like an id's, if any is."""
    return max((name for name in names if judge_name(name) > Naming.UNKNOWN), key=judge_name, default=None)


def read_ids(table: Table, column: str, x: Array) -> Sources:
    """Return the key of each row's id. A row without one is a source of its own, together with its copies in `x`."""
    place = table.find(column)
    if place is None:
        return hash_rows(x).view(np.int64)
    keys = person_keys(table, column)
    is_blank = table.numbers(place).gaps | (keys == NO_PERSON)
    keys[is_blank] = hash_rows(x[is_blank]).view(np.int64)
    return keys


def do_repeat(ids: Array, rate: float = 1) -> bool:
    """Return whether enough different ids occur several times. `rate` is the share of all rows that `ids` are from."""
    counts = np.unique(ids, return_counts=True)[1]
    repeated = np.count_nonzero(counts > 1)
    return bool(repeated > 1 and repeated >= MIN_REPEATED * rate * len(counts))


def _count_different(numbers: Array) -> int:
    # With `return_counts`, NumPy sorts, which is several times as fast for integers as its table of hashes.
    return len(np.unique(numbers, return_counts=True)[1])


@dataclass
class _Column:
    """A column of the sample. `values` has its numbers, or a hash of each word, and NaN for gaps."""

    name: str
    values: Array
    #: Some of its words; none if it has only numbers.
    words: Sequence[str]

    @cached_property
    def naming(self) -> Naming:
        return judge_name(self.name)

    @cached_property
    def different(self) -> Array:
        return np.unique(self.values[~np.isnan(self.values)])

    @cached_property
    def ranks(self) -> Array:
        """The position of each row's value among the different ones. Gaps come last."""
        return np.unique(self.values, return_inverse=True)[1]

    @cached_property
    def is_code(self) -> bool:
        """Whether its values look as if they were handed out, and were neither measured nor chosen as words."""
        if self.words:
            return 2 * sum(map(_is_code, self.words)) > len(self.words)
        values = self.different
        if are_compact_dates(values) or (self.naming == Naming.UNKNOWN and are_unix_times(values)):
            return False
        if values[0] >= MIN_CODE and values[-1] < 10 * values[0] and np.mean(values % 10 == 0) < 1 / 2:
            return True
        # They are counted, or else drawn evenly from a range (the test of Kolmogorov and Smirnov, at 1 %).
        uneven = np.abs((values - values[0]) / np.ptp(values) - np.linspace(0, 1, len(values))).max()
        return bool(np.median(np.diff(values)) == 1 or uneven * len(values) ** 0.5 < 1.63)

    @cached_property
    def is_count(self) -> bool:
        """Whether it counts something, like `family` for a family's size: ever fewer rows have the larger numbers."""
        if self.words or not re.fullmatch(THING, plain(self.name)):
            return False
        sizes = np.bincount(self.ranks)[: len(self.different)]
        tail = sizes[len(sizes) // 2 :]
        return bool(tail.sum() < MAX_TAIL * sizes.sum() and tail[0] == tail.max() > tail[-1])

    @cached_property
    def is_panel(self) -> bool:
        """Whether the column has many values, and each has about the same number of rows."""
        sizes = np.bincount(self.ranks)
        return bool(len(sizes) >= FEW and sizes.max() <= 2 * np.median(sizes))

    @cached_property
    def is_in_blocks(self) -> bool:
        """Whether rows with the same value follow each other."""
        return bool(np.count_nonzero(np.diff(self.ranks)) <= self.ranks.max())

    def measure_distances(self, pairs: Array) -> Array:
        """Return how much the rows of each pair differ in this column. `pairs` is [2, pairs]."""
        first, second = self.ranks[pairs]
        return np.asarray(first != second if self.words else np.abs(first - second), np.float64)


@dataclass(frozen=True)
class _Candidate:
    """A column of ids, with `pairs` of rows that share one, and its `likeness` in the label."""

    column: _Column
    pairs: Array
    likeness: float

    def is_nested_in(self, other: "_Candidate") -> bool:
        is_coarser = len(other.column.different) < len(self.column.different)
        return bool(is_coarser and np.mean(other.column.measure_distances(self.pairs) == 0) >= NESTED)


class IdFinder:
    """Collects a sample of tables, and finds the column with their sources."""

    def __init__(self) -> None:
        self._rng = np.random.default_rng(0)
        #: The share of all rows that the sample has.
        self._rate = 1.0
        self._rows = 0
        self._names: list[str] = []
        self._words: dict[str, list[str]] = {}
        # For each table, [rows, 2 + columns]: each row's draw, its client, and its values.
        self._blocks: list[Array] = []
        # The sample of the last search, with its judgements. They hold until a table is added.
        self._sample: _Sample | None = None

    def add(self, table: Table, client: str, client_place: int | None = None) -> None:
        """Add a table of one `client`, or with a column of clients. The first table decides which columns count."""
        if not self._blocks:
            ends = {*table.names[:AT_EACH_END], *table.names[-AT_EACH_END:]}
            names = [name for name in table.names if name and (name in ends or judge_name(name) > Naming.UNKNOWN)]
            self._names = [name for name in names if table.names.count(name) == 1]
        self._sample = None
        self._rows += len(table)
        if self._rate * self._rows > MAX_ROWS:
            self._rate = 0.8 * MAX_ROWS / self._rows
            self._blocks = [block[block[:, 0] < self._rate] for block in self._blocks]
        draws = self._rng.random(len(table))
        rows = np.flatnonzero(draws < self._rate)
        sample = table if len(rows) == len(table) else table.rows(rows)
        clients = np.full(len(rows), _hash(client)) if client_place is None else self._read(sample, client_place)
        places = [sample.names.index(name) if name in sample.names else sample.find(name) for name in self._names]
        values = [np.full(len(rows), np.nan) if place is None else self._read(sample, place) for place in places]
        for at, name in enumerate(self._names):
            # Each table numbers its own rows, so equal numbers in two of them mean nothing.
            if NUMBERING.fullmatch(plain(name)) and np.array_equal(np.diff(values[at]), np.diff(rows)):
                values[at] = np.full(len(rows), np.nan)
        self._blocks.append(np.stack([draws[rows], clients, *values], 1))

    def _read(self, table: Table, place: int) -> Array:
        """Return a column's numbers, or if it has words, a hash of each cell."""
        numbers = table.numbers(place)
        if not numbers.words.any():
            return numbers.values
        name = table.names[place]
        cells, codes = distinct(table.columns[place])
        self._words.setdefault(name, [read_cell_text(cells[code]) for code in np.unique(codes[numbers.words])[:FEW]])
        if judge_name(name) > Naming.THING:
            cells = [person_id(read_cell_text(cell)) for cell in cells]
        return np.where(numbers.gaps, np.nan, np.array([*map(_hash, cells)])[codes])

    def find(self, label: str, unused: Collection[str], inputs: Collection[str] = ()) -> str | None:
        """Return the column of the sources, if there is one.

        People come before things, and of crossed ids the one that says most about the label wins. Of nested ids, the
        coarsest with enough values wins.

        Args:
            label: the column that is learned.
            unused: columns that are no inputs.
            inputs: columns that a new task would take as inputs. It takes more to call one of these an id.
        """
        if not self._blocks:
            return None
        if self._sample is None or self._sample.label != plain(label):
            self._sample = self._make_sample(plain(label))
        columns = (one for one in self._sample.columns if one.name in (*unused, *inputs))
        judged = (self._sample.judge(one, is_input=one.name in inputs) for one in columns)
        if not (found := [one for one in judged if one is not None]):
            return None
        best = max(found, key=lambda one: (one.column.naming, -one.likeness, len(one.column.different)))
        # An input that is constant for each person, such as an age, is coarser too, so the name has to be an id's.
        coarser = [
            one.column
            for one in found
            if one.column.naming > Naming.UNKNOWN and len(one.column.different) >= FEW and best.is_nested_in(one)
        ]
        return min(coarser, key=lambda one: len(one.different), default=best.column).name

    def _make_sample(self, label: str) -> "_Sample":
        _, clients, *values = np.concatenate(self._blocks).T.copy()
        columns = [_Column(name, one, self._words.get(name, ())) for name, one in zip(self._names, values, strict=True)]
        return _Sample(columns, label, np.unique(clients, return_inverse=True)[1], self._rate)


@dataclass
class _Sample:
    """The sampled `columns`, the plain name of the `label`, each row's client, and the share of all rows."""

    columns: Sequence[_Column]
    label: str
    clients: Array
    rate: float
    _judged: dict[tuple[str, bool], _Candidate | None] = field(default_factory=dict)

    @cached_property
    def _originals(self) -> Array:
        """The rows without their copies, which share a side anyway, and would make any column look like an id."""
        ranks = np.stack([one.ranks for one in self.columns], 1)
        return np.sort(np.unique(hash_rows(ranks), return_index=True)[1])

    def judge(self, column: _Column, *, is_input: bool) -> _Candidate | None:
        """Return the column as a candidate, if it has ids that repeat."""
        key = column.name, is_input
        if key not in self._judged:
            self._judged[key] = self._examine(column, is_input=is_input)
        return self._judged[key]

    def _examine(self, column: _Column, *, is_input: bool) -> _Candidate | None:
        naming = column.naming
        count = len(column.different)
        if naming == Naming.ORDINARY or count < MIN_IDS[naming] or column.is_count:
            return None
        if not column.words and naming < Naming.PERSON and (column.different % 1).any():
            return None
        rows = self._originals[~np.isnan(column.values[self._originals])]
        ids = column.ranks[rows]
        at_clients = ids + count * self.clients[rows]
        # A column that only describes the clients names no sources within them.
        if not do_repeat(ids, self.rate) or _count_different(at_clients) == _count_different(self.clients[rows]):
            return None
        # Numbers that start again at each client repeat, too, but only between clients.
        repeats_within = do_repeat(at_clients, self.rate)
        pairs = _draw_pairs(rows, ids)
        others = [one for one in self.columns if one is not column and len(one.different) > 1]
        distances = {one.name: [*map(one.measure_distances, pairs)] for one in others}
        smooth = {name for name, (_, beside, apart) in distances.items() if beside.mean() < NOT_SMOOTH * apart.mean()}
        likeness = {name: 1.0 if name in smooth else _measure_likeness(*one[:2]) for name, one in distances.items()}
        # If most of what depends on a number changes smoothly with it, it tells a time or a place.
        may_be_measured = not column.words and (naming == Naming.UNKNOWN or not repeats_within)
        if may_be_measured and len(smooth) > sum(one < RELATED for one in likeness.values()):
            return None
        of_label = min((likeness.pop(name) for name in [*likeness] if plain(name) == self.label), default=1.0)
        is_id = _weigh(column, of_label, [*likeness.values()], repeats_within=repeats_within, is_input=is_input)
        return _Candidate(column, pairs[0], of_label) if is_id else None


def _weigh(
    column: _Column, of_label: float, of_inputs: Sequence[float], *, repeats_within: bool, is_input: bool
) -> bool:
    """Return whether a column's name, its values and its likeness in the others together show an id.

    `repeats_within` says that its values repeat within a client, and `is_input` that a model would otherwise get it.
    """
    count = len(column.different)
    constant = sum(one < CONSTANT_INPUT for one in of_inputs)
    has_constant_inputs = constant >= max(2, len(of_inputs) / 2)
    has_constant_label = of_label < CONSTANT_LABEL
    is_related = min([of_label, *of_inputs]) < RELATED
    if column.naming == Naming.PERSON or (column.naming == Naming.MAYBE_PERSON and column.words and column.is_code):
        return repeats_within or is_related
    # In a study, most inputs change from visit to visit, and only a few describe the person.
    fixed = sum(one < FIXED for one in of_inputs)
    if column.is_panel and fixed >= (1 if column.is_in_blocks else 2):
        return True
    if count > MAX_CATEGORIES and fixed > 1 and of_label < RELATED:
        return True
    needs_code = column.naming == Naming.UNKNOWN or (column.naming == Naming.THING and is_input)
    if needs_code and not (column.words or column.is_code):
        return False
    if column.naming > Naming.UNKNOWN:
        if column.is_code or count > FEW:
            return is_related or (repeats_within and not is_input and count >= FEW)
        return has_constant_inputs or (has_constant_label and constant > 0)
    if (column.is_code and count >= FEW) or count > MAX_CATEGORIES:
        return has_constant_label or has_constant_inputs or (is_related and not is_input and count > MAX_CATEGORIES)
    return has_constant_label and has_constant_inputs and (column.is_code or count >= FEW)


def _draw_pairs(rows: Array, ids: Array) -> tuple[Array, Array, Array]:
    """Return random pairs of rows with the same id, with neighbouring ids, and with any. Each is [2, pairs]."""
    rng = np.random.default_rng(0)
    # The rows are sorted by their ids, and at random within each. The keys all differ, so the sort need not be stable.
    shuffled = np.argsort(rng.random(len(ids)))
    order = shuffled[np.argsort(ids[shuffled] * len(ids) + np.arange(len(ids)))]
    rows = rows[order]
    _, starts, groups, sizes = np.unique(ids[order], return_index=True, return_inverse=True, return_counts=True)
    firsts = rng.permutation(np.flatnonzero(np.diff(groups) == 0))[:MAX_PAIRS]
    following = (groups[firsts] + 1) % len(sizes)
    same, neighbours, strangers = (
        rows[np.stack([firsts, seconds])]
        for seconds in (
            firsts + 1,
            starts[following] + rng.integers(sizes[following]),
            rng.integers(len(rows), size=len(firsts)),
        )
    )
    return same, neighbours, strangers


def _measure_likeness(within: Array, beside: Array) -> float:
    """Return the likeness from the distances of rows with the same and with neighbouring ids; 1 if it may be chance."""
    gain = beside - within
    is_clear = gain.mean() * len(gain) ** 0.5 > MIN_ERRORS * gain.std()
    return float(within.mean() / beside.mean()) if is_clear else 1.0


def _is_code(word: str) -> bool:
    """Return whether a word is like `P0173`, and is neither a time nor a number with a unit."""
    is_time = any(parse_moment(word, day_first=first) is not None for first in (False, True))
    return bool(CODE.fullmatch(word)) and not is_time and not WITH_UNIT.fullmatch(word)


def _hash(cell: object) -> float:
    """Return a number for a cell that is the same in every process."""
    return float(zlib.crc32(str(cell).encode(errors="replace")))
