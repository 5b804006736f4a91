"""Report signs that clients write the same thing differently: in other words, in other units, or with a typo.

An import passes its parts through `Differences.watch`, and prints `Differences.sentences` at the end. Words and codes
are compared here, and measurements in `number_notes.py`. Real clients differ too, and users stop reading notes that are
mostly wrong, so the rules prefer to miss a fault (ADR 54).

A *part* has one client's examples for training, validation or testing. Its `x` is already encoded: a `Category` column
has one input of 0 or 1 for each of its values, and a `Number` column has one input, in which the mean replaces an empty
cell, a *gap*. *Words* are the values of a category or of the label. *Codes* are small whole numbers that may stand for
categories. `MIN_VALUES` is the fewest values that say anything about a client.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import groupby, pairwise
from math import prod
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.datasets.sources import ClientPart
from edgetrain.datasets.tables.bounds_notes import BoundsCheck
from edgetrain.datasets.tables.client_numbers import MIN_VALUES, ClientNumbers
from edgetrain.datasets.tables.number_notes import note_numbers
from edgetrain.datasets.tables.unit_notes import describe_other_sign
from edgetrain.inputs.tables.columns import Category, Columns, Number
from edgetrain.tasks.base import Task

#: Whole numbers from 0 to this one may be codes of categories.
MAX_CODE: Final = 9
#: The most groups of clients with separate words that count as different spellings. If there are more, and none is a
#: majority, each client probably has values of its own, such as streets. A message shows this many groups.
MAX_SPELLINGS: Final = 3
#: Columns that are reported, each in a sentence.
MAX_REPORTED: Final = 10
#: Clients that are compared. Among more, some would differ by chance.
MAX_COMPARED: Final = 1_000


def stray_classes(counts: Mapping[str, int]) -> list[str]:
    """Return a sentence about the classes with a single example, unless all classes are small."""
    strays = [repr(name) for name, count in counts.items() if count == 1]
    if not strays or max(counts.values()) < MIN_VALUES:
        return []
    return [f"Classes with only one example, which may be typos: {listed(strays)}"]


def describe_disjoint_values(
    column: str, values: Mapping[str, Collection[str]], owners: str = "Clients", *, is_label: bool = False
) -> list[str]:
    """Return a sentence if clients or sites fall into groups that have no value of a column in common.

    A single value at each owner is a property of that owner, such as a patient's sex, unless it abbreviates another.

    Args:
        column: the column's name.
        values: the different values that each owner has in it.
        owners: what the sentence calls them, such as "Sites".
        is_label: whether the column is the label, for which one group with several values is enough of a sign.
    """
    # Each group has its owners and their words. An owner joins all groups with which it shares a word into one.
    groups: list[tuple[list[str], set[str]]] = []
    for owner, owner_words in values.items():
        linked = [group for group in groups if not group[1].isdisjoint(owner_words)]
        groups = [group for group in groups if group[1].isdisjoint(owner_words)]
        if owner_words:
            names, words = linked[0] if linked else ([], set[str]())
            for other_names, other_words in linked[1:]:
                names += other_names
                words |= other_words
            names.append(owner)
            words.update(owner_words)
            groups.append((names, words))
    sizes = [len(names) for names, _ in groups]
    if len(groups) <= 1 or (len(groups) > MAX_SPELLINGS and 2 * max(sizes) <= sum(sizes)):
        return []
    # These are the sizes of the groups that have several values. Two such groups are suspect. One is enough for the
    # label, or if it has many owners.
    varying = [len(names) for names, words in groups if len(words) > 1]
    is_suspect = len(varying) > 1 or (bool(varying) and (is_label or varying[0] > MAX_SPELLINGS))
    if not is_suspect and not _has_abbreviation([words for _, words in groups]):
        return []
    return [f"{owners} share no value of {column}, so check that they write it alike: {_describe_groups(groups)}"]


def _has_abbreviation(groups: Sequence[Collection[str]]) -> bool:
    """Return whether one group has a word such as `F`, and another one such as `female`."""
    words = sorted(
        (word.casefold().rstrip("."), group_number) for group_number, group in enumerate(groups) for word in group
    )
    # After sorting, an abbreviation comes directly before a word that begins with it.
    return any(
        group_number != other_number and long.isalpha() and long.startswith(short)
        for (short, group_number), (long, other_number) in pairwise(words)
    )


def _note_replaced_value(column: str, counts: Mapping[str, Mapping[str, int]]) -> list[str]:
    """Return a sentence if clients have one of two lists of values, in which frequent values replace each other.

    For example, some clients code a column as 0 and 1, and the others as 1 and 2.
    """
    groups = defaultdict[frozenset[str], list[str]](list)
    rows = Counter[str]()
    for client, client_counts in counts.items():
        groups[frozenset(client_counts)].append(client)
        rows.update(client_counts)
    match [*groups]:
        # There are exactly two lists. They share a value, and each has equally many that the other lacks.
        case [first, second] if first & second and len(first - second) == len(second - first):
            if all(rows[word] >= MIN_VALUES for word in first ^ second):
                shown = _describe_groups([(names, words) for words, names in groups.items()])
                return [f"Clients have different values of {column}, so check that they write it alike: {shown}"]
    return []


def _describe_groups(groups: Sequence[tuple[list[str], Collection[str]]]) -> str:
    shown = [f"{listed(sorted(words))} at {listed(names)}" for names, words in groups[:MAX_SPELLINGS]]
    if len(groups) > MAX_SPELLINGS:
        return "; ".join([*shown, "..."])
    return "; ".join(shown)


class Differences:
    """Looks at each client's examples. `columns` describe the inputs, and `learned` name the labels' columns.

    Clients are compared only if they `are_owners`, and not parts of a random division.

    `columns` is None if the examples are not from tables. The result also has the warnings of `BoundsCheck`, about
    ranges that the user has stated and that do not fit the data.
    """

    def __init__(self, task: Task, columns: Columns | None, learned: Sequence[str], *, are_owners: bool) -> None:
        self._task = task
        self._columns = columns
        self._learned = learned
        self._are_owners = are_owners
        # These are the examples of each class, over all clients.
        self._counts = Counter[str]()
        # Signs are compared only for logs, which arrive through `add_readings`.
        self._compares_signs = False
        #: Column -> client -> word -> the number of its rows.
        self._words: dict[str, dict[str, Mapping[str, int]]] = {}
        # These are the columns of numbers that have shown a value which is not a code.
        self._without_codes = set[str]()
        self._numbers = defaultdict[str, ClientNumbers](ClientNumbers)
        self._places = [] if columns is None else [*_find_places(columns)]
        self._bounds = BoundsCheck(task, self._places, learned)

    def watch(self, parts: Iterable[ClientPart]) -> Iterator[ClientPart]:
        """Yield the parts, and look at them. Those of a client follow each other."""
        for number, (client, group) in enumerate(groupby(parts, key=lambda part: part.client)):
            client_parts = [*group]
            is_compared = self._are_owners and self._columns is not None and number < MAX_COMPARED
            # `x` may be read on demand, and `[:]` loads it.
            x = (
                [part.x[:].reshape(len(part.y), prod(part.x.shape[1:])) for part in client_parts]
                if is_compared
                else None
            )
            self._add(client, x, np.concatenate([part.y for part in client_parts]))
            self._bounds.add(client_parts)
            yield from client_parts

    def add_readings(self, client: str, readings: Array) -> None:
        """Keep what is needed to compare the unit and the sign of a client's logs, from some readings [n, channels]."""
        self._compares_signs = True
        for (column, _), values in zip(self._places, readings.T, strict=True):
            if self._numbers[column.name].clients < MAX_COMPARED:
                self._numbers[column.name].add(client, values)

    def _add(self, client: str, x: Sequence[Array] | None, y: Array) -> None:
        """Count a client's classes, and with the inputs `x` of its parts keep what is needed to compare it."""
        if self._task.kind == "classification" and y.ndim == 1:
            numbers, sizes = np.unique(y, return_counts=True)
            counts = {self._task.labels[int(number)]: int(size) for number, size in zip(numbers, sizes, strict=True)}
            self._counts.update(counts)
            if x is not None:
                self._add_words(self._learned[0], client, counts)
        if x is None:
            return
        if self._task.kind == "regression":
            # `y` is reshaped to [examples, numbers], and each learned column is compared like an input.
            for name, values in zip(self._learned, y.reshape(len(y), -1).T, strict=False):
                self._numbers[name].add(client, values)
        for column, place in self._places:
            if isinstance(column, Category):
                totals = np.sum([np.ones(len(rows), np.float32) @ rows[:, place] for rows in x], 0)
                words = {str(column.values[at]): int(totals[at]) for at in np.flatnonzero(totals).tolist()}
                self._add_words(column.name, client, words)
            else:
                # Gaps have become the mean, so cells that equal it are left out.
                inputs = np.concatenate([rows[:, place.start] for rows in x])
                values = inputs if column.mean is None else inputs[inputs != np.float32(column.mean)]
                self._numbers[column.name].add(client, values)
                # In a column of codes without gaps, a cell that equals the mean is a real value, and has to be counted.
                is_code = not column.gaps and column.mean in range(MAX_CODE + 1)
                self._add_codes(column.name, client, inputs if is_code else values)

    def sentences(self) -> list[str]:
        """Return what the user should check before training."""
        by_column = {
            name: describe_disjoint_values(name, counts, is_label=name in self._learned)
            or _note_replaced_value(name, counts)
            for name, counts in self._words.items()
        }
        by_column |= {name: [sentence] for name, sentence in note_numbers(self._numbers).items()}
        for name, numbers in self._numbers.items() if self._compares_signs else ():
            if (sentence := describe_other_sign(name, numbers)) is not None:
                by_column.setdefault(name, []).append(sentence)
        names = [name for name, sentences in by_column.items() if sentences]
        further = names[MAX_REPORTED:]
        reported = [
            *self._bounds.list_warnings(),
            *stray_classes(self._counts),
            *(sentence for name in names[:MAX_REPORTED] for sentence in by_column[name]),
        ]
        if further:
            reported.append(f"Further columns that differ between clients: {len(further):,} ({listed(further)})")
        return reported

    def _add_words(self, column: str, client: str, counts: Mapping[str, int]) -> None:
        if sum(counts.values()) >= max(MIN_VALUES, 2 * len(counts)):  # otherwise chance decides which values it has
            self._words.setdefault(column, {})[client] = counts

    def _add_codes(self, column: str, client: str, values: Array) -> None:
        """Compare a column's numbers as words too, until a client has one that is no code."""
        if column in self._without_codes:
            return
        codes, counts = (part.tolist() for part in np.unique(values, return_counts=True))
        if all(code in range(MAX_CODE + 1) for code in codes):
            self._add_words(column, client, {str(int(code)): count for code, count in zip(codes, counts, strict=True)})
        else:
            self._without_codes.add(column)
            self._words.pop(column, None)


def _find_places(columns: Columns) -> Iterator[tuple[Number | Category, slice]]:
    """Yield each column of numbers or words with its place among the inputs."""
    begin = 0
    for column in columns.columns:
        # `scales` has one entry for each input of the column.
        end = begin + len(column.scales)
        if isinstance(column, Number | Category):
            yield column, slice(begin, end)
        # A column with `gaps` is followed by one more input, which flags its empty cells.
        begin = end + column.gaps
