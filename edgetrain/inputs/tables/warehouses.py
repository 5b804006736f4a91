"""Read a table that is a file or a warehouse's folder (`warehouse_files.py`), with the columns of its partitions.

A folder gives the table that one file with the same rows would give. Its rows are numbered through all parts. All
partitions below it are columns, and those above a table are if they are asked for (`select_asked`).
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from importlib.util import find_spec
from itertools import takewhile
from pathlib import Path
from typing import Final

import numpy as np

from edgetrain.common.spool import Spool
from edgetrain.common.text.names import plain
from edgetrain.errors import DataFileInvalid, ExtraMissing
from edgetrain.inputs.tables.headers import read_top_rows, read_typed_header
from edgetrain.inputs.tables.parquet import ArrowRows, open_parquet_parts
from edgetrain.inputs.tables.parsed_files import keep_parsed_files, recall
from edgetrain.inputs.tables.partitions import add_columns, is_partition, read_partitions, select_asked
from edgetrain.inputs.tables.reading import (
    Layout,
    Reading,
    Skipped,
    build_table,
    find_layout,
    join_pieces,
    read_rows,
    read_table,
)
from edgetrain.inputs.tables.renaming import apply_renames
from edgetrain.inputs.tables.sheets import Sheet, is_parquet
from edgetrain.inputs.tables.stacking import stack_tables
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.table_logs import find_log
from edgetrain.inputs.tables.totals import without_totals
from edgetrain.inputs.tables.warehouse_files import list_parts

#: The rows of a text's parts that are stacked for the head of their table.
HEAD_ROWS: Final = 100


def read_stored_table(path: Path, reading: Reading) -> Table:
    """Read the table of a file or a folder.

    Raises:
        ExtraMissing: a package that reads it is not installed.
        DataFileInvalid: as in `read_table`; or a file belongs to a table with a log.
    """
    unrenamed = _postpone_renames(reading)
    if path.is_dir():
        table = _read_folder(path, unrenamed)
    else:
        _refuse_logged_file(path)
        table = read_table(path, unrenamed)
    return complete_table(table, path, reading)


def complete_table(table: Table, path: Path, reading: Reading) -> Table:
    """Return rows from this path with the columns that they get from outside, and with the user's renames."""
    asked = {*map(plain, reading.names)}
    values = {name: "" for name in reading.filled if plain(name) in asked}
    values |= select_asked(path if path.is_dir() else path.parent, reading)
    # The parts in all partitions may have one name, so notes name these, too.
    above = [*takewhile(is_partition, reversed(path.parent.parts))]
    table = replace(table, name="/".join([*reversed(above), table.name]))
    return apply_renames(add_columns(table, values), reading.rename_columns, reading.rename_values)


def find_stored_layout(path: Path, reading: Reading) -> Layout | None:
    """Return where a file or a folder has its table. Each part in a folder of text has its own, so that gives None."""
    if not path.is_dir():
        _refuse_logged_file(path)
        return find_layout(path, reading)
    rows = _open_folder(path)
    return None if rows is None else _make_layout(rows, reading)


def _make_layout(rows: ArrowRows, reading: Reading) -> Layout:
    names = (*reading.names, *reading.rename_columns)
    known = frozenset((*names, *reading.words))
    sheet = Sheet(rows.path.name, partial(rows.read_rows, known), pieces=partial(rows.read_pieces, known))
    header = read_typed_header(str(rows.path), sheet, names, has_names=reading.header is not False)
    return Layout(sheet, header, header.line, units=(), notes=(), is_typed=True)


def read_head(path: Path, reading: Reading) -> Table:
    """Return the first rows of a file or a folder, without the user's renames. Raises as `read_stored_table` does."""
    if (layout := find_stored_layout(path, reading)) is None:
        heads: list[Table] = []
        for part in list_parts(path):
            if sum(map(len, heads)) < HEAD_ROWS:
                heads.append(_add_partitions(read_head(part, reading), path, part))
        head = _stack_parts(path, heads)
    else:
        # Rows of another width would be refused, and the head only has to show the columns.
        rows = [row for row in read_top_rows(layout.sheet) if len(row[1]) == len(layout.header.names)]
        head = build_table(path, reading, layout, rows)
    return complete_table(head, path, _postpone_renames(reading))


def survey_parts(folder: Path) -> tuple[list[Path], tuple[str, ...]]:
    """Return the parts with rows of a folder that is one table, and the columns that may be missing in some.

    A table with a log or without rows is its own only part.
    """
    if (rows := _open_folder(folder)) is None:
        return list_parts(folder) or [folder], ()
    return [part for part, count in rows.parts if count] or [folder], tuple(rows.list_names())


def _postpone_renames(reading: Reading) -> Reading:
    """Return a reading that expects the old names and values, but leaves them, because they may be of a partition."""
    if not (reading.rename_columns or reading.rename_values):
        return reading
    # An old name that is a number stands for a column without a name.
    names = (*reading.names, *(name for name in reading.rename_columns if not name.isdigit()))
    words = (*reading.words, *(old for changes in reading.rename_values.values() for old in changes))
    return replace(reading, names=names, words=words, rename_columns={}, rename_values={})


def _refuse_logged_file(path: Path) -> None:
    """Raise `DataFileInvalid` for one of the files of a table with a log, which are all Parquet."""
    if path.is_file() and is_parquet(path) and (log := find_log(path.resolve().parent)) is not None:
        log.open_rows(path)


def _open_folder(folder: Path) -> ArrowRows | None:
    """Return the rows of a table with a log or of Parquet parts, and None if there are other parts or none."""
    return recall(
        folder,
        "its rows",
        lambda _: _open_parts(folder) if (log := find_log(folder)) is None else log.open_rows(folder),
    )


def _open_parts(folder: Path) -> ArrowRows | None:
    parts = list_parts(folder)
    if not parts or not all(map(is_parquet, parts)):
        return None
    if find_spec("pyarrow") is None:
        raise ExtraMissing(f"{folder} has Parquet files, which need pyarrow: run `pip install pyarrow`, or export CSV")
    below = [read_partitions(part.parts[len(folder.parts) : -1]) for part in parts]
    return open_parquet_parts(folder, parts, [*dict.fromkeys(name for values in below for name in values)])


def _read_folder(folder: Path, reading: Reading) -> Table:
    if (rows := _open_folder(folder)) is None:
        # In this block the parts share one spool, and so one allowance of memory.
        with keep_parsed_files():
            tables = [*_read_text_parts(folder, reading)]
        return replace(_stack_parts(folder, tables), parts=[(Path(table.where), len(table)) for table in tables])
    layout = _make_layout(rows, reading)

    def parse(spool: Spool) -> Table:
        pieces = read_rows(reading, layout, Skipped())
        table = join_pieces(folder, reading, layout, pieces, Skipped(), spool)
        return replace(table, partitions=rows.partitions, parts=rows.parts)

    table = recall(folder, layout.header, parse)
    return without_totals(reading.apply(replace(table, notes=[*table.notes])), reading.totals or "keep")


def _read_text_parts(folder: Path, reading: Reading) -> Iterator[Table]:
    """Yield the table of each part, with the columns of its partitions."""
    # A part's last row is no total, unless the user says so.
    of_part = replace(reading, totals=reading.totals or "keep")
    for part in list_parts(folder):
        yield _add_partitions(read_table(part, of_part), folder, part)


def _add_partitions(table: Table, folder: Path, part: Path) -> Table:
    return add_columns(table, read_partitions(part.parts[len(folder.parts) : -1]))


def _stack_parts(folder: Path, parts: Sequence[Table]) -> Table:
    """Return the tables of a folder's parts as one."""
    if not parts:
        return Table(str(folder), folder.name, (), [], np.empty(0, np.int64))
    if other := next((part for part in parts if len(part) and part.has_header != parts[0].has_header), None):
        raise DataFileInvalid(
            f"{parts[0].where} and {other.where} are parts of one table, but only one begins with names: "
            "expected a header in all or in none"
        )
    table = stack_tables(parts)
    return replace(table, where=str(folder), name=folder.name, unit="row", lines=np.arange(len(table)) + 1)
