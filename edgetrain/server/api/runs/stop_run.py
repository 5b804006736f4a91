"""`POST /runs/{run}/stop`: stop a run. Only administrators may.

Its finished rounds stay, and `POST /runs` resumes it.
"""

from edgetrain.server.api.actions import acting
from edgetrain.server.api.callers import check_admin
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters, read_optional_body
from edgetrain.server.api.runs.messages import StoppedRun, StopRequest
from edgetrain.server.api.runs.status import Runs


def stop_run(runs: Runs, request: Request) -> Response:
    """Stop the run; a run that has ended stays as it is.

    Raises:
        RequestRefused: the caller is not an administrator, or the run is missing or not as it was seen.
    """
    check_admin(request)
    parameters(request)
    run_id = request.path["run"]
    seen = read_optional_body(request, StopRequest).seen
    with acting(request):
        status = runs.stop(run_id, seen)
    return Response(200, StoppedRun(run_id=run_id, status=status), {"Cache-Control": NO_STORE})
