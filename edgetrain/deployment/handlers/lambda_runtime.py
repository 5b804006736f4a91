"""Shared runtime of all functions: the environment's settings, AWS clients, log lines and metrics.

Only this module uses Powertools. Metrics are written as log lines (CloudWatch's embedded metric format),
so the function needs no permission and makes no request for them. Traces are Lambda's own (docs/adr/0014).

A function serves a *state* of a state machine, a *route* of the API, or another event such as a timer. Its *steps* are
the logic that it calls. They record each value of a metric as a *measure*, which may name a task or a reason.
"""

import json
import logging
import os
from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any, Final

import boto3
from aws_lambda_powertools import Logger, Metrics, single_metric
from aws_lambda_powertools.logging.utils import copy_config_to_registered_loggers
from aws_lambda_powertools.metrics import MetricUnit
from aws_lambda_powertools.utilities.typing import LambdaContext

from edgetrain.aws.telemetry import COLD_START, REASON, SERVICE, TASK, Measures
from edgetrain.deployment.handlers.descriptions import new_session
from edgetrain.storage.aws_clients import ClientOptions, create_client

#: A Lambda handler; and a function that computes the answer to an event.
Handler = Callable[[dict[str, Any], LambdaContext], dict[str, Any]]
Answer = Callable[[dict[str, Any]], dict[str, Any]]

#: For states, whose work takes minutes.
PATIENT: Final = ClientOptions(
    # The stores build all requests, and the services check them.
    # botocore's own check takes a twentieth of a request's time.
    validates_parameters=False,
    only_for_s3={
        # Every put has a checksum in a signed header. Without TLS botocore would hash the body a second time.
        "s3": {"payload_signing_enabled": False},
        # Models and data are compared with the SHA-256 in their records. botocore would hash them once more.
        "response_checksum_validation": "when_required",
    },
)
#: For routes. One retry, because a connection may have closed while the function was frozen.
#: Time-outs are short: a caller waits.
PROMPT: Final = ClientOptions(
    connect_timeout=2,
    read_timeout=5,
    attempts=2,
    only_for_s3={
        # Presigned URLs with the region's own host.
        # botocore's default is the global host, which redirects requests for a new bucket for up to a day:
        # the signature is not valid at another host, and a browser's preflight request follows no redirect.
        "signature_version": "s3v4",
        # A signed payload would be read twice, and an update in parts is large. Its put has a checksum.
        "s3": {"addressing_style": "virtual", "payload_signing_enabled": False},
    },
)

PACKAGE: Final = "edgetrain"
#: Used unless the function's environment names another (edgetrain/deployment/constructs/least_privilege_function.py:
#: the stack's name).
NAMESPACE: Final = "Edgetrain"
#: Event fields that are added to every log line and metric of an invocation.
IDS: Final = ("run_id", "round", "tile", "training_id")


def named(environment: Mapping[str, str], *names: str) -> list[str]:
    """Return variables of the function's environment.

    Raises:
        RuntimeError: one is missing, so the cold start fails.
    """
    missing = [name for name in names if not environment.get(name)]
    if missing:
        raise RuntimeError(f"the function's environment lacks {', '.join(missing)}")
    return [environment[name] for name in names]


def endpoint_names(environment: Mapping[str, str] = os.environ) -> dict[str, str]:
    """Return the endpoints that `ENDPOINTS` names, `{"task": "endpoint"}`."""
    (names,) = named(environment, "ENDPOINTS")
    parsed: dict[str, str] = json.loads(names)
    return parsed


def client(service: str, options: ClientOptions, region: str | None = None) -> Any:
    """Create a boto3 client in the default session."""
    # `new_session` caches botocore's descriptions of the services, and parses S3's dates faster.
    if boto3.DEFAULT_SESSION is None:
        boto3.setup_default_session(botocore_session=new_session())
    return create_client(boto3.DEFAULT_SESSION, service, options, region=region)


class Telemetry:
    """Writes the log lines and metrics of one function, whose name is POWERTOOLS_SERVICE_NAME."""

    def __init__(
        self, measures: Measures, environment: Mapping[str, str] = os.environ, *, counts_cold_start: bool = True
    ) -> None:
        """`measures` collects the metrics of the function's steps.

        With `counts_cold_start`, the first invocation of the process also writes a metric for its cold start.
        """
        self._measures = measures
        self._cold = counts_cold_start
        self._service = environment.get("POWERTOOLS_SERVICE_NAME", PACKAGE)
        self._namespace = environment.get("POWERTOOLS_METRICS_NAMESPACE", NAMESPACE)
        self._metrics = Metrics(service=self._service, namespace=self._namespace)
        self.logger = Logger()
        if "AWS_LAMBDA_FUNCTION_NAME" in environment:  # outside Lambda the process configures its own logging
            # This creates the package's logger: the next call configures only loggers that exist.
            logging.getLogger(PACKAGE)
            copy_config_to_registered_loggers(self.logger, include={PACKAGE})

    def observed(self, answer: Answer) -> Handler:
        """Return Lambda's handler around `answer`.

        It adds the invocation's ids to each log line, and writes the metrics at the end, even after an error.
        """

        @self.logger.inject_lambda_context(clear_state=True)
        def observed(event: dict[str, Any], context: LambdaContext) -> dict[str, Any]:
            ids: dict[str, Any] = {name: event[name] for name in IDS if name in event}
            self.logger.append_keys(**ids)
            try:
                return answer(event)
            finally:
                self._publish({**ids, "function_request_id": context.aws_request_id})

        return observed

    def _publish(self, ids: Mapping[str, Any]) -> None:
        """Write the metrics that the invocation has recorded, with its `ids`.

        Plain metrics share one log line. Those with a task or a reason have one more dimension, and each gets its own
        line.
        """
        measured = self._measures.take()
        # Ids are searchable metadata in the log; as dimensions each value would create a metric of its own.
        for name, value in ids.items():
            self._metrics.add_metadata(name, value)
        if self._cold:
            self._cold = False
            self._metrics.add_metric(f"{stem_of(self._service)}{COLD_START}", MetricUnit.Count, 1)
        # A measure with a reason is written twice: here as part of the total, and below for its reason.
        for measure in measured:
            if measure.task is None:
                self._metrics.add_metric(measure.name, measure.kind.unit, measure.value)
        # Powertools warns if it flushes no metrics. Without a flush the ids would remain, so they are cleared in any
        # case.
        if self._metrics.provider.metric_set:
            self._metrics.flush_metrics()
        self._metrics.clear_metrics()
        reasons: Counter[tuple[str, str]] = Counter()
        for measure in measured:
            if measure.reason is not None:
                reasons[measure.name, measure.reason] += int(measure.value)
        for (name, reason), count in reasons.items():
            self._publish_one(name, MetricUnit.Count, count, {REASON: reason}, ids)
        for measure in measured:
            if measure.task is not None:
                unit = MetricUnit(measure.kind.unit)
                self._publish_one(measure.name, unit, measure.value, {TASK: measure.task}, ids)

    def _publish_one(
        self, name: str, unit: MetricUnit, value: float, dimension: Mapping[str, str], ids: Mapping[str, Any]
    ) -> None:
        """Write one value with the function and one more dimension."""
        dimensions = {SERVICE: self._service, **dimension}
        with single_metric(name, unit, value, namespace=self._namespace, default_dimensions=dimensions) as metrics:
            for key, value in ids.items():
                metrics.add_metadata(key, value)


def stem_of(service: str) -> str:
    """Convert a folder's name into the state's name: `train_client` -> `TrainClient`."""
    return "".join(part.title() for part in service.split("_"))
