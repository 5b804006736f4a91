"""Check examples in arrays, `x` [n, ...] and `y` [n, ...], and convert them to the form that a task's program takes.

Users save the same data in many shapes, so any shape is accepted that has only one meaning. Errors begin with `where`,
which names the file or client, and name the first wrong sample. Labels other than one class for each example are
converted in `label_arrays.py`.

Imports of `.npz` files, a task's own `load`, and predictions all check their arrays here. A *sample* is one of the n
examples. `describe_fault` joins `where` and a fault into a sentence that a caller can reword with a better name. The
letters of `dtype.kind` are NumPy's: `f` float, `i` and `u` integers, `b` Boolean, `U` text, and `S` bytes.
"""

from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.contracts import Kind
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.arrays.files import ArrayInvalid, open_npz
from edgetrain.inputs.arrays.label_arrays import classes_of_steps, numbers, several_labels
from edgetrain.inputs.classes import Classes, advise_on_fraction
from edgetrain.notes import describe_fault

FloatArray = npt.NDArray[np.float32]
IntArray = npt.NDArray[np.int32]
#: float32 represents all whole numbers up to here.
EXACT: Final = 2**24
#: The end of an error about labels with too many axes or columns.
FOR_STEPS: Final = (
    "; for a class for each step or pixel, the task has to declare their shape (docs/tasks.md#kinds-of-tasks)"
)


def read_arrays(path: Path, names: Collection[str]) -> dict[str, Array]:
    """Read those of the named arrays that an `.npz` file has, at least `x` and `y`.

    `X` is used as `x` unless both exist.

    Raises:
        DataFileInvalid: it is not such a file, contains Python objects, or lacks one of the two.
    """
    try:
        with path.open("rb") as file, open_npz(file) as archive:
            # Names are found in any case, but an exact match wins.
            stored = {name.lower(): name for name in archive.names} | {name: name for name in archive.names}
            arrays = {name: archive.read(stored[name]) for name in names if name in stored}
    except (OSError, ArrayInvalid) as error:
        raise DataFileInvalid(f"{path} cannot be read ({error}): expected an .npz with arrays x and y") from error
    if not {"x", "y"} <= arrays.keys():
        raise DataFileInvalid(f"{path} has the arrays {', '.join(archive.names) or '(none)'}: expected x and y")
    return arrays


def array_names(path: Path) -> list[str]:
    """Return the names of the arrays in an `.npz` file; none if it is not such a file, which `read_arrays` reports."""
    try:
        with path.open("rb") as file, open_npz(file) as archive:
            return archive.names
    except ArrayInvalid:
        return []


def checked_examples(
    where: str,
    x: Array,
    y: Array,
    *,
    shape: tuple[int, ...],
    labels: Sequence[str],
    x_range: tuple[float, float] | None = None,
    kind: Kind = "classification",
    steps: tuple[int, ...] = (),
) -> tuple[FloatArray, Array]:
    """Convert examples into a program's format, `x` [n, *shape] and `y`.

    Args:
        where: What errors call the data.
        x: The inputs. They may be flat rows of numbers, or have additional axes of length 1.
        y: The labels. Classes may be numbers or names, be one column, or have a column for each class.
        shape: The shape of one input.
        labels: The names of the classes or of the learned numbers. Without them, any whole number from 0 is a class.
        x_range: The lowest and the highest allowed input.
        kind: What the task learns.
        steps: The shape of the steps or pixels of an example, if each has its own label.

    Returns:
        `x` and `y`. For one class, `y` is [n]; for several labels or for numbers, it is [n, labels]. With `steps`, it
            is [n, *steps] for classes, and [n, *steps, labels] for numbers.

    Raises:
        DataFileInvalid: the message names both shapes, or the first wrong sample, counted from 0.
    """
    check_form(where, x, y)
    values = checked_inputs(where, x, shape, x_range)
    if kind == "multilabel":
        return values, several_labels(where, y, labels)
    if kind == "survival":
        return values, _signed_times(where, y, labels)
    if kind == "regression":
        return values, numbers(where, y, labels, steps)
    return values, classes_of_steps(where, y, labels, steps) if steps else _classes(where, y, labels)


def _signed_times(where: str, y: Array, labels: Sequence[str]) -> Array:
    """Return the signed times [n, 1] of a time and an event for each sample, or those that a reader has made."""
    if y.shape[1:] == (1,):
        return numbers(where, y, labels)
    if y.shape[1:] != (2,):
        raise DataFileInvalid(f"{where}: y has the shape {list(y.shape)}: expected a time and an event for each sample")
    times, events = numbers(where, y, (*labels, "event")).T
    for sample in np.flatnonzero((times < 0) | ~np.isin(events, (0, 1)))[:1]:
        raise DataFileInvalid(
            f"{where}, sample {sample}: y is {y[sample].tolist()}: expected a time from 0, and 1 or 0"
        )
    return np.asarray(np.where(events == 1, np.abs(times), -np.abs(times)))[:, None]


def checked_inputs(
    where: str, x: Array, shape: tuple[int, ...], x_range: tuple[float, float] | None = None
) -> FloatArray:
    """Return `x` in the program's format, [n, *shape].

    Raises:
        DataFileInvalid: it has another shape, or a number that is not finite or is out of range.
    """
    values = _shaped(where, x, shape)
    wrong = first_outside(values, x_range)
    if wrong is not None:
        sample, number = wrong
        value = values[sample].flat[number]
        fault = f": number {number} is {value:g}: expected {expected_number(x_range)}"
        raise DataFileInvalid(describe_fault(where, fault, position=f", sample {sample}"))
    return values


def check_form(where: str, x: Array, y: Array) -> None:
    """Run the checks that need no knowledge of the task.

    Raises:
        DataFileInvalid: `x` does not contain numbers, a sample has no label, or there are no samples.
    """
    if x.dtype.kind not in "fiub":
        raise DataFileInvalid(f"{where}: x has the type {x.dtype}: expected numbers")
    if y.dtype.kind not in "fiubUS" or not y.ndim:
        raise DataFileInvalid(f"{where}: y is {y.dtype} {list(y.shape)}: expected a label for each sample")
    if not x.ndim or len(x) != len(y):
        raise DataFileInvalid(
            f"{where}: {len(x) if x.ndim else 'no'} samples in x, {len(y)} labels in y: expected the same number"
        )
    if not len(x):
        raise DataFileInvalid(f"{where} has no samples: expected at least one")


def first_outside(values: FloatArray, x_range: tuple[float, float] | None) -> tuple[int, int] | None:
    """Return the sample and the position in it of the first number that is not finite or out of range, or None."""
    good = np.isfinite(values)
    if x_range is not None:
        with np.errstate(invalid="ignore"):
            good &= (values >= x_range[0]) & (values <= x_range[1])
    if good.all():
        return None
    sample, number = np.argwhere(~good.reshape(len(values), -1))[0]
    return int(sample), int(number)


def expected_number(x_range: tuple[float, float] | None) -> str:
    """Describe the valid numbers, for the end of an error message."""
    return "a finite number" if x_range is None else f"{x_range[0]:g} to {x_range[1]:g}"


def _shaped(where: str, x: Array, shape: tuple[int, ...]) -> FloatArray:
    """Reshape `x` to the program's shape, if the result is unambiguous."""
    size = int(np.prod(shape))
    if x[0].size != size:
        fault = f" has {x[0].size} numbers: expected {size} ({' x '.join(map(str, shape))})"
        raise DataFileInvalid(describe_fault(where, fault, position=", sample 0"))
    # Axes of length 1 are ignored, and flat rows are accepted. Any other shape of the same size would mix up the
    # numbers.
    sides_found, wanted = ([side for side in sides if side != 1] for sides in (x.shape[1:], shape))
    if sides_found not in (wanted, [size]):
        # A side is the length of an axis. The same sides in another order suggest channels first instead of last.
        other = sorted(sides_found) == sorted(wanted)
        hint = ", the same sides in another order (numpy.moveaxis)" if other else ""
        fault = f": x has the shape {list(x.shape)}: expected {[len(x), *shape]}{hint}"
        raise DataFileInvalid(describe_fault(where, fault))
    with np.errstate(over="ignore"):  # values too large for float32 become infinite and are found later
        values = x.astype(np.float32, copy=False)
    # Large integers may be ids, which rounding would merge. They are refused if they do not survive a round trip.
    if x.dtype.kind in "iu" and x.size and max(int(x.max()), -int(x.min())) > EXACT:
        with np.errstate(invalid="ignore"):
            rounded = np.argwhere(values.astype(x.dtype) != x)
        if len(rounded):
            fault = (
                f" has {x[tuple(rounded[0])]}, which float32 would round: "
                "expected whole numbers up to "
                f'{EXACT:,}. Number ids from 0, or convert x with astype("float32") if the last digits do not matter'
            )
            raise DataFileInvalid(describe_fault(where, fault, position=f", sample {rounded[0][0]}"))
    return values.reshape(len(x), *shape)


def _classes(where: str, y: Array, labels: Sequence[str]) -> IntArray:
    """Return each sample's class as a number from 0, [n]. `y` has numbers or names in one column, or is one-hot."""
    if y.ndim > 2:
        raise DataFileInvalid(f"{where}: y is {y.dtype} {list(y.shape)}: expected one class for each sample{FOR_STEPS}")
    if y.ndim == 2 and y.shape[1] != 1:
        return _from_one_hot(where, y, labels)
    written = y.reshape(-1)
    if written.dtype.kind == "S":
        written = np.char.decode(written, "utf-8", "replace")
    classes = Classes(labels)
    # `wrong` is the first sample whose label is no class, or None.
    numbers, wrong = classes.numbers_of(written)
    if wrong is not None:
        label = written[wrong].item()
        refusal = classes.refusal(label)
        if labels and not isinstance(label, str):  # numbers in an array are never names
            # A label just beyond the last class suggests that the user has counted from 1.
            from_one = " (classes are numbered from 0)" if label == len(labels) else ""
            refusal = f"has label {label}: expected 0 to {len(labels) - 1}{from_one}"
            # A refused label within the range of the classes has to be a fraction.
            if 0 < label < len(labels) - 1:
                refusal = f"has label {label:g}: expected a whole number{advise_on_fraction(label)}"
        raise DataFileInvalid(f"{where}, sample {wrong} {refusal}")
    return numbers.astype(np.int32)


def name_labels(y: Array, labels: Sequence[str]) -> Array:
    """Return each sample's label as text, so that `Classes.find_new` can find classes that the task lacks.

    The result is empty unless `y` clearly has one class for each sample. A number beyond the task's `labels` becomes
    its own name. Numbers are read only if 0 occurs among them, because they might otherwise count from 1.
    """
    # The first case is one-hot rows with more columns than the task has classes.
    if y.ndim == 2 and y.shape[1] > len(labels) and y.dtype.kind in "fiub" and ((y != 0).sum(1) == 1).all():
        names: Array = np.take([*labels, *map(str, range(len(labels), y.shape[1]))], y.argmax(1))
        return names
    # The second case is one value for each sample: a name, or a whole number.
    if y.ndim and 0 < len(y) == y.size:
        if y.dtype.kind in "US":
            return (np.char.decode(y, "utf-8", "replace") if y.dtype.kind == "S" else y).reshape(-1)
        if y.dtype.kind in "fiu" and y.min() == 0 and np.isfinite(y).all() and not (y % 1).any():
            different, rows = np.unique(y.reshape(-1), return_inverse=True)
            return np.array([labels[at] if at < len(labels) else str(at) for at in map(int, different)])[rows]
    return np.empty(0, str)


def _from_one_hot(where: str, y: Array, labels: Sequence[str]) -> IntArray:
    """Return the classes in an array with a column for each: 1 in the sample's own, 0 in all others."""
    if labels and y.shape[1] != len(labels):
        raise DataFileInvalid(
            f"{where}: y has the shape {list(y.shape)}: expected one class for each sample, "
            f"or {len(labels)} columns{FOR_STEPS}"
        )
    ones = (y == 1) if y.dtype.kind != "b" else y
    # A row is wrong unless it has exactly one 1, and nothing else but zeros.
    wrong = np.flatnonzero((ones.sum(axis=1) != 1) | (ones != (y != 0)).any(axis=1))
    if len(wrong):
        row = y[wrong[0]].tolist()
        # The advice is empty for most values, and `max` picks one that is not.
        advice = max(map(advise_on_fraction, row))
        raise DataFileInvalid(f"{where}, sample {wrong[0]}: y is {row}: expected a single 1 among zeros{advice}")
    classes: IntArray = ones.argmax(axis=1).astype(np.int32)
    return classes
