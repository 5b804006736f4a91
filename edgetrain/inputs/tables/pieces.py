"""Read a table's file of any length as a stream of tables, in constant memory.

Predictions use this, because they read each row alone. An import needs the whole table, and calls `read_table`.

A *piece* is a run of consecutive rows. A table's *notes* are pairs of a *remark*, such as that lines were skipped, and
what it concerns, such as a list of rows. Either text may be a `Note`: a string with a code, which `find_note` checks.
"""

from collections import Counter
from collections.abc import Hashable, Iterator
from pathlib import Path

from edgetrain.common.spool import Spool
from edgetrain.common.text.figures import counted
from edgetrain.common.text.remarks import Remarks
from edgetrain.inputs.tables.reading import Reading, Skipped, join_pieces, read_rows
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.warehouses import complete_table, find_stored_layout, read_stored_table
from edgetrain.notes import find_note


def read_pieces(path: Path, reading: Reading) -> Iterator[Table]:
    """Yield the rows of a file or a folder as tables, of which some may be empty. Raises as `read_stored_table` does.

    Unlike that, it does not remove rows that are totals of other rows. A folder of text is one piece.
    """
    if (layout := find_stored_layout(path, reading)) is None:
        yield read_stored_table(path, reading)
        return
    # It collects the lines that are not rows. They become notes of the current piece, and are then forgotten.
    skipped = Skipped()
    for piece in read_rows(reading, layout, skipped):
        # A `Spool` holds a table's cells. Each piece gets a new one, so that earlier pieces can be freed.
        table = join_pieces(path, reading, layout, [piece], skipped, Spool())
        skipped.clear()
        yield complete_table(reading.apply(table), path, reading)


class PieceNotes:
    """Joins the notes of a table's pieces in constant memory.

    A remark lists the rows of the first piece that has it, and only counts those of later pieces.
    """

    def __init__(self) -> None:
        #: By the kind of remark: the notes of the first piece that has it, and the rows of the others.
        self._first: dict[Hashable, list[tuple[str, str]]] = {}
        self._later = Counter[Hashable]()
        #: What messages call a row of this file, such as "line".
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
    """Return a key that is equal for the same remark in all pieces.

    That is usually its text. But a remark on unknown categories quotes those of its piece, so its key is its code and
    its column.
    """
    if note := find_note(remark, "unknown_categories"):
        return note.code, note.subject
    return remark
