"""`edgetrain.predict`, which applies a model to raw input, and `Predictions`, its result.

`open_predictor` loads the model from a folder. `answer_in_batches` reads and encodes the input as the training data
were, and has each batch answered; it takes the answering function as an argument, so that endpoints and devices use it,
too. `join_predictions` puts the batches together.

A *log* is a time series. Logs and sounds are *recordings*, which are cut into *windows* that each get an answer. A
window's *span* says where it is in its recording. A *head* is one of a model's several outputs. *Steps* are the places
within one input that each get an answer, such as pixels. A model's *interface* describes its input and its answers.
A device's *personal* model is the shared version, adapted to that device's examples.

`edgetrain.clients.device.installed` is imported within functions, because only a device's folder needs it.
"""

import csv
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal, TextIO, Unpack

import numpy as np
import numpy.typing as npt

from edgetrain import keys
from edgetrain.clients.device.home import belongs_to_device
from edgetrain.common.array_types import Array
from edgetrain.common.decisions import decide_classes
from edgetrain.common.quiet import quiet
from edgetrain.common.text.chosen_thresholds import choose_thresholds
from edgetrain.common.text.figures import counted
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import get_words, option
from edgetrain.common.text.paths import from_home
from edgetrain.common.text.printable import FORMULA, cut_long_lists, escape_controls, shortened
from edgetrain.contracts import Kind
from edgetrain.contracts.heads import Head
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.contracts.trainers import without_onnx
from edgetrain.errors import ProgramInvalid, UsageError
from edgetrain.inputs.encoders import EncodedInputs, InputEncoder
from edgetrain.inputs.examples import SPAN_FIELDS, Span
from edgetrain.inputs.tables.cells import is_number
from edgetrain.models.detection.detections import Detection
from edgetrain.models.evaluation.probabilities import RATIO_RULE
from edgetrain.models.evaluation.verdicts import find_rare_class
from edgetrain.models.inference.answers import Answers
from edgetrain.models.inference.explanations import Explainer, Explanation, join_explanations
from edgetrain.models.inference.outliers import Outliers, describe_outliers, join_outliers
from edgetrain.models.inference.predictor import Predictor
from edgetrain.sdk.arguments.data_options import attach_options
from edgetrain.sdk.models.array_operations import ArrayOperations
from edgetrain.sdk.models.explanation_columns import list_explanation_columns, make_unique
from edgetrain.sdk.models.folder_checks import FOR_PREDICTIONS, check_model_files, make_changed_error
from edgetrain.sdk.models.head_predictions import list_head_columns, split_predictions
from edgetrain.sdk.models.inputs import read_parts
from edgetrain.sdk.models.prediction_arrays import make_array, make_frame
from edgetrain.sdk.models.recording_notes import RecordingNotes
from edgetrain.sdk.models.saved_files import enter_job_folder, read_folder_manifest
from edgetrain.sdk.wording.boundary import word_for_python

if TYPE_CHECKING:
    from edgetrain.sdk.argument_types import RowsLike, ThresholdsLike
    from edgetrain.sdk.arguments.keywords import PredictOptions

BOX: Final = ("xmin", "ymin", "xmax", "ymax")


@dataclass(frozen=True, eq=False, repr=False)
class Predictions(ArrayOperations):
    """A model's answers for rows, arrays, images, or the windows of logs and sounds, in their order.

    They behave like an array with one answer for each row:
    `len`, `np.asarray`, `frame["p"] = ...` and scikit-learn's metrics take them.
    Operators, and methods such as `mean` and `astype`, work as in NumPy. Only pandas' `groupby` needs `to_numpy()`.
    Classes whose names are all integers, numbers or booleans have that type there.
    Several labels are 0 or 1, and silence is None.

    Attributes:
        labels: The task's classes, labels or numbers.
        values: For each row and each of `labels`, the probability, the predicted number,
            or the score of the best object. If each step has its own: [rows, *steps, labels].
        classes: The predicted class of each row; None if a row has no single class. It is empty for silence.
        lines: The number of each row in its table's file; otherwise counted from 0.
        notes: The rows, columns and files that were left out, the gaps that were filled, unknown categories,
            and outliers; and the rule of the thresholds, if a class has reached its own and was not answered.
        files: The file of each row, if they are images' files or in several files.
            Several recordings' bytes are numbered from 0.
        objects: A detector's objects in each image, best first: `label` (a position in `labels`), `score`,
            `xmin` to `ymax`.
        version: The version that answered, unless the model was a downloaded folder or a simulation's.
        starts: Where each window begins: in its log's own time (a number, or a date in ISO 8601),
            or in seconds of its sound.
        ends: Where it ends. For a forecast, this is the time of its last reading.
        at: The time that each forecast is for.
        thresholds: Those of the `labels` that have decided the classes; None if the most likely class has won.
        kind: What the model has learned, such as `classification`.
        outputs: The description of each head, if the model has several.
            `values` then has their numbers in one row, as Keras returns them.
        series: For a long table, the series of each window: its value in the column that names it,
            or several joined by `/`.
        row_index: The labels of the answered rows in the DataFrame that was given, if each row has one answer.
        model: On a device, whether the version's `shared` model has answered, or the device's `personal` one.
        explanation: With `explain=True`, each column's contribution to each answer.
    """

    labels: tuple[str, ...]
    values: npt.NDArray[np.float64]
    classes: tuple[str, ...] | None
    lines: npt.NDArray[np.int64]
    notes: tuple[str, ...]
    files: tuple[str, ...] | None = None
    objects: tuple[tuple[Detection, ...], ...] | None = None
    version: int | None = None
    starts: tuple[float | str, ...] | None = None
    ends: tuple[float | str, ...] | None = None
    at: tuple[float | str, ...] | None = None
    thresholds: tuple[float, ...] | None = None
    kind: Kind | None = None
    row_index: Any = field(default=None, repr=False)
    outputs: tuple[Head, ...] = field(default=(), repr=False)
    series: tuple[str, ...] | None = None
    model: Literal["shared", "personal"] | None = None
    explanation: Explanation | None = None

    def __len__(self) -> int:
        return len(self.values)

    def __iter__(self) -> Iterator[Any]:
        return iter(self.tolist())

    def __getitem__(self, rows: Any) -> Any:
        if not isinstance(rows, str):
            return self._answers[rows]
        if rows not in self.heads:
            raise KeyError(f"the model has no head {rows!r}: expected {', '.join(self.heads) or 'positions of rows'}")
        return self.heads[rows]

    def __repr__(self) -> str:
        shown = np.array2string(self._answers, threshold=20, separator=", ")
        notes = f"; {counted(len(self.notes), 'note')}" if self.notes else ""
        return f"<Predictions for {counted(len(self), 'row')}: {shortened(shown)}{notes}>"

    @property
    def shape(self) -> tuple[int, ...]:
        """The shape of the array of answers."""
        return self._answers.shape

    @property
    def ndim(self) -> int:
        """The number of that array's axes."""
        return self._answers.ndim

    @cached_property
    def heads(self) -> dict[str, "Predictions"]:
        """The predictions of each head of a model with several outputs, by its name.

        `predictions["NAME"]` returns one of them.
        """
        return split_predictions(self)

    @cached_property
    def _answers(self) -> Array:
        # The array may be `values` itself, so only a view of it is made read-only.
        answers = make_array(self).view()
        answers.flags.writeable = False
        return answers

    # `ArrayOperations` compares text with these names, because a class such as "1" is a number in `_answers`.
    def _name_answers(self) -> Array:
        return make_array(self, as_text=True)

    def tolist(self) -> list[Any]:
        """Return the answers as Python's own values."""
        return [*self._answers.tolist()]

    def to_frame(self) -> Any:
        """Return a DataFrame with the column `prediction`, and `probability_CLASS` for each class.

        It has the index of the DataFrame that was given, so `frame.join(...)` is right even if rows were left out.
        The rows of a file have their `line`. Images and windows have columns for their files, series and times.
        Several numbers are in `prediction_LABEL`. An explanation adds the same columns as in `write`.

        Raises:
            ExtraMissing: pandas is not installed.
        """
        return make_frame(self)

    def write(self, file: TextIO, *, header: bool = True) -> None:
        """Write the answers as CSV.

        The columns are the file and the series, if there are any; the line, or a window's times; the class; and one for
        each label. A forecast's column is called `prediction` if its label is the name of an earlier column.

        If each step has a class or numbers, it has a row. A detector has a row for each object, or an empty one for an
        image without any.

        An explanation adds `scale`, `base`, `contribution_COLUMN` for each column, and their `total`.

        Args:
            file: An open text file.
            header: Whether the first line has the names of the columns.
        """
        rows = self._list_rows()
        if not header:
            next(rows)
        csv.writer(file, lineterminator="\n").writerows(rows)

    def _list_rows(self) -> Iterator[Sequence[Any]]:
        """Yield the header and the rows of the CSV file."""
        labels = [*map(as_spreadsheet_text, self.labels)]
        # First come the columns that say which input a row is about. The others depend on the model: a detector, one
        # with several heads, one with an answer for each row, or one with an answer for each step.
        leading = dict[str, Iterable[Any]]()
        if self.files is not None:
            leading["file"] = map(as_spreadsheet_text, self.files)
        if self.series is not None:
            leading["series"] = map(as_spreadsheet_text, self.series)
        if self.starts is None or self.ends is None:
            leading["line"] = self.lines.tolist()
        else:
            leading |= {"start": self.starts, "end": self.ends}
        if self.at is not None:
            leading["at"] = self.at
            labels = ["prediction" if label in leading else label for label in labels]
        if self.classes is not None:
            escaped = {name: as_spreadsheet_text(name) for name in {*self.classes}}
            leading["prediction"] = map(escaped.get, self.classes)
        places = zip(*leading.values(), strict=True)
        if self.objects is not None:
            yield [*leading, "prediction", "score", *BOX]
            for place, found in zip(places, self.objects, strict=True):
                for detection in found:
                    # A detection's row is its label's position, its score and its four edges.
                    yield [*place, labels[detection.label], *detection.row()[1:]]
                if not found:
                    yield [*place, *[""] * 6]  # no class, no score and no edges
            return
        if self.outputs:
            titles, cells = zip(*list_head_columns(self), strict=True)
            yield [*leading, *map(as_spreadsheet_text, titles)]
            yield from zip(*leading.values(), *map(_format_cells, cells), strict=True)
            return
        if self.values.ndim == 2:  # rows, labels
            header = [*leading, *labels]
            explaining = list_explanation_columns(self.explanation, self.values, self.thresholds)
            yield [*header, *make_unique((as_spreadsheet_text(title) for title, _ in explaining), header)]
            columns = [*self.values.T, *(column for _, column in explaining)]
            yield from zip(*leading.values(), *map(_format_cells, columns), strict=True)
            return
        has_classes = self.kind != "regression"
        yield [*leading, "step", *(["prediction"] if has_classes else []), *labels]
        for place, steps in zip(places, self.values.reshape(len(self.values), -1, len(labels)), strict=True):
            chosen = decide_classes(steps, self.thresholds).tolist()
            for step, values in enumerate(steps.tolist()):
                predicted = [labels[chosen[step]]] if has_classes else []
                yield [*place, step, *predicted, *(f"{value:.7g}" for value in values)]


@word_for_python()
def predict(
    model: str | Path,
    rows: "RowsLike",
    *,
    thresholds: "ThresholdsLike | None" = None,
    explain: bool = False,
    **options: "Unpack[PredictOptions]",
) -> Predictions:
    """Apply a model to new rows, arrays, images, logs or sounds, on this machine.

    They are read and encoded as its training data were.

    Args:
        model: The folder of a downloaded version, of a simulation, or of a device.
            If a device runs several tasks, add `/tasks/TASK`.
        rows: A table's file, a DataFrame, a dict of columns, a list of dicts, or `DataOptions(csv=FILE, ...)`;
            an array, or its `.npy` or `.npz` file; the file or the bytes of an image or a sound, or a list of them;
            or a folder of such files. It needs no labels.
        thresholds: A classifier's, in place of its own: `{"fails": 0.1}`, or only `0.1` for
            the rare one of two classes. The classes that are left out share the rest of 1 in their present proportions.
            The largest probability / threshold wins.
        explain: Add each column's contribution to each answer, as `explanation`. This is for trees and regressions.
        **options: Those of `DataOptions` that say how a table or a log is read, such as `missing` and `rate`.

    Raises:
        UsageError: The folder has no model, the model does not take such input,
            or a column is missing or has an invalid cell.
    """
    return join_predictions(predict_in_batches(model, attach_options(rows, options), thresholds, explain=explain))


def predict_in_batches(
    model: str | Path, rows: "RowsLike", thresholds: "ThresholdsLike | None" = None, *, explain: bool = False
) -> Iterator[Predictions]:
    """Yield the result of `predict` in pieces, so that a long table or recording needs bounded memory."""
    predictor, folder, version = open_predictor(model)
    if version is None:
        return _predict_opened(predictor, folder, version, rows, thresholds, explain=explain)
    # Only a device's folder gives a version.
    if explain:
        raise UsageError(
            f"{option('explain')} needs a model's weights, which the device in {model} does not install: "
            "leave it out, or explain the folder of `edgetrain models download`"
        )
    return _predict_as_device(predictor, folder, version, rows, thresholds)


def _predict_as_device(
    shared: Predictor, folder: Path, version: int, rows: "RowsLike", thresholds: "ThresholdsLike | None"
) -> Iterator[Predictions]:
    """Answer with the version in a device's `folder`, or with its personal model if the device does."""
    from edgetrain.clients.device.installed import find_personal_predictor

    notes: list[str] = []
    with quiet():  # LiteRT prints a greeting
        personal = find_personal_predictor(folder, notes.append)
    if personal is not None:
        notes.append(f"These are the answers of the device's personal model of version {version}")
    batches = _predict_opened(personal or shared, folder, version, rows, thresholds)
    return (
        replace(
            batch,
            model="shared" if personal is None else "personal",
            # Only the first batch gets these notes.
            notes=(*(() if position else notes), *batch.notes),
        )
        for position, batch in enumerate(batches)
    )


def _predict_opened(
    predictor: Predictor,
    folder: Path,
    version: int | None,
    rows: "RowsLike",
    thresholds: "ThresholdsLike | None",
    *,
    explain: bool = False,
) -> Iterator[Predictions]:
    """Yield the batches of a loaded model, each with the `version`."""
    # A single number as threshold belongs to the rarer of two classes, which only the manifest shows.
    rare = None
    if thresholds is not None and (manifest := read_folder_manifest(folder)) is not None:
        rare = find_rare_class(manifest)
    answer = replace_answers_thresholds(predictor.answer_examples, predictor.interface, thresholds, rare)
    explainer = Explainer(predictor.spec, predictor.encoder, partial(_read_model_file, folder)) if explain else None
    batches = answer_in_batches(predictor.encoder, rows, answer, explainer)
    return (replace(batch, version=version) for batch in batches)


def _read_model_file(folder: Path, name: str) -> bytes:
    """Return a file that a folder may lack although its model has loaded."""
    try:
        return (folder / name).read_bytes()
    except OSError as error:
        raise make_changed_error(folder / name) from error


def open_predictor(model: str | Path) -> tuple[Predictor, Path, int | None]:
    """Load the model in a user's or a device's folder. Also return the folder of its files, and a device's version.

    Raises:
        UsageError: there is no model, or it is damaged.
    """
    folder, version = _find_device_version(model) or (_find_model_folder(model), None)
    if version is None:  # a device has already checked the files that it installed
        check_model_files(folder, FOR_PREDICTIONS)
    return _load_predictor(folder), folder, version


def _load_predictor(folder: Path) -> Predictor:
    """Load a model. An invalid one is a `UsageError`, because the user has chosen its folder."""
    try:
        with quiet():  # LiteRT prints a greeting
            # With `in_batches`, a table's model answers many rows at once. The folder must exist while it is used.
            return Predictor(folder, in_batches=True)
    except ProgramInvalid as error:
        raise UsageError(str(error)) from error


def replace_answers_thresholds(
    answer: Callable[[EncodedInputs], Answers],
    interface: ModelInterface,
    thresholds: "ThresholdsLike | None",
    rare: str | None,
) -> Callable[[EncodedInputs], Answers]:
    """Return a function that answers as `answer` does, but decides the classes by the caller's `thresholds`.

    Args:
        answer: The model's own answering function. It is returned as it is if `thresholds` is None.
        interface: What the model takes and answers.
        thresholds: As in `predict`.
        rare: The rare one of two classes, to which a single number as threshold belongs.

    Raises:
        UsageError: they do not fit the model with this `interface`.
    """
    if thresholds is None:
        return answer
    chosen = interface.model_copy(update={"thresholds": choose_thresholds(interface, thresholds, rare)})
    # `Answers` decides the classes by the thresholds of its interface, so replacing that is enough.
    return lambda examples: replace(answer(examples), interface=chosen)


def _find_device_version(model: str | Path) -> tuple[Path, int] | None:
    """Return the folder and number of the version that a device runs; None if `model` is not a device's folder."""
    path = from_home(model)
    if not belongs_to_device(path):
        return None
    from edgetrain.clients.device.installed import find_installed, find_task_folder, make_no_version_error

    if (installed := find_installed(find_task_folder(path))) is None:
        raise make_no_version_error(path)
    folder, manifest = installed
    return folder, manifest.version


def _find_model_folder(model: str | Path) -> Path:
    """Return the folder with the model's files. A simulation has a `model.tflite` among its published versions."""
    folder = enter_job_folder(from_home(model))
    found = [folder / name for name in (keys.MODEL_FILE, keys.ONNX_SPEC_FILE) if (folder / name).is_file()][:1]
    # A simulation's folder has a copy of ModelsBucket in `models`, so a version is in `models/models/TASK/VERSION`.
    found = found or sorted(folder.glob(f"models/*/*/*/{keys.MODEL_FILE}"))
    # The next two errors are for a trainer: a task's own training code, whose model predicts only as an ONNX export.
    if not found and (folder / "export" / keys.ONNX_FILE).is_file():
        raise UsageError(
            f"the {keys.ONNX_FILE} in {folder / 'export'} has failed its check when it was exported: "
            "correct what that message named in the trainer's export, and download or simulate it again"
        )
    if not found and any(
        any(folder.glob(name))
        for name in (keys.STATE_DICT_FILE, keys.TRAINER_FILE, f"models/*/*/*/{keys.TRAINER_FILE}")
    ):
        raise UsageError(without_onnx(f"the task in {model}", "download or simulate it again, by its file"))
    if len(found) != 1 or not any(found[0].with_name(name).is_file() for name in (keys.SPEC_FILE, keys.DETECTOR_FILE)):
        raise UsageError(
            f"{model} has no {keys.MODEL_FILE} with its {keys.SPEC_FILE}: "
            "expected the folder of `edgetrain models download` or `edgetrain simulate --save`"
        )
    return found[0].parent


def predict_from_files(
    files: Mapping[str, bytes], rows: Any, thresholds: "ThresholdsLike | None" = None, *, explain: bool = False
) -> Predictions:
    """Do the same as `predict` with a version's files in memory."""
    return join_predictions(predict_batches_from_files(files, rows, thresholds, explain=explain))


def predict_batches_from_files(
    files: Mapping[str, bytes], rows: Any, thresholds: "ThresholdsLike | None" = None, *, explain: bool = False
) -> Iterator[Predictions]:
    """Do the same as `predict_in_batches` with a version's files in memory."""
    with tempfile.TemporaryDirectory(prefix="edgetrain-") as folder:
        for name, body in files.items():
            Path(folder, name).write_bytes(body)
        found = _find_model_folder(folder)
        yield from _predict_opened(_load_predictor(found), found, None, rows, thresholds, explain=explain)


def answer_in_batches(
    encoder: InputEncoder, data: Any, answer: Callable[[EncodedInputs], Answers], explainer: Explainer | None = None
) -> Iterator[Predictions]:
    """Read and encode an input, and yield what `answer` gives for each batch, with its place in the input.

    The last batch has the notes on the outliers of all, and on what was irregular in several recordings.
    """
    # A part is the input for one call of the encoder, such as a table or one of several recordings.
    parts = read_parts(encoder, data)
    interface = encoder.interface
    has_class = interface.kind == "classification" and not interface.steps
    # Faults in short tables and in arrays show here, before the first answer. Longer input is read as its batches are
    # consumed.
    encoded = [encoder.encode(part.inputs, get_words()) for part in parts.parts]
    # Each batch is held back until the next one exists, because the last one gets the notes on the whole input.
    held: Predictions | None = None
    outliers: tuple[Outliers, ...] = ()
    totals = RecordingNotes()
    first_has_series: bool | None = None
    for part, batches in zip(parts.parts, encoded, strict=True):
        done = 0
        # With several recordings, `watch` adds up their notes, and skips one that has no whole window.
        for batch in totals.watch(batches, part.files[0]) if len(encoded) > 1 else batches:
            if held is not None:
                yield held
            named = replace(batch, files=tuple(part.files or ()))
            answers = answer(named)
            # Recordings that were given as bytes have no file names, so their positions (`instances`) are used.
            files = tuple(part.files or map(str, batch.instances))
            outliers = join_outliers([*outliers, *answers.outliers])
            times = _collect_span_fields(batch.spans)
            cut = answers.describe_cut(listed([named.name_row(row) for row in answers.cut_rows]))
            held = Predictions(
                answers.labels,
                answers.values,
                tuple(name or "" for name in answers.choose_classes()) if has_class else None,
                np.arange(done, done + len(batch)) if batch.table is None else batch.table.lines,
                (*parts.notes, *map(cut_long_lists, batch.notes), *cut, *_explain_outweighed_classes(answers)),
                # A single file is repeated for each of its rows.
                files * len(batch) if len(files) == 1 else files or None,
                answers.detections,
                starts=times.get("start"),
                ends=times.get("end"),
                at=times.get("at"),
                thresholds=answers.interface.thresholds,
                kind=interface.kind,
                outputs=interface.heads or (),
                series=times.get("series"),
                explanation=None if explainer is None else explainer.explain(named),
            )
            if first_has_series is None:
                first_has_series = held.series is not None
            if first_has_series != (held.series is not None):
                raise UsageError("only some of the logs have a column that names their series: predict them separately")
            # A DataFrame's `lines` are the positions of its rows. A window has a span of many rows, and so no label of
            # the index.
            if parts.index is not None and not batch.spans:
                held = replace(held, row_index=parts.index[held.lines])
            done += len(batch)
    if held is not None:
        yield replace(held, notes=(*held.notes, *totals.remarks.sentences(), *describe_outliers(outliers)))
    elif totals.first_refusal is not None:  # all recordings were skipped
        raise totals.first_refusal


def _collect_span_fields(spans: Sequence[Span]) -> dict[str, tuple[Any, ...]]:
    """Return a column for each field that the spans of one recording have."""
    # The inner `zip` turns the spans into columns. Without spans there are none, so the outer one is not strict.
    columns = zip(SPAN_FIELDS, zip(*spans, strict=True), strict=False)
    return {name: column for name, column in columns if column[0] is not None}


def _explain_outweighed_classes(answers: Answers) -> tuple[str, ...]:
    """Return a note on how thresholds decide, if an answer could surprise the user.

    That is so if the model has three or more classes, and several reach their thresholds in one answer, because only
    one of them can win.
    """
    thresholds = answers.interface.thresholds
    if thresholds is None or len(thresholds) < 3:
        return ()
    reached = np.count_nonzero(answers.values >= np.asarray(thresholds), axis=-1)
    return (RATIO_RULE,) if (reached > 1).any() else ()


def join_predictions(pieces: Iterable[Predictions]) -> Predictions:
    """Return the answers for the batches of an input as one result."""
    batches = [*pieces]
    by_row: dict[str, Any] = {
        name: tuple(item for batch in batches for item in getattr(batch, name) or ()) or None
        for name in ("classes", "files", "objects", "starts", "ends", "at", "series")
    }
    index = batches[0].row_index
    explanations = [batch.explanation for batch in batches if batch.explanation is not None]
    return replace(
        batches[0],
        row_index=None if index is None else index.append([batch.row_index for batch in batches[1:]]),
        values=np.concatenate([batch.values for batch in batches]),
        lines=np.concatenate([batch.lines for batch in batches]),
        # Each note is kept once. A note may be a subclass of `str` with a code for programs, which `str` drops.
        notes=tuple(dict.fromkeys(str(note) for batch in batches for note in batch.notes)),
        explanation=join_explanations(explanations) if explanations else None,
        **by_row,
    )


def _format_cells(column: Array) -> Iterator[str]:
    """Return a column of names or numbers as the cells of a CSV file."""
    cells = column.tolist()
    if column.dtype != object:
        return map("{:.7g}".format, cells)
    escaped = {name: as_spreadsheet_text(name) for name in {*cells}}
    return (escaped[name] for name in cells)


def as_spreadsheet_text(text: str) -> str:
    """Return a name with escapes for control characters, and an apostrophe before whatever looks like a formula.

    A spreadsheet that opens the CSV file would otherwise run it. A number such as -1 stays as it is.
    """
    text = escape_controls(text)
    return text if is_number(text) else FORMULA.sub("'", text)
