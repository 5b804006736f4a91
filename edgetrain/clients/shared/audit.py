"""The audit log of a site or a device, which is also its privacy ledger.

Records are numbered and written once. Each has the hash of the one before it, so a change or a gap shows. Each also has
the totals of what was spent. If two processes charge at the same time, only one can write the next number: the other
reads the new totals, and checks the budget again.

The totals (`Spent`) count the day's pieces of work and the privacy cost of all that has left so far. To *charge* is to
add a new piece of work to them, which the owner's limits may refuse.
"""

import hashlib
import time
from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime
from itertools import takewhile

from edgetrain.clients.shared import layout
from edgetrain.contracts import AuditRecord, Spent
from edgetrain.errors import DataInvalid, WorkRefused
from edgetrain.storage.base import ObjectStore, read_digested


class AuditLog:
    """The write-once records in a site's bucket or folder. It remembers the newest one that it has seen."""

    def __init__(self, store: ObjectStore, clock: Callable[[], float] = time.time) -> None:
        self._store = store
        self._clock = clock
        self._newest: tuple[AuditRecord, str] | None = None

    def today(self) -> str:
        """Return the date in UTC."""
        # These are the characters of YYYY-MM-DD.
        return self._now()[:10]

    def spent(self) -> Spent:
        """Return the totals of the newest record."""
        # `_newest` is a record and its SHA-256. It is read again only if another process has written the next one.
        if self._newest is None or self._store.find(layout.record(self._newest[0].number + 1)) is not None:
            self._newest = next(self._read(), None)
        return Spent() if self._newest is None else self._newest[0].spent

    def append(self, record: AuditRecord, charge: Callable[[Spent], Spent] | None = None) -> AuditRecord:
        """Store a record after the newest one, and return it with its number and totals.

        `charge` gets the totals before the record, and returns those after it or raises `WorkRefused`. It may be called
        more than once: to save a request, the remembered record is first assumed to be the newest.
        """
        # `is_current` means that `_newest` has been read during this call, and is not only remembered from an earlier
        # one.
        is_current = self._newest is None
        if is_current:
            self.spent()  # called to load `_newest`
        while True:
            number = 0
            digest = None
            spent = Spent()
            if self._newest is not None:
                newest, digest = self._newest
                number = newest.number
                spent = newest.spent
            try:
                spent = spent if charge is None else charge(spent)
            except WorkRefused:
                if is_current:  # otherwise the totals may be out of date, and are read again
                    raise
            else:
                placed = {"number": number + 1, "previous": digest, "at": self._now()}
                fresh = record.model_copy(update={**placed, "spent": spent, "checksum": spent.checksum})
                body = fresh.model_dump_json().encode()
                if self._store.put_once(layout.record(fresh.number), body, content_type="application/json").created:
                    self._newest = fresh, hashlib.sha256(body).hexdigest()
                    return fresh
            self._newest = next(self._read(), None)
            is_current = True

    def records(self) -> Iterator[AuditRecord]:
        """Yield the records, newest first.

        Raises:
            DataInvalid: one was changed or deleted.
        """
        return self._follow_chain(None)

    def read_after(self, number: int) -> list[AuditRecord]:
        """Return the records after the one with this number, oldest first, without listing the log.

        Raises as `records` does.
        """
        newest = number
        while self._store.find(layout.record(newest + 1)) is not None:
            newest += 1
        if newest == number:
            return []
        # These keys are looked up lazily, from the newest down, until `takewhile` stops. That is one record further
        # than the result, so the oldest returned record's link is checked too. A missing record is skipped, and so
        # breaks the chain.
        keys = filter(self._store.find, map(layout.record, range(newest, 0, -1)))
        return [*takewhile(lambda record: record.number > number, self._follow_chain(keys))][::-1]

    def _follow_chain(self, keys: Iterable[str] | None) -> Iterator[AuditRecord]:
        """Yield the records at `keys`, or all of them, newest first. Each must match the hash in its successor."""
        later: AuditRecord | None = None
        for record, digest in self._read(keys):
            if later is not None and (later.previous, later.number) != (digest, record.number + 1):
                raise _make_chain_error(later)
            yield (later := record)
        # The oldest record that exists names a predecessor, so the beginning of the log was deleted.
        if later is not None and later.previous is not None:
            raise _make_chain_error(later)

    def _read(self, keys: Iterable[str] | None = None) -> Iterator[tuple[AuditRecord, str]]:
        # The keys count down (`layout.record`), so a listing in their order begins with the newest record.
        for key in self._store.keys(layout.AUDIT) if keys is None else keys:
            if key.endswith(".json"):  # in a folder, a record has another name until it is complete
                record, digest = read_digested(self._store, key, AuditRecord)
                # The checksum protects the totals of the newest record, which has no successor with its hash. A record
                # may have none, as when no privacy cost has been charged yet.
                if record.checksum not in (None, record.spent.checksum):
                    raise DataInvalid(f"record {record.number} of the audit log was changed: restore {key}")
                yield record, digest

    def _now(self) -> str:
        return datetime.fromtimestamp(self._clock(), UTC).isoformat(timespec="seconds")


def _make_chain_error(later: AuditRecord) -> DataInvalid:
    return DataInvalid(
        f"record {later.number - 1} of the audit log was changed or deleted: restore {layout.record(later.number - 1)}"
    )
