"""Read a device's training data: the arrays in a folder, all of one client. They never leave the device."""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import TaskSpec
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.runtime.examples import FloatArray, check_form, checked_examples, checked_inputs, read_arrays
from edgetrain.text.folders import files_in

ENDING: Final = ".npz"


@dataclass(frozen=True)
class _File:
    name: str
    x: npt.NDArray[Any]
    y: npt.NDArray[Any]


class DataFolder:
    """The examples in a folder. `refresh` reads the files again if one has changed, so a device may continue to collect data."""

    def __init__(self, folder: Path, say: Callable[[str], None]) -> None:
        """Read the files.

        Raises:
            DataFileInvalid: there is none, or one is invalid.
        """
        self._folder, self._say = folder, say
        self._marks = self._look()
        self._files = self._read()

    def __len__(self) -> int:
        return sum(len(file.y) for file in self._files)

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

    def examples(self, spec: TaskSpec) -> tuple[FloatArray, npt.NDArray[Any]]:
        """Return all examples in the program's format.

        Raises:
            DataFileInvalid: a file belongs to another task.
            UsageError: the task learns from pictures with objects.
        """
        if spec.kind == "detection":
            raise UsageError(f"task {spec.task} is a detector: devices can only train tasks with arrays as input")
        steps = spec.y[0].shape
        parts = [
            checked_examples(
                file.name, file.x, file.y, shape=spec.x.shape, labels=spec.labels, kind=spec.kind, steps=steps
            )
            for file in self._files
        ]
        return np.concatenate([x for x, _ in parts]), np.concatenate([y for _, y in parts])

    def _look(self) -> dict[Path, tuple[int, int]]:
        marks = {}
        for path in files_in(self._folder, {ENDING}):
            try:
                about = path.stat()
            except FileNotFoundError:  # deleted meanwhile
                continue
            marks[path] = about.st_mtime_ns, about.st_size
        return marks

    def _read(self) -> list[_File]:
        if not self._marks:
            raise DataFileInvalid(f"{self._folder} has no *{ENDING}: expected at least one, with arrays x and y")
        files: list[_File] = []
        for path in self._marks:
            arrays = read_arrays(path, ("x", "y"))
            x, y = arrays["x"], arrays["y"]
            # The task is known only when there is work: until then check that all files have the same form.
            check_form(str(path), x, y)
            alike = not files or x[0].size == files[0].x[0].size
            shape = x.shape[1:] if alike else files[0].x.shape[1:]
            checked_inputs(str(path), x, shape)
            if y.dtype.kind == "f" and not np.isfinite(y).all():
                sample = np.argwhere(~np.isfinite(y))[0][0]
                raise DataFileInvalid(f"{path}, sample {sample}: y is {y[sample]}: expected a label")
            files.append(_File(str(path), x, y))
        return files
