"""Write the rows of a user's Python program as CSV, and recognise such a *typed* file when it is read.

A device stores the rows that a program gives it as CSV, so that its owner can open and correct them. None of these rows
may be taken for a title, a unit or a total, as the reader of ordinary tables might do (ADR 54).

A typed file is ordinary CSV in UTF-8 with a byte order mark. Its name has a tag, which is the hash of its header and a
dash. A spreadsheet that saves it with another header, separator or encoding makes it an ordinary table.
"""

import hashlib
import math
import re
from codecs import BOM_UTF8
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain.common.text.numbers import Mark
from edgetrain.inputs.tables.cells import THOUSANDS

#: The decimal mark of a file's numbers -> the separator of its cells.
SEPARATOR_BY_MARK: Final[dict[Mark, str]] = {".": ",", ",": ";"}
HASH_DIGITS: Final = 16
TAG: Final = re.compile(rf"[0-9a-f]{{{HASH_DIGITS}}}-")
#: A cell with either separator is quoted, so that the first row shows which one a file uses.
NEEDS_QUOTES: Final = re.compile(r'[,;"\r\n]')
QUOTED: Final = re.compile(rb'"[^"]*"')
#: A row up to the first line end outside quotes.
FIRST_ROW: Final = re.compile(rb'[^"\r\n]*(?:"[^"]*"[^"\r\n]*)*\r\n')
MAX_FIRST_ROW_BYTES: Final = 2**20


@dataclass(frozen=True)
class TypedCsv:
    """The beginning of a typed file.

    Attributes:
        header: its byte order mark, and the line with the names of its columns if it has one.
        separators: those outside quotes in its first row.
            A row may have both, and a single column has none.
    """

    header: bytes
    separators: tuple[str, ...]

    @property
    def has_names(self) -> bool:
        """Return whether the first row has the names of the columns."""
        return self.header != BOM_UTF8


def recognise_typed_csv(path: Path) -> TypedCsv | None:
    """Return a file's beginning if its name has the tag of its header, and otherwise None."""
    # A name may have several parts that look like a tag. One of them has to match.
    tags = TAG.findall(path.name)
    if not tags:
        return None
    with path.open("rb") as file:
        beginning = file.read(MAX_FIRST_ROW_BYTES)
    first_row = FIRST_ROW.match(beginning)
    if first_row is None or not beginning.startswith(BOM_UTF8):
        return None
    unquoted = QUOTED.sub(b"", first_row[0])
    separators = tuple(one for one in SEPARATOR_BY_MARK.values() if one.encode() in unquoted)
    # The tag is the hash of the first row if that has the names, and otherwise of the byte order mark alone.
    for header in (first_row[0], BOM_UTF8):
        if make_tag(header) in tags:
            return TypedCsv(header, separators)
    return None


def make_tag(header: bytes) -> str:
    """Return the part of a typed file's name by which it is recognised. `header` is the result of `format_header`."""
    return f"{hash_for_name(header)}-"


def hash_for_name(content: bytes) -> str:
    """Return a short hash for the name of a file."""
    return hashlib.sha256(content).hexdigest()[:HASH_DIGITS]


def format_header(names: Sequence[str] | None, mark: Mark = ".") -> bytes:
    """Return what precedes the rows of a typed file with this decimal mark.

    Without `names`, that is only the byte order mark, and the reader calls the columns 1, 2 and so on.
    """
    return BOM_UTF8 if names is None else BOM_UTF8 + format_rows([names], mark)


def format_rows(rows: Iterable[Sequence[Any]], mark: Mark = ".") -> bytes:
    """Return rows of a typed file with this decimal mark. None and NaN are gaps."""
    lines = (SEPARATOR_BY_MARK[mark].join(_quote(_format_cell(cell, mark)) for cell in row) for row in rows)
    # A gap in a single column needs quotes, because an empty line is not a row.
    return "".join((line or '""') + "\r\n" for line in lines).encode()


def _format_cell(cell: Any, mark: Mark) -> str:
    if not isinstance(cell, float | np.floating):
        return "" if cell is None else str(cell)
    if math.isnan(cell):
        return ""
    text = str(cell).removesuffix(".0")
    if THOUSANDS.fullmatch(text):
        # A task whose tables had points between thousands would read 1.125 as 1125, but 1.1250 can only be a fraction.
        text += "0"
    return text.replace(".", mark)


def _quote(text: str) -> str:
    if NEEDS_QUOTES.search(text) is None:
        return text
    return '"' + text.replace('"', '""') + '"'
