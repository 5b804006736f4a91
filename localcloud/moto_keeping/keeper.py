"""Save moto's back ends across restarts.

moto is the library that imitates most AWS services here, in memory. A *back end* is its state of one service in one
region, with a name such as `lambda/us-east-1`, and its objects are *records*. In the `Store`, the cloud's database on
disk, each back end is one row (`BACKEND`), and numerous records such as users have their own (`PART`). `KeptBackend`
finds the rows that differ, and returns each as a `Change`, a function that writes it. Large values, or *bodies*, are
stored as files. The *front* is the cloud's entry for all HTTP requests.

During a deployment, only KMS keys and user pools are written immediately.
Other services are written in one transaction with the stack, so that the store is always consistent.

The front calls `keep` after each request that may have changed a service. If another version of moto wrote the rows,
its records may have other fields. Then only keys and user pools (`DATA`) are read, because they cannot be recreated,
and the stacks create everything else again.
"""

import logging
import threading
from collections.abc import Iterable, Iterator, Set
from contextlib import contextmanager
from importlib.metadata import version
from typing import Any, Final

from localcloud.durable import Row, Store
from localcloud.durable.records import NotKept
from localcloud.errors import StoreUnreadable
from localcloud.migrations import read_first_format
from localcloud.moto_keeping.backends import aws_policies, backend_of, backends, reset, service_of
from localcloud.moto_keeping.bodies import Bodies
from localcloud.moto_keeping.kept_backend import BACKEND, PART, Change, KeptBackend
from localcloud.moto_keeping.reading import Reading
from localcloud.moto_keeping.tables import DATA, NOT_KEPT, SERVICES, may_change
from localcloud.place import REGION
from localcloud.s3.blobs import BlobStore
from localcloud.wsgi import Request

logger = logging.getLogger(__name__)

#: The row with the versions that wrote the other rows: moto's,
#: and the version of this project's own types in moto's records. Increment `OURS` when one of these types changes.
WRITTEN_BY: Final = "written by"
OURS: Final = 1
WRITER: Final = f"moto {version('moto')}, localcloud {OURS}"


class MotoKeeper:
    """Saves and restores moto's back ends. Thread-safe."""

    def __init__(self, store: Store, blobs: BlobStore) -> None:
        """`store` has the rows, and `blobs` the code of functions and other large bodies."""
        self._store = store
        self._bodies = Bodies(blobs)
        self._lock = threading.RLock()
        # The tracker of each back end, by its name.
        self._kept: dict[str, KeptBackend] = {}
        #: By `id`: names of records that rows can refer to, because they have their own row or are AWS's.
        self._names: dict[int, Any] = {}
        # Back ends that could not be serialised, so that the warning is logged once for each.
        self._missed: set[str] = set()
        #: True during a deployment, and until the stacks are restored.
        self._is_deploying = True
        #: Services (by moto's names) that were restored completely.
        self.restored: frozenset[str] = frozenset()
        #: Restored records, for stacks to look up.
        self._records: list[Any] = []

    # --- writing

    @staticmethod
    def is_changed_by(service: str, request: Request) -> bool:
        """Return whether a request may change a row.

        `service` is the name in the request's AWS signature. Call this before the body is read.
        """
        return may_change(service, request)

    def keep(self, service: str) -> None:
        """Save a request's changes to a service, in the thread that answered it. Return once they are on disk."""
        with self._lock:
            if self._is_deploying and service not in DATA:
                return
            # `SERVICES` translates the few names that differ between signatures and moto.
            self._apply(self._changes(frozenset({SERVICES.get(service, service)})))
            self._settle()

    def begin_deployment(self) -> None:
        """Stop saving after each request, except for `DATA`. `end_deployment` then saves everything with the stacks."""
        with self._lock:
            self._is_deploying = True

    @contextmanager
    def end_deployment(self) -> Iterator[None]:
        """Save all services and the rows that the block writes in one transaction."""
        with self._lock:
            # Usually only the records that a request has looked up are compared. A deployment uses several threads, so
            # all are compared here.
            for kept in self._kept.values():
                kept.look_at_all()
            changes = self._changes(None)
            with self._store.together():
                self._apply(changes)
                self._store.put(Row(WRITTEN_BY, "", "", WRITER))
                yield
            self._is_deploying = False
            self._records = []
            self._settle()

    def _changes(self, services: Set[str] | None) -> list[Change]:
        """Return the changes that bring the store up to date with these services (None: all).

        A back end that cannot be serialised is skipped with a warning.
        """
        current = backends()
        # All back ends are tracked first, not only the wanted ones, because a record may refer to another back end,
        # whose name must then be in `_names`.
        for name, backend in current.items():
            self._track(name, backend)
        changes = []
        for name in current:
            if service_of(name) in NOT_KEPT or not (services is None or service_of(name) in services):
                continue
            try:
                changes += self._kept[name].changes()
            except NotKept as error:
                if name not in self._missed:
                    logger.warning("%s is not kept over the end of this process: %s", name, error)
                    self._missed.add(name)
        return changes

    def _apply(self, changes: Iterable[Change]) -> None:
        """Queue the changes in the store as one transaction. `_settle` writes them."""
        with self._store.together():
            for change in changes:
                change()

    def _track(self, name: str, backend: Any) -> KeptBackend:
        """Return the tracker of a back end, and create it at the first call."""
        if name not in self._kept:
            self._kept[name] = KeptBackend(name, backend, self._store, self._names, self._bodies)
            self._names |= {id(backend): name} | {id(policy): policy.arn for policy in aws_policies(backend)}
        return self._kept[name]

    def _settle(self) -> None:
        """Wait until the queued changes are on disk, and release the bodies that no row needs any longer."""
        # The bodies that the replaced rows referred to may be released only once the new rows are on disk.
        self._store.settle()
        self._bodies.release()

    # --- restoring

    def restore(self) -> None:
        """Restore moto's back ends from the store.

        Raises:
            StoreUnreadable: a key or a user pool cannot be read.
        """
        rows = [*self._store.rows(BACKEND), *self._store.rows(PART)]
        data = [row for row in rows if service_of(row.owner) in DATA]
        others = [row for row in rows if service_of(row.owner) not in DATA]
        if [row.text for row in self._store.rows(WRITTEN_BY)] == [WRITER]:
            try:
                self._read(others)
            except StoreUnreadable as error:
                logger.warning("stacks are rolled out again: %s", error)
                self._forget(others)
        else:
            self._forget(others)
        self._read(data)
        self._take_in_migrated()

    def _read(self, rows: list[Row]) -> None:
        """Restore the back ends of these rows. Raises `StoreUnreadable`."""
        from localcloud.moto_internals import CloudFormationModel

        reading = Reading(self._bodies)
        reading.read(rows)
        # Each tracker is given what was read for its back end, so that it writes only later changes. A part's owner is
        # the back end's name with a field, such as `kms/us-east-1/keys`.
        for name, text in reading.texts.items():
            parts = {
                (owner, part): restored_part
                for (owner, part), restored_part in reading.parts.items()
                if owner.startswith(f"{name}/")
            }
            self._track(name, backend_of(name)).take_in(text, parts)
        self._records += [record for record in reading.records if isinstance(record, CloudFormationModel)]
        self.restored |= {service_of(name) for name in reading.texts}

    def _forget(self, rows: list[Row]) -> None:
        """Delete these rows, and empty their back ends. The stacks will create their resources again."""
        for row in rows:
            # The first three fields of a row (kind, owner, name) identify it in the store.
            self._store.delete(*row[:3])
            # The row no longer refers to any body.
            self._bodies.name_in(row, frozenset())
            if row.kind == BACKEND:
                reset(row.owner)

    def _take_in_migrated(self) -> None:
        """Save the keys and user pools that `localcloud.migrations` reads, in place of the rows that it returns."""
        for service in DATA:  # requests must not find fields that are not tracked yet
            backend_of(f"{service}/{REGION}")
        replaced = list(read_first_format(self._store))
        changes = self._changes(DATA)
        with self._store.together():
            self._apply(changes)
            for row in replaced:
                self._store.delete(*row[:3])
        self.restored |= DATA if replaced else frozenset()
        self._settle()

    def find_record(self, kind: str, physical_id: str) -> Any:
        """Return moto's record of a restored resource, by its CloudFormation type and id, or None.

        The records are only known between `restore` and the next `end_deployment`.
        """
        of_kind = (record for record in self._records if record.cloudformation_type() == kind)
        return next((record for record in of_kind if record.physical_resource_id == physical_id), None)
