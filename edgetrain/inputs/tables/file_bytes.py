"""Open the bytes of a table's file."""

import io
from pathlib import Path
from typing import BinaryIO


def open_bytes(path: Path, body: bytes | None = None) -> BinaryIO:
    """Open a file, or the `body` of a request in its place."""
    return path.open("rb") if body is None else io.BytesIO(body)
