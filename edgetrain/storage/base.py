"""The interface of a bucket, `ObjectStore`, and functions that read and write records in any bucket.

`s3.py` implements it for S3 and `folder.py` for a local folder, so the same code runs in a cloud, in a simulation, and
on a device. Most objects are written once: a step that runs twice then finds the first result, and cannot replace it. A
*record* is a `Contract`, which is a pydantic model, stored as JSON.
"""

import hashlib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Protocol, TypeVar, cast

from pydantic import ValidationError

from edgetrain import limits
from edgetrain.common.pieces import Body, verified
from edgetrain.contracts import Contract
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.federated.headers import ByteSource

Record = TypeVar("Record", bound=Contract)
#: Bytes read at once from an object that may not fit in memory.
READ_BYTES = 4 * limits.MIB
#: The version id of objects in a bucket without versioning. `open` takes it for the current version.
NO_VERSION = "null"
#: A larger record is parsed each time that it is read, because keeping it would take much memory.
MAX_KEPT_RECORD_BYTES = limits.MIB // 4


@dataclass(frozen=True)
class StoredObject:
    """A stored object. `sha256` is empty if the store has no checksum of the whole object."""

    key: str
    version_id: str
    sha256: str
    size: int
    #: In seconds since 1970. Only `find` in S3 returns it.
    stored_at: float | None = field(default=None, compare=False)


@dataclass(frozen=True)
class StoredVersion:
    """A version of an object, or a delete marker, whose `size` is 0. `stored_at` is in seconds since 1970."""

    key: str
    version_id: str
    stored_at: float
    is_latest: bool
    size: int = 0


@dataclass(frozen=True)
class ListedObject:
    """An object in a listing. `tag` changes with its content, also in a bucket without versioning."""

    key: str
    tag: str
    size: int
    #: When it was written, in seconds since 1970, if the store's listing says that.
    written_at: float | None = None


@dataclass(frozen=True)
class Written:
    """The result of a write-once put: the stored object, and whether this call stored it."""

    stored: StoredObject
    created: bool


class ObjectWriter(Protocol):
    """Writes a write-once object in pieces, in order. Nothing is visible before `finish`."""

    def write(self, piece: bytes | bytearray | memoryview) -> None: ...

    def restart(self) -> None:
        """Discard what was written, and start again."""
        ...

    def finish(self) -> Written:
        """Store the object, unless the same bytes are stored already. `stored.sha256` is that of the pieces.

        Raises:
            DataInvalid: other bytes are stored under the key.
        """
        ...

    def abort(self) -> None:
        """Discard the object and its parts (no effect after `finish`)."""
        ...


class ObjectStore(Protocol):
    """One bucket. Every method raises `TransientError` if a retry may succeed."""

    @property
    def ahead(self) -> int:
        """Return how many reads to start before their content is needed. 0: reading does not wait for a network."""
        ...

    def get(self, key: str, *, version_id: str | None = None) -> bytes:
        """Return the whole object.

        Raises:
            ObjectNotFound: there is none.
        """
        ...

    def pieces(self, key: str) -> Iterator[bytes]:
        """Yield the content of an object that may not fit in memory. Raises as `get` does."""
        ...

    def find(self, key: str, *, version_id: str | None = None) -> StoredObject | None:
        """Return the object under a key, or None."""
        ...

    def open(self, key: str, *, version_id: str, size: int) -> ByteSource:
        """Open an object of `size` bytes for reading by ranges."""
        ...

    def put_once(self, key: str, body: Body, *, content_type: str = ...) -> Written:
        """Store an object unless the key has one; an existing object is kept and returned.

        Here and in `put`, the default `...` means that `content_type` is optional, and the implementation chooses it.
        """
        ...

    def put(self, key: str, body: bytes, *, content_type: str = ...) -> StoredObject:
        """Store an object and replace an existing one.

        This is for the few objects that change, such as the pointer to a task's live version, or a site's notes.
        """
        ...

    def writer(self, key: str) -> ObjectWriter:
        """Return a writer for an object that does not fit in memory."""
        ...

    def keys(self, prefix: str) -> Iterator[str]:
        """Return the keys that begin with `prefix`, in order."""
        ...

    def listing(self, prefix: str) -> Iterator[ListedObject]:
        """Return the objects whose keys begin with `prefix`, in order."""
        ...

    def versions(self, prefix: str) -> Iterator[StoredVersion]:
        """Return all versions of the keys that begin with `prefix`. Without versioning, each has one."""
        ...

    def delete(self, versions: Sequence[StoredVersion]) -> None:
        """Delete these versions permanently. One that no longer exists is not an error."""
        ...


class PrivateStore:
    """Marks a store that only this program uses, such as its temporary folder.
    It is trusted like the program's memory.
    """


def read_record[Record: Contract](store: ObjectStore, key: str, kind: type[Record]) -> Record:
    """Read and validate the JSON object under `key`.

    Raises:
        ObjectNotFound: there is none.
        DataInvalid: it is not a `kind`.
    """
    return _parse_stored(store, store.get(key), key, kind)


def _parse_stored[Record: Contract](store: ObjectStore, body: bytes, key: str, kind: type[Record]) -> Record:
    """Parse a stored record.

    All steps of a simulated round read the same records, so the latest ones of a `PrivateStore` are cached.
    """
    if isinstance(store, PrivateStore) and len(body) <= MAX_KEPT_RECORD_BYTES:
        return cast("Record", _parse_once(body, key, kind))
    return parse_record(body, key, kind)


@lru_cache(maxsize=16)
def _parse_once(body: bytes, key: str, kind: type[Contract]) -> Contract:
    return parse_record(body, key, kind)


def read_verified(store: ObjectStore, key: str, sha256: str) -> bytes:
    """Return the whole object after checking its SHA-256, unless it is from a `PrivateStore`.

    Raises:
        ObjectNotFound: there is none.
        DataInvalid: the checksum differs from the recorded one.
    """
    body = store.get(key)
    if not isinstance(store, PrivateStore) and hashlib.sha256(body).hexdigest() != sha256:
        raise DataInvalid(f"{key}: the stored content does not match the recorded SHA-256 {sha256}")
    return body


def open_current(store: ObjectStore, stored: StoredObject) -> ByteSource:
    """Open an object whose content never changes, for reading by ranges.

    Naming its version would need `s3:GetObjectVersion`, with which a role could also read what was deleted.
    """
    return store.open(stored.key, version_id=NO_VERSION, size=stored.size)


def open_verified(store: ObjectStore, key: str, sha256: str) -> ByteSource:
    """Check an object's SHA-256, and open it for reading by ranges.

    Unlike `read_verified`, it also checks an object of a `PrivateStore`.

    Raises:
        ObjectNotFound: there is none.
        DataInvalid: the checksum differs from the recorded one.
    """
    stored = store.find(key)
    if stored is None:
        raise ObjectNotFound(f"{key} does not exist")
    source = store.open(key, version_id=stored.version_id, size=stored.size)
    # The store has no SHA-256 of an object that was uploaded in parts.
    if (stored.sha256 or sha256_of(source)) != sha256:
        raise DataInvalid(f"{key}: the stored content does not match the recorded SHA-256 {sha256}")
    return source


def find_record[Record: Contract](store: ObjectStore, key: str, kind: type[Record]) -> Record | None:
    """Read a record as `read_record` does; return None if there is none."""
    try:
        return read_record(store, key, kind)
    except ObjectNotFound:
        return None


def read_recoverable(store: ObjectStore, versions: Iterable[StoredVersion]) -> dict[str, bytes]:
    """Return the newest content of each key among `versions`, even if the object was deleted and can be recovered."""
    # Delete markers have no size. The last version of a key replaces the earlier ones.
    in_order = sorted((one for one in versions if one.size), key=lambda one: (one.is_latest, one.stored_at))
    newest = {one.key: one for one in in_order}
    return {key: store.get(key, version_id=None if one.is_latest else one.version_id) for key, one in newest.items()}


def delete_noncurrent(store: ObjectStore, key: str) -> None:
    """Delete all but the current version of an object, so that what it held before cannot be recovered."""
    # `versions` lists by prefix, so other keys may be among them.
    store.delete([one for one in store.versions(key) if one.key == key and not one.is_latest])


def delete_prefix(store: ObjectStore, prefix: str) -> int:
    """Delete all versions of the keys with this prefix, and return the number of keys."""
    versions = list(store.versions(prefix))
    store.delete(versions)
    return len({version.key for version in versions})


def parse_record[Record: Contract](body: bytes, key: str, kind: type[Record]) -> Record:
    """Parse and validate the JSON document `body` that is stored under `key`.

    Raises:
        DataInvalid: it is not a `kind`, or a newer version of Edgetrain wrote it.
    """
    try:
        return kind.model_validate_json(body)
    except ValidationError as error:
        details = error.errors()
        field = ".".join(map(str, details[0]["loc"]))
        if all(detail["type"] == "extra_forbidden" for detail in details):
            raise DataInvalid(
                f"{key} has the field {field}, which this version of Edgetrain does not know: a newer one wrote it; "
                "run `edgetrain up` or `cdk deploy` again, so that the deployed functions are as new"
            ) from error
        raise DataInvalid(f"{key}: not a {kind.__name__}: {field}: {details[0]['msg']}") from error


def read_digested[Record: Contract](store: ObjectStore, key: str, kind: type[Record]) -> tuple[Record, str]:
    """Read a record as `read_record` does, and return it with the SHA-256 of the stored bytes."""
    body = store.get(key)
    return _parse_stored(store, body, key, kind), hashlib.sha256(body).hexdigest()


def write_record[Record: Contract](store: ObjectStore, key: str, record: Record) -> Record:
    """Store `record` unless the key already has one, and return the record that is stored.

    Callers continue with the returned one, so that a repeated step agrees with its first attempt.
    """
    written = store.put_once(key, record.model_dump_json().encode(), content_type="application/json")
    return record if written.created else read_record(store, key, type(record))


def put_pieces(store: ObjectStore, key: str, pieces: Iterable[bytes | memoryview]) -> StoredObject:
    """Store a write-once object that may not fit in memory. If `pieces` raises, nothing is stored."""
    writer = store.writer(key)
    try:
        for piece in pieces:
            writer.write(piece)
        return writer.finish().stored
    except BaseException:
        writer.abort()
        raise


def copy_verified(source: ObjectStore, key: str, sha256: str, target: ObjectStore, new_key: str) -> StoredObject:
    """Copy an object that may not fit in memory to a write-once key.

    Raises:
        ObjectNotFound: the source object does not exist.
        DataInvalid: it has another SHA-256, and nothing is stored.
    """
    # `verified` passes the pieces on, and raises this error at their end if the hash differs, which aborts the write.
    error = DataInvalid(f"{key} has changed: the stored content does not match the recorded SHA-256 {sha256}")
    return put_pieces(target, new_key, verified(source.pieces(key), None, sha256, error))


def sha256_of(source: ByteSource) -> str:
    """Return the SHA-256 of the whole content, read by ranges."""
    digest = hashlib.sha256()
    buffer = memoryview(bytearray(min(source.size, READ_BYTES)))
    for offset in range(0, source.size, READ_BYTES):
        piece = buffer[: min(READ_BYTES, source.size - offset)]
        source.read_into(offset, piece)
        digest.update(piece)
    return digest.hexdigest()
