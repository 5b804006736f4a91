"""`POST /plans`: check and estimate a run without starting it."""

from collections.abc import Callable

from edgetrain import limits
from edgetrain.contracts import RunInput, TaskSpec
from edgetrain.contracts.estimates import PlanDocument
from edgetrain.contracts.verdicts import InterfaceChange
from edgetrain.errors import InvalidRunInput, PermanentError
from edgetrain.ids import is_id
from edgetrain.server.api.callers import check_admin
from edgetrain.server.api.http import Request, Response, check_size, fresh, parameters
from edgetrain.server.api.images.sent_images import json_object
from edgetrain.server.api.runs.launch_run import EXPECTED
from edgetrain.server.api.runs.plan_messages import Estimate, RunPlan
from edgetrain.server.api.runs.run_rights import VersionStores, check_run_rights
from edgetrain.server.reports.run_budgets import check_run_budget
from edgetrain.server.validation.context import RunContext
from edgetrain.server.validation.plan import PlannedRun, check_plan


def plan_run(
    context: RunContext,
    stores: VersionStores,
    estimate: Callable[[PlannedRun], PlanDocument],
    lack: Callable[[RunInput, TaskSpec], str | None],
    find_change: Callable[[TaskSpec], InterfaceChange | None],
    request: Request,
) -> Response:
    """Return the estimate of `edgetrain plan` for a run's input, or the refusal that the run would meet.

    A refused input is a normal answer with status 200, since finding that out is what the route is for.

    Args:
        context: The facts about the deployment that the checks need.
        stores: Show whether the run's base version is closed.
        estimate: Estimates the time and cost of a checked run.
        lack: Returns why the fleet has too few devices for the run, or None.
        find_change: Returns how the task's inputs and outputs differ from those of the live version, or None.
        request: Its body is the run's input.

    Raises:
        RequestRefused: the caller is not an administrator, or the body is not a JSON object.
    """
    check_admin(request)
    # The route has no query parameters, and this refuses any that were sent.
    parameters(request)
    # A run's input has to fit into the payload of a Step Functions execution.
    check_size(request.body, limits.STATE_PAYLOAD_BYTES)
    raw_input = json_object(request.body, EXPECTED)
    # This is checked on the raw input, because it is also reported with a refusal. A taken name is not itself a
    # refusal, but no new run would start under it.
    name = raw_input.get("run_id")
    is_taken = isinstance(name, str) and is_id(name) and context.stored_run(name) is not None
    try:
        planned = check_plan(context, raw_input)
        check_run_rights(stores, request, planned.run.input)
        planned.run.check_fleet(lack)
    except PermanentError as error:
        # `fresh` makes a response with status 200 that must not be cached.
        return fresh(RunPlan(refusal=_text(error), is_name_taken=is_taken))
    # Exactly one of these is set below: the estimate, or the reason why there is none.
    estimated = no_estimate = None
    try:
        # `functions` is the number of clients that train in Lambda functions.
        plan = estimate(planned) if planned.run.input.functions and planned.run.input.rounds else None
    except PermanentError as error:
        no_estimate = _text(error)
    else:
        if planned.run.input.is_evaluation:
            no_estimate = "it has no rounds"
        elif plan is None:
            no_estimate = "time and cost depend on the devices or sites, and are only estimated for Lambda clients"
        else:
            # The response has only some fields of the plan. Without recorded runs to go by, its time is a guess.
            estimated = Estimate(**plan.model_dump(include=set(Estimate.model_fields)), is_rough=not plan.recorded_runs)
    try:
        if not is_taken:
            check_run_budget(planned.run.input, estimated.dollars if estimated else None, planned.run.spec.model_bytes)
    except InvalidRunInput as error:
        return fresh(RunPlan(refusal=_text(error), is_name_taken=False))
    return fresh(
        RunPlan(
            is_name_taken=is_taken,
            rounds=planned.run.input.rounds,
            clients_per_round=planned.run.input.clients_per_round,
            is_masked=bool(planned.run.input.secure_aggregation),
            estimate=estimated,
            no_estimate=no_estimate,
            too_few_devices=lack(planned.run.input, planned.run.spec),
            # A change matters to the live version's callers only if the run would promote its result.
            interface_change=find_change(planned.run.spec) if planned.run.input.promote else None,
            privacy=planned.privacy,
            example_privacy=planned.example_privacy,
            notes=planned.run.notes,
            # These are sentences for the user: what is kept of the base version if the task has changed since, and
            # which masks and noise the run gets because of its sites or its learner.
            carried=planned.run.carried,
            site_needs=planned.run.describe_choices(),
        )
    )


def _text(error: PermanentError) -> str:
    """Return an error's message. It may quote the input, whose JSON can have half of a surrogate pair."""
    return str(error).encode(errors="backslashreplace").decode()
