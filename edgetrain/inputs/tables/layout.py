"""The place of each column among an example's numbers, and the inputs of an ONNX model that takes the columns.

Such an exported model has one named input for each column, and encodes numbers and categories itself. `list_inputs`
describes these inputs, and `split_by_column` makes them from stored examples.

`edgetrain/tasks/export/tables/` builds and checks that model, here also called the *graph*, and `edgetrain/sdk/models/`
describes and feeds it. In a stored example, the encoded columns follow each other in one vector (`columns.py`): a
`Number` is one value, a `Category` is one-hot, and dates and free text have several values. A *gap* is a missing cell.
A column with `gaps` ends in one more value, which is 1 for a gap. The ids of the texts' tokens follow all columns.
In the graph, they end the input of their text.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from itertools import count
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import plain
from edgetrain.contracts import TaskSpec
from edgetrain.inputs.tables.columns import Category, Column, Columns, Number, Text
from edgetrain.inputs.tables.matching import find_columns

#: The value of ONNX's `producer_name` in such a model's file.
COLUMNS_PRODUCER: Final = "edgetrain-columns"
#: The text that `split_by_column` gives a category that the task does not know, whose own text is not stored.
UNKNOWN_TEXT: Final = "(unknown)"


@dataclass(frozen=True)
class ColumnInput:
    """The graph's input for a column, which becomes `width` numbers of an example, from `begin` on."""

    column: Column
    name: str
    begin: int
    width: int
    #: The positions of a text's tokens in an example.
    tokens: range = range(0)

    @property
    def places(self) -> list[int]:
        """The positions of all the column's numbers in an example."""
        return [*range(self.begin, self.begin + self.width), *self.tokens]

    @property
    def is_encoded(self) -> bool:
        """Return whether the caller has to encode the column, because a graph cannot read dates and text."""
        return not isinstance(self.column, Number | Category)

    @property
    def dtype(self) -> str:
        """The input's type in NumPy. Numbers are float64, as predictions read them, and categories are strings."""
        if self.is_encoded:
            return "float32"
        return "float64" if isinstance(self.column, Number) else "object"

    @property
    def shape(self) -> tuple[int, ...]:
        """The input's shape for one row of the table, without the batch axis."""
        return (len(self.places),) if self.is_encoded else ()


def find_input_columns(spec: TaskSpec) -> Columns | None:
    """Return the columns of a model whose example is a table's row, and None for any other."""
    return find_columns(spec) if len(spec.x.shape) == 1 else None


def list_inputs(columns: Columns) -> list[ColumnInput]:
    """Return an input for each column, under its name.

    An empty name, or that of a column which is used twice, gets an underscore.
    """
    inputs = list[ColumnInput]()
    # `taken` has all names, also those of later columns, so that a new name avoids them. `seen` has only those given
    # out so far.
    taken = {"", *columns.names}
    seen = {""}
    begin = 0
    first_tokens = count(columns.width - columns.token_inputs)
    for column in columns.columns:
        name = find_free_name(column.name, taken) if column.name in seen else column.name
        taken.add(name)
        seen.add(name)
        # `scales` has an entry for each of the column's values, and `gaps` is a bool that adds the mark of gaps.
        width = len(column.scales) + column.gaps
        tokens = range(0)
        if isinstance(column, Text):
            tokens = range(next(first_tokens), columns.width, len(columns.texts))
        inputs.append(ColumnInput(column, name, begin, width, tokens))
        begin += width
    return inputs


def split_by_column(columns: Columns, x: Array) -> dict[str, Array]:
    """Return the graph's inputs by name that stand for the encoded examples `x`, [rows, numbers].

    Numbers get NaN for gaps, categories become their texts, and dates and free text stay encoded.
    """
    inputs = {}
    for graph_input in list_inputs(columns):
        column = graph_input.column
        encoded = x.take(graph_input.places, axis=1)
        if isinstance(column, Number):
            is_gap = encoded[:, -1] != 0 if column.gaps else False
            inputs[graph_input.name] = np.where(is_gap, np.nan, encoded[:, 0].astype(np.float64))
        elif isinstance(column, Category):
            unknown = find_free_name(UNKNOWN_TEXT, {plain(str(value)) for value in column.values})
            # A row has at most one 1, so its product with 1, 2, 3 and so on is a position in `texts`: 0 for an unknown
            # category, and the last for a gap, which is an empty text.
            texts = np.array([unknown, *map(str, column.values), ""], object)
            inputs[graph_input.name] = texts[
                (encoded @ np.arange(1, graph_input.width + 1, dtype=np.float32)).astype(np.intp)
            ]
        else:
            inputs[graph_input.name] = encoded
    return inputs


def order_numbers(inputs: Iterable[ColumnInput]) -> Array:
    """Return the indices that make an example of the columns' numbers, when these follow each other."""
    return np.argsort([place for one in inputs for place in one.places])


def find_free_name(name: str, taken: Collection[str]) -> str:
    """Return a name with as many underscores after it as it needs to differ from those that are `taken`."""
    while name in taken:
        name += "_"
    return name
