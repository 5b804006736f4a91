"""What a route needs so that its change happens once, and only on what the caller saw.

An *action* is a request of an operator that changes something. A route makes its change inside `acting`, or else starts
an execution whose name comes from `name_started_execution`. `idempotency.py` relies on that when a request is repeated.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime

from edgetrain.errors import ChangedMeanwhile, RequestRefused, RolloutChanged
from edgetrain.server.api.http import Request
from edgetrain.storage.executions import fresh_run_id


@contextmanager
def acting(request: Request) -> Iterator[None]:
    """Enclose a route's writes. From here on, a repeat of the request does not run the route again.

    Raises:
        RequestRefused: the subject is no longer as the caller saw it.
    """
    if request.action is not None:
        request.action.begin()
    with refuse_changed():
        yield


@contextmanager
def refuse_changed() -> Iterator[None]:
    """Turn `ChangedMeanwhile` into `RequestRefused`."""
    try:
        yield
    except ChangedMeanwhile as error:
        code = "rollout_changed" if isinstance(error, RolloutChanged) else "changed_meanwhile"
        raise RequestRefused(str(error), code=code) from error


def name_started_execution(request: Request, task: str, now: datetime) -> str:
    """Return the id of the run or promotion that a request starts. It is the same for all repeats of that request.

    Step Functions uses a name only once, so a repeat cannot start a second execution.
    """
    if request.action is None:
        return fresh_run_id(task, now)
    return fresh_run_id(task, datetime.fromtimestamp(request.action.first_at, UTC), request.action.id)
