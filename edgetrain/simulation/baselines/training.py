"""Train further models with a finished run's program and first weights. Nothing is written into the run's stores.

A simulation compares its result with *baselines*: models that one client trains alone, or that one *pooled owner*
trains on the examples of all clients. A *personal model* is one that a client trains for itself. `Examples` are a pair
of the inputs `x` and the labels `y`, which are arrays by name.
"""

import tempfile
import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

import numpy as np

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.contracts import (
    SOURCES,
    ClientBatch,
    ClientData,
    ClientSettings,
    RoundRequest,
    RunInput,
    RunRecord,
    SelectedCohort,
    TrainClientRequest,
)
from edgetrain.federated import weights
from edgetrain.federated.auxiliary_tensors import Tensors, drop_auxiliary_tensors, make_first_global_model
from edgetrain.importing.task_data import store_part
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.own_data import OwnData, as_array
from edgetrain.models.runtime.programs import Program
from edgetrain.models.runtime.stored_examples import Examples, select_rows
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.server.rounds.evaluate_model import read_test_examples
from edgetrain.server.rounds.reported_rows import ReportedRows, find_reported_rows
from edgetrain.server.rounds.run_loop import train_round
from edgetrain.server.rounds.shared import RoundStores, read_run_index
from edgetrain.server.rounds.start_run import locate_first_weights
from edgetrain.server.rounds.train_client import read_client_examples, train_client
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.simulation.clients import PATIENCE_SECONDS, HoldingCache, SharedStores, folder_stores, join_batches
from edgetrain.simulation.tidying import TidyFolder
from edgetrain.storage.base import write_record


@dataclass(frozen=True)
class Recipe:
    """How a model is trained: with this run input and these client settings, for `rounds` rounds.

    With `is_local`, the recipe needs no optimiser on the server, so a single owner's model is trained directly, without
    the steps of a run. With `stops_early`, a learner (trees or a solved layer) on few examples leaves out the rounds
    that hardly lower its loss.
    """

    input: RunInput
    client: ClientSettings
    rounds: int
    is_local: bool = False
    stops_early: bool = False


class SideRuns:
    """Reads a run's examples, and trains further models on any of them, for baselines and personal models.

    If the model's frozen layers make the examples smaller, they are applied once when the examples are read. `program`
    is then only the rest of the model.
    """

    def __init__(self, stores: RoundStores, run: RunRecord, program: Program) -> None:
        self._stores = stores
        self.run = run
        self.spec = program.spec
        self.index = read_run_index(stores, run)
        self._first = stores.models.get(locate_first_weights(run))
        # `spec.x` is an example's input, and `spec.seen` the output of the frozen layers for it. A detector always
        # keeps its images.
        shrinks = self.spec.kind != "detection" and self.spec.seen.size < self.spec.x.size
        self._backbone = program if shrinks and isinstance(program, TrainingProgram) else None
        self.program = program if self._backbone is None else self._backbone.skip_frozen_layers()

    @property
    def first_weights(self) -> Tensors:
        """Return the weights with which the run has begun."""
        return weights.decode(self._first)

    @cached_property
    def test_rows(self) -> ReportedRows:
        """Which rows of the test set `read_test` returns, and their clients."""
        return find_reported_rows(self._stores, self.spec, self.run, self.index)

    def read(self, member: ClientData, *, with_sources: bool = False) -> Examples:
        """Return a client's training or test examples, as `program` takes them, and if asked with their sources."""
        return self._convert(read_client_examples(self._stores, self.program, member, with_sources=with_sources))

    def read_training_sources(self) -> Array | None:
        """Return the source of each training example, client after client, or None if they have none."""
        parts = []
        for member in self.index.clients:
            _, y = read_client_examples(self._stores, self.program, member, with_sources=True)
            if SOURCES not in y:
                return None
            parts.append(y[SOURCES].copy())  # a view would keep the whole file in memory
        return np.concatenate(parts)

    def read_test(self) -> Examples:
        """Return the examples whose metrics the run reports, as `program` takes them."""
        return self._convert(read_test_examples(self._stores, self.program, self.run, self.index))

    def _convert(self, examples: Examples) -> Examples:
        x, y = examples
        # `features_of` returns a function from row numbers to their features, which is asked for all rows.
        return examples if self._backbone is None else (self._backbone.features_of(as_array(x))(np.arange(len(x))), y)

    def train(self, recipe: Recipe, client: str, examples: Examples) -> Tensors:
        """Return the model of a single owner."""
        if not recipe.is_local:
            return self.federate(recipe, [(client, examples)])
        model, _ = train_alone(
            self.program,
            self.first_weights,
            *examples,
            recipe.client,
            recipe.rounds,
            seed=recipe.input.seed,
            client=client,
            stops_early=recipe.stops_early,
        )
        return model

    def train_in_parts(self, recipe: Recipe, examples: Examples, parts: int) -> Tensors:
        """Divide the examples at random among `parts` clients, and return the model of a run with one in each round."""
        names = [f"part{number}" for number in range(parts)]
        owners = np.random.default_rng(recipe.input.seed).permutation(len(examples[0])) % parts
        turns = tuple((names[number % parts],) for number in range(recipe.rounds))
        run_input = recipe.input.model_copy(update={"cohorts": turns, "clients_per_round": 1})
        clients = ((name, select_rows(examples, owners == number)) for number, name in enumerate(names))
        return self.federate(replace(recipe, input=run_input), clients)

    def federate(self, recipe: Recipe, clients: Iterable[tuple[str, Examples]]) -> Tensors:
        """Return the global model of these clients, which the steps of a run compute in a temporary folder."""
        run_id = self.run.run_id
        # Whichever program the clients ask for, they get this one, which takes the examples as `read` returns them.
        programs = HoldingCache(lambda *_: self.program)
        with tempfile.TemporaryDirectory(prefix="edgetrain-") as folder:
            # This store deletes the tensors of earlier rounds in `after_round`. `is_private` says that nothing else
            # uses the folder. The program is still read from the real run's store.
            runs = TidyFolder(Path(folder, "runs"))
            stores = folder_stores(Path(folder), MemoryStateTable(), is_private=True)
            stores = replace(stores, runs=runs, models=self._stores.models)
            self._start(stores, recipe, [self._store(stores, *client) for client in clients])

            def train(cohort: SelectedCohort, batches: Sequence[ClientBatch]) -> None:
                # All clients of the round train in this process, as one batch, and with a deadline that is never
                # reached.
                (batch,) = join_batches(batches, 1)
                deadline = time.time() + PATIENCE_SECONDS
                request = TrainClientRequest(run_id=run_id, round=cohort.round, batch=batch, deadline=deadline)
                train_client(SharedStores(stores), programs, request)

            for number in range(1, recipe.rounds + 1):
                train_round(stores, RoundRequest(run_id=run_id, round=number), train)
                runs.after_round(run_id, number)
            # A global model may also carry tensors of the strategy or the learner, which are not weights.
            return drop_auxiliary_tensors(weights.decode(runs.get(keys.global_model(run_id, recipe.rounds))))

    def _store(self, stores: RoundStores, client: str, examples: Examples) -> ClientData:
        """Write a client's examples as an import would, and return its entry for the index of the data."""
        x, y = examples
        # `OwnData` only refers to the data that a task's own trainer reads, so that reference is stored.
        body = x.encoded() if isinstance(x, OwnData) else weights.encode({"x": x, **y})
        member = store_part(
            stores.data, keys.client_data(self.run.task, self.run.dataset_id, client), client, body, len(x)
        )
        # With `counts_own_data`, only the trainer's results have the true number of examples.
        return member.model_copy(update={"is_counted": not self.spec.counts_own_data})

    def _start(self, stores: RoundStores, recipe: Recipe, members: Sequence[ClientData]) -> None:
        """Write what StartRun would. Secure aggregation is left out, because it does not change a sum."""
        sizes = [member.num_examples for member in members]
        fitted = {
            "clients_per_round": min(recipe.input.clients_per_round, len(members)),
            # A pooled owner may have more examples than the run allows. The limit has to be a power of two.
            "max_examples": max(recipe.input.max_examples, 1 << (max(sizes) - 1).bit_length()),
            "secure_aggregation": False,
            # Both become None, because the run's values may not fit these clients.
            **dict.fromkeys(("cohort", "min_clients")),
        }
        first = make_first_global_model(self._first, self.spec.exchanged(recipe.client))
        changes = {
            "input": recipe.input.model_copy(update=fitted),
            "client": recipe.client,
            "initial_sha256": stores.runs.put_once(keys.global_model(self.run.run_id, 0), first).stored.sha256,
            "clients": len(members),
            # It stays None unless the run's strategy needs the total.
            "examples": self.run.examples and sum(sizes),
            "masks": None,
            # A private run may have trained the layer of `Linear` by DP-SGD, and then has no learner in its record.
            "learner": self.spec.learner,
        }
        write_record(stores.runs, keys.run_record(self.run.run_id), self.run.model_copy(update=changes))
        # The steps find the index in this cache, so it need not be stored.
        stores.indexes[self.run.index_key] = self.index.model_copy(update={"clients": tuple(members)})
