"""Decode, select and join stored examples, with the weights and sources that they may have beside the labels.

A dict of labels carries both under the names `SAMPLE_WEIGHT` and `SOURCES`, so selecting its rows keeps them in step.
Functions that get the labels as an array take that dict as `beside`.
"""

import math
from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES, TaskSpec
from edgetrain.errors import DataInvalid
from edgetrain.federated.weights import decode_as_views
from edgetrain.models.runtime.own_data import Inputs, OwnData, as_array

#: `x`, and the arrays of `y` by name.
Examples = tuple[Inputs, dict[str, Array]]
Beside = Mapping[str, Array]
#: A number for each example's client, if files were measured whose clients are not known to be sources.
FILE_CLIENTS: Final = "file_clients"
BESIDE: Final = (SAMPLE_WEIGHT, SOURCES, FILE_CLIENTS)
NOTHING_BESIDE: Final[Beside] = MappingProxyType({})


def decode_examples(spec: TaskSpec, body: bytes) -> Examples:
    """Return the inputs and the dict of labels, which is empty for a task that reads its own data."""
    return (OwnData.decoded(body), {}) if spec.reads_own_data else decode_arrays(body)


def decode_arrays(body: bytes) -> tuple[Array, dict[str, Array]]:
    """Return the inputs and the dict of labels of a file with arrays. They share the memory of `body`."""
    tensors = decode_as_views(body)
    return tensors.pop("x"), tensors


def select_rows(examples: Examples, rows: slice | Array) -> Examples:
    """Return some of the examples, which are arrays."""
    x, y = examples
    return np.ascontiguousarray(as_array(x)[rows]), {name: np.ascontiguousarray(y[name][rows]) for name in y}


def join_examples(parts: Sequence[Examples]) -> Examples:
    """Return the examples as one set. If only some clients weight theirs, the others get the weight 1."""
    if len(parts) == 1:
        return parts[0]
    # This is the shape of one example's weight, or None if no part has weights.
    shape = next((y[SAMPLE_WEIGHT].shape[1:] for _, y in parts if SAMPLE_WEIGHT in y), None)
    labels = [y if shape is None else {SAMPLE_WEIGHT: np.ones((len(x), *shape), np.float32), **y} for x, y in parts]
    x = np.concatenate([as_array(x) for x, _ in parts])
    return x, {name: np.concatenate([y[name] for y in labels]) for name in labels[0]}


def name_beside(sample_weight: Array | None, sources: Array | None = None) -> dict[str, Array]:
    """Return those of the two arrays that exist, by their names in a dict of labels."""
    return {name: one for name, one in ((SAMPLE_WEIGHT, sample_weight), (SOURCES, sources)) if one is not None}


def is_weightless(beside: Beside) -> bool:
    """Return whether the examples have weights, and all of them are 0."""
    return SAMPLE_WEIGHT in beside and not beside[SAMPLE_WEIGHT].any()


def require_weight(beside: Beside) -> None:
    """Raise `DataInvalid` if no example counts."""
    if is_weightless(beside):
        examples = len(beside[SAMPLE_WEIGHT])
        raise DataInvalid(f"all {examples:,} test examples have the {SAMPLE_WEIGHT} 0: expected some above 0")


def repeat_for_answers(values: Array, answers: Array) -> Array:
    """Return one value for each answer [examples, ..., n], from one for each example or each of its steps."""
    shape = answers.shape[:-1]
    return np.repeat(values.ravel(), math.prod(shape) // values.size).reshape(shape)


def weigh_answers(beside: Beside, answers: Array, counted: Array | None = None) -> Array | None:
    """Return the weight of each answer, with 0 for padding. Without sample weights, the result is None."""
    if SAMPLE_WEIGHT not in beside:
        return None
    weights = repeat_for_answers(beside[SAMPLE_WEIGHT].astype(np.float64), answers)
    return weights if counted is None else weights * counted
