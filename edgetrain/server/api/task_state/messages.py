"""A task's state: the answer of `GET /state`, of `edgetrain tasks state --json` and of `Deployment.state`.

The docstrings and descriptions are published in the OpenAPI document and in the JSON Schema. Programs decide by codes
and fields. Sentences are for people, and name neither a button nor a command, because every entrance shows them.
"""

from typing import Literal

from pydantic import Field

from edgetrain.contracts import Identifier
from edgetrain.contracts.base import Document, optional
from edgetrain.contracts.devices import RolloutDocument
from edgetrain.contracts.drift import Monitoring
from edgetrain.contracts.fleet_summary import VersionDevices
from edgetrain.contracts.schedules import ScheduleEntry
from edgetrain.server.api.models.messages import VersionSummary
from edgetrain.server.api.runs.messages import RunEntry, Waiting

Condition = Literal[
    "needs_attention",
    "running",
    "unknown",
    "live",
    "rolled_out",
    "not_promoted",
    "ready_to_train",
    "suspended",
    "no_clients",
    "no_model",
]
#: `absent`: a round has waited for it in vain. `only_trains`: it reports on no model.
FleetHealth = Literal["healthy", "waiting", "absent", "silent", "unhealthy", "only_trains"]
NeedCode = Literal[
    "drift",
    "evaluation",
    "unhealthy_devices",
    "schedule_paused",
    "schedule_problem",
    "schedule_waits",
    "rollout_halted",
    "rollout_waits",
    "rollout_partial",
    "still_served",
    "run_failed",
    "poor_version",
    "device_unhealthy",
    "device_absent",
    "device_silent",
]
StepCode = Literal[
    "solve_problem",
    "follow_run",
    "follow_training",
    "follow_promotion",
    "follow_attempt",
    "follow_rollout",
    "unknown",
    "compare",
    "promote",
    "roll_out",
    "extend_rollout",
    "restore_devices",
    "add_devices",
    "train",
    "train_again",
    "resume_schedule",
    "set_schedule",
    "try_model",
    "show_devices",
    "show_version",
    "show_runs",
]
Source = Literal[
    "versions",
    "rollouts",
    "runs",
    "trainings",
    "promotions",
    "clients",
    "sites",
    "devices",
    "attention",
    "schedules",
    "monitoring",
]


class OfferedVersion(VersionSummary):
    """The newest version that devices are told to run."""

    percent: int = Field(description="Share of the devices that get it. The others get the roll-out's previous one.")


class RejectedVersion(Document):
    """The version that the last roll-out has taken from the devices."""

    version: int
    how: Literal["rolled_back", "halted"]


class TaskClients(Document):
    """Who can train a task now."""

    imported: int = Field(description="Number of clients in its imported data.")
    devices: int = Field(description="Number of its devices that may train; estimated in a large fleet.")
    sites: tuple[Identifier, ...] = Field(description="Those that have joined for it, and are not suspended.")
    are_devices_suspended: bool = Field(description="True if devices offer to train it, and all are suspended.")

    @property
    def can_train(self) -> bool:
        """Return whether a run would find any client."""
        return bool(self.imported or self.devices or self.sites)


class HealthCount(Document):
    """The devices that have one version and one health."""

    version: int | None
    health: FleetHealth
    devices: int


class TaskFleet(Document):
    """A task's devices: those that have recently reported on it or asked for its work, and are not revoked."""

    total: int
    suspended: int = Field(description="By an operator, or after refused updates.")
    is_exact: bool = Field(description="False if the numbers are estimated from a sample of a large fleet.")
    versions: tuple[VersionDevices, ...] = Field(description="What they report running, the newest version first.")
    health: tuple[HealthCount, ...] = Field(description="Empty in a large fleet, whose troubles `needs` counts.")
    examples: int = Field(description="The labelled examples of the devices that may train.")
    counted_at: str | None = Field(description="When a large fleet was counted. A small one is counted each time.")


class Subject(Document):
    """What a need or a step is about."""

    kind: Literal["task", "run", "training", "version", "rollout", "schedule", "devices", "device"]
    name: str = Field(description="For people.", examples=["Device north"])
    id: str | None = Field(default=None, description="The id of a run, a training or a device, or a schedule's name.")
    version: int | None = None


class Work(Document):
    """A run, a central training, a promotion, or a schedule's attempt between those, in progress."""

    kind: Literal["run", "training", "promotion", "attempt"]
    id: Identifier
    name: str = Field(description="For people.", examples=["Run 7"])
    started_at: str = Field(description="UTC, ISO 8601.")
    sentence: str = Field(description="How far it is, and what it waits for.")
    waiting: Waiting | None = Field(default=None, description="Set while a round waits for devices or sites.")
    version: int | None = Field(default=None, description="That of a promotion or an attempt.")
    run: RunEntry | None = None


class Need(Document):
    """Something that stays as it is until a person acts."""

    code: NeedCode
    subject: Subject
    sentence: str
    is_urgent: bool = Field(default=False, description="True if it comes before all other work on the task.")
    since: str | None = Field(default=None, description="UTC, ISO 8601, if that is known.")


class NextStep(Document):
    """The one thing to do next, among those that the caller may do."""

    code: StepCode
    title: str = Field(description="The situation, in a few words.")
    sentence: str = Field(description="Why this is the step.")
    subject: Subject
    beside: int | None = Field(default=None, description="For `compare`: the other version.")


class Gap(Document):
    """A source that could not be read. Its fields are then null or empty, which does not mean that there is nothing."""

    source: Source
    sentence: str


class TaskState(Document):
    """What a task has in use, what is running, what needs a person, and the next step."""

    task: Identifier
    title: str | None = Field(description="For administrators, if it has a training program.")
    condition: Condition = Field(description="The first of these that applies. `unknown`: see `gaps`.")
    newest: VersionSummary | None
    live: VersionSummary | None = Field(description="The version that answers requests to the API.")
    rollout: RolloutDocument | None
    offered: OfferedVersion | None = Field(description="After a halt or a rollback, this is the previous version.")
    rejected: RejectedVersion | None
    clients: TaskClients | None = Field(description="For administrators, if it has a training program.")
    devices: TaskFleet | None = Field(description="For operators.")
    running: tuple[Work, ...] = Field(description="Only runs, unless the caller may see the others.")
    latest_run: RunEntry | None = Field(description="Among its recent runs the newest that trains, or else the newest.")
    schedules: tuple[ScheduleEntry, ...] = Field(description="For operators.")
    needs: tuple[Need, ...] = Field(description="The urgent ones first.")
    next_step: NextStep
    step_without_comparison: NextStep | None = Field(
        description="If the next step is `compare`: what follows if the two versions cannot be measured."
    )
    gaps: tuple[Gap, ...]


class NumberedRun(Document):
    """What the name of a run consists of."""

    run_id: Identifier
    number: int
    caused_by: Identifier | None
    started_at: str


class TaskStates(Document):
    """The state of all tasks by name, or of one (`tasks state --json`). An unknown task is left out."""

    tasks: tuple[TaskState, ...]
    can_roll_out: bool = Field(description="False if the deployment does not let this entrance sign roll-outs.")
    has_endpoints: bool = Field(description="False in a deployment without endpoints, where nothing can be promoted.")
    gaps: tuple[Gap, ...] = Field(description="Those of all tasks, each once.")
    runs: tuple[NumberedRun, ...] | None = optional("With `view` or `version`: those that have published the versions.")
    monitoring: Monitoring | None = optional("With `version`, for operators.")
