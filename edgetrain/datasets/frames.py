"""Convert pandas' tables and other sequences to arrays. pandas itself is not imported: a caller with a DataFrame has it."""

from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain.datasets.arrays import Arrays
from edgetrain.errors import DataFileInvalid
from edgetrain.text.classes import listed


def is_frame(value: object) -> bool:
    """Return whether the value is a DataFrame."""
    return hasattr(value, "columns") and hasattr(value, "iloc")


def split_frame(where: str, frame: Any, label_column: str | Sequence[str]) -> tuple[Any, Any]:
    """Return a table's inputs and labels.

    Raises:
        DataFileInvalid: it lacks a label column.
    """
    wanted = [label_column] if isinstance(label_column, str) else list(label_column)
    missing = [name for name in wanted if name not in frame.columns]
    if missing:
        raise DataFileInvalid(
            f"{where} has no column {missing[0]!r}: expected label_column= with one of {listed([*map(str, frame.columns)])}"
        )
    return frame.drop(columns=wanted), frame[wanted[0] if isinstance(label_column, str) else wanted]


def arrays_of(where: str, x: Any, y: Any, columns: Sequence[str] = ()) -> Arrays:
    """Return examples and labels as arrays. A table of examples must have exactly the `columns`, if there are any, in any order.

    Raises:
        DataFileInvalid: a column is missing, unexpected or not numeric, or a label is missing.
    """
    return _numbers(where, x, columns) if is_frame(x) else array_of(f"{where}: x", x), _labels(where, y)


def array_of(where: str, values: Any) -> npt.NDArray[Any]:
    """Return the values as an array.

    Raises:
        DataFileInvalid: its rows have different lengths.
    """
    try:
        return np.asarray(values.toarray() if hasattr(values, "toarray") else values)
    except ValueError as error:
        raise DataFileInvalid(f"{where} is not an array: expected rows of the same shape") from error


def _numbers(where: str, frame: Any, columns: Sequence[str]) -> npt.NDArray[np.float32]:
    names = [str(name) for name in frame.columns]
    if len(set(names)) < len(names) or (columns and set(names) != set(columns)):
        raise DataFileInvalid(
            f"{where} has the columns {listed(names)}: expected each of {listed(columns or [*dict.fromkeys(names)])} once"
        )
    parts = []
    for name in columns or names:
        column = frame.iloc[:, names.index(name)]
        if len(column) and column.dtype.kind not in "fiub":
            raise DataFileInvalid(
                f"{where}: column {name!r} has the type {column.dtype}: expected numbers for this model. Drop it, name it as "
                "client_column=, or pass a new task's name in place of the model, which encodes it"
            )
        if column.isna().any():
            raise DataFileInvalid(
                f"{where}: column {name!r} has no value in row {column.isna().idxmax()}: fill or drop it, or pass a new task's name in "
                "place of the model"
            )
        parts.append(column.to_numpy(np.float32))
    return np.stack(parts, 1) if parts else np.empty((len(frame), 0), np.float32)


def _labels(where: str, values: Any) -> npt.NDArray[Any]:
    if hasattr(values, "isna") and np.asarray(values.isna()).any():
        raise DataFileInvalid(f"{where}: a label is missing: expected one in every row")
    labels = array_of(f"{where}: y", values)
    return array_of(f"{where}: y", labels.tolist()) if labels.dtype == object else labels
