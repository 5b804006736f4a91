"""The checks that all routes which change schedules have in common."""

from collections.abc import Iterator
from contextlib import contextmanager

from edgetrain.errors import RequestRefused, UsageError
from edgetrain.ids import is_id
from edgetrain.server.api.callers import check_admin, check_operator
from edgetrain.server.api.http import Request, parameters, shown


def read_scheduled_task(request: Request) -> str:
    """Return the task of a request. A schedule both starts runs and releases versions, so a script needs both scopes.

    Raises:
        RequestRefused: the caller may not change schedules, or the task's name is invalid.
    """
    # An operator passes both checks. A script needs the scope `release` for the first, and `runs` for the second.
    check_operator(request, "release")
    check_admin(request)
    # These routes have no query parameters, so this only refuses any that were sent.
    parameters(request)
    if not is_id(task := request.path["task"]):
        raise RequestRefused(f"there is no task {shown(task)}", code="task_not_found")
    return task


@contextmanager
def refuse_missing_schedule() -> Iterator[None]:
    """Turn the error of `change_schedule` into `RequestRefused`."""
    try:
        yield
    except UsageError as error:
        raise RequestRefused(str(error), code="schedule_not_found") from error
