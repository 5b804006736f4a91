"""`POST /predictions`: pass the body to the task's endpoint, and its answer to the caller. Neither is parsed here.

This function only checks the body's size and content type, and turns the query into options for the endpoint. The
endpoint's container (`training_jobs/serve/`) reads the input and runs the model.

`lambdas/api/predictions/handler.py` calls `make_predictions`. `Endpoints` invokes the SageMaker endpoint that
serves a task. A *kind of input* is a table, an image, a sensor's log and so on, and each declares its content types
(`inputs/registry.py`).
"""

import re
from typing import Final
from urllib.parse import parse_qs, quote

from edgetrain import limits
from edgetrain.common.text.option_groups import QUERY_READING
from edgetrain.errors import RequestRefused
from edgetrain.inputs.images.structure import JPEG, PNG, media_type
from edgetrain.inputs.registry import describe_media_types, list_media_types
from edgetrain.server.api.http import MODEL_VERSION, NO_STORE, Request, Response, charset_of, read_query, shown
from edgetrain.server.api.ports import Endpoints
from edgetrain.server.api.predictions.messages import PredictionQuery

JSON: Final = "application/json"
CSV: Final = "text/csv"
BINARY: Final = "application/octet-stream"
#: The caller's content type -> the one that the endpoint gets. An image's real format is detected from its content.
#: `BINARY` counts as CSV unless the body is an image, and lets a caller send CSV that is not UTF-8.
TYPES: Final = {
    JSON: JSON,
    **dict.fromkeys((CSV, BINARY, "application/csv", "application/vnd.ms-excel"), CSV),  # the last is Windows's name
    **dict.fromkeys((JPEG, "image/jpg", "image/pjpeg", "application/x-image"), JPEG),
    PNG: PNG,
}
#: The form of a charset's name. Nothing else may be passed on in the header.
CHARSET: Final = re.compile(r"[a-z0-9_.:-]{1,40}", re.ASCII)
#: API Gateway decodes JSON and `text/*` as UTF-8, and replaces invalid bytes with this character. A body that has it is
#: refused, because its original bytes are lost.
REPLACED: Final = "\ufffd".encode()


def make_predictions(endpoints: Endpoints, request: Request) -> Response:
    """Return the answers of the task's live version.

    Raises:
        RequestRefused: the query or the input is invalid, or no version of the task has been promoted.
        ServiceBusy: the endpoint does not answer.
    """
    refuse_explanation(request)
    query = read_query(request, PredictionQuery)
    body = request.body
    if len(body) > limits.PREDICTION_BYTES:
        raise RequestRefused(
            f"the body has {len(body):,} bytes: expected at most {limits.PREDICTION_BYTES:,}; "
            "send fewer rows at once, a smaller image or a shorter recording",
            code="input_too_large",
        )
    content_type = _media_type(request)
    if not body:
        raise RequestRefused("the body is empty: expected JSON, a CSV file, an image or a sound", code="input_invalid")
    # The options that say how a table is written, such as its decimal mark. `count=no` travels with them, and leaves a
    # test request out of the monitoring for drift.
    reading_options = query.model_dump(include={*QUERY_READING, "separator", "count"}, exclude_none=True)
    if query.rate is not None:
        reading_options["rate"] = repr(query.rate)
    if query.time_column is not None:
        # The options travel in a header as `name=value;...`, and a column's name may contain any character.
        reading_options["time_column"] = quote(query.time_column, safe="")
    reply = endpoints.predict(
        query.task,
        body,
        content_type,
        min_score=query.min_score,
        max_detections=query.max_detections,
        notation=reading_options,
    )
    version = {} if reply.version is None else {MODEL_VERSION: reply.version}
    return Response(200, reply.body, {"Cache-Control": NO_STORE, **version})


def refuse_explanation(request: Request) -> None:
    """Refuse the parameter `explain` with its remedy. One explanation would show a closed regression's coefficients."""
    if "explain" in parse_qs(request.query, keep_blank_values=True):
        raise RequestRefused(
            "the API does not take explain, because an explanation shows the model's weights: leave it out, "
            "or download the version and use `edgetrain predict FOLDER FILE --explain`",
            code="parameter_invalid",
        )


def _media_type(request: Request) -> str:
    """Return the body's type for the endpoint, with the caller's charset.

    Raises:
        RequestRefused: the type is not supported, or the body has not arrived as it was sent.
    """
    if request.headers.get("content-encoding", "identity").strip().lower() != "identity":
        raise _unsupported("the body is compressed: expected an uncompressed body without Content-Encoding")
    header = request.headers.get("content-type", "")
    sent_type = header.partition(";")[0].strip().lower()
    passed_on = TYPES.get(sent_type) or _find_known_type(sent_type)
    if passed_on is None:
        raise _unsupported(f"the content type is {shown(header)}: expected {describe_media_types()}")
    if sent_type in {JSON, CSV} and (offset := request.body.find(REPLACED)) >= 0:
        line = request.body.count(b"\n", 0, offset) + 1
        remedy = f", or the file with Content-Type: {BINARY}" if sent_type == CSV else ""
        raise RequestRefused(f"line {line} of the body is not UTF-8: send UTF-8{remedy}", code="input_invalid")
    # `media_type` recognises JPEG and PNG by their first bytes.
    if sent_type == BINARY and (image := media_type(request.body)):
        return image
    if (charset := charset_of(request)) is not None and not CHARSET.fullmatch(charset):
        raise _unsupported(f"the charset is {shown(charset)}: expected a name such as utf-8 or windows-1252")
    return passed_on if charset is None else f"{passed_on}; charset={charset}"


def _find_known_type(sent: str) -> str | None:
    """Return the content type under which some kind of input accepts a file of the type `sent`, or None.

    Sound has many content types, so every `audio/*` is accepted. The decoder then detects the format from the content,
    or names it in an error.
    """
    known = list_media_types()
    if sent in known:
        return sent
    return next(
        (known_type for known_type in known if known_type.startswith("audio/") and sent.startswith("audio/")), None
    )


def _unsupported(message: str) -> RequestRefused:
    return RequestRefused(message, code="input_type")
