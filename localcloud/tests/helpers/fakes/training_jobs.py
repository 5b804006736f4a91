"""Fakes for SageMaker's training jobs: objects in a dictionary, and programs that are functions of the test."""

import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from localcloud.functions.logs import Event
from localcloud.sagemaker.image_process import Program
from localcloud.sagemaker.storage import StorageRefused

KILLED = -9


class Objects:
    """S3: `s3://bucket/key` -> content. `refused` has prefixes to which access is denied."""

    def __init__(self) -> None:
        self.content: dict[str, bytes] = {}
        self.refused: set[str] = set()

    def _url(self, bucket: str, key: str) -> str:
        url = f"s3://{bucket}/{key}"
        if any(url.startswith(prefix) for prefix in self.refused):
            raise StorageRefused("AccessDenied: Access Denied")
        return url

    def keys(self, bucket: str, prefix: str) -> list[str]:
        url = self._url(bucket, prefix)
        return sorted(key.removeprefix(f"s3://{bucket}/") for key in self.content if key.startswith(url))

    def read(self, bucket: str, key: str) -> bytes:
        url = self._url(bucket, key)
        if url not in self.content:
            raise StorageRefused("NoSuchKey: The specified key does not exist.")
        return self.content[url]

    def fetch(self, bucket: str, key: str, path: Path) -> None:
        path.write_bytes(self.read(bucket, key))

    def store(self, path: Path, bucket: str, key: str, kms_key: str | None = None) -> None:
        self.content[self._url(bucket, key)] = path.read_bytes()

    def delete(self, bucket: str, key: str) -> None:
        self.content.pop(self._url(bucket, key), None)


class Process:
    """A program that is a function. It receives this process, and returns its exit status.

    The function checks `asked_to_end` as a program handles SIGTERM. After a kill, its result is ignored.
    """

    def __init__(
        self, work: "Work", program: Program, write_log: Callable[[Sequence[Event]], None], ended: Callable[[], None]
    ) -> None:
        self.program = program
        self.base = Path(program.variables["SAGEMAKER_BASE_DIR"])
        self.asked_to_end = threading.Event()
        self._write_log = write_log
        self._when_ended = ended
        self._ended = threading.Event()
        self._status = KILLED
        self._lock = threading.Lock()
        self._thread = threading.Thread(target=lambda: self._end(work(self)), daemon=True)
        self._thread.start()

    def say(self, text: str) -> None:
        """Print a line, one second after the epoch."""
        self._write_log([(1000, text)])

    def has_ended(self) -> bool:
        return self._ended.is_set()

    def terminate(self) -> None:
        self.asked_to_end.set()

    def kill(self) -> None:
        self._end(KILLED)

    def wait(self) -> int:
        self._ended.wait()
        return self._status

    def _end(self, status: int) -> None:
        with self._lock:
            if self._ended.is_set():
                return
            self._status = status
            self._ended.set()
        self._when_ended()


Work = Callable[[Process], int]


def done(_: Any) -> int:
    """A program that succeeds immediately."""
    return 0
