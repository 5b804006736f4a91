"""What the manual says of a task after each action of an operator. Nothing here imports Edgetrain."""

import random
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

DEVICES = ("north", "south", "west", "east")
ENTRANCES = ("page", "command", "python")
MAX_VERSIONS = 4
#: With three devices and with four, the share is a whole number of them, or all but exactly.
PARTS = {4: (25, 50, 75), 3: (33, 67)}


class Step(NamedTuple):
    action: str
    arguments: tuple[int | str, ...] = ()


@dataclass
class Model:
    newest: int = 0
    live: int | None = None
    #: The version for `percent` of the devices, and that for the others.
    offered: int | None = None
    percent: int = 100
    previous: int | None = None
    rolled_back: int | None = None
    schedule: Literal["active", "paused"] | None = None
    devices: list[str] = field(default_factory=lambda: list(DEVICES))
    suspended: set[str] = field(default_factory=set)

    @property
    def trainers(self) -> int:
        return len(self.devices) - len(self.suspended)

    def count_versions(self) -> dict[int | None, int]:
        """Return how many devices run each version."""
        chosen = round(len(self.devices) * self.percent / 100)
        return dict(Counter([self.offered] * chosen + [self.previous] * (len(self.devices) - chosen)))

    def list_steps(self) -> Iterator[Step]:
        """Yield the steps that are possible now."""
        if self.trainers >= 2 and self.newest < MAX_VERSIONS:
            yield Step("train", (self.trainers,))
        for version in range(1, self.newest + 1):
            if version != self.live:
                yield Step("promote", (version,))
            if (version, 100) != (self.offered, self.percent):
                yield Step("roll_out", (version, 100))
            if self._find_fallback(version) is not None:
                yield from (Step("roll_out_to_some", (version, percent)) for percent in PARTS[len(self.devices)])
        if self.previous is not None:
            yield Step("roll_back")
        if self.schedule is None and self.newest and not self.suspended:
            yield Step("schedule")
        if self.schedule is not None:
            yield Step("pause" if self.schedule == "active" else "resume")
        for name in self.devices:
            yield Step("restore" if name in self.suspended else "suspend", (name,))
        yield Step("suspend_fleet" if self.trainers else "restore_fleet")
        # During a partial roll-out, the model would not know the version of the device that leaves.
        if len(self.devices) == len(DEVICES) and self.percent == 100:
            yield from (Step("revoke", (name,)) for name in self.devices)

    def apply(self, step: Step) -> None:
        match step:
            case ("train", _):
                self.newest += 1
            case ("promote", (version,)):
                self.live = version
            case ("roll_out" | "roll_out_to_some", (version, percent)):
                self.previous = self._find_fallback(version)
                self.rolled_back = None
                self.offered, self.percent = version, percent
            case ("roll_back", _):
                self.rolled_back = self.offered
                self.offered, self.percent, self.previous = self.previous, 100, None
                self.schedule = self.schedule and "paused"
            case ("schedule" | "resume", _):
                self.schedule = "active"
            case ("pause", _):
                self.schedule = "paused"
            case ("suspend", (name,)):
                self.suspended.add(name)
            case ("restore", (name,)):
                self.suspended.remove(name)
            case ("suspend_fleet", _):
                self.suspended = set(self.devices)
            case ("restore_fleet", _):
                self.suspended = set()
            case ("revoke", (name,)):
                self.devices.remove(name)
                self.suspended.discard(name)
            case _:
                raise ValueError(step)

    def _find_fallback(self, version: int) -> int | None:
        """Return the version of the devices that a roll-out of `version` does not reach."""
        is_settled = self.percent == 100 and version != self.offered
        fallback = self.offered if is_settled else self.previous
        return None if fallback == version else fallback


def plan_steps(seed: int, count: int) -> list[tuple[Step, str]]:
    """Return a sequence of steps, each with the entrance by which it is taken. Rare actions come first."""
    draw = random.Random(seed)
    model, taken, steps = Model(), Counter[str](), []
    for _ in range(count):
        possible = list(model.list_steps())
        actions = sorted({step.action for step in possible})
        (action,) = draw.choices(actions, [20 ** -taken[action] for action in actions])
        step = draw.choice([step for step in possible if step.action == action])
        model.apply(step)
        taken[action] += 1
        steps.append((step, draw.choice(ENTRANCES)))
    return steps
