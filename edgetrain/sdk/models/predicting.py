"""`edgetrain.predict`: apply a saved model to raw input."""

from pathlib import Path
from typing import TYPE_CHECKING, Unpack

from edgetrain.arguments.calls import word_for_python
from edgetrain.arguments.data_options import attach_options
from edgetrain.predicting.answering import predict_in_batches
from edgetrain.predicting.predictions import Predictions, join_predictions

if TYPE_CHECKING:
    from edgetrain.arguments.argument_types import RowsLike, ThresholdsLike
    from edgetrain.arguments.keywords import PredictOptions


@word_for_python()
def predict(
    model: str | Path,
    rows: "RowsLike",
    *,
    thresholds: "ThresholdsLike | None" = None,
    explain: bool = False,
    **options: "Unpack[PredictOptions]",
) -> Predictions:
    """Apply a model to new rows, arrays, images, logs or sounds, on this machine.

    They are read and encoded as its training data were.

    Args:
        model: The folder of a downloaded version, of a simulation, or of a device.
            If a device runs several tasks, add `/tasks/TASK`.
        rows: A table's file, a DataFrame, a dict of columns, a list of dicts, or `DataOptions(csv=FILE, ...)`;
            an array, or its `.npy` or `.npz` file; the file or the bytes of an image or a sound, or a list of them;
            or a folder of such files. It needs no labels.
        thresholds: A classifier's, in place of its own: `{"fails": 0.1}`, or only `0.1` for
            the rare one of two classes. The classes that are left out share the rest of 1 in their present proportions.
            The largest probability / threshold wins.
        explain: Add each column's contribution to each answer, as `explanation`. This is for trees and regressions.
        **options: Those of `DataOptions` that say how a table or a log is read, such as `missing` and `rate`.

    Raises:
        UsageError: The folder has no model, the model does not take such input,
            or a column is missing or has an invalid cell.
    """
    return join_predictions(predict_in_batches(model, attach_options(rows, options), thresholds, explain=explain))
