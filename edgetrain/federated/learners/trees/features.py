"""Convert a network's inputs into the features that trees split.

A table is encoded for networks: a category is one-hot, and a column with gaps has a further input that marks them.
A *gap* is a missing cell. Trees take the same inputs, so that no second encoding is needed. Here the inputs of a
category become one code, and a number and its mark become one value, which is NaN for a gap.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from edgetrain.common.array_types import Float32
from edgetrain.contracts import TaskSpec
from edgetrain.errors import TaskInvalid


class Feature(NamedTuple):
    """One value that trees can split, and the inputs from which it comes.

    Attributes:
        column: The name of its column. A date or a text gives several features.
        input: The position in an encoded example of its number, or of its first one-hot input.
        categories: The number of its one-hot inputs, or 0 for a number. A category's code is 0 for an unknown word,
            1 for the first category, and `categories + 1` for a gap.
        mark: The position of the input that is 1 for a gap, or -1 if there is none.
        mean: The centre of its values. It only speeds up the search for the bins into which trees divide them.
        deviation: The spread of its values, for the same purpose.
        is_word: Whether it is one of the buckets into which a text's words are hashed. Splits only ask whether it is 0.
    """

    column: str
    input: int
    categories: int = 0
    mark: int = -1
    mean: float = 0.0
    deviation: float = 1.0
    is_word: bool = False


def list_features(spec: TaskSpec) -> tuple[Feature, ...]:
    """Return the features of a task's columns. Without columns, each input is a number.

    Raises:
        TaskInvalid: the columns do not account for all inputs.
    """
    # This is the JSON form of the task's columns. The positions below have to match those of `Columns.encode`.
    table = spec.input_spec.columns
    if table is None:
        names = spec.input_spec.names or [f"input {index + 1}" for index in range(spec.x.size)]
        return tuple(Feature(name, index) for index, name in enumerate(names))
    features = list[Feature]()
    begin = 0
    for column in table["columns"]:
        # `scales` has the mean and deviation of each feature that the column gives. A category is one feature over all
        # its inputs, a text has one for each bucket, and each part of a date but the year has two inputs.
        scale = column.get("mean") or 0.0, column.get("deviation", 1.0)
        scales = [scale]
        categories = len(column.get("values", ()))
        if column["kind"] == "date":
            scales = [
                part_scale
                for part in column["parts"]
                for part_scale in ([scale] if part == "year" else [(0.0, 1.0)] * 2)
            ]
        # A category without known values has no one-hot inputs, and so gives no feature.
        elif column["kind"] == "category" and not categories:
            scales = []
        elif column["kind"] == "text":
            scales = [scale] * column["buckets"]
        end = begin + (categories or len(scales))
        # The input that marks a gap follows the column's other inputs.
        mark = end if column.get("gaps") else -1
        is_word = column["kind"] == "text"  # a gap is a text without words
        features += [
            Feature(column["name"], begin + index, categories, -1 if is_word else mark, *part_scale, is_word)
            for index, part_scale in enumerate(scales)
        ]
        begin = end + (mark >= 0)
    if begin != spec.x.size:
        raise TaskInvalid(
            f"task {spec.task!r} has {spec.x.size} inputs, and trees find {begin} in its columns: "
            "expected only numbers, categories, dates and text; train a network instead"
        )
    return tuple(features)


def encode_features(features: Sequence[Feature], x: Float32) -> Float32:
    """Convert encoded examples into [examples, features] in C order, with NaN for a missing number.

    If every input is a feature as it is, the result may share the memory of `x`.
    """
    x = np.ascontiguousarray(x, np.float32).reshape(len(x), int(np.prod(x.shape[1:])))
    special = [(index, feature) for index, feature in enumerate(features) if feature.categories or feature.mark >= 0]
    if not special and len(features) == x.shape[1]:
        return x
    values = x.take([feature.input for feature in features], axis=1)
    for index, feature in special:
        if feature.categories:
            is_set = x[:, feature.input : feature.input + feature.categories] != 0
            # The code is the position of the first set input, counted from 1, or 0 if none is set.
            values[:, index] = is_set.argmax(1) + is_set.any(1)
        if feature.mark >= 0:
            values[x[:, feature.mark] != 0, index] = feature.categories + 1 if feature.categories else np.nan
    return values
