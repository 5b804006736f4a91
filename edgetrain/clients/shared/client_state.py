"""Store a strategy's state on a device or a site, and the client's own model if the run is personalised.

Some strategies keep arrays at each client from one round to the next: the client's *state*. In a *personalised* run,
the strategy's client side also derives a model for this client from the global model and that state (ADR 33).

`Turns.state_of` (`turn.py`) creates a `StrategyStateFiles` for each round's work. The files are in the client's own
bucket or folder (`DurableFolder`), and `ClientStates` stores each state under the update that was made with it. An
update has *counted* if its round accepted it. A client continues from the state of its last counted update, and so
never from an attempt that was late or refused. The *owner* is whoever runs the client.
"""

from collections.abc import Callable
from dataclasses import dataclass

from edgetrain import keys, limits
from edgetrain.contracts import ClientSettings, CountedUpdate, TaskSpec
from edgetrain.errors import ClientStateMissing
from edgetrain.federated import weights
from edgetrain.federated.strategies.client import ClientState, Tensors
from edgetrain.federated.strategies.client_sides import create_client_side
from edgetrain.models.runtime.client_side import own_weights
from edgetrain.models.runtime.updates import TrainedUpdate
from edgetrain.storage.base import StoredVersion
from edgetrain.storage.client_states import ClientStates
from edgetrain.storage.folder import DurableFolder


@dataclass(frozen=True)
class StrategyStateFiles:
    """One client's stored state, as one round of training or evaluation sees it.

    `last` identifies the client's last counted update, and is None if none has counted in this run. `code` is the
    source of a strategy that the user has written, and is empty for a built-in one.
    """

    states: ClientStates
    settings: ClientSettings
    last: CountedUpdate | None
    code: bytes
    #: Whether the client may continue with an empty state if its state is lost. False if sites mask among peers,
    #: because two sums that differ only in one site's state would reveal that site.
    may_begin_anew: bool = True

    def read(self, note: Callable[[str], None]) -> ClientState:
        """Return the state to begin with. If it is lost, the client begins anew, and its owner gets a note.

        Raises:
            ClientStateMissing: it is lost, and the client may not begin anew.
        """
        try:
            return self.states.read(self.last)
        except ClientStateMissing as error:
            if not self.may_begin_anew:
                raise ClientStateMissing(
                    f"{error}, and peers cannot begin anew alone: ask the operator for a new run"
                ) from error
            note(f"{error}: the strategy begins anew here")
            return {}

    def keep(self, round_number: int, update: TrainedUpdate) -> None:
        """Store the state that goes with an update, before that is sent. Do nothing if the strategy has no state."""
        if self.settings.has_state:
            self.states.keep(round_number, update.body, update.state, self.last)
            # Until an update of this run has counted, the states of old runs are cleared from a folder.
            if self.last is None and isinstance(self.states.store, DurableFolder):
                _delete_old_states(self.states.store, self.states.run_id)

    def own_model(self, spec: TaskSpec, model: Tensors, state: ClientState) -> Tensors | None:
        """Return the client's own weights, given the global `model`; None if the run is not personalised."""
        client_side = create_client_side(self.settings, self.code) if self.settings.is_personal else None
        return None if client_side is None else own_weights(client_side, spec, model, state)

    def save(self, own: Tensors) -> str:
        """Store the client's own weights for its owner, and return their key."""
        return self.states.store.put(keys.own_model(self.states.client, self.states.run_id), weights.encode(own)).key


def _delete_old_states(store: DurableFolder, current_run: str) -> None:
    """Delete the states of all but the most recent runs. The client's own models belong to its owner, and stay."""
    runs: dict[str, list[StoredVersion]] = {}
    for version in sorted(store.versions(keys.STATES_PREFIX), key=lambda version: version.stored_at, reverse=True):
        match = keys.CLIENT_STATE.match(version.key)
        # A state is directly in its run's folder, whereas the client's own model is in the subfolder `own/`.
        if match is not None and match["run"] != current_run and "/" not in version.key[match.end() :]:
            runs.setdefault(match["run"], []).append(version)
    # `runs` is ordered from the newest. The current run takes one of the `RUNS_WITH_STATE` places.
    store.delete([version for states in [*runs.values()][limits.RUNS_WITH_STATE - 1 :] for version in states])
    store.remove_empty_folders(keys.STATES_PREFIX)
