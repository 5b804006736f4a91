"""Masks among sites that have pinned each other's keys, without a mask keeper (docs/adr/0026-secure-aggregation.md).

Each pair of sites derives a common seed. One adds its mask and the other subtracts it, so all masks cancel in the sum
of all sites, and only in that.

These sites are *peers*. A site *pins* a peer by listing its public key in its own policy. `PeerMasks` is part of a
run's record and of a round's terms, so the operator sees it. `PeerSeeds` is derived at a site
(`edgetrain/clients/site/peers.py`), and never leaves it.
"""

import hashlib
import json
from collections.abc import Mapping
from typing import Annotated, Final, Literal

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts.base import Contract, Sha256
from edgetrain.contracts.privacy.masks import Nonce

#: A public key of X25519: 32 bytes in base64, whose last character has no spare bits.
PEER_KEY_PATTERN: Final = r"^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$"
PeerKey = Annotated[str, Field(pattern=PEER_KEY_PATTERN)]
#: A secret of two sites, from which both derive the same mask: 32 bytes in hex.
PeerSeed = Annotated[str, Field(pattern=r"^[0-9a-f]{64}$")]


class PeerMasks(Contract):
    """The settings of pairwise masks, which cancel in the sum over all peers. Only sites use them."""

    peers: Sha256 = Field(description="The hash of all sites' names and keys. A site that has pinned others refuses.")
    nonce: Nonce = Field(description="Distinguishes the run from others with the same id.")
    fewest: int = Field(ge=2, le=limits.MAX_SITES, description="The number of sites. A sum needs them all.")
    weighting: Literal["examples", "uniform"] = Field(
        description="Factor of an update: its number of `examples`, or 1 (`uniform`)."
    )


class PeerSeeds(Contract):
    """A site's secrets for one piece of work, one for each peer.

    `context` is the hash of everything that they are bound to.
    """

    context: Sha256
    # The site adds the masks that it shares with peers whose names sort after its own, and subtracts the others.
    # `repr=False` keeps the secrets out of logs and tracebacks.
    added: tuple[PeerSeed, ...] = Field(repr=False)
    subtracted: tuple[PeerSeed, ...] = Field(repr=False)


def group_hash(keys: Mapping[str, str]) -> str:
    """Return the hash of all sites' public `keys` by name, in any order: the value of `PeerMasks.peers`.

    The server computes it from the keys that the sites have declared. Each site computes it from its pinned keys and
    its own, and refuses work with another hash.
    """
    return hashlib.sha256(json.dumps(sorted(keys.items())).encode()).hexdigest()
