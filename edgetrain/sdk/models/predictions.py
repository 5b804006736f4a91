"""`edgetrain.predict`: apply a published model to raw rows, arrays or images."""

import csv
import re
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TextIO

import numpy as np
import numpy.typing as npt

from edgetrain import keys
from edgetrain.contracts.trainers import without_onnx
from edgetrain.detection.detections import Detection
from edgetrain.errors import ProgramInvalid, UsageError
from edgetrain.prediction.answers import Answers
from edgetrain.prediction.predictor import Predictor
from edgetrain.sdk.models.inputs import Parts, inputs_of
from edgetrain.tables.cells import is_number
from edgetrain.tables.table import Table
from edgetrain.tasks.silence import quiet
from edgetrain.text.paths import from_home
from edgetrain.text.printable import UNFIT

if TYPE_CHECKING:
    from edgetrain.sdk.argument_types import RowsLike

#: The places from which a spreadsheet would run text as a formula. One that splits at another separator ignores our quotes.
FORMULA: Final = re.compile(r"""(?:^|(?<=[,;|]))(?=[\s"]*[=+\-@\uff1d\uff0b\uff0d\uff20])""")
#: Characters that end a cell or a row, or control a terminal.
CONTROL: Final = re.compile(rf"[\t\n]|{UNFIT.pattern}")
BOX: Final = ("xmin", "ymin", "xmax", "ymax")


@dataclass(frozen=True)
class Predictions:
    """A model's answers for rows, arrays or images, in their order.

    Attributes:
        labels: The task's classes, labels or numbers.
        values: For each row and each of `labels`, the probability, the predicted number, or the score of the best object. If each step
            has a class: [rows, *steps, labels].
        classes: The most likely class of each row; None if a row has no single class.
        lines: The number of each row in its table's file; otherwise counted from 0.
        notes: The rows, columns and files that were left out, the gaps that were filled, and unknown categories.
        files: The file of each row, if they are images' files or in several files.
        objects: A detector's objects in each image, best first: `label` (a position in `labels`), `score`, `xmin` to `ymax`.
        version: The version that answered, unless the model was a folder or a simulation's.
    """

    labels: tuple[str, ...]
    values: npt.NDArray[np.float64]
    classes: tuple[str, ...] | None
    lines: npt.NDArray[np.int64]
    notes: tuple[str, ...]
    files: tuple[str, ...] | None = None
    objects: tuple[tuple[Detection, ...], ...] | None = None
    version: int | None = None

    def write(self, file: TextIO) -> None:
        """Write them as CSV: the file if there are `files`, the line, the predicted class, and a column for each label.

        If each step has a class, each step has a row. A detector has a row for each object, or an empty one for an image without any.
        """
        rows, labels = csv.writer(file, lineterminator="\n"), [*map(_as_text, self.labels)]
        places = [[line] for line in self.lines.tolist()]
        if self.files is not None:
            places = [[_as_text(name), *place] for name, place in zip(self.files, places, strict=True)]
        first = ["line"] if self.files is None else ["file", "line"]
        if self.objects is not None:
            rows.writerow([*first, "prediction", "score", *BOX])
            for place, found in zip(places, self.objects, strict=True):
                rows.writerows([[*place, labels[one.label], *one.row()[1:]] for one in found] or [[*place, *[""] * 6]])
            return
        has_steps = self.values.ndim > 2  # rows, labels
        has_class = has_steps or self.classes is not None
        rows.writerow([*first, *["step"] * has_steps, *["prediction"] * has_class, *labels])
        for place, steps in zip(places, self.values.reshape(len(places), -1, len(labels)).tolist(), strict=True):
            for step, values in enumerate(steps):
                best = [labels[values.index(max(values))]] * has_class
                rows.writerow([*place, *[step] * has_steps, *best, *(f"{value:.7g}" for value in values)])


def predict(model: str | Path, rows: "RowsLike") -> Predictions:
    """Apply a model to new rows, arrays or images, on this machine. They are read and encoded as its training data were.

    Args:
        model: The folder of a downloaded version, or that of a simulation.
        rows: A table's file, a DataFrame, a dict of columns, a list of dicts, or `DataOptions(csv=FILE, ...)`; an array, or its `.npy` or
            `.npz` file; an image's file or bytes, or a list of them; or a folder of such files. It needs no labels.

    Raises:
        UsageError: The folder has no model, the model does not take such input, or a column is missing or has an invalid cell.
    """
    folder = _folder_of(model)
    try:
        with quiet():  # LiteRT prints a greeting
            predictor = Predictor(folder)
    except ProgramInvalid as error:
        raise UsageError(str(error)) from error
    parts = inputs_of(predictor.interface, predictor.form, rows)
    return joined(parts, [predictor.predict(part.inputs, words=parts.words) for part in parts.parts])


def _folder_of(model: str | Path) -> Path:
    """Return the folder with the model's files. A simulation has a `model.tflite` among its published versions."""
    folder = from_home(model)
    found = [folder / name for name in (keys.MODEL_FILE, keys.ONNX_SPEC_FILE) if (folder / name).is_file()][:1]
    found = found or sorted(folder.glob(f"models/*/*/*/{keys.MODEL_FILE}"))
    if not found and (folder / "export" / keys.ONNX_FILE).is_file():
        raise UsageError(
            f"the {keys.ONNX_FILE} in {folder / 'export'} has failed its check when it was exported: correct what that message "
            "named in the trainer's export, and download or simulate it again"
        )
    if not found and any(
        any(folder.glob(name))
        for name in (keys.STATE_DICT_FILE, keys.TRAINER_FILE, f"models/*/*/*/{keys.TRAINER_FILE}")
    ):
        raise UsageError(without_onnx(f"the task in {model}", "download or simulate it again, by its file"))
    if len(found) != 1 or not any(found[0].with_name(name).is_file() for name in (keys.SPEC_FILE, keys.DETECTOR_FILE)):
        raise UsageError(
            f"{model} has no {keys.MODEL_FILE} with its {keys.SPEC_FILE}: expected the folder of `models download` or `simulate --out`"
        )
    return found[0].parent


def predict_with(files: Mapping[str, bytes], rows: Any) -> Predictions:
    """Do the same as `predict` with a version's files in memory."""
    with tempfile.TemporaryDirectory(prefix="edgetrain-") as folder:
        for name, body in files.items():
            Path(folder, name).write_bytes(body)
        return predict(folder, rows)


def joined(parts: Parts, answers: Sequence[Answers], version: int | None = None) -> Predictions:
    """Return the answers for each part of an input as one result."""
    first, values = answers[0], np.concatenate([one.values for one in answers])
    labels, has_class = first.labels, first.interface.kind == "classification" and not first.interface.steps
    lines = [
        part.inputs.lines if isinstance(part.inputs, Table) else np.arange(len(part.inputs)) for part in parts.parts
    ]
    return Predictions(
        labels,
        values,
        tuple(labels[at] for at in values.argmax(1).tolist()) if has_class else None,
        np.concatenate(lines),
        tuple(dict.fromkeys([*parts.notes, *(note for one in answers for note in one.notes)])),
        tuple(name for part in parts.parts for name in part.files) or None,
        None if first.detections is None else tuple(found for one in answers for found in one.detections or ()),
        version,
    )


def _as_text(text: str) -> str:
    """Return a name with escapes for control characters, and an apostrophe before whatever looks like a formula."""
    text = CONTROL.sub(lambda found: found[0].encode("unicode_escape").decode(), text)
    return text if is_number(text) else FORMULA.sub("'", text)
