"""One client's work in a round, with its random numbers and the metadata of its update."""

from dataclasses import dataclass
from typing import Final

import numpy as np

from edgetrain.contracts import PeerSeeds, RoundTerms, Ticket
from edgetrain.federated import weights

#: What a client reports in place of its number of examples. In a private round, all updates have this weight.
HIDDEN_EXAMPLES: Final = 1


@dataclass(frozen=True)
class Assignment:
    """What a client needs to make its update, besides the model and its examples.

    `terms` are the round's settings, and `client` is the client's id.
    `base_sha256` identifies the global model that the client starts from.
    With `hides_examples`, the service (the operator's cloud) must not learn the client's number of examples.
    """

    terms: RoundTerms
    client: str
    base_sha256: str
    hides_examples: bool = False
    #: For secure aggregation among sites: the secret that this site shares with each other one. The masks that are
    #: derived from these hide its update, and cancel out in the sum.
    peers: PeerSeeds | None = None

    def get_reported_examples(self, examples: int) -> int:
        """Return the number of examples that the client reports: the true one, or `HIDDEN_EXAMPLES` if it hides it."""
        return HIDDEN_EXAMPLES if self.hides_examples else examples

    def metadata(self, num_examples: int) -> dict[str, str]:
        """Return the safetensors metadata of the client's update, which was trained on this many examples.

        `num_examples` is written as it is. This method does not apply `hides_examples`.
        """
        return weights.make_update_metadata(
            run_id=self.terms.run_id,
            round_number=self.terms.round,
            client=self.client,
            base_sha256=self.base_sha256,
            num_examples=num_examples,
        )

    def draws(self, purpose: str = "") -> np.random.Generator:
        """Return the client's random number generator for this round: by default, the one for training.

        A `purpose` selects an independent generator. It starts with a slash, which no client id contains.
        """
        return make_client_rng(self.terms.seed, self.terms.round, self.client + purpose)


def make_assignment(ticket: Ticket) -> Assignment:
    """Return the assignment of the client that holds this ticket. A ticket includes the round's terms."""
    return Assignment(ticket, ticket.client, ticket.weights.sha256, hides_examples=ticket.privacy is not None)


def make_client_rng(seed: int, round_number: int, client: str) -> np.random.Generator:
    """Return the generator that shuffles a client's examples in a round.

    It gives the same numbers wherever the client runs. Browsers imitate it in `web/src/learn/draws.ts`, so a change of
    the seed's form has to be made there too.
    """
    return np.random.default_rng([seed, round_number, int.from_bytes(client.encode())])
