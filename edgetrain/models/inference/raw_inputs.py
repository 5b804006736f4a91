"""Record in a version's `task.json` the form of its training data, so that raw input can be read in the same way.

A task may not know the names of its columns, or whether its examples came from image files. Only the imported data
set's index does, so these facts are added when a version is published.

`spec` is the content of `task.json`, and its `preprocessing` describes how raw input becomes an example. A *training
job* trains centrally in SageMaker. A version's *reference* has histograms of its test examples, with which its later
input is compared to detect drift.
"""

from typing import Any

from edgetrain.contracts import AT_SITES, LABEL_COLUMN, TABLE_COLUMNS, DataIndex, TaskSpec
from edgetrain.contracts.drift import Reference
from edgetrain.contracts.predictions import FROM_ARRAYS
from edgetrain.federated.fleet.histograms import shorten_name
from edgetrain.inputs.arrays.summaries import name_input
from edgetrain.inputs.declarations import (
    find_kind,
)
from edgetrain.inputs.tables.columns import Columns, Number
from edgetrain.models.inference.outliers import compute_ranges


def add_column_names(spec: TaskSpec, index: DataIndex | None) -> dict[str, Any]:
    """Return a copy of the task's `preprocessing` with the data set's input columns and label column, if known."""
    preprocessing = dict(spec.preprocessing)
    columns = () if index is None else index.columns
    # Columns are found by their names, so these are of use only if all exist and differ. The task's own `columns` win.
    if columns and all(columns) and len(set(columns)) == len(columns):
        # Each column is declared as a plain number, which gives one input.
        preprocessing.setdefault(TABLE_COLUMNS, Columns(*map(Number, columns)).to_json())
    if index is not None and TABLE_COLUMNS in preprocessing and "label_column" in index.source:
        preprocessing[LABEL_COLUMN] = index.source["label_column"]
    return preprocessing


def make_from_arrays_entry(spec: TaskSpec, index: DataIndex | None) -> dict[str, bool]:
    """Return the `preprocessing` entry which records that image-shaped examples were imported as arrays, or {}.

    Without it, their shape would make the version take image files.
    """
    # "pictures" is the stored name for imported images. With `AT_SITES`, the operator has no data that could show their
    # form.
    are_arrays = index is not None and index.dataset_id != AT_SITES and index.source.get("kind") != "pictures"
    # The entry is made only if it changes the kind that is guessed.
    marked = spec.model_copy(update={"preprocessing": spec.preprocessing | {FROM_ARRAYS: True}})
    return {FROM_ARRAYS: True} if are_arrays and find_kind(marked) is not find_kind(spec) else {}


def complete_spec(spec: TaskSpec, index: DataIndex) -> TaskSpec:
    """Return a training job's `task.json` with what only the import knows about the data."""
    return spec.model_copy(
        update={"preprocessing": add_column_names(spec, index) | make_from_arrays_entry(spec, index)}
    )


def name_reference_columns(reference: Reference, spec: TaskSpec) -> Reference:
    """Return a training job's reference with the names of the columns in place of their positions.

    The job counted its test examples before `complete_spec` added these names.
    """
    if TABLE_COLUMNS not in spec.preprocessing:
        return reference
    columns = {
        name_input(index): name for index, name in enumerate(Columns.of_json(spec.preprocessing[TABLE_COLUMNS]).names)
    }
    histograms = [*reference.counts.histograms]
    for index, histogram in enumerate(histograms):
        if histogram.subject == "input" and histogram.name in columns:
            histograms[index] = histogram.model_copy(
                update={"subject": "column", "name": shorten_name(columns[histogram.name])}
            )
    counts = reference.counts.model_copy(update={"histograms": tuple(histograms)})
    return Reference(counts=counts, ranges=compute_ranges(counts))
