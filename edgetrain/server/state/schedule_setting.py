"""Check a schedule as far as that is possible before its first attempt, and store it.

A *schedule* retrains a task at intervals, and promotes the new version if it is no worse than the live one. With
`rounds` 0 it only measures a version. Each such time is an *attempt*, which the function RunSchedules starts with the
schedule's stored run input. No user is present then, so mistakes should be found here.

The Python API (`operating/schedules/setting.py`) and the HTTP API (`server/api/monitoring/set_schedule.py`) both call,
in this order: `parse_terms`, `refuse_own_fields`, `split_consent`, `check_attempts`, `make_schedule` and
`store_schedule`.

- A schedule's *terms* are its times and its budgets of dollars and epsilon. They are not the terms of a round.
- A version's *interface* is the input that it takes and the answers that it gives. A version with another one only goes
  live with the user's *consent*, the field `accept_interface_change`.
- *Stages* (`StagePlan`) are the growing percentages of the devices to which a schedule rolls its versions out.
- `RunChecker` checks a run's input as the step StartRun does, and returns what it has found as a `CheckedRun`.
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from numbers import Real
from typing import Any, Final

from edgetrain import limits
from edgetrain.common.text.durations import format_duration, parse_duration
from edgetrain.common.text.option_words import option
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.schedules import ScheduleEntry, TaskSchedule, format_time
from edgetrain.contracts.seen import SeenSchedule
from edgetrain.errors import UsageError
from edgetrain.server.state.current_task import find_current_spec, find_index
from edgetrain.server.state.fleet.default_devices import falls_to_devices
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.server.state.live_version import choose_base, find_live_version
from edgetrain.server.state.run_checker import RunChecker, RunCheckStores, check_default_masks
from edgetrain.server.state.schedule_attention import update_attention
from edgetrain.server.state.schedules import ScheduleStore, get_epsilon
from edgetrain.server.state.seen import apply_once, check_schedule
from edgetrain.server.validation import places
from edgetrain.server.validation.features import Draft
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.run import CheckedRun
from edgetrain.server.validation.unused import notes_on_unused

TIME_OF_DAY: Final = re.compile(r"([01]?\d|2[0-3]):([0-5]\d)")
MAX_TOTAL_EPSILON: Final = 1e6
#: The fields of a run's input that are not checked with the rest, because each attempt decides on them.
DECIDED_BY_ATTEMPTS: Final = ("promote", "accept_interface_change")


@dataclass(frozen=True, kw_only=True)
class ScheduleTerms:
    """A schedule's checked times and budgets."""

    every_seconds: int
    first_at: datetime
    #: Whether the user has named a time of day. Otherwise `first_at` is one interval after `set_at`.
    is_time_given: bool
    monthly_dollars: float
    total_epsilon: float | None
    set_at: datetime


def parse_terms(
    every: str | timedelta, at: str | None, monthly_dollars: float, total_epsilon: float | None, now: datetime
) -> ScheduleTerms:
    """Check a schedule's times and budgets. Raises `UsageError`."""
    seconds, first_at = parse_times(every, at, now)
    _check_amount(option("monthly_dollars"), monthly_dollars, limits.MAX_BUDGET_DOLLARS)
    if total_epsilon is not None:
        _check_amount(option("total_epsilon"), total_epsilon, MAX_TOTAL_EPSILON)
    return ScheduleTerms(
        every_seconds=seconds,
        first_at=first_at,
        is_time_given=at is not None,
        monthly_dollars=monthly_dollars,
        total_epsilon=total_epsilon,
        set_at=now,
    )


def parse_times(every: str | timedelta, at: str | None, now: datetime) -> tuple[int, datetime]:
    """Return the seconds between attempts, and the time of the first. Raises `UsageError`."""
    seconds = round(parse_duration(every, option("every"), at_least=1))
    if not limits.TICK_SECONDS <= seconds <= limits.MAX_SCHEDULE_SECONDS:
        shortest, longest = map(format_duration, (limits.TICK_SECONDS, limits.MAX_SCHEDULE_SECONDS))
        raise UsageError(f"{option('every')} is {every!r}: expected {shortest} to {longest}")
    if at is None:
        return seconds, now + timedelta(seconds=seconds)
    if (match := TIME_OF_DAY.fullmatch(str(at).strip())) is None:
        raise UsageError(f"{option('at')} is {at!r}: expected a time of day in UTC, such as 03:00")
    today = now.replace(hour=int(match[1]), minute=int(match[2]), second=0, microsecond=0)
    return seconds, today if today > now else today + timedelta(days=1)


def _check_amount(option: str, value: object, most: float) -> None:
    """Raise `UsageError` unless the option's value is a number above 0, and at most `most`."""
    if isinstance(value, bool) or not isinstance(value, Real) or not 0 < float(value) <= most:
        raise UsageError(f"{option} is {value!r}: expected a number above 0, and at most {most:,.0f}")


def refuse_own_fields(given: Mapping[str, Any]) -> None:
    """Raise `UsageError` if a schedule's input has a field that only a single attempt can have."""
    for name in ("run_id", "training_id", "release_terms"):
        if given.get(name) is not None:
            raise UsageError(f"{name}: expected none in a schedule, because each attempt gets its own")


def split_consent(
    document: Mapping[str, Any], options: Mapping[str, Any], *, has_stages: bool
) -> tuple[dict[str, Any], dict[str, Any]]:
    """Separate the user's consent to a change of interface from the rest of a scheduled run's input.

    Args:
        document: the run's input from a file or a request.
        options: fields that override the document's.
        has_stages: whether the schedule is to roll out in stages.

    Returns:
        The document without `DECIDED_BY_ATTEMPTS`; and the field `accept_interface_change`, if it was given. A schedule
        that only measures gets no consent, and its base version is by default the live one.

    Raises:
        UsageError: the input asks for something that a schedule does not do.
    """
    given = {**document, **options}
    rest = {name: value for name, value in document.items() if name not in DECIDED_BY_ATTEMPTS}
    if given.get("promote") is False:
        raise UsageError("promote is false: expected true, or nothing, because a schedule promotes what is no worse")
    if given.get("rounds") != 0:  # the schedule trains; the rest is for one that only measures
        accepts = given.get("accept_interface_change")
        return rest, {} if accepts is None else {"accept_interface_change": accepts}
    if has_stages:
        raise UsageError(f"{option('stages')}: expected none with {option('rounds', '0')}, which trains no version")
    if given.get("promote") and given.get("base_version", "live") != "live":
        raise UsageError(
            f"{option('promote')}: expected none with {option('rounds', '0')}, which only measures the version"
        )
    return {"base_version": "live", **rest}, {}  # nothing goes live, so no consent is needed


def check_attempts(
    checker: RunChecker,
    given: Mapping[str, Any],
    total_epsilon: float | None,
    *,
    names_clients: bool,
    check_budget: Callable[[CheckedRun], None],
) -> tuple[dict[str, Any], list[str]]:
    """Check a schedule's runs as StartRun would now. Return the input to store, and what is known about the attempts.

    `names_clients` says whether the user has chosen who trains. If not, the `cohort` in `given` is only today's
    default, and is not stored, so that each attempt counts the devices anew.

    Raises:
        PermanentError: the runs would be refused, or a budget does not fit them.
    """
    stores = checker.stores
    wanted = parse_input(given)
    if wanted.force:
        raise UsageError("force: a schedule never ends a version's epsilon: expected none, or a single evaluation")
    stored = {name: value for name, value in given.items() if names_clients or name != "cohort"}
    # `first` is the input as the first attempt would get it, with today's base version. It is only checked.
    first = {**given}
    if not wanted.is_evaluation:
        live = find_live_version(stores.models, stores.devices, wanted.task)
        index = find_index(stores.data, wanted.task)
        first, _ = choose_base(stores.models, given, live, index, find_current_spec(stores.models, wanted.task))
    notes = check_default_masks(checker, first)
    checked = checker.check(first)
    _check_epsilon(checked, total_epsilon)
    check_budget(checked)
    return stored, [
        *notes,
        *notes_on_unused(Draft(wanted, "deployment")),
        *_describe_attempts(checked, checker.find_site),
    ]


def _check_epsilon(checked: CheckedRun, total: float | None) -> None:
    """Refuse private runs without an epsilon or without a total for it, and a total that would limit nothing."""
    run = checked.input
    epsilon = get_epsilon(checked.input)
    # `site_needs` has what a run gets because its sites require it. A schedule has to state that privacy itself.
    if checked.site_needs is not None and checked.site_needs.example_privacy is not None:
        raise UsageError(
            "these sites have privacy budgets: "
            f"give {option('example_epsilon')} for each attempt, and {option('total_epsilon')}"
        )
    if run.privacy is None and run.example_privacy is None:
        if total is not None:
            raise UsageError(
                f"{option('total_epsilon')} limits private runs: "
                f"add {option('epsilon')} or {option('example_epsilon')}, or leave it out"
            )
    elif not epsilon:
        raise UsageError(
            "a schedule adds up epsilons: "
            f"give {option('epsilon')} or {option('example_epsilon')} in place of a noise multiplier"
        )
    elif total is None or total < epsilon:
        raise UsageError(
            f"each attempt spends epsilon {epsilon:g}: expected a {option('total_epsilon')} of at least that"
        )


def _describe_attempts(checked: CheckedRun, find_site: places.FindSite) -> list[str]:
    """Return what is known now about the attempts' results."""
    run = checked.input
    spec = checked.spec
    # `carried` says what is taken over from the base version, if the task has changed since.
    notes = [*checked.notes, *checked.carried, *(checked.site_needs.sentences() if checked.site_needs else ())]
    if checked.site_needs is not None and checked.site_needs.noisy:
        notes.append("Each attempt measures the live version with noise, which takes from the sites' own budgets.")
    if run.is_evaluation:
        return notes
    if spec.learner is not None and run.base_version is None:
        notes.append(f"The learner {spec.learner.name} starts anew in each attempt, on all data.")
    # The *place* is where versions are compared: in the cloud, at the sites or on the devices. Privacy may allow none.
    if (place := places.choose_place(run, checked.index, spec, find_site)) is None:
        notes.append(f"Only you can replace the live version, because {places.explain_missing_place(run)}.")
    else:
        notes.append(f"Each version is compared with the live one {places.WORDS[place]}.")
    if spec.trainer is not None:
        notes.append("Only you can promote a version, because functions do not run a trainer's export.")
    return notes


def make_schedule(
    stores: RunCheckStores,
    terms: ScheduleTerms,
    given: dict[str, Any],
    rollout: StagePlan | None,
    *,
    is_central: bool = False,
) -> TaskSchedule:
    """Return the row of a new schedule with this checked input."""
    return TaskSchedule(
        task=given["task"],
        purpose="evaluate" if given.get("rounds") == 0 else "retrain",
        architecture="central" if is_central else "federated",
        input=given,
        every_seconds=terms.every_seconds,
        next_at=format_time(terms.first_at),
        monthly_dollars=terms.monthly_dollars,
        total_epsilon=terms.total_epsilon,
        rollout=rollout,
        # True if the input names no clients and the task has no imported data, so that its devices have to train.
        counts_devices=not is_central and falls_to_devices(stores, parse_input(given)),
        set_at=format_time(terms.set_at),
    )


def store_schedule(
    store: ScheduleStore,
    schedule: TaskSchedule,
    terms: ScheduleTerms,
    *,
    keeps_stages: bool = False,
    seen: SeenSchedule | None = None,
) -> ScheduleEntry:
    """Store a schedule in place of any earlier one with the same task and name, and return it as users see it.

    An operator's pause stays, and so does the time of day unless another was given. A pause after a halt, a rollback or
    a restore ends. With `keeps_stages`, the earlier plan for roll-outs stays, too.

    Raises:
        ChangedMeanwhile: the earlier schedule is no longer as it was `seen`.
    """

    def replace(stored: TaskSchedule | None) -> TaskSchedule:
        check_schedule(seen, stored)
        if stored is None:
            return schedule
        # These are not settings, but work in progress: the current attempt, the one whose version is being released,
        # and the last halt or rollback that has paused the schedule.
        kept = ["current", "release", "paused_by_rollout"]
        if stored.is_paused_by_operator and not stored.is_removed:
            kept += ["is_paused", "is_paused_by_operator", "paused_at"]
        if keeps_stages:
            kept.append("rollout")
        fields = {name: getattr(stored, name) for name in kept}
        return schedule.model_copy(update={**fields, "next_at": _choose_next_time(stored, terms)})

    stored = store.change(schedule.task, schedule.name, apply_once(replace))
    # Sleeping devices learn when the next attempt needs them, and the operator's list of things to look at is updated.
    store.keep_appointment(stored, terms.set_at)
    update_attention(store, MonitoringStore(store.rows), stored)
    return store.summarise(stored, terms.set_at)


def _choose_next_time(stored: TaskSchedule, terms: ScheduleTerms) -> str:
    """Return when a schedule that replaces the `stored` one is first due."""
    if terms.is_time_given:
        return format_time(terms.first_at)
    if stored.every_seconds == terms.every_seconds:
        return stored.next_at
    # This is the latest moment within one new interval that has the earlier time of day. For an interval below a day,
    # it is a whole number of intervals away from that time.
    step = min(timedelta(seconds=terms.every_seconds), timedelta(days=1))
    return format_time(terms.first_at - (terms.first_at - datetime.fromisoformat(stored.next_at)) % step)
