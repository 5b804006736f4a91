"""Read one file for each client: arrays (`.npz`) or a table. The file's name is the client's."""

import hashlib
from abc import abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any, ClassVar, Final

import numpy as np
import numpy.typing as npt

from edgetrain.datasets.copies import Beginnings, copies_among
from edgetrain.datasets.owners import client_ids
from edgetrain.datasets.sources import ClientPart, ClientSource, checked_examples
from edgetrain.datasets.tables.columns import Wanted
from edgetrain.datasets.tables.headers import listed
from edgetrain.datasets.tables.sheet_choice import Form, NoLabels
from edgetrain.datasets.tables.sheets import most_rows
from edgetrain.datasets.tables.table import Table, in_order, read_table
from edgetrain.datasets.tables.targets import Targets
from edgetrain.datasets.train_test_split import HoldOut as HoldOut
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.runtime.examples import expected_number, first_outside, read_arrays
from edgetrain.tasks.base import Task
from edgetrain.text.classes import Classes
from edgetrain.text.folders import files_in, shown_in

#: A client's whole table is in memory: with ten columns it takes some 300 MB.
MOST_ROWS: Final = 1_000_000
#: Usual names for the parts of a data set that is not divided by owner.
PARTS: Final = frozenset({"train", "training", "test", "testing", "val", "valid", "validation", "dev", "eval"})
WITHOUT_EXAMPLES: Final = "Skipped, because they have no examples"

Arrays = tuple[npt.NDArray[Any], npt.NDArray[Any]]


class ClientFiles(ClientSource):
    """A folder with one file for each client. A file's name without its extension is the client's: `Station 7.csv` is of `Station-7`.

    The constructor reads the files' hashes.
    """

    endings: ClassVar[tuple[str, ...]]

    def __init__(self, task: Task, folder: Path, hold_out: HoldOut) -> None:
        self._task = task
        self._files = files_in(folder, self.endings)
        if not self._files:
            *others, last = (f"*{ending}" for ending in self.endings)
            wanted = f"{', '.join(others)} or {last}" if others else last
            raise DataFileInvalid(f"{folder} has no {wanted}: expected one file per client")
        if len(self._files) > 1 and all(path.stem.lower() in PARTS for path in self._files):
            raise DataFileInvalid(
                f"{folder}: {listed([path.name for path in self._files])} are parts of one data set: expected one file per client "
                "(for data without owners, read them in the task's `load`, and import with --clients)"
            )
        self._clients = client_ids(path.stem for path in self._files)
        self._hashes: dict[str, str] = {}
        for path in self._files:
            client = self._clients[path.stem]
            if client in self._hashes:
                same = listed([other.name for other in self._files if other.stem == path.stem])
                raise DataFileInvalid(f"{folder}: {same} belong to client {client}: expected one file per client")
            self._hashes[client] = _sha256(path)
        copies = copies_among({path.name: self._hashes[self._clients[path.stem]] for path in self._files})
        self._copies = [path for path in self._files if path.name in copies]
        self._others = sorted(path.name for path in shown_in(folder) if path not in self._files)
        self._files = [path for path in self._files if path.name not in copies]
        self._hold_out = replace(hold_out, clients=len(self._files))
        #: What was left out or is notable -> the files concerned.
        self._remarks: dict[str, list[str]] = {}
        self._beginnings = Beginnings()

    def description(self) -> Mapping[str, Any]:
        """Return the files by hash, and how test examples are chosen."""
        files = {client: self._hashes[client] for client in (self._clients[path.stem] for path in self._files)}
        return {"kind": self.kind, "files": files, "hold_out": asdict(self._hold_out)}

    def __len__(self) -> int:
        """Return the number of parts: two for each file (one for a client with one example)."""
        return 2 * len(self._files)

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, file by file, sorted by name."""
        self._remarks, self._beginnings = {}, Beginnings()
        for name in self._others:
            self._remark(f"Skipped, because the files of clients end in {' or '.join(self.endings)}", name)
        for path in self._copies:
            self._remark("Skipped, because they are copies of other files", path.name)
        for path in self._files:
            read = self._read(path)
            if read is None:
                continue
            x, y, test = read
            client = self._clients[path.stem]
            yield ClientPart(client, False, *checked_examples(self._task, str(path), x, y))
            if test is not None:
                yield ClientPart(client, True, *checked_examples(self._task, f"{path}, test set", *test))
        self.notes = [f"{remark}: {listed(files)}" for remark, files in self._remarks.items()]

    def _remark(self, remark: str, name: str) -> None:
        self._remarks.setdefault(remark, []).append(name)

    @abstractmethod
    def _read(self, path: Path) -> tuple[npt.NDArray[Any], npt.NDArray[Any], Arrays | None] | None:
        """Return `x`, `y`, and the same for the test part if the file has one.

        For a client without examples, add a note and return None.
        """

    def _split(self, path: Path, x: npt.NDArray[Any], y: npt.NDArray[Any]) -> tuple[Any, Any, Arrays | None]:
        """Choose the client's test examples. The examples are checked first, so that errors give a sample's number in the file."""
        x, y = checked_examples(self._task, str(path), x, y)
        self._look_for_copies(path, x, y)
        held_out = self._hold_out.rows(self._clients[path.stem], len(y))
        return x[~held_out], y[~held_out], (x[held_out], y[held_out]) if held_out.any() else None

    def _look_for_copies(self, path: Path, x: npt.NDArray[Any], y: npt.NDArray[Any]) -> None:
        other = self._beginnings.other_file(path.name, x, y)
        if other:
            self._remark(f"Starts with the same examples as {other}; if it is a copy, they are used twice", path.name)


class NpzSource(ClientFiles):
    """`x` [n, ...] and `y` [n] of each client; `test_x` and `test_y`, if present, are its test part."""

    kind: ClassVar[str] = "npz"
    endings: ClassVar[tuple[str, ...]] = (".npz",)

    def _read(self, path: Path) -> tuple[npt.NDArray[Any], npt.NDArray[Any], Arrays | None] | None:
        arrays = read_arrays(path, ("x", "y", "test_x", "test_y"))
        if arrays["x"].shape[:1] == arrays["y"].shape[:1] == (0,):
            self._remark(WITHOUT_EXAMPLES, path.name)
            return None
        if ("test_x" in arrays) != ("test_y" in arrays):
            raise DataFileInvalid(
                f"{path} contains {', '.join(arrays)}: expected x and y, and test_x and test_y or neither"
            )
        if "test_x" in arrays:
            self._look_for_copies(path, *checked_examples(self._task, str(path), arrays["x"], arrays["y"]))
            return arrays["x"], arrays["y"], (arrays["test_x"], arrays["test_y"])
        return self._split(path, arrays["x"], arrays["y"])


class CsvSource(ClientFiles):
    """Tables with a line of column names: one column of labels, all others are an example's numbers.

    A label is one of the task's names, or a class's number. If several labels or numbers are learned, each has a column with the task's
    name for it. The task's previous data, or else the first table, determine the order of the other columns.
    """

    kind: ClassVar[str] = "csv"
    endings: ClassVar[tuple[str, ...]] = (".csv", ".tsv", ".txt", ".xlsx", ".xls", ".xlsm", ".ods", ".parquet")

    def __init__(
        self, task: Task, folder: Path, hold_out: HoldOut, label_column: str | None = None, encoding: str | None = None
    ) -> None:
        super().__init__(task, folder, hold_out)
        wanted = Wanted(task.x.size, task.name)
        names = _learned_columns(task, label_column)
        learned = Targets(names) if task.kind in ("multilabel", "regression") else Classes(task.labels)
        self._form = Form(names[0], learned, wanted, MOST_ROWS, encoding)

    def description(self) -> Mapping[str, Any]:
        """Return the description of all client files, with the labels' column, and the encoding if one was chosen."""
        named = {"encoding": self._form.encoding} if self._form.encoding else {}
        moved = {"columns": [*self.earlier_columns]} if self.earlier_columns and self._is_moved() else {}
        return {**super().description(), "label_column": self._form.label, **named, **moved}

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, file by file, after checking that no client has too many examples."""
        self._form = replace(self._form, wanted=Wanted(self._task.x.size, self._task.name))
        for path in self._files:
            if most_rows(path) > MOST_ROWS:
                self._table(path)
        yield from super().__iter__()

    def _read(self, path: Path) -> tuple[npt.NDArray[Any], npt.NDArray[Any], Arrays | None] | None:
        table = self._table(path)
        if table is None or not len(table.y):
            self._remark("Skipped, because they are not tables" if table is None else WITHOUT_EXAMPLES, path.name)
            return None
        for line in table.totals:
            self._remark("Skipped rows with totals", f"{path.name}, {table.unit} {line}")
        for name in table.others:
            self._remark(f"Skipped the column {name}", path.name)
        if not self._form.wanted.names:
            table, is_moved = in_order(table, self.earlier_columns)
            self.columns = table.columns
            self._remark(
                f"Input columns, in the order of {'the data before' if is_moved else path.name}",
                listed([name or "(without a name)" for name in table.columns]),
            )
            wanted = replace(self._form.wanted, names=table.columns, first=str(path), units=table.units)
            self._form = replace(self._form, wanted=wanted)
        with np.errstate(over="ignore"):  # values too large for float32 become infinite and are refused
            wrong = first_outside(table.x.astype(np.float32), self._task.x_range)
        if wrong is not None:
            sample, column = wrong
            raise DataFileInvalid(
                f"{path}, {table.unit} {table.lines[sample]}, sample {sample}: {table.columns[column]} is "
                f"{table.x[wrong]:g}: expected {expected_number(self._task.x_range)}"
            )
        return self._split(path, table.x, table.y)

    def _is_moved(self) -> bool:
        """Return whether the first table has the columns of the task's previous data in another order."""
        tables = map(self._table, self._files)
        first = next((table for table in tables if table is not None and len(table.y)), None)
        return first is not None and in_order(first, self.earlier_columns)[1]

    def _table(self, path: Path) -> Table | None:
        return client_table(path, self._form, self._files)


def client_table(path: Path, form: Form, files: Sequence[Path]) -> Table | None:
    """Read a client's table, one of `files`. None: it is text next to tables, such as a README.txt."""
    try:
        return read_table(path, form)
    except NoLabels:
        if path.suffix.lower() == ".txt" and any(other.suffix.lower() != ".txt" for other in files):
            return None
        raise


def _learned_columns(task: Task, named: str | None) -> tuple[str, ...]:
    """Return the columns that are learned. A single one may have another name than in the task."""
    if task.kind not in ("multilabel", "regression"):
        return (named or task.label_column,)
    if named is not None and len(task.labels) > 1:
        raise UsageError(
            f"task {task.name} predicts {len(task.labels)} columns, {listed(task.labels)}: --label-column cannot be used"
        )
    return task.labels if named is None else (named,)


def _sha256(path: Path) -> str:
    if not path.stat().st_size:
        raise DataFileInvalid(f"{path} is empty: expected a client's examples")
    with path.open("rb") as opened:
        return hashlib.file_digest(opened, "sha256").hexdigest()
