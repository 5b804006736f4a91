"""Ask a task's endpoint for predictions, with the caller's own AWS permissions.

The input is read and encoded here as a whole, by the predictor's own code, and sent as arrays in as many requests as it
takes. So a file is read in one way however it is divided, and messages name its own lines.

The endpoint answers with the task's *live* version, which a *promotion* may replace at any time. Each version may
encode its input differently, so the work starts again if another one answers.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, Final

from edgetrain import keys
from edgetrain.common.reporter import SILENT
from edgetrain.contracts import DetectorSpec, Manifest, ServedPointer, TaskSpec
from edgetrain.errors import ModelNotFound, ServiceBusy
from edgetrain.models.evaluation.verdicts import find_rare_class
from edgetrain.models.inference.explanations import Explainer
from edgetrain.predicting.answering import answer_in_batches, replace_answers_thresholds
from edgetrain.predicting.predictions import Predictions, join_predictions
from edgetrain.server.setup.pretrained import FIRST_VERSION
from edgetrain.server.state.central.endpoints import SageMakerEndpoints, not_promoted
from edgetrain.server.state.central.served_model import OtherVersion, ServedModel, find_description
from edgetrain.storage.base import ObjectStore, find_record
from edgetrain.tasks.builtin import objects

#: Versions with which an input is tried, if promotions happen while it is sent.
ATTEMPTS: Final = 3


def predict_at_endpoint(
    models: ObjectStore,
    endpoints: SageMakerEndpoints,
    task: str,
    data: Any,
    thresholds: Any = None,
    *,
    explain: bool = False,
    say: Callable[[str], None] = SILENT.note,
) -> Predictions:
    """Return the answers of a task's live version.

    They all come from one version. `data` and `thresholds` have the forms that `edgetrain.predict` takes. The
    thresholds are applied here, and not at the endpoint, and so is `explain`. `models` is ModelsBucket.
    `say` receives a note if the endpoint has to start.

    Raises:
        ModelNotFound: no version has been promoted.
        UsageError: the input cannot be read, or does not fit the model.
        ServiceBusy: the endpoint does not answer, or its version keeps changing.
    """
    pointer = find_record(models, keys.served_pointer(task), ServedPointer)
    # The pointer names the live version. Without one, only the own endpoint of the task `objects` answers: it serves
    # the pretrained detector as its first version.
    if pointer is None and not (task == objects.TASK and task in endpoints.tasks):
        raise ModelNotFound(str(not_promoted(task)))
    version = FIRST_VERSION if pointer is None else pointer.version
    for _ in range(ATTEMPTS):
        spec = read_served_description(models, task, version)
        model = ServedModel(models, endpoints, task, version, spec, say)
        explainer = Explainer(spec, model.encoder, partial(_read_file, models, task, version)) if explain else None
        manifest_key = keys.model_file(task, version, keys.MANIFEST_FILE)
        manifest = None if thresholds is None else find_record(models, manifest_key, Manifest)
        # A single number as threshold belongs to the rare class.
        rare = None if manifest is None else find_rare_class(manifest)
        ask = replace_answers_thresholds(model.answer, model.interface, thresholds, rare)
        try:
            return replace(join_predictions(answer_in_batches(model.encoder, data, ask, explainer)), version=version)
        except OtherVersion as other:
            version = other.version
    raise ServiceBusy(f"the live version of task {task} keeps changing: try again", code="endpoint_busy")


def _read_file(models: ObjectStore, task: str, version: int, name: str) -> bytes:
    return models.get(keys.model_file(task, version, name))


def read_served_description(models: ObjectStore, task: str, version: int) -> DetectorSpec | TaskSpec:
    """Return a version's `detector.json`, or else its `task.json`.

    The endpoint of the task `objects` serves the pretrained detector as version 1, even before that is stored in the
    bucket. Its description is then taken from the installed package.

    Raises:
        ModelNotFound: the version has neither.
    """
    if (spec := find_description(models, task, version)) is not None:
        return spec
    if (task, version) != (objects.TASK, FIRST_VERSION):
        raise ModelNotFound(f"the endpoint of task {task!r} serves version {version}, which has no description")
    return DetectorSpec.model_validate_json(objects.pretrained_files()[keys.DETECTOR_FILE])
