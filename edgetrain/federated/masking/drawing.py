"""Draw the mask of an update or a tally: for the keeper, or against a site's peers.

A *mask* is random numbers that a client adds to what it sends, so that only the sum over clients can be read. With
`Masks`, the client encrypts the mask's seed for the *mask keeper*, which reveals only the sum of enough clients' masks.
With `PeerMasks`, a site shares a seed with each other site, its *peers*. One of each pair adds the seed's numbers and
the other subtracts them, so the masks cancel in the sum.
"""

import secrets
from typing import Literal, NamedTuple

from edgetrain.contracts import Masks, PeerMasks, PeerSeeds
from edgetrain.errors import WorkRefused
from edgetrain.federated.masking.peers import derive_pairwise_mask
from edgetrain.federated.masking.seeds import encode_context, seal_seed
from edgetrain.federated.masking.streams import SEED_BYTES, Mask


class MaskTarget(NamedTuple):
    """What a mask covers. `size` is the bytes of a number, and `noise` is what the keeper must add to the sum."""

    part: Literal["update", "tally"]
    run_id: str
    round: int
    client: str
    size: int
    noise: int | None = None


class DrawnMask(NamedTuple):
    """A mask, and what is sent with the masked numbers so that it can be removed from their sum.

    That is either its `seed`, encrypted for the mask keeper, or the `context` that a site shares with its peers.
    """

    mask: Mask
    seed: str | None = None
    context: str | None = None


def draw_mask(masks: Masks | PeerMasks, covered: MaskTarget, peers: PeerSeeds | None) -> DrawnMask:
    """Return a mask of the kind that the terms ask for.

    Raises:
        WorkRefused: they ask for masks against peers, and the client has none.
    """
    if isinstance(masks, Masks):
        seed = secrets.token_bytes(SEED_BYTES)
        # The encrypted seed is bound to these values, so that the keeper uses it for no other sum. The keeper's context
        # is not sent, unlike that of peers.
        context = encode_context(masks, covered.run_id, covered.round, covered.client, covered.size, covered.noise)
        return DrawnMask(Mask((seed,)), seed=seal_seed(seed, masks.keeper, context))
    # With masks against peers, `fewest` is the number of all sites, and this one needs a seed with each of the others.
    if peers is None or len(peers.added) + len(peers.subtracted) != masks.fewest - 1:
        raise WorkRefused("the work is masked against peers, and this client has no seeds for them", code="masks")
    return DrawnMask(derive_pairwise_mask(peers, covered.part), context=peers.context)
