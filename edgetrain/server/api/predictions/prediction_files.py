"""The routes below `/prediction-files`: send a file in pieces, fetch its answers in parts, and delete both.

A file may exceed a request's size and time, and a log has to be read as a whole. So these routes only store and fetch,
and another invocation of the function does the work (`server/operations/answer_file.py`).
"""

import hashlib
from collections.abc import Callable
from typing import Final

from edgetrain import limits
from edgetrain.contracts.prediction_files import FileJob, SentFile
from edgetrain.errors import RequestRefused, ServiceBusy
from edgetrain.ids import is_id
from edgetrain.server.api.http import NO_STORE, Request, Response, fresh, parameters, read_query, shown
from edgetrain.server.api.predictions.make_predictions import BINARY, refuse_explanation
from edgetrain.server.api.predictions.messages import FileAnswersQuery, FilePieceQuery
from edgetrain.server.state.central.prediction_files import PredictionFile
from edgetrain.storage.base import ObjectStore

#: The most bytes of a file's name on Linux.
MAX_NAME_BYTES: Final = 255
#: How long a job may wait for its invocation. Lambda has dropped its event by then.
MAX_WAITING_SECONDS: Final = 2 * limits.PREDICTION_FILE_EVENT_SECONDS
EMPTY: Final = {"Cache-Control": NO_STORE}


def send_file_piece(
    runs: ObjectStore, start: Callable[[PredictionFile], None], now: Callable[[], float], request: Request
) -> Response:
    """Store a piece of a file. After the last one, `start` has the file answered in the background.

    Raises:
        RequestRefused: the file is too large, or the query or the body is invalid.
    """
    refuse_explanation(request)
    query = read_query(request, FilePieceQuery)
    file = _open(runs, request)
    _check_file(query)
    _check_piece(query, request)
    file.add_piece(query.offset, request.body)
    if query.offset + len(request.body) == query.size:
        file.add_job(FileJob(file=SentFile(**query.model_dump(exclude={"offset"})), sent_at=now()))
        start(file)
    return Response(204, None, EMPTY)


def get_file_answers(runs: ObjectStore, now: Callable[[], float], request: Request) -> Response:
    """Return a part of a file's answers, or 202 while it is being computed.

    Raises:
        RequestRefused: the caller has sent no such file, or it was refused.
        ServiceBusy: the work on it has not begun, or has ended without a result.
    """
    part = read_query(request, FileAnswersQuery).part
    file = _open(runs, request)
    if (answers := file.find_answers(part)) is not None:
        return fresh(answers)
    if (refusal := file.find_refusal()) is not None:
        raise RequestRefused(refusal.message, code=refusal.code)
    if (job := file.find_job()) is None:
        raise _not_found(file.name)
    waited = now() - job.sent_at
    if waited > MAX_WAITING_SECONDS and not file.has_begun():
        raise ServiceBusy("no function was free to read the file: send it again", code="endpoint_busy")
    if waited > MAX_WAITING_SECONDS + limits.LAMBDA_TIMEOUT_SECONDS:
        raise RequestRefused(
            "the file needs more time or memory than the service has: use the command edgetrain predict",
            code="input_too_large",
        )
    return Response(202, None, EMPTY)


def delete_prediction_file(runs: ObjectStore, request: Request) -> Response:
    """Delete a file and its answers, which also ends the work on it. An unknown file is not an error."""
    parameters(request)
    _open(runs, request).delete()
    return Response(204, None, EMPTY)


def _open(runs: ObjectStore, request: Request) -> PredictionFile:
    """Return the caller's own file with the path's id."""
    name = request.path["file"]
    if not is_id(name):
        raise _not_found(name)
    return PredictionFile(runs, hashlib.sha256(request.claims["sub"].encode()).hexdigest(), name)


def _check_file(file: SentFile) -> None:
    if file.size > limits.PREDICTION_FILE_BYTES:
        raise RequestRefused(
            f"the file has {file.size:,} bytes: expected at most {limits.PREDICTION_FILE_BYTES:,}; "
            "use the command edgetrain predict",
            code="input_too_large",
        )
    if not file.size:
        raise RequestRefused("the file is empty", code="input_invalid")
    # The job saves the file under this name.
    if {"/", "\0"} & {*file.name} or file.name in {".", ".."} or len(file.name.encode()) > MAX_NAME_BYTES:
        raise RequestRefused(
            f"name is {shown(file.name)}: expected a file's name of at most {MAX_NAME_BYTES} bytes, without a folder",
            code="parameter_invalid",
        )


def _check_piece(query: FilePieceQuery, request: Request) -> None:
    # API Gateway decodes a body of a text's type as UTF-8, which would change the bytes of any other encoding.
    if (content_type := request.headers.get("content-type", "")).lower() != BINARY:
        raise RequestRefused(f"the content type is {shown(content_type)}: expected {BINARY}", code="input_type")
    most = min(limits.PREDICTION_BYTES, query.size - query.offset)
    if not 0 < len(request.body) <= most:
        raise RequestRefused(
            f"the piece has {len(request.body):,} bytes: expected 1 to {limits.PREDICTION_BYTES:,}, "
            "which end within the file's size",
            code="body_invalid",
        )


def _not_found(name: str) -> RequestRefused:
    return RequestRefused(
        f"you have sent no file with the id {shown(name)}, or it was deleted", code="prediction_file_not_found"
    )
