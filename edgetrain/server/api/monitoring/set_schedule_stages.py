"""`POST /schedules/{task}/stages`: let a schedule roll its versions out to devices, in stages.

A *schedule* retrains a task at intervals, and the function RunSchedules carries it out. *Stages* are the growing
percentages of the devices that get a new version. Devices accept only roll-outs that are signed.

This is a separate route, because only the function that may sign roll-outs may allow a schedule to make them. For the
same reason, the permission is stored in ModelsBucket (`models`), and not only in the schedule's row: otherwise anything
that can write the state table could get roll-outs signed.
"""

import time
from collections.abc import Callable

from edgetrain.errors import CountsNotShared, RequestRefused
from edgetrain.server.api.actions import acting
from edgetrain.server.api.http import Request, Response, fresh, read_body
from edgetrain.server.api.monitoring.messages import NewStages, ScheduleStages
from edgetrain.server.api.monitoring.schedule_requests import read_scheduled_task, refuse_missing_schedule
from edgetrain.server.state.fleet.stage_checks import check_evidence
from edgetrain.server.state.fleet.task_devices import TaskDevices
from edgetrain.server.state.schedule_changes import change_schedule
from edgetrain.server.state.schedules import ScheduleStore, allow_rollouts
from edgetrain.storage.base import ObjectStore


def set_schedule_stages(
    store: ScheduleStore,
    models: ObjectStore,
    request: Request,
    *,
    can_roll_out: bool,
    clock: Callable[[], float] = time.time,
) -> Response:
    """Set or remove the stages of a task's retraining schedule.

    Raises:
        RequestRefused: the caller is not an operator, the API may not sign, or the schedule is missing or not as
            it was seen.
    """
    # This also checks that the caller may change schedules.
    task = read_scheduled_task(request)
    wanted = read_body(request, NewStages)
    if not can_roll_out:
        raise RequestRefused(
            "this deployment lets no function sign roll-outs (api_rollouts=no), so a schedule cannot have stages",
            code="signing_disabled",
        )
    try:
        check_evidence(TaskDevices(store.rows), task, wanted.stages, clock())
    except CountsNotShared as error:
        raise RequestRefused(str(error), code="counts_not_shared") from error
    with refuse_missing_schedule(), acting(request):
        row = change_schedule(store, task, "retrain", lambda _: {"rollout": wanted.stages}, wanted.seen)
    # The permission follows the row, so that a refused request does not replace that of another operator's stages.
    allow_rollouts(models, row)
    return fresh(ScheduleStages(stages=wanted.stages))
