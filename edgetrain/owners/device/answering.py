"""Answer the input that a user's Python program gives to a device, with the same bookkeeping as `device run`.

`Running` is an installed version with its loaded model, and its `release` names its folder. That model is the *shared*
one; the device may also have adapted it to its own examples, as a *personal* model. The device reports two things to
the operator: its *counts*, which are histograms of input and answers, and its *health*, which says how much input was
answered or refused. To *fall back* is to return to the previous version.

`rows` is anything that `edgetrain.predict` takes, such as a file, a DataFrame or a list of dicts.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from edgetrain.clients.device.device import Device
from edgetrain.clients.device.models import Running
from edgetrain.clients.device.personal_store import PersonalStore
from edgetrain.clients.device.refusals import classify_unanswered
from edgetrain.datasets.tables.frames import is_named, list_column_names
from edgetrain.errors import InputInvalid, ModelDiverged, PictureInvalid, UsageError
from edgetrain.federated.fleet.health import describe_cause
from edgetrain.inputs.encoders import EncodedInputs
from edgetrain.models.inference.answers import Answers
from edgetrain.models.inference.predictor import Predictor
from edgetrain.predicting.answering import answer_in_batches
from edgetrain.predicting.predictions import Predictions, join_predictions


def answer_rows(running: Running, rows: Any, device: Device | None = None) -> Predictions:
    """Return a version's answers for what `edgetrain.predict` takes.

    With a `device`, they count for its report and for the version's successes and failures. Without one, nothing is
    recorded.
    """

    def answer(batch: EncodedInputs) -> Answers:
        # `running` is passed on, so that the version for which the batch was encoded answers it, even if a new one has
        # just been installed.
        seen = None if device is None else device.predict(batch, running)
        return running.predictor.answer_examples(batch) if seen is None else seen.answers

    # The encoder turns the rows into batches of the model's input, and `answer` is called for each.
    batches = answer_in_batches(running.predictor.encoder, rows, answer)
    return replace(join_predictions(batches), version=running.version, model="shared")


def answer_personally(personal: PersonalStore, running: Running, rows: Any) -> Predictions | None:
    """Return the answers of a version's personal model, which are not counted; None if it has none, or that fails."""

    def ask(predictor: Predictor) -> Predictions:
        batches = answer_in_batches(predictor.encoder, rows, predictor.answer_examples)
        return replace(join_predictions(batches), version=running.version, model="personal")

    return personal.answer(running.release, ask)


def answer_or_fall_back(device: Device, running: Running, rows: Any, say: Callable[[str], None]) -> Predictions:
    """Do the same as `answer_rows`, and record the outcome in the device's health.

    If the running version refuses an input that the previous version can answer, the device may fall back to that one,
    which then answers. `say` gets the message about that.
    """
    try:
        predictions = answer_rows(running, rows, device)
    except (InputInvalid, PictureInvalid, ModelDiverged) as error:
        # The refusal has a cause from a fixed list, and the model's columns that the input lacks.
        refusal = classify_unanswered(str(error), error, running.predictor.interface, _find_header(rows))
        # Only refused input is tried with the previous version. If the model itself fails repeatedly, `device.predict`
        # falls back, and an invalid image is not the version's fault.
        if isinstance(error, InputInvalid):
            # The cause is reported to the operator, so it is not the error's message, which may quote the input.
            cause = describe_cause(refusal.cause, refusal.columns)
            if message := device.models.fall_back_if(partial(_can_answer, rows), running, cause):
                say(f"{message}. It had said: {error}")
        # After a fallback, or a new version's arrival, the version that runs now gets the same input.
        successor = device.models.running
        if successor is not None and successor is not running:
            return answer_or_fall_back(device, successor, rows, say)
        device.health.count(running.version, refusal=refusal)
        raise
    device.health.count(running.version, len(predictions.values))
    return predictions


def _can_answer(rows: Any, running: Running) -> bool:
    """Return whether a version answers these rows. The trial is not recorded."""
    try:
        answer_rows(running, rows)
    except UsageError, PictureInvalid, ModelDiverged:
        return False
    return True


def _find_header(rows: Any) -> list[str] | None:
    """Return the column names of a DataFrame, a dict, or the first dict of a list; None for other input."""
    if isinstance(rows, list | tuple) and rows and isinstance(rows[0], Mapping):
        rows = rows[0]
    return list_column_names(rows) if is_named(rows) else None
