"""Write a staged model's `model.onnx`, in one of two forms.

It has either one `input` of encoded numbers, as the model's other files do, or an input for each column of a table.

A model is *staged* while an export collects its files in a folder. `frozen` is the content of its `model.tflite`, which
`predict` runs, and against which the graph's answers are checked. The exporters are imported only when they are needed,
because they need optional packages.
"""

from edgetrain import keys
from edgetrain.common.quiet import quiet
from edgetrain.common.random_state import random_state_kept
from edgetrain.common.text.option_words import option
from edgetrain.common.whole_files import write_files
from edgetrain.errors import UsageError
from edgetrain.exporting.staged_models import StagedModel
from edgetrain.inputs.tables.columns import Columns
from edgetrain.inputs.tables.layout import find_input_columns
from edgetrain.tasks.export.packages import require_onnx_packages


def write_onnx(model: StagedModel, *, by_column: bool | None) -> None:
    """Write the file. With `by_column` None, it takes columns if the model has any.

    Raises:
        UsageError: the model cannot take columns, or see `StagedModel.load_network`.
        ExtraMissing: the packages for ONNX are not installed.
        ProgramInvalid: the file would not run, or give other results than `predict`.
    """
    spec = model.spec
    frozen = model.frozen
    path = model.folder / keys.ONNX_FILE
    columns = _choose_columns(model, by_column=by_column)
    # A standalone model, such as a forest, has no Keras network, and its graph is built from its weights. A network is
    # first written with one `input`. For columns, that graph is then read again and extended.
    if not spec.is_standalone:
        network = model.load_network()
        # This hides TensorFlow's output on standard error, and restores the user's global random generators.
        with quiet(), random_state_kept():
            from edgetrain.tasks.export.onnx_files import write_onnx_file

            write_onnx_file(path, network, spec, frozen)
        if columns is None:
            return
    if frozen is None:
        raise UsageError(f"task {spec.task} has no {keys.MODEL_FILE}, against which {keys.ONNX_FILE} is checked")
    require_onnx_packages(("onnx", "onnxruntime"))
    from edgetrain.tasks.export.tables.graphs import export_by_column, export_trees

    if columns is None:
        body = export_trees(spec, model.weights, frozen)
    else:
        # The third argument is the weights of a standalone model, or else the graph that was written above.
        body = export_by_column(spec, columns, model.weights if spec.is_standalone else path.read_bytes(), frozen)
    write_files(model.folder, {keys.ONNX_FILE: body})


def _choose_columns(model: StagedModel, *, by_column: bool | None) -> Columns | None:
    """Return the columns that the graph takes, or None for one `input`."""
    columns = find_input_columns(model.spec)
    if by_column and columns is None:
        raise UsageError(
            f"{option('columns')} is for a model of a table, and task {model.spec.task} has no columns: "
            f"leave it out, and see {keys.USAGE_FILE} for the numbers of its `input`"
        )
    if by_column is None and model.frozen is None:  # it has no `predict` whose answers a graph could give
        return None
    return None if by_column is False else columns
