"""Sources of a device's pictures: a file, a folder into which a camera writes, or a camera's URL."""

from collections.abc import Iterator
from pathlib import Path
from typing import Final, Protocol
from urllib.parse import urlsplit

from edgetrain import limits
from edgetrain.device.http import Http
from edgetrain.errors import ApiUnavailable, UsageError
from edgetrain.text.paths import from_home

ENDINGS: Final = frozenset({".jpg", ".jpeg", ".png"})


class Camera(Protocol):
    """A source of pictures."""

    def pictures(self) -> Iterator[tuple[str, bytes]]:
        """Yield the pictures that are new since the last call: a name for display, and the file's bytes.

        Raises:
            ApiUnavailable: the camera does not answer.
        """
        ...


class FolderCamera:
    """A picture file, or all pictures in a folder by name. A file that is written again counts as new."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._seen: dict[Path, tuple[int, int]] = {}

    def pictures(self) -> Iterator[tuple[str, bytes]]:
        """See `Camera`."""
        there = sorted(self._path.iterdir()) if self._path.is_dir() else [self._path]
        files = [path for path in there if path.suffix.lower() in ENDINGS]
        self._seen = {path: mark for path, mark in self._seen.items() if path in set(files)}
        for path in files:
            try:
                about = path.stat()
                mark = about.st_mtime_ns, about.st_size
                if self._seen.get(path) == mark:
                    continue
                body = path.read_bytes()
            except OSError:  # deleted meanwhile
                continue
            self._seen[path] = mark
            yield path.name, body


class HttpCamera:
    """A camera that answers a GET request with its current picture."""

    def __init__(self, url: str, http: Http) -> None:
        self._url, self._http = url, http

    def pictures(self) -> Iterator[tuple[str, bytes]]:
        """See `Camera`."""
        body = b""
        for piece in self._http.pieces(self._url):
            body += piece
            if len(body) > limits.PICTURE_BYTES:
                raise ApiUnavailable(
                    f"the camera returned more than {limits.PICTURE_BYTES} bytes: expected a single picture"
                )
        yield "camera", body


def camera_of(text: str, http: Http) -> Camera:
    """Return the camera for a folder, a picture's file, or an HTTP URL.

    Raises:
        UsageError: it is neither an existing file or folder nor a URL.
    """
    if urlsplit(text).scheme in {"http", "https"}:
        return HttpCamera(text, http)
    path = from_home(text)
    if path.is_dir() or (path.is_file() and path.suffix.lower() in ENDINGS):
        return FolderCamera(path)
    raise UsageError(f"--camera is {text!r}: expected a folder, a JPEG or PNG file, or the URL of a camera (http...)")
