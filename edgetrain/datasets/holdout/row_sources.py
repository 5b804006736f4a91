"""Give the rows of tables and arrays their sources, before they are divided (ADR 61).

The sources are the first of these that the data have: ids (`ids.py`), clients that each have one label, or stretches of
ordered rows that resemble their neighbours. The last stretches are tested, unless these would lack a class.

All clients of a data set get the same kind of source, which the first ones decide. With `is_apart`, each decides alone.
"""

from collections import Counter, deque
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import Any, Final, Literal

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.option_words import option
from edgetrain.datasets.client_parts import Examples, join_parts, make_parts, take_rows
from edgetrain.datasets.holdout.id_names import Naming
from edgetrain.datasets.holdout.ids import MIN_IDS, do_repeat
from edgetrain.datasets.holdout.neighbours import are_clients_sources, are_ordered, read_labels
from edgetrain.datasets.holdout.row_stretches import cut_stretches, mark_later, name_stretches
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.sources import NO_SOURCES, Sources, name_sources, note_sources
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut
from edgetrain.datasets.sources import ClientPart
from edgetrain.tasks.base import Task
from edgetrain.tasks.example_identity import Mask, hash_rows

#: The first clients decide: this many, or fewer if their inputs have this many bytes.
MAX_CLIENTS: Final = 100
MAX_BYTES: Final = 2**25
#: The data are ordered if more than this share of the examples belong to clients whose rows are.
ENOUGH: Final = 0.25
#: A run of one label is cut if it has more than this share of its class, which could otherwise not have both sides.
#: For numbers, it is this share of a client's rows.
MAX_RUN: Final = 0.4
#: Stretches are kept so short that the test set has about this many.
FEW_STRETCHES: Final = 6
#: The default test set grows up to this share, if it needs that to have every class.
MAX_SHARE: Final = 0.3
#: Later rows have a class if its share of them is within this factor of its share of all rows.
MAX_IMBALANCE: Final = 3
#: The fields of `ClientRows` that have an entry for each row.
BESIDE_ROWS: Final = ("times", "persons", "files", "sources", "later")


@dataclass(frozen=True)
class ClientRows:
    """Some or all of a client's examples. `where` names their place in messages.

    Attributes:
        times: each row's time, if a table has a clock.
        order: the rows from the oldest to the latest, if that is not their order.
        sources: each row's source. A reader gives only ids.
        later: which rows are the last stretches, if these are tested.
        has_keys: whether the parts of this data set have keys, since either all have them, or none.
    """

    client: str
    where: str
    examples: Examples
    times: Array | None = None
    order: Array | None = None
    persons: Array | None = None
    files: Array | None = None
    sources: Sources | None = None
    later: Mask | None = None
    has_keys: bool = False

    def select(self, rows: Array) -> "ClientRows":
        """Return some of the rows, or all in another order."""
        x, y, weights = self.examples
        beside = {name: take_rows(getattr(self, name), rows) for name in BESIDE_ROWS}
        return replace(self, examples=(x[rows], y[rows], take_rows(weights, rows)), order=None, **beside)

    def split(self, task: Task, hold_out: HoldOut, sides: Sides) -> Iterator[ClientPart]:
        """Yield the training and the test part."""
        beside = self.persons, self.files, self.sources, self.later
        for part in make_parts(task, self.client, self.where, self.examples, hold_out, sides, *beside):
            if self.has_keys and part.sources is None:
                yield replace(part, sources=hash_rows(part.x).view(np.int64))
            else:
                yield part if self.has_keys else replace(part, sources=None)


def join_rows(pieces: Sequence[ClientRows], client: str, where: str) -> ClientRows:
    """Return the rows of all pieces as those of one client. Their inputs may be in a spool."""
    examples = join_parts([(x[:], y, weights) for x, y, weights in (piece.examples for piece in pieces)])
    beside: dict[str, Any] = {}
    for name in BESIDE_ROWS:
        arrays = [getattr(piece, name) for piece in pieces]
        beside[name] = None if any(one is None for one in arrays) else np.concatenate(arrays)
    return ClientRows(client, where, examples, **beside)


@dataclass(frozen=True)
class _Plan:
    """What the sources are. `totals` counts the examples by label, and `share` is that of the later ones."""

    kind: Literal["rows", "ids", "clients", "later", "stretches"]
    totals: Counter[float] | None = None
    share: float = 0
    clients: int = 1


class RowSources:
    """Finds the sources during one reading of the data.

    Args:
        hold_out: the settings of the test set.
        is_owner: whether a site or a device reads its own data.
    """

    def __init__(self, hold_out: HoldOut, *, is_owner: bool = False) -> None:
        self._hold_out = hold_out
        self._setting = "person_column" if is_owner else "sources"
        #: What the reader calls the ids that it gives its rows.
        self.column = ""
        #: Whether they are known to be ids. If only a name speaks for that, they also have to repeat.
        self.is_certain = hold_out.sources is not None
        self._kinds = Counter[str]()
        self._keys = [np.empty(0, np.int64)]
        # The starts of the stretches of the clients that have decided, until their turn comes.
        self._starts: dict[str, Array] = {}

    def mark(self, clients: Iterable[ClientRows]) -> Iterator[ClientRows]:
        """Yield each client's rows with their `sources`. Those that have some already keep them as their ids."""
        rest = map(_choose_order, clients)
        first = deque[ClientRows]()
        size = 0
        while size < MAX_BYTES and len(first) < MAX_CLIENTS and (rows := next(rest, None)) is not None:
            first.append(rows)
            size += rows.examples[0].nbytes
        is_apart = isinstance(self._hold_out, ImportHoldOut) and self._hold_out.is_apart
        common = None if is_apart else self._decide(first, max(len(first), self._hold_out.clients))
        plans = {rows.client: common or self._decide([rows], 1) for rows in first}
        has_keys = any(plan.kind != "rows" for plan in plans.values())
        for rows in chain((first.popleft() for _ in range(len(first))), rest):
            plan = common or plans.get(rows.client) or self._decide([rows], 1)
            marked = self._apply(plan, rows)
            if marked.sources is not None:
                self._kinds[plan.kind] += len(marked.sources)
                self._keys.append(np.unique(marked.sources))
            yield replace(marked, has_keys=has_keys)

    @property
    def has_ids(self) -> bool:
        """Whether the rows so far have ids as their sources."""
        return "ids" in self._kinds

    def describe(self) -> list[str]:
        """Return the line that says which sources were found, if any were."""
        if not self._kinds:
            return []
        later = "the last are tested" if self._hold_out.share else "they count in stretches"
        what = {
            "ids": f"Rows with the same {self.column} stay together",
            "clients": "The label hardly changes within a client, so each client's examples stay together",
            "later": f"Neighbouring examples resemble each other, so {later}",
            "stretches": "Neighbouring examples resemble each other, so stretches of them stay together",
        }[self._kinds.most_common(1)[0][0]]
        count = len(np.unique(np.concatenate(self._keys)))
        return [note_sources(f"{what}: {count:,} sources", option(self._setting, NO_SOURCES))]

    def _decide(self, clients: Sequence[ClientRows], count: int) -> _Plan:
        """Return the plan for `count` clients, of which these are the first."""
        hold_out = self._hold_out
        ids = next((rows.sources for rows in clients if rows.sources is not None), None)
        if ids is not None and (self.is_certain or _are_enough(ids)):
            return _Plan("ids")
        if hold_out.sources == NO_SOURCES:
            return _Plan("rows")
        clients = [rows for rows in clients if _can_compare(rows)]
        examples = [_sort(rows) for rows in clients]
        if not hold_out.last and hold_out.share and are_clients_sources(examples):
            return _Plan("clients")
        sizes = [len(y) for _, y in examples]
        ordered = sum(size for size, (x, y) in zip(sizes, examples, strict=True) if are_ordered(x, y))
        if ordered <= ENOUGH * sum(sizes):
            return _Plan("rows")
        labels = np.concatenate([y.reshape(len(y), -1)[:, 0] for _, y in examples])
        totals = None
        if read_labels(labels)[1]:
            totals = Counter(dict(zip(*(one.tolist() for one in np.unique(labels, return_counts=True)), strict=True)))
        share = hold_out.share
        is_default = isinstance(hold_out, ImportHoldOut) and hold_out.is_default
        if isinstance(hold_out, ImportHoldOut):
            share = hold_out.choose_share(sum(sizes) * count // len(sizes))
        plan = _Plan("later", totals, share, count)
        starts = [self._cut(plan, *one) for one in examples]
        self._starts |= {rows.client: one for rows, one in zip(clients, starts, strict=True)}
        if hold_out.last or not share:
            return plan
        for tried in np.linspace(share, MAX_SHARE, 5).tolist() if is_default else [share]:
            later = np.concatenate([mark_later(one, size, tried) for one, size in zip(starts, sizes, strict=True)])
            if later.mean() >= share / 2 and (totals is None or _has_all_classes(labels, later)):
                return replace(plan, share=tried)
        return replace(plan, kind="stretches")

    def _cut(self, plan: _Plan, x: Array, y: Array) -> Array:
        """Return the starts of the stretches of one client's examples, which are in the order of time."""
        labels, ranks = np.unique(y.reshape(len(y), -1)[:, 0], return_inverse=True)
        max_runs = np.full(len(y), MAX_RUN * len(y))
        if plan.totals is not None:
            of_classes = MAX_RUN * np.maximum([plan.totals[one] for one in labels.tolist()], np.bincount(ranks))[ranks]
            # The user wants the last rows of every client, even of one that has a single run.
            max_runs = np.minimum(max_runs, of_classes) if self._hold_out.last else of_classes
        tested = (plan.share or HoldOut.share) * len(y)
        max_length = int(tested * min(1, plan.clients / FEW_STRETCHES))
        return cut_stretches(x, ranks, max_runs, max_length, are_classes=plan.totals is not None)

    def _apply(self, plan: _Plan, rows: ClientRows) -> ClientRows:
        x, y, _ = rows.examples
        if plan.kind == "ids":
            return rows if rows.sources is not None else replace(rows, sources=hash_rows(x).view(np.int64))
        if plan.kind == "rows" or not y.ndim:
            return replace(rows, sources=None)
        if plan.kind == "clients" or not _can_compare(rows):
            return replace(rows, sources=np.repeat(name_sources([rows.client]), len(y)))
        x, y = _sort(rows)
        starts = self._starts.pop(rows.client, None)
        starts = self._cut(plan, x, y) if starts is None else starts
        places = slice(None) if rows.order is None else np.argsort(rows.order)
        later = mark_later(starts, len(y), plan.share) if plan.kind == "later" else None
        return replace(rows, sources=name_stretches(x, starts)[places], later=None if later is None else later[places])


def find_test_sources(x: Array, y: Array, sources: str | None) -> Sources | None:
    """Return the stretches of a test set that the user has given, if it is ordered. `sources` is the user's option."""
    (rows,) = RowSources(HoldOut(0, sources=sources)).mark([ClientRows("", "", (x, y, None))])
    return rows.sources


def _can_compare(rows: ClientRows) -> bool:
    """Return whether these are several examples of numbers. Invalid arrays are refused when they are divided."""
    x, y, _ = rows.examples
    are_numbers = x.dtype.kind in "fiub" and x.ndim > 0 and x.shape[:1] == y.shape[:1]
    return are_numbers and len(x) > 1 and min(x.size, y.size) > 1


def _choose_order(rows: ClientRows) -> ClientRows:
    """Return the rows without the order of their times, unless they resemble their neighbours in it.

    A person's visits may be in a row, although their dates are far apart.
    """
    is_useful = rows.order is not None and rows.sources is None and are_ordered(*rows.examples[:2], rows.order)
    return rows if is_useful else replace(rows, order=None)


def _sort(rows: ClientRows) -> tuple[Array, Array]:
    """Return a client's inputs and labels in the order of time."""
    x, y, _ = rows.examples
    return (x, y) if rows.order is None else (x[rows.order], y[rows.order])


def _are_enough(ids: Sources) -> bool:
    return do_repeat(ids) and len(np.unique(ids)) >= MIN_IDS[Naming.PERSON]


def _has_all_classes(labels: Array, later: Mask) -> bool:
    """Return whether each class has about its share of the later examples, unless it is too rare to expect that."""
    classes = np.unique(labels, return_inverse=True)[1]
    counts = np.bincount(classes)
    tested = np.bincount(classes, later)
    expected = counts * later.mean()
    is_fair = (MAX_IMBALANCE * tested >= expected) & (tested <= MAX_IMBALANCE * expected) & (tested < counts)
    return bool((is_fair | ((expected < MAX_IMBALANCE) & (tested < counts))).all())
