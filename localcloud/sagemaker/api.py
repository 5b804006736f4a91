"""SageMaker's APIs: the control plane, with real endpoints and training jobs, and the runtime with InvokeEndpoint.

moto, the library that emulates AWS, keeps the *records* of models, configurations and endpoints, and answers all
operations that are not handled here. `records.enter` sets a record's status. `Endpoints` runs the containers: its
`bring` starts them in a thread, and sets the status once they are in service or have failed. A *variant* is a
configuration's only production variant, with its model. Errors follow AWS's wording, in which `primary` is the name of
a model's only container.
"""

import json
import re
import threading
from collections.abc import Callable, Mapping
from typing import Any, Final

from localcloud import limits
from localcloud.iam.operations import json_of
from localcloud.json_api import JSON, JSON_1_1, Refused, invalid, json_reply
from localcloud.place import ACCOUNT, PARTITION, REGION
from localcloud.sagemaker import records
from localcloud.sagemaker.container import Answer, Broken, TimedOut
from localcloud.sagemaker.endpoints import EndpointNotFound, Endpoints, log_group
from localcloud.sagemaker.fleet import Throttled
from localcloud.sagemaker.plan import Variant, read_variant
from localcloud.sagemaker.training import TrainingApi
from localcloud.wsgi import Application, Reply, Request, call

#: The prefix of an operation's name in the header `X-Amz-Target`.
TARGET: Final = "SageMaker."
INVOCATIONS: Final = re.compile(r"/endpoints/(?P<name>[A-Za-z0-9][A-Za-z0-9-]{0,62})/invocations")
RUNTIME: Final = "/endpoints/"
IN_PROGRESS: Final = frozenset({"Creating", "Updating"})
ATTRIBUTES: Final = "X-Amzn-SageMaker-Custom-Attributes"
#: Headers that are forwarded to the container.
FORWARDED: Final = (
    "Content-Type",
    "Accept",
    ATTRIBUTES,
    "X-Amzn-SageMaker-Session-Id",
    "X-Amzn-SageMaker-Inference-Id",
)
#: Operations that moto would record as successful without doing anything. They are rejected instead.
JOBS: Final = frozenset(
    {
        *("CreateProcessingJob", "CreateTransformJob", "CreateHyperParameterTuningJob"),
        *(
            "CreateAutoMLJob",
            "CreateAutoMLJobV2",
            "CreateCompilationJob",
            "CreateLabelingJob",
            "StartPipelineExecution",
        ),
    }
)
TAGGING: Final = frozenset({"AddTags", "DeleteTags", "ListTags"})
JOB_ARN: Final = re.compile(r"arn:[^/]*:training-job/(?P<name>[^/]+)")
#: The status in InvokeEndpoint's error message if the container did not answer.
NO_ANSWER: Final = 0
TIMED_OUT: Final = (
    "Your invocation timed out while waiting for a response from container primary. "
    "Review the latency metrics for each container in Amazon CloudWatch, resolve the issue, and try again."
)
BROKEN: Final = "Amazon SageMaker could not get a response from the primary endpoint."


class SageMakerApi:
    """Answers requests to SageMaker and to its runtime (both use `sagemaker` in signatures)."""

    def __init__(self, moto: Application, endpoints: Endpoints, training: TrainingApi) -> None:
        self._moto = moto
        self._endpoints = endpoints
        self._training = training
        #: Held during each of `_operations`, so that an endpoint's status is checked and changed by one request at a
        #: time.
        self._lock = threading.Lock()
        #: Names of endpoints that could not be restored. Their stacks create them again.
        self._failed: set[str] = set()
        self._operations: dict[str, Callable[[Request, Mapping[str, Any]], Reply]] = {
            "CreateEndpoint": self._create,
            "UpdateEndpoint": self._update,
            "DeleteEndpoint": self._delete,
        }

    def answer(self, request: Request) -> Reply:
        """Answer one request. Errors have their API's content type: plain JSON for the runtime, else JSON 1.1."""
        try:
            if request.path.startswith(RUNTIME):
                return self._invoke(request)
            return self._control(request)
        except Refused as error:
            return error.reply(JSON if request.path.startswith(RUNTIME) else JSON_1_1)

    def resume(self) -> None:
        """Start the endpoints that were restored from disk, and return once each is in service or has failed."""
        for name, endpoint in list(records.endpoints().items()):
            try:
                config, variant = self._config(endpoint.endpoint_config_name)
            except Refused as error:
                records.enter(endpoint, "Failed", str(error))
                continue
            records.enter(endpoint, "Creating")
            self._endpoints.bring(name, endpoint.endpoint_config_name, config, variant)
        self._endpoints.wait()
        self._failed = {name for name, endpoint in records.endpoints().items() if endpoint.endpoint_status == "Failed"}

    # --- the control plane

    def _control(self, request: Request) -> Reply:
        # The body stays in memory, so moto can read it again.
        body = request.body()
        name = request.header("x-amz-target").removeprefix(TARGET)
        if name in JOBS:
            raise invalid(f"{name} is refused: of SageMaker's jobs the embedded cloud runs those for training.")
        if name in self._training.operations:
            return json_reply(self._training.call(name, json_of(request)))
        if name in TAGGING:
            return self._tag(request, json_of(request))
        operation = self._operations.get(name)
        if operation is None:
            return call(self._moto, request.environ)
        with self._lock:
            return operation(request, json.loads(body or b"{}"))

    def _tag(self, request: Request, parameters: Mapping[str, Any]) -> Reply:
        """Let moto handle tags, and save those of training jobs."""
        job = JOB_ARN.fullmatch(str(parameters.get("ResourceArn")))
        if job is not None:
            # The result is not needed: the call refuses the request if the job does not exist.
            self._training.call("DescribeTrainingJob", {"TrainingJobName": job["name"]})
        reply = call(self._moto, request.environ)
        if job is not None and reply.succeeded:
            self._training.tagged(job["name"])
        return reply

    def _create(self, request: Request, parameters: Mapping[str, Any]) -> Reply:
        name = parameters["EndpointName"]
        # The record of an endpoint that failed at the restart makes way, so that its stack can create it again.
        if name in self._failed:
            self._failed.remove(name)
            del records.endpoints()[name]
        if records.find_endpoint(name) is not None:
            raise invalid(f'Cannot create already existing endpoint "{records.endpoint_arn(name)}".')
        config, variant = self._config(parameters["EndpointConfigName"])
        reply = call(self._moto, request.environ)
        if reply.succeeded:
            # moto has only made the record. The endpoint counts as in service once its containers answer.
            records.enter(records.find_endpoint(name), "Creating")
            self._endpoints.bring(name, parameters["EndpointConfigName"], config, variant)
        return reply

    def _update(self, _: Request, parameters: Mapping[str, Any]) -> Reply:
        # moto is not called: the record gets the new configuration only when the new containers are in service.
        name = parameters["EndpointName"]
        record = self._at_rest(name)
        if record.endpoint_status != "InService":
            raise invalid(f'Cannot update endpoint "{record.arn}" in status {record.endpoint_status}.')
        config, wanted = self._config(parameters["EndpointConfigName"])
        if wanted.is_serverless and not self._endpoints.variant(name).is_serverless:
            raise invalid("Cannot update an instance-based endpoint to a serverless one.")
        records.enter(record, "Updating")
        self._endpoints.bring(name, parameters["EndpointConfigName"], config, wanted)
        return json_reply({"EndpointArn": record.arn})

    def _delete(self, request: Request, parameters: Mapping[str, Any]) -> Reply:
        name = parameters["EndpointName"]
        if records.find_endpoint(name) is not None:
            self._at_rest(name)
        reply = call(self._moto, request.environ)
        if reply.succeeded:
            self._failed.discard(name)
            self._endpoints.remove(name)
        return reply

    def _at_rest(self, name: str) -> Any:
        # An endpoint is at rest if it exists, and is neither being created nor updated.
        record = records.find_endpoint(name)
        if record is None:
            raise invalid(f'Could not find endpoint "{records.endpoint_arn(name)}".')
        if record.endpoint_status in IN_PROGRESS:
            raise invalid(f'Cannot update in-progress endpoint "{record.arn}".')
        return record

    def _config(self, name: str) -> tuple[dict[str, Any], Variant]:
        """Return a configuration that can be run, and its variant."""
        config = records.find_config(name)
        if config is None:
            arn = f"arn:{PARTITION}:sagemaker:{REGION}:{ACCOUNT}:endpoint-config/{name.lower()}"
            raise invalid(f'Could not find endpoint configuration "{arn}".')
        try:
            return config, read_variant(config, records.find_model)
        except ValueError as error:
            raise invalid(str(error)) from error

    # --- the runtime

    def _invoke(self, request: Request) -> Reply:
        path = INVOCATIONS.fullmatch(request.path)
        if path is None or request.method != "POST":
            raise Refused("UnknownOperationException", "The embedded cloud only supports InvokeEndpoint.", 404)
        name = path["name"]
        try:
            variant = self._endpoints.variant(name)
            body = _payload(request, serverless=variant.is_serverless)
            target = request.header("X-Amzn-SageMaker-Target-Variant")
            if target not in {"", variant.name}:
                raise Refused("ValidationError", f"Variant {target} not found for endpoint {name}.")
            headers = {name: request.header(name) for name in FORWARDED if request.header(name)}
            answer = self._endpoints.ask(name, headers, body)
        except EndpointNotFound as error:
            raise Refused("ValidationError", f"Endpoint {name} of account {ACCOUNT} not found.") from error
        except Throttled as error:
            raise Refused("ThrottlingException", "Rate exceeded") from error
        except (TimedOut, Broken) as error:
            raise _model_error(name, NO_ANSWER, TIMED_OUT if isinstance(error, TimedOut) else BROKEN) from error
        if not 200 <= answer.status < 300:
            raise _model_error(name, answer.status, answer.body.decode("utf-8", "replace"))
        return _answered(answer, variant.name)


def _payload(request: Request, *, serverless: bool) -> bytes:
    """Return the body of an invocation, or refuse it if it exceeds the limit for this kind of endpoint."""
    most = limits.SAGEMAKER_SERVERLESS_PAYLOAD_BYTES if serverless else limits.SAGEMAKER_REALTIME_PAYLOAD_BYTES
    announced = int(request.header("content-length") or 0)
    # A body that is announced as too large is not read. A chunked one announces no length, and is measured.
    body = b"" if announced > most else request.body()
    if max(announced, len(body)) > most:
        raise Refused("ValidationError", f"The request's body has more than {most} bytes.", 413)
    return body


def _answered(answer: Answer, variant: str) -> Reply:
    """Convert a container's successful answer. Of its headers, only the content type and `ATTRIBUTES` are passed on."""
    by_name = {name.lower(): value for name, value in answer.headers.items()}
    headers = {"x-Amzn-Invoked-Production-Variant": variant}
    if ATTRIBUTES.lower() in by_name:
        headers[ATTRIBUTES] = by_name[ATTRIBUTES.lower()]
    return Reply.of(200, answer.body, by_name.get("content-type", "application/octet-stream"), headers)


def _model_error(name: str, status: int, message: str) -> Refused:
    """Return InvokeEndpoint's error for a container that failed or did not answer."""
    side = "client" if 400 <= status < 500 else "server"
    group = log_group(name)
    console = f"https://{REGION}.console.aws.amazon.com/cloudwatch/home?region={REGION}#logEventViewer:group={group}"
    text = (
        f'Received {side} error ({status}) from primary with message "{message}". '
        f"See {console} in account {ACCOUNT} for "
        "more information."
    )
    return Refused(
        "ModelError",
        text[: limits.SAGEMAKER_MESSAGE_CHARACTERS],
        424,
        OriginalStatusCode=status,
        OriginalMessage=message[: limits.SAGEMAKER_MESSAGE_CHARACTERS],
        LogStreamArn=f"arn:{PARTITION}:logs:{REGION}:{ACCOUNT}:log-group:{group}",
    )
