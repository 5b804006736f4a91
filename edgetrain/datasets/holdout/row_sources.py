"""Give the rows of tables and arrays their sources, before they are divided (ADR 61).

The sources are the first of these that the data have: ids (`ids.py`), clients that each have one label, or stretches of
ordered rows that resemble their neighbours. The last stretches are tested, unless these would lack a class.
A regression gets only ids: its standard errors depend on the sources, and must not depend on the order of the rows.

Clients are examined in *batches*. If the first batch has sources, all clients get that kind. Otherwise each later batch
decides for itself, so that no source is on both sides. With `is_apart`, each client decides alone.
"""

from collections import Counter, deque
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import compress
from typing import Any, Final, Literal

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.option_words import option
from edgetrain.datasets.client_parts import Examples, join_parts, make_parts, take_rows
from edgetrain.datasets.holdout.id_names import Naming
from edgetrain.datasets.holdout.ids import MIN_IDS, do_repeat
from edgetrain.datasets.holdout.neighbours import are_clients_sources, are_ordered_together, read_labels
from edgetrain.datasets.holdout.row_stretches import cut_stretches, mark_last_stretches, name_by_first_rows
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.sources import NO_SOURCES, STRETCHES, Sources, name_sources, note_sources
from edgetrain.datasets.holdout.stretches import TESTED_STRETCHES
from edgetrain.datasets.holdout.timelines import Timeline, find_timeline
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut
from edgetrain.datasets.sources import ClientPart
from edgetrain.tasks.base import Task, has_regression
from edgetrain.tasks.example_identity import Mask, hash_rows

#: A batch has this many clients, or fewer if their inputs have this many bytes.
MAX_CLIENTS: Final = 100
MAX_BYTES: Final = 2**25
#: The data are ordered if more than this share of the examples belong to clients whose rows are.
ENOUGH: Final = 0.25
#: Clients with up to this many rows may be too small to show their order alone.
MAX_SMALL: Final = 64
#: A run of one label is cut if it has more than this share of its class, which could otherwise not have both sides.
#: For numbers, it is this share of a client's rows.
MAX_RUN: Final = 0.4
#: With fewer later stretches there is hardly an interval, so the test set is drawn from all.
MIN_STRETCHES: Final = 3
#: The default test set grows up to this share, if it needs that to have every class.
MAX_SHARE: Final = 0.3
TRIED_SHARES: Final = 5
#: Later rows have a class if its share of them is within this factor of its share of all rows.
MAX_IMBALANCE: Final = 3
#: The fields of `ClientRows` that have an entry for each row.
BESIDE_ROWS: Final = ("times", "persons", "files", "sources", "later", "lines", "group_cells")


@dataclass(frozen=True)
class ClientRows:
    """Some or all of a client's examples. `where` names their place in messages.

    Attributes:
        times: each row's time, if a table has a clock that does not restart.
        order: the rows from the oldest to the latest, if that is not their order.
        sources: each row's source. A reader gives only ids.
        later: which rows are the last stretches, if these are tested.
        lines: each row's line in its file, for an owner.
        group_cells: each row's value in the column by which an evaluation groups them.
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
    lines: Array | None = None
    group_cells: Array | None = None
    has_keys: bool = False

    def select(self, rows: Array) -> "ClientRows":
        """Return some of the rows, or all in another order."""
        x, y, weights = self.examples
        beside: dict[str, Any] = {name: take_rows(getattr(self, name), rows) for name in BESIDE_ROWS}
        return replace(self, examples=(x.take(rows, 0), y[rows], take_rows(weights, rows)), order=None, **beside)

    def split(self, task: Task, hold_out: HoldOut, sides: Sides) -> Iterator[ClientPart]:
        """Yield the training and the test part."""
        beside = self.persons, self.files, self.sources, self.later, self.lines, self.group_cells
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
    """What the sources are. `totals` counts the examples by class, and `share` is that of the later ones."""

    kind: Literal["rows", "ids", "clients", "later", "stretches"]
    totals: Counter[float] | None = None
    share: float = 0
    clients: int = 1


class RowSources:
    """Finds the sources during one reading of the data."""

    def __init__(self, hold_out: HoldOut, task: Task | None = None) -> None:
        self._hold_out = hold_out
        self._takes_only_ids = task is not None and has_regression(task)
        #: What the reader calls the ids that it gives its rows.
        self.column = ""
        #: Whether they are known to be ids. If only a name speaks for that, they also have to repeat.
        self.is_certain = hold_out.sources is not None
        self._kinds = Counter[str]()
        self._keys = [np.empty(0, np.int64)]
        # The timeline and the stretches of each client that has decided, until its turn comes.
        self._cuts: dict[str, tuple[Timeline, Array]] = {}

    def mark(self, clients: Iterable[ClientRows]) -> Iterator[ClientRows]:
        """Yield each client's rows with their `sources`. Those that have some already keep them as their ids."""
        rest = iter(clients)
        is_apart = isinstance(self._hold_out, ImportHoldOut) and self._hold_out.is_apart
        common = None
        has_keys = None
        while batch := _take_batch(rest):
            count = max(len(batch), self._hold_out.clients)
            if is_apart:
                plans = [self._decide([rows], 1) for rows in batch]
            else:
                plans = [common or self._decide(batch, count)] * len(batch)
            if has_keys is None:
                has_keys = any(plan.kind != "rows" for plan in plans)
                common = plans[0] if has_keys else None
            for plan in plans:
                marked = self._apply(plan, batch.popleft())
                if marked.sources is not None:
                    self._kinds[plan.kind] += len(marked.sources)
                    # With counts, NumPy sorts the keys, which is ten times as fast as its hashing.
                    self._keys.append(np.unique(marked.sources, return_counts=True)[0])
                yield replace(marked, has_keys=has_keys)

    @property
    def has_ids(self) -> bool:
        """Whether the rows so far have ids as their sources."""
        return "ids" in self._kinds

    @property
    def id_column(self) -> str | None:
        """The name of these ids."""
        return self.column if self.has_ids else None

    @property
    def tests_latest(self) -> bool:
        """Whether the last stretches are tested."""
        return "later" in self._kinds

    def describe(self) -> list[str]:
        """Return the line that says which sources were found, if any were."""
        if not self._kinds:
            return []
        kind = self._kinds.most_common(1)[0][0]
        what = {
            "ids": f"Rows with the same {self.column} stay together",
            "clients": "The label hardly changes within a client, so each client's examples stay together",
            "later": "Neighbouring examples resemble each other, so the last stretches of them are tested",
            "stretches": "Neighbouring examples resemble each other, so stretches of them stay together",
        }[kind]
        called = {"ids": f"values of {self.column}", "clients": "clients"}.get(kind, STRETCHES)
        count = len(np.unique(np.concatenate(self._keys)))
        return [note_sources(f"{what}: {count:,} sources", called, option("sources", NO_SOURCES))]

    def _decide(self, clients: Sequence[ClientRows], count: int) -> _Plan:
        """Return the plan for `count` clients, of which these are some."""
        hold_out = self._hold_out
        ids = next((rows.sources for rows in clients if rows.sources is not None), None)
        if ids is not None and (self.is_certain or _are_enough(ids)):
            return _Plan("ids")
        if hold_out.sources == NO_SOURCES or self._takes_only_ids:
            return _Plan("rows")
        clients = [rows for rows in clients if len(rows.examples[1]) > 1]
        timelines = [_find_timeline(rows) for rows in clients]
        # Meters of very different sizes have nearly constant labels, too, but a model is for their later days.
        has_series = any(
            timeline.is_ordered and rows.times is not None and (rows.examples[1] != rows.examples[1][0]).any()
            for rows, timeline in zip(clients, timelines, strict=True)
        )
        may_test_clients = hold_out.share and not (hold_out.last or has_series)
        if may_test_clients and are_clients_sources([rows.examples[:2] for rows in clients]):
            return _Plan("clients")
        sizes = np.array([len(rows.examples[1]) for rows in clients])
        is_ordered = np.array([timeline.is_ordered for timeline in timelines], np.bool_)
        is_small = sizes <= MAX_SMALL
        is_ordered |= is_small & are_ordered_together([rows.examples[:2] for rows in compress(clients, is_small)])
        if sizes[is_ordered].sum() <= ENOUGH * sizes.sum():
            return _Plan("rows")
        labels = [_take_first_label(rows.examples[1]) for rows in clients]
        share = hold_out.share
        if share and isinstance(hold_out, ImportHoldOut):
            share = hold_out.choose_share(int(sizes.mean() * count))
        plan = _Plan("later" if share else "stretches", _count_classes(np.concatenate(labels)), share, count)
        cuts = [(one, self._cut(plan, rows, one)) for rows, one in zip(clients, timelines, strict=True)]
        self._cuts |= {rows.client: cut for rows, cut in zip(clients, cuts, strict=True)}
        return plan if hold_out.last or not share else self._choose_later(plan, cuts, labels)

    def _choose_later(self, plan: _Plan, cuts: Sequence[tuple[Timeline, Array]], labels: Sequence[Array]) -> _Plan:
        """Return the plan with the smallest share whose last stretches make a fair test, or one that draws them."""
        is_default = isinstance(self._hold_out, ImportHoldOut) and self._hold_out.is_default
        for share in np.linspace(plan.share, MAX_SHARE, TRIED_SHARES).tolist() if is_default else [plan.share]:
            masks = []
            stretches = 0
            for (timeline, starts), own in zip(cuts, labels, strict=True):
                is_later = mark_last_stretches(starts, len(own), share)
                stretches += int(is_later[starts].sum())
                masks.append(timeline.restore(is_later))
            later = np.concatenate(masks)
            is_large = later.mean() >= plan.share / 2 and stretches * plan.clients >= MIN_STRETCHES * len(cuts)
            if is_large and (plan.totals is None or _has_all_classes(np.concatenate(labels), later)):
                return replace(plan, share=share)
        return replace(plan, kind="stretches")

    def _cut(self, plan: _Plan, rows: ClientRows, timeline: Timeline) -> Array:
        """Return the starts of a client's stretches, in the order of time."""
        x, y = map(timeline.take, rows.examples[:2])
        labels, ranks = np.unique(_take_first_label(y), return_inverse=True)
        max_runs = np.full(len(y), MAX_RUN * len(y))
        if plan.totals is not None:
            totals = np.array([plan.totals[one] for one in labels.tolist()]) * len(y) / len(rows.examples[1])
            of_classes = MAX_RUN * np.maximum(totals, np.bincount(ranks))[ranks]
            # The user wants the last rows of every client, even of one that has a single run.
            max_runs = np.minimum(max_runs, of_classes) if self._hold_out.last else of_classes
        tested = (plan.share or HoldOut.share) * len(y)
        max_length = int(tested * min(1, plan.clients / TESTED_STRETCHES))
        starts = cut_stretches(x, ranks, max_runs, max_length, are_classes=plan.totals is not None)
        return starts if timeline.ticks is None else np.asarray(timeline.ticks[starts])

    def _apply(self, plan: _Plan, rows: ClientRows) -> ClientRows:
        x, y, _ = rows.examples
        if plan.kind == "ids":
            return rows if rows.sources is not None else replace(rows, sources=hash_rows(x).view(np.int64))
        if plan.kind == "rows":
            return replace(rows, sources=None)
        if plan.kind == "clients" or len(y) < 2:
            return replace(rows, sources=np.repeat(name_sources([rows.client]), len(y)))
        if (cut := self._cuts.pop(rows.client, None)) is None:
            timeline = _find_timeline(rows)
            cut = timeline, self._cut(plan, rows, timeline)
        timeline, starts = cut
        firsts = starts if timeline.order is None else timeline.order[starts]
        sources = np.repeat(name_by_first_rows(x[firsts]), np.diff(starts, append=len(y)))
        later = None
        if plan.kind == "later":
            later = timeline.restore(mark_last_stretches(starts, len(y), plan.share))
        return replace(rows, sources=timeline.restore(sources), later=later)


def find_test_sources(x: Array, y: Array, sources: str | None) -> Sources | None:
    """Return the stretches of a test set that the user has given, if it is ordered. `sources` is the user's option."""
    (rows,) = RowSources(HoldOut(0, sources=sources)).mark([ClientRows("", "", (x, y, None))])
    return rows.sources


def _take_batch(clients: Iterator[ClientRows]) -> deque[ClientRows]:
    batch = deque[ClientRows]()
    size = 0
    while size < MAX_BYTES and len(batch) < MAX_CLIENTS and (rows := next(clients, None)) is not None:
        batch.append(rows)
        size += rows.examples[0].nbytes
    return batch


def _find_timeline(rows: ClientRows) -> Timeline:
    return find_timeline(*rows.examples[:2], rows.times, rows.order)


def _take_first_label(y: Array) -> Array:
    return y.reshape(len(y), -1)[:, 0]


def _count_classes(labels: Array) -> Counter[float] | None:
    """Return the number of examples of each class, or None if the labels are numbers."""
    if not read_labels(labels)[1]:
        return None
    classes, counts = np.unique(labels, return_counts=True)
    return Counter(dict(zip(classes.tolist(), counts.tolist(), strict=True)))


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
