"""`POST /runs/{run}/stop`: stop a run. Only administrators may.

Its finished rounds stay, and `POST /runs` resumes it.
"""

from edgetrain.server.api.callers import check_admin
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters
from edgetrain.server.api.runs.messages import StoppedRun
from edgetrain.server.api.runs.status import Runs


def stop_run(runs: Runs, request: Request) -> Response:
    """Stop the run; a run that has ended stays as it is.

    Raises:
        RequestRefused: the caller is not an administrator, or there is no such run.
    """
    check_admin(request)
    parameters(request)
    run_id = request.path["run"]
    return Response(200, StoppedRun(run_id=run_id, status=runs.stop(run_id)), {"Cache-Control": NO_STORE})
