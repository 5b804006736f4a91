"""Ask a task's endpoint for predictions, with the caller's own AWS permissions.

The input is read and encoded here as a whole, by the predictor's own code, and sent as arrays in as many requests as it
takes. So a file is read in one way however it is divided, and messages name its own lines.

The endpoint answers with the task's *live* version, which a *promotion* may replace at any time. Each version may
encode its input differently, so the work starts again if another one answers. A version's *interface* describes its
input and answers, and its *reference* has the ranges of its test data, by which a `Monitor` finds outliers.
"""

import io
import json
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from typing import Any, Final

import numpy as np

from edgetrain import keys, limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import TABLE_COLUMNS, DetectorSpec, Manifest, ServedPointer, TaskSpec
from edgetrain.contracts.drift import Reference
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.errors import InputInvalid, ModelNotFound, RequestRefused, ServiceBusy
from edgetrain.inputs.encoders import EncodedInputs
from edgetrain.inputs.tables.examples import Form
from edgetrain.models.evaluation.verdicts import find_rare_class
from edgetrain.models.inference.answers import Answers, parse_answers
from edgetrain.models.inference.counting import MeasuredExamples, Monitor
from edgetrain.models.inference.interfaces import read_served_interface
from edgetrain.models.inference.predictor import open_encoder
from edgetrain.models.inference.reading import NPY
from edgetrain.notes import find_note, read_message
from edgetrain.sdk.models.predictions import (
    Predictions,
    answer_in_batches,
    join_predictions,
    replace_answers_thresholds,
)
from edgetrain.server.setup.pretrained import FIRST_VERSION
from edgetrain.server.state.central.endpoints import SageMakerEndpoints, not_promoted
from edgetrain.storage.base import ObjectStore, find_record
from edgetrain.tasks.builtin import objects

#: Versions with which an input is tried, if promotions happen while it is sent.
ATTEMPTS: Final = 3
#: More than the header of an `.npy` file needs.
HEADER_BYTES: Final = 1_024


class _OtherVersion(Exception):
    """The endpoint has answered with another version than the one for which the input was encoded."""

    def __init__(self, version: int) -> None:
        super().__init__(version)
        self.version = version


def predict_at_endpoint(
    models: ObjectStore, endpoints: SageMakerEndpoints, task: str, data: Any, thresholds: Any = None
) -> Predictions:
    """Return the answers of a task's live version.

    They all come from one version. `data` and `thresholds` have the forms that `edgetrain.predict` takes. The
    thresholds are applied here, and not at the endpoint. `models` is ModelsBucket.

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
        # `_answers` sends its requests to `interface.task`, so that has to be the name under which the model is served.
        interface = read_served_interface(spec, version, models.get).model_copy(update={"task": task})
        # A form says how a table's columns are encoded. Other inputs have none.
        form = Form.from_spec(spec)[0] if isinstance(spec, TaskSpec) and TABLE_COLUMNS in spec.preprocessing else None
        reference = find_record(models, keys.model_file(task, version, keys.REFERENCE_FILE), Reference)
        monitor = Monitor(interface, form.columns if form else None, reference)
        manifest_key = keys.model_file(task, version, keys.MANIFEST_FILE)
        manifest = None if thresholds is None else find_record(models, manifest_key, Manifest)
        # A single number as threshold belongs to the rare class.
        rare = None if manifest is None else find_rare_class(manifest)
        ask = replace_answers_thresholds(
            partial(_answers, endpoints, interface, version, monitor), interface, thresholds, rare
        )
        try:
            return replace(
                join_predictions(answer_in_batches(open_encoder(interface, form), data, ask)), version=version
            )
        except _OtherVersion as other:
            version = other.version
    raise ServiceBusy(f"the live version of task {task} keeps changing: try again", code="endpoint_busy")


def read_served_description(models: ObjectStore, task: str, version: int) -> DetectorSpec | TaskSpec:
    """Return a version's `detector.json`, or else its `task.json`.

    The endpoint of the task `objects` serves the pretrained detector as version 1, even before that is stored in the
    bucket. Its description is then taken from the installed package.

    Raises:
        ModelNotFound: the version has neither.
    """
    detector = find_record(models, keys.model_file(task, version, keys.DETECTOR_FILE), DetectorSpec)
    spec = detector or find_record(models, keys.model_file(task, version, keys.SPEC_FILE), TaskSpec)
    if spec is not None:
        return spec
    if (task, version) != (objects.TASK, FIRST_VERSION):
        raise ModelNotFound(f"the endpoint of task {task!r} serves version {version}, which has no description")
    return DetectorSpec.model_validate_json(objects.pretrained_files()[keys.DETECTOR_FILE])


def _answers(
    endpoints: SageMakerEndpoints, interface: ModelInterface, version: int, monitor: Monitor, examples: EncodedInputs
) -> Answers:
    """Send encoded examples to the endpoint, and return its answers with notes on outliers.

    Raises `_OtherVersion` if a promotion has replaced the `version` for which the examples were encoded.
    """
    documents: list[Any] = []
    # The examples are measured for outliers while `_batches` reads them, so that no image is decoded twice.
    x = MeasuredExamples(monitor.meter, examples.x)
    for batch in _batches(replace(examples, x=x), interface.most_instances):
        body = io.BytesIO()
        np.save(body, batch, allow_pickle=False)
        try:
            reply = endpoints.predict(interface.task, body.getvalue(), NPY)
        except RequestRefused as error:
            if error.code == "task_not_found":
                raise ModelNotFound(str(error)) from error
            # Other refusals are about the input. Their cause is dropped, because it counts the rows of one request.
            raise InputInvalid(_in_whole(read_message(error), examples, len(documents)), code=error.code) from None
        if reply.version is not None and int(reply.version) != version:
            raise _OtherVersion(int(reply.version))
        documents += json.loads(reply.body)["predictions"]
    return parse_answers(interface, documents).note_outliers(
        monitor.find_outliers(x.collect_values(), examples.name_row)
    )


def _in_whole(message: str, examples: EncodedInputs, first: int) -> str:
    """Return the endpoint's message with its row named as in the whole input.

    The endpoint counts the rows of one request, which began with the example `first`.
    """
    # A message may be a note: a string with a code and values. In one with this code, `amount` is the row's position in
    # the request, and `subject` is the rest of the sentence.
    example = find_note(message, "unnamed_example")
    return message if example is None else examples.name_row(first + example.amount) + example.subject


def _batches(examples: EncodedInputs, most: int) -> Iterator[Array]:
    """Yield the examples in their order, in arrays that each fit into a request.

    An array has at most `most` examples, which all have the same dtype.

    Raises:
        InputInvalid: a single one does not fit.
    """
    batch: list[Array] = []
    for row in range(len(examples.x)):
        example = _compact(examples.x[row])
        if batch and (len(batch) == most or not _fits(len(batch) + 1, example) or example.dtype != batch[0].dtype):
            yield np.stack(batch)
            batch = []
        if not _fits(1, example):
            raise InputInvalid(
                f"{examples.name_row(row)} has {example.nbytes:,} bytes, and an endpoint takes "
                f"{limits.PREDICTION_BYTES:,}: use `deployment.models.predict`, which runs the model on this machine",
                code="input_too_large",
            )
        batch.append(example)
    yield np.stack(batch)


def _compact(example: Array) -> Array:
    """Return pixels as they are, and other numbers as float32."""
    return example if example.dtype == np.uint8 else example.astype(np.float32, copy=False)


def _fits(count: int, example: Array) -> bool:
    return count * example.nbytes + HEADER_BYTES <= limits.PREDICTION_BYTES
