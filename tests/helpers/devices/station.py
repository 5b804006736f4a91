"""A device that trains without an import."""

from dataclasses import dataclass, field
from typing import Any

import pytest

from edgetrain.clients.device.conditions import Condition
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.device.joining import Participant
from edgetrain.clients.device.machine import Machine
from edgetrain.clients.device.running import Pauses
from edgetrain.clients.device.training import Contribution
from tests.helpers.devices.machines import Client


class Enough(Exception):
    """Ends the loop once the test is complete."""


@dataclass
class Station:
    """A device that takes part, until it has slept `most` times."""

    client: Client
    most: int = 4
    machine: Machine = field(default_factory=lambda: Machine(load=lambda: (0.0,)))
    only_when: tuple[Condition, ...] = ()
    contributions: list[Contribution] = field(default_factory=list)
    messages: list[str] = field(default_factory=list)
    slept: list[float] = field(default_factory=list)

    def start(self, **more: Any) -> Participant:
        return Participant(
            api=self.client.api,
            data=DataFolder(self.client.folder / "data", self.messages.append),
            trainer=self.client.start(**more),
            machine=self.machine,
            only_when=self.only_when,
            tell=self.contributions.append,
            say=self.messages.append,
            pauses=Pauses(1, chance=lambda _least, most: most),
            sleep=self._sleep,
        )

    def run(self) -> None:
        with pytest.raises(Enough):
            self.start().run()

    def _sleep(self, seconds: float) -> None:
        self.slept.append(seconds)
        if len(self.slept) == self.most:
            raise Enough
