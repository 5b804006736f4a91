"""Record in a version's `task.json` the form of its training data, so that raw input can be read in the same way.

A task may not know the names of its columns, or whether its examples came from image files. Only the imported data
set's index does, so these facts are added when a version is published.

`spec` is the content of `task.json`, and its `input_spec` describes how raw input becomes an example. A *training
job* trains centrally in SageMaker. A version's *reference* has histograms of its test examples, with which its later
input is compared to detect drift.
"""

from edgetrain.contracts import AT_SITES, DataIndex, TaskSpec
from edgetrain.contracts.drift import Reference
from edgetrain.federated.fleet.histograms import shorten_name
from edgetrain.inputs.arrays.summaries import name_input
from edgetrain.inputs.declarations import (
    find_kind,
)
from edgetrain.inputs.tables.columns import Columns, Number
from edgetrain.models.inference.outliers import compute_ranges


def add_column_names(spec: TaskSpec, index: DataIndex | None) -> TaskSpec:
    """Return the spec with the data set's input columns and label column, if known."""
    columns = () if index is None else index.columns
    # Columns are found by their names, so these are of use only if all exist and differ. The task's own `columns` win.
    if spec.input_spec.columns is None and columns and all(columns) and len(set(columns)) == len(columns):
        # Each column is declared as a plain number, which gives one input.
        spec = spec.with_input(columns=Columns(*map(Number, columns)).to_json())
    if index is not None and spec.input_spec.columns is not None and "label_column" in index.source:
        spec = spec.with_input(label_column=index.source["label_column"])
    return spec


def mark_arrays(spec: TaskSpec, index: DataIndex | None) -> TaskSpec:
    """Return the spec with `from_arrays` if image-shaped examples were imported as arrays.

    Without it, their shape would make the version take image files.
    """
    # "pictures" is the stored name for imported images. With `AT_SITES`, the operator has no data that could show their
    # form.
    are_arrays = index is not None and index.dataset_id != AT_SITES and index.source.get("kind") != "pictures"
    # The mark is set only if it changes the kind that is guessed.
    marked = spec.with_input(from_arrays=True)
    return marked if are_arrays and find_kind(marked) is not find_kind(spec) else spec


def complete_spec(spec: TaskSpec, index: DataIndex) -> TaskSpec:
    """Return a training job's `task.json` with what only the import knows about the data."""
    return add_column_names(mark_arrays(spec, index), index)


def name_reference_columns(reference: Reference, spec: TaskSpec) -> Reference:
    """Return a training job's reference with the names of the columns in place of their positions.

    The job counted its test examples before `complete_spec` added these names.
    """
    if spec.input_spec.columns is None:
        return reference
    columns = {name_input(index): name for index, name in enumerate(Columns.of_json(spec.input_spec.columns).names)}
    histograms = [*reference.counts.histograms]
    for index, histogram in enumerate(histograms):
        if histogram.subject == "input" and histogram.name in columns:
            histograms[index] = histogram.model_copy(
                update={"subject": "column", "name": shorten_name(columns[histogram.name])}
            )
    counts = reference.counts.model_copy(update={"histograms": tuple(histograms)})
    return Reference(counts=counts, ranges=compute_ranges(counts))
