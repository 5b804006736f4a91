"""Read a device's training data: the arrays or the tables in a folder, all of one client. They never leave the device."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import SAMPLE_WEIGHT, TaskSpec
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.runtime.examples import FloatArray, check_form, checked_examples, checked_inputs, read_arrays
from edgetrain.runtime.weighting import checked_weights
from edgetrain.tables.examples import Form, note_unused
from edgetrain.tables.reading import Reading, read_table
from edgetrain.tables.sheets import ENDINGS
from edgetrain.text.folders import files_in, shown_in
from edgetrain.text.printable import shortened

ENDING: Final = ".npz"


@dataclass(frozen=True)
class _File:
    name: str
    x: npt.NDArray[Any]
    y: npt.NDArray[Any]
    weights: npt.NDArray[Any] | None


class DataFolder:
    """The examples in a folder. `refresh` reads the files again if one has changed, so a device may continue to collect data."""

    def __init__(self, folder: Path, say: Callable[[str], None]) -> None:
        """Read the files.

        Raises:
            DataFileInvalid: there is none, or one is invalid.
        """
        self._folder, self._say = folder, say
        self._told = set[str]()
        self._marks = self._look()
        self._files = self._read()

    def __len__(self) -> int:
        return sum(len(file.y) if isinstance(file, _File) else file[1] for file in self._files)

    def refresh(self) -> None:
        """Read changed files. If one is invalid, report it once and keep the previous data."""
        marks = self._look()
        if marks == self._marks:
            return
        self._marks = marks
        try:
            self._files = self._read()
        except DataFileInvalid as error:
            self._say(f"{error}; training continues with the previous data")

    def examples(self, spec: TaskSpec) -> tuple[FloatArray, dict[str, npt.NDArray[Any]]]:
        """Return all examples in the program's format, and by name their labels, and their weights if they have any.

        Raises:
            DataFileInvalid: a file belongs to another task.
            UsageError: the task learns from pictures with objects.
        """
        if spec.kind == "detection":
            raise UsageError(f"task {spec.task} is a detector: devices can only train tasks with arrays as input")
        files = [file if isinstance(file, _File) else self._encoded(file[0], spec) for file in self._files]
        parts = [
            checked_examples(
                file.name, file.x, file.y, shape=spec.x.shape, labels=spec.labels, kind=spec.kind, steps=spec.y[0].shape
            )
            for file in files
        ]
        labels = {spec.y[0].name: np.concatenate([y for _, y in parts])}
        if any(file.weights is not None for file in files):
            weights = (np.ones(len(file.y)) if file.weights is None else file.weights for file in files)
            labels[SAMPLE_WEIGHT] = np.concatenate(
                [
                    checked_weights(file.name, own, len(file.y), spec.steps)
                    for file, own in zip(files, weights, strict=True)
                ]
            )
        return np.concatenate([x for x, _ in parts]), labels

    def _encoded(self, path: Path, spec: TaskSpec) -> _File:
        """Read a table as an import of the task does."""
        form, columns = Form.of_spec(spec)
        table, y, weights, learned = form.labelled(read_table(path, form.reading(Reading())))
        x = columns.encode(table)
        note_unused(table, [*learned, *map(table.find, columns.names)])
        for remark, what in table.notes:
            self._tell(shortened(f"{remark}: {what}"))
        return _File(str(path), x, y, weights)

    def _tell(self, note: str) -> None:
        """Say a note about the data once."""
        if note not in self._told:
            self._told.add(note)
            self._say(note)

    def _look(self) -> dict[Path, tuple[int, int]]:
        marks = {}
        for path in (
            files_in(self._folder, {ENDING})
            or files_in(self._folder, set(ENDINGS) - {".txt"})
            or files_in(self._folder, ENDINGS)
        ):
            try:
                about = path.stat()
            except FileNotFoundError:  # deleted meanwhile
                continue
            marks[path] = about.st_mtime_ns, about.st_size
        return marks

    def _read(self) -> Sequence[_File | tuple[Path, int]]:
        """Return the arrays, or else each table with its number of rows: only a task says how to read it."""
        if not self._marks:
            raise DataFileInvalid(
                f"{self._folder} has no *{ENDING}: expected at least one, with arrays x and y, or tables"
            )
        if others := sorted(path.name for path in shown_in(self._folder) if path not in self._marks):
            self._tell(f"Skipped files: {', '.join(others)}")
        if any(path.suffix.lower() != ENDING for path in self._marks):
            return [(path, len(read_table(path, Reading(totals="keep")))) for path in self._marks]
        files: list[_File] = []
        for path in self._marks:
            arrays = read_arrays(path, ("x", "y", SAMPLE_WEIGHT))
            x, y = arrays["x"], arrays["y"]
            # The task is known only when there is work: until then check that all files have the same form.
            check_form(str(path), x, y)
            alike = not files or x[0].size == files[0].x[0].size
            shape = x.shape[1:] if alike else files[0].x.shape[1:]
            checked_inputs(str(path), x, shape)
            if y.dtype.kind == "f" and not np.isfinite(y).all():
                sample = np.argwhere(~np.isfinite(y))[0][0]
                raise DataFileInvalid(f"{path}, sample {sample}: y is {y[sample]}: expected a label")
            files.append(_File(str(path), x, y, arrays.get(SAMPLE_WEIGHT)))
        return files
