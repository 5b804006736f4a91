"""The data sets of `benchmarks.accuracy.personal_models`, each client's examples in three parts,
and the shared models.
"""

import math
from collections.abc import Mapping
from contextlib import chdir
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple

import numpy as np

import edgetrain
from edgetrain.common.array_types import Array
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.federated.weights import decode
from edgetrain.inputs.declarations import find_encoding_settings, find_kind
from edgetrain.inputs.logs.spec import LOGS
from edgetrain.models.personal.examples import Examples
from edgetrain.models.personal.training import TABLE_ROUNDS_ALONE
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.own_data import as_array
from edgetrain.models.runtime.stored_examples import join_examples
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.server.rounds.start_run import locate_first_weights
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.server.state.run_history import read_run_record
from edgetrain.simulation.baselines.training import SideRuns
from edgetrain.simulation.clients import PROGRAMS, folder_stores

#: The share of each client's examples that no model trains on. A third of them chooses, like the default test set.
UNTRAINED: Final = 0.3


class Source(NamedTuple):
    """A file or folder, and how it is imported.
    Without a `model`, tables get a network, and the others a solved layer.
    """

    path: str
    options: Mapping[str, Any]
    model: str | None = None
    form: str = "csv"
    is_network: bool = False

    def describe(self, folder: Path) -> edgetrain.DataOptions:
        """Return the data below this folder."""
        return edgetrain.DataOptions(**{self.form: folder / self.path, **self.options})


def describe_table(path: str, client: str, label: str, *ignored: str) -> Source:
    """Return a table whose column `client` names each row's client."""
    options = {"client_column": client, "label_column": label} | ({"ignore_column": [*ignored]} if ignored else {})
    # A personal model is for a known client, so a part of each is tested.
    return Source(path, {**options, "sources": "none"}, "trees")


LEARNERS: Final = {
    "wisdm": describe_table("activities/wisdm.csv", "user", "activity"),
    "houses": describe_table("houses/houses.csv", "zipcode", "price"),
    "voices": describe_table("voices/voices.csv", "patient", "total_UPDRS"),
    "HAPT": Source("hapt", {"label_column": "activity", "window": "2.56s"}),
    "digits": Source("digits", {}, form="audio"),
    "homes": Source("homes/homes.csv", {"client_column": "home", "label_column": "kwh", "ahead": "1h"}),
    "Chem97": describe_table("Chem97/Chem97.csv", "lea", "score", "school", "student"),
    "TV16": describe_table("TV16/TV16.csv", "state", "votetrump", "uid"),
}
SETS: Final = LEARNERS | {
    f"{name} (network)": LEARNERS[name]._replace(model="network", is_network=True)
    for name in ("wisdm", "houses", "voices")
}


class Client(NamedTuple):
    """The examples that train, those that choose, and `new` ones, which only measure."""

    training: Examples
    held_out: Examples
    new: Examples


@dataclass(frozen=True)
class Federation:
    """A generated task, which takes the output of its frozen layers, with its first weights and its clients.

    A network depends on how the examples are divided, so `network` is that of a whole simulation.
    """

    program: TrainingProgram
    first: Tensors
    clients: Mapping[str, Client]
    network: Tensors | None = None

    def train(self, examples: Examples, *, stops_early: bool = False) -> Tensors:
        """Return the model of these examples. A learner's does not depend on how they are divided among clients."""
        spec = self.program.spec
        rounds = TABLE_ROUNDS_ALONE if spec.learner is None else spec.learner.rounds
        return train_alone(
            self.program, self.first, *examples, spec.client, rounds, seed=0, client="", stops_early=stops_early
        )[0]

    def train_shared(self, without: tuple[str, ...] = ()) -> Tensors:
        """Return a learner's model of a run with all clients but some."""
        return self.train(join(*(one.training for name, one in self.clients.items() if name not in without)))


def join(*parts: Examples) -> Examples:
    """Return the examples of all parts."""
    x, y = join_examples([(one.x, dict(one.y)) for one in parts])
    return Examples(as_array(x), y)


def mark_held_out(program: TrainingProgram, untrained: Examples) -> tuple[Array, Array]:
    """Return which untrained examples choose, and which measure: in a log the later ones of each class,
    without overlap.
    """
    spec = program.spec
    rows = np.arange(untrained.size)
    if find_kind(spec) is not LOGS:
        return rows % 3 == 0, rows % 3 > 0
    classes = untrained.y[spec.y[0].name] if spec.kind == "classification" else np.zeros(untrained.size)
    gap = math.ceil(find_encoding_settings(spec).count_repeats()) - 1
    chooses, measures = np.zeros((2, untrained.size), np.bool_)
    for label in np.unique(classes):
        own = rows[classes == label]
        chooses[own[: len(own) // 3]] = True
        measures[own[len(own) // 3 + gap :]] = True
    return chooses, measures


def load_federation(source: Source, folder: Path, seed: int) -> Federation:
    """Generate the task and import the data, by simulating a single round, or a network's whole run."""
    with TemporaryDirectory() as scratch, chdir(scratch):
        result = edgetrain.simulate(
            "personal",
            data=source.describe(folder),
            model=source.model,
            test_share=UNTRAINED,
            seed=seed,
            rounds=None if source.is_network else 1,
            run_id="first",
            baselines=False,
            folder="run",
            processes=1,
            progress=False,
        )
        stores = folder_stores(Path("run").resolve(), MemoryStateTable())
        run = read_run_record(stores.runs, "first")
        side = SideRuns(stores, run, PROGRAMS.get(stores, run.task, run.program_id))
        program = side.program
        assert isinstance(program, TrainingProgram)
        members = {member.client: member for member in side.index.clients}
        clients = {}
        for test in side.index.client_tests:
            if test.client in members:
                training, untrained = (
                    Examples(as_array(x), y) for x, y in map(side.read, (members[test.client], test))
                )
                clients[test.client] = Client(training, *map(untrained.select, mark_held_out(program, untrained)))
        first = decode(stores.models.get(locate_first_weights(run)))
        network = dict(result.weights) if source.is_network else None
    return Federation(program, first, clients, network)
