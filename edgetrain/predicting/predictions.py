"""`Predictions`, the answers of a model, and their forms: an array, a DataFrame and a CSV file.

These fields decide the form of an answer:

- `values` is [rows, labels], with a probability, a predicted number or a detector's best score for each of `labels`. It
  is [rows, *steps, labels] if each time step or pixel of an example has its own answer.
- `classes` has the name of each row's class, or is None if a row has no single class. The name is empty for *silence*,
  a window of sound that gets no class.
- `objects` has a detector's objects in each image, and is None for other models.
- `outputs` describes the *heads* of a model with several outputs. `values` then has the numbers of all in one row.
"""

import csv
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from importlib import import_module
from typing import Any, Final, Literal, TextIO

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.common.text.figures import counted
from edgetrain.common.text.printable import FORMULA, escape_controls, shortened
from edgetrain.contracts import Kind
from edgetrain.contracts.heads import Head
from edgetrain.errors import ExtraMissing
from edgetrain.inputs.tables.cells import is_number
from edgetrain.models.detection.detections import Detection
from edgetrain.models.inference.answers import MULTILABEL_THRESHOLD, split_head_values
from edgetrain.models.inference.explanations import Explanation, join_explanations
from edgetrain.models.scoring.decisions import decide_classes
from edgetrain.predicting.array_operations import ArrayOperations
from edgetrain.predicting.explanation_columns import list_explanation_columns, make_unique

BOX: Final = ("xmin", "ymin", "xmax", "ymax")
#: Numbers as Python writes them, so that `007` and `1.50` stay names. The integers fit into int64.
INTEGER: Final = re.compile(r"0|-?[1-9][0-9]{0,17}")
DECIMAL: Final = re.compile(r"-?(0|[1-9][0-9]{0,8})(\.(0|[0-9]{0,5}[1-9]))?")
BOOLEANS: Final = {"false": False, "true": True}
#: The column of a DataFrame with the answer, and the beginning of those with the probabilities.
PREDICTION: Final = "prediction"
PROBABILITY: Final = "probability_"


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


def split_predictions(whole: Predictions) -> dict[str, Predictions]:
    """Return the predictions of each head by its name, as if it were a model of its own."""
    by_head = {}
    for head, values in split_head_values(whole.outputs, whole.kind, whole.values):
        classes = None
        # `values` is [rows, *steps, labels]. With steps, a row has no single class. Heads have no thresholds, so the
        # most likely class wins.
        if head.kind == "classification" and not head.steps:
            classes = tuple(head.labels[at] for at in decide_classes(values, None).tolist())
        by_head[head.name] = replace(
            whole, labels=head.labels, values=values, classes=classes, kind=head.kind, outputs=()
        )
    return by_head


def list_head_columns(whole: Predictions) -> list[tuple[str, Array]]:
    """Return the titles and the cells of a CSV file's columns: each head's class, and its probabilities or numbers.

    A head that is not `is_one_hot` has a single output for two classes, and gets only the probability of the second.
    """
    columns: list[tuple[str, Array]] = []
    for head in whole.outputs:
        name = head.name
        # `heads` is the result of `split_predictions`.
        of_head = whole.heads[head.name]
        if of_head.kind != "classification":
            # The labels of such a head already begin with its name. Its `values` are [rows, labels].
            columns += zip(of_head.labels, of_head.values.T, strict=True)
            continue
        # [rows, steps, labels]. A head with one class for each row has a single step, which its titles do not name.
        steps = of_head.values.reshape(len(of_head), -1, len(of_head.labels))
        for step in range(steps.shape[1]):
            title = name if of_head.classes is not None else f"{name}_{step}"
            columns.append(
                (f"{title}_prediction", np.array(of_head.labels, object)[decide_classes(steps[:, step], None)])
            )
            if not head.is_one_hot:
                columns.append((title, steps[:, step, 1]))
            else:
                columns += [(f"{title}_{label}", steps[:, step, at]) for at, label in enumerate(of_head.labels)]
    return columns


def parse_labels(labels: Sequence[str]) -> Array:
    """Return the classes in the type that all their names spell: integers, numbers, booleans, or else text.

    pandas reads such a column in the same way, so the answers can be compared with the user's labels.
    """
    readings = (
        (INTEGER.fullmatch, int),
        (DECIMAL.fullmatch, float),
        (lambda name: name.lower() in BOOLEANS, lambda name: BOOLEANS[name.lower()]),
    )
    for fits, parse in readings:
        # Names such as `1` and `1.0` would become one value, so they stay text.
        if all(map(fits, labels)) and len({*map(parse, labels)}) == len(labels):
            return np.array([*map(parse, labels)])
    return np.array(labels, object)


def make_array(predictions: Predictions, *, as_text: bool = False) -> Array:
    """Return one answer for each row: a class, a row of classes or numbers, or a detector's objects.

    With `as_text`, classes keep their names. Otherwise `parse_labels` may turn them into numbers or booleans.
    """
    values = predictions.values
    labels = predictions.labels
    if predictions.heads:  # a column for each head's class, and for each of its labels or numbers
        return np.column_stack(
            [make_array(one, as_text=as_text).reshape(len(values), -1) for one in predictions.heads.values()]
        )
    if predictions.objects is not None:
        return np.fromiter(predictions.objects, object, len(values))
    if predictions.kind == "multilabel":
        return (values >= MULTILABEL_THRESHOLD).astype(np.int64)
    # The answers are numbers. A single number for each row becomes a vector.
    if predictions.classes is None and predictions.kind != "classification":
        return values[:, 0] if values.shape[1:] == (1,) else values
    known = np.array(labels, object) if as_text else parse_labels(labels)
    if predictions.classes is None:  # each step has a class
        return known[decide_classes(values, predictions.thresholds)]
    places = {label: at for at, label in enumerate(labels)}
    # Silence has the empty name. It gets the position after the last class, where None is appended.
    chosen = np.array([places.get(name, len(labels)) for name in predictions.classes], np.intp)
    if (chosen == len(labels)).any():  # silence
        known = np.array([*known.tolist(), None], object)
    return known[chosen]


def import_pandas() -> Any:
    """Return the module, or raise `ExtraMissing`."""
    try:
        return import_module("pandas")  # the user's own: no part of Edgetrain installs it
    except ModuleNotFoundError as error:
        raise ExtraMissing("a DataFrame needs pandas, which is not installed: pip install pandas") from error


def make_frame(predictions: Predictions) -> Any:
    """Return a DataFrame with a row for each answer.

    Raises:
        ExtraMissing: pandas is not installed.
    """
    pd = import_pandas()
    # These columns say where an answer comes from: its file, its series in a long table, the limits of its window, and
    # the time that a forecast is for.
    places = {
        "file": predictions.files,
        "series": predictions.series,
        "start": predictions.starts,
        "end": predictions.ends,
        "at": predictions.at,
    }
    columns: dict[str, Any] = {name: [*column] for name, column in places.items() if column is not None}
    for name, head in predictions.heads.items():
        columns |= {f"{name}_{title}": cells for title, cells in _make_answer_columns(head).items()}
    if not predictions.heads:
        columns |= _make_answer_columns(predictions)
    if explaining := list_explanation_columns(predictions.explanation, predictions.values, predictions.thresholds):
        titles, cells = zip(*explaining, strict=True)
        columns |= dict(zip(make_unique(titles, columns), cells, strict=True))
    # A DataFrame that was given keeps its index. Rows that are neither windows nor named by files get their line
    # numbers.
    index = predictions.row_index
    if index is None and predictions.starts is None and predictions.files is None:
        index = pd.Index(predictions.lines, name="line")
    return pd.DataFrame(columns, index=index)


def _make_answer_columns(predictions: Predictions) -> dict[str, Array]:
    """Return the columns with the answers and the probabilities of a model with one output, or of one head."""
    answers = make_array(predictions)
    values = predictions.values
    labels = predictions.labels
    columns = {PREDICTION: _make_column(answers)}
    # `kind` is None if it is unknown. Answers without classes or objects then count as numbers.
    is_numbers = predictions.classes is None and predictions.kind in (None, "regression")
    if is_numbers and predictions.objects is None:
        # Several named numbers get a column each, in place of one column of arrays.
        if len(labels) > 1 and values.shape[-1] == len(labels):
            del columns[PREDICTION]
            columns |= {f"{PREDICTION}_{label}": _make_column(values[..., at]) for at, label in enumerate(labels)}
    else:
        prefix = PROBABILITY if predictions.objects is None else "score_"
        columns |= {f"{prefix}{label}": _make_column(values[..., at]) for at, label in enumerate(labels)}
    return columns


def _make_column(array: Array) -> Array:
    """Return one cell for each row. Several values of a row become an array in its cell."""
    return array if array.ndim == 1 else np.fromiter(array, object, len(array))
