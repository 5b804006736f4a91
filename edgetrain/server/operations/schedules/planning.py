"""Plan a schedule's attempt: decide which run or training it starts, or why it starts nothing.

It starts nothing if the data have not changed, if a budget is spent, or if a person has to act first. Otherwise it gets
its input, and reserves its estimated dollars and its epsilon. Nothing here writes: `run_schedules.py` stores the
planned attempt.

An *attempt* is a schedule's work for one due time. `attempt.replace` returns a changed copy, and `attempt.end` a copy
that has ended with an outcome and its reason. The *live* version is the promoted one, or else the last that a roll-out
has brought to all devices. An `entry` is a schedule with the dollars and the epsilon that it has spent. `given` is the
input that will be started, as JSON, and `run` is its parsed form. A run's `place` is where its version will be compared
with the live one: on `devices`, at `sites`, in the `cloud`, or nowhere (None).
"""

import hashlib
import json
from collections.abc import Sequence
from datetime import datetime
from itertools import islice
from typing import Final

from edgetrain import keys, limits
from edgetrain.contracts import DataIndex, ProgramPointer, TrainingInput
from edgetrain.contracts.schedules import Attempt, ScheduleEntry, TaskSchedule
from edgetrain.server.operations.schedules import budgets
from edgetrain.server.operations.schedules.services import RetrainingStores
from edgetrain.server.reports.run_budgets import estimate_evaluation, estimate_fixed_part, estimate_round
from edgetrain.server.state.current_task import find_index, read_program
from edgetrain.server.state.fleet.default_devices import add_task_devices
from edgetrain.server.state.live_version import choose_base, find_live_version, read_manifest
from edgetrain.server.state.schedules import get_epsilon, summarise_schedule
from edgetrain.server.validation.inputs import parse_as, parse_input
from edgetrain.server.validation.new_tests import explain_known_tests
from edgetrain.server.validation.places import (
    choose_place,
    explain_incomparable,
    explain_unmeasurable,
)
from edgetrain.server.validation.task_defaults import choose_defaults
from edgetrain.storage.base import find_record

#: How much of a task's name is in an attempt's id. It leaves room for the suffixes of its evaluations.
TASK_CHARACTERS: Final = 24


def make_attempt(schedule: TaskSchedule, due_at: str) -> Attempt:
    """Return the attempt of a due time, before it is planned. The same time always gives the same id."""
    digest = hashlib.sha256(f"{schedule.task} {schedule.name} {due_at}".encode()).hexdigest()
    return Attempt(
        id=f"{schedule.task[:TASK_CHARACTERS]}-{datetime.fromisoformat(due_at):%Y%m%d-%H%M%S}-{digest[:8]}",
        task=schedule.task,
        schedule=schedule.name,
        architecture=schedule.architecture,
        due_at=due_at,
        phase="training",
        input={},
    )


def plan_attempt(
    stores: RetrainingStores, schedule: TaskSchedule, attempt: Attempt, instance_type: str | None
) -> Attempt:
    """Return the attempt with its input and what it reserves, or ended if it starts nothing.

    `instance_type` is the deployment's default for a central training, and None for a federated run.

    Raises:
        PermanentError: the task, its data or the input cannot be used.
    """
    totals = stores.schedules.ended.read_totals(schedule.task)
    entry = summarise_schedule(schedule, totals, datetime.fromisoformat(attempt.due_at))
    attempt = attempt.replace(live_version=find_live_version(stores.models, stores.devices, schedule.task))
    if schedule.purpose == "evaluate":
        return _plan_evaluation(stores, entry, attempt)
    rollout = None if schedule.rollout is None else stores.devices.rollout(schedule.task)
    # This schedule rolls its versions out, and all devices already have a later version than the live one.
    if rollout is not None and (running := rollout.settled_version or 0) > (attempt.live_version or 0):
        return attempt.end(
            "needs_person",
            f"a new version would replace version {running} on the devices, but be compared with version "
            f"{attempt.live_version}: run `edgetrain models promote {attempt.task} --version {running}`",
        )
    attempt = attempt.replace(data_state=_hash_data(stores, schedule, attempt))
    schedule_totals = totals.get(schedule.name)
    # The totals name two earlier attempts: the last one with a version, and the last one with the price of a round.
    earlier = stores.schedules.ended.read(schedule.task, (schedule_totals.trained, schedule_totals.priced))
    last = next((one for one in earlier if one.version is not None), None)
    # The same data are not trained on again, unless their version has lost against one that is no longer live.
    if last is not None and last.outcome == "worse" and attempt.live_version not in (last.live_version, last.version):
        last = None
    if last is not None and attempt.data_state is not None and last.data_state == attempt.data_state:
        return attempt.end("nothing_new", f"data, task and options are those that trained version {last.version}")
    if instance_type is not None:
        return _plan_training(stores, entry, attempt, instance_type)
    return _plan_run(stores, entry, attempt, [one for one in earlier if one.due_at >= schedule.set_at])


def _hash_data(stores: RetrainingStores, schedule: TaskSchedule, attempt: Attempt) -> str | None:
    """Return a hash of the data, the program and the options that the schedule would train with.

    If it equals that of the last trained version, there is nothing new. It is None if a change could go unnoticed,
    because only the data's owners or StartTraining would know of it.
    """
    # Sites keep their data to themselves, and only StartTraining counts the new feedback.
    if schedule.input.get("sites") or schedule.input.get("min_feedback"):
        return None
    changes = []
    if schedule.has_devices:
        # A device that does not report when its data changed may have new ones. It counts if it was seen within the
        # schedule's interval, or within a day if that is longer.
        since = datetime.fromisoformat(attempt.due_at).timestamp() - max(schedule.every_seconds, 86_400)
        devices = [*islice(stores.tickets.all_checked_in(schedule.task), limits.SAMPLED_DEVICES + 1)]
        if len(devices) > limits.SAMPLED_DEVICES:  # any of the others may have new data
            return None
        changes = sorted((one.client, one.data_changed_at) for one in devices if one.data_changed_at is not None)
        if not changes or any(one.data_changed_at is None and one.seen_at > since for one in devices):
            return None
    index = find_index(stores.data, schedule.task)
    program = find_record(stores.models, keys.program_pointer(schedule.task), ProgramPointer)
    state = [schedule.architecture, schedule.input, index and index.dataset_id, program and program.program_id, changes]
    return hashlib.sha256(json.dumps(state, sort_keys=True).encode()).hexdigest()


def _plan_run(stores: RetrainingStores, entry: ScheduleEntry, attempt: Attempt, alike: Sequence[Attempt]) -> Attempt:
    """Plan a federated run.

    `alike` are earlier attempts since the schedule was last set, which therefore had the same options. The price of a
    round in one of them replaces the estimate.
    """
    index = find_index(stores.data, attempt.task) or DataIndex.without_data(attempt.task)
    spec = read_program(stores.models, index)[1]
    # The run normally starts from the live version, and `remark` says why if it does not. If only the task's devices
    # could train, they become its cohort.
    given, remark = choose_base(stores.models, entry.schedule.input, attempt.live_version, index, spec)
    given = add_task_devices(stores, given, datetime.fromisoformat(attempt.due_at).timestamp())
    # The id ends in eight hexadecimal digits. So each attempt has its own seed, and the same one if it is planned
    # again.
    given.setdefault("seed", int(attempt.id[-8:], 16))
    run = parse_input(given)
    place = choose_place(run, index, spec, stores.sites.site)
    if place is not None and attempt.live_version is not None:
        live = read_manifest(stores.models, attempt.task, attempt.live_version)
        if (why := explain_incomparable(live, run, place, index, stores.sites.site)) is not None:
            remedy = "import a public test set, or promote a version that is not private"
            return attempt.end("needs_person", f"no new version could be compared, because {why}: {remedy}")
    # The schedule itself compares and promotes the version, after the run.
    given["promote"] = False
    if place == "devices":  # otherwise they might train on their test examples
        given["device_metrics"] = True
    given.pop("accept_interface_change", None)
    # From here on, `run` has the task's defaults, and serves only to estimate the cost. `given` is what gets started.
    defaults, _ = choose_defaults(run, spec, index, None, has_site_budgets=False)
    run = run.fitted_to(len(index.clients), defaults)
    round_dollars = next((one.round_dollars for one in alike if one.round_dollars), None)
    round_dollars = round_dollars or estimate_round(run, spec.model_bytes)
    fixed_dollars = estimate_fixed_part(run, place)
    epsilon = get_epsilon(run)
    # A private run needs the money for all its rounds, because ending early would waste its epsilon.
    needed = fixed_dollars + round_dollars * (run.rounds if epsilon else 1)
    if (why := budgets.explain_spent_budget(entry, needed, epsilon)) is not None:
        return attempt.end("budget_spent", why)
    # The run gets the rest of the budget as its own limit, at which it ends early. A private run with sites gets none:
    # their privacy budgets are checked for all rounds only if a run cannot end early, and their training costs the
    # operator nothing.
    if not (run.sites and epsilon):
        given["budget_dollars"] = min(
            run.budget_dollars or limits.MAX_BUDGET_DOLLARS, budgets.compute_dollars_left(entry) - fixed_dollars
        )
    return attempt.replace(
        input=given, place=place, dollars=needed, round_dollars=round_dollars, epsilon=epsilon, why=remark
    )


def _plan_evaluation(stores: RetrainingStores, entry: ScheduleEntry, attempt: Attempt) -> Attempt:
    """Plan a run without rounds that measures a version. Nothing is trained, so the attempt begins at `comparing`."""
    named = entry.schedule.input.get("base_version", "live")
    version = attempt.live_version if named == "live" else named
    if version is None:
        return attempt.end("skipped", "no version is live yet")
    due_at = datetime.fromisoformat(attempt.due_at).timestamp()
    given = {**entry.schedule.input, "base_version": version}
    given = add_task_devices(stores, given, due_at)
    run = parse_input(given)
    # A version with differential privacy may be measured automatically only on some test sets.
    manifest = read_manifest(stores.models, attempt.task, version)
    index = find_index(stores.data, attempt.task) or DataIndex.without_data(attempt.task)
    if (why := explain_unmeasurable(manifest, run, index, stores.sites.site)) is not None:
        return attempt.end("needs_person", f"{why}: measure it on a public test set")
    if not run.devices and (why := explain_known_tests(index, manifest, stores.models.get)) is not None:
        return attempt.end("needs_person", f"{why}: import new examples, or promote a version that has started anew")
    needed = estimate_evaluation(run)
    if (why := budgets.explain_spent_budget(entry, needed)) is not None:
        return attempt.end("budget_spent", why)
    return attempt.replace(input=given, phase="comparing", version=version, dollars=needed)


def _plan_training(stores: RetrainingStores, entry: ScheduleEntry, attempt: Attempt, instance_type: str) -> Attempt:
    """Plan a central training, with a time limit that the rest of the budget pays for."""
    index = find_index(stores.data, attempt.task)
    given, remark = choose_base(stores.models, entry.schedule.input, attempt.live_version, index)
    training = parse_as(TrainingInput, given)
    dollars_per_second = budgets.price_job(training.instance_type or instance_type, 1)
    if (why := budgets.explain_spent_budget(entry, dollars_per_second * budgets.MIN_JOB_SECONDS)) is not None:
        return attempt.end("budget_spent", why)
    # The seconds of training that the rest of the budget pays for, after the time that a job gets to finish.
    affordable = budgets.compute_dollars_left(entry) / dollars_per_second - limits.TRAINING_FINISH_SECONDS
    given["max_seconds"] = seconds = round(min(training.max_seconds, affordable))
    return attempt.replace(
        input=given, dollars=dollars_per_second * (seconds + limits.TRAINING_FINISH_SECONDS), why=remark
    )
