"""A live version as its callers use it for input of any size: encoded here, and answered by its endpoint.

The examples are sent as arrays, in as many requests as it takes. A version's *interface* describes its input and
answers, and its *reference* has the ranges of its test data, by which a `Monitor` finds outliers.
"""

import io
import json
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any, Final

import numpy as np

from edgetrain import keys, limits
from edgetrain.aws.cold_start import ColdStart
from edgetrain.common.array_types import Array
from edgetrain.contracts import DetectorSpec, TaskSpec
from edgetrain.contracts.drift import Reference
from edgetrain.errors import InputInvalid, ModelNotFound, RequestRefused, ServiceBusy
from edgetrain.inputs.encoders import EncodedInputs
from edgetrain.inputs.tables.examples import Form
from edgetrain.models.inference.answers import Answers, parse_answers
from edgetrain.models.inference.counting import MeasuredExamples, Monitor
from edgetrain.models.inference.interfaces import read_served_interface, read_served_spec
from edgetrain.models.inference.predictor import open_encoder
from edgetrain.models.inference.reading import NPY
from edgetrain.models.runtime.padding import count_tokens
from edgetrain.notes import find_note, read_message
from edgetrain.server.state.central.endpoints import STARTING, SageMakerEndpoints
from edgetrain.storage.base import ObjectStore, find_record

#: More than the header of an `.npy` file needs.
HEADER_BYTES: Final = 1_024


class OtherVersion(Exception):
    """The endpoint has answered with another version than the one for which the input was encoded."""

    def __init__(self, version: int) -> None:
        super().__init__(version)
        self.version = version


def find_description(models: ObjectStore, task: str, version: int) -> DetectorSpec | TaskSpec | None:
    """Return a version's `detector.json`, or else its `task.json`, or None."""
    detector = find_record(models, keys.model_file(task, version, keys.DETECTOR_FILE), DetectorSpec)
    return detector or find_record(models, keys.model_file(task, version, keys.SPEC_FILE), TaskSpec)


class ServedModel:
    """A task's `version` at its endpoint. `encoder` reads and encodes its input, and `spec` is its description.

    `say` receives a note if the endpoint has to start.
    """

    def __init__(
        self,
        models: ObjectStore,
        endpoints: SageMakerEndpoints,
        task: str,
        version: int,
        spec: DetectorSpec | TaskSpec,
        say: Callable[[str], None] = lambda _: None,
    ) -> None:
        self._say = say
        self._endpoints = endpoints
        self._version = version
        # Requests go to `interface.task`, so that has to be the name under which the model is served.
        self.interface = read_served_interface(spec, version, models.get).model_copy(update={"task": task})
        spec = read_served_spec(spec, version, models.get)
        # A form says how a table's columns are encoded. Other inputs have none.
        form = Form.from_spec(spec)[0] if isinstance(spec, TaskSpec) and spec.input_spec.columns is not None else None
        reference = find_record(models, keys.model_file(task, version, keys.REFERENCE_FILE), Reference)
        self._monitor = Monitor(self.interface, form.columns if form else None, reference)
        self._token_inputs = form.token_inputs if form else 0
        self.encoder = open_encoder(self.interface, form)

    def answer(self, examples: EncodedInputs) -> Answers:
        """Return the endpoint's answers for encoded examples, with notes on outliers.

        Raises:
            OtherVersion: a promotion has replaced the version for which the examples were encoded.
            ModelNotFound: the task is not served.
            InputInvalid: the endpoint has refused an example.
            ServiceBusy: it does not answer.
        """
        documents: list[Any] = []
        # The examples are measured for outliers while `_batches` reads them, so that no image is decoded twice.
        x = MeasuredExamples(self._monitor.meter, examples.x)
        for batch in _batches(replace(examples, x=x), self.interface.most_instances, self._token_inputs):
            end = len(documents) + len(batch)
            try:
                while missing := end - len(documents):
                    documents += self._ask_when_ready(batch[-missing:])
            except RequestRefused as error:
                if error.code == "task_not_found":
                    raise ModelNotFound(str(error)) from error
                # Other refusals are about the input. Their cause is dropped, because it counts the rows of one request.
                raise InputInvalid(_in_whole(read_message(error), examples, len(documents)), code=error.code) from None
        outliers = self._monitor.find_outliers(x.collect_values(), examples.name_row)
        return parse_answers(self.interface, documents).note_outliers(outliers)

    def _ask_when_ready(self, batch: Array) -> list[Any]:
        """Return the answers for the first examples, or for all. Wait for an endpoint that is starting or busy."""
        cold_start = ColdStart(self._say)
        while True:
            try:
                return self.ask(batch)
            except ServiceBusy as error:
                # `pause` waits before the next attempt, and returns False when the time for a cold start is over.
                if not (error.code in STARTING and cold_start.pause(error.retry_after)):
                    raise
            # A slow model gives the same errors, so it gets fewer examples at once.
            batch = batch[: max(len(batch) // 2, 1)]

    def ask(self, batch: Array) -> list[Any]:
        """Return the JSON object of each example's answer, by one request."""
        body = io.BytesIO()
        np.save(body, batch, allow_pickle=False)
        reply = self._endpoints.predict(self.interface.task, body.getvalue(), NPY)
        if reply.version is not None and int(reply.version) != self._version:
            raise OtherVersion(int(reply.version))
        return [*json.loads(reply.body)["predictions"]]


def _in_whole(message: str, examples: EncodedInputs, first: int) -> str:
    """Return the endpoint's message with its row named as in the whole input.

    The endpoint counts the rows of one request, which began with the example `first`.
    """
    # A message may be a note: a string with a code and values. In one with this code, `amount` is the row's position in
    # the request, and `subject` is the rest of the sentence.
    example = find_note(message, "unnamed_example")
    return message if example is None else examples.name_row(first + example.amount) + example.subject


def _batches(examples: EncodedInputs, most: int, token_inputs: int) -> Iterator[Array]:
    """Yield the examples in their order, in arrays that each fit into a request.

    An array has at most `most` examples, which all have the same dtype. Their last `token_inputs` are tokens.

    Raises:
        InputInvalid: a single one does not fit.
    """
    batch: list[Array] = []
    tokens = 0
    for row in range(len(examples.x)):
        example = _compact(examples.x[row])
        own_tokens = count_tokens(example[None], token_inputs).item()
        tokens += own_tokens
        is_full = len(batch) == most or tokens > limits.PREDICTION_TOKENS or not _fits(len(batch) + 1, example)
        if batch and (is_full or example.dtype != batch[0].dtype):
            yield np.stack(batch)
            batch = []
            tokens = own_tokens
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
