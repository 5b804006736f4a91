"""Map named data to a model's inputs: the columns of tables and DataFrames, and dicts of arrays.

A model takes one array, so the order of the columns has to be the same for every client and in every import.
`choose_columns` decides that order, for files too. `Inputs` and `MemorySource` convert what a user passes in Python.

`Columns` lists a table's columns in order, and encodes them as one array; a `Number` is a column that is taken as it
is. `columns_of` returns those that a task declares, or None. `where` names the data in errors, and `plain` is the form
of a name without letter case and extra spaces.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.arrays.in_memory import Arrays, ArraySource
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.sources import ClientPart
from edgetrain.datasets.tables.differences import Differences
from edgetrain.datasets.tables.frames import (
    convert_labels,
    convert_to_array,
    convert_to_table,
    is_frame,
    is_named,
    list_column_names,
)
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.arrays.head_labels import convert_given_labels, list_head_labels
from edgetrain.inputs.tables.clocks import IS_CLOCK, is_clock
from edgetrain.inputs.tables.columns import Columns, Number
from edgetrain.inputs.tables.examples import note_unused
from edgetrain.inputs.tables.table import table_of_frame
from edgetrain.tasks.base import Task, columns_of


def input_names(task: Task) -> tuple[str, ...]:
    """Return the names of a model's several inputs, in their declared order."""
    # A task from a model's file has the names in its `shapes`. A task that a device or a site rebuilds from `task.json`
    # has them in its `input_spec`.
    return tuple(getattr(getattr(task, "shapes", None), "inputs", ()) or task.input_spec.names)


def choose_columns(task: Task, where: str, names: Sequence[str], earlier: Sequence[str] = ()) -> Columns:
    """Return the columns that a task's model gets from named data, in the order that holds for all clients.

    They are the task's `columns`. Without these, the order is that of the model's named inputs, else that of `earlier`,
    else that of `names`.

    Args:
        task: The task.
        where: What errors call the data.
        names: The names of the data's columns.
        earlier: The columns of the task's previous data, whose order its published models expect.

    Raises:
        DataFileInvalid: only some names are those of the model's inputs, and one of them would go to another input.
    """
    if (task_columns := columns_of(task)) is not None:
        return task_columns
    declared = input_names(task)
    plain_names = [*map(plain, names)]
    for order in (declared, earlier):
        # The names match exactly, or else apart from letter case and spacing, if that makes no two of them equal.
        if sorted(order) == sorted(names) or (
            sorted(map(plain, order)) == sorted(plain_names) == sorted({*plain_names})
        ):
            return Columns(*map(Number, order))
    # Other names are taken in their given order. That is refused if a column has the name of another position's input.
    wanted = [*map(plain, declared)]
    if len(wanted) == len(plain_names) and any(
        name in wanted and name != wanted[place] for place, name in enumerate(plain_names)
    ):
        raise DataFileInvalid(
            f"{where} has the columns {listed(names)}: expected the model's inputs, {listed(declared)}"
        )
    return Columns(*map(Number, names))


@dataclass
class Inputs:
    """Converts data in memory to a task's examples.

    The first data with names fix the `columns` for all later ones. Arrays are taken as they are. For `earlier`, see
    `choose_columns`. `remarks` collects what the user should know about all converted data, such as unused columns.
    """

    task: Task
    earlier: Sequence[str] = ()
    columns: Columns | None = None
    remarks: Remarks = field(default_factory=Remarks)

    def convert(self, where: str, x: Any) -> Array:
        """Return the examples of an array, a DataFrame, or a dict of arrays.

        Raises:
            DataFileInvalid: a name is missing or unexpected, or a value does not fit.
        """
        if not is_named(x):
            return convert_to_array(f"{where}: x", x)
        names = list_column_names(x)
        what = "columns" if is_frame(x) else "inputs"
        if not names:
            raise DataFileInvalid(f"{where} has no {what}: expected at least one")
        self.columns = self.columns or choose_columns(self.task, where, names, self.earlier)
        if columns_of(self.task) is not None:
            table = convert_to_table(where, x, self.columns.missing)
            examples = self.columns.encode(table)
            note_unused(table, [*map(table.find, self.columns.names)])
            for remark, concerned in table.notes:
                self.remarks.name(remark, concerned)
            return examples
        # Without the task's `columns`, nothing is encoded: the named arrays are only put in order, and joined.
        # A DataFrame's columns get the chosen order. A dict's arrays get that of the model's inputs, if these have
        # names.
        wanted = self.columns.names if is_frame(x) else input_names(self.task) or self.columns.names
        # Letter case and spacing are ignored, unless they are all that distinguishes two of the wanted names.
        compared = str if len({*map(plain, wanted)}) < len(wanted) else plain
        places = {compared(name): at for at, name in enumerate(names)}
        if len(places) < len(names) or places.keys() != {*map(compared, wanted)}:
            raise DataFileInvalid(
                f"{where} has the {what} {listed(names)}: expected each of {listed([*dict.fromkeys(wanted)])} once"
            )
        parts = [_part(where, x, places[compared(name)]) for name in wanted]
        if len({part.shape[:-1] for part in parts}) > 1 or not parts[0].ndim:
            shapes = ", ".join(f"{name} {list(part.shape)}" for name, part in zip(wanted, parts, strict=True))
            raise DataFileInvalid(f"{where} has the inputs {shapes}: expected shapes that differ only in the last axis")
        return np.concatenate(parts, -1)

    def example(self, where: str, x: Any, y: Any, *weights: Any) -> Arrays:
        """Return `x`, `y` and perhaps weights as arrays.

        Raises as `convert` does, and if a DataFrame's inputs include the label or a *clock*, a column of times from
        which a model could learn the labels of these rows, but not of later ones.
        """
        examples = self.convert(where, x)
        # Heads are the outputs of a model that has several. Labels may be given for each head, but weights may not.
        heads = self.task.output_heads
        labels = convert_given_labels(where, y, heads, len(examples) if examples.ndim else 0, convert_labels)
        if heads and any(list_head_labels(one, len(labels)) is not None for one in weights):
            raise DataFileInvalid(
                f"{where} has weights by head: expected one weight for each example, and loss_weights"
            )
        if is_frame(x) and self.columns is not None:
            taken = {*map(plain, self.columns.names)}
            inputs = {name: cells for name, cells in x.items() if plain(str(name)) in taken}
            _refuse_labels(where, inputs, y)
            # Columns that the task declares were chosen on purpose, and so are not checked for clocks.
            for name, cells in inputs.items() if columns_of(self.task) is None else ():
                if cells.dtype.kind in "fiu" and is_clock(str(name), cells.to_numpy(np.float64), is_strict=True):
                    raise DataFileInvalid(
                        f"{where}: column {name!r} would be an input, but {IS_CLOCK}: "
                        "drop it, or pass arrays to keep it"
                    )
        return examples, labels, *map(np.asarray, weights)


class MemorySource(ArraySource):
    """Clients' `(x, y)` or `(x, y, sample_weight)` in memory.

    `are_owners` is False if Edgetrain has divided the data among the clients.
    """

    def __init__(
        self, inputs: Inputs, clients: Mapping[str, Sequence[Any]], hold_out: HoldOut, *, are_owners: bool
    ) -> None:
        arrays = {name: inputs.example(f"client {name}", *part) for name, part in clients.items()}
        columns = inputs.columns
        task = inputs.task
        # The columns describe the examples only if each example is a flat row with their number of inputs.
        is_table = columns is not None and all(x.shape[1:] == (columns.width,) for x, *_ in arrays.values())
        self._inputs = inputs
        self._columns = columns if is_table else None
        self.has_owners = are_owners
        # The data set records the order of the columns only if the task does not fix it.
        super().__init__(task, arrays, hold_out, self._columns.names if self._columns and not columns_of(task) else ())

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, and afterwards note how the clients' columns differ."""
        task = self._inputs.task
        # These are the names by which the notes call what the model predicts.
        learned = ("the labels",) if task.kind == "classification" else task.labels
        differences = Differences(task, self._columns, learned, are_owners=self.has_owners)
        yield from differences.watch(super().__iter__())
        self.notes = [*self.notes, *self._inputs.remarks.sentences(), *differences.sentences()]


def _refuse_labels(where: str, inputs: Mapping[Any, Any], y: Any) -> None:
    """Refuse labels that are a column of the inputs, too. Only an autoencoder learns all its inputs."""
    learned = y.items() if is_frame(y) else [(getattr(y, "name", None), y)]
    both = [name for name, cells in learned if name in inputs and np.array_equal(inputs[name], cells)]
    if 0 < len(both) < len(inputs):
        raise DataFileInvalid(
            f"{where}: column {both[0]!r} is both the label and an input: expected x.drop(columns={both!r})"
        )


def _part(where: str, x: Any, place: int) -> Array:
    """Return the numbers [n, ..., width] of a DataFrame's column or a dict's entry."""
    name = str((x.columns if is_frame(x) else [*x])[place])
    if not is_frame(x):
        array = convert_to_array(f"{where}: {name}", [*x.values()][place])
        return array[:, None] if array.ndim == 1 else array
    column = x.iloc[:, place]
    if column.isna().any():
        raise DataFileInvalid(
            f"{where}: column {name!r} has no value in row {column.isna().idxmax()}: "
            "fill or drop it, or pass a new task's name in place of the model"
        )
    if not len(column) or column.dtype.kind in "fiub":
        return np.asarray(column.to_numpy(np.float32))[:, None]
    # Text is accepted only if it is a column of yes and no. The table has just this column, at position 0.
    flags = table_of_frame(where, column.to_frame()).flags(0)
    if flags is None or flags.gaps.any():
        raise DataFileInvalid(
            f"{where}: column {name!r} has the type {column.dtype}: expected numbers for this model. "
            "Drop it, name it as client_column=, or pass a new task's name in place of the model, which encodes it"
        )
    return flags.values.astype(np.float32)[:, None]
