"""Read the labels of a model with several heads from a table (`edgetrain.contracts.heads`).

A *head* is one output of the model, with `size` numbers for each example. All heads follow each other in one flat row
of labels. A head for classes is *one-hot* if it has a number for each class, whereas a binary head may have a single
number. It has *steps* if each position of an example has its own class. `places` are positions of columns.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts.heads import Head, locate_heads
from edgetrain.inputs.classes import Classes
from edgetrain.inputs.tables.labels import with_classes, with_numbers
from edgetrain.inputs.tables.table import Table

#: The classes of a binary head that has no names for them. Its column may also have numbers between 0 and 1.
UNNAMED: Final = ("0", "1")


def extract_head_labels(table: Table, heads: Sequence[Head], labels: Sequence[str]) -> tuple[Table, Array, list[int]]:
    """Return the rows that have labels for all heads, these labels in one row each, and the positions of their columns.

    `labels` names each number of the flat row, and the returned labels are [rows, len(labels)]. A head has a column for
    each of its `labels`, or one under its own name with its class or its number. A head without a loss gets zeros.

    Raises:
        DataFileInvalid: a column is missing, or a label is invalid.
    """
    # `part` is a head's slice of the labels. A head without a loss is not trained, so it needs no column.
    wanted = [
        (head, part, _find_columns(table, head, labels[part])) for head, part in locate_heads(heads) if head.has_loss
    ]
    # This first pass only drops the rows that lack a head's label.
    for head, _, places in wanted:
        table, _ = _read_head(table, head, places)
    # Later heads may have dropped further rows, so all labels are read again from the final table. Reading adds to a
    # table's `notes` for the user, so this pass gets a copy with its own list.
    y = np.zeros((len(table), len(labels)), np.float32)
    for head, part, places in wanted:
        _, y[:, part] = _read_head(replace(table, notes=[]), head, places)
    return table, y, [place for _, _, places in wanted for place in places]


def _find_columns(table: Table, head: Head, labels: Sequence[str]) -> list[int]:
    """Return the positions of a head's columns. `labels` are the names of its own numbers."""
    # A single number or class may be in one column under the head's name. That is used unless the first label has a
    # column.
    fits_one_column = head.size == 1 or (head.is_one_hot and not head.steps)
    if fits_one_column and table.find(labels[0]) is None:
        return [table.place(head.name, "one for each output of the model")]
    return [table.place(name, "one for each label") for name in labels]


def _read_head(table: Table, head: Head, places: Sequence[int]) -> tuple[Table, Array]:
    """Return the rows that have a label for this head, and these labels as [rows, head.size]."""
    has_names = head.kind == "classification" and head.labels != UNNAMED
    # Only a single column with the names of classes is read as classes. All other labels are numbers.
    if len(places) > 1 or not (head.is_one_hot or has_names):
        return with_numbers(table, places)
    table, classes = with_classes(table, places[0], Classes(head.labels))
    return table, np.eye(head.size)[classes] if head.is_one_hot else classes[:, None]
