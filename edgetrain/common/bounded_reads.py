"""Read a file into memory without trusting that it ends.

A path from a user may name a pipe, or a device such as `/dev/zero`, which would fill all memory.
"""

import errno
from pathlib import Path
from typing import IO, Final

#: The largest file of settings, such as a run's input or a site's invitation.
MAX_SETTINGS_BYTES: Final = 16_000_000
#: The most that is read from a pipe whose content is needed as a whole.
MAX_PIPE_BYTES: Final = 250_000_000
PIECE_BYTES: Final = 2**20


def read_stream(stream: IO[bytes], max_bytes: int) -> bytes:
    """Return the rest of a stream.

    As soon as it has more than `max_bytes`, raise an `OSError` whose `strerror` says so.
    """
    pieces: list[bytes] = []
    size = 0
    while piece := stream.read(PIECE_BYTES):
        size += len(piece)
        if size > max_bytes:
            raise OSError(errno.EFBIG, f"it has more than {max_bytes:,} bytes")
        pieces.append(piece)
    return b"".join(pieces)


def read_bounded_file(path: Path, max_bytes: int) -> bytes:
    """Return a file's content. Raise `OSError` if it cannot be read, or has more than `max_bytes`."""
    with path.open("rb") as stream:
        return read_stream(stream, max_bytes)


def read_file_or_pipe(path: Path) -> bytes:
    """Return the whole content of a regular file of any size, or of a pipe or a device.

    Raises `OSError` if it cannot be read, or if a pipe or a device has more than `MAX_PIPE_BYTES`.
    """
    if path.is_file():
        return path.read_bytes()
    return read_bounded_file(path, MAX_PIPE_BYTES)
