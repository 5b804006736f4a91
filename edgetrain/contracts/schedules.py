"""The rows of schedules, which retrain or measure a task unattended.

Each due time of a `TaskSchedule` is an `Attempt`, which passes through the `Phase`s until it has an `Outcome`. The
function RunSchedules advances it once a minute, and keeps all its state in these rows. An attempt reserves dollars and
epsilon from the schedule's budgets when it starts (docs/adr/0086-one-tick-one-signal.md#schedules).

A *roll-out* gives a version to devices, possibly in *stages* of growing size, and has a `sequence` number. It *halts*
if the version fails. A *restore* of the state table from a backup pauses all schedules, because it forgets erasures
and spent privacy.
"""

from datetime import UTC, datetime
from typing import Any, Literal, Self

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts.assessment import TestedBy
from edgetrain.contracts.base import Contract, Document, Identifier, optional
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.versions import ServedPointer
from edgetrain.contracts.waiting import WaitReason

#: A task has at most one schedule of each name.
ScheduleName = Literal["retrain", "evaluate"]
#: The name of an attempt's schedule. `deployed` is only in stored attempts, which no budget has limited.
RecordedName = Literal[ScheduleName, "deployed"]
#: An attempt trains a version, compares it with the live one, makes it live, and gives it to devices.
Phase = Literal["training", "comparing", "promoting", "rolling_out", "ended"]
#: - `promoted`: the new version went live. `in_stages`: its roll-out has yet to pass all stages.
#: - `withdrawn`: that roll-out has halted, or was rolled back.
#: - `worse`: the new version lost the comparison. `needs_person`: an operator has to decide or to act.
#: - `measured`: a schedule that only evaluates has measured the live version.
#: - `nothing_new`: there was too little new to train on. `budget_spent`: the dollars or the epsilon do not suffice.
#: - `skipped`: something else was in the way, such as an earlier attempt or a person's promotion.
Outcome = Literal[
    "promoted",
    "worse",
    "needs_person",
    "measured",
    "nothing_new",
    "budget_spent",
    "skipped",
    "failed",
    "in_stages",
    "withdrawn",
]


def format_time(moment: datetime) -> str:
    """Format a time as these rows have it, so that the texts sort by time."""
    return moment.astimezone(UTC).isoformat(timespec="milliseconds")


class Attempt(Contract):
    """The state table's row of one due time of a schedule.

    `id` follows from the task and that time, and is also the id of its run.
    """

    id: Identifier
    task: Identifier
    schedule: RecordedName = "retrain"
    architecture: Literal["federated", "central"]
    due_at: str
    phase: Phase
    input: dict[str, Any] = Field(description="What it has started, with the base version as a number.")
    #: The version that was live when the attempt was planned; `version` is the one that it has trained.
    live_version: int | None = None
    version: int | None = None
    data_state: str | None = Field(default=None, description="Equal for the same data; null if that is unknown.")
    place: TestedBy | None = Field(default=None, description="Where a run's version is compared with the live one.")
    #: The ids of the runs that have measured versions for its comparison.
    evaluations: tuple[Identifier, ...] = ()
    rollout: int | None = Field(default=None, description="The `sequence` of the roll-out that it has started.")
    dollars: float = Field(default=0, description="Reserved until it ends, and then spent.")
    round_dollars: float | None = Field(default=None, description="Of one round; the next attempt plans with it.")
    epsilon: float = Field(default=0, description="Reserved until it ends, and then spent.")
    outcome: Outcome | None = None
    why: str = ""
    ended_at: str | None = None
    promoted_at: str | None = optional("When the schedule itself made its version live.")

    def has_written(self, pointer: ServedPointer | None) -> bool:
        """Return whether a pointer to the live version is that of this attempt's own promotion."""
        return pointer is not None and (pointer.version, pointer.promoted_at) == (self.version, self.promoted_at)

    def replace(self, **fields: Any) -> Self:
        """Return a copy with other values in these fields."""
        return self.model_copy(update=fields)

    def explain(self, why: str) -> Self:
        """Return a copy whose explanation begins with `why`."""
        if not why:
            return self
        earlier = self.why[:1].upper() + self.why[1:]
        return self.replace(why=". ".join(filter(None, [why.removesuffix("."), earlier])))

    def end(self, outcome: Outcome, why: str = "") -> Self:
        """Return the attempt as it has ended. After a failure, the same data count as new."""
        data_state = None if outcome == "failed" else self.data_state
        return self.replace(phase="ended", outcome=outcome, data_state=data_state).explain(why)


class TaskSchedule(Contract):
    """The state table's row of a schedule. A task has at most one for each purpose."""

    task: Identifier
    purpose: ScheduleName
    architecture: Literal["federated", "central"]
    input: dict[str, Any] = Field(description="The given fields of a run's or a central training's input.")
    every_seconds: int = Field(ge=limits.TICK_SECONDS)
    #: The next due time.
    next_at: str
    monthly_dollars: float = Field(gt=0, description="For a calendar month (UTC).")
    total_epsilon: float | None = Field(default=None, gt=0, description="For all attempts of the task, ever.")
    #: The stages in which devices get a new version, if the schedule rolls it out.
    rollout: StagePlan | None = None
    counts_devices: bool = Field(
        default=False,
        exclude_if=lambda counts: not counts,
        description=(
            "True if its task had no imported data, so that each attempt asks the devices that the task has by then."
        ),
    )
    #: When the schedule was created or last set.
    set_at: str
    asked_at: str | None = Field(default=None, description="A further due time, from `--now`.")
    is_removed: bool = Field(default=False, description="It is deleted once its current attempt is charged.")
    is_paused: bool = Field(
        default=False,
        description=(
            "Until it is resumed or run. Setting it also ends a pause after a restore, a halt or a rollback, "
            "but not that of an operator."
        ),
    )
    is_paused_by_operator: bool = Field(
        default=False, exclude_if=lambda is_set: not is_set, description="Such a pause needs no attention."
    )
    paused_at: str | None = optional()
    pause_reason: str | None = optional("The halt or the rollback, in words. A restore sets none.")
    paused_by_rollout: int | None = optional("The `sequence` of the last halt or rollback that has paused it.")
    problem: Attempt | None = Field(default=None, description="The ended attempt that still needs attention.")
    problem_since: str | None = optional("Since when attempts have had the outcome of `problem`.")
    release: Attempt | None = optional("The ended attempt whose version is in stages, live, or being withdrawn.")
    #: The attempt in progress. It is in this row, so that one conditional write claims a due time.
    current: Attempt | None = None

    @property
    def name(self) -> ScheduleName:
        """Return the name that distinguishes the schedule from the task's others."""
        return self.purpose

    @property
    def next_architecture(self) -> Literal["federated", "central"]:
        """Return which architecture's function takes the schedule's next step.

        Only the function of federated runs starts roll-outs and promotions, also for a central training.
        """
        # RunSchedules is deployed twice, with federated runs and with central trainings, so that either can be left
        # out.
        if self.current is None:
            return self.architecture
        if self.current.phase == "promoting" or (self.current.phase == "rolling_out" and self.rollout):
            return "federated"
        return self.current.architecture

    @property
    def is_restored(self) -> bool:
        """Return whether a restore has paused it, so that it takes no step at all."""
        return self.is_paused and self.pause_reason is None and not self.is_paused_by_operator

    def explain_pause(self) -> str:
        """Return why it is paused and how to resume it, worded to follow "It is"."""
        # This option makes the command select the schedule that only evaluates.
        choice = " --rounds 0" if self.purpose == "evaluate" else ""
        if self.is_paused_by_operator:
            return f"paused by an operator. To resume it, run `edgetrain schedule {self.task}{choice} --resume`."
        resume = f"set it again, or run `edgetrain schedule {self.task}{choice} --now`"
        if self.pause_reason is None:
            return f"paused after a restore: follow docs/runbook.md#after-a-restore, and then {resume}."
        return f"paused, because {self.pause_reason} To resume the schedule when the cause is gone, {resume}."

    @property
    def has_devices(self) -> bool:
        """Return whether its runs need devices."""
        # `cohort.device` is the number of devices in each of the run's rounds.
        is_given = bool((self.input.get("cohort") or {}).get("device")) and not self.input.get("sites")
        return is_given or self.counts_devices


class ScheduleEntry(Document):
    """A schedule with what it has spent, and its latest attempts, newest first."""

    schedule: TaskSchedule
    #: Spent in this calendar month. `epsilon` is the total of all attempts.
    month_dollars: float
    epsilon: float
    attempts: tuple[Attempt, ...]
    waiting: WaitReason | None = optional("What holds it up, other than the time until its next attempt.")


class SchedulesDocument(Document):
    """`edgetrain schedule --json`."""

    schedules: tuple[ScheduleEntry, ...]


class Appointment(Contract):
    """The state table's row of a time in which a task's devices should be awake, in seconds since 1970."""

    task: Identifier
    begins_at: float
    ends_at: float
