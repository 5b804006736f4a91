"""Recognise a compressed file by its first bytes, and yield its content.

Each function imports the module for its format, because most files are not compressed.
"""

import re
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, BinaryIO, Final

from edgetrain.common.text.figures import counted
from edgetrain.common.text.folders import HIDDEN, METADATA
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.line_limits import PART_BYTES

if TYPE_CHECKING:
    from bz2 import BZ2Decompressor
    from lzma import LZMADecompressor
    from zipfile import ZipFile, ZipInfo

#: Each group is named after a format. Zstandard may begin with a frame that is skipped.
SIGNATURES: Final = re.compile(
    rb"(?P<gz>\x1f\x8b)|(?P<bz2>BZh[1-9](?:1AY&SY|\x17rE8P\x90))|(?P<xz>\xfd7zXZ\0)|"
    rb"(?P<zst>\(\xb5/\xfd|[P-_]\*M\x18)|(?P<zip>PK\x03\x04)"
)
SIGNATURE_BYTES: Final = 10
ZIP: Final = ".zip"
#: The beginning of a tar file, which has several files and their headers.
TAR: Final = re.compile(rb".{257}ustar[\0 ]", re.DOTALL)


class SeveralFiles(DataFileInvalid):
    """An archive has something else than one file."""


def find_compression(path: Path) -> str | None:
    """Return the name of a file's compression, or None if it has none."""
    with path.open("rb") as file:
        match = SIGNATURES.match(file.read(SIGNATURE_BYTES))
    # Workbooks and NumPy's files are ZIP files, too.
    if match is None or (match.lastgroup == "zip" and path.suffix.lower() != ZIP):
        return None
    return match.lastgroup


def decompress(path: Path, file: BinaryIO, compression: str) -> Iterator[bytes]:
    """Yield the content of the opened `file` in parts of at most `PART_BYTES`.

    Raises:
        SeveralFiles: it is an archive of several files.
        DataFileInvalid: it is cut off or damaged. That may show only after the last part.
    """
    from compression.zstd import ZstdError
    from lzma import LZMAError
    from zipfile import BadZipFile
    from zlib import error as ZlibError  # noqa: N812

    try:
        for number, part in enumerate(filter(None, _read_parts(path, file, compression))):
            if not number and TAR.match(part):
                raise SeveralFiles(f"{path} is a tar archive: unpack it first")
            yield part
    except EOFError as error:
        raise DataFileInvalid(f"{path} is cut off: copy it again, or wait until it is complete") from error
    except (OSError, ValueError, BadZipFile, LZMAError, ZlibError, ZstdError) as error:
        raise DataFileInvalid(f"{path} is damaged ({error}): copy it again") from error
    except RuntimeError as error:  # a password, or a method that Python lacks
        raise DataFileInvalid(f"{path} cannot be unpacked ({error}): unpack it first") from error


def name_zipped_file(path: Path) -> str:
    """Return the name of the only file in a ZIP file. It is empty if there are several.

    Of a damaged file, this is the name of its first file, so that a table that is cut off is refused, and not skipped.
    """
    from zipfile import BadZipFile, ZipFile

    try:
        with ZipFile(path) as archive:
            members = _list_members(archive)
    except BadZipFile, ValueError, NotImplementedError:
        with path.open("rb") as file:
            header = file.read(PART_BYTES)
        # The name follows a header of 30 bytes, which has its length.
        return header[30 : 30 + int.from_bytes(header[26:28], "little")].decode(errors="replace")
    return members[0].filename if len(members) == 1 else ""


def _read_parts(path: Path, file: BinaryIO, compression: str) -> Iterator[bytes]:
    import bz2
    import gzip
    import lzma
    from compression import zstd
    from zipfile import ZipFile

    if compression == "zip":
        with ZipFile(file) as archive:
            members = _list_members(archive)
            if len(members) != 1:
                raise SeveralFiles(f"{path} has {counted(len(members), 'file')}: expected one table; unpack it first")
            with archive.open(members[0].filename) as member:
                yield from iter(partial(member.read, PART_BYTES), b"")
    elif compression in ("gz", "zst"):
        with gzip.open(file) if compression == "gz" else zstd.open(file) as opened:
            yield from iter(partial(opened.read, PART_BYTES), b"")
    else:
        yield from _read_streams(file, bz2.BZ2Decompressor if compression == "bz2" else lzma.LZMADecompressor)


def _read_streams(file: BinaryIO, begin_stream: Callable[[], "BZ2Decompressor | LZMADecompressor"]) -> Iterator[bytes]:
    """Yield the content of consecutive streams. `bz2.open` and `lzma.open` may end silently before a damaged one."""
    rest = file.read(PART_BYTES)
    while rest:
        stream = begin_stream()
        yield stream.decompress(rest, PART_BYTES)
        while not stream.eof:
            more = file.read(PART_BYTES) if stream.needs_input else b""
            if stream.needs_input and not more:
                raise EOFError
            yield stream.decompress(more, PART_BYTES)
        rest = stream.unused_data or file.read(PART_BYTES)


def _list_members(archive: "ZipFile") -> list["ZipInfo"]:
    """Return the files of a ZIP file, without those that a system has added."""
    return [
        member
        for member in archive.infolist()
        if not member.is_dir()
        and not any(part.startswith(HIDDEN) or part in METADATA for part in PurePosixPath(member.filename).parts)
    ]
