"""Services for the executor: configurations of functions, credentials of their roles, and log streams.

The *executor* (`functions/executor.py`) runs Lambda functions as processes, and knows the rest of the cloud only
through these services. moto, the library that imitates AWS, stores the functions, logs and metrics. Its parts are
imported inside functions, because each takes up to a second to load.
"""

import logging
import threading
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from localcloud import embedded_metrics
from localcloud.functions import Credentials, FunctionConfiguration, InvocationError, LayerContent
from localcloud.functions.interface import DEFAULT_RETRIES, EventRetries
from localcloud.iam.acting import acting_as
from localcloud.iam.authoriser import Authoriser, NotAuthorised
from localcloud.iam.requests import function_arn, function_place
from localcloud.lambda_api import INACTIVE, revision_of, unreachable
from localcloud.loopback import Loopback
from localcloud.place import ACCOUNT, REGION

LOGGER: Final = logging.getLogger(__name__)
LAMBDA: Final = "lambda.amazonaws.com"
#: Validity of the credentials of functions and containers: longer than any process runs, even the cloud's own.
SESSION_SECONDS: Final = 10 * 365 * 86_400
#: Maximum number of events in one PutLogEvents request.
MAX_EVENTS: Final = 10_000
#: Maximum number of stored metric values, which take about 100 MB.
KEPT_VALUES: Final = 200_000


class CloudServices:
    """Implements `FunctionServices` with moto's back ends, acting as `service`: Lambda, or SageMaker for containers."""

    def __init__(self, clients: Loopback, authoriser: Authoriser, service: str = LAMBDA) -> None:
        self._clients = clients
        self._authoriser = authoriser
        self._service = service
        # Log group -> the role of the function that writes to it. `configuration` fills it for `put_log_events`.
        self._roles: dict[str, str] = {}
        # The pairs of log group and stream that are known to exist.
        self._streams: set[tuple[str, str]] = set()
        self._lock = threading.Lock()

    def configuration(self, function: str) -> FunctionConfiguration:
        """Return the function with a name or ARN, with or without a qualifier, from moto's record.

        Raises:
            InvocationError: it does not exist, is in another region or account, or has no zip package.
        """
        from localcloud.moto_internals import (
            UnknownAliasException,
            UnknownFunctionException,
            lambda_backends,
            qualified_function,
        )

        _refuse_foreign(function)
        name, qualifier = split_function(function)
        backend = lambda_backends[ACCOUNT][REGION]
        try:
            record = qualified_function(name, qualifier)
        except UnknownFunctionException, UnknownAliasException:
            record = None
        if record is None:
            arn = function_arn(name) + (f":{qualifier}" if qualifier else "")
            raise InvocationError("ResourceNotFoundException", 404, f"Function not found: {arn}")
        if record.package_type != "Zip" or not record.code_bytes:
            raise InvocationError(
                "InvalidParameterValueException",
                400,
                f"Function {name} has no zip package, and the embedded cloud only runs zip packages",
            )
        self._roles[record.logs_group_name] = record.role
        reserved = record.reserved_concurrency
        return FunctionConfiguration(
            name=name,
            arn=function_arn(name) + (f":{qualifier}" if qualifier else ""),
            handler=record.handler,
            runtime=record.run_time,
            code_sha256=record.code_sha_256,
            read_code=self._reader(record),
            layers=tuple(self._layer(backend.layers_versions_by_arn(layer["Arn"])) for layer in record.layers),
            environment=dict(record.environment_vars),
            memory_mb=int(record.memory_size),
            storage_mb=int(record.ephemeral_storage),
            timeout_seconds=int(record.timeout),
            role_arn=record.role,
            log_group=record.logs_group_name,
            revision=revision_of(record),
            reserved_concurrency=None if reserved is None else int(reserved),
            event_retries=_read_event_retries(record),
            # This raises as Lambda does for a function that has been idle for weeks, which tests imitate with a tag.
            require_active=lambda: INACTIVE.require_active(record),
        )

    def _layer(self, version: Any) -> LayerContent:
        return LayerContent(sha256=version.code_sha_256, read=self._reader(version))

    def _reader(self, package: Any) -> Callable[[], bytes]:
        """Return a function that reads the zip file of moto's function or layer version."""
        # The bytes are taken now, so that a later update of the function's code does not change what is read.
        content = package.code_bytes
        return lambda: bytes(content)

    def credentials(self, role_arn: str, session_name: str) -> Credentials:
        """Return new credentials of a role. Raise `InvocationError` if it does not trust this service."""
        # STS allows 64 characters in the name of a session.
        try:
            session = self._authoriser.session_for_service(role_arn, self._service, session_name[:64], SESSION_SECONDS)
        except NotAuthorised as error:
            raise InvocationError(
                "AccessDeniedException", 403, "The role defined for the function cannot be assumed by Lambda."
            ) from error
        return Credentials(
            access_key_id=session.access_key, secret_access_key=session.secret_key, session_token=session.token
        )

    def put_log_events(self, group: str, stream: str, events: Sequence[tuple[int, str]]) -> None:
        """Append events (milliseconds since the epoch, text) to a log stream, with the function's role.

        They are dropped if the role may not write them. A group without a known role is written by the cloud itself.
        """
        role = self._roles.get(group)
        try:
            # This names the role's session. In a group `/aws/lambda/NAME`, it is the function's name.
            name = group.rpartition("/")[2]
            writer = None if role is None else self._authoriser.role_of_service(role, self._service, name)
        except NotAuthorised as error:  # a stack deletes the role right after the last request of its custom resource
            LOGGER.warning("%d log events are dropped: %s", len(events), error)
            return
        logs = self._clients.client("logs")
        with acting_as(writer):
            try:
                self._put(logs, group, stream, events)
            except logs.exceptions.ClientError as error:
                if error.response["Error"]["Code"] != "AccessDeniedException":
                    raise
                LOGGER.warning("%d log events are dropped, as on AWS: %s", len(events), error)

    def _put(self, logs: Any, group: str, stream: str, events: Sequence[tuple[int, str]]) -> None:
        """Write the events in batches, and store the metrics that they have in CloudWatch's embedded metric format."""
        for start in range(0, len(events), MAX_EVENTS):
            batch = [
                {"timestamp": timestamp, "message": text} for timestamp, text in events[start : start + MAX_EVENTS]
            ]
            self._ensure_stream(logs, group, stream)
            try:
                logs.put_log_events(logGroupName=group, logStreamName=stream, logEvents=batch)
            except logs.exceptions.ResourceNotFoundException:  # the log group was deleted in the meantime
                self._streams.discard((group, stream))
                self._ensure_stream(logs, group, stream)
                logs.put_log_events(logGroupName=group, logStreamName=stream, logEvents=batch)
        if data := embedded_metrics.metric_data(events):
            keep_metrics(data)

    def measured(self, function: str, values: Mapping[str, float]) -> None:
        """Record Lambda's own metrics of a function in CloudWatch, such as `Invocations` and `Duration`."""
        dimensions = [{"Name": "FunctionName", "Value": function}]
        units = {"Duration": "Milliseconds"}
        data = [
            {"MetricName": name, "Dimensions": dimensions, "Unit": units.get(name, "Count"), "Value": value}
            for name, value in values.items()
        ]
        keep_metrics({"AWS/Lambda": data})

    def _ensure_stream(self, logs: Any, group: str, stream: str) -> None:
        with self._lock:
            if (group, stream) in self._streams:
                return
            try:
                _create(logs.create_log_stream, logs, logGroupName=group, logStreamName=stream)
            except logs.exceptions.ResourceNotFoundException:
                _create(logs.create_log_group, logs, logGroupName=group)
                _create(logs.create_log_stream, logs, logGroupName=group, logStreamName=stream)
            self._streams.add((group, stream))


def _create(create: Callable[..., Any], logs: Any, **names: str) -> None:
    """Create a log group or stream, unless it exists."""
    try:
        create(**names)
    except logs.exceptions.ResourceAlreadyExistsException:
        return


def keep_metrics(data: Mapping[str, list[dict[str, Any]]]) -> None:
    """Store metric data by namespace, as PutMetricData does, at a hundredth of the processor time of a request.

    Only the newest values are kept, because moto searches all of them in memory.
    """
    from localcloud.moto_internals import cloudwatch_backends

    backend = cloudwatch_backends[ACCOUNT][REGION]
    for namespace, metrics in data.items():
        backend.put_metric_data(namespace, metrics)
    del backend.metric_data[:-KEPT_VALUES]


def _read_event_retries(record: Any) -> EventRetries:
    """Return the settings for asynchronous invocations that were last put for moto's function."""
    settings = record.event_invoke_config[-1].config if record.event_invoke_config else {}
    return EventRetries(
        settings.get("MaximumRetryAttempts", DEFAULT_RETRIES.attempts),
        settings.get("MaximumEventAgeInSeconds", DEFAULT_RETRIES.max_age_seconds),
    )


def _refuse_foreign(function: str) -> None:
    """Refuse the ARN of a function in another region or account, which is not the function of that name here."""
    place = function_place(function)
    if place.region != REGION:
        raise unreachable(place.region, REGION)
    if place.account != ACCOUNT:
        message = (
            f"Not authorized to invoke {function}: in the embedded cloud, this service only reaches account {ACCOUNT}"
        )
        raise InvocationError("AccessDeniedException", 403, message)


def split_function(function: str) -> tuple[str, str | None]:
    """Split a name, a partial ARN (`123456789012:function:name`) or an ARN into name and qualifier."""
    rest = function.rsplit("function:", 1)[-1]
    name, _, qualifier = rest.partition(":")
    return name, qualifier or None
