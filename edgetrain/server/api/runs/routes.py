"""Declare the routes for federated runs: plan, start, follow and stop them.

This module has only data, from which the stacks and the OpenAPI document are made. The positional arguments of an
`ApiRoute` are its method and path, its group and its title in that document, its successful replies, the codes of its
errors, and optionally a longer description and its scopes. `STORED` has the code for unavailable storage. `records`
says which fields of a call go into the record of changes.

A route's `Needs` lists the IAM grants that it needs in its function: patterns of keys in each bucket, partitions of the
state table, and actions on the state machine's `executions`. Its `variables` are the names in its environment, which
give it the buckets, the table and the state machine (`MACHINE`).
"""

from typing import Any, Final

from edgetrain import contracts, limits
from edgetrain.aws import key_patterns as patterns
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.aws.shared_grants import CHANGES_SCHEDULES, READS_TASK_DEVICES
from edgetrain.server.api import queries, samples
from edgetrain.server.api.routes.base import (
    CHANGES_NOTHING,
    DATA,
    MACHINE,
    MODELS,
    RUNS,
    STATE_TABLE,
    STORED,
    ApiRoute,
    Needs,
    Records,
    Reply,
)
from edgetrain.server.api.runs import messages as run_messages
from edgetrain.server.api.runs import plan_messages

#: The scopes of which a token needs one. Every person's token has `detect`, so the functions themselves check whether
#: a person is an administrator (edgetrain/server/api/callers.py). `runs` and `admin` are the scopes of scripts.
WATCHERS: Final = ("detect", "runs", "admin")

#: The key patterns of a round's JSON records: its selected clients, its seal, its end, and the metrics of its model as
#: the cloud has measured them and as clients have reported them.
RECORDS: Final = (patterns.COHORT, patterns.SEALED, patterns.CLOSED, patterns.EVALUATED, patterns.REPORTED)
READS_RUN: Final = Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_RUNS,))
LISTS_RUNS: Final = Rows(
    actions=("GetItem", "BatchGetItem", "Query"), partitions=(row_keys.DYNAMO_RUNS, row_keys.DYNAMO_RUN_INDEX)
)
#: The grant to read a run's number within its task from the index of runs.
READS_NUMBERS: Final = (Rows(actions=("BatchGetItem",), partitions=(row_keys.DYNAMO_RUN_INDEX,)),)

# The routes that check a run's input: plans, schedules, and the comparison of two versions. They read what the states
# StartRun and ReservePrivacy check, the devices, and the records of recent rounds, but no example. They write only
# schedules and the results of comparisons, and cannot allow a roll-out.
# The mask keeper is the function that helps to unmask a sum under secure aggregation. "MASK_KEEPER" shows whether the
# deployment has one. This function may not invoke it, because it can read the seeds of the masks in a round's records.
PLAN_RUN: Final = Needs(
    function="Control",
    access=Access(
        data=Objects(reads=(patterns.DATA_POINTER, patterns.DATA_INDEX)),
        models=Objects(
            # They need nearly all of a version's files, whose single patterns would not fit into a role.
            reads=(patterns.PROGRAMS, patterns.STRATEGIES, patterns.MODELS, patterns.BUDGET_EVIDENCE),
            writes=(patterns.COMPARISONS,),
        ),
        runs=Objects(reads=(patterns.RUN, *RECORDS)),
        state_table=(
            Rows(
                actions=("GetItem",),
                partitions=(
                    row_keys.DYNAMO_RUNS,
                    row_keys.DYNAMO_SITES,
                    row_keys.DYNAMO_PRIVACY,
                    row_keys.DYNAMO_ROLLOUTS,
                    patterns.CHECK_INS,
                ),
            ),
            Rows(
                actions=("Query",),
                partitions=(
                    row_keys.DYNAMO_RUNS,
                    row_keys.DYNAMO_SITES,
                    row_keys.DYNAMO_DEVICES,
                    row_keys.DYNAMO_POLLERS,
                ),
            ),
            *READS_TASK_DEVICES,
            *CHANGES_SCHEDULES,
        ),
    ),
    variables=(DATA, RUNS, MODELS, STATE_TABLE, "CLIENT_MEMORY_MB", "SERVER_MEMORY_MB", "MASK_KEEPER"),
    extras=("runtime", "accounting"),
    reads_quota=True,
    executions=("DescribeExecution",),
    # A plan may time a client's training here, so this function gets the default memory of TrainClient: one vCPU.
    memory_mb=limits.LAMBDA_VCPU_MB,
    rate=limits.PLAN_RATE,
    burst=limits.PLAN_BURST,
)

ROUTES: Final[dict[str, ApiRoute]] = {
    "ListRuns": ApiRoute(
        "GET /runs",
        "runs",
        "Federated runs with their status, searched and sorted",
        {200: Reply("One page", run_messages.RunList)},
        STORED,
        scopes=WATCHERS,
        query=queries.RunsQuery,
        needs=Needs(
            function="Viewing",
            access=Access(
                runs=Objects(reads=(patterns.RUN, patterns.EVALUATED, patterns.REPORTED)), state_table=(LISTS_RUNS,)
            ),
            variables=(MACHINE, RUNS, STATE_TABLE),
            executions=("DescribeExecution", "ListExecutions"),
        ),
    ),
    "LaunchRun": ApiRoute(
        "POST /runs",
        "runs",
        "Start a run, or resume a stopped one (administrators)",
        {200: Reply("The run is running or already complete", run_messages.LaunchedRun)},
        (
            *("not_an_admin", "not_an_operator", "version_closed"),
            *("run_input_invalid", "run_input_differs", "run_not_found", "changed_meanwhile", *STORED),
        ),
        "Only operators, and machine users that also have the scope `release`, may give it `promote`, "
        "or let it send a closed version to clients that could be their own.",
        scopes=WATCHERS,
        body=contracts.RunInput | run_messages.ResumeRequest,
        example=samples.RUN,
        records=Records(
            body=("task", "run_id", "rounds", "sites", "base_version", "publish", "promote"), reply=("run_id", "how")
        ),
        needs=Needs(
            function="Control",
            access=Access(
                models=Objects(
                    reads=(patterns.PROGRAM_POINTERS, patterns.MANIFESTS, patterns.SERVED, *patterns.OPENNESS),
                    lists=(patterns.PROGRAMS,),
                ),
                runs=Objects(reads=(patterns.RUN,)),
                state_table=(READS_RUN, Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_ROLLOUTS,))),
            ),
            variables=(MACHINE, RUNS, MODELS, STATE_TABLE),
            executions=("StartExecution", "DescribeExecution"),
            rate=limits.RUN_RATE,
            burst=limits.RUN_BURST,
        ),
    ),
    "GetRun": ApiRoute(
        "GET /runs/{run}",
        "runs",
        "A run with its rounds, including the current one",
        {200: Reply("The run with its rounds", run_messages.WatchedRun)},
        ("run_not_found", *STORED),
        scopes=WATCHERS,
        query=queries.RunQuery,
        needs=Needs(
            function="Viewing",
            access=Access(
                runs=Objects(reads=(patterns.RUN, *RECORDS)),
                state_table=(
                    Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_RUNS, patterns.OPEN_ROUNDS)),
                    Rows(
                        actions=("BatchGetItem",),
                        partitions=(row_keys.DYNAMO_RUNS, patterns.CLIENT_ROWS, patterns.SITE_WORK),
                    ),
                    Rows(actions=("Query",), partitions=(patterns.TICKETS,)),
                    *READS_NUMBERS,
                ),
            ),
            variables=(MACHINE, RUNS, STATE_TABLE),
            executions=("DescribeExecution",),
        ),
    ),
    "StopRun": ApiRoute(
        "POST /runs/{run}/stop",
        "runs",
        "Stop a run, which keeps its finished rounds (administrators)",
        {200: Reply("The status of the run", run_messages.StoppedRun)},
        ("not_an_admin", "run_not_found", "changed_meanwhile", *STORED),
        scopes=WATCHERS,
        body=run_messages.StopRequest,
        example={"seen": {"status": "RUNNING"}},
        records=Records(reply=("status",)),
        needs=Needs(
            function="Control",
            access=Access(state_table=(READS_RUN,)),
            variables=(MACHINE, STATE_TABLE),
            executions=("DescribeExecution", "StopExecution"),
        ),
    ),
    "GetRunDetails": ApiRoute(
        "GET /runs/{run}/details",
        "runs",
        "A run's settings, cost and report",
        {200: Reply("The details", run_messages.RunDetails)},
        ("run_not_found", *STORED),
        scopes=WATCHERS,
        needs=Needs(
            function="Viewing",
            access=Access(
                runs=Objects(reads=(patterns.RUN, *RECORDS, patterns.QUALITY, patterns.REPORTS)),
                # `tells_missing=False` leaves out `s3:ListBucket`, so S3 answers 403 instead of 404 for a missing key.
                models=Objects(reads=(patterns.PROGRAM_SPECS, patterns.MANIFESTS), tells_missing=False),
                state_table=(READS_RUN,),
            ),
            variables=(DATA, RUNS, MODELS, STATE_TABLE),
        ),
    ),
    "WriteRunReport": ApiRoute(
        "POST /runs/{run}/report",
        "runs",
        "Write a run's report as it stands, also if the run is running or stopped (administrators)",
        {200: Reply("A link to the report", run_messages.ReportLink)},
        ("not_an_admin", "run_not_found", "too_slow", *STORED),
        scopes=WATCHERS,
        is_repeatable=True,
        # The function reads what the state WriteReport reads. It may write only interim reports, which have other keys
        # than the report that this state writes at a run's end.
        needs=Needs(
            function="Control",
            access=Access(
                data=Objects(reads=(patterns.DATA_INDEX,)),
                models=Objects(reads=(patterns.PROGRAM_SPECS,)),
                runs=Objects(
                    reads=(patterns.RUN, *RECORDS, patterns.QUALITY, patterns.INTERIM_REPORTS),
                    writes=(patterns.INTERIM_REPORTS,),
                ),
                state_table=(
                    READS_RUN,
                    Rows(actions=("BatchGetItem",), partitions=(patterns.CLIENT_ROWS,)),
                    Rows(actions=("Query",), partitions=(patterns.TICKETS,)),
                ),
            ),
            variables=(MACHINE, DATA, RUNS, MODELS, STATE_TABLE),
            executions=("DescribeExecution",),
            memory_mb=limits.LAMBDA_VCPU_MB,
            rate=limits.OPERATOR_RATE,
            burst=limits.OPERATOR_BURST,
        ),
    ),
    "PlanRun": ApiRoute(
        "POST /plans",
        "runs",
        "Check and estimate a run without starting it (administrators)",
        {200: Reply("The estimate, or the reason why the run would be refused", plan_messages.RunPlan)},
        ("not_an_admin", *STORED),
        "The body is a run's input, as for `POST /runs`. Any other object gets a `refusal`.",
        WATCHERS,
        body=dict[str, Any],
        example=samples.RUN,
        records=CHANGES_NOTHING,
        needs=PLAN_RUN,
    ),
    "GetPlanOptions": ApiRoute(
        "GET /plans/options",
        "runs",
        "Tasks, sites and strategies that a run can name (administrators), and a task's data (operators)",
        {200: Reply("The options", plan_messages.PlanOptions)},
        ("not_an_admin", "not_an_operator", "run_not_found", *STORED),
        scopes=WATCHERS,
        query=queries.OptionsQuery,
        needs=PLAN_RUN,
    ),
}
