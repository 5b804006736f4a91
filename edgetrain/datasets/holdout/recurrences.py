"""Distinguish copies of a row from other readings with the same inputs (ADR 61).

The same hour of another week may have equal inputs, but it is a new reading. Stored examples have no time, so an import
finds such inputs while it still has the tables, and leaves them out when it counts copies.

A *copy* is a training example that is also in the test set, which makes a model look better than it is. The import of
tables (`edgetrain/datasets/tables/rows.py`) calls `add_rows` for each table with times, and `list_inputs` at its end.
"""

from collections.abc import Sequence

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.inputs.equal_rows import is_among
from edgetrain.inputs.tables.cells import distinct
from edgetrain.inputs.tables.packed import Cells
from edgetrain.tasks.example_identity import Keys, hash_rows


class Recurrences:
    """Collects the rows of tables that have times. Rows with the same time and label are the same reading."""

    def __init__(self) -> None:
        # One array for each table, with a 64-bit hash for each row: of its inputs, and of its label and time. The empty
        # arrays let `np.concatenate` work if no table is added.
        self._inputs = [np.empty(0, np.uint64)]
        self._readings = [np.empty(0, np.uint64)]

    def add_rows(self, x: Array, y: Array, times: Sequence[Cells]) -> None:
        """Add a table's inputs `x` and labels `y`. `times` are its columns that together give each row's time."""
        readings = hash_rows(y)
        for number, column in enumerate(times):
            # `cells` are the column's different values, and `codes` has each row's position among them.
            cells, codes = distinct(column)
            # Python's `hash` differs between processes. That does no harm, because readings are compared only within
            # this one. The column's number keeps equal cells of two columns from cancelling in the XOR.
            hashes = np.array([hash(f"{number} {cell!s}") for cell in cells], np.int64)
            readings ^= hashes.view(np.uint64)[codes]
        self._inputs.append(hash_rows(x))
        self._readings.append(readings)

    def list_inputs(self) -> Keys:
        """Return the hashes (`hash_rows`) of the inputs that occur in at least two different readings."""
        inputs = np.concatenate(self._inputs)
        readings = np.concatenate(self._readings)
        rising = np.sort(inputs)
        is_repeated = is_among(inputs, rising[1:][rising[1:] == rising[:-1]])
        inputs = inputs[is_repeated]
        readings = readings[is_repeated]
        _, firsts, groups = np.unique(inputs, return_index=True, return_inverse=True)
        # `readings[firsts][groups]` is, for each row, the reading of the first row with the same inputs.
        return np.unique(inputs[readings != readings[firsts][groups]])
