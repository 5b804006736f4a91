"""Divide a client's examples into its training and its test part.

An example's *side* is training or test. It follows from the example's *draw*, a pseudo-random number that is compared
with the test share (`holdout/sides.py`). All arrays have one row for each example.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.sources import Sources
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.sources import ClientPart, checked_examples
from edgetrain.tasks.base import Task, columns_of
from edgetrain.tasks.examples import checked_weights

#: `x`, `y`, and the weights if there are any.
Examples = tuple[Array, Array, Array | None]


def make_parts(
    task: Task,
    client: str,
    where: str,
    examples: Examples,
    hold_out: HoldOut,
    sides: Sides,
    persons: npt.NDArray[np.int64] | None = None,
    files: Array | None = None,
    sources: Sources | None = None,
    later: npt.NDArray[np.bool_] | None = None,
    lines: Array | None = None,
    group_cells: Array | None = None,
) -> Iterator[ClientPart]:
    """Check a client's examples, and yield its training and its test part, unless the other has all examples.

    Args:
        task: The task that the examples have to fit.
        client: The client's id.
        where: What errors call the data.
        examples: All of the client's examples.
        hold_out: The rule that chooses the test examples.
        sides: Applies that rule, and keeps examples of earlier imports on their side of the split.
        persons: A number for each example that those of one person share, if the owner names the persons.
        files: The path of each example's file.
        sources: Each example's source, whose examples stay on one side. By default these are the persons.
        later: Which examples are the last stretches of ordered data, if these are to be tested.
        lines: Each example's line in its file.
        group_cells: Each example's value in the column by which an evaluation groups them.

    Raises:
        DataFileInvalid: the examples do not fit the task.
    """
    x, y = checked_examples(task, where, *examples[:2])
    weights = None if examples[2] is None else checked_weights(task, where, examples[2], len(y))
    columns = columns_of(task)
    # `edgetrain tasks update` may have added columns to a table's task. Draws are computed from the inputs without
    # these, so that a new column moves no row to the other side.
    original_x = columns.drop_added(x) if columns and (columns.added or columns.tokenizer) else None
    sources = persons if sources is None else sources
    quick_draws = columns is not None and columns.quick_draws
    tested = sides.choose_rows(hold_out, client, x, y, sources, original_x, later, quick_draws=quick_draws)
    for held_out, rows in ((False, ~tested), (True, tested)):
        if rows.any() or not (held_out or len(rows)):
            yield ClientPart(
                client,
                held_out,
                x.compress(rows, 0) if isinstance(x, np.ndarray) else x[rows],  # the first is faster
                y[rows],
                sample_weight=take_rows(weights, rows),
                persons=take_rows(persons, rows),
                files=take_rows(files, rows),
                sources=take_rows(sources, rows),
                lines=take_rows(lines, rows),
                group_cells=take_rows(group_cells, rows),
            )


def repeat_files(files: Sequence[tuple[Path | None, int]]) -> Array:
    """Return the file of each example, from files with their numbers of examples."""
    return np.repeat(np.array([file for file, _ in files], object), [count for _, count in files])


def take_rows(values: Array | None, rows: Array) -> Array | None:
    """Return some rows of an array, if there is one."""
    return None if values is None else values[rows]


def join_parts(parts: Sequence[Examples]) -> Examples:
    """Return the examples of all parts, in their order. Either all parts have weights, or none has."""
    if len(parts) == 1:
        return parts[0]
    xs, ys, weights = zip(*parts, strict=True)
    return np.concatenate(xs), np.concatenate(ys), None if weights[0] is None else np.concatenate(weights)
