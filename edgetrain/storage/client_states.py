"""The state that a client keeps between rounds, in the bucket or folder that only it can read (docs/adr/0033).

A state is stored under its round and the SHA-256 of the update that was made with it. The service names the last update
that has counted, so a client never continues from an attempt that was repeated, late or refused.
"""

from dataclasses import dataclass

import safetensors.numpy
from safetensors import SafetensorError

from edgetrain import keys
from edgetrain.common.pieces import Body, digest_of
from edgetrain.contracts import CountedUpdate
from edgetrain.errors import ClientStateMissing, ObjectNotFound
from edgetrain.federated.strategies.client import ClientState
from edgetrain.storage.base import ObjectStore


@dataclass(frozen=True)
class ClientStates:
    """The states of one client in one run."""

    store: ObjectStore
    client: str
    run_id: str

    def read(self, last: CountedUpdate | None) -> ClientState:
        """Return the state after the update `last`; an empty one if none has counted yet.

        Raises:
            ClientStateMissing: it was deleted, or is damaged.
        """
        if last is None:
            return {}
        try:
            # The library's order of tensors varies from call to call, so they are sorted by name.
            return dict(sorted(safetensors.numpy.load(self.store.get(self._key(last))).items()))
        except (ObjectNotFound, SafetensorError) as error:
            how = "is not stored" if isinstance(error, ObjectNotFound) else "is damaged"
            raise ClientStateMissing(
                f"the state of {self.client} after round {last.round} of run {self.run_id} {how}"
            ) from error

    def keep(self, round_number: int, update: Body, state: ClientState, last: CountedUpdate | None) -> None:
        """Store the state that goes with an update, before that update is sent.

        Of the states of earlier rounds, only the one after `last` is kept: it is needed again if this update does not
        count.
        """
        made = CountedUpdate(round=round_number, sha256=digest_of(update).hex())
        self.store.put_once(self._key(made), safetensors.numpy.save(state))
        prefix = keys.client_states(self.client, self.run_id)
        needed = None if last is None else self._key(last)
        # Keys begin with the zero-padded round, so exactly those of earlier rounds sort before this prefix. States of
        # other attempts at this round stay, because one of their updates may be the one that counts.
        round_prefix = keys.client_state(self.client, self.run_id, round_number, "").removesuffix(".safetensors")
        self.store.delete(
            [version for version in self.store.versions(prefix) if version.key < round_prefix and version.key != needed]
        )

    def _key(self, update: CountedUpdate) -> str:
        return keys.client_state(self.client, self.run_id, update.round, update.sha256)
