"""The axes of the matrix, from the product's registries, and all their combinations."""

from dataclasses import astuple, dataclass
from itertools import product
from typing import get_args

from edgetrain.contracts.learners import Regression, Trees
from edgetrain.contracts.rounds import ClientKind
from edgetrain.datasets.logs.task_files import DESCRIPTIONS
from edgetrain.datasets.option_fields import Learned
from edgetrain.inputs.registry import KINDS
from edgetrain.tasks.pretrained.table import list_networks
from edgetrain.tasks.registry import get_task

#: These are no values of `--model`: the generated network for tables, and the two ways to write a task.
NETWORK = "network"
KERAS = "keras"
TRAINER = "trainer"
_WITHOUT_BACKBONES = {
    "tables": [NETWORK, Trees.name, Regression.name],
    "arrays": [KERAS, TRAINER],
    "logs": [*DESCRIPTIONS],
}
#: Each kind of input with its models. Forecasts and detectors are further uses of logs and images.
MODELS = {
    **{kind.name: _WITHOUT_BACKBONES.get(kind.name) or list_networks(kind.name) for kind in KINDS},
    "forecasts": [*DESCRIPTIONS],
    "boxes": [*get_task("detection").models()],
}
#: The data of the matrix have no tags or counts.
TARGETS = [Learned.CLASSES.value, Learned.NUMBERS.value]
#: Browsers have their own runtime, which tests/e2e/ covers.
PLACES = ["simulation", *(kind for kind in get_args(ClientKind) if kind != "browser")]
#: Each protection with its option.
PROTECTIONS = {
    "none": "--no-secure-aggregation",
    "masks": "--secure-aggregation",
    "example_noise": "--example-epsilon",
    "client_noise": "--epsilon",
}


@dataclass(frozen=True)
class Cell:
    """One combination. `option` is what a remedy adds to its run."""

    kind: str
    model: str
    target: str
    place: str
    protection: str
    option: str = ""

    def __str__(self) -> str:
        return "-".join(filter(None, astuple(self)))

    @property
    def has_noise(self) -> bool:
        return self.protection.endswith("_noise")

    @property
    def needs_many_clients(self) -> bool:
        """Whether the least noise that a run may have drowns the updates of two clients.

        Such a cell has to run, but not to learn.
        """
        return self.kind == "boxes" and self.protection == "client_noise"


def list_cells() -> list[Cell]:
    """Return every combination. No option asks a detector for numbers."""
    return [
        Cell(kind, *others)
        for kind, models in MODELS.items()
        for others in product(models, ["classes"] if kind == "boxes" else TARGETS, PLACES, PROTECTIONS)
    ]
