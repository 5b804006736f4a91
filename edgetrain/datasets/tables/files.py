"""The tables of an import, in files or in DataFrames, with what the user says about them.

`Tables` hides where the tables come from, and yields them one at a time with their clients. It keeps only the last file
in memory. The survey for a new task (`survey.py`) and the import itself (`rows.py`) both read through it.

A `Table` has the named columns of cells of one file or DataFrame. A `ClientFolder` lists a folder's files, and takes
each file or subfolder at its top for a client. A `Reading` says how text becomes cells, and which column names are
expected. `Remarks` collects notes for the user, each with the files that it concerns.
"""

import hashlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Self

import numpy as np

from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.arrays.client_files import WITHOUT_EXAMPLES, ClientFolder
from edgetrain.datasets.holdout.sources import NO_SOURCES
from edgetrain.datasets.owners import client_ids
from edgetrain.datasets.tables.frames import apply_header_option, convert_to_table
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.cells import is_number
from edgetrain.inputs.tables.endings import ENDINGS, find_table_ending, strip_table_ending
from edgetrain.inputs.tables.headers import choose_sheet
from edgetrain.inputs.tables.persons import WITHOUT_PERSON, with_persons
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.sheets import NoTable, read_sheets
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.warehouses import read_stored_table


@dataclass(frozen=True)
class TableOptions:
    """How tables are read, and what their columns are.

    Attributes:
        reading: how the text of a file becomes cells.
        label_column: the column that is learned, if the user has named it.
        client_column: the column that names each row's client.
        clients: a number of made-up clients, among which all rows are divided.
        alpha: the Dirichlet parameter of that division. Without it, the division is even.
        ignored: the columns that are not inputs.
        kept: the columns that are inputs although they would be left out, as a clock would.
        owner: the name of a site or a device that reads its own data. All tables below the folder belong to it.
        person_column: the column of an owner's tables that says whose each row is.
        texts: the columns of free text.
        sources: the column of the rows' sources, or `NO_SOURCES`. By default it is searched.
        label_columns: the columns that are learned, if the user has named several. `label_column` is then None.
        group_column: the column by which an evaluation groups the rows.
        event_column: for survival, the value of `--event-column`.
    """

    reading: Reading = field(default_factory=Reading)
    label_column: str | None = None
    client_column: str | None = None
    clients: int | None = None
    alpha: float | None = None
    ignored: tuple[str, ...] = ()
    kept: tuple[str, ...] = ()
    owner: str | None = None
    person_column: str | None = None
    texts: tuple[str, ...] = ()
    sources: str | None = None
    label_columns: tuple[str, ...] = ()
    group_column: str | None = None
    event_column: str | None = None

    def with_labels(self, names: Sequence[str]) -> Self:
        """Return the options with these label columns, of which there may be none, one or several."""
        if len(names) > 1:
            return replace(self, label_column=None, label_columns=tuple(names))
        return replace(self, label_column=next(iter(names), None), label_columns=())

    @property
    def label_names(self) -> tuple[str, ...]:
        """All label columns that the user has named."""
        return (self.label_column,) if self.label_column else self.label_columns

    @property
    def source_column(self) -> str | None:
        """The column of the rows' sources, if the user or the owner has named one."""
        return self.person_column or (None if self.sources == NO_SOURCES else self.sources)

    @property
    def names_clients(self) -> bool:
        """Whether each table is a client. That is so unless `--client-column` or `--clients` is given."""
        return self.client_column is None and self.clients is None


class Tables:
    """Tables by the name of their client: the files of a folder, one file, or DataFrames."""

    def __init__(self, given: Path | ClientFolder | Mapping[str, Any], options: TableOptions) -> None:
        """List the tables of a path, of a folder, or of a mapping from clients to DataFrames. No table is read yet.

        Raises:
            DataFileInvalid: see `ClientFolder`.
        """
        self.options = options
        # The file that was read last: its path, how it was read, and its table.
        self._last: tuple[Path, Reading, Table] | None = None
        given = (
            ClientFolder(given, ENDINGS, options.owner, names_clients=options.names_clients)
            if isinstance(given, Path)
            else given
        )
        # The tables are either in `_folder` or in `_frames`, which has the DataFrames by client id.
        self._folder = given if isinstance(given, ClientFolder) else None
        frames = {} if isinstance(given, ClientFolder) else given
        ids = client_ids(frames)
        self._names = [*frames]
        self._frames = {ids[name]: frames[name] for name in sorted(frames, key=ids.__getitem__)}

    def __len__(self) -> int:
        """Return the number of clients that the tables are named after."""
        return len(self._frames if self._folder is None else {*self._folder.clients.values()})

    def hashes(self) -> Mapping[str, str]:
        """Return the SHA-256 of each table."""
        if self._folder is not None:
            return self._folder.hashes
        return {client: _digest(convert_to_table(client, frame)) for client, frame in self._frames.items()}

    def remarks(self) -> Remarks:
        """Return new remarks, which name the files that are left out and the clients that are renamed."""
        are_clients = self.options.names_clients
        remarks = Remarks() if self._folder is None else self._folder.remarks(are_clients=are_clients)
        client_ids(self._names if are_clients else (), remarks)
        return remarks

    def check_clients(self, labels: Collection[str]) -> None:
        """Raise `DataFileInvalid` if the clients would be the partitions by one of these columns of labels."""
        if self._folder is not None:
            self._folder.check_clients(labels)

    def read(self, reading: Reading, remarks: Remarks) -> Iterator[tuple[str, Table]]:
        """Yield the tables that have rows, with their clients.

        With a `person_column`, only rows that name a person count.

        Raises:
            DataFileInvalid: a file cannot be read.
        """
        options = self.options
        roles = *options.label_names, options.client_column, options.source_column
        named = [name for name in (*roles, *options.ignored, *options.kept, *options.texts) if name]
        # A file's header is found by the names that it is expected to have, so those of the options are added.
        reading = replace(reading, names=(*reading.names, *named))
        for client, read in self._read_all(reading, remarks):
            table = read
            if len(table) and options.person_column is not None:
                table = with_persons(table, options.person_column)
                if not len(table):
                    remarks.name(WITHOUT_PERSON, table.name)
                    continue
            if len(table):
                yield client, table
            else:
                remarks.name(WITHOUT_EXAMPLES, table.name)
        self.forget()

    def _read_all(self, reading: Reading, remarks: Remarks) -> Iterator[tuple[str, Table]]:
        """Yield every table with its client."""
        for client, frame in self._frames.items():
            yield client, self.read_frame(client, frame, reading)
        if (folder := self._folder) is None:
            return
        folder.check_clients([*filter(None, [self.options.label_column])])
        reading = replace(reading, names=(*reading.names, *folder.partitions))
        has_others = any(find_table_ending(path) != ".txt" for path in folder.files.values())
        for key, path in folder.files.items():
            if _is_prose(path, reading, has_others=has_others):
                remarks.name("Skipped, because they are not tables", path.name)
            else:
                yield folder.clients[key], self._file(path, reading)

    def read_frame(self, name: str, frame: Any, reading: Reading) -> Table:
        """Return a DataFrame, or a dict of columns, as a table with this `name`.

        The table keeps the DataFrame's column names, unless the user says that there is no header.
        """
        return reading.apply_to_typed_rows(apply_header_option(convert_to_table(name, frame), self.options.reading))

    def find_origin(self, table: Table) -> str:
        """Return the name of the folder's top-level file or subfolder that contains the table which was read last.

        `table` has to be that table. For a DataFrame, the result is the table's own name.
        """
        return table.name if self._folder is None or self._last is None else self._folder.origins[self._last[0]]

    @property
    def last_file(self) -> Path | None:
        """The file of the table that was read last."""
        return None if self._last is None else self._last[0]

    def forget(self) -> None:
        """Free the memory of the table that was read last."""
        self._last = None

    def _file(self, path: Path, reading: Reading) -> Table:
        """Read a file, or return it from the cache, because an import reads its first table twice in a row."""
        if self._last is None or self._last[:2] != (path, reading):
            self._last = None  # frees the previous table before the next one is read
            self._last = path, reading, read_stored_table(path, reading)
        # Callers add notes, which must not reach the cached table.
        return replace(self._last[2], notes=[*self._last[2].notes])

    def places(self, table: Table) -> tuple[int | None, list[int], list[int]]:
        """Return the positions of the columns that the options name.

        Returns:
            The column of clients or None, the ignored columns including that of the sources, and the kept columns.

        Raises:
            DataFileInvalid: one is missing.
        """
        options = self.options
        client = None
        if options.client_column is not None:
            client = table.place(options.client_column, "one for --client-column")
        ignored = [table.place(name, f"one for {option('ignore_column')}") for name in options.ignored]
        if options.person_column is not None:
            ignored.append(table.place(options.person_column, f"one for {option('person_column')}"))
        kept = [table.place(name, "one for --keep-column") for name in options.kept]
        if options.person_column is None and options.source_column is not None:
            place = table.place(options.source_column, f"one for {option('sources')}, or {NO_SOURCES}")
            if len(table) and table.numbers(place).gaps.all():
                raise DataFileInvalid(
                    f"{table.where}: {option('sources')} names {options.source_column}, which is empty: "
                    "expected each row's id"
                )
            ignored += [] if place in kept else [place]
        return client, ignored, kept


def _is_prose(path: Path, reading: Reading, *, has_others: bool) -> bool:
    """Return whether a `.txt` file is prose, and so is skipped.

    Only a `README.txt` is examined, or any `.txt` file if the folder `has_others`: files with another extension.
    """
    is_examined = has_others or strip_table_ending(path.name).lower() == "readme"
    if find_table_ending(path) != ".txt" or path.is_dir() or not is_examined:
        return False
    try:
        _, top = choose_sheet(str(path), read_sheets(path, reading.encoding, ()), reading.names)
    except NoTable:
        return True
    # `top` has the file's first rows. It is prose if fewer than half of them have several cells and a number.
    return 2 * sum(len(cells) > 1 and any(map(is_number, cells)) for _, cells in top) < len(top)


def _digest(table: Table) -> str:
    """Return the SHA-256 of a table's column names and cells, in hex."""
    total = hashlib.sha256(repr(table.names).encode())
    for cells in table.columns:
        # The bytes of an array of objects would be memory addresses, so its cells are hashed as text.
        total.update(repr(cells.tolist()).encode() if cells.dtype == object else np.asarray(cells).tobytes())
    return total.hexdigest()
