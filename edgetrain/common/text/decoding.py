"""Decode text as people, Windows and spreadsheets save it."""

import codecs
import io
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO, Final

from edgetrain.errors import DataFileInvalid

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

#: Byte order marks, the longer ones first: UTF-16's is the beginning of UTF-32's.
MARKS: Final = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)
#: Bytes that show whether text without a byte order mark is UTF-16: for English, every second byte is zero.
LOOKED_AT: Final = 4096


def encoding_of(beginning: bytes) -> tuple[str, int]:
    """Return the Unicode encoding of text by its first bytes, and the length of its byte order mark."""
    for mark, encoding in MARKS:
        if beginning.startswith(mark):
            return encoding, len(mark)
    looked_at = beginning[: min(LOOKED_AT, len(beginning) & ~1)]
    zeros = looked_at[0::2].count(0), looked_at[1::2].count(0)
    if max(zeros) > len(looked_at) // 4 and min(zeros) == 0:
        return ("utf-16-be" if zeros[0] else "utf-16-le"), 0
    return "utf-8", 0


def decode(body: bytes, where: str, encoding: str | None = None) -> str:
    """Decode a file's text. `where` is the beginning of error messages; `encoding` is for text that is not Unicode.

    Raises:
        DataFileInvalid: the bytes are not text in this encoding. The message names the first wrong line.
    """
    detected, mark = encoding_of(body)
    if encoding is not None and not mark:
        detected = encoding
    try:
        b"a".decode(detected, "replace")  # Python also has codecs that are not for files, such as idna
    except (LookupError, ValueError) as error:
        raise DataFileInvalid(
            f"{where}: the encoding {detected!r} is unknown: expected one such as utf-8 or windows-1252"
        ) from error
    try:
        return body[mark:].decode(detected)
    except UnicodeDecodeError as error:
        line = body[mark:][: error.start].decode(detected, "replace").count("\n") + 1
        raise DataFileInvalid(
            f"{where}, line {line}: byte {error.object[error.start]:#04x} is not {detected.upper()}: expected text saved as UTF-8"
        ) from error


def open_utf8(path: Path) -> BinaryIO:
    """Open a file of Unicode text as UTF-8 without a byte order mark, for parsers that read a stream of bytes.

    Reading raises `UnicodeDecodeError` if the file's content does not match its mark.
    """
    opened = path.open("rb")
    encoding, mark = encoding_of(opened.read(LOOKED_AT))
    opened.seek(mark)
    return opened if encoding == "utf-8" else io.BufferedReader(_Recoded(opened, encoding))


class _Recoded(io.RawIOBase):
    """Text of another encoding as a UTF-8 stream, with all methods of binary streams."""

    def __init__(self, opened: BinaryIO, encoding: str) -> None:
        self._opened = opened
        self._decoder = codecs.getincrementaldecoder(encoding)()
        self._ready = b""

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: "WriteableBuffer") -> int:
        room = memoryview(buffer).cast("B")
        while not self._ready:
            part = self._opened.read(LOOKED_AT)
            self._ready = self._decoder.decode(part, final=not part).encode()
            if not part:
                break
        decoded, self._ready = self._ready[: len(room)], self._ready[len(room) :]
        room[: len(decoded)] = decoded
        return len(decoded)

    def close(self) -> None:
        self._opened.close()
        super().close()
