"""Convert the samples of one user in LEAF's files from parsed JSON into arrays.

LEAF is a benchmark for federated learning. Its files have an entry `{"x": [...], "y": [...]}` for each *user*, who
becomes a client, and a *sample* is one example. `leaf.py` streams the files, and calls this module for each user.

An input is a list of numbers, which may be nested. For a task with an alphabet it may be a string, whose label is the
next character (`leaf_text.py`). `where` names the file and the user at the beginning of a message.
"""

import json
import reprlib
from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.common.text.values import number_of
from edgetrain.datasets.arrays.leaf_text import has_text, read_next, read_texts
from edgetrain.datasets.sources import checked_examples
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.arrays.examples import check_form
from edgetrain.inputs.classes import Classes
from edgetrain.tasks.base import Task


def read_user_lists(where: str, data: Any) -> tuple[list[Any], list[Any]]:
    """Return the lists `x` and `y` from `data`, the parsed entry of one user.

    Raises:
        DataFileInvalid: one of them is missing.
    """
    x, y = (data.get(name) if isinstance(data, dict) else None for name in ("x", "y"))
    if not isinstance(x, list) or not isinstance(y, list):
        raise DataFileInvalid(f"{where}: the lists x and y are missing: expected both")
    return x, y


def read_samples(task: Task, where: str, x: list[Any], y: list[Any]) -> tuple[Array, Array]:
    """Return samples in the task's format, `x` [n, ...] and `y` [n].

    The given labels may be the classes' numbers or names, or characters. The returned ones are numbers. A text becomes
    the positions of its characters in the task's alphabet.

    Raises:
        DataFileInvalid: the message names the first wrong sample, and what was expected.
    """
    labels = read_next(task, where, y) if has_text(task, y) else _classes(task, where, y)
    if not has_text(task, x):
        return checked_examples(task, where, _numbers(where, x, task.x.size), labels)
    texts = read_texts(task, where, x)
    # `read_texts` has checked each text. This checks that there are any, and that each has a label.
    check_form(where, texts, labels)
    return texts, labels.astype(np.int32)


def _classes(task: Task, where: str, y: list[Any]) -> npt.NDArray[np.int64]:
    """Return the number of each label's class, or raise `DataFileInvalid` for the first label that the task lacks."""
    classes = Classes(task.labels)
    # A label may be wrapped in a list of one.
    labels = [label[0] if isinstance(label, list) and len(label) == 1 else label for label in y]
    numbers = [classes.number_of(label) for label in labels]
    if None in numbers:
        sample = numbers.index(None)
        expected = classes.expected() if isinstance(labels[sample], str) else f"0 to {len(task.labels) - 1}"
        raise DataFileInvalid(f"{where}, sample {sample} has label {reprlib.repr(labels[sample])}: expected {expected}")
    return np.asarray(numbers, np.int64)


def _numbers(where: str, rows: list[Any], size: int) -> npt.NDArray[np.float64]:
    """Return the inputs `rows` as one array [samples, ...] of finite numbers.

    `size` is the number of values in one input of the task. It serves only to find the wrong sample if the conversion
    fails. Samples that all have the same wrong size are returned, and `checked_examples` refuses them.

    Raises:
        DataFileInvalid: the samples differ in shape, or one has something else than a finite number.
    """
    try:
        values = np.asarray(rows, np.float64)
        if np.isfinite(values).all():
            return values
    except TypeError, ValueError, OverflowError:
        pass  # the wrong entry is reported below
    for sample, row in enumerate(rows):
        numbers = _flat(row)
        if len(numbers) != size or not isinstance(row, list):
            shown = f"{len(numbers)} numbers" if isinstance(row, list) else reprlib.repr(row)
            raise DataFileInvalid(f"{where}, sample {sample} has {shown}: expected {size} numbers")
        for place, value in enumerate(numbers):
            if number_of(value) is None:
                shown = json.dumps(value)[:20]
                raise DataFileInvalid(f"{where}, sample {sample}: number {place} is {shown}: expected a number")
    raise DataFileInvalid(f"{where}: the samples have different shapes: expected {size} numbers in each")


def _flat(row: Any) -> list[Any]:
    """Flatten nested lists; entries that are not lists end the flattening."""
    while isinstance(row, list) and row and all(isinstance(inner, list) for inner in row):
        row = [value for inner in row for value in inner]
    return row if isinstance(row, list) else [row]
