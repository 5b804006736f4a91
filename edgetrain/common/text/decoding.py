"""Decode text as people, Windows and spreadsheets save it.

A *mark* is a byte order mark at the start of a file. A variable `mark` that is a number is its length in bytes.
"""

import codecs
import io
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO, Final, NamedTuple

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
#: The control characters other than white space.
#: A text may have a few, such as a separator, or zeros after a power cut.
CONTROLS: Final = frozenset(range(32)) - frozenset(b"\t\n\v\f\r")
#: The most different ones that a text may have.
MAX_CONTROLS: Final = 6
READ_BYTES: Final = 2**18
#: These codecs are refused. They decode escapes, which may give lone surrogates, and UTF-8 cannot encode those.
ESCAPING_CODECS: Final = ("punycode", "unicode-escape", "raw-unicode-escape", "utf-7")


def encoding_of(beginning: bytes) -> tuple[str, int]:
    """Return the Unicode encoding of text by its first bytes, and the length of its byte order mark."""
    for mark, encoding in MARKS:
        if beginning.startswith(mark):
            return encoding, len(mark)
    # `& ~1` rounds down to an even length. The text is UTF-16 if more than half of the even or of the odd bytes are
    # zero, and none of the others.
    looked_at = beginning[: min(LOOKED_AT, len(beginning) & ~1)]
    zeros = looked_at[0::2].count(0), looked_at[1::2].count(0)
    if max(zeros) > len(looked_at) // 4 and min(zeros) == 0:
        return ("utf-16-be" if zeros[0] else "utf-16-le"), 0
    return "utf-8", 0


def is_binary(beginning: bytes) -> bool:
    """Return whether a file's first bytes have too many different control characters to be text."""
    # Bytes with a mark, or that look like UTF-16, are text, although they may have many such values.
    return encoding_of(beginning) == ("utf-8", 0) and len(CONTROLS.intersection(beginning)) > MAX_CONTROLS


def decode(body: bytes, where: str, encoding: str | None = None) -> str:
    """Decode a file's text. `where` is the beginning of error messages; `encoding` is for text that is not Unicode.

    Raises:
        DataFileInvalid: the bytes are not text in this encoding. The message names the first wrong line.
    """
    name, mark = choose_encoding(body, where, encoding)
    if (wrong := find_wrong_byte(io.BytesIO(body), name, mark)) is not None:
        raise wrong.make_error(where, name) from wrong.cause
    return body[mark:].decode(name)


def choose_encoding(beginning: bytes, where: str, encoding: str | None) -> tuple[str, int]:
    """Return the encoding of text and the length of its byte order mark.

    A mark decides. Without one, the user's `encoding` is taken, or else the result of `encoding_of`.

    Raises:
        DataFileInvalid: the encoding is unknown.
    """
    detected, mark = encoding_of(beginning)
    if encoding is not None and not mark:
        detected = encoding
    try:
        # This trial raises for an unknown codec, and for one that is not meant for files, such as idna or base64.
        b"a".decode(detected, "replace")
        if codecs.lookup(detected).name in ESCAPING_CODECS:
            raise LookupError(detected)
    except (LookupError, ValueError) as error:
        raise DataFileInvalid(
            f"{where}: the encoding {detected!r} is unknown: expected one such as utf-8 or windows-1252"
        ) from error
    # The user has named no byte order, and there is no mark, without which these codecs' incremental decoders fail.
    if (name := codecs.lookup(detected).name) in ("utf-16", "utf-32"):
        return f"{name}-le", 0
    return detected, mark


class WrongByte(NamedTuple):
    """The first byte that is not text in an encoding."""

    line: int
    cause: UnicodeDecodeError

    def make_error(self, where: str, encoding: str) -> DataFileInvalid:
        """Return the error that names it."""
        byte = self.cause.object[self.cause.start]
        return DataFileInvalid(
            f"{where}, line {self.line}: byte {byte:#04x} is not {encoding.upper()}: expected text saved as UTF-8"
        )


def find_wrong_byte(file: BinaryIO, encoding: str, start: int) -> WrongByte | None:
    """Decode a file from the position `start` in constant memory, and return its first fault, if it has one."""
    file.seek(start)
    decoder = codecs.getincrementaldecoder(encoding)()
    decoded_parts = 0
    try:
        while part := file.read(READ_BYTES):
            decoder.decode(part)
            decoded_parts += 1
        decoder.decode(b"", final=True)
    except UnicodeDecodeError as error:
        file.seek(start)  # counting lines takes longer than decoding, so it waits for a fault
        decoder.reset()
        lines = sum(decoder.decode(file.read(READ_BYTES)).count("\n") for _ in range(decoded_parts))
        # `error.object` has the bytes that the decoder was working on, and lines are counted from 1.
        return WrongByte(lines + error.object[: error.start].decode(encoding, "replace").count("\n") + 1, error)
    return None


def open_utf8(path: Path) -> BinaryIO:
    """Open a file of Unicode text as UTF-8 without a byte order mark, for parsers that read a stream of bytes.

    Reading raises `UnicodeDecodeError` if the file's content does not match its mark.
    """
    opened = path.open("rb")
    encoding, mark = encoding_of(opened.read(LOOKED_AT))
    opened.seek(mark)
    return opened if encoding == "utf-8" else io.BufferedReader(_Recoded(opened, encoding))


class _Recoded(io.RawIOBase):
    """Text of another encoding as a readable stream of UTF-8. It cannot seek. `_ready` has the unread output."""

    def __init__(self, opened: BinaryIO, encoding: str) -> None:
        self._opened = opened
        self._decoder = codecs.getincrementaldecoder(encoding)()
        self._ready = b""

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: "WriteableBuffer") -> int:
        room = memoryview(buffer).cast("B")
        # A part may decode to nothing if it ends within a character, but returning 0 would mean the end of the file.
        while not self._ready:
            part = self._opened.read(LOOKED_AT)
            self._ready = self._decoder.decode(part, final=not part).encode()
            if not part:
                break
        decoded = self._ready[: len(room)]
        self._ready = self._ready[len(room) :]
        room[: len(decoded)] = decoded
        return len(decoded)

    def close(self) -> None:
        self._opened.close()
        super().close()
