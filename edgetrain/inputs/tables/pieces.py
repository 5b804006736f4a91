"""Read a table's file of any length as a stream of tables, in constant memory."""

from collections.abc import Iterator
from pathlib import Path

from edgetrain.common.spool import Spool
from edgetrain.inputs.tables.reading import Reading, Skipped, find_layout, join_pieces, read_rows
from edgetrain.inputs.tables.renaming import apply_renames
from edgetrain.inputs.tables.table import Table


def read_pieces(path: Path, reading: Reading) -> Iterator[Table]:
    """Yield a file's rows as tables, of which some may be empty. Rows of totals stay. Raises as `read_table` does."""
    layout = find_layout(path, reading)
    skipped = Skipped()
    for piece in read_rows(reading, layout, skipped):
        table = join_pieces(path, reading, layout, [piece], skipped, Spool())
        skipped.clear()
        yield apply_renames(reading.apply(table), reading.rename_columns, reading.rename_values)
