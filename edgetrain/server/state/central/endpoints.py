"""Call SageMaker's endpoints for predictions, detections or a self-test.

The API's routes use `SageMakerEndpoints` as their `Endpoints` (`edgetrain/server/api/ports.py`), and a promotion calls
`test`. The *container* is our serving program in the endpoint (`training_jobs/serve/`). A task has either its own
endpoint, or uses the *shared* one.

A request's options, such as its task, travel as *attributes* (`task=objects;min_score=0.5`). SageMaker wraps every
error of the container in a `ModelError`. This module unwraps it: a caller's mistake becomes `RequestRefused`, and any
other failure `ServiceBusy`, with the seconds after which a retry is useful.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, Final

from botocore.exceptions import ClientError, ConnectionError, HTTPClientError, ReadTimeoutError
from pydantic import BaseModel, Field, TypeAdapter, ValidationError

from edgetrain.contracts.detectors import COCO_TASK, PRETRAINED_TASK
from edgetrain.errors import RequestRefused, SelfTestFailed, ServiceBusy
from edgetrain.ids import is_id
from edgetrain.notes import Note
from edgetrain.storage.failures import TRANSIENT, code_of

if TYPE_CHECKING:
    from mypy_boto3_sagemaker_runtime import SageMakerRuntimeClient

#: SageMaker's error codes for an endpoint that is overloaded or still starting. The same request may succeed soon.
BUSY: Final = frozenset(
    {"ModelNotReadyException", "ThrottlingException", "ServiceUnavailable", "ServiceUnavailableException"}
)
#: The codes of `ServiceBusy` for an endpoint that is starting, loading a model, or full of other requests.
STARTING: Final = frozenset({"endpoint_busy", "too_slow"})
#: SageMaker's error code for an error of the container.
FAILED: Final = frozenset({"ModelError"})
#: The container's statuses: no version is promoted; a version has failed its self-test; too much work is waiting.
NO_MODEL: Final = 404
TEST_FAILED: Final = 422
OVERLOADED: Final = 503
#: The container's statuses for a caller's mistakes -> the code and message to use if its own have not arrived.
MISTAKES: Final = {
    400: ("input_invalid", "the input does not fit the model"),
    409: ("not_a_detector", "the task is not a detector"),
    413: ("input_too_large", "the input is too large"),
    415: ("input_type", "the model does not take this type of input"),
}
JSON: Final = "application/json"
#: Seconds until a retry is useful.
SOON: Final = 2
LATER: Final = 10
#: Advice for a busy endpoint. A slow model cannot answer the largest request in time, however often it is retried.
FEWER: Final = "; if that persists, send fewer instances at once"

Share = Annotated[float, Field(ge=0, le=1)]


class _Answer(BaseModel):
    """The serving program's answer (SageMaker's format for object detection)."""

    prediction: list[tuple[Annotated[int, Field(ge=0)], Share, Share, Share, Share, Share]]
    notes: tuple[str, ...] = ()


class _Problem(BaseModel):
    code: str
    message: str
    #: If the error is about one example: its position in the request, and the message without its name.
    row: int | None = None
    fault: str | None = None


class _Failure(BaseModel):
    """The serving program's error."""

    error: _Problem


@dataclass(frozen=True)
class EndpointReply:
    """The container's JSON, unparsed, and the live version, if the endpoint named it."""

    body: bytes
    version: str | None


@dataclass(frozen=True)
class EndpointAnswer:
    """The detections in an image.

    `rows` are [class, score, xmin, ymin, xmax, ymax], best first. `version` is the live version, if the endpoint named
    it. There are `notes` if they are cut off, or if the image is far outside the training data.
    """

    rows: list[list[int | float]]
    version: str | None
    notes: tuple[str, ...] = ()


class SageMakerEndpoints:
    """The endpoints of the served tasks: `names` by task, and the `shared` one for all other tasks."""

    def __init__(self, client: "SageMakerRuntimeClient", names: Mapping[str, str], shared: str | None = None) -> None:
        self._client = client
        self._names = names
        self._shared = shared

    @property
    def tasks(self) -> Collection[str]:
        """Return the tasks that have an endpoint of their own."""
        return self._names.keys()

    def name_of(self, task: str) -> str | None:
        """Return the name of the endpoint that serves a task, or None if the deployment has none for it."""
        return self._names.get(task, self._shared)

    def detect(
        self,
        task: str,
        image: bytes,
        media_type: str,
        *,
        min_score: float | None,
        max_detections: int | None,
        count: bool = True,
    ) -> EndpointAnswer:
        """Return the detections of a task's endpoint in an image; None selects the detector's default for a setting.

        If `count` is False, the request is left out of the histograms that monitor the version.

        Raises:
            RequestRefused: no version of the task has been promoted yet, or it is not a detector.
            ServiceBusy: there is no answer, an error, or an invalid answer.
        """
        # A task's own endpoint needs neither attribute. The shared one has to be told the task and the answer's format.
        selected = [] if task in self._names else [f"task={task}", "format=detections"]
        if not count:
            selected.append("count=no")
        try:
            reply = self._invoke(task, image, media_type, [*selected, *_thresholds(min_score, max_detections)])
        except ClientError as error:
            if _status(error) == NO_MODEL:
                raise not_promoted(task) from error
            if _mistake(error)[0] == "not_a_detector":
                raise not_a_detector(task) from error
            raise _refused(error) from error
        try:
            answer = _Answer.model_validate_json(reply.body)
        except ValidationError as error:
            raise ServiceBusy(
                "the endpoint's response cannot be read", code="endpoint_failed", retry_after=LATER
            ) from error
        return EndpointAnswer([list(row) for row in answer.prediction], reply.version, answer.notes)

    def predict(
        self,
        task: str,
        body: bytes,
        media_type: str,
        *,
        min_score: float | None = None,
        max_detections: int | None = None,
        notation: Mapping[str, str] | None = None,
    ) -> EndpointReply:
        """Return the predictions of a task's live version. Neither the input nor the answer is parsed.

        `notation` has further attributes: how rows are written, and whether the monitoring counts the request.

        Raises:
            RequestRefused: no version has been promoted, or the input is invalid. The message may quote the input:
                do not log it.
            ServiceBusy: there is no answer, or an error.
        """
        written = [f"{name}={value}" for name, value in (notation or {}).items()]
        try:
            return self._invoke(
                task, body, media_type, [f"task={task}", *_thresholds(min_score, max_detections), *written]
            )
        except ClientError as error:
            # SageMaker's message repeats the container's, which may quote the input.
            # `from None` keeps it out of tracebacks. Only SageMaker's own errors, which have no status, stay as causes.
            if _status(error) == NO_MODEL:
                raise not_promoted(task) from None
            if _status(error) in MISTAKES:
                code, message = _mistake(error)
                raise RequestRefused(message, code=code) from None
            raise _refused(error, FEWER) from (None if _status(error) else error)

    def test(self, task: str, version: int) -> None:
        """Let the task's endpoint load a version and run its self-test. This does not change which version answers.

        Raises:
            SelfTestFailed: the version cannot be loaded, or gives another answer;
                the message has the container's reason.
            RequestRefused: the task has no endpoint.
            ServiceBusy: there is no answer, or an error.
        """
        try:
            # The attribute `test` makes the container test that version. The body is only a placeholder.
            self._invoke(task, b"{}", JSON, [f"task={task}", f"test={version}"])
        except ClientError as error:
            if _status(error) not in {TEST_FAILED, NO_MODEL, *MISTAKES}:
                raise _refused(error) from error
            problem = _problem(error)
            raise SelfTestFailed(
                problem.message if problem else f"version {version} of task {task} has failed its self-test"
            ) from error

    def _invoke(self, task: str, body: bytes, media_type: str, attributes: list[str]) -> EndpointReply:
        """Send a request to the task's endpoint.

        Raises:
            RequestRefused: the task has no endpoint, or its name is invalid.
            ServiceBusy: the connection has failed.
            ClientError: SageMaker or the container has returned an error.
        """
        if not is_id(task):  # a name such as `a;test=2` would add an attribute
            raise RequestRefused(
                "the task's name is invalid: expected 1 to 64 letters, digits, - and _", code="task_not_found"
            )
        name = self.name_of(task)
        if name is None:
            raise no_endpoint(task)
        joined = ";".join(attributes)
        custom: Any = {"CustomAttributes": joined} if attributes else {}
        try:
            # No document of AWS says that serverless endpoints forward CustomAttributes,
            # so the content types repeat them.
            reply = self._client.invoke_endpoint(
                EndpointName=name, Body=body, ContentType=f'{media_type}; attributes="{joined}"', Accept=JSON, **custom
            )
            repeated = reply.get("ContentType", "").partition('attributes="')[2].rstrip('"')
            named = reply.get("CustomAttributes") or repeated
            return EndpointReply(reply["Body"].read(), _version(named))
        except ReadTimeoutError as error:
            raise ServiceBusy("the endpoint did not respond in time", code="too_slow", retry_after=LATER) from error
        except (ConnectionError, HTTPClientError) as error:
            raise ServiceBusy(
                "the endpoint cannot be reached", code="endpoint_unavailable", retry_after=LATER
            ) from error


def no_endpoint(task: str) -> RequestRefused:
    """Return the error for a deployment without endpoints."""
    return RequestRefused(
        f"task {task} has no endpoint: an operator can run `edgetrain deploy -c endpoints=shared`",
        code="task_not_found",
    )


def not_promoted(task: str) -> RequestRefused:
    """Return the error for a task without a live version."""
    remedy = f"`edgetrain models promote {task}`"
    if task in (PRETRAINED_TASK, COCO_TASK):
        remedy = f"`edgetrain setup` for the pretrained detector, or {remedy}"
    return RequestRefused(
        f"no version of task {task} has been promoted yet: an operator can run {remedy}",
        code="task_not_found",
    )


def not_a_detector(task: str) -> RequestRefused:
    """Return the error for detections of a task of another kind."""
    return RequestRefused(
        f"task {task} is not a detector: send its input to `POST /predictions?task={task}`", code="not_a_detector"
    )


def _thresholds(min_score: float | None, max_detections: int | None) -> list[str]:
    """Return the attributes for those of a detector's two settings that are given."""
    settings = []
    if min_score is not None:
        settings.append(f"min_score={min_score:.6f}")
    if max_detections is not None:
        settings.append(f"max_detections={max_detections}")
    return settings


def _status(error: ClientError) -> Any:
    """Return the container's HTTP status, or None if the error is SageMaker's own."""
    return error.response.get("OriginalStatusCode")


def _problem(error: ClientError) -> _Problem | None:
    """Return the container's code and message, if they have arrived.

    A ModelError's `OriginalMessage` has at most 2,048 characters (SageMaker Runtime's API reference),
    so the JSON may be cut off.
    """
    text = str(error.response.get("OriginalMessage", ""))
    try:
        return TypeAdapter(_Failure).validate_json(text, experimental_allow_partial="trailing-strings").error
    except ValidationError:
        return None


def _mistake(error: ClientError) -> tuple[str, str]:
    """Return the API's code and the message for a caller's mistake, or two empty strings for any other error."""
    if _status(error) not in MISTAKES:
        return "", ""
    code, message = MISTAKES[_status(error)]
    problem = _problem(error)
    if problem is None:
        return code, message
    if problem.code == "not_a_detector":
        code = problem.code
    if problem.row is None or problem.fault is None:
        return code, problem.message
    # A `Note` is a string that also carries the row and the fault, so that a caller can name the example itself.
    return code, Note(problem.message, "unnamed_example", subject=problem.fault, amount=problem.row)


def _refused(error: ClientError, remedy: str = "") -> ServiceBusy:
    """Return the error for a failure that is not the caller's fault. `remedy` is added if the endpoint is busy."""
    code = code_of(error)
    if code in BUSY or _status(error) == OVERLOADED:
        return ServiceBusy(f"the endpoint is busy or still starting{remedy}", code="endpoint_busy", retry_after=SOON)
    if code in FAILED:
        return ServiceBusy("the endpoint returned an error", code="endpoint_failed", retry_after=LATER)
    if code in TRANSIENT:
        return ServiceBusy("the endpoint does not respond", code="endpoint_unavailable", retry_after=SOON)
    # The endpoint is missing, or access is denied: an operator has to fix it. The log has AWS's message.
    return ServiceBusy("the endpoint does not respond", code="endpoint_unavailable", retry_after=LATER)


def _version(attributes: str) -> str | None:
    """Return the value of `version` in attributes such as `task=objects;version=1`, or None if it is missing."""
    pairs = (pair.partition("=") for pair in attributes.split(";"))
    return next((value for name, _, value in pairs if name.strip() == "version" and value.isdecimal()), None)
