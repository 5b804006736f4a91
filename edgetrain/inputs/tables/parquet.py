"""Read the rows of a Parquet file, or of many that are one table. pyarrow is imported only then: devices lack it.

A `Row` is a row's number and its cells as Python values. A `Block` has many rows as one array for each column, which is
faster for large tables. `known` are the names and categories that the reader expects (`nested.py`).
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import batched, compress, islice
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from edgetrain.common.phases import track
from edgetrain.common.text.names import plain
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables import text_rows
from edgetrain.inputs.tables.blocks import Block, Row, Rows

if TYPE_CHECKING:
    from pyarrow.parquet import ParquetFile

#: Rows that become Python's values at a time.
PARQUET_ROWS: Final = 1_000
#: The parts in one of pyarrow's data sets, which keeps the metadata of all its files in memory.
OPEN_PARTS: Final = 64


@dataclass(frozen=True)
class ArrowRows:
    """The rows of the table at `path`, which `read` yields as Arrow's batches. Their `count` may be unknown.

    All methods raise `DataFileInvalid` if a file is damaged.
    """

    path: Path
    schema: Any
    read: Callable[[], Iterator[Any]]
    count: int | None = None
    #: The columns that come from the names of folders.
    partitions: tuple[str, ...] = ()
    #: The files of a folder, each with its number of rows.
    parts: Sequence[tuple[Path, int]] = ()

    def list_names(self, known: Collection[str] = ()) -> list[str]:
        """Return the names of the columns."""
        import pyarrow as pa

        from edgetrain.inputs.tables.arrow_cells import flatten_batch

        empty = pa.record_batch([pa.nulls(0, field.type) for field in self.schema], names=self.schema.names)
        return [name for name, _ in flatten_batch(empty, self._lengths, known)]

    def read_rows(self, known: Collection[str]) -> Iterator[Row]:
        """Yield the names as row 0, and then all rows."""
        from edgetrain.inputs.tables.arrow_cells import convert_to_cells, flatten_batch

        yield 0, self.list_names(known)
        for before, batch in self._read_batches(PARQUET_ROWS):
            columns = (convert_to_cells(column) for _, column in flatten_batch(batch, self._lengths, known))
            yield from enumerate(zip(*columns, strict=True), before + 1)

    def read_pieces(self, known: Collection[str], begin: int) -> Iterator[Rows]:
        """Yield the rows in pieces, for a caller that wants those after the row `begin`.

        If `begin` is 0, a table that is not known to be small gives blocks. Otherwise the pieces are lists of all rows,
        including the names.
        """
        from edgetrain.inputs.tables.arrow_cells import convert_to_array, flatten_batch

        # Blocks cannot skip rows. These lists have all rows, and the caller drops those up to `begin` by their numbers.
        if begin or (self.count is not None and self.count < text_rows.MIN_BLOCK_LINES):
            rows = self.read_rows(known)
            # This calls the function until it returns an empty list.
            yield from iter(lambda: [*islice(rows, PARQUET_ROWS)], [])
            return
        size = _count_block_rows(len(self.list_names(known)))
        for before, batch in track(
            f"Reading {self.path.name}", self._read_batches(size), (self.count or 0) // size + 1
        ):
            columns = [convert_to_array(column) for _, column in flatten_batch(batch, self._lengths, known)]
            yield Block(before + 1 + np.arange(len(batch)), columns)

    @cached_property
    def _lengths(self) -> dict[str, int]:
        from edgetrain.inputs.tables.arrow_cells import measure_lists

        return measure_lists(self.schema, (batch for _, batch in self._read_batches(PARQUET_ROWS)))

    def _read_batches(self, size: int) -> Iterator[tuple[int, Any]]:
        """Yield batches of `size` rows, however the files divide them, each after the number of the rows before it."""
        import pyarrow as pa

        before = 0
        held: list[Any] = []
        count = 0
        try:
            for batch in self.read():
                held.append(batch)
                count += len(batch)
                if count >= size:
                    joined = pa.concat_batches(held) if len(held) > 1 else batch
                    for begin in range(0, count - size + 1, size):
                        yield before, joined.slice(begin, size)
                        before += size
                    held = [joined.slice(count - count % size)]
                    count %= size
            if count:
                yield before, pa.concat_batches(held)
        except (pa.ArrowException, OSError) as error:
            raise DataFileInvalid(f"{self.path}, after row {before + count}: {error}: the file is damaged") from error


def open_parquet(path: Path) -> ArrowRows:
    """Return the rows of a file, or raise `DataFileInvalid`."""
    file = _open(path)
    size = _count_block_rows(file.metadata.num_columns)
    return ArrowRows(
        path, file.schema_arrow, lambda: _open(path).iter_batches(size, use_threads=False), file.metadata.num_rows
    )


def open_parquet_parts(folder: Path, parts: Sequence[Path], partitions: Sequence[str]) -> ArrowRows:
    """Return the rows of a folder's parts, whose folders give the columns `partitions` unless the files have them.

    A part has gaps in the columns that only others have. Raises `DataFileInvalid` if their types contradict each other.
    """
    import pyarrow as pa
    import pyarrow.dataset as ds

    schema = last = pa.schema([])
    counts = []
    # The columns that all files have.
    shared = {*map(plain, partitions)}
    for part in parts:
        file = _open(part)
        counts.append(file.metadata.num_rows)
        # The columns of a part without rows may have any type.
        if file.metadata.num_rows and not file.schema_arrow.equals(last):
            last = file.schema_arrow
            shared &= {*map(plain, last.names)}
            try:
                schema = pa.unify_schemas([schema, _loosen(last)], promote_options="permissive")
            except pa.ArrowException as error:
                raise DataFileInvalid(
                    f"{part} does not fit the parts before it ({error}): expected one table"
                ) from error
    if not any(counts):
        return ArrowRows(folder, _open(parts[0]).schema_arrow, lambda: iter(()), 0)
    # As texts, values such as 007 keep their spelling.
    added = pa.schema((name, pa.string()) for name in partitions if plain(name) not in shared)
    schema = pa.schema([*added, *(field for field in schema if field.name not in added.names)])

    def read() -> Iterator[Any]:
        for group in batched(compress(parts, counts), OPEN_PARTS, strict=False):
            dataset = ds.dataset(
                [str(part.absolute()) for part in group],
                schema,
                "parquet",
                partitioning=ds.partitioning(added, flavor="hive"),
                partition_base_dir=str(folder.absolute()),
            )
            # Nothing is read in advance, as in `_open`.
            yield from dataset.to_batches(
                batch_size=_count_block_rows(len(schema)),
                batch_readahead=0,
                fragment_readahead=0,
                fragment_scan_options=ds.ParquetFragmentScanOptions(pre_buffer=False, use_buffered_stream=True),
                use_threads=False,
            )

    return ArrowRows(folder, schema, read, sum(counts), tuple(added.names), [*zip(parts, counts, strict=True)])


def _loosen(schema: Any) -> Any:
    """Return a part's columns without what may differ between parts: how texts are stored, and whether nulls are."""
    import pyarrow as pa

    kinds = (one.type.value_type if pa.types.is_dictionary(one.type) else one.type for one in schema)
    return pa.schema(
        zip(schema.names, (pa.large_string() if one == pa.string_view() else one for one in kinds), strict=True)
    )


def _count_block_rows(columns: int) -> int:
    """Return the rows of a block, at eight bytes for each cell."""
    return text_rows.PIECE_CHARACTERS // (8 * max(columns, 1)) + 1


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
