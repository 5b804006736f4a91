"""An embedded cloud in this process, whose executor and server consult the fault injector."""

import json
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any
from unittest import mock
from urllib.parse import parse_qs

from edgetrain.cli.cloud import deploy_application
from edgetrain.cloud.connection import Connection
from localcloud.functions import Executor, InvocationError, Result
from localcloud.functions.process import FunctionProcess, Order
from localcloud.functions.wording import Ending, Outcome
from localcloud.iam.authoriser import Observed
from localcloud.sagemaker import Surroundings
from localcloud.sagemaker.image_process import ImageProcess, Program
from localcloud.states_api import CloudIntegrations
from localcloud.stepfunctions import MachineRole, ServiceError
from localcloud.wsgi import Request
from tests.helpers.cloud.session import OWN_ENDPOINTS, pause_ticks, say
from tests.helpers.faults.containers import Containers, WriteLog
from tests.helpers.faults.faults import TRAIN_MODEL, Kind, Operation, Where, state_of, where_of
from tests.helpers.faults.injector import Armed, Injector
from tests.helpers.faults.open_runs import OpenRuns
from tests.helpers.faults.runs import Runs
from tests.helpers.faults.trainings import SERVED, Trainings

#: More than the number of cores, because an invocation with rejected requests only waits.
RUNNING_AT_ONCE = 6
S3_OPERATIONS = {"GET": "GetObject", "HEAD": "HeadObject", "PUT": "PutObject", "DELETE": "DeleteObject"}
LIMIT = (
    "The account-level service limit 'ml.m5.xlarge for spot training job usage' is {0} Instances, "
    "with current utilization of {0} Instances and a request delta of 1 Instances. "
    "Please use AWS Service Quotas to request an increase for this quota."
)
#: SageMaker's errors when it cannot start a job: code and message.
REFUSALS_OF_JOBS = {
    Kind.RATE: ("ThrottlingException", "by the fault harness"),
    Kind.UNAVAILABLE: ("ServiceUnavailable", "by the fault harness"),
    Kind.NO_INSTANCE_FREE: ("ResourceLimitExceeded", LIMIT.format(1)),
    Kind.NO_INSTANCE_ALLOWED: ("ResourceLimitExceeded", LIMIT.format(0)),
}
OF_INVOKE = (
    Kind.AWAY,
    Kind.NO_CAPACITY,
    Kind.ANSWER_LOST_BY_LAMBDA,
    Kind.TWICE,
    Kind.STOPPED,
)


class FaultyExecutor(Executor):
    """Lambda, with the faults that Step Functions can cause in its invocations."""

    injector: Injector

    def __init__(self, *given: Any, **settings: Any) -> None:
        super().__init__(*given, **{**settings, "running_at_once": RUNNING_AT_ONCE})

    def invoke(self, function: str, payload: bytes, **how: Any) -> Result:
        state = state_of(function)
        armed = self.injector.armed(payload)
        if armed is None or not state:
            return super().invoke(function, payload, **how)
        where = where_of(state, json.loads(payload))
        self._repeat_earlier(armed, where)
        armed.events.setdefault(where, (function, payload))
        loses_answer = False
        for fault in self.injector.take(armed, where, OF_INVOKE):
            self.injector.happened(armed, fault)
            match fault.kind:
                case Kind.AWAY:
                    raise InvocationError("ServiceException", 500, "by the fault harness")
                case Kind.NO_CAPACITY:
                    raise InvocationError("TooManyRequestsException", 429, "Rate Exceeded.")
                case Kind.TWICE:
                    armed.in_background(lambda: self.once_more(function, payload))
                case Kind.STOPPED:
                    armed.stop()
                case Kind.ANSWER_LOST_BY_LAMBDA:
                    loses_answer = True
        result = super().invoke(function, payload, **how)
        if loses_answer:
            raise InvocationError("ServiceException", 500, "by the fault harness")
        return result

    def once_more(self, function: str, payload: bytes) -> Result:
        """Repeat an invocation, as Step Functions does, and ignore the result."""
        return super().invoke(function, payload)

    def _repeat_earlier(self, armed: Armed, where: Where) -> None:
        for fault in list(armed.faults):
            began = armed.events.get(fault.where)
            if fault.kind is Kind.AGAIN_LATER and began is not None and where.state != fault.where.state:
                for taken in self.injector.take(armed, fault.where, [Kind.AGAIN_LATER]):
                    self.injector.happened(armed, taken)
                    armed.in_background(lambda began=began: self.once_more(*began))


class WatchedProcess(FunctionProcess):
    """A function process that the injector can kill."""

    injector: Injector

    def run(self, order: Order) -> Outcome:
        state = state_of(self.configuration.name)
        invocation = self.injector.begin(state, order.payload, order.trace_id, self) if state else None
        if invocation is None:
            return super().run(order)
        try:
            dies = self.injector.take(
                invocation.run, invocation.where, [Kind.KILLED_AT_START, Kind.KILLED_BEFORE_ANSWER]
            )
            for fault in dies:
                self.injector.happened(invocation.run, fault)
            if any(fault.kind is Kind.KILLED_AT_START for fault in dies):
                self.kill()
            outcome = super().run(order)
            if dies and outcome.process_lives:
                self.kill()
                return Outcome(Ending.EXIT, exit_status=-signal.SIGKILL)
            return outcome
        finally:
            self.injector.end(order.trace_id)


class FaultyIntegrations(CloudIntegrations):
    """Step Functions' calls to SageMaker, with faults."""

    injector: Injector

    def call(self, service: str, action: str, parameters: dict[str, Any], *, role: MachineRole) -> dict[str, Any]:
        armed = self.injector.find(parameters["TrainingJobName"]) if action == "createTrainingJob" else None
        if armed is not None:
            for fault in self.injector.take(armed, TRAIN_MODEL, [*REFUSALS_OF_JOBS, Kind.STOPPED]):
                self.injector.happened(armed, fault)
                if fault.kind is Kind.STOPPED:
                    armed.stop()
                else:
                    raise ServiceError(*REFUSALS_OF_JOBS[fault.kind])
        return super().call(service, action, parameters, role=role)


class FaultyCloud:
    """The cloud with both kinds of training deployed, and minimal data for all features."""

    def __init__(self, data_dir: Path, places: int) -> None:
        """`places` is the number of concurrent trainings for tasks without an endpoint.

        Half as many run for tasks with one.
        """
        from edgetrain.deployment.process import settings
        from localcloud.cloud import EmbeddedCloud
        from localcloud.server import CloudServer

        #: IAM's decisions since the last call of `clear`.
        self.decisions: set[Observed] = set()
        self._server = CloudServer(0)
        with (
            mock.patch("localcloud.cloud.Executor", FaultyExecutor),
            mock.patch("localcloud.cloud.CloudIntegrations", FaultyIntegrations),
            mock.patch("localcloud.cloud.Surroundings", partial(Surroundings, start=self._start_job)),
        ):
            endpoint = self._server.endpoint
            self._cloud = EmbeddedCloud(data_dir, endpoint, endpoint, settings(), self.decisions.add)
        self.injector = Injector(self._cloud.application, self._operation)
        FaultyExecutor.injector = WatchedProcess.injector = FaultyIntegrations.injector = self.injector
        self._containers = Containers(data_dir / "left", self.injector, lambda job: self.trainings.has_checkpoint(job))
        restored = self._cloud.restore_data()
        self._server.start(self.injector)
        self._cloud.restore_stacks(restored)
        stacks = {"EdgetrainFederated", "EdgetrainCentral", "EdgetrainEdge"}
        deploy_application(self._server.endpoint, say, stacks, context=OWN_ENDPOINTS)
        self.connection = Connection.embedded(self._server.endpoint)
        pause_ticks(self.connection)
        self.runs = Runs(self.connection)
        self.open_runs = OpenRuns(self.connection, self.injector)
        self.trainings = Trainings(self.connection, [f"digits-{number}" for number in range(places)])
        self.served = Trainings(self.connection, SERVED[: places // 2])
        for player in (self.runs, self.trainings, self.served):
            player.provide()

    @property
    def executor(self) -> FaultyExecutor:
        executor = self._cloud._executor
        assert isinstance(executor, FaultyExecutor)
        return executor

    def close(self) -> None:
        self._server.stop()
        self._cloud.close()

    def _start_job(self, program: Program, write_log: WriteLog, when_ended: Callable[[], None]) -> ImageProcess:
        return self._containers.start_job(program, write_log, when_ended)

    def _operation(self, request: Request) -> Operation:
        service = self._cloud.application.service(request)
        if service == "s3":
            return Operation(service, S3_OPERATIONS[request.method])
        if service == "sts":
            return Operation(service, parse_qs(request.body().decode())["Action"][0])
        return Operation(service, request.header("x-amz-target").rpartition(".")[2])


@contextmanager
def faulty_cloud(data_dir: Path, places: int) -> Iterator[FaultyCloud]:
    """Return a faulty cloud in this process. Only one is possible, because moto's back ends are global."""
    with mock.patch("localcloud.functions.executor.FunctionProcess", WatchedProcess):
        cloud = FaultyCloud(data_dir, places)
        try:
            yield cloud
        finally:
            cloud.close()
