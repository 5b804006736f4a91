"""Copy the data at `s3://` addresses into a private temporary folder, so that the readers see only local files.

An address means what it means to `aws s3`: the user's own AWS settings choose the credentials and the endpoint.
The cloud that Edgetrain works with has no part in that, even if an embedded one is running.

Every command imports this module, so boto3 is imported only when there is an address.
"""

import os
import threading
import weakref
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from edgetrain import limits
from edgetrain.common.reporter import SILENT, Counter, Reporter
from edgetrain.common.text.addresses import COPIES_PREFIX, find_copies_parent, split_address, with_addresses
from edgetrain.errors import DataFileInvalid, TransientError, UsageError

if TYPE_CHECKING:
    from subprocess import Popen

    from edgetrain.common.temporary_folder import TemporaryFolder
    from edgetrain.storage.base import ObjectStore

#: A shell deletes the folder when its input ends. That is when this process ends, even by `kill -9`.
CLEANER: Final = 'trap "" HUP INT TERM; read -r _; rm -rf -- "$0"'
#: Seconds that the end waits for a copy that is under way.
STOP_SECONDS: Final = 5.0


@dataclass(frozen=True)
class _Copy:
    """The copy of one address. `own` is its numbered folder, below which it has the path BUCKET/PREFIX."""

    bucket: str
    prefix: str
    own: Path
    is_examples: bool

    @property
    def address(self) -> str:
        return f"s3://{self.bucket}/{self.prefix}"

    @property
    def path(self) -> Path:
        return self.own / self.bucket / self.prefix


class S3Copies:
    """The copies of one command, call, site or device. `close` deletes them, and so does the end of this object."""

    def __init__(self, reporter: Reporter = SILENT) -> None:
        self._reporter = reporter
        self._copies: list[_Copy] = []
        self._temporary: TemporaryFolder | None = None
        self._has_stopped = threading.Event()

    @property
    def folder(self) -> Path:
        """The folder with all copies, which only this user can enter. It is created on first use."""
        if self._temporary is None:
            from subprocess import DEVNULL, PIPE, Popen

            from edgetrain.common.temporary_folder import TemporaryFolder

            self._temporary = TemporaryFolder(find_copies_parent(), COPIES_PREFIX)
            words = ["/bin/sh", "-c", CLEANER, str(self._temporary.path)]
            cleaner = Popen(words, stdin=PIPE, stdout=DEVNULL, stderr=DEVNULL, start_new_session=True)
            self._delete = weakref.finalize(self, _delete, self._temporary, cleaner)
        return self._temporary.path

    def close(self) -> None:
        """Delete the copies."""
        if self._temporary is not None:
            self._delete()

    def open_bucket(self, name: str) -> "ObjectStore":
        """Return a bucket, which is read with the user's AWS settings."""
        from edgetrain.storage.s3 import S3ObjectStore

        return S3ObjectStore(self._client, name)

    def fetch(self, address: str | os.PathLike[str]) -> Path:
        """Copy a prefix or one object, and return the folder or the file.

        An address inside a prefix that was copied before is a part of that copy, as it would be of a local folder.

        Raises:
            UsageError: the address is invalid, has no objects, or cannot be read or copied.
            TransientError: S3 does not answer, or an object changed meanwhile.
        """
        bucket, prefix = split_address(address)
        for copy in self._copies:
            if (path := copy.own / bucket / prefix).is_relative_to(copy.path) and path.exists():
                return path
        return self._add(bucket, prefix, may_be_empty=False, is_examples=False)

    def follow(self, place: Path | str, *, is_examples: bool) -> Path:
        """Return a device's local folder as it is, or copy its address, which may still be empty.

        The copy changes with the objects during `keep_current`. Raises as `fetch` does.
        """
        if isinstance(place, Path):
            return place
        return self._add(*split_address(place), may_be_empty=True, is_examples=is_examples)

    @contextmanager
    def keep_current(self, seconds: float | None = None) -> Iterator[None]:
        """Copy all changes at this interval during the block."""
        pause = seconds or limits.DEVICE_POLL_SECONDS
        thread = threading.Thread(target=self._refresh_repeatedly, args=(pause,), name="s3", daemon=True)
        if self._copies:
            thread.start()
        try:
            yield
        finally:
            self._has_stopped.set()
            if thread.is_alive():
                thread.join(STOP_SECONDS)

    def refresh(self) -> list[str]:
        """Copy what has changed, delete what is gone, and return a sentence for each address for which that failed."""
        from edgetrain.clients.site.mirror import copy_objects

        problems = []
        for copy in self._copies:
            try:
                self._update(copy, self._end_if_stopped)
            except Exception as error:  # the device has to keep answering, and is told of it
                # The owner may have withdrawn the examples, by deleting the bucket or the right to read it.
                is_withdrawn = copy.is_examples and not isinstance(error, TransientError)
                if is_withdrawn:
                    folder = copy.path.parent if copy.path.is_file() else copy.path
                    copy_objects(self.open_bucket(copy.bucket), {}, folder, copy.own)
                outcome = "Its examples are not used until that is mended" if is_withdrawn else "It is tried again"
                problems.append(with_addresses(f"{error}. {outcome}"))
        return problems

    @contextmanager
    def explain_errors(self, address: str) -> Iterator[None]:
        """Give the block's errors of reading and copying an address their cause and their remedy."""
        from botocore.exceptions import BotoCoreError, ClientError

        from edgetrain.clients.site.places import FOR_THE_USER, explained
        from edgetrain.cloud.credentials import explain_credentials

        with explained(address, FOR_THE_USER):
            try:
                yield
            except (BotoCoreError, ClientError) as error:
                if (problem := explain_credentials(error)) is None:
                    raise
                raise DataFileInvalid(f"{address} cannot be read, because {problem.cause}: {problem.remedy}") from error
            except TransientError as error:
                raise TransientError(f"{address} was not copied ({error}): check the connection, and repeat") from error
            except OSError as error:
                raise DataFileInvalid(
                    f"{address} cannot be copied into {find_copies_parent()} ({error.strerror or error}): "
                    "make room there, or set TMPDIR to another folder"
                ) from error

    @cached_property
    def _client(self) -> Any:
        from edgetrain.clients.device.identity import is_on_this_machine
        from edgetrain.cloud.clouds import endpoint_of_environment
        from edgetrain.cloud.connection import EMBEDDED_KEY, Connection

        # boto3 reads both variables itself, but `Connection` has to know the endpoint to bypass a proxy for it.
        endpoint = os.environ.get("AWS_ENDPOINT_URL_S3") or endpoint_of_environment()
        if os.environ.get("AWS_ACCESS_KEY_ID") == EMBEDDED_KEY and not is_on_this_machine(endpoint or ""):
            raise UsageError(
                "the AWS keys in the environment are those of `edgetrain env`, and S3's endpoint is not the embedded "
                "cloud: unset AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to read with your own"
            )
        return Connection(endpoint=endpoint).client("s3")

    def _add(self, bucket: str, prefix: str, *, may_be_empty: bool, is_examples: bool) -> Path:
        with self.explain_errors(f"s3://{bucket}/{prefix}"):
            copy = _Copy(bucket, prefix, self.folder / str(len(self._copies)), is_examples)
        self._copies.append(copy)
        with self._reporter.counting(f"Copying {copy.address}") as count:
            if not self._update(copy, count) and not may_be_empty:
                raise DataFileInvalid(
                    f"{copy.address} has no objects: expected a whole key, or a prefix that ends before a slash, "
                    "without wildcards; `aws s3 ls` lists them"
                )
        return copy.path

    def _update(self, copy: _Copy, count: Counter) -> int:
        """Make a copy equal to its objects, and return their number."""
        from edgetrain.clients.site.mirror import copy_objects, data_objects

        with self.explain_errors(copy.address):
            store = self.open_bucket(copy.bucket)
            objects = data_objects(store, copy.prefix)
            is_file = copy.path.is_file() or [listed.key for listed in objects.values()] == [copy.prefix]
            copy_objects(store, objects, copy.path.parent if is_file else copy.path, copy.own, count)
        return len(objects)

    def _refresh_repeatedly(self, seconds: float) -> None:
        told: list[str] = []
        while not self._has_stopped.wait(seconds):
            problems = self.refresh()
            for problem in problems:
                if problem not in told and not self._has_stopped.is_set():
                    self._reporter.note(problem)
            told = problems

    def _end_if_stopped(self, _done: int, _total: int) -> None:
        if self._has_stopped.is_set():
            raise TransientError("the device has stopped")


def _delete(folder: "TemporaryFolder", cleaner: "Popen[bytes]") -> None:
    folder.delete()
    with cleaner:  # this closes its pipe, and waits for it
        cleaner.kill()
