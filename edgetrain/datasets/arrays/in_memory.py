"""Two sources of examples: arrays that are in memory, and any source with a common test set added.

`ArraySource` serves data that a user passes in Python. `WithTestSet` adds a test set that belongs to no client, such as
that of `--public-test`.

A *source* (`ClientSource`) yields *parts*, each with one client's training or test examples, and an import stores them.
`HoldOut` has the settings of the test set, such as its `share`. An example's *side* is whether it trains or tests; it
keeps the side that it had in earlier imports (`earlier_sides`). `notes` report what was skipped or renamed.
"""

import hashlib
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict, replace
from typing import Any, ClassVar

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.client_parts import take_rows
from edgetrain.datasets.holdout.row_sources import ClientRows, RowSources, find_test_sources
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.sources import STRETCHES, Sources, replace_source_kind
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.owners import client_ids
from edgetrain.datasets.sources import NO_CLIENT, ClientPart, ClientSource, checked_examples
from edgetrain.errors import DataFileInvalid
from edgetrain.tasks.base import Task
from edgetrain.tasks.examples import checked_weights

#: The inputs `x`, the labels `y`, and perhaps a third array with the examples' weights.
Arrays = tuple[npt.NDArray[Any], ...]


class ArraySource(ClientSource):
    """Each client's `x` [n, ...] and `y` [n, ...], by the client's name.

    `columns` name an example's numbers, if they came from a table.
    """

    kind: ClassVar[str] = "arrays"
    #: If Edgetrain has divided the examples among made-up clients, the original position of each client's. The caller
    #: sets this.
    positions: Mapping[str, npt.NDArray[np.int64]] | None = None

    def __init__(
        self, task: Task, clients: Mapping[str, Arrays], hold_out: HoldOut, columns: tuple[str, ...] = ()
    ) -> None:
        # A client's id is its name in a form that is valid in keys. `_clients` is sorted by id, and lacks the empty
        # ones.
        ids = client_ids(clients)
        self._names = [*clients]
        empty = self._empty = [name for name, (x, y, *_) in clients.items() if x.shape[:1] == y.shape[:1] == (0,)]
        # `weights` is a list that is empty, or has the one array.
        self.weighted = any(weights for _, _, *weights in clients.values())
        self._task = task
        self._hold_out = replace(hold_out, clients=len(clients))
        self.columns = columns
        self._clients = {ids[name]: clients[name] for name in sorted(clients, key=ids.__getitem__) if name not in empty}

    def list_labels(self) -> list[npt.NDArray[Any]]:
        """Return each client's `y`, as it was given."""
        return [y for _, y, *_ in self._clients.values()]

    def description(self) -> Mapping[str, Any]:
        """Return the hash of all clients' examples, and how test examples are chosen."""
        total = hashlib.sha256(repr(self.columns).encode())
        for client, arrays in self._clients.items():
            total.update(f"{client} {hash_arrays(arrays)}\n".encode())
        return {"kind": self.kind, "sha256": total.hexdigest(), "hold_out": asdict(self._hold_out)}

    def __len__(self) -> int:
        """Return the number of parts: a training part for each client, and a test part if a share is held out."""
        return len(self._clients) * (2 if self._hold_out.share else 1)

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield each client's parts, in the order of their ids. The notes are complete afterwards."""
        client_ids(self._names, remarks := Remarks())  # only for its remarks about renamed clients
        for name in self._empty:
            remarks.name("Skipped, because they have no examples", name)
        sides = Sides(self.earlier_sides)
        # If Edgetrain has made up the clients, an example's set must not depend on that division.
        sides.pooled = None if self.has_owners else sum(len(y) for _, y, *_ in self._clients.values())
        hold_out = self._hold_out if self.positions is None else replace(self._hold_out, clients=1)
        sources = RowSources(hold_out, self._task)
        clients = map(self._list_rows, self._clients)
        marked = sources.mark(clients) if self.positions is None else _mark_pooled([*clients], self.positions, sources)
        for rows in marked:
            # The division reads the labels itself, and would take the number of a class for a name such as `1`.
            x, _, weights = rows.examples
            given = replace(rows, examples=(x, self._clients[rows.client][1], weights))
            yield from given.split(self._task, self._hold_out, sides)
        self.notes = [*remarks.sentences(), *sources.describe(), *sides.describe_copies()]

    def _list_rows(self, client: str) -> ClientRows:
        x, y, *weights = self._clients[client]
        if self.weighted and not weights:
            raise DataFileInvalid(
                f"client {client} has no weights: expected (x, y, sample_weight) for all clients, or for none"
            )
        where = f"client {client}"
        return ClientRows(client, where, (*checked_examples(self._task, where, x, y), weights[0] if weights else None))


def _mark_pooled(
    clients: list[ClientRows], positions: Mapping[str, npt.NDArray[np.int64]], sources: RowSources
) -> Iterator[ClientRows]:
    """Yield made-up clients with the sources that their examples have in the original order."""
    order = np.argsort(np.concatenate([positions[rows.client] for rows in clients]))
    x, y = (np.concatenate([rows.examples[at] for rows in clients])[order] for at in (0, 1))
    (whole,) = sources.mark([ClientRows(NO_CLIENT, "", (x, y, None))])
    for rows in clients:
        own = positions[rows.client]
        yield replace(
            rows, sources=take_rows(whole.sources, own), later=take_rows(whole.later, own), has_keys=whole.has_keys
        )


class WithTestSet(ClientSource):
    """Another source with a common test set, on which each round's model is measured instead of the clients' own.

    `sources` is the user's option of that name. `read_ids` returns the test set's ids, once the clients were read.
    """

    has_common_test: ClassVar[bool] = True

    def __init__(
        self,
        task: Task,
        source: ClientSource,
        test: Arrays,
        sources: str | None = None,
        read_ids: Callable[[], Sources | None] = lambda: None,
    ) -> None:
        self._source = source
        self._test = checked_examples(task, "the test set", *test[:2])
        self._weights = [checked_weights(task, "the test set", one, len(test[1])) for one in test[2:]]
        self._sources = sources
        self._read_ids = read_ids
        self.kind = source.kind  # type: ignore[misc]
        self.weighted = source.weighted

    def description(self) -> Mapping[str, Any]:
        """Return the other source's description, with the hash of the test set."""
        # Callers set what is known of earlier imports on this wrapper, so it is passed on, here and in `__iter__`.
        self._source.earlier_columns = self.earlier_columns
        return {**self._source.description(), "test_sha256": hash_arrays((*self._test, *self._weights))}

    def __len__(self) -> int:
        """Return the number of the other source's parts, and one for the test set."""
        return len(self._source) + 1

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the other source's parts, and then the test set as a part that belongs to no client."""
        self._source.earlier_sides = self.earlier_sides
        yield from self._source
        self.notes = self._source.notes
        self.columns = self._source.columns
        ids = self._read_ids()
        sources = ids
        if ids is None:
            sources = find_test_sources(*self._test, self._sources)
            self.notes = replace_source_kind(self.notes, STRETCHES)
        yield ClientPart(NO_CLIENT, True, *self._test, sample_weight=next(iter(self._weights), None), sources=sources)


def hash_arrays(arrays: Arrays) -> str:
    """Return the SHA-256 of arrays with their shapes and types, in hex."""
    total = hashlib.sha256()
    for array in arrays:
        total.update(f"{array.dtype.str}{array.shape}".encode())
        total.update(np.ascontiguousarray(array).reshape(-1).view(np.uint8).data)
    return total.hexdigest()
