"""What has been read about one task, and what the caller may see and do. `reading.py` fills these, and the rules in
`needs.py`, `steps.py` and `concluding.py` use nothing else.
"""

from dataclasses import dataclass, field

from edgetrain.contracts.devices import RolloutDocument
from edgetrain.contracts.drift import Attention
from edgetrain.contracts.schedules import ScheduleEntry
from edgetrain.contracts.verdicts import Comparison
from edgetrain.server.api.models.messages import VersionSummary
from edgetrain.server.api.runs.messages import RunEntry
from edgetrain.server.api.task_state.messages import Gap, Need, RejectedVersion, TaskClients, TaskFleet, Work


@dataclass(frozen=True, kw_only=True)
class Rights:
    """A caller's rights, named after the scopes (docs/security.md#roles). Every caller sees runs and versions."""

    #: Start runs, and see trainings, clients and the causes of failures.
    runs: bool
    #: Promote and roll out.
    release: bool
    #: See and manage devices, and see drift and schedules.
    fleet: bool


@dataclass(frozen=True, kw_only=True)
class Abilities:
    """What a deployment can do with a version."""

    can_roll_out: bool
    has_endpoints: bool


@dataclass(frozen=True, kw_only=True)
class VersionFacts:
    """The versions that matter. `comparison` has the newest one beside the one that it would replace."""

    newest: VersionSummary | None = None
    live: VersionSummary | None = None
    offered: VersionSummary | None = None
    comparison: Comparison | None = None


@dataclass(frozen=True, kw_only=True)
class RunFacts:
    """A task's newest run, the newest one that trains, and those in progress."""

    newest: RunEntry | None = None
    latest_training: RunEntry | None = None
    running: tuple[Work, ...] = ()


@dataclass(frozen=True, kw_only=True)
class FleetFacts:
    """A task's devices. The first two numbers are those that ask for work, and those of them that may train."""

    training: int
    may_train: int
    shown: TaskFleet
    #: One for each troubled device, or in a large fleet for each kind of trouble.
    needs: tuple[Need, ...] = ()


@dataclass(frozen=True, kw_only=True)
class Facts:
    """One task. What the caller may not see, or what could not be read, is None or empty."""

    task: str
    title: str | None = None
    versions: VersionFacts = field(default_factory=VersionFacts)
    rollout: RolloutDocument | None = None
    #: If the last roll-out was a rollback: the version that it took from the devices.
    rolled_back: int | None = None
    runs: RunFacts = field(default_factory=RunFacts)
    #: Central trainings and promotions in progress.
    other_work: tuple[Work, ...] = ()
    clients: TaskClients | None = None
    fleet: FleetFacts | None = None
    attention: tuple[Attention, ...] = ()
    schedules: tuple[ScheduleEntry, ...] = ()
    gaps: tuple[Gap, ...] = ()

    @property
    def rejected(self) -> RejectedVersion | None:
        """Return the version that a halt or a rollback has taken from the devices."""
        if self.rollout is not None and self.rollout.state == "HALTED":
            return RejectedVersion(version=self.rollout.version, how="halted")
        return None if self.rolled_back is None else RejectedVersion(version=self.rolled_back, how="rolled_back")

    @property
    def has_devices(self) -> bool:
        """Return whether the caller knows of any device of the task."""
        return self.fleet is not None and self.fleet.shown.total > 0


def is_advancing(rollout: RolloutDocument) -> bool:
    """Return whether a roll-out has stages that are still running."""
    return rollout.state == "ROLLING" and rollout.stages is not None and not rollout.stages.is_complete


def reaches_none(rollout: RolloutDocument) -> bool:
    """Return whether a roll-out to a part of the devices has selected none of them."""
    return rollout.state == "ROLLING" and rollout.percent < 100 and rollout.chosen == 0


def find_offered_version(rollout: RolloutDocument) -> int | None:
    """Return the newest version that a roll-out gives to any device."""
    if rollout.state == "HALTED" or reaches_none(rollout):
        return rollout.previous_version
    return rollout.version
