"""Read a table's file of any length as a stream of tables, in constant memory.

Predictions use this, because they read each row alone. An import needs the whole table, and calls `read_table`.
"""

from collections import Counter
from collections.abc import Hashable, Iterator
from pathlib import Path

from edgetrain.common.spool import Spool
from edgetrain.common.text.figures import counted
from edgetrain.common.text.remarks import Remarks
from edgetrain.inputs.tables.reading import Reading, Skipped, find_layout, join_pieces, read_rows
from edgetrain.inputs.tables.renaming import apply_renames
from edgetrain.inputs.tables.table import Table
from edgetrain.notes import find_note


def read_pieces(path: Path, reading: Reading) -> Iterator[Table]:
    """Yield a file's rows as tables, of which some may be empty. Rows of totals stay. Raises as `read_table` does."""
    layout = find_layout(path, reading)
    skipped = Skipped()
    for piece in read_rows(reading, layout, skipped):
        table = join_pieces(path, reading, layout, [piece], skipped, Spool())
        skipped.clear()
        yield apply_renames(reading.apply(table), reading.rename_columns, reading.rename_values)


class PieceNotes:
    """Joins the notes of a table's pieces in constant memory.
    A remark lists the rows of its first piece, and counts later ones.
    """

    def __init__(self) -> None:
        #: By the kind of remark: the notes of the first piece that has it, and the rows of the others.
        self._first: dict[Hashable, list[tuple[str, str]]] = {}
        self._later = Counter[Hashable]()
        self._unit = ""

    def add(self, piece: Table) -> None:
        """Add the next piece's notes."""
        known = {*self._first}
        self._unit = piece.unit
        for remark, what in piece.notes:
            rows = find_note(what, "rows")
            kind = _find_kind(remark)
            if kind not in known:
                self._first.setdefault(kind, []).append((remark, what))
            # A remark about the whole file comes again with each piece, and is not counted. `rows.amount` is the number
            # of rows that a remark names.
            elif rows and (remark, what) not in self._first[kind]:
                self._later[kind] += rows.amount

    def list_sentences(self) -> list[str]:
        """Return a sentence for each remark."""
        remarks = Remarks()
        for kind, notes in self._first.items():
            for remark, what in notes:
                remarks.name(remark, what)
            if self._later[kind]:
                remarks.name(notes[-1][0], f"and {counted(self._later[kind], f'later {self._unit}')}")
        return remarks.sentences()


def _find_kind(remark: str) -> Hashable:
    """Return what the same remark has in common in all pieces. One on unknown categories quotes those of its piece."""
    if note := find_note(remark, "unknown_categories"):
        return note.code, note.subject
    return remark
