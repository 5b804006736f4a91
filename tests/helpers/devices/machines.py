"""A device in a folder, and its deployment: one that detects objects, and one that trains."""

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np

from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.choice import Choice
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.device.device import Device
from edgetrain.clients.device.enrolling import join
from edgetrain.clients.device.health import HealthMonitor
from edgetrain.clients.device.identity import read_identity
from edgetrain.clients.device.keeping import Keeper
from edgetrain.clients.device.models import Models
from edgetrain.clients.device.queue import Queue
from edgetrain.clients.device.terms import Terms, terms_of_options
from edgetrain.clients.device.training import Trainer
from edgetrain.clients.device.watching import Watcher
from tests.helpers.fakes.devices import API, Deployment, load
from tests.helpers.fakes.programs import ToyProgram
from tests.helpers.fakes.rounds import OpenDeployment

X = np.random.default_rng(3).standard_normal((9, 3)).astype(np.float32)
Y = (X.sum(1) > 0).astype(np.int32)


@dataclass
class Machine:
    """An enrolled device. `start` simulates the start of its program."""

    folder: Path
    cloud: Deployment
    messages: list[str] = field(default_factory=list)

    def start(
        self,
        *,
        clock: Callable[[], float] | None = None,
        send: str | None = "all",
        keeper: Keeper | None = None,
        watcher: Watcher | None = None,
    ) -> Device:
        identity, key = read_identity(self.folder)
        now = clock or (lambda: self.cloud.now)
        return Device(
            task="objects",
            api=DeviceApi(identity, key, self.cloud, clock=now),
            models=Models(self.folder / "objects", "objects", identity.publisher, load),
            queue=Queue(self.folder / "queue"),
            health=HealthMonitor(self.folder / "objects"),
            watcher=watcher or Watcher(self.folder / "objects", self.messages.append, clock=now),
            choice=Choice.parse(send),
            say=self.messages.append,
            clock=now,
            keeper=keeper,
        )


@dataclass
class Client:
    """A device with nine examples in two files, and a clock that advances when it sleeps."""

    folder: Path
    cloud: OpenDeployment = field(default_factory=OpenDeployment)
    program: ToyProgram = field(default_factory=ToyProgram)
    now: float = 0.0

    def __post_init__(self) -> None:
        join(self.folder / "device", API, self.cloud.code(), self.cloud)
        identity, key = read_identity(self.folder / "device")
        self.api = DeviceApi(identity, key, self.cloud, clock=lambda: self.cloud.now)
        self.put(a=(X[:5], Y[:5]), b=(X[5:], Y[5:]))
        self.loaded: list[bytes] = []
        self.said: list[str] = []

    def put(self, **files: tuple[Any, Any]) -> None:
        (self.folder / "data").mkdir(exist_ok=True)
        for name, (x, y) in files.items():
            np.savez(self.folder / "data" / f"{name}.npz", x=x, y=y)

    def start(self, terms: Terms | None = None, **options: Any) -> Trainer:
        """Start with a policy's `terms`, or with the command's `options`."""
        terms = terms or terms_of_options("toy", **options)
        folder = self.folder / "device"
        data = DataFolder(self.folder / "data", self.said.append, terms.rules.read)
        return Trainer(self.api, data, terms, self._load, folder=folder, clock=lambda: self.now, sleep=self._sleep)

    @property
    def own(self) -> Path:
        """The folder of the task."""
        return self.folder / "device" / "training" / "toy"

    def _load(self, body: bytes, spec: Any, *_: Any) -> Any:
        self.loaded.append(body)
        self.program.spec = spec
        return self.program

    def _sleep(self, seconds: float) -> None:
        self.now += seconds
