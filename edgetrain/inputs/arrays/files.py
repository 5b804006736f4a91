"""Read NumPy's `.npy` and `.npz` files.

`numpy.load` reserves the memory that a header declares, and evaluates the header as Python, which can fail in many
ways. Here the header is matched with patterns, and memory grows only with the bytes that are really there.
"""

import math
import re
import sys
import zipfile
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import IO, Any, Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array

try:
    from lzma import LZMAError
except ImportError:  # Python may be built without it, and zipfile then raises RuntimeError
    LZMAError = RuntimeError  # type: ignore[assignment,misc]

MAGIC: Final = b"\x93NUMPY"
ZIP_MAGIC: Final = b"PK"
OTHER_FORMAT: Final = "it has another format"
#: The format's version -> the bytes that state the header's length.
LENGTH_BYTES: Final = {b"\1\0": 2, b"\2\0": 4, b"\3\0": 4}
#: NumPy's own limit.
MAX_HEADER_BYTES: Final = 10_000
#: Finds the dtype in a header, such as '<f4' or '<M8[ns]'. It matches no list of named fields, and no code that begins
#: with `a`, which NumPy has deprecated as another name for `S`.
TYPE: Final = re.compile(r"""['"]descr['"]\s*:\s*['"]([<>|=]?[b-zA-Z?]\w*(?:\[\w+\])?)['"]""", re.ASCII)
ORDER: Final = re.compile(r"""['"]fortran_order['"]\s*:\s*(True|False)""")
#: Finds the shape: at most 32 sides, each of at most 18 digits, so that it fits into int64. Python 2 wrote an L after
#: long numbers. The possessive `*+` keeps a damaged header from causing slow backtracking.
SHAPE: Final = re.compile(r"""['"]shape['"]\s*:\s*\(\s*+((?:\d{1,18}L?\s*+(?:,\s*+|(?=\)))){0,32})\)""", re.ASCII)
#: The largest product of an empty array's other sides. Such an array needs no bytes, so the file's size does not limit
#: them, and NumPy refuses a shape that is too large.
MAX_EMPTY_SIDES: Final = 2**27
PIECE_BYTES: Final = 2**20
#: What `zipfile` raises for a damaged or encrypted archive, or an unknown compression.
ARCHIVE_ERRORS: Final = (zipfile.BadZipFile, zlib.error, LZMAError, EOFError, OSError, RuntimeError, ValueError)


class ArrayInvalid(Exception):
    """A file has no array that can be read. The message is the reason, such as "it ends too early"."""


class ArrayHeader(NamedTuple):
    """The type and the shape that an `.npy` file declares."""

    dtype: np.dtype[Any]
    shape: tuple[int, ...]
    is_fortran_order: bool

    @property
    def size_bytes(self) -> int:
        """Return the number of bytes that follow the header."""
        return math.prod(self.shape) * self.dtype.itemsize


def read_npy_header(file: IO[bytes]) -> ArrayHeader:
    """Read the header of an `.npy` file, or raise `ArrayInvalid`."""
    magic = file.read(len(MAGIC))
    version = file.read(2)
    if magic != MAGIC or version not in LENGTH_BYTES:
        raise ArrayInvalid(OTHER_FORMAT)
    length = int.from_bytes(file.read(LENGTH_BYTES[version]), "little")
    if length > MAX_HEADER_BYTES:
        raise ArrayInvalid("its header is too long")
    # Latin-1 decodes any bytes, and the patterns need only ASCII.
    text = file.read(length).decode("latin-1")
    kind, order, shape = (pattern.search(text) for pattern in (TYPE, ORDER, SHAPE))
    if order is None or shape is None:
        raise ArrayInvalid("its header is damaged")
    if kind is None:
        raise ArrayInvalid("it has named fields or an unknown type")
    sides = tuple(map(int, re.findall(r"\d+", shape[1])))
    if 0 in sides and math.prod(filter(None, sides)) > MAX_EMPTY_SIDES:
        raise ArrayInvalid(f"it is empty, but has the shape {[*sides]}")
    return ArrayHeader(_parse_type(kind[1]), sides, order[1] == "True")


def read_npy(file: IO[bytes]) -> Array:
    """Read the array in an `.npy` file, or raise `ArrayInvalid`."""
    header = read_npy_header(file)
    content = bytearray()
    while missing := header.size_bytes - len(content):
        piece = file.read(min(missing, PIECE_BYTES))
        if not piece:
            raise ArrayInvalid("it ends too early")
        content += piece
    if header.dtype.kind == "U":
        # NumPy stores each character as four bytes, which a damaged file can fill with numbers that Python refuses.
        characters = np.frombuffer(content, f"{header.dtype.byteorder}u4")
        if characters.max(initial=0) > sys.maxunicode:
            raise ArrayInvalid("its text is not Unicode")
    values = np.frombuffer(content, header.dtype)
    if header.dtype.kind == "f":
        values[np.isnan(values)] = np.nan  # other bits may make a signalling NaN, whose every conversion warns
    return values.reshape(header.shape, order="F" if header.is_fortran_order else "C")


class Npz(NamedTuple):
    """An open `.npz` file: the `names` of its arrays, and a function that reads one of them."""

    names: list[str]
    read: Callable[[str], Array]


@contextmanager
def open_npz(file: IO[bytes]) -> Iterator[Npz]:
    """Open an `.npz` file. Opening it and reading an array raise `ArrayInvalid`."""
    with _explain_archive_errors():
        # zipfile reads from the end, which it would never reach in a device such as /dev/zero.
        if file.read(len(ZIP_MAGIC)) != ZIP_MAGIC:
            raise ArrayInvalid(OTHER_FORMAT)
        archive = zipfile.ZipFile(file)
    members = {member.removesuffix(".npy"): member for member in archive.namelist()}

    def read(name: str) -> Array:
        with _explain_archive_errors(), archive.open(members[name]) as member:
            return read_npy(member)

    with archive:
        yield Npz([*members], read)


@contextmanager
def _explain_archive_errors() -> Iterator[None]:
    """Turn `ARCHIVE_ERRORS` into `ArrayInvalid`, with the first line of their message. An `EOFError` may have none."""
    try:
        yield
    except ARCHIVE_ERRORS as error:
        raise ArrayInvalid(str(error).partition("\n")[0] or "it ends too early") from error


def _parse_type(name: str) -> np.dtype[Any]:
    """Return the type of this name, or raise `ArrayInvalid` unless its values are stored as plain bytes."""
    try:
        dtype = np.dtype(name)
    except (TypeError, ValueError, OverflowError) as error:
        raise ArrayInvalid("it has an unknown type") from error
    if dtype.hasobject:
        raise ArrayInvalid("it has Python objects; convert names to text with y.astype(str)")
    if dtype.itemsize <= 0:
        raise ArrayInvalid("it has a type without a size")
    return dtype
