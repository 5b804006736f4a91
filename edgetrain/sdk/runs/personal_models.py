"""The own models of the clients that functions train in a personalised run. Devices and sites keep theirs."""

from dataclasses import dataclass

from edgetrain.contracts import ClientSettings, CountedUpdate, Manifest, TaskSpec
from edgetrain.errors import ClientStateMissing, UsageError
from edgetrain.federated.strategies.client import Tensors
from edgetrain.federated.strategies.client_sides import create_client_side
from edgetrain.models.runtime.client_side import own_weights
from edgetrain.sdk.cloud.federation import Federation
from edgetrain.sdk.models.model_source import ModelSource
from edgetrain.sdk.models.sources import personalize
from edgetrain.server.state.run_history import last_updates, read_index_of, read_run_record
from edgetrain.server.state.strategy_code import read_client_code
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.client_states import ClientStates


@dataclass(frozen=True)
class PersonalModels:
    """All that is needed to make clients' models after a round, with their states in `data`. None in `clients`: it has not trained."""

    data: ObjectStore
    run_id: str
    settings: ClientSettings
    code: bytes
    clients: dict[str, CountedUpdate | None]

    def weights(self, client: str, spec: TaskSpec, shared: Tensors) -> Tensors:
        """Return a client's own weights, for the `shared` ones.

        Raises:
            UsageError: the run is not personalised, or has no such client.
            ClientStateMissing: the client was erased, or the run has continued since.
        """
        client_side = create_client_side(self.settings, self.code) if self.settings.is_personal else None
        if client_side is None:
            raise UsageError(
                f"run {self.run_id} has no models of single clients: expected a run with ditto or local layers"
            )
        if client not in self.clients:
            some = ", ".join(list(self.clients)[:5])
            raise UsageError(
                f"run {self.run_id} has no client {client!r} whose data are here: "
                + (f"expected one such as {some}; " if some else "")
                + "devices and sites keep their own models"
            )
        try:
            state = ClientStates(self.data, client, self.run_id).read(self.clients[client])
        except ClientStateMissing as error:
            raise ClientStateMissing(
                f"{error}: the client was erased, or only a later version of this run has its model"
            ) from error
        return own_weights(client_side, spec, shared, state)


def own_models(federation: Federation, run_id: str, round_number: int) -> PersonalModels:
    """Return the clients' models after a round of a run."""
    run = read_run_record(federation.runs, run_id)
    counted = last_updates(federation.runs, run, round_number)
    members = read_index_of(federation.data, run).clients if run.client.is_personal and run.input.functions else ()
    clients = {member.client: counted.get(member.client) for member in members}
    return PersonalModels(federation.data, run_id, run.client, read_client_code(federation.models, run), clients)


def open_own_model(federation: Federation, manifest: Manifest, shared: ModelSource, client: str) -> ModelSource:
    """Return a version with a client's own weights, for the exporter. Staging it raises as `PersonalModels.weights` does."""
    if "run_id" not in manifest.lineage:
        raise UsageError(
            f"version {manifest.version} has no models of single clients: expected one from a personalised run"
        )
    models = own_models(federation, manifest.lineage["run_id"], manifest.lineage["round"])
    return personalize(shared, client, lambda model: models.weights(client, model.spec, model.weights))
