"""Declare the route that returns the state of tasks."""

from typing import Final

from edgetrain import limits
from edgetrain.aws import key_patterns as patterns
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.aws.shared_grants import READS_FLEET_SUMMARY, READS_SCHEDULES
from edgetrain.server.api.queries import StateQuery
from edgetrain.server.api.routes.base import DATA, MACHINE, MODELS, RUNS, STATE_TABLE, STORED, ApiRoute, Needs, Reply
from edgetrain.server.api.runs.routes import LISTS_RUNS
from edgetrain.server.api.task_state.messages import TaskStates

GET_STATE: Final = Needs(
    function="Viewing",
    access=Access(
        data=Objects(reads=(patterns.DATA_POINTER, patterns.DATA_INDEX)),
        runs=Objects(
            reads=(
                patterns.RUN,
                patterns.SEALED,
                patterns.EVALUATED,
                patterns.REPORTED,
                patterns.TRAINING,
                patterns.OUTCOME,
            ),
            lists=(patterns.TRAINING_FILES,),
        ),
        models=Objects(
            reads=(
                *patterns.INTERFACES,
                patterns.SERVED,
                patterns.COMPARISONS,
                patterns.PROGRAM_POINTERS,
                patterns.PROGRAM_SPECS,
            ),
            lists=(patterns.MODELS, patterns.PROGRAMS),
        ),
        state_table=(
            Rows(actions=("Query",), partitions=(row_keys.DYNAMO_ATTENTION, patterns.DRIFT, patterns.EVALUATIONS)),
            *READS_SCHEDULES,
            Rows(actions=("Query",), partitions=(row_keys.DYNAMO_ROLLOUTS, row_keys.DYNAMO_SITES)),
            Rows(actions=("GetItem",), partitions=(patterns.OPEN_ROUNDS,)),
            Rows(actions=("BatchGetItem",), partitions=(patterns.SITE_WORK,)),
            LISTS_RUNS,
            *READS_FLEET_SUMMARY,
        ),
    ),
    variables=(
        *(DATA, RUNS, MODELS, STATE_TABLE, MACHINE),
        *("PROMOTION_ARN", "FIRST_VERSIONS", "API_ROLLOUTS", "SHARED_ENDPOINT"),
    ),
    executions=("DescribeExecution", "ListExecutions"),
    other_executions=(
        ("Promotion", "DescribeExecution"),
        ("Promotion", "ListExecutions"),
        ("CentralTraining", "DescribeExecution"),
    ),
    # The state of 20 tasks takes about 200 requests, whose signing and parsing need a whole processor.
    memory_mb=limits.LAMBDA_VCPU_MB,
    rate=limits.OPERATOR_RATE,
    burst=limits.OPERATOR_BURST,
)

ROUTES: Final[dict[str, ApiRoute]] = {
    # The default scopes are those that may read both runs and versions. The function checks the further rights.
    "GetState": ApiRoute(
        "GET /state",
        "runs",
        "The state of each task: versions in use, devices, work in progress, needs and the next step",
        {200: Reply("As much as the caller's role may see", TaskStates)},
        STORED,
        query=StateQuery,
        needs=GET_STATE,
    ),
}
