"""Find out whether a table's file is text, and in which encoding."""

import io
import re
from collections.abc import Collection
from itertools import islice
from pathlib import Path
from typing import Final

from edgetrain.common.text.code_pages import TextEncoding, find_encoding
from edgetrain.common.text.decoding import choose_encoding
from edgetrain.inputs.tables.file_bytes import open_bytes
from edgetrain.inputs.tables.parsed_files import recall

#: Excel's own first line, which names the separator.
SEPARATOR_LINE: Final = re.compile(r'"?sep=(.)"?[;,\t|]*\r?\n?', re.IGNORECASE)
#: Control characters. A file is binary if they are more than `BINARY_SHARE` of its first `BINARY_LINES` lines.
CONTROL: Final = re.compile(r"[\x00-\x08\x0e-\x1a]")
BINARY_SHARE: Final = 0.02
BINARY_LINES: Final = 100


def is_binary(path: Path, beginning: bytes, encoding: str | None) -> bool:
    """Return whether a file's first bytes are not text. Searching all of it for a code page would take long."""
    # `mark` is the length of the byte order mark.
    name, mark = choose_encoding(beginning, str(path), encoding)
    text = beginning[mark:].decode(name, "replace")
    if named := SEPARATOR_LINE.match(text):  # a separator may be a control character
        text = text.replace(named[1], "")
    # Only the first lines count. A power loss can leave zero bytes after the rows, and such a file is still a table.
    text = "".join(islice(io.StringIO(text, newline=None), BINARY_LINES))
    return len(CONTROL.findall(text)) > BINARY_SHARE * len(text)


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
