"""Masks among sites that have pinned each other's keys, without a mask keeper (docs/adr/0026-secure-aggregation.md).

Each pair of sites derives a common seed. One adds its mask and the other subtracts it, so all masks cancel in the sum
of all sites, and only in that.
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
    added: tuple[PeerSeed, ...] = Field(repr=False)
    subtracted: tuple[PeerSeed, ...] = Field(repr=False)


def group_hash(keys: Mapping[str, str]) -> str:
    """Return the hash of all sites' names and public keys."""
    return hashlib.sha256(json.dumps(sorted(keys.items())).encode()).hexdigest()
