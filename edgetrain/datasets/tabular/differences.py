"""Report signs that clients write the same thing differently: in other words, in other units, or with a typo."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from typing import Final

import numpy as np

from edgetrain.datasets.sources import ClientPart
from edgetrain.support.array_types import Array
from edgetrain.tables.columns import Category, Columns, Number
from edgetrain.tasks.base import Task
from edgetrain.text.names import listed
from edgetrain.text.option_words import option

#: Fewer values say nothing about a client.
FEWEST: Final = 10
#: The ratio of two medians that counts as tenfold: those of samples in centimetres and millimetres differ by about 10.
TENFOLD: Final = 8
#: Columns that are reported, each in a sentence.
MAX_REPORTED: Final = 10
#: Clients that are compared. Among more, some would differ by chance.
MAX_COMPARED: Final = 1_000


def stray_classes(counts: Mapping[str, int]) -> list[str]:
    """Return a sentence about the classes with a single example, unless all classes are small."""
    strays = [repr(name) for name, count in counts.items() if count == 1]
    if not strays or max(counts.values()) < FEWEST:
        return []
    return [f"Classes with only one example, which may be typos: {listed(strays)}"]


def unshared_values(column: str, values: Mapping[str, Collection[str]], owners: str = "Clients") -> list[str]:
    """Return a sentence if the owners, given with their values of a column, fall into groups that have no value in common."""
    groups: list[tuple[list[str], set[str]]] = []
    for owner, own in values.items():
        linked = [group for group in groups if not group[1].isdisjoint(own)]
        groups = [group for group in groups if group[1].isdisjoint(own)]
        if own:
            names, words = linked[0] if linked else ([], set[str]())
            for other_names, other_words in linked[1:]:
                names += other_names
                words |= other_words
            names.append(owner)
            words.update(own)
            groups.append((names, words))
    return _unshared(column, [(names, listed(sorted(words))) for names, words in groups], owners)


def _unshared(column: str, groups: Sequence[tuple[list[str], str]], owners: str = "Clients") -> list[str]:
    if len(groups) <= 1:
        return []
    shown = "; ".join(f"{values} at {listed(names)}" for names, values in groups[:3]) + "; ..." * bool(groups[3:])
    return [f"{owners} share no value of {column}, so check that they write it alike: {shown}"]


@dataclass
class _Numbers:
    """Each client's range of a column, and the quartiles of the absolute values, without zeros."""

    ranges: list[tuple[float, float, str]] = field(default_factory=list)
    quartiles: dict[str, tuple[float, ...]] = field(default_factory=dict)
    #: The clients at which no value is that of most rows. Elsewhere the column may be a rare flag, which a client can lack.
    measured: set[str] = field(default_factory=set)

    def add(self, client: str, values: Array) -> None:
        """Add a client's values. With many small clients the number of NumPy's calls decides the time."""
        if len(values) < FEWEST:
            return
        ordered = values.copy()
        ordered.sort()
        self.ranges.append((ordered.item(0), ordered.item(-1), client))
        # A value that more than half of the rows have is the median.
        if 2 * np.count_nonzero(ordered == ordered[len(ordered) // 2]) <= len(ordered):
            self.measured.add(client)
        if (count := np.count_nonzero(ordered)) >= FEWEST:
            np.abs(ordered, out=ordered).sort()
            self.quartiles[client] = tuple([ordered.item(count * part // 4 - count) for part in (1, 2, 3)])

    def sentences(self, column: str) -> list[str]:
        constant = [(client, low) for low, high, client in self.ranges if low == high]
        if constant and len(self.measured) >= len(constant):
            shown = listed([f"{value:g} at {client}" for client, value in constant])
            return [
                f"The column {column} varies at other clients, but is always {shown}: if that stands for a value that was "
                f"not measured, name it with {option('missing')}, or empty these cells"
            ]
        by_median = sorted(self.quartiles.items(), key=lambda pair: pair[1][1])
        if by_median:
            (small, (_, low, upper)), (large, (lower, high, _)) = by_median[0], by_median[-1]
            if high >= TENFOLD * low and upper < lower:
                return [
                    f"The scale of {column} differs between clients, so check its unit: it is typically {low:.4g} at {small}, "
                    f"and {high:.4g} at {large}"
                ]
        groups: list[tuple[list[str], float, float]] = []
        for low, high, client in sorted(self.ranges):
            names, begin, end = groups.pop() if groups and low <= groups[-1][2] else ([], low, high)
            names.append(client)
            groups.append((names, begin, max(end, high)))
        return _unshared(column, [(names, f"{low:g}" + f" to {high:g}" * (low < high)) for names, low, high in groups])


class Differences:
    """Looks at each client's examples. `columns` describe the inputs, and `learned` name the labels' columns.

    Clients are compared only if they `are_owners`, and not parts of a random division.
    """

    def __init__(self, task: Task, columns: Columns | None, learned: Sequence[str], *, are_owners: bool) -> None:
        self._task, self._columns, self._learned, self._are_owners = task, columns, learned, are_owners
        self._counts = Counter[str]()
        self._words: dict[str, dict[str, list[str]]] = {}
        self._numbers = defaultdict[str, _Numbers](_Numbers)
        self._places = [] if columns is None else [*_find_places(columns)]

    def watching(self, parts: Iterable[ClientPart]) -> Iterator[ClientPart]:
        """Yield the parts, and look at them. Those of a client follow each other."""
        for number, (client, group) in enumerate(groupby(parts, key=lambda part: part.client)):
            own, is_compared = [*group], self._are_owners and self._columns is not None and number < MAX_COMPARED
            x = np.concatenate([part.x[:] for part in own]) if is_compared else None
            self._add(client, x, np.concatenate([part.y for part in own]))
            yield from own

    def _add(self, client: str, x: Array | None, y: Array) -> None:
        """Count a client's classes, and with `x` keep what is needed to compare it."""
        if self._task.kind == "classification" and y.ndim == 1:
            counts = {self._task.labels[int(number)]: count for number, count in sorted(Counter(y.tolist()).items())}
            self._counts.update(counts)
            if x is not None:
                self._add_words(self._learned[0], client, [*counts], len(y))
        if x is None:
            return
        if self._task.kind == "regression":
            for name, values in zip(self._learned, y.reshape(len(y), -1).T, strict=False):
                self._numbers[name].add(client, values)
        rows = x.reshape(len(x), -1)
        for column, place in self._places:
            inputs = rows[:, place]
            if isinstance(column, Category):
                words = [str(column.values[at]) for at in np.flatnonzero(inputs.any(0)).tolist()]
                self._add_words(column.name, client, words, int(inputs.sum()))
            else:  # gaps have become the mean
                values = inputs[:, 0] if column.mean is None else inputs[inputs != np.float32(column.mean)]
                self._numbers[column.name].add(client, values)

    def sentences(self) -> list[str]:
        """Return what the user should check before training."""
        found = {name: unshared_values(name, values) for name, values in self._words.items()}
        found |= {name: numbers.sentences(name) for name, numbers in self._numbers.items()}
        names = [name for name, sentences in found.items() if sentences]
        further = names[MAX_REPORTED:]
        return [
            *stray_classes(self._counts),
            *(sentence for name in names[:MAX_REPORTED] for sentence in found[name]),
            *[f"Further columns that differ between clients: {len(further):,} ({listed(further)})"] * bool(further),
        ]

    def _add_words(self, column: str, client: str, words: list[str], rows: int) -> None:
        if rows >= max(FEWEST, 2 * len(words)):  # otherwise chance decides which values it has
            self._words.setdefault(column, {})[client] = words


def _find_places(columns: Columns) -> Iterator[tuple[Number | Category, slice]]:
    """Yield each column of numbers or words with its place among the inputs."""
    begin = 0
    for column in columns.columns:
        end = begin + len(column.scales)
        if isinstance(column, Number | Category):
            yield column, slice(begin, end)
        begin = end + column.gaps
