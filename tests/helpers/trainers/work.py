"""A round's work for a trainer that reads its own data."""

import hashlib
from dataclasses import dataclass
from typing import Any

from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.device.terms import terms_of_options
from edgetrain.clients.device.training import Trainer
from edgetrain.contracts import program_hash
from edgetrain.federated import weights
from edgetrain.models.runtime.trainers.program import load_program
from tests.helpers.devices.machines import Client
from tests.helpers.fakes.reading import built_reader, numbers_in
from tests.helpers.owners import WithPolicy

SCALED = """name, unscaled = "toy", train
train = lambda weights, data, batches: {"mean": unscaled(weights, data, batches)["mean"] / 100}
"""

LOOSE = 'order = "trainer"\nmin_steps = 1\n'


@dataclass
class Work:
    """A trainer whose update is a hundredth of the mean of the numbers that it trains on, and a folder with 0 to 59."""

    client: Client
    more: str = ""

    def __post_init__(self) -> None:
        self.built = built_reader(self.client.folder, SCALED + self.more)
        self.code = self.built.spec.trainer.code
        self.client._load = load_program
        self.files = [self.built.files[name] for name in ("trainer.tar.gz", "task.json", "weights.safetensors")]
        self.program = program_hash(*(hashlib.sha256(body).hexdigest() for body in self.files[:2]))
        self.data = numbers_in(self.client.folder / "data", range(60))

    def terms(self, **changes: Any) -> dict[str, Any]:
        files = dict(zip(("program", "spec", "weights"), map(self.client.cloud.file, self.files), strict=True))
        return files | {"trainer": self.code, "settings": self.built.spec.client} | changes

    def owner(self, kind: type[WithPolicy], rules: str = "", *, allows: bool = True) -> Any:
        """Return a device or a site with these further lines in its policy."""
        trainers = f'trainers = ["{self.code}"]\n' if allows else ""
        text = f'[tasks.toy]\ndata = "data"\nprograms = ["{self.program}"]\nmin_examples = 30\n{trainers}{rules}'
        owner = kind(self.client, place=".")
        file = self.client.folder / "site.toml"
        owner.file = lambda beginning="": (file.write_text(beginning + text), file)[1]
        return owner

    def device(self) -> Trainer:
        data = DataFolder(self.data, self.client.said.append, may_be_own=True)
        terms = terms_of_options("toy", codes=(self.code,))
        return Trainer(self.client.api, data, terms, load_program, folder=self.client.folder / "device")

    def sent(self) -> tuple[int, float]:
        """Return the examples that the last update counts for, and its value times 100."""
        cloud = self.client.cloud
        return cloud.offers[-1].num_examples, round(100 * weights.decode(cloud.counted[-1])["mean"].item(), 3)


def told(owner: WithPolicy) -> str:
    return owner.shown + " ".join(note for entry in owner.log().entries for note in entry.notes)
