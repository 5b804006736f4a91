"""`edgetrain.encode`: turn raw input into what a model's files take.

`open_predictor` returns the loaded model, followed by its folder and version, which are not needed here.
`word_for_python` makes the messages of errors name Python's keywords instead of a command's options.
"""

from pathlib import Path
from typing import TYPE_CHECKING, Any, Unpack

import numpy as np
import numpy.typing as npt

from edgetrain.arguments.calls import word_for_python
from edgetrain.arguments.data_options import attach_options
from edgetrain.common.text.option_words import get_words
from edgetrain.datasets.tables.frames import convert_to_table, is_named
from edgetrain.errors import UsageError
from edgetrain.inputs.tables.columns import Columns
from edgetrain.inputs.tables.layout import find_input_columns, split_by_column
from edgetrain.models.inference.predictor import Predictor
from edgetrain.predicting.answering import open_predictor
from edgetrain.predicting.inputs import read_parts

if TYPE_CHECKING:
    from edgetrain.arguments.argument_types import RowsLike
    from edgetrain.arguments.keywords import PredictOptions


@word_for_python()
def encode(model: str | Path, rows: "RowsLike", **options: "Unpack[PredictOptions]") -> npt.NDArray[np.float32]:
    """Return the examples that `predict` gives to a model, for a program that runs the model's files itself.

    They are the input of its `model.tflite`, of its `model.keras`, or an ONNX `input`. There is one for each of
    `predict`'s answers, in their order: for each row of a table, or each window of a log.

    Args:
        model: The folder of a saved result or a downloaded version.
        rows: As for `predict`, such as a DataFrame or a file.
        **options: As for `predict`.

    Raises:
        UsageError: The folder has no model, the model does not take such input,
            or a column is missing or has an invalid cell.
    """
    return _encode(open_predictor(model)[0], attach_options(rows, options))


@word_for_python()
def encode_columns(
    model: str | Path, rows: "RowsLike", **options: "Unpack[PredictOptions]"
) -> dict[str, npt.NDArray[Any]]:
    """Return the inputs of a `model.onnx` that takes a table's columns, by name: for `session.run(None, inputs)`.

    Dates and text are encoded. Numbers and categories are read as by `predict`, whatever their spelling.

    Args:
        model: The folder of a saved result or a downloaded version.
        rows: As for `predict`, such as a DataFrame or a file.
        **options: As for `predict`.

    Raises:
        UsageError: As for `encode`, or the model has no columns.
    """
    predictor = open_predictor(model)[0]
    columns = _find_columns(predictor)
    if columns is None:
        raise UsageError(f"task {predictor.interface.task} has no columns: expected `edgetrain.encode` for its `input`")
    return split_by_column(columns, _encode(predictor, attach_options(rows, options)))


def _find_columns(predictor: Predictor) -> Columns | None:
    """Return the columns of a model that takes a table's rows, or None. One with a `detector.json` has no `spec`."""
    return None if predictor.spec is None else find_input_columns(predictor.spec)


def _encode(predictor: Predictor, data: Any) -> npt.NDArray[np.float32]:
    """Return the examples [n, ...] of an input. `data` is the input, or `DataOptions` with it and its options."""
    columns = _find_columns(predictor)
    # A Keras model that was trained on DataFrames has columns, but no `form` with which its encoder could read a table.
    # So a DataFrame or a dict (`is_named`) is encoded directly by the columns.
    if columns is not None and predictor.form is None and is_named(data):
        # `alone` reads each row as it would be without the others, as a prediction does.
        return columns.encode(convert_to_table(f"the {type(data).__name__}", data), alone=True)
    encoder = predictor.encoder
    batches = (batch for part in read_parts(encoder, data).parts for batch in encoder.encode(part.inputs, get_words()))
    arrays = [
        # Examples that are not an array yet, such as images, are decoded one by one.
        batch.x if isinstance(batch.x, np.ndarray) else np.stack([batch.x[row] for row in range(len(batch))])
        for batch in batches
    ]
    return np.concatenate(arrays, dtype=np.float32)
