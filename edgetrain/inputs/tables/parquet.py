"""Read the rows of a Parquet file. pyarrow is imported only for such a file, because devices lack it.

A `Row` is a row's number and its cells as Python values. A `Block` has many rows as one array for each column, which is
faster for large files. Each function imports what it needs of pyarrow.
"""

from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.phases import track
from edgetrain.common.text.numbers import Cell
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.blocks import Block, Row, Rows, encode_cells

if TYPE_CHECKING:
    from pyarrow.parquet import ParquetFile

#: Rows that are read from a Parquet file at a time.
PARQUET_ROWS: Final = 1_000
#: What pyarrow raises for a value that Python's types cannot hold, such as a date after the year 9999, or text that is
#: not UTF-8.
PARQUET_CELL_ERRORS: Final = (OverflowError, ValueError)
#: Whole numbers below this keep all their digits as floats.
MAX_WHOLE: Final = 1e15


def read_parquet_rows(path: Path) -> Iterator[Row]:
    """Yield the names as row 0, and then all rows, or raise `DataFileInvalid` if the file is damaged."""
    from pyarrow import ArrowException

    file = _open(path)
    yield 0, [*file.schema_arrow.names]
    number = 0
    try:
        for batch in file.iter_batches(PARQUET_ROWS):
            for cells in zip(*(_convert_column(column) for column in batch.columns), strict=True):
                number += 1
                yield number, cells
    except (ArrowException, OSError) as error:
        raise DataFileInvalid(f"{path}, after row {number}: {error}: the file is damaged") from error


def read_parquet_pieces(path: Path, begin: int, *, min_rows: int, piece_bytes: int) -> Iterator[Rows]:
    """Yield a file's rows in pieces, for a caller that wants those after the row `begin`.

    If `begin` is 0, a file of at least `min_rows` gives blocks of about `piece_bytes`. Otherwise the pieces are lists
    of all rows, including the names. Raises `DataFileInvalid` if the file is damaged.
    """
    from pyarrow import ArrowException

    file = _open(path)
    # Blocks cannot skip rows. These lists have all rows, and the caller drops those up to `begin` by their numbers.
    if begin or file.metadata.num_rows < min_rows:
        rows = read_parquet_rows(path)
        # This calls the function until it returns an empty list.
        yield from iter(lambda: [*islice(rows, PARQUET_ROWS)], [])
        return
    number = 0
    # The rows of a block, at eight bytes for each cell.
    size = piece_bytes // (8 * len(file.schema_arrow)) + 1
    # The columns are decoded in this thread, without Arrow's pool of threads. `track` shows the progress.
    batches = file.iter_batches(size, use_threads=False)
    try:
        for batch in track(f"Reading {path.name}", batches, file.metadata.num_rows // size + 1):
            yield Block(number + 1 + np.arange(len(batch)), [*map(_convert_to_array, batch.columns)])
            number += len(batch)
    except (ArrowException, OSError) as error:
        raise DataFileInvalid(f"{path}, after row {number}: {error}: the file is damaged") from error


def _convert_to_array(column: Any) -> Array:
    """Return a Parquet file's column as that of a `Block`.

    Numbers become float64, with NaN for a null, unless they are integers that would lose digits. Texts and time stamps
    become an array of text, in which a null is empty. Any other column keeps its Python objects.
    """
    from pyarrow import types

    if types.is_floating(column.type) or types.is_integer(column.type):
        values: Array = column.to_numpy(zero_copy_only=False).astype(np.float64)
        if types.is_floating(column.type) or not (np.abs(values) >= MAX_WHOLE).any():
            return values
    cells = _convert_column(column)
    if types.is_timestamp(column.type) or all(isinstance(cell, str | None) for cell in cells):
        return encode_cells(["" if cell is None else str(cell) for cell in cells])
    return np.array(cells, object)


def _convert_column(column: Any) -> list[Cell]:
    """Return a column's values. Lists and records become text."""
    try:
        cells = column.to_pylist()
    except PARQUET_CELL_ERRORS:
        cells = [*map(_convert_scalar, column)]
    return [str(cell) if isinstance(cell, list | dict) else cell for cell in cells]


def _convert_scalar(scalar: Any) -> Any:
    """Return a value, or else a text that is refused with its row if the column is used."""
    try:
        return scalar.as_py()
    except PARQUET_CELL_ERRORS:
        return f"an invalid {scalar.type}"


def _open(path: Path) -> "ParquetFile":
    from pyarrow import ArrowException
    from pyarrow.parquet import ParquetFile

    try:
        # These options read the file through a small buffer, and not whole column chunks in advance, which saves
        # memory.
        file = ParquetFile(path, buffer_size=2**16, pre_buffer=False)
        list(file.schema_arrow.names)  # damaged names show only when they are decoded
    except (ArrowException, OSError, UnicodeDecodeError) as error:
        raise DataFileInvalid(f"{path} is not a valid Parquet file: {error}") from error
    return file
