"""`Federation`: the stores of one deployment, which most functions of the SDK take as their first argument.

`connect` makes it from the outputs of the deployed stacks. A simulation makes one from folders
(`simulation/federation.py`), so that the same code imports data and reads runs in both.

The *outputs* are CloudFormation's, and name the deployed resources. A `Connection` has the endpoint and the
credentials, and creates boto3 clients.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import Outputs, read_outputs
from edgetrain.contracts import DeviceRow
from edgetrain.federated.masking.asking import MaskKeeper
from edgetrain.server.state.central.feedback import FeedbackStore
from edgetrain.server.state.changes import ChangeStore
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.mask_keeper import DeployedKeeper
from edgetrain.server.state.quotas import concurrency_quota
from edgetrain.server.state.state_table import DynamoStateTable, StateTable
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.executions import Executions, StepFunctionsExecutions
from edgetrain.storage.rows import TableRows
from edgetrain.storage.s3 import S3ObjectStore


@dataclass(frozen=True)
class Federation:
    """The buckets, the state table and the state machine of a deployment.

    `data`, `runs` and `models` are DataBucket, RunsBucket and ModelsBucket. `executions` are those of the state machine
    for federated runs. `state_table`, `tickets`, `sites` and `devices` each access their own rows of the same table.
    """

    outputs: Outputs
    data: ObjectStore
    runs: ObjectStore
    models: ObjectStore
    state_table: StateTable
    tickets: TicketStore
    executions: Executions
    #: True for an embedded cloud, where requests are free.
    is_local: bool = False
    #: Reads the account's quota of concurrent Lambda executions. It returns None without an account, or if the caller
    #: may not read it.
    concurrency_quota: Callable[[], int | None] = lambda: None
    #: The rows of sites, which a simulation lacks.
    sites: SiteStore | None = None
    #: The mask keeper of secure aggregation, if one is deployed.
    keeper: MaskKeeper | None = None
    #: Reads the rows of enrolled devices and sites, page by page. The default, `tuple`, returns no rows.
    enrolled: Callable[[], Iterable[DeviceRow]] = tuple
    #: The devices and their roll-outs, which a simulation lacks.
    devices: DeviceStore | None = None
    #: Corrected images, which a simulation lacks.
    feedback: FeedbackStore | None = None
    #: The record of changes, which a simulation lacks.
    changes: ChangeStore | None = None


def connect(connection: Connection) -> Federation:
    """Connect to the federation of a deployment.

    Raises:
        CloudNotRunning: the endpoint does not respond.
        NotDeployed: the application is not deployed.
    """
    flat = read_outputs(connection)
    outputs = Outputs.parse(flat, connection)
    s3 = connection.client("s3")
    dynamodb = connection.client("dynamodb")
    rows = TableRows(dynamodb, outputs.ledger_table)
    data = S3ObjectStore(s3, outputs.data_bucket)
    return Federation(
        outputs=outputs,
        data=data,
        runs=S3ObjectStore(s3, outputs.runs_bucket),
        models=S3ObjectStore(s3, outputs.models_bucket),
        state_table=DynamoStateTable(dynamodb, outputs.ledger_table),
        tickets=TicketStore(dynamodb, outputs.ledger_table),
        executions=StepFunctionsExecutions(connection.client("stepfunctions"), outputs.state_machine_arn),
        is_local=connection.is_local,
        concurrency_quota=lambda: concurrency_quota(connection.client("lambda")),
        sites=SiteStore(rows),
        changes=ChangeStore(rows),
        devices=DeviceStore(rows),
        enrolled=DeviceStore(rows).enrolled,
        feedback=FeedbackStore(dynamodb, outputs.ledger_table, data),
        keeper=DeployedKeeper(connection.client("lambda"), flat["MaskKeeper"]) if "MaskKeeper" in flat else None,
    )
