"""The container's HTTP interface: `GET /ping` and `POST /invocations`.

SageMaker calls both routes. An invocation names its task and its options in SageMaker's custom attributes, and the
response's attributes name the version that answered. docs/reference/protocol.md lists them.

This is the program of a SageMaker endpoint, which `__main__.py` starts. An invocation passes through `_answer`,
`_invoke`, `_admit` and `_serve`, in this order. The terms:

- The *custom attributes* are one header with pairs such as `task=objects;min_score=0.5`.
- `Models.live` returns a task's loaded live version as a *pool* of *predictors*. A `Predictor` is one copy of the
  model, with the code that prepares its inputs and answers. `pool.run` gives each call a free one.
- *Counts* are histograms of a request's inputs and answers. Monitoring compares their sums with the version's
  `reference`, to notice drift.
- SageMaker's *format for object detection* is `{"prediction": [[class, score, xmin, ymin, xmax, ymax], ...]}`.
"""

import json
import threading
import time
import traceback
from collections.abc import Iterable
from functools import partial, reduce
from typing import Any, Final

from werkzeug.wrappers import Request, Response

from edgetrain import limits
from edgetrain.contracts.drift import Counts
from edgetrain.errors import InputInvalid, PictureInvalid, SelfTestFailed
from edgetrain.federated.fleet.histograms import add_counts
from edgetrain.inputs.bounds import check_count
from edgetrain.inputs.images.decoding import read_image
from edgetrain.inputs.refusals import IMAGE_CODES, TOO_LARGE, WRONG_INPUT_TYPE
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import read_body
from edgetrain.notes import find_note, read_message
from training_jobs.serve.counts import CountsWriter
from training_jobs.serve.models import Log, Models, NotLoaded
from training_jobs.serve.pool import Busy
from training_jobs.serve.reading import (
    ATTRIBUTES_HEADER,
    ATTRIBUTES_IN_CONTENT_TYPE,
    JSON,
    Refused,
    RequestOptions,
    parse_options,
    read_bytes,
    read_images,
)

#: The HTTP status for each code of an invalid input; 400 for all others. `IMAGE_CODES` are for too large images.
STATUSES: Final = {TOO_LARGE: 413, WRONG_INPUT_TYPE: 415, **dict.fromkeys(IMAGE_CODES, 413)}
#: The only HTTP method of each path.
METHODS: Final = {"/ping": "GET", "/invocations": "POST"}
RETRY_AFTER_SECONDS: Final = 1


class ServingApplication:
    """A WSGI application that answers with the live version of a task.

    It logs no input, and no message that might quote one.

    Args:
        models: keeps the live versions loaded.
        task: the only task that is served; None for the shared endpoint, whose requests name their task.
        log: writes an event to the container's log.
        counts: collects the histograms of input and answers for monitoring. Without it, nothing is counted.
        waiting: how many requests may be in progress. Any further one gets status 503 at once.
        seconds: how long a request may take, including the wait for its model.
    """

    def __init__(
        self,
        models: Models,
        *,
        task: str | None,
        log: Log,
        counts: CountsWriter | None = None,
        waiting: int = limits.SERVING_REQUESTS,
        seconds: float = limits.SERVING_SECONDS,
    ) -> None:
        self._models = models
        self._task = task
        self._log = log
        self._seconds = seconds
        self._counts = counts
        self._slots = threading.BoundedSemaphore(waiting)

    def __call__(self, environ: dict[str, Any], start_response: Any) -> Iterable[bytes]:
        return self._answer(Request(environ))(environ, start_response)

    def _answer(self, request: Request) -> Response:
        """Answer a ping or an invocation, or return 404 or 405.

        An invocation is logged, and its response says what served it.
        """
        method = METHODS.get(request.path)
        if method is None:
            return _make_error_response(
                404, "not_found", f"there is no {request.path}: expected {' or '.join(METHODS)}"
            )
        if request.method != method:
            answer = _make_error_response(405, "method_not_allowed", f"{request.path} takes {method}")
            answer.headers["Allow"] = method
            return answer
        if request.path == "/ping":
            return Response(status=200)
        began = time.monotonic()
        # The task and the version that answer. `_serve` fills it in, for the response's attributes and for the log.
        served: dict[str, Any] = {} if self._task is None else {"task": self._task}
        # AWS does not document that serverless endpoints forward the attributes' header, so callers may repeat the
        # attributes at the end of the content type. The response then does the same.
        in_content_type = ATTRIBUTES_IN_CONTENT_TYPE.search(request.environ.get("CONTENT_TYPE", ""))
        if in_content_type:
            # The attributes are cut off the content type, and stored under the header's name in WSGI's environment.
            request.environ["CONTENT_TYPE"] = in_content_type.string[: in_content_type.start()]
            # A header that did arrive takes precedence.
            request.environ.setdefault(f"HTTP_{ATTRIBUTES_HEADER.upper().replace('-', '_')}", in_content_type[1])
        answer = self._invoke(request, served)
        answer.headers[ATTRIBUTES_HEADER] = ";".join(f"{name}={value}" for name, value in served.items())
        if in_content_type:
            answer.content_type = f'{JSON}; attributes="{answer.headers[ATTRIBUTES_HEADER]}"'
        milliseconds = round((time.monotonic() - began) * 1000, 1)
        self._log("invocation", **served, status=answer.status_code, ms=milliseconds, bytes=request.content_length)
        return answer

    def _invoke(self, request: Request, served: dict[str, Any]) -> Response:
        """Answer `POST /invocations`, and convert every error into its HTTP response."""
        try:
            answer = self._admit(request, served)
        except Refused as refused:
            answer = _make_error_response(refused.status, refused.code, str(refused))
        except (PictureInvalid, InputInvalid) as error:
            answer = _make_error_response(STATUSES.get(error.code, 400), error.code, read_message(error))
        except SelfTestFailed as error:
            answer = _make_error_response(422, "self_test_failed", str(error))
        except Busy as error:
            answer = _make_error_response(503, "busy", f"{error}: try again")
            answer.headers["Retry-After"] = str(RETRY_AFTER_SECONDS)
        except NotLoaded:
            answer = _make_error_response(
                500, "not_loaded", "the model cannot be loaded; see the container's log for the reason"
            )
        except Exception as error:  # the next request may succeed, so the container continues
            # The error's message might quote the input, so only its class and its places are logged.
            places = [f"{frame.filename}:{frame.lineno}" for frame in traceback.extract_tb(error.__traceback__)]
            self._log("failure", level="ERROR", **served, error=type(error).__name__, traceback=places)
            answer = _make_error_response(500, "internal", "the model failed; see the container's log")
        if answer.status_code == 413:
            answer.headers["Connection"] = "close"  # the rest of the body is not read
        return answer

    def _admit(self, request: Request, served: dict[str, Any]) -> Response:
        """Answer a request if it accepts JSON and a slot is free; otherwise raise `Refused` or `Busy`."""
        if request.accept_mimetypes and request.accept_mimetypes.best_match([JSON]) is None:
            raise Refused(406, "not_acceptable", f"accept {request.headers['Accept']}: {JSON} is what there is")
        if not self._slots.acquire(blocking=False):
            raise Busy("too many requests are under way")
        try:
            return self._serve(request, parse_options(request.headers.get(ATTRIBUTES_HEADER, "")), served)
        finally:
            self._slots.release()

    def _serve(self, request: Request, options: RequestOptions, served: dict[str, Any]) -> Response:
        """Answer a request, and add its task and version to `served` as soon as they are known."""
        deadline = time.monotonic() + self._seconds
        task = options.task or self._task
        if task is None:
            raise Refused(400, "invalid_attribute", "this endpoint serves many tasks: expected the attribute task=NAME")
        served["task"] = task
        # A promotion sends `test=N` to load and test version N. Nothing is predicted.
        if options.test is not None:
            self._models.test(task, options.test, self._seconds)
            return _make_json_response(200, {})
        read_whole_body = partial(read_bytes, request, limits.PREDICTION_BYTES, TOO_LARGE)
        # A body that is too large is refused before a model is loaded for it. `body` stays None if the request may be
        # in SageMaker's format for object detection, because only the model shows whether it is, and `read_images` has
        # other limits.
        body = read_whole_body() if options.task and not options.as_detections else None
        pool = self._models.live(task, deadline - time.monotonic())
        if pool is None:
            raise Refused(404, "no_model", f"no version of task {task} was promoted yet")
        served["version"] = pool.version.number
        if options.as_detections and not pool.is_detector:
            raise Refused(409, "not_a_detector", f"task {task} is not a detector")
        is_counted = self._counts is not None and options.is_counted
        # A detector answers in SageMaker's format for object detection if the request asks for it, or names no task.
        if body is None and pool.is_detector:
            images, is_batch = read_images(request)
            # This refuses more images than one request may have.
            check_count(pool.interface, len(images), "images")
            # Each call still lacks its predictor, which the pool adds. It returns a reply and its counts.
            calls = [partial(_detect_objects, image, options, count=is_counted) for image in images]
            documents, counts = zip(*pool.run(calls, deadline), strict=True)
            reply = _make_json_response(200, {"predictions": documents} if is_batch else documents[0])
        else:
            body = read_whole_body() if body is None else body
            [(reply, request_counts)] = pool.run(
                [partial(_predict, body, request.content_type or "", options, count=is_counted)], deadline
            )
            counts = (request_counts,)
        # A call's counts are None if it was not counted.
        if self._counts is not None and all(counts):
            self._counts.add(pool.version, reduce(add_counts, counts), pool.reference)
        return reply


def _detect_objects(
    image: bytes, options: RequestOptions, predictor: Predictor, *, count: bool
) -> tuple[dict[str, Any], Counts | None]:
    """Return the objects in one image file, in SageMaker's format for object detection.

    The second result has the histograms for monitoring, or is None without `count`.
    """
    rgb = read_image(image).rgb
    answers = predictor.detect_objects(rgb, options.min_score, options.max_detections, count=count)
    reply: dict[str, Any] = {"prediction": [box.row() for boxes in answers.detections or () for box in boxes]}
    # Outliers are inputs that are unlike the data on which the version was made.
    if notes := [*answers.describe_cut("this image"), *(outliers.remark for outliers in answers.outliers)]:
        reply["notes"] = notes
    return reply, answers.counts


def _predict(
    body: bytes, media_type: str, options: RequestOptions, predictor: Predictor, *, count: bool
) -> tuple[Response, Counts | None]:
    """Parse a request's body, run the model, and return the response and its counts.

    Refuse a response that would be too large.
    """
    # The last three arguments say how a table or a sensor log is written.
    inputs = read_body(predictor, body, media_type, options.reading, options.separator, options.for_logs)
    answers = predictor.predict(inputs, min_score=options.min_score, max_detections=options.max_detections, count=count)
    reply = _make_json_response(200, answers.reply())
    if len(reply.data) > limits.PREDICTION_BYTES:
        raise Refused(
            413,
            TOO_LARGE,
            f"the answers have more than {limits.PREDICTION_BYTES:,} bytes: send fewer instances at once",
        )
    return reply, answers.counts


def _make_error_response(status: int, code: str, message: str) -> Response:
    """Return an error's response.

    A message about one example names it only by its position. The response then also has that position (`row`) and the
    rest of the message (`fault`), so that a caller can put its own name for the example in front.
    """
    problem: dict[str, Any] = {"code": code, "message": message}
    # A message may be a `Note`: a text that also carries a code and the values that it mentions.
    if example := find_note(message, "unnamed_example"):
        problem |= {"row": example.amount, "fault": example.subject}
    return _make_json_response(status, {"error": problem})


def _make_json_response(status: int, document: dict[str, Any]) -> Response:
    return Response(json.dumps(document), status=status, mimetype=JSON)
