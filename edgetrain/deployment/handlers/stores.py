"""The stores and settings that the environment of a Lambda function names.

A *store* is an object through which the server's code reaches a bucket, one kind of row in the state table, or an AWS
service. A handler in `lambdas/api/` creates one `Stores`, and passes the parts that its routes need to the code in
`edgetrain.server`, which therefore need not know the resources' names. `stacks/routes/functions.py` sets the variables
for these handlers. A few other functions, such as WatchFleet and RunSchedules, use the class in the same way.
"""

import json
import os
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import cached_property
from typing import Any, Final

from edgetrain.deployment.handlers.lambda_runtime import PROMPT, client, endpoint_names, named
from edgetrain.server.api.messages import Labels
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.api.runs.status import Runs
from edgetrain.server.api.runs.watched_rounds import WatchedRounds
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.central.feedback import FeedbackStore
from edgetrain.server.state.central.incoming_images import S3ImageStore
from edgetrain.server.state.changes import ChangeStore
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.schedules import ScheduleStore
from edgetrain.server.state.state_table import DynamoStateTable
from edgetrain.server.state.waiting import StepFunctionsTasks
from edgetrain.storage.executions import Execution, StepFunctionsExecutions
from edgetrain.storage.rows import TableRows
from edgetrain.storage.s3 import S3ObjectStore

#: The options of the client that invokes SageMaker's endpoints. `PROMPT`, which all other clients use, has short
#: timeouts because a caller waits. A prediction may take nearly all of the time that the API allows for a request.
ENDPOINT: Final = replace(PROMPT, read_timeout=25)


class Stores:
    """Creates each store on first use, so a function needs only the variables of those that it uses.

    A store whose variable is missing raises `RuntimeError`. Handlers take their stores when they are imported, so such
    a mistake makes the function fail as it starts, and not in some later request.
    """

    def __init__(self, environment: Mapping[str, str] = os.environ) -> None:
        self.environment = environment
        self._clients: dict[str, Any] = {}
        self._creating = threading.Lock()  # boto3's sessions are not thread-safe

    def variable(self, name: str) -> str:
        """Return a variable of the environment, or raise `RuntimeError` if it is missing or empty."""
        return named(self.environment, name)[0]

    def client(self, service: str) -> Any:
        """Return a service's boto3 client, which all stores share."""
        with self._creating:
            if service not in self._clients:
                self._clients[service] = client(service, ENDPOINT if service == "sagemaker-runtime" else PROMPT)
            return self._clients[service]

    @cached_property
    def data(self) -> S3ObjectStore:
        """Return DataBucket."""
        return self._bucket("DATA_BUCKET")

    @cached_property
    def runs(self) -> S3ObjectStore:
        """Return RunsBucket. For the runs' rows and status, see `watched_runs`."""
        return self._bucket("RUNS_BUCKET")

    @cached_property
    def models(self) -> S3ObjectStore:
        """Return ModelsBucket."""
        return self._bucket("MODELS_BUCKET")

    @cached_property
    def images(self) -> S3ImageStore | None:
        """Return the store for the images that are sent for detection, or None if the deployment does not keep them."""
        bucket = self.environment.get("PICTURES_BUCKET")
        return S3ImageStore(self.client("s3"), bucket) if bucket else None

    @cached_property
    def state_table(self) -> DynamoStateTable:
        """Return the rows of runs and their receipts."""
        return DynamoStateTable(*self._table())

    @cached_property
    def tickets(self) -> TicketStore:
        """Return the rows by which devices and browsers join rounds: check-ins, open rounds and tickets."""
        return TicketStore(*self._table())

    @cached_property
    def devices(self) -> DeviceStore:
        """Return the rows of enrolled devices."""
        return DeviceStore(TableRows(*self._table()))

    @cached_property
    def monitoring(self) -> MonitoringStore:
        """Return the rows with the counts, drift and evaluations of the versions that are in use."""
        return self.devices.monitoring

    @cached_property
    def schedules(self) -> ScheduleStore:
        """Return the rows of the schedules that retrain or measure tasks."""
        return ScheduleStore(TableRows(*self._table()))

    @cached_property
    def sites(self) -> SiteStore:
        """Return the rows of sites and their work."""
        return SiteStore(TableRows(*self._table()))

    @cached_property
    def changes(self) -> ChangeStore:
        """Return the audit log of requests that change the deployment."""
        return ChangeStore(TableRows(*self._table()))

    @cached_property
    def feedback(self) -> FeedbackStore:
        """Return the store for images with corrected boxes. Its rows are in the table, and its images in DataBucket."""
        data = self.data
        return FeedbackStore(*self._table(), data)

    @cached_property
    def executions(self) -> StepFunctionsExecutions:
        """Return the executions of the state machine that `STATE_MACHINE_ARN` names."""
        machine = self.variable("STATE_MACHINE_ARN")
        return StepFunctionsExecutions(self.client("stepfunctions"), machine)

    @cached_property
    def promotion_executions(self) -> StepFunctionsExecutions:
        """Return the executions of the state machine that promotes versions."""
        machine = self.variable("PROMOTION_ARN")
        return StepFunctionsExecutions(self.client("stepfunctions"), machine)

    @cached_property
    def describe_execution(self) -> Callable[[str], Execution | None]:
        """Return a function that finds an execution by its ARN, for a function that does not know the state machine."""
        return StepFunctionsExecutions(self.client("stepfunctions"), "").describe

    @cached_property
    def waiting(self) -> StepFunctionsTasks:
        """Return the sender of callbacks, which continue an execution that waits for clients."""
        return StepFunctionsTasks(self.client("stepfunctions"))

    @cached_property
    def endpoints(self) -> SageMakerEndpoints:
        """Return the SageMaker endpoints: those of single tasks, and the shared one."""
        names = endpoint_names(self.environment)
        return SageMakerEndpoints(self.client("sagemaker-runtime"), names, self.environment.get("SHARED_ENDPOINT"))

    @cached_property
    def catalogue(self) -> Catalogue:
        """Return the published versions."""
        return Catalogue(self.models)

    @cached_property
    def rounds(self) -> Rounds:
        """Return the stores and the clock for the routes through which remote clients take part in a round."""
        return Rounds(
            runs=self.runs,
            models=self.models,
            tickets=self.tickets,
            waiting=self.waiting,
            now=time.time,
            idle_seconds=self.idle_seconds,
        )

    @property
    def idle_seconds(self) -> int | None:
        """Return the seconds between an idle device's requests for work, if the deployment fixes them."""
        return int(self.environment.get("IDLE_POLL_SECONDS", 0)) or None

    @cached_property
    def watched_runs(self) -> Runs:
        """Return the reader of runs and their status, for the routes that show them."""
        return Runs(self.state_table, self.executions)

    @cached_property
    def watched_rounds(self) -> WatchedRounds:
        """Return the reader of the runs' rounds, for the routes that show them."""
        return WatchedRounds(self.runs, self.state_table, self.tickets, self.sites)

    @cached_property
    def first_versions(self) -> Mapping[str, int | None]:
        """Return the version, if any, that each task's endpoint serves before a promotion."""
        parsed: dict[str, int | None] = json.loads(self.variable("FIRST_VERSIONS"))
        return parsed

    @cached_property
    def first_labels(self) -> tuple[Labels, ...]:
        """Return the labels of the models that come with the endpoints."""
        return tuple(map(Labels.model_validate, json.loads(self.variable("FIRST_LABELS"))))

    @cached_property
    def can_roll_out(self) -> bool:
        """Return whether the deployment lets the API sign roll-outs."""
        return self.variable("API_ROLLOUTS") == "yes"

    @property
    def has_endpoints(self) -> bool:
        """Return whether the deployment has endpoints. If it has any, it has the shared one."""
        return "SHARED_ENDPOINT" in self.environment

    def _bucket(self, variable: str) -> S3ObjectStore:
        bucket = self.variable(variable)
        return S3ObjectStore(self.client("s3"), bucket)

    def _table(self) -> tuple[Any, str]:
        # The table's stores take these two as their first arguments: the DynamoDB client and the table's name.
        table = self.variable("LEDGER_TABLE")
        return self.client("dynamodb"), table
