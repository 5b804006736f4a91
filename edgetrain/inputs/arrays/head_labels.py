"""Convert the labels of a model with several outputs into one row for each example.

Each output is a *head* (`edgetrain.contracts.heads`). Users give labels as Keras takes them: in a dict by the heads'
names, or in a list in their order. A program takes one array, so the heads' labels are flattened and joined side by
side, with classes as one-hot columns.

A head has these properties:

- `shape` is that of its output for one example, and `size` the number of its columns in a row.
- `steps` are the axes before a classifier's last, if each position of a sequence or each pixel has its own class.
- `is_one_hot` is true for a classifier with one number for each class. Two classes may instead share a single number.
- `is_sparse` means that its Keras loss takes class numbers, so its labels cannot be probabilities.

Throughout, `where` names the data in error messages.
"""

from collections.abc import Callable, Mapping, Sequence, Sized
from itertools import accumulate
from math import prod
from typing import Any

import numpy as np

from edgetrain.common.array_types import Array, Float32
from edgetrain.contracts.heads import Head, locate_heads
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.classes import Classes


def convert_given_labels(
    where: str, y: Any, heads: Sequence[Head], count: int, convert: Callable[[str, Any], Array]
) -> Array:
    """Return the labels as one array. Those with an entry for each head, as in a dict, are joined.

    Args:
        where: What errors call the data.
        y: The labels, as the user gave them.
        heads: The model's heads. It is empty for a model with one output.
        count: The number of examples.
        convert: Makes an array of one head's labels, or of all labels if they are not given by head.

    Raises:
        DataFileInvalid: a label does not fit its head, or labels are given by head and there are no `heads`.
    """
    # A data frame with one column for each head counts as a dict.
    if heads and {*getattr(y, "columns", ())} == {head.name for head in heads}:
        y = dict(y.items())
    given = list_head_labels(y, count)
    # A list of `count` arrays with `count` entries each could be meant by head or by example. If the model has no
    # heads, it is taken by example.
    if given is None or (not heads and not isinstance(y, Mapping) and len(given) == count):
        return convert(where, y)
    if not heads:
        raise DataFileInvalid(
            f"{where}: y has labels by output: "
            "expected one array, or a model with several outputs that is compiled with their losses"
        )
    named = _name_parts(where, given, heads)
    return _join_parts(
        where, {name: convert(f"{where}, head {name}", part) for name, part in named.items()}, heads, count
    )


def list_head_labels(y: Any, count: int) -> dict[Any, Any] | None:
    """Return the labels of `count` examples by the name or the position of their head.

    The result is None if they are not given by head, but as one array or as a list of rows.
    """
    if isinstance(y, Mapping):
        return dict(y)
    if not isinstance(y, list | tuple) or len(y) < 2:
        return None
    # A list of single labels is not by head. An array without axes is `Sized`, but has no length.
    if not isinstance(y[0], Sized) or isinstance(y[0], str | bytes) or getattr(y[0], "ndim", 1) == 0:
        return None
    # A head's entry has one label for each example. If the list's length is also `count`, it is by head only if its
    # entries are arrays.
    is_by_head = len(y[0]) == count and (len(y) != count or hasattr(y[0], "shape"))
    return dict(enumerate(y)) if is_by_head else None


def _name_parts(where: str, given: Mapping[Any, Any], heads: Sequence[Head]) -> dict[str, Any]:
    """Return the result of `list_head_labels` by the heads' names.

    Raises:
        DataFileInvalid: a head that has a loss lacks labels, or some labels belong to no head.
    """
    names = [head.name for head in heads]
    needed = [head.name for head in heads if head.has_loss]
    expected = f"expected labels for each of the model's outputs: {', '.join(needed)}"
    # A list has arrived with its positions as keys. It may leave out the heads that have no loss.
    if given and [*given] == [*range(len(given))]:
        if len(given) not in (len(names), len(needed)):
            raise DataFileInvalid(f"{where}: y has {len(given)} arrays: {expected}")
        return dict(zip(names if len(given) == len(names) else needed, given.values(), strict=True))
    if not {*needed} <= given.keys() <= {*names}:
        raise DataFileInvalid(f"{where}: y has {', '.join(map(str, given)) or 'no entries'}: {expected}")
    return dict(given)


def _join_parts(where: str, parts: Mapping[str, Array], heads: Sequence[Head], count: int) -> Float32:
    """Return a row for each of `count` examples, from the labels of each head. A head without labels gets zeros.

    Raises:
        DataFileInvalid: the message names the head, and its shape or its first wrong sample.
    """
    columns = []
    for head in heads:
        if head.name in parts:
            part = _convert_part(f"{where}, head {head.name}", parts[head.name], head, count)
            columns.append(part.reshape(count, head.size))
        else:
            columns.append(np.zeros((count, head.size)))
    with np.errstate(over="ignore"):  # values too large for float32 become infinite, and are refused later
        return np.hstack(columns).astype(np.float32)


def expand_class_numbers(where: str, y: Array, heads: Sequence[Head]) -> Array:
    """Return labels [examples, columns] of all heads with one-hot classes.

    `y` has the heads side by side already, either in that form, or with a class's number in place of its columns.

    Raises:
        DataFileInvalid: `y` has the width of neither form, or a class is invalid.
    """
    full = sum(head.size for head in heads)
    # The columns of each head if its classes are given as numbers: one for each step.
    widths = [prod(head.steps) if head.is_one_hot else head.size for head in heads]
    if y.dtype.kind not in "fiub" or y.shape[1:] not in ((full,), (sum(widths),)):
        short = f", or {sum(widths)} with class numbers" if sum(widths) < full else ""
        raise DataFileInvalid(
            f"{where}: y is {y.dtype} {list(y.shape)}: expected labels for each of the model's outputs "
            f"({', '.join(head.name for head in heads)}), or all in {full} columns of numbers{short}"
        )
    if y.shape[1] == full:
        for head, place in locate_heads(heads):
            if head.is_sparse:
                _check_one_hot(f"{where}, head {head.name}", y[:, place].reshape(len(y), *head.shape))
        return y
    parts = {}
    for head, part in zip(heads, np.split(y, [*accumulate(widths)][:-1], axis=1), strict=True):
        parts[head.name] = part.reshape(len(y), *(head.steps if head.is_one_hot else head.shape))
    return _join_parts(where, parts, heads, len(y))


def _convert_part(where: str, y: Array, head: Head, count: int) -> Array:
    """Return one head's labels as numbers, which can be reshaped to [count, head.size]."""
    wanted = (count, *head.shape)
    # This is true if each example or step has a single label, with or without a last axis of length 1.
    has_one_class = head.kind == "classification" and y.shape in (wanted[:-1], (*wanted[:-1], 1))
    if has_one_class and head.is_one_hot:
        return np.asarray(_number_classes(where, y, head.labels)[:, None] == np.arange(head.shape[-1]))
    # The head has a single number for two classes, so their names become 0 and 1.
    if has_one_class and y.dtype.kind in "US":
        return _number_classes(where, y, head.labels)
    if y.shape != wanted and (*y.shape, 1) != wanted:
        other = f", or {[count, *head.steps]} with a class each" if head.is_one_hot else ""
        raise DataFileInvalid(f"{where}: y has the shape {list(y.shape)}: expected {list(wanted)}{other}")
    if y.dtype.kind not in "fiub":
        raise DataFileInvalid(f"{where}: y is {y.dtype}: expected numbers")
    if head.kind != "regression" and len(wrong := np.argwhere(~((y >= 0) & (y <= 1)))):
        raise DataFileInvalid(f"{where}, sample {wrong[0][0]} has label {y[tuple(wrong[0])]:g}: expected 0 to 1")
    return y


def _number_classes(where: str, y: Array, names: Sequence[str]) -> Array:
    """Return the numbers of classes that are given by name or by number, as a flat array."""
    written = (np.char.decode(y, "utf-8", "replace") if y.dtype.kind == "S" else y).reshape(-1)
    classes = Classes(names)
    numbers, wrong = classes.numbers_of(written)
    if wrong is not None:
        # `wrong` is a position among the labels of all steps.
        sample = wrong // (y.size // len(y))
        raise DataFileInvalid(f"{where}, sample {sample} {classes.refusal(written[wrong].item())}")
    return numbers


def _check_one_hot(where: str, y: Array) -> None:
    """Refuse rows from which no class's number follows."""
    is_valid = ((y == 0) | (y == 1)).all(-1) & (y.sum(-1) == 1)
    if len(wrong := np.argwhere(~is_valid)):
        raise DataFileInvalid(
            f"{where}, sample {wrong[0][0]}: y is {y[tuple(wrong[0])].tolist()}: expected a single 1 among zeros, "
            "because its loss is sparse"
        )
