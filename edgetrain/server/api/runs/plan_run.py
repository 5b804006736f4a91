"""`POST /plans`: check and estimate a run without starting it."""

from collections.abc import Callable

from edgetrain import limits
from edgetrain.contracts import RunInput, TaskSpec
from edgetrain.contracts.estimates import PlanDocument
from edgetrain.contracts.verdicts import InterfaceChange
from edgetrain.errors import PermanentError
from edgetrain.ids import is_id
from edgetrain.server.api.callers import check_admin
from edgetrain.server.api.http import Request, Response, check_size, fresh, parameters
from edgetrain.server.api.images.sent_images import json_object
from edgetrain.server.api.runs.launch_run import EXPECTED
from edgetrain.server.api.runs.plan_messages import Estimate, RunPlan
from edgetrain.server.validation.context import RunContext
from edgetrain.server.validation.plan import PlannedRun, check_plan


def plan_run(
    context: RunContext,
    estimate: Callable[[PlannedRun], PlanDocument],
    lack: Callable[[RunInput, TaskSpec], str | None],
    find_change: Callable[[TaskSpec], InterfaceChange | None],
    request: Request,
) -> Response:
    """Return the refusal that the run would meet, or the `estimate` of `edgetrain plan` and the fleet's
    `lack` of devices.

    Raises:
        RequestRefused: the caller is not an administrator, or the body is not a JSON object.
    """
    check_admin(request)
    parameters(request)
    check_size(request.body, limits.STATE_PAYLOAD_BYTES)
    given = json_object(request.body, EXPECTED)
    name = given.get("run_id")
    is_taken = isinstance(name, str) and is_id(name) and context.stored_run(name) is not None
    try:
        planned = check_plan(context, given)
    except PermanentError as error:
        return fresh(RunPlan(refusal=_text(error), is_name_taken=is_taken))
    estimated = no_estimate = None
    try:
        found = estimate(planned) if planned.run.input.functions and planned.run.input.rounds else None
    except PermanentError as error:
        no_estimate = _text(error)
    else:
        if planned.run.input.is_evaluation:
            no_estimate = "it has no rounds"
        elif found is None:
            no_estimate = "time and cost depend on the devices or sites, and are only estimated for Lambda clients"
        else:
            estimated = Estimate(
                **found.model_dump(include=set(Estimate.model_fields)), is_rough=not found.recorded_runs
            )
    return fresh(
        RunPlan(
            is_name_taken=is_taken,
            rounds=planned.run.input.rounds,
            clients_per_round=planned.run.input.clients_per_round,
            is_masked=planned.run.input.secure_aggregation,
            estimate=estimated,
            no_estimate=no_estimate,
            too_few_devices=lack(planned.run.input, planned.run.spec),
            interface_change=find_change(planned.run.spec) if planned.run.input.promote else None,
            privacy=planned.privacy,
            example_privacy=planned.example_privacy,
            notes=planned.run.notes,
            carried=planned.run.carried,
            site_needs=planned.run.describe_choices(),
        )
    )


def _text(error: PermanentError) -> str:
    """Return an error's message. It may quote the input, whose JSON can have half of a surrogate pair."""
    return str(error).encode(errors="backslashreplace").decode()
