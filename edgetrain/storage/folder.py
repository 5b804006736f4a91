"""A folder as an `ObjectStore`: each key is the path of a file.

`ObjectStore` (`base.py`) is the interface that S3 buckets also have, so the same code runs without a cloud. Parameters
that only a bucket needs, such as `version_id` and `content_type`, are ignored here.

A file is written under a hidden name, and gets its key only when it is complete. There are three variants:

- `FolderStore` is the plain one.
- In a `DurableFolder`, write-once objects survive a power failure. It is for devices, and for sites on servers.
- `PrivateFolder` is the temporary folder of a simulation, which is trusted and can reuse its files.

A `StoredObject` is (key, version, SHA-256, size). A `Written` has the object that a key has after a write-once put, and
`created` says whether that put has stored it.
"""

import hashlib
import io
import os
import secrets
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

from edgetrain.common.pieces import Body, buffers_of, pieces_of, sha256_of_file
from edgetrain.common.whole_files import sync_to_disk
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.federated.headers import ByteSource
from edgetrain.storage.base import ListedObject, PrivateStore, StoredObject, StoredVersion, Written

#: The only version: a folder keeps no earlier ones.
VERSION: Final = "1"
# The ending of the keys of records, which are small JSON documents.
RECORD: Final = ".json"
#: A durable folder hashes a smaller file again, instead of remembering its SHA-256.
MIN_REMEMBERED_BYTES: Final = 4096


class FolderStore:
    """`ObjectStore` in a folder."""

    # No reads are started in advance, because reading a file does not wait for a network.
    ahead: Final = 0

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        #: Frequent operations join paths as text, because building a `Path` takes longer than reading a record.
        self._prefix = f"{folder}/"
        #: The SHA-256 of files by their keys, as far as they are known. If another process replaces a file, its entry
        #: is stale.
        self._digests: dict[str, str] = {}
        folder.mkdir(parents=True, exist_ok=True)

    def get(self, key: str, *, version_id: str | None = None) -> bytes:
        """Return the file's bytes, or raise `ObjectNotFound`. There are no versions, so `version_id` is ignored."""
        try:
            with io.FileIO(self._prefix + key) as file:
                return file.readall()
        except FileNotFoundError as error:
            raise ObjectNotFound(f"{self._folder / key} does not exist") from error

    def pieces(self, key: str) -> Iterator[bytes]:
        """Yield the file's content in pieces, or raise `ObjectNotFound`."""
        try:
            yield from pieces_of(self._folder / key)
        except FileNotFoundError as error:
            raise ObjectNotFound(f"{self._folder / key} does not exist") from error

    def find(self, key: str, *, version_id: str | None = None) -> StoredObject | None:
        """Return the file's size and SHA-256, or None. The file is hashed unless its SHA-256 is remembered."""
        try:
            size = os.stat(self._prefix + key).st_size  # noqa: PTH116
            if (digest := self._digests.get(key)) is None:
                self.know(key, digest := sha256_of_file(self._folder / key))
        except FileNotFoundError:
            return None
        return StoredObject(key, VERSION, digest, size)

    def know(self, key: str, sha256: str) -> None:
        """Remember the SHA-256 of a stored object, so that `find` need not read the file."""
        self._digests[key] = sha256

    def open(self, key: str, *, version_id: str, size: int) -> ByteSource:
        """Open the file, which has `size` bytes, for reading by ranges."""
        return FileSource(self._prefix + key, size)

    def put_once(self, key: str, body: Body, *, content_type: str = "") -> Written:
        """Store an object unless the key has one, which is then returned. A file has no `content_type`."""
        writer = self.writer(key)
        for buffer in buffers_of(body):
            writer.write(buffer)
        return writer.store()

    def put(self, key: str, body: bytes, *, content_type: str = "") -> StoredObject:
        """Store an object, and replace an existing one atomically."""
        writer = self.writer(key)
        writer.write(body)
        self._digests.pop(key, None)
        return writer.overwrite()

    def writer(self, key: str) -> "FileWriter":
        """Return a writer of a hidden file in the key's folder, which is created if necessary."""
        path = self._prefix + key
        folder = path.rpartition("/")[0]
        if not os.path.isdir(folder):  # noqa: PTH112
            Path(folder).mkdir(parents=True, exist_ok=True)
        return FileWriter(self._open_new(key, f"{folder}/.{secrets.token_hex(8)}"), path, key, self.know)

    def keys(self, prefix: str) -> Iterator[str]:
        """Return the sorted keys that begin with `prefix`. Unfinished files appear under their hidden names."""
        names = self._list_below(prefix[: prefix.rfind("/") + 1])
        return iter(sorted(key for key in names if key.startswith(prefix)))

    def _list_below(self, folder: str) -> Iterator[str]:
        """Yield the keys below a prefix that is empty or ends with a slash. A folder that does not exist has none."""
        with suppress(FileNotFoundError, NotADirectoryError), os.scandir(self._prefix + folder) as entries:
            for entry in entries:
                if entry.is_dir(follow_symlinks=False):
                    yield from self._list_below(f"{folder}{entry.name}/")
                elif entry.is_file():
                    yield folder + entry.name

    def listing(self, prefix: str) -> Iterator[ListedObject]:
        """Return the objects whose keys begin with `prefix`, in order. Their SHA-256 takes the place of S3's ETag."""
        found = filter(None, map(self.find, self.keys(prefix)))
        return (ListedObject(stored.key, stored.sha256, stored.size) for stored in found)

    def versions(self, prefix: str) -> Iterator[StoredVersion]:
        """Return the only version of each key that begins with `prefix`."""
        found = ((key, (self._folder / key).stat()) for key in self.keys(prefix))
        # True marks it as the key's current version.
        return (StoredVersion(key, VERSION, file.st_mtime, True, file.st_size) for key, file in found)

    def delete(self, versions: Sequence[StoredVersion]) -> None:
        """Delete the files of these keys, if they exist. Their folders stay."""
        for version in versions:
            (self._folder / version.key).unlink(missing_ok=True)
            self._digests.pop(version.key, None)

    def forget(self, prefix: str) -> None:
        """Delete all objects below a prefix that ends with a slash."""
        shutil.rmtree(self._folder / prefix, ignore_errors=True)
        self._digests = {key: digest for key, digest in self._digests.items() if not key.startswith(prefix)}

    def _open_new(self, key: str, path: str) -> io.FileIO:
        """Open a file at `path` that will become the object `key`. Only its owner may read it."""
        return io.FileIO(path, "x", opener=lambda name, flags: os.open(name, flags, 0o600))


class DurableFolder(FolderStore):
    """A folder whose write-once objects survive a power failure, and in which a full disk leaves no unfinished file."""

    def know(self, key: str, sha256: str) -> None:
        """Remember the SHA-256 of a large object.

        Records and small objects are left out, because they accumulate in a process that runs for years.
        """
        with suppress(FileNotFoundError):  # another process has deleted it
            if not key.endswith(RECORD) and (self._folder / key).stat().st_size >= MIN_REMEMBERED_BYTES:
                super().know(key, sha256)

    def remove_empty_folders(self, prefix: str) -> None:
        """Remove the folders that deleted objects have left below a prefix.

        No other process may write there meanwhile.
        """
        for parent, names, _ in os.walk(self._folder / prefix, topdown=False):
            for folder in (Path(parent, name) for name in names):
                if not folder.is_symlink() and not any(folder.iterdir()):
                    folder.rmdir()

    def writer(self, key: str) -> "FileWriter":
        """Return a writer whose `finish` waits until the bytes are on the disk."""
        writer = super().writer(key)
        writer.is_durable = True
        return writer

    def put_once(self, key: str, body: Body, *, content_type: str = "") -> Written:
        """Store an object unless the key has one, and wait until its bytes and its name are on the disk."""
        writer = self.writer(key)
        try:
            for buffer in buffers_of(body):
                writer.write(buffer)
            writer.sync()
        except OSError:
            writer.abort()
            raise
        written = writer.store()
        # A new name is on the disk only once its folder is synced, and the folders above may be new too.
        for folder in Path(key).parents:
            sync_to_disk(self._folder / folder)
        return written


class PrivateFolder(FolderStore, PrivateStore):
    """A temporary folder that only this program and its processes use.

    It can reuse files: overwriting one takes a third of the time of creating another and deleting the first.
    """

    def recycle(self, prefix: str) -> None:
        """Delete the objects below a prefix as `forget` does, but keep their files as spares, except those of records.

        Later objects in a folder of the same name reuse them.
        """
        if not os.path.isdir(self._prefix + prefix):  # noqa: PTH112
            return
        spares = self._spares_for(prefix)
        Path(spares).mkdir(parents=True, exist_ok=True)
        with suppress(FileNotFoundError), os.scandir(self._prefix + prefix) as entries:
            for entry in entries:
                if not entry.name.endswith(RECORD):
                    # The inode's number is a name that no other spare has.
                    os.rename(entry.path, f"{spares}/{entry.inode()}")  # noqa: PTH104
        self.forget(prefix)

    def _open_new(self, key: str, path: str) -> io.FileIO:
        """Move a spare file to `path` and open it, or else create a new file.

        A spare keeps its old content, which the writer overwrites, and cuts off at the end.
        """
        if not key.endswith(RECORD) and os.path.isdir(self._spares_for(key)):  # noqa: PTH112
            with suppress(FileNotFoundError), os.scandir(self._spares_for(key)) as spares:
                for spare in spares:
                    with suppress(FileNotFoundError):  # another process has taken it
                        os.rename(spare.path, path)  # noqa: PTH104
                        return io.FileIO(path, "r+")
        return super()._open_new(key, path)

    def _spares_for(self, key: str) -> str:
        """Return the folder with spare files for a key. It is outside this store's folder, so they are not objects."""
        # Spares are grouped by the name of the key's innermost folder, such as `b` for `a/b/c`.
        return f"{self._folder}.spare/{key.rpartition('/')[0].rpartition('/')[2]}"


class FileSource:
    """A `ByteSource` for a file: it is read by ranges, and has `size` bytes."""

    def __init__(self, path: str, size: int) -> None:
        self.size = size
        self._file = io.FileIO(path)

    def read_into(self, offset: int, buffer: memoryview) -> None:
        """Fill `buffer` from byte `offset`.

        Raises:
            DataInvalid: the file has become shorter.
        """
        if os.preadv(self._file.fileno(), [buffer], offset) != len(buffer):
            raise DataInvalid(f"{self._file.name} ends before byte {offset + len(buffer)}")


class FileWriter:
    """`ObjectWriter` for a file, which gets its name once it is complete.

    After `write`, one of four methods ends it. `store` keeps an existing file, `finish` does so only if that has the
    same content, `overwrite` replaces it, and `abort` stores nothing.
    """

    #: Whether `finish` waits for the disk.
    is_durable = False

    def __init__(self, fresh: io.FileIO, path: str, key: str, know: Callable[[str, str], None]) -> None:
        """`fresh` is the open file with the hidden name. It is written from its start, and in the end becomes `path`.

        `know` receives the key and the stored file's SHA-256.
        """
        self._path = path
        self._key = key
        self._know = know
        self._file = fresh
        self._fresh = str(fresh.name)
        self._digest = hashlib.sha256()

    def write(self, piece: bytes | bytearray | memoryview) -> None:
        """Append a piece. An `OSError` names the final path, and not the hidden one."""
        self._digest.update(piece)
        rest = memoryview(piece).cast("B")
        try:
            while rest:  # the system may write only a part, and reports the reason at the next attempt
                rest = rest[self._file.write(rest) :]
        except OSError as error:
            raise OSError(error.errno, f"cannot be written: {error.strerror}", self._path) from error

    def sync(self) -> None:
        """Wait until the written bytes are on the disk."""
        os.fsync(self._file.fileno())

    def restart(self) -> None:
        """Discard what was written, and start again."""
        self._file.seek(0)
        self._file.truncate()
        self._digest = hashlib.sha256()

    def finish(self) -> Written:
        """Store the file, unless the same bytes are stored. Raise `DataInvalid` if the key has other bytes."""
        if self.is_durable:
            self.sync()
        written = self.store()
        if written.stored.sha256 != self._digest.hexdigest():
            raise DataInvalid(f"{self._path} has different content")
        return written

    def store(self) -> Written:
        """Give the file its name, unless another file has it: then return that one."""
        size = self._close()
        try:
            # Unlike a rename, a link fails if the name exists. That makes writing once atomic.
            os.link(self._fresh, self._path)
        except FileExistsError:
            # A temporary store on the file's folder gives the size and the SHA-256 of the file that was there first.
            winner = FolderStore(Path(self._path).parent).find(Path(self._path).name)
            assert winner is not None, "the file existed a moment ago"  # noqa: S101
            return Written(replace(winner, key=self._key), created=False)
        finally:
            os.unlink(self._fresh)  # noqa: PTH108
        stored = StoredObject(self._key, VERSION, self._digest.hexdigest(), size)
        self._know(stored.key, stored.sha256)
        return Written(stored, created=True)

    def overwrite(self) -> StoredObject:
        """Give the file its name, in place of any file that has it."""
        size = self._close()
        Path(self._fresh).replace(self._path)
        return StoredObject(self._key, VERSION, self._digest.hexdigest(), size)

    def abort(self) -> None:
        """Close and delete the unfinished file. After `finish`, this has no effect."""
        self._file.close()
        with suppress(FileNotFoundError):
            os.unlink(self._fresh)  # noqa: PTH108

    def _close(self) -> int:
        """Close the file, and return the number of written bytes."""
        with self._file:
            size = self._file.tell()
            if os.fstat(self._file.fileno()).st_size > size:  # a reused file still has old bytes at its end
                self._file.truncate()
        return size
