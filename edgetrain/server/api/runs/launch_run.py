"""`POST /runs`: start a run, or resume a stopped one. Only administrators may."""

import json
from datetime import UTC, datetime
from typing import Any, Final, Protocol

from edgetrain import limits
from edgetrain.errors import InvalidRunInput, RequestRefused, RunInputDiffers, RunNotFound, TaskNotFound
from edgetrain.server.api.actions import acting, name_started_execution
from edgetrain.server.api.callers import check_admin
from edgetrain.server.api.http import NO_STORE, Request, Response, check_size, parameters, read_body, shown
from edgetrain.server.api.images.sent_images import json_object
from edgetrain.server.api.runs.messages import LaunchedRun, ResumeRequest
from edgetrain.server.api.runs.run_rights import VersionStores, check_run_rights
from edgetrain.server.reports.run_budgets import check_unplanned_budget
from edgetrain.server.state.starting import RunAccess, StartedRun, find_stored_input, resume_run, start_or_resume
from edgetrain.server.state.trained_tasks import check_trained
from edgetrain.server.validation.inputs import parse_input
from edgetrain.storage.executions import start_once

EXPECTED: Final = 'a run\'s input, such as {"task": "digits", "rounds": 10}'


class Launched(RunAccess, VersionStores, Protocol):
    """Runs, and the training programs and versions that they use."""


def launch_run(access: Launched, request: Request) -> Response:
    """Start the run that the body describes, in the state machine's own format.

    A body with only a `run_id`, and perhaps `seen`, resumes that run.

    So does a whole input whose `run_id` exists, if it is that run's input. The answer's `how` is `started`, `attached`
    if the execution was already in progress, or `complete`.

    Raises:
        RequestRefused: the caller is not an administrator or may not cause what the run does, the input is wrong, its
            task has no training program, its `run_id` belongs to a run with another input, or it is the only field and
            no such run exists.
    """
    check_admin(request)
    # This route has no query parameters, and the call refuses any that were sent.
    parameters(request)
    # The body becomes an execution's input, whose size Step Functions limits.
    check_size(request.body, limits.STATE_PAYLOAD_BYTES)
    run_input = json_object(request.body, EXPECTED)
    try:
        if "run_id" in run_input and (stored := find_stored_input(access, str(run_input["run_id"]))) is not None:
            check_run_rights(access, request, stored.parsed)
        if run_input.keys() - {"seen"} == {"run_id"}:
            seen = read_body(request, ResumeRequest).seen if "seen" in run_input else None
            with acting(request):
                started = resume_run(access, str(run_input["run_id"]), seen=seen)
        else:
            wanted = parse_input(run_input)
            # Despite its name, this checks that the task has a training program, and not that it has been trained.
            check_trained(access.models, wanted.task)
            check_run_rights(access, request, wanted)
            if wanted.run_id is None or find_stored_input(access, wanted.run_id) is None:
                check_unplanned_budget(wanted)
            started = _start(access, request, run_input)
    # These errors are the caller's fault. As a `RequestRefused` with a code, each becomes an HTTP error.
    except RunNotFound as error:
        raise RequestRefused(f"there is no run {shown(str(run_input['run_id']))}", code="run_not_found") from error
    except (InvalidRunInput, TaskNotFound) as error:
        raise RequestRefused(str(error), code="run_input_invalid") from error
    except RunInputDiffers as error:
        raise RequestRefused(str(error), code="run_input_differs") from error
    return Response(200, LaunchedRun(run_id=started.run_id, how=started.how), {"Cache-Control": NO_STORE})


def _start(access: RunAccess, request: Request, run_input: dict[str, Any]) -> StartedRun:
    """Start a run with a checked input. If that has no id, each repeat of the request generates the same one."""
    if run_input.get("run_id") is not None:
        with acting(request):
            return start_or_resume(access, run_input)
    run_id = name_started_execution(request, run_input["task"], datetime.now(UTC))
    return StartedRun(run_id, start_once(access.executions, run_id, json.dumps(run_input)))
