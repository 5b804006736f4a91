"""Read the state of tasks with the operator's AWS credentials, by the same query as the API's `GET /state`."""

from pathlib import Path
from typing import Final

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import Outputs, read_outputs, require_format
from edgetrain.cloud.session import Session
from edgetrain.common.reporter import Reporter
from edgetrain.contracts.detectors import PRETRAINED_TASK
from edgetrain.errors import TaskNotFound
from edgetrain.server.api.task_state.facts import Abilities, Rights
from edgetrain.server.api.task_state.messages import Gap, TaskStates
from edgetrain.server.api.task_state.reading import StateReader
from edgetrain.server.api.task_state.sources import Sources
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.state_table import DynamoStateTable
from edgetrain.storage.executions import StepFunctionsExecutions
from edgetrain.storage.rows import TableRows
from edgetrain.storage.s3 import S3ObjectStore

#: IAM, and not a role of the user pool, limits what commands read. What it refuses becomes a gap.
ALL_RIGHTS: Final = Rights(runs=True, release=True, fleet=True)


def read_state(session: Session, task: str | Path | None) -> TaskStates:
    """Return the state of all tasks, or of the one with this name or file. Raises `TaskNotFound` if it has none."""
    name = None if task is None else session.resolve_task_name(task)
    states = connect_state(session.connection, session.reporter).read(ALL_RIGHTS, name)
    if name is not None and not states.tasks:
        raise TaskNotFound(
            f"the deployment has no version and no training program of task {name!r}: `edgetrain tasks build` adds one"
        )
    return states


def connect_state(connection: Connection, reporter: Reporter) -> StateReader:
    """Return the reader for a deployment, which needs only its storage and the state machine of runs.

    Raises:
        CloudNotRunning: the endpoint does not respond.
        NotDeployed: the application is not deployed.
    """
    flat = read_outputs(connection)
    outputs = Outputs.parse(flat, connection)
    require_format(flat)
    s3 = connection.client("s3")
    table = (connection.client("dynamodb"), outputs.ledger_table)
    machines = connection.client("stepfunctions")
    sources = Sources(
        data=S3ObjectStore(s3, outputs.data_bucket),
        runs=S3ObjectStore(s3, outputs.runs_bucket),
        models=S3ObjectStore(s3, outputs.models_bucket),
        state_table=DynamoStateTable(*table),
        tickets=TicketStore(*table),
        devices=DeviceStore(TableRows(*table)),
        sites=SiteStore(TableRows(*table)),
        executions=StepFunctionsExecutions(machines, outputs.state_machine_arn),
        promotions=StepFunctionsExecutions(machines, flat["PromotionArn"]) if "PromotionArn" in flat else None,
        # Only the endpoint of the pretrained detector comes with a model, which is its task's version 1.
        first_versions={task: 1 if task == PRETRAINED_TASK else None for task in outputs.endpoints},
        # Devices need the API. Commands sign their own roll-outs, also if the API may not.
        abilities=Abilities(
            can_roll_out=outputs.api_url is not None, has_endpoints=outputs.shared_endpoint is not None
        ),
    )

    def report(gap: Gap, error: Exception) -> None:
        reporter.note(f"Warning: {gap.sentence} {type(error).__name__}: {error}")

    return StateReader(sources, report)
