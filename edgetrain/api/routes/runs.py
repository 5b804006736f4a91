"""Routes for federated runs: plan, start, follow and stop them."""

from typing import Any, Final

from edgetrain import contracts
from edgetrain.api import plan_messages, queries, run_messages, samples
from edgetrain.api.routes.base import (
    STORED,
    ApiRoute,
    Reply,
)

#: A person's token has the scope `detect`: the functions check whether the person is an administrator (edgetrain/api/callers.py).
WATCHERS: Final = ("detect", "runs", "admin")

ROUTES: Final[dict[str, ApiRoute]] = {
    "ListRuns": ApiRoute(
        "GET /runs",
        "runs",
        "Federated runs with their status, newest first",
        {200: Reply("One page", run_messages.RunList)},
        STORED,
        scopes=WATCHERS,
        query=queries.RunsQuery,
    ),
    "LaunchRun": ApiRoute(
        "POST /runs",
        "runs",
        "Start a run, or resume a stopped one (administrators)",
        {200: Reply("The run is running or already complete", run_messages.LaunchedRun)},
        ("not_an_admin", "run_input_invalid", "run_input_differs", "run_not_found", *STORED),
        scopes=WATCHERS,
        body=contracts.RunInput | run_messages.ResumeRequest,
        example=samples.RUN,
    ),
    "GetRun": ApiRoute(
        "GET /runs/{run}",
        "runs",
        "A run with its rounds, including the current one",
        {200: Reply("The run with its rounds", run_messages.WatchedRun)},
        ("run_not_found", *STORED),
        scopes=WATCHERS,
        query=queries.RunQuery,
    ),
    "StopRun": ApiRoute(
        "POST /runs/{run}/stop",
        "runs",
        "Stop a run, which keeps its finished rounds (administrators)",
        {200: Reply("The status of the run", run_messages.StoppedRun)},
        ("not_an_admin", "run_not_found", *STORED),
        scopes=WATCHERS,
    ),
    "GetRunDetails": ApiRoute(
        "GET /runs/{run}/details",
        "runs",
        "A run's settings, cost and report",
        {200: Reply("The details", run_messages.RunDetails)},
        ("run_not_found", *STORED),
        scopes=WATCHERS,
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
    ),
    "GetPlanOptions": ApiRoute(
        "GET /plans/options",
        "runs",
        "Tasks, sites and strategies that a run can name (administrators)",
        {200: Reply("The options", plan_messages.PlanOptions)},
        ("not_an_admin", *STORED),
        scopes=WATCHERS,
    ),
}
