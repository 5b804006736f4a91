"""The parts from which the sentences of changes are built. Each has words for a fact that is not known, too."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from edgetrain.common.text.figures import counted
from edgetrain.server.state.change_facts import Facts
from edgetrain.server.state.run_numbers import RunPlace

UNITS: Final = {"day": 86_400, "hour": 3_600, "minute": 60, "second": 1}


@dataclass(frozen=True)
class Deed:
    """What a change does, in parts that can be worded as a success or as an attempt.

    Attributes:
        verb: Its verb, such as "suspend".
        past: The past tense of that.
        what: The rest of the clause, such as "the fleet barn".
        outcome: What follows only after a success, with its own punctuation, such as ", and cancelled its code".
        remarks: Further sentences after a success. Empty ones are left out.
    """

    verb: str
    past: str
    what: str
    outcome: str = ""
    remarks: tuple[str, ...] = ()


@dataclass(frozen=True)
class Known:
    """A change's facts, with the `place` of its run and the present name of its device, if these exist."""

    facts: Facts
    place: RunPlace | None = None
    device_name: str | None = None

    @property
    def task(self) -> str | None:
        """The task that the change names, or else that of its run."""
        return self.facts.task or (None if self.place is None else self.place.task)

    @property
    def of_task(self) -> str:
        """Such as " of digits"."""
        return "" if self.task is None else f" of {self.task}"

    @property
    def run(self) -> str:
        """Such as "run 3". A run without a number is named by its id."""
        if self.place is not None:
            return f"{'run' if self.place.caused_by is None else 'a comparison for run'} {self.place.number}"
        return name("run", self.facts.run_id or self.facts.run)

    @property
    def version(self) -> str:
        """Such as "version 2 of digits"."""
        return name_version(self.facts.version) + self.of_task

    @property
    def device(self) -> str:
        """Such as "the device porch", by the name that it had then, if that was recorded."""
        return name("device", self.facts.name or self.device_name or self.facts.device)

    @property
    def site(self) -> str:
        """Such as "the site north"."""
        return name("site", self.facts.site)

    @property
    def schedule(self) -> str:
        """Such as "the schedule of digits". Routes that pause and resume call a schedule's name `name`."""
        is_measuring = "evaluate" in (self.facts.schedule, self.facts.name)
        return f"the {'measuring ' if is_measuring else ''}schedule{self.of_task}"


def name(noun: str, given: str | None) -> str:
    """Return "the fleet barn", or "a fleet"."""
    return f"a {noun}" if given is None else f"the {noun} {given}"


def name_version(version: int | str | None) -> str:
    """Return "version 2", "the live version", or "a version"."""
    if version is None:
        return "a version"
    return "the live version" if version == "live" else f"version {version}"


def join(parts: Sequence[object]) -> str:
    """Return "a", "a and b", or "a, b and c"."""
    *first, last = map(str, parts)
    return f"{', '.join(first)} and {last}" if first else last


def count_devices(devices: int | None) -> str:
    """Return " (3 devices)", or nothing if the number is not known."""
    return "" if devices is None else f" ({counted(devices, 'device')})"


def spell_duration(seconds: float) -> str:
    """Return "7 days", in the largest unit that divides the time."""
    whole = round(seconds)
    return next(counted(whole // size, unit) for unit, size in UNITS.items() if whole % size == 0)


def spell_interval(seconds: float) -> str:
    """Return "every 7 days", or "every day"."""
    whole = round(seconds)
    return "every " + next((unit for unit, size in UNITS.items() if whole == size), spell_duration(whole))


def spell_stages(percents: Sequence[int], wait: float | None) -> str:
    """Return "stages of 10, 50 and 100 % (at least 1 day each)"."""
    shares = f" of {join(percents)} %" if percents else ""
    return f"stages{shares}" + ("" if wait is None else f" (at least {spell_duration(wait)} each)")


def spell_cause(facts: Facts) -> str:
    """Return the words for a change that a schedule has made, or nothing."""
    return ", by its schedule" if facts.cause == "schedule" else ""
