"""Find which rows of tables belong to the same person, by a column of ids as people type them.

A site or a device names that column as `person_column`. Private training then protects all rows of a person together,
and the test set takes all of them or none.
"""

import hashlib
import re
import unicodedata
from collections.abc import Sequence
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.common.text.numbers import Cell
from edgetrain.common.text.option_words import option
from edgetrain.inputs.tables.blocks import decode_cells
from edgetrain.inputs.tables.cells import distinct, read_cell_text
from edgetrain.inputs.tables.packed import Cells, PackedColumn
from edgetrain.inputs.tables.table import Table

#: A number for each row, which the rows of one person share.
Persons = npt.NDArray[np.int64]
#: The number of a row whose id has neither letters nor digits.
NO_PERSON: Final = int.from_bytes(hashlib.sha256().digest()[:8], "little", signed=True)
WITHOUT_PERSON: Final = "Skipped rows without a person"
#: What a spreadsheet appends to a whole number.
NO_FRACTION: Final = re.compile(r"(?<=\d)[.,]0$")
#: A run of digits, which is the group, or a run of letters. Punctuation is dropped.
PARTS: Final = re.compile(r"(\d+)|[^\W\d_]+")
#: An odd number whose multiples spread evenly.
MIXER: Final = np.uint64(0x9E3779B97F4A7C15)
#: Most ids are letters and a number, which are read several times as fast.
SIMPLE: Final = re.compile(r"([A-Za-z]*)[_-]?0*([1-9][0-9]*)")


def person_id(text: str) -> str:
    """Return what the spellings of an id have in common: `P-007` and `p 7` give `p7.`, and `7.0` gives `7.`.

    It is empty without letters and digits.

    In doubt two spellings are one person, which protects both of them more.
    """
    if (simple := SIMPLE.fullmatch(text)) is not None:
        return f"{simple[1].lower()}{simple[2]}."
    bare = NO_FRACTION.sub("", "".join(unicodedata.normalize("NFKD", text).casefold().split()))
    # A run of digits in any script becomes ASCII without leading zeros. The dot after it keeps `1-23` apart from
    # `12-3`.
    return "".join(
        f"{''.join(str(int(digit)) for digit in part[1]).lstrip('0')}." if part[1] else part[0]
        for part in PARTS.finditer(bare)
    )


def with_persons(table: Table, column: str) -> Table:
    """Return the table without the rows that have no person's id.

    Such a row may belong to a person who has others. Treating it as a new person would let that one count twice.

    Raises:
        DataFileInvalid: it has no such column.
    """
    place = _place(table, column)
    # `cells` are the column's different values, and `codes` has each row's position among them.
    cells, codes = distinct(table.columns[place])
    is_blank = np.array([not person_id(read_cell_text(cell)) for cell in cells], np.bool_)
    return table.drop_rows(table.numbers(place).gaps | is_blank[codes], WITHOUT_PERSON)


def person_keys(table: Table, column: str) -> Persons:
    """Return a number for each row that depends only on its person's id, and so is the same in every file."""
    cells, codes = _index_ids(table.columns[_place(table, column)])
    # The first eight bytes of an id's hash are its number, which may be negative.
    digests = (hashlib.sha256(person_id(read_cell_text(cell)).encode()).digest()[:8] for cell in cells)
    return np.frombuffer(b"".join(digests), "<i8")[codes]


def _index_ids(cells: Cells) -> tuple[list[Cell], Array]:
    """Return what `distinct` does, in any order. Each piece of a large file has most ids, so all are sorted at once."""
    if not isinstance(cells, PackedColumn) or cells.indexed:
        return distinct(cells)
    parts = [*cells.read_parts()]
    if not parts or any(part.dtype.kind != "S" for part in parts):
        return distinct(cells)
    texts = np.concatenate(parts)
    words = texts.astype(f"S{-(-texts.itemsize // 8) * 8}").view(np.uint64).reshape(len(texts), -1)
    # Integers sort several times as fast as texts, so each text is hashed, eight bytes at a time.
    hashes = np.zeros(len(texts), np.uint64)
    for word in words.T:
        hashes = (hashes ^ word) * MIXER
        hashes ^= hashes >> np.uint64(32)
    different, codes = np.unique(hashes, return_inverse=True)
    examples = np.empty(len(different), np.intp)
    examples[codes] = np.arange(len(codes))
    return decode_cells(texts[examples]).tolist(), codes


def number_persons(tables: Sequence[Table], column: str | None) -> Persons:
    """Return the person of each row of these tables, in their order, as numbers from 0.

    Without a column each row is a person.
    """
    if column is None or not tables:
        return np.arange(sum(map(len, tables)))
    keys = np.concatenate([person_keys(table, column) for table in tables])
    return np.asarray(np.unique(keys, return_inverse=True)[1])


def _place(table: Table, column: str) -> int:
    """Return the position of the column of persons. The text says what the error expects if it is missing."""
    return table.place(column, f"one for {option('person_column')}")
