"""What a version's `task.json` has to say about the data that it was trained on, so that it can read raw input alike."""

from typing import Any

from edgetrain.contracts import AT_SITES, LABEL_COLUMN, TABLE_COLUMNS, DataIndex, TaskSpec
from edgetrain.contracts.predictions import FROM_ARRAYS
from edgetrain.prediction.interfaces import may_be_from_class_folders
from edgetrain.tables.columns import Columns, Number


def with_columns(spec: TaskSpec, index: DataIndex | None) -> dict[str, Any]:
    """Return the task's `preprocessing` with the names of the data's columns."""
    known, columns = dict(spec.preprocessing), () if index is None else index.columns
    if columns and all(columns) and len(set(columns)) == len(columns):
        known.setdefault(TABLE_COLUMNS, Columns(*map(Number, columns)).to_json())
    if index is not None and TABLE_COLUMNS in known and "label_column" in index.source:
        known[LABEL_COLUMN] = index.source["label_column"]
    return known


def mark_of_arrays(spec: TaskSpec, index: DataIndex | None) -> dict[str, bool]:
    """Return an entry for `preprocessing` if examples that look like images were imported as arrays."""
    are_arrays = index is not None and index.dataset_id != AT_SITES and index.source.get("kind") != "pictures"
    return {FROM_ARRAYS: True} if are_arrays and may_be_from_class_folders(spec) else {}
