"""Recognise the tables of Delta Lake, Iceberg and Hudi, and read them with their own libraries.

Such a table's folder keeps files with replaced and deleted rows, and only its *log* says which rows count. So its files
are never read by themselves. The libraries are not dependencies, and each is imported only for its own tables.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final

from edgetrain.common.text.names import listed
from edgetrain.errors import DataFileInvalid, ExtraMissing
from edgetrain.inputs.tables.parquet import ArrowRows
from edgetrain.inputs.tables.partitions import is_partition, read_partitions

#: A version of an Iceberg table's metadata, such as `v3.metadata.json` or `00003-UUID.metadata.json`.
ICEBERG_VERSION: Final = re.compile(r"v?(\d+)\b.*\.metadata\.json")


@dataclass(frozen=True)
class LogFormat:
    """A format of tables with a log.

    Attributes:
        name: what messages call such a table.
        package: its library.
        folder: the subfolder with the log.
        files: a pattern of files that this has.
        scan: takes the table's folder and the values of a partition, and returns a function that reads batches of
            Arrow. These may have rows of other partitions, too.
    """

    name: str
    package: str
    folder: str
    files: str
    scan: Callable[[Path, Mapping[str, str]], Callable[[], Any]]


@dataclass(frozen=True)
class TableLog:
    """The log of the table in the folder `root`."""

    format: LogFormat
    root: Path

    @property
    def folder(self) -> Path:
        """The folder of the log itself."""
        return self.root / self.format.folder

    def open_rows(self, path: Path) -> ArrowRows:
        """Return the current rows of the table, or of its partition at `path`.

        Raises:
            ExtraMissing: the library is not installed.
            DataFileInvalid: it cannot read the table, or the path is another part of it.
        """
        folders = path.resolve().relative_to(self.root).parts
        # Iceberg has all its rows below this folder.
        folders = folders[folders[:1] == ("data",) and self.format is ICEBERG :]
        is_a_part = DataFileInvalid(
            f"{path} is a part of {self.format.name}, and may have deleted rows: expected the whole table, {self.root}"
        )
        # Hudi's folder `time=2024-03-01` may have rows whose column `time` has other values.
        if not path.is_dir() or not all(map(is_partition, folders)) or (folders and self.format is HUDI):
            raise is_a_part
        self._require_packages()
        import pyarrow as pa
        import pyarrow.compute as pc

        values = read_partitions(folders)
        with self._refuse_errors():
            scan = self.format.scan(self.root, {name: value for name, value in values.items() if value})
            schema = scan().schema
        # Iceberg may divide by something that is only derived from a column, such as `time_day`.
        if not values.keys() <= {*schema.names}:
            raise is_a_part

        def read() -> Iterator[Any]:
            with self._refuse_errors():
                for batch in scan():
                    rows = batch
                    for name, value in values.items():
                        cells = rows[name]
                        rows = rows.filter(
                            pc.equal(cells, pa.scalar(value).cast(cells.type)) if value else cells.is_null()
                        )
                    yield rows

        return ArrowRows(path, schema, read)

    def list_top_partitions(self) -> list[Path]:
        """Return the folders at the top that have the current rows, if all are partitions. Raises as `open_rows`."""
        if self.format is not DELTA:
            return []
        self._require_packages()
        from deltalake import DeltaTable

        with self._refuse_errors():
            files = [*map(Path, DeltaTable(self.root).file_uris())]
        tops = {file.relative_to(self.root).parts[0] if file.is_relative_to(self.root) else "" for file in files}
        folders = [self.root / top for top in sorted(tops)]
        return folders if all(map(is_partition, tops)) and all(map(Path.is_dir, folders)) else []

    def _require_packages(self) -> None:
        if missing := [name for name in (self.format.package, "pyarrow") if find_spec(name) is None]:
            raise ExtraMissing(
                f"{self.root} is {self.format.name}, whose log says which rows count. Reading it needs "
                f"{listed(missing)}: run `pip install {' '.join(missing)}`, or export the table as CSV or Parquet"
            )

    @contextmanager
    def _refuse_errors(self) -> Iterator[None]:
        try:
            yield
        # The libraries raise many types, down to `Exception` itself.
        except Exception as error:
            raise DataFileInvalid(
                f"{self.root} is {self.format.name} that {self.format.package} cannot read ({error}): "
                "expected a complete copy, or an export of it as CSV or Parquet"
            ) from error


def find_own_log(folder: Path) -> TableLog | None:
    """Return the log of a table whose own folder this is."""
    for one in LOG_FORMATS:
        if (folder / one.folder).is_dir() and any((folder / one.folder).glob(one.files)):
            return TableLog(one, folder.resolve())
    return None


def find_log(path: Path) -> TableLog | None:
    """Return the log of the table that a file or folder is, or is a part of."""
    real = path.resolve()
    return next(filter(None, map(find_own_log, (real, *real.parents))), None)


def _scan_delta(root: Path, values: Mapping[str, str]) -> Callable[[], Any]:
    import pyarrow as pa
    from deltalake import DeltaTable

    table = DeltaTable(root)
    # The predicate only spares the files of other partitions, so it can leave out what would need escapes.
    terms = [f"\"{name}\" = '{value}'" for name, value in values.items() if not {*name, *value} & {*"\"'\\"}]
    # In one thread, the rows have the same order each time, unless the table has deletion vectors.
    settings = {"datafusion.execution.target_partitions": 1}

    def scan() -> Any:
        rows = pa.RecordBatchReader.from_stream(
            table.scan(predicate=" AND ".join(terms) or None, session_config=settings)
        )
        # The scan has views of texts, which pyarrow can neither filter nor sort.
        return rows.cast(pa.schema(table.schema().to_arrow())) if "_view" in str(rows.schema) else rows

    return _sort_rows(scan().read_all()) if "deletionVectors" in (table.protocol().reader_features or ()) else scan


def _scan_iceberg(root: Path, _values: Mapping[str, str]) -> Callable[[], Any]:
    from pyiceberg.catalog.noop import NoopCatalog
    from pyiceberg.io.pyarrow import PyArrowFile, PyArrowFileIO
    from pyiceberg.serializers import FromInputFile
    from pyiceberg.table import StaticTable

    file = str(_choose_iceberg_metadata(root / ICEBERG.folder))
    metadata = FromInputFile.table_metadata(PyArrowFileIO().new_input(file))
    written = f"{metadata.location.rstrip('/')}/"

    class LocalFiles(PyArrowFileIO):
        """Iceberg names its files by the address at which they were written. This reads those of the user's folder."""

        def new_input(self, location: str) -> PyArrowFile:
            inside = Path(location.removeprefix(written))
            if not location.startswith(written) or inside.is_absolute() or ".." in inside.parts:
                raise ValueError(f"its file {location} is outside its folder")
            return super().new_input(str(root / inside))

    table = StaticTable(("edgetrain", root.name), metadata, file, LocalFiles(), NoopCatalog("edgetrain"))
    return table.scan().to_arrow_batch_reader


def _choose_iceberg_metadata(folder: Path) -> Path:
    """Return the newest version, or raise `ValueError` if only a catalog can say which that is."""
    numbers = {path: int(found[1]) for path in folder.iterdir() if (found := ICEBERG_VERSION.fullmatch(path.name))}
    last = max(numbers.values(), default=None)
    newest = sorted(path for path, number in numbers.items() if number == last)
    if len(newest) != 1:
        raise ValueError(f"only its catalog knows whether {listed([path.name for path in newest]) or 'a file'} counts")
    return newest[0]


def _scan_hudi(root: Path, _values: Mapping[str, str]) -> Callable[[], Any]:
    import pyarrow as pa
    from hudi import HudiTable

    table = HudiTable(str(root))
    batches = table.read()
    rows = pa.Table.from_batches(batches) if batches else table.get_schema().empty_table()
    # Hudi adds columns for its own bookkeeping.
    return _sort_rows(rows.select([name for name in rows.column_names if not name.startswith("_hoodie_")]))


def _sort_rows(rows: Any) -> Callable[[], Any]:
    """Return a scan of rows that their library gives in another order each time, sorted by all their columns."""
    import pyarrow as pa

    keys = [(field.name, "ascending") for field in rows.schema if not pa.types.is_nested(field.type)]
    return partial(pa.Table.to_reader, rows.sort_by(keys) if keys else rows)


ICEBERG: Final = LogFormat("an Iceberg table", "pyiceberg", "metadata", "*.metadata.json", _scan_iceberg)
DELTA: Final = LogFormat("a Delta table", "deltalake", "_delta_log", "*", _scan_delta)
HUDI: Final = LogFormat("a Hudi table", "hudi", ".hoodie", "hoodie.properties", _scan_hudi)
LOG_FORMATS: Final = (DELTA, HUDI, ICEBERG)
