"""`POST /runs`: start a run, or resume a stopped one. Only administrators may."""

from typing import Final, Protocol

from edgetrain import limits
from edgetrain.errors import InvalidRunInput, RequestRefused, RunInputDiffers, RunNotFound, TaskNotFound
from edgetrain.server.api.callers import check_admin
from edgetrain.server.api.http import NO_STORE, Request, Response, check_size, parameters, shown
from edgetrain.server.api.images.sent_images import json_object
from edgetrain.server.api.runs.messages import LaunchedRun, ResumeRequest
from edgetrain.server.state.starting import RunAccess, resume_run, start_or_resume
from edgetrain.server.state.trained_tasks import Programs, check_trained
from edgetrain.server.validation.inputs import parse_input

EXPECTED: Final = 'a run\'s input, such as {"task": "digits", "rounds": 10}'


class Launched(RunAccess, Protocol):
    """Runs, and the training programs that they use."""

    @property
    def models(self) -> Programs: ...


def launch_run(access: Launched, request: Request) -> Response:
    """Start the run that the body describes, in the state machine's own format.

    A body with only a `run_id` resumes that run.

    So does a whole input whose `run_id` exists, if it is that run's input. The answer's `how` is `started`, `attached`
    if the execution was already in progress, or `complete`.

    Raises:
        RequestRefused: the caller is not an administrator, the input is wrong, its task has no training program,
            its `run_id` belongs to a run with another input, or it is the only field and no such run exists.
    """
    check_admin(request)
    # This route has no query parameters, and the call refuses any that were sent.
    parameters(request)
    # The body becomes an execution's input, whose size Step Functions limits.
    check_size(request.body, limits.STATE_PAYLOAD_BYTES)
    run_input = json_object(request.body, EXPECTED)
    try:
        if run_input.keys() == ResumeRequest.model_fields.keys():
            started = resume_run(access, str(run_input["run_id"]))
        else:
            # Despite its name, this checks that the task has a training program, and not that it has been trained.
            check_trained(access.models, parse_input(run_input).task)
            started = start_or_resume(access, run_input)
    # These errors are the caller's fault. As a `RequestRefused` with a code, each becomes an HTTP error.
    except RunNotFound as error:
        raise RequestRefused(f"there is no run {shown(str(run_input['run_id']))}", code="run_not_found") from error
    except (InvalidRunInput, TaskNotFound) as error:
        raise RequestRefused(str(error), code="run_input_invalid") from error
    except RunInputDiffers as error:
        raise RequestRefused(str(error), code="run_input_differs") from error
    return Response(200, LaunchedRun(run_id=started.run_id, how=started.how), {"Cache-Control": NO_STORE})
