"""Read a file that was sent for predictions as `edgetrain predict` does, and store its answers.

The API starts this function without waiting for it, so it has minutes in place of a request's seconds. It encodes the
file, and the task's endpoint answers the examples in as many requests as it takes. The file is deleted from the bucket
before it is read. No message is logged, because it might quote the file.
"""

import json
import tempfile
import time
import traceback
from collections.abc import Iterator
from contextlib import chdir
from dataclasses import replace
from itertools import zip_longest
from pathlib import Path
from typing import Any, Final, override

from edgetrain import keys, limits
from edgetrain.common.array_types import Array
from edgetrain.common.reading_options import ReadingOptions
from edgetrain.common.text.option_groups import QUERY_READING
from edgetrain.common.text.option_words import as_flag, worded
from edgetrain.common.text.printable import cut_long_lists
from edgetrain.contracts import ServedPointer
from edgetrain.contracts.detectors import PRETRAINED_TASK
from edgetrain.contracts.prediction_files import FileRefusal, SentFile
from edgetrain.errors import InputInvalid, ModelNotFound, ServiceBusy, UsageError
from edgetrain.inputs.bounds import MAX_NON_ROW_LINES, count_lines
from edgetrain.inputs.encoders import EncodedInputs
from edgetrain.inputs.refusals import TOO_LARGE, as_input_invalid
from edgetrain.inputs.tables.file_bytes import UnpacksTooLarge, open_bytes, unpack
from edgetrain.inputs.tables.reading import Reading
from edgetrain.models.inference.outliers import Outliers, describe_outliers, join_outliers
from edgetrain.models.inference.reading import MAX_WHOLE_BYTES, read_input_file, takes_option
from edgetrain.server.state.central.endpoints import SageMakerEndpoints, not_promoted
from edgetrain.server.state.central.prediction_files import PredictionFile
from edgetrain.server.state.central.served_model import OtherVersion, ServedModel, find_description
from edgetrain.storage.base import ObjectStore, find_record

#: What messages call the options that a sender can set.
OPTIONS: Final = {"date_order": "the order of dates", "decimal_mark": "the decimal mark", "rate": "the rate"}
#: The work ends after this time, so that its reason can still be stored.
MAX_SECONDS: Final = limits.LAMBDA_TIMEOUT_SECONDS - 60
#: The version that comes with the pretrained detector's endpoint.
FIRST_VERSION: Final = 1


class _TimedModel(ServedModel):
    """Refuses a file whose answers take longer than the function may run."""

    #: The time of `time.monotonic` after which it sends no further request.
    deadline: float

    @override
    def ask(self, batch: Array) -> list[Any]:
        if time.monotonic() > self.deadline:
            raise _too_large(f"takes more than {MAX_SECONDS // 60} minutes")
        return super().ask(batch)


def answer_file(models: ObjectStore, endpoints: SageMakerEndpoints, file: PredictionFile) -> None:
    """Store a file's answers, or the reason why it has none. A second call for the same file does nothing.

    Raises:
        RuntimeError: something unexpected has failed. The message has only the error's class and its places.
    """
    job = file.find_job()
    if job is None or not file.claim():
        return
    try:
        # In its own folder, the file's path is only its name, which is what messages then show.
        with tempfile.TemporaryDirectory() as folder, chdir(folder), worded(_name_option):
            with Path(job.file.name).open("wb") as saved:
                file.move_pieces(job.file.size, saved)
            _answer_by_live_version(models, endpoints, job.file, file)
    except (InputInvalid, ServiceBusy) as error:
        file.refuse(FileRefusal(code=error.code, message=str(error)))
    except ModelNotFound as error:
        file.refuse(FileRefusal(code="task_not_found", message=str(error)))
    except UsageError as error:
        file.refuse(FileRefusal(code="input_invalid", message=str(error)))
    except OtherVersion:
        file.refuse(FileRefusal(code="version_changed", message="another version has gone live: send the file again"))
    except Exception as error:
        file.refuse(FileRefusal(code="endpoint_failed", message="the service has failed to answer the file"))
        places = [f"{frame.filename}:{frame.lineno}" for frame in traceback.extract_tb(error.__traceback__)]
        raise RuntimeError(f"{type(error).__name__} at {', '.join(places)}") from None
    finally:
        # Its sender has deleted it in the meantime, but not what was stored since.
        if file.find_job() is None:
            file.delete()


def _answer_by_live_version(
    models: ObjectStore, endpoints: SageMakerEndpoints, sent: SentFile, file: PredictionFile
) -> None:
    """Store the answers of the version that the endpoint runs."""
    deadline = time.monotonic() + MAX_SECONDS

    def answer_by(version: int) -> None:
        spec = find_description(models, sent.task, version)
        if spec is None:
            raise ModelNotFound(str(not_promoted(sent.task)))
        model = _TimedModel(models, endpoints, sent.task, version, spec)
        model.deadline = deadline
        for number, part in enumerate(_list_parts(model, _encode(model, sent))):
            file.add_answers(number, json.dumps({**part, "version": version}, separators=(",", ":")).encode())
            if file.find_job() is None:
                return

    pointer = find_record(models, keys.served_pointer(sent.task), ServedPointer)
    # Before any promotion, only the pretrained detector's own endpoint answers.
    if pointer is None and not (sent.task == PRETRAINED_TASK and sent.task in endpoints.tasks):
        raise ModelNotFound(str(not_promoted(sent.task)))
    try:
        answer_by(FIRST_VERSION if pointer is None else pointer.version)
    except OtherVersion as other:
        # An endpoint follows a promotion with a delay. Once the sender may have read a part, it is too late to change.
        if file.find_answers(0) is not None:
            raise
        answer_by(other.version)


def _encode(model: ServedModel, sent: SentFile) -> Iterator[EncodedInputs]:
    """Yield the file's examples in batches. Raise `InputInvalid` if they are invalid, or too many."""
    path = Path(sent.name)
    encoder = model.encoder
    # A compressed file has the limit of any other. It stays unpacked while `content` is held.
    with as_input_invalid():
        try:
            content = unpack(path, limits.PREDICTION_FILE_BYTES)
        except UnpacksTooLarge as error:
            raise _too_large(f"has more than {limits.PREDICTION_FILE_BYTES:,} bytes when it is unpacked") from error
    # A table gets an answer for each row, so its lines show at once that there are too many.
    if model.interface.columns:
        with open_bytes(path) as opened:
            _check_count(count_lines(opened.read()) - MAX_NON_ROW_LINES)
    reading = Reading.from_options(ReadingOptions(**sent.model_dump(include={*QUERY_READING})))
    for_logs = sent.model_dump(include={"rate"}, exclude_none=True)
    is_long = (sent.size if content is None else content.size) > MAX_WHOLE_BYTES
    inputs = read_input_file(model.interface, encoder.form, path, reading, for_logs, is_streamed=is_long)
    for name in sent.model_dump(include={*OPTIONS}, exclude_none=True):
        if not takes_option(encoder, inputs, name):
            raise InputInvalid(f"{OPTIONS[name]} has no effect on {sent.name}: leave it out")
    count = 0
    for batch in encoder.encode(inputs, _name_option):
        count += len(batch)
        _check_count(count)
        yield batch


def _list_parts(model: ServedModel, batches: Iterator[EncodedInputs]) -> Iterator[dict[str, Any]]:
    """Yield the answers as `FileAnswers` without a version, each small enough for a response."""
    part: dict[str, list[Any]] = {"predictions": []}
    notes = dict[str, None]()
    outliers: tuple[Outliers, ...] = ()
    for batch in batches:
        answers = replace(model.answer(batch), spans=batch.spans)
        notes |= dict.fromkeys((*map(cut_long_lists, batch.notes), *answers.describe_cut()))
        outliers = join_outliers([*outliers, *answers.outliers])
        for document, line in zip_longest(answers.to_documents(), batch.lines or ()):
            # A full part waits for the next answer, so that the last part is never empty.
            if len(part["predictions"]) == model.interface.most_instances:
                yield {**part, "is_last": False}
                part = {"predictions": []}
            part["predictions"].append(document)
            if line is not None:
                part.setdefault("lines", []).append(line)
    yield {**part, "notes": [*notes, *describe_outliers(outliers)], "is_last": True}


def _check_count(answers: int) -> None:
    if answers > limits.PREDICTION_FILE_ANSWERS:
        raise _too_large(f"has more than {limits.PREDICTION_FILE_ANSWERS:,} rows or windows")


def _too_large(reason: str) -> InputInvalid:
    return InputInvalid(f"the file {reason}: divide it, or use the command edgetrain predict", code=TOO_LARGE)


def _name_option(name: str, value: str) -> str:
    """Return what a message calls an option. For one that a sender cannot set, it names the command."""
    if name in OPTIONS:
        return f"a choice of {OPTIONS[name]}" + (value and f": {value}")
    return f"the command edgetrain predict {as_flag(name, value)}"
