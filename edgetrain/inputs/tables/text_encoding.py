"""Find out whether a table's file is text, and in which encoding."""

import io
import re
from collections.abc import Collection
from pathlib import Path
from typing import Final

from edgetrain.common.text.decoding import TextEncoding, detect_encoding, find_encoding
from edgetrain.inputs.tables.file_bytes import open_bytes
from edgetrain.inputs.tables.parsed_files import recall

#: Excel's own first line, which names the separator.
SEPARATOR_LINE: Final = re.compile(r'"?sep=(.)"?[;,\t|]*\r?\n?', re.IGNORECASE)


def is_binary(beginning: bytes, encoding: str | None) -> bool:
    """Return whether a file's first bytes are not text. Whoever names an encoding says that they are."""
    return encoding is None and detect_encoding(io.BytesIO(beginning)) is None


def find_table_encoding(path: Path, body: bytes | None, encoding: str | None, known: Collection[str]) -> TextEncoding:
    """Return the encoding of a file, or of the `body` in its place. `known` are words that the text should have."""

    def find() -> TextEncoding:
        with open_bytes(path, body) as opened:
            return find_encoding(opened, str(path), encoding, known)

    if body is not None:
        return find()
    # Only words beyond ASCII can show a code page, so the others must not prevent reusing the answer.
    telling = frozenset(word for word in known if not word.isascii())
    return recall(path, (encoding, telling), lambda _: find())
