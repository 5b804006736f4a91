"""`POST /schedules/{task}`, `.../pause` and `.../resume`: do what `edgetrain schedule` does, with the same checks.

A *schedule* retrains or evaluates a task at intervals, and each such run is an *attempt*. Its *terms* are its times and
budgets. Its *stages* are the plan by which a promoted version is rolled out to devices.

`read_scheduled_task` raises `RequestRefused` unless the caller is an operator, or a script with the scopes for both
releases and runs. `fresh` makes a response with status 200 that must not be cached.
"""

from collections.abc import Callable
from datetime import datetime
from functools import partial

from edgetrain import limits
from edgetrain.errors import PermanentError, RequestRefused, UsageError
from edgetrain.server.api.actions import acting
from edgetrain.server.api.http import Request, Response, fresh, read_body, shown
from edgetrain.server.api.monitoring.messages import NewSchedule, ScheduleChoice, StoredSchedule
from edgetrain.server.api.monitoring.schedule_requests import read_scheduled_task, refuse_missing_schedule
from edgetrain.server.reports.run_budgets import check_schedule_budget
from edgetrain.server.state import schedule_changes, schedule_setting
from edgetrain.server.state.fleet.default_devices import add_task_devices
from edgetrain.server.state.run_checker import RunChecker
from edgetrain.server.state.schedules import ScheduleStore
from edgetrain.server.state.trained_tasks import check_trained
from edgetrain.server.validation.inputs import parse_input


def set_schedule(
    checker: RunChecker, store: ScheduleStore, clock: Callable[[], datetime], request: Request
) -> Response:
    """Set or replace a schedule, but keep the stages and an operator's pause of the one that it replaces.

    Stages allow roll-outs, so they have a separate route, whose function may sign roll-outs anyway.
    """
    task = read_scheduled_task(request)
    now = clock()
    wanted = read_body(request, NewSchedule, limits.STATE_PAYLOAD_BYTES)
    try:
        if wanted.input.get("task", task) != task:
            raise UsageError(f"input.task is {shown(str(wanted.input['task']))}: expected {task}, or none")
        check_trained(checker.stores.models, task)
        terms = schedule_setting.parse_terms(wanted.every, wanted.at, wanted.monthly_dollars, wanted.total_epsilon, now)
        # This refuses fields such as `run_id`, which each attempt sets for itself.
        schedule_setting.refuse_own_fields(wanted.input)
        # `consent` has the field `accept_interface_change`, if it was given. It is kept out of the checks of the runs,
        # and stored with the input. The empty dictionary stands for a command's options, which a request does not have.
        requested_input, consent = schedule_setting.split_consent({**wanted.input, "task": task}, {}, has_stages=False)
        # The input is checked with the devices that the task has now. Unless the user's own input names the clients,
        # that cohort is not stored, so that each attempt counts the devices anew.
        run_input, notes = schedule_setting.check_attempts(
            checker,
            add_task_devices(checker.stores, requested_input, now.timestamp()),
            terms.total_epsilon,
            names_clients=parse_input(requested_input).names_clients,
            check_budget=partial(check_schedule_budget, terms.monthly_dollars, checker.find_site),
        )
    except PermanentError as error:
        # The message may quote the input, whose JSON can have half of a surrogate pair.
        raise RequestRefused(str(error).encode(errors="backslashreplace").decode(), code="schedule_invalid") from error
    # None stands for no stages. With `keeps_stages`, those of the schedule that is replaced stay.
    schedule = schedule_setting.make_schedule(checker.stores, terms, run_input | consent, None)
    with acting(request):
        entry = schedule_setting.store_schedule(store, schedule, terms, keeps_stages=True, seen=wanted.seen)
    return fresh(StoredSchedule(entry=entry, notes=tuple(notes)))


def pause_schedule(store: ScheduleStore, clock: Callable[[], datetime], request: Request) -> Response:
    """Let a schedule begin no further attempt."""
    task = read_scheduled_task(request)
    wanted = read_body(request, ScheduleChoice)
    with refuse_missing_schedule(), acting(request):
        return fresh(schedule_changes.pause_schedule(store, task, wanted.name, clock(), wanted.seen))


def resume_schedule(store: ScheduleStore, clock: Callable[[], datetime], request: Request) -> Response:
    """End a schedule's pause."""
    task = read_scheduled_task(request)
    wanted = read_body(request, ScheduleChoice)
    with refuse_missing_schedule(), acting(request):
        return fresh(schedule_changes.resume_schedule(store, task, wanted.name, clock(), wanted.seen))
