"""Read a table's columns in an ONNX graph, as the inputs of a network or as the features of trees.

The graph repeats Edgetrain's own encoding, so that an exported model takes raw columns. A `Tensor` is the name of a
tensor in the graph. `graph.apply` adds an operator, and `graph.store` a constant.

- A *gap* is a missing cell. An encoded column may have a further input, its *mark*, which is 1 for a gap.
- A category's *code* is 0 for an unknown word, 1 for the first category, and one more than the last for a gap.
- A network takes *encoded examples* [rows, width], in which categories are one-hot. A column has `width` of these
  inputs, from `begin` on (`ColumnInput`).
- Trees take *features* (`Feature`): a code for a category, or a number that is NaN for a marked gap.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import partial, reduce
from typing import Final

import numpy as np

from edgetrain.federated.learners.trees.features import Feature
from edgetrain.inputs.tables.cells import gap_numbers
from edgetrain.inputs.tables.columns import Category, Number
from edgetrain.inputs.tables.layout import ColumnInput, order_numbers
from edgetrain.inputs.tables.spellings import UNKNOWN
from edgetrain.tasks.export.tables.categories import read_codes
from edgetrain.tasks.export.tables.writer import GraphWriter, Tensor

FLOAT: Final = np.float32


@dataclass(frozen=True)
class ReadColumn:
    """A table's column after the graph has read it.

    For a number, `values` are float32 [rows] with the gaps filled. For a category, they are the codes of `read_codes`.
    A graph cannot read dates and text, so the caller encodes them, and `values` is that input [rows, width].
    """

    input: ColumnInput
    values: Tensor
    #: Booleans [rows]. Only a number has them; for other columns the name is empty.
    is_gap: Tensor = ""


def read_column(graph: GraphWriter, wanted: ColumnInput, missing: Collection[str]) -> ReadColumn:
    """Add a column's input to the graph, and read it. `missing` are the task's texts for gaps."""
    column = wanted.column
    cells = graph.add_input(wanted.name, wanted.dtype, wanted.shape)
    if isinstance(column, Category):
        return ReadColumn(wanted, read_codes(graph, cells, [*map(str, column.values)], missing))
    if not isinstance(column, Number):
        return ReadColumn(wanted, cells)
    is_gap = graph.apply("IsNaN", cells)
    # Texts for gaps that are numbers, such as -999, arrive as numbers. The cells are float64, so they compare exactly.
    for code in gap_numbers(missing):
        is_gap = graph.apply("Or", is_gap, graph.apply("Equal", cells, graph.store(code, np.float64)))
    # A gap is filled with the column's mean. Without one it stays NaN, which `blank_refused_rows` passes on.
    filling = graph.store(np.nan if column.mean is None else column.mean, FLOAT)
    return ReadColumn(wanted, graph.apply("Where", is_gap, filling, graph.cast(cells, FLOAT)), is_gap)


def blank_refused_rows(graph: GraphWriter, output: Tensor, columns: Sequence[ReadColumn]) -> Tensor:
    """Return `output` [rows, numbers] with NaN in the rows that a prediction would refuse.

    These have a gap that cannot be filled, or a number beyond float32.
    """
    # The difference is 0 for a finite number, and otherwise NaN.
    marks = [graph.apply("Sub", read.values, read.values) for read in columns if read.is_gap]
    if not marks:
        return output
    return graph.apply("Add", output, graph.reshape(reduce(partial(graph.apply, "Add"), marks), -1, 1))


def encode_examples(graph: GraphWriter, columns: Sequence[ReadColumn]) -> Tensor:
    """Return float32 [rows, width], as `Columns.encode` does."""
    parts = []
    for read in columns:
        column = read.input.column
        if isinstance(column, Category):
            # Input k, counted from 1, is set for the code k. If the column has a mark, that is its last input, and so
            # matches the code of gaps. Any other code sets no input.
            codes = graph.store(np.arange(1, read.input.width + 1), np.int64)
            parts.append(graph.cast(graph.apply("Equal", graph.reshape(read.values, -1, 1), codes), FLOAT))
        elif isinstance(column, Number):
            parts.append(graph.reshape(read.values, -1, 1))
            if column.gaps:
                parts.append(graph.reshape(graph.cast(read.is_gap, FLOAT), -1, 1))
        else:
            parts.append(read.values)
    x = graph.apply("Concat", *parts, axis=1)
    if not any(read.input.tokens for read in columns):
        return x
    return graph.apply("Gather", x, graph.store(order_numbers(read.input for read in columns), np.int64), axis=1)


def read_column_feature(graph: GraphWriter, columns: Sequence[ReadColumn], feature: Feature) -> Tensor:
    """Return float32 [rows], as `encode_features` does for one feature."""
    # Columns are in the order of their inputs, so this finds the one that contains the feature's input.
    read = next(read for read in columns if feature.input < read.input.begin + read.input.width)
    if isinstance(read.input.column, Category):
        # `mark` is the input that marks gaps, or -1 if there is none. Without it, a gap counts as an unknown word.
        gap = feature.categories + 1 if feature.mark >= 0 else UNKNOWN
        # The table maps each code to itself, except that of gaps, which is the last.
        return graph.look_up([*range(feature.categories + 1), gap], FLOAT, read.values)
    if not isinstance(read.input.column, Number):
        return read_encoded_feature(graph, read.values, feature, read.input.begin)
    if feature.mark < 0:
        return read.values
    return graph.apply("Where", read.is_gap, graph.store(np.nan, FLOAT), read.values)


def read_encoded_feature(graph: GraphWriter, x: Tensor, feature: Feature, begin: int = 0) -> Tensor:
    """Do the same as `read_column_feature` for encoded examples `x`, which have the inputs from `begin` on."""

    def select(inputs: int | range) -> Tensor:
        return graph.apply("Gather", x, graph.store(np.asarray(inputs) - begin, np.int64), axis=1)

    if feature.categories:
        is_set = graph.cast(select(range(feature.input, feature.input + feature.categories)), np.bool_)
        # A first column of 0.5 is added, so `ArgMax` gives the code 0, an unknown word, unless an input is set.
        padding = graph.store([0, 1, 0, 0], np.int64), graph.store(0.5, FLOAT)
        candidates = graph.apply("Pad", graph.cast(is_set, FLOAT), *padding)
        values = graph.cast(graph.apply("ArgMax", candidates, axis=1, keepdims=0), FLOAT)
    else:
        values = select(feature.input)
    if feature.mark < 0:
        return values
    gap = graph.store(feature.categories + 1 if feature.categories else np.nan, FLOAT)
    return graph.apply("Where", graph.cast(select(feature.mark), np.bool_), gap, values)
