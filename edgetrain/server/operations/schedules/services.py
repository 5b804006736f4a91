"""What a schedule's attempts act on, and how they start and follow executions.

RunSchedules is deployed twice, with different rights: in the stack Edge for federated runs, roll-outs and promotions,
and in the stack Central for central trainings. Each takes only the steps for which it has the services.

A *schedule* retrains or evaluates a task regularly, and an *attempt* is one such occasion. The function RunSchedules
advances the attempts each minute, and never waits for an execution of Step Functions.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Literal, Protocol

from edgetrain.contracts import Manifest
from edgetrain.contracts.devices import RolloutDocument, StagePlan
from edgetrain.contracts.seen import SeenRollout
from edgetrain.errors import RunInputDiffers
from edgetrain.server.state.causes import failure_of
from edgetrain.server.state.central.jobs import Jobs
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.schedules import ScheduleStore
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.executions import Execution, Executions


class RetrainingStores(Protocol):
    """The deployment's stores. `executions` are those of the state machine that trains."""

    @property
    def data(self) -> ObjectStore: ...
    @property
    def runs(self) -> ObjectStore: ...
    @property
    def models(self) -> ObjectStore: ...
    @property
    def state_table(self) -> StateTable: ...
    @property
    def tickets(self) -> TicketStore: ...
    @property
    def sites(self) -> SiteStore: ...
    @property
    def devices(self) -> DeviceStore: ...
    @property
    def schedules(self) -> ScheduleStore: ...
    @property
    def monitoring(self) -> MonitoringStore: ...
    @property
    def executions(self) -> Executions: ...


class RollOut(Protocol):
    """The signature of `Rollouts.roll_out`, which offers a version to devices.

    Its module is not imported, because it needs `cryptography`, which the function in the stack Central lacks.
    """

    def __call__(self, manifest: Manifest, percent: int, *, plan: StagePlan, seen: SeenRollout) -> RolloutDocument:
        """Start a roll-out in stages."""


@dataclass(frozen=True)
class EdgeServices:
    """The services of the function in the stack Edge.

    `promotions` are the executions of the state machine that promotes a version. `roll_out` is None if the deployment's
    functions may not sign roll-outs (`-c api_rollouts=no`).
    """

    stores: RetrainingStores
    promotions: Executions
    roll_out: RollOut | None
    architecture: Literal["federated"] = "federated"


@dataclass(frozen=True)
class CentralServices:
    """The services of the function in the stack Central.

    `jobs` reports what a SageMaker job has used, and `instance_type` is the deployment's type for training jobs.
    """

    stores: RetrainingStores
    jobs: Jobs
    instance_type: str
    architecture: Literal["central"] = "central"


Services = EdgeServices | CentralServices


def drive_execution(executions: Executions, name: str, given: Mapping[str, Any]) -> Execution | None:
    """Start the execution of this name unless it exists. Return it if it has ended, and otherwise None.

    `given` is its input. A caller repeats this call each minute, until it gets the ended execution. An execution with
    another input counts as failed: an administrator could take the name, and so have a model of their own promoted.
    """
    document = json.dumps(given)
    execution = executions.named(name)
    if execution is None:
        executions.start(name, document)
        return None
    if json.loads(execution.input or "null") != json.loads(document):
        cause = f"run {name} has another input than the schedule's: somebody else has started it"
        return replace(execution, status="FAILED", error=RunInputDiffers.__name__, cause=cause)
    return None if execution.status == "RUNNING" else execution


def explain_failure(execution: Execution) -> str:
    """Return why an execution has not succeeded."""
    # `failure_of` extracts the original message from the JSON in which Step Functions wraps a cause.
    return failure_of(execution.error or "", execution.cause or f"its execution has ended as {execution.status}").cause
