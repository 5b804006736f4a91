"""The two functions RunSchedules, which retrain, compare and promote models on a schedule (docs/adr/0086).

A rule calls each of them every minute. The one in the stack Edge starts federated runs, promotions and roll-outs. The
one in the stack Central starts central trainings. Neither reads an example's input, or writes a version's files.

A function that is called in this way is a *tick*. `create_tick` creates it with its EventBridge rule. The rows
that RunSchedules needs in either stack are listed in `edgetrain/server/operations/grants.py`.
In an `Access`, `data`, `runs` and `models` are grants on the three buckets, by patterns of keys. Devices follow
a roll-out only if it is signed with the *publisher's key* in KMS.
"""

from dataclasses import replace
from pathlib import Path
from typing import Final

from aws_cdk import ArnFormat, Stack
from aws_cdk import aws_iam as iam
from aws_cdk import aws_stepfunctions as sfn

from edgetrain import keys
from edgetrain.aws import key_patterns as patterns
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, ExecutionAction, Objects, Rows
from edgetrain.aws.shared_grants import READS_SHARING, READS_TASK_DEVICES
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.outputs import add_outputs
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.constructs.ticks import create_tick
from edgetrain.deployment.targets import Target
from edgetrain.server.api.models.routes import ROLL_OUT_MODEL
from edgetrain.server.api.routes.base import DATA, MACHINE, MODELS, RUNS, STATE_TABLE
from edgetrain.server.operations.grants import RUN_RECORDS, SCHEDULING
from stacks.central_settings import CentralSettings
from stacks.routes.functions import RouteFunctions

NAME: Final = "RunSchedules"
# What both functions read, before their own grants are added.
COMMON: Final = Access(
    data=Objects(reads=(patterns.DATA_POINTER, patterns.DATA_INDEX)),
    models=Objects(reads=(patterns.PROGRAM_POINTERS, patterns.SERVED, patterns.MANIFESTS, patterns.YARDSTICKS)),
)


def create_edge_schedules(routes: RouteFunctions) -> LeastPrivilegeFunction:
    """Create the RunSchedules of the stack Edge, for federated runs and for all roll-outs.

    `routes` creates the API's functions, and has that stack's storage, state machines and publisher's key. The function
    may sign roll-outs only if the API may. The output `SchedulesRollOut` shows whether it does.
    """
    # Each is a pair: the state machine's ARN, and the pattern of its executions' ARNs.
    runs = routes.machines["FederatedTraining"]
    promotions = routes.machines["Promotion"]
    # Without the permission to sign, the function only reads about versions, and writes no signatures.
    signing = Access(models=Objects(reads=(patterns.SERVED, patterns.YARDSTICKS, *patterns.INTERFACES)))
    grants = []
    if routes.signs_rollouts:
        # It gets the grants of the API's function, but may write only signatures in ModelsBucket. It also reads the
        # stages in which each task's schedule is allowed to roll out.
        signing = ROLL_OUT_MODEL.access
        reads = (*signing.models.reads, patterns.ALLOWED_ROLLOUTS)
        signing = replace(signing, models=Objects(reads=reads, writes=(patterns.SIGNATURES,)))
        actions = [f"kms:{action}" for action in ROLL_OUT_MODEL.publisher]
        grants = [iam.PolicyStatement(actions=[action], resources=[routes.publisher.key_arn]) for action in actions]
    rows = (
        *SCHEDULING,
        *READS_TASK_DEVICES,
        READS_SHARING,
        Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_RUNS, row_keys.DYNAMO_SITES)),
        *signing.state_table,
    )
    access = replace(
        COMMON,
        runs=Objects(reads=(*RUN_RECORDS, patterns.QUALITY)),
        models=Objects(
            reads=(patterns.PROGRAM_POINTERS, patterns.PROGRAM_SPECS, *signing.models.reads),
            writes=(patterns.COMPARISONS, patterns.YARDSTICKS, *signing.models.writes),
        ),
        state_table=tuple(dict.fromkeys(rows)),
        executions=(*_allow_executions(*runs), *_allow_executions(*promotions)),
    )
    signs = "yes" if routes.signs_rollouts else "no"
    add_outputs(routes.stack, {"SchedulesRollOut": signs})
    return create_tick(
        routes.stack,
        NAME,
        access=access,
        environment={
            **_name_stores(routes.storage, runs[0]),
            "PROMOTION_ARN": promotions[0],
            "PUBLISHER_KEY": routes.publisher.key_id,
            "API_ROLLOUTS": signs,
        },
        grants=grants,
        # The optional Lambda layer with the packages for signatures.
        extras=("signatures",),
        storage=routes.storage,
        target=routes.target,
        layers=routes.layers,
        lambdas=routes.lambdas,
    )


def create_central_schedules(
    stack: Stack,
    machine: sfn.StateMachine,
    settings: CentralSettings,
    *,
    storage: Storage,
    target: Target,
    layers: Layers,
    lambdas: Path,
) -> LeastPrivilegeFunction:
    """Create the RunSchedules of the stack Central, which starts executions of `machine`, the central training."""
    # The pattern for the ARNs of all executions of the state machine.
    executions = stack.format_arn(
        service="states",
        resource="execution",
        resource_name=f"{machine.state_machine_name}:*",
        arn_format=ArnFormat.COLON_RESOURCE_NAME,
    )
    # The files of a training that the function may read.
    records = (keys.TRAINING_FILE, keys.SCORED_FILE, keys.OUTCOME_FILE)
    tick = create_tick(
        stack,
        NAME,
        access=replace(
            COMMON,
            runs=Objects(reads=(*RUN_RECORDS, *(keys.training_file("*", name) for name in records))),
            state_table=SCHEDULING,
            executions=_allow_executions(machine.state_machine_arn, executions),
            describes_jobs=True,
        ),
        environment={
            **_name_stores(storage, machine.state_machine_arn),
            "TRAINING_INSTANCE_TYPE": settings.instance_type,
        },
        storage=storage,
        target=target,
        layers=layers,
        lambdas=lambdas,
        output="RunCentralSchedules",
    )
    add_outputs(stack, {"TrainingInstanceType": settings.instance_type})
    return tick


def _allow_executions(machine: str, executions: str) -> tuple[tuple[ExecutionAction, str], ...]:
    """Return the grants to start a state machine and to describe its executions, from its ARN and their ARN pattern."""
    return ("StartExecution", machine), ("DescribeExecution", executions)


def _name_stores(storage: Storage, machine: str) -> dict[str, str]:
    """Return the environment variables that name the buckets, the state table, and the state machine's ARN."""
    return {
        DATA: storage.data.bucket_name,
        RUNS: storage.runs.bucket_name,
        MODELS: storage.models.bucket_name,
        STATE_TABLE: storage.state_table.table_name,
        MACHINE: machine,
    }
