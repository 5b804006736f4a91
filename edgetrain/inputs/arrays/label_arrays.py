"""Check and convert an array of labels, for tasks whose examples do not have just one class.

`examples.py` calls one function for each such kind of task: `several_labels` for a multi-label task, `numbers` for a
regression, and `classes_of_steps` if each *step* of an example, a point in time or a pixel, has its own class.

In all of them, `y` has the user's labels with the examples on its first axis, `names` are the task's classes or
predicted numbers, and `where` names the data in messages. Messages call an example a *sample*, and count from 0.
NumPy's kinds "fiub" are floats, signed and unsigned integers, and booleans.
"""

from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.classes import Classes, advise_on_fraction


def several_labels(where: str, y: Array, names: Sequence[str]) -> npt.NDArray[np.int32]:
    """Return [examples, names], with 1 if an example has that label, and otherwise 0.

    Raises:
        DataFileInvalid: there is another number of columns, or a value other than 0 and 1.
    """
    columns = _columns(where, y, names)
    wrong = np.argwhere((columns != 0) & (columns != 1))
    if len(wrong):
        sample, label = wrong[0]
        value = columns[sample, label]
        raise DataFileInvalid(
            f"{where}, sample {sample}: {names[label]} is {value:g}: expected 0 or 1{advise_on_fraction(value)}"
        )
    return columns.astype(np.int32)


def numbers(where: str, y: Array, names: Sequence[str], steps: tuple[int, ...] = ()) -> npt.NDArray[np.float32]:
    """Return a regression's labels, [examples, *steps, names]. `steps` is the shape of an example's steps, if any.

    Raises:
        DataFileInvalid: they have another shape, or a number is not finite.
    """
    with np.errstate(over="ignore"):  # values too large for float32 become infinite and are refused
        columns = _columns(where, y, names, steps).astype(np.float32)
    wrong = np.argwhere(~np.isfinite(columns))
    if len(wrong):
        sample, *_, name = wrong[0]
        raise DataFileInvalid(
            f"{where}, sample {sample}: {names[name]} is {columns[tuple(wrong[0])]}: expected a finite number"
        )
    return columns


def classes_of_steps(where: str, y: Array, names: Sequence[str], shape: tuple[int, ...]) -> npt.NDArray[np.int32]:
    """Return the class of each step, [examples, *shape].

    `shape` is that of an example's steps. `y` may have the classes' names or their numbers, or be one-hot, with a last
    axis that has a column for each class.

    Raises:
        DataFileInvalid: there is another number of steps, or a label is not a class.
    """
    if y.shape == (len(y), *shape, len(names)) and y.dtype.kind in "fiub":
        ones = y.astype(bool)
        if ((y == 0) | (y == 1)).all() and (ones.sum(-1) == 1).all():
            return np.asarray(ones.argmax(-1), np.int32)
    if y.shape == (len(y), *shape, 1):
        y = y[..., 0]
    # Valid one-hot labels were returned above. For values between 0 and 1, the advice is to use a regression.
    if y.shape == (len(y), *shape, len(names)) and y.dtype.kind == "f":
        advice = advise_on_fraction(y[(y != 0) & (y != 1)].max(initial=0))
        raise DataFileInvalid(f"{where}: y has a column for each class: expected a single 1 in each step{advice}")
    if y.shape != (len(y), *shape):
        raise DataFileInvalid(f"{where}: y has the shape {list(y.shape)}: expected {[len(y), *shape]}, a class each")
    # The kind "S" is byte strings.
    written = np.char.decode(y, "utf-8", "replace") if y.dtype.kind == "S" else y
    classes = Classes(names)
    # `wrong` is the flat index of the first label that is not a class, or None.
    numbers_found, wrong = classes.numbers_of(written.reshape(-1))
    if wrong is not None:
        sample, *step = np.unravel_index(wrong, y.shape)
        label = written.reshape(-1)[wrong].item()
        raise DataFileInvalid(f"{where}, sample {sample}, step {', '.join(map(str, step))} {classes.refusal(label)}")
    return numbers_found.reshape(y.shape).astype(np.int32)


def _columns(where: str, y: Array, names: Sequence[str], steps: tuple[int, ...] = ()) -> Array:
    """Return `y` with a last axis that has a column for each name. For a single column, that axis may be missing."""
    if y.dtype.kind not in "fiub":
        raise DataFileInvalid(f"{where}: y is {y.dtype}: expected numbers")
    columns = y[..., np.newaxis] if y.shape[1:] == steps else y
    wanted = (len(y), *steps, len(names))
    if columns.shape != wanted:
        meaning = "as the model's output" if steps else f"a column for each of {', '.join(names[:10])}"
        raise DataFileInvalid(f"{where}: y has the shape {list(y.shape)}: expected {list(wanted)}, {meaning}")
    return columns
