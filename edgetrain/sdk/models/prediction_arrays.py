"""The answers of `Predictions` as one array, and as a DataFrame.

These fields of `Predictions` decide the form of an answer:

- `values` is [rows, labels], with a probability, a predicted number or a detector's best score for each of `labels`. It
  is [rows, *steps, labels] if each time step or pixel of an example has its own answer.
- `classes` has the name of each row's class, or is None if a row has no single class. The name is empty for *silence*,
  a window of sound that gets no class.
- `objects` has a detector's objects in each image, and is None for other models.
- `heads` has separate `Predictions` for each output of a model with several.
"""

import re
from collections.abc import Sequence
from importlib import import_module
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.decisions import decide_classes
from edgetrain.errors import ExtraMissing
from edgetrain.models.inference.answers import MULTILABEL_THRESHOLD
from edgetrain.sdk.models.explanation_columns import list_explanation_columns, make_unique

if TYPE_CHECKING:
    from edgetrain.sdk.models.predictions import Predictions

#: Numbers as Python writes them, so that `007` and `1.50` stay names. The integers fit into int64.
INTEGER: Final = re.compile(r"0|-?[1-9][0-9]{0,17}")
DECIMAL: Final = re.compile(r"-?(0|[1-9][0-9]{0,8})(\.(0|[0-9]{0,5}[1-9]))?")
BOOLEANS: Final = {"false": False, "true": True}
#: The column of a DataFrame with the answer, and the beginning of those with the probabilities.
PREDICTION: Final = "prediction"
PROBABILITY: Final = "probability_"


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


def make_array(predictions: "Predictions", *, as_text: bool = False) -> Array:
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


def make_frame(predictions: "Predictions") -> Any:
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


def _make_answer_columns(predictions: "Predictions") -> dict[str, Array]:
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
