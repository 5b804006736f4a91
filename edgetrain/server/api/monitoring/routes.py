"""Declare the routes with which operators see how versions do in use, and change schedules.

*Drift* is a change in the input or the answers of a version in use. A *schedule* retrains or measures a task at
intervals, and an *attempt* is its work for one due time. *Stages* roll a version out to a growing share of the devices.

A route's declaration has its method and path, its summary, its reply and the codes of its errors. `needs` has the
Lambda function that serves it, and its grants. `records` names the fields of a request that the API's audit log keeps.
"""

from typing import Any, Final

from edgetrain import limits
from edgetrain.aws import key_patterns as patterns
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.aws.shared_grants import READS_SCHEDULES
from edgetrain.contracts.drift import Monitoring
from edgetrain.contracts.schedules import ScheduleEntry
from edgetrain.server.api.fleet.routes import declare_fleet_route
from edgetrain.server.api.models.routes import RELEASERS, ROLL_OUT_MODEL
from edgetrain.server.api.monitoring.messages import (
    MonitoringOverview,
    NewSchedule,
    NewStages,
    ScheduleChoice,
    ScheduleStages,
    StoredSchedule,
)
from edgetrain.server.api.routes.base import (
    MODELS,
    OF_TASK,
    STATE_TABLE,
    ApiRoute,
    Needs,
    Records,
    Reply,
)
from edgetrain.server.api.runs.routes import PLAN_RUN, WATCHERS

# Both GET routes read what WatchFleet has concluded, but not the histograms that devices and endpoints have counted.
# `DYNAMO_ATTENTION` has what needs a person, and `DYNAMO_ATTEMPT_TOTALS` what attempts have spent.
GET_MONITORING: Final = Needs(
    function="Monitoring",
    access=Access(
        models=Objects(reads=(patterns.MANIFESTS,), lists=(patterns.MODELS,)),
        state_table=(
            Rows(actions=("Query",), partitions=(row_keys.DYNAMO_ATTENTION, patterns.DRIFT, patterns.EVALUATIONS)),
            *READS_SCHEDULES,
        ),
    ),
    variables=(MODELS, STATE_TABLE),
    memory_mb=limits.LAMBDA_VCPU_MB,
    rate=limits.OPERATOR_RATE,
    burst=limits.OPERATOR_BURST,
)

FOR_SCHEDULERS: Final = (
    "For people of the group `operators`, and machine users with the scopes `runs` and `release`, or `admin`."
)


def _declare_schedule_route(key: str, summary: str, reply: Reply, *errors: str, **fields: Any) -> ApiRoute:
    """Return the declaration of a route that changes a schedule.

    A script needs both the scopes `runs` and `release`, but API Gateway can only require one of a list. It requires
    `runs` with `WATCHERS`, or `release` with `RELEASERS`.

    `PLAN_RUN` has the libraries to check a schedule's run. Stages
    allow roll-outs, so only `ROLL_OUT_MODEL`, which may sign these anyway, can set them.
    """
    errors = ("not_an_operator", "not_an_admin", "changed_meanwhile", *errors, *OF_TASK)
    scopes = WATCHERS if fields["needs"] is PLAN_RUN else RELEASERS  # the function checks the other one
    return ApiRoute(key, "releases", summary, {200: reply}, errors, FOR_SCHEDULERS, scopes, **fields)


ROUTES: Final[dict[str, ApiRoute]] = {
    "GetMonitoring": declare_fleet_route(
        "GET /monitoring",
        "What needs attention, and the schedules with their outcomes",
        Reply("Those of all tasks", MonitoringOverview),
        needs=GET_MONITORING,
    ),
    "GetVersionMonitoring": declare_fleet_route(
        "GET /models/{task}/{version}/monitoring",
        "A version's drift and evaluations over time",
        Reply(f"Oldest first. Beyond {limits.MAX_CHART_POINTS} points, each day's worst and the latest", Monitoring),
        "task_not_found",
        "version_invalid",
        "version_not_found",
        needs=GET_MONITORING,
    ),
    "SetSchedule": _declare_schedule_route(
        "POST /schedules/{task}",
        "Set or replace a schedule, which keeps its stages and an operator's pause",
        Reply("The schedule", StoredSchedule),
        "schedule_invalid",
        body=NewSchedule,
        example={"every": "7d", "monthly_dollars": 5, "input": {"rounds": 10}},
        records=Records(body=("every", "at", "monthly_dollars", "total_epsilon")),
        needs=PLAN_RUN,
    ),
    "SetScheduleStages": _declare_schedule_route(
        "POST /schedules/{task}/stages",
        "Let the retraining schedule roll its versions out in stages, or no longer",
        Reply("The stages", ScheduleStages),
        "schedule_not_found",
        "signing_disabled",
        "counts_not_shared",
        body=NewStages,
        example={"stages": {"percents": [10, 50, 100], "wait_seconds": 86400}},
        records=Records(body=("stages",)),
        needs=ROLL_OUT_MODEL,
    ),
    "PauseSchedule": _declare_schedule_route(
        "POST /schedules/{task}/pause",
        "Let a schedule begin no further attempt",
        Reply("The schedule", ScheduleEntry),
        "schedule_not_found",
        body=ScheduleChoice,
        example={"name": "retrain"},
        records=Records(body=("name",)),
        needs=PLAN_RUN,
    ),
    "ResumeSchedule": _declare_schedule_route(
        "POST /schedules/{task}/resume",
        "End a schedule's pause",
        Reply("The schedule", ScheduleEntry),
        "schedule_not_found",
        body=ScheduleChoice,
        example={"name": "retrain"},
        records=Records(body=("name",)),
        needs=PLAN_RUN,
    ),
}
