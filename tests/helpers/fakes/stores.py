"""An in-memory object store and state table, with the semantics on which the steps depend."""

import hashlib
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, fields, replace
from typing import Any

from edgetrain.common.pieces import Body
from edgetrain.contracts import CheckIn, OpenRound, Poller, TicketRow
from edgetrain.contracts.schedules import Appointment
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.federated.headers import MemorySource
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.fleet.tickets import Opened
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.server.state.state_table import DynamoStateTable
from edgetrain.storage.base import NO_VERSION, ListedObject, StoredObject, StoredVersion, Written


@dataclass
class MemoryStore:
    """A versioned bucket. `objects[key]` has all versions, the oldest first.
    Keys in `without_checksum` have no SHA-256.
    """

    objects: dict[str, list[bytes]] = field(default_factory=dict)
    without_checksum: set[str] = field(default_factory=set)
    content_types: dict[str, str] = field(default_factory=dict)
    ahead: int = 3
    #: Times of keys; those of all others are 0.
    stored_at: dict[str, float] = field(default_factory=dict)

    def __len__(self) -> int:
        return len(self.objects)

    def __contains__(self, key: str) -> bool:
        return key in self.objects

    def get(self, key: str, *, version_id: str | None = None) -> bytes:
        if self.find(key, version_id=version_id) is None:
            raise ObjectNotFound(f"{key} does not exist")
        versions = self.objects[key]
        return versions[-1] if version_id is None else versions[int(version_id)]

    def pieces(self, key: str) -> Iterator[bytes]:
        yield self.get(key)

    def find(self, key: str, *, version_id: str | None = None) -> StoredObject | None:
        versions = self.objects.get(key, [])
        number = len(versions) - 1 if version_id is None else int(version_id)
        if not 0 <= number < len(versions):
            return None
        stored = _stored(key, number, versions[number])
        return replace(stored, sha256="") if key in self.without_checksum else stored

    def open(self, key: str, *, version_id: str, size: int) -> MemorySource:
        body = self.get(key, version_id=None if version_id == NO_VERSION else version_id)
        assert len(body) == size
        return MemorySource(body)

    def put_once(self, key: str, body: Body, *, content_type: str = "") -> Written:
        standing = self.find(key)
        if standing is not None:
            return Written(standing, created=False)
        return Written(self.put(key, bytes(body), content_type=content_type), created=True)

    def put(self, key: str, body: bytes, *, content_type: str = "") -> StoredObject:
        self.content_types[key] = content_type
        self.objects.setdefault(key, []).append(bytes(body))
        return _stored(key, len(self.objects[key]) - 1, body)

    def writer(self, key: str) -> "MemoryWriter":
        return MemoryWriter(self, key)

    def keys(self, prefix: str) -> Iterator[str]:
        return (key for key in sorted(self.objects) if key.startswith(prefix))

    def listing(self, prefix: str) -> Iterator[ListedObject]:
        found = filter(None, map(self.find, self.keys(prefix)))
        return (ListedObject(stored.key, stored.version_id, stored.size) for stored in found)

    def versions(self, prefix: str) -> Iterator[StoredVersion]:
        for key in self.keys(prefix):
            count = len(self.objects[key])
            yield from (
                StoredVersion(key, str(n), self.stored_at.get(key, 0.0), n == count - 1, len(body))
                for n, body in enumerate(self.objects[key])
            )

    def delete(self, versions: Sequence[StoredVersion]) -> None:
        """Later versions of a key get the ids of deleted ones."""
        for version in sorted(versions, key=lambda version: -int(version.version_id)):
            del self.objects[version.key][int(version.version_id)]
            if not self.objects[version.key]:
                del self.objects[version.key]


class Failing(MemoryStore):
    """Is interrupted before its change with the number `left`."""

    left = -1

    def _change(self):
        self.left -= 1
        if self.left == -1:
            raise KeyboardInterrupt

    def put(self, *given, **more):
        self._change()
        return super().put(*given, **more)

    def delete(self, versions):
        for version in reversed(versions):
            self._change()
            super().delete([version])


@dataclass
class MemoryWriter:
    store: MemoryStore
    key: str
    body: bytearray = field(default_factory=bytearray)

    def write(self, piece: bytes | bytearray | memoryview) -> None:
        self.body += memoryview(piece).cast("B")

    def restart(self) -> None:
        self.body.clear()

    def finish(self) -> Written:
        written = self.store.put_once(self.key, bytes(self.body))
        if written.stored.sha256 != hashlib.sha256(self.body).hexdigest():
            raise DataInvalid(f"{self.key} holds other bytes")
        return written

    def abort(self) -> None:
        self.body.clear()


@dataclass
class MemoryPollers:
    """An in-memory `Pollers`, which counts the rows that are `read`."""

    rows: list[Poller] = field(default_factory=list)
    read: int = 0
    appointments: list[Appointment] = field(default_factory=list)

    def list_appointments(self) -> list[Appointment]:
        return list(self.appointments)

    def add(self, row: Poller) -> None:
        self.rows.append(row)

    def current(self, now: float) -> list[Poller]:
        current = [row for row in self.rows if row.until >= int(now)]
        self.read += len(current)
        return current


@dataclass
class MemoryTickets:
    """An in-memory `TicketStore` for one run at a time."""

    check_ins: dict[tuple[str, str], CheckIn] = field(default_factory=dict)
    open_rounds: dict[tuple[str, str], Opened] = field(default_factory=dict)
    rows: dict[tuple[str, int], dict[str, TicketRow]] = field(default_factory=dict)
    pollers: MemoryPollers = field(default_factory=MemoryPollers)

    def check_in(self, task: str, client: str, change: Callable[[CheckIn | None], CheckIn]) -> CheckIn:
        self.check_ins[task, client] = change(self.checked_in(task, client))
        return self.check_ins[task, client]

    def checked_in(self, task: str, client: str) -> CheckIn | None:
        return self.check_ins.get((task, client))

    def all_checked_in(self, task: str) -> Iterator[CheckIn]:
        return (row for (of, _), row in self.check_ins.items() if of == task)

    def some_checked_in(self, task: str, clients: Iterable[str]) -> list[CheckIn]:
        return [row for client in clients if (row := self.checked_in(task, client)) is not None]

    def openings(self, task: str) -> tuple[Opened, ...]:
        return tuple(opened for (of, _), opened in self.open_rounds.items() if of == task)

    def open(self, row: OpenRound) -> Opened:
        standing = self.opened(row.task, row.run_id)
        opened = Opened(row, 0, 0, closed=False)
        if standing is not None and standing.round.round == row.round:
            same = row.model_copy(update={"secret": standing.round.secret})
            opened = replace(standing, round=same, closed=False)
        self.open_rounds[row.task, row.run_id] = opened
        return opened

    def opened(self, task: str, run_id: str) -> Opened | None:
        return self.open_rounds.get((task, run_id))

    def close(self, task: str, run_id: str, round_number: int) -> None:
        standing = self.open_rounds.get((task, run_id))
        if standing is not None and standing.round.round == round_number:
            self.open_rounds[task, run_id] = replace(standing, closed=True)

    def tickets(self, run_id: str, round_number: int) -> list[TicketRow]:
        return sorted(self.rows.get((run_id, round_number), {}).values(), key=lambda row: row.client)


#: Keys that belong to one client, in any bucket.
OWNED = re.compile(r"/(?:clients|client-tests|updates)/(?P<client>[^/]+)\.safetensors$|^client-state/(?P<state>[^/]+)/")


@dataclass
class MemorySessions:
    """`ClientSessions` for shared stores. A session fails if it accesses another client's data."""

    stores: RoundStores
    #: Clients whose sessions cannot be created.
    refused: dict[str, Exception] = field(default_factory=dict)
    asked: list[tuple[str, str]] = field(default_factory=list)

    def open_stores(self, run_id: str, client: str) -> RoundStores:
        self.asked.append((run_id, client))
        if client in self.refused:
            raise self.refused[client]
        names = [field.name for field in fields(self.stores) if field.init]
        return RoundStores(**{name: _Fenced(getattr(self.stores, name), run_id, client) for name in names})


@dataclass
class _Fenced:
    """A store or state table that rejects access to other clients or other runs."""

    store: Any
    run_id: str
    client: str

    def __getattr__(self, name: str) -> Any:
        method = getattr(self.store, name)
        if not callable(method):
            return method

        def call(*given: Any, **options: Any) -> Any:
            if isinstance(self.store, MemoryStateTable | DynamoStateTable):
                self._check_row(*given)
            elif name == "delete":
                for version in given[0]:
                    self._check_key(version.key)
            else:
                self._check_key(*given)
            return method(*given, **options)

        return call

    def _check_key(self, key: str, *_: Any) -> None:
        owned = OWNED.search(key)
        if owned and (owned["client"] or owned["state"]) != self.client:
            raise PermissionError(f"{self.client} may not touch {key}")
        if key.startswith("runs/") and not key.startswith(f"runs/{self.run_id}/"):
            raise PermissionError(f"{self.client} of {self.run_id} may not touch {key}")

    def _check_row(self, first: Any, *rest: Any) -> None:
        row = (first, *rest[1:2]) if rest else (first.run_id, first.client)
        if row != (self.run_id, self.client):
            raise PermissionError(f"{self.client} of {self.run_id} may not touch a row of {row}")


def memory_stores() -> RoundStores:
    return RoundStores(
        data=MemoryStore(),
        runs=MemoryStore(),
        models=MemoryStore(),
        state_table=MemoryStateTable(),
        tickets=MemoryTickets(),
    )


def _stored(key: str, version: int, body: bytes) -> StoredObject:
    return StoredObject(key, str(version), _compute_sha256(bytes(body)), len(body))


#: Python's hash of a body -> its SHA-256. Keeping the bodies themselves would spoil the tests of memory.
_CHECKSUMS: dict[int, str] = {}


def _compute_sha256(body: bytes) -> str:
    """Return a checksum, which every read of an object asks for again."""
    if hash(body) not in _CHECKSUMS:
        _CHECKSUMS[hash(body)] = hashlib.sha256(body).hexdigest()
    return _CHECKSUMS[hash(body)]
