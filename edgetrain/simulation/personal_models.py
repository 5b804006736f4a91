"""The personal models of a run's imported clients. Devices and sites keep theirs, so they are not here.

A client can get its own model in two ways, which can be combined. A *strategy* that personalises, such as Ditto or
local layers, keeps a state for each client, from which its weights follow. With `personal=True`, a *local step* after
the last round lets each client choose between the model that it has and further ones (`simulation/local_step.py`).

The results of runs and simulations use `own_models`, and the download of a version for one client uses
`open_own_model`. A client's weights are computed on request from the *shared* weights, which are the global model's. A
strategy's *client side* is its part that runs on the clients. `settings.is_personal` is true if that part personalises,
whereas `run.input.personal` asks for the local step.
"""

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from edgetrain import limits
from edgetrain.cloud.federation import Federation
from edgetrain.common.text.option_words import option
from edgetrain.contracts import ClientSettings, CountedUpdate, Manifest, TaskSpec
from edgetrain.errors import ClientStateMissing, UsageError
from edgetrain.exporting.model_source import ClientModel, ModelSource
from edgetrain.exporting.sources import personalize
from edgetrain.exporting.staged_models import StagedModel
from edgetrain.federated.strategies.client import Tensors
from edgetrain.federated.strategies.client_sides import create_client_side
from edgetrain.models.evaluation.personal_words import describe_personal_model
from edgetrain.models.runtime.client_side import own_weights
from edgetrain.server.state.run_history import last_updates, read_index_of, read_run_record
from edgetrain.server.state.strategy_code import read_client_code
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.client_states import ClientStates

if TYPE_CHECKING:
    from edgetrain.simulation.local_step import LocalStep


@dataclass(frozen=True)
class PersonalModels:
    """What is needed to make the clients' own models after one round of a run.

    Attributes:
        data: The store with the clients' states.
        run_id: The run's id.
        settings: The clients' settings, which name the strategy's client side.
        code: The code of the user's own strategy, if the run has one.
        clients: Each client's last update that has counted, under which its state is stored. It is None for a client
            that has not trained.
        step: The local step of a run with `personal`. It begins with the shared model, or with the client's own if
            the strategy gives it one.
        too_small: The clients that get the shared model in place of the strategy's, which would rest on a small group.
    """

    data: ObjectStore
    run_id: str
    settings: ClientSettings
    code: bytes
    clients: dict[str, CountedUpdate | None]
    step: "LocalStep | None" = None
    too_small: frozenset[str] = frozenset()

    def weights(self, client: str, spec: TaskSpec, shared: Tensors) -> Tensors:
        """Return a client's own weights, for the `shared` ones.

        Raises:
            UsageError: the run is not personalised, or has no such client.
            ClientStateMissing: the client was erased, or the run has continued since.
            DataNotFound: the local step needs examples that were erased or pruned.
        """
        own = self.apply_strategy(client, spec, shared)
        return own if self.step is None else self.step.read_weights(client, own)

    def describe(self, client: str) -> ClientModel:
        """Return which model a client has. Call `weights` first, because that makes the local step's choice."""
        of_strategy = f"Client {client} has the personal model that the run's strategy has trained for it."
        if client in self.too_small:
            sentence = describe_personal_model(f"Client {client}", "shared", "too_few_examples")
            return ClientModel(client=client, choice="shared", description=sentence)
        if self.step is None:
            return ClientModel(client=client, description=of_strategy)
        choice, sentence = self.step.chosen[client]
        if choice == "shared" and self.settings.is_personal:  # the step began with the strategy's model
            sentence = of_strategy
        return ClientModel(client=client, choice=choice, description=sentence)

    def apply_strategy(self, client: str, spec: TaskSpec, shared: Tensors) -> Tensors:
        """Return the weights that a client has before the local step.

        These are the `shared` ones unless the strategy personalises. It raises the errors that `weights` lists.
        """
        client_side = create_client_side(self.settings, self.code) if self.settings.is_personal else None
        if client_side is None and self.step is None:
            raise UsageError(
                f"run {self.run_id} has no models of single clients: "
                f"expected a run with {option('personal')}, ditto or local layers"
            )
        if client not in self.clients:
            some = ", ".join(list(self.clients)[:5])
            raise UsageError(
                f"run {self.run_id} has no client {client!r} whose data are here: "
                + (f"expected one such as {some}; " if some else "")
                + "devices and sites keep their own models"
            )
        if client_side is None or client in self.too_small:
            return shared
        try:
            state = ClientStates(self.data, client, self.run_id).read(self.clients[client])
        except ClientStateMissing as error:
            raise ClientStateMissing(
                f"{error}: the client was erased, or only a later version of this run has its model"
            ) from error
        return own_weights(client_side, spec, shared, state)


def own_models(
    federation: Federation, run_id: str, round_number: int, step: "LocalStep | None" = None
) -> PersonalModels:
    """Return the clients' models after a round of a run. A simulation with `personal` passes its own `step`."""
    run = read_run_record(federation.runs, run_id)
    counted = last_updates(federation.runs, run, round_number)
    # `functions` is the number of imported clients in a round. Only their states are stored here.
    members = read_index_of(federation.data, run).clients if run.client.is_personal and run.input.functions else ()
    if step is None and run.input.personal:
        from edgetrain.simulation.local_step import open_local_step

        step = open_local_step(federation, run)
    names = [member.client for member in members] if step is None else step.clients
    clients = {name: counted.get(name) for name in names}
    # The shared model has never learned a run's local layers, so it cannot stand in for a client's own.
    replaceable = () if run.input.local_layers else members
    too_small = frozenset(one.client for one in replaceable if one.is_counted and one.num_examples < limits.MIN_GROUP)
    code = read_client_code(federation.models, run)
    return PersonalModels(federation.data, run_id, run.client, code, clients, step, too_small)


def open_own_model(federation: Federation, manifest: Manifest, shared: ModelSource, client: str) -> ModelSource:
    """Return a source of a version's files, with a client's own weights in place of those of `shared`.

    The weights are computed only when the source is *staged*, which writes its files into a folder for a download or an
    export. Staging raises the errors of `PersonalModels.weights`.
    """
    # The lineage names the run and the round that a version comes from. Other versions, such as those of central
    # trainings, lack these entries.
    if manifest.lineage.run_id is None or manifest.lineage.round is None:
        raise UsageError(
            f"version {manifest.version} has no models of single clients: expected one from a personalised run"
        )
    models = own_models(federation, manifest.lineage.run_id, manifest.lineage.round)

    def make_weights(model: StagedModel) -> Tensors:
        own = models.weights(client, model.spec, model.weights)
        # The local step has just chosen the client's model, and the user is told which one that is.
        if models.step is not None:
            model.note(models.describe(client).description)
        return own

    return personalize(shared, client, make_weights, partial(models.describe, client))
