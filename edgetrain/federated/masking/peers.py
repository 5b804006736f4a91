"""Masks between sites: each pair derives a seed from its X25519 secret and a context, by HKDF-SHA256.

The site with the earlier name adds the seed's numbers, and the other subtracts them (docs/adr/0026).
"""

from collections.abc import Mapping
from typing import Final, Literal

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey
from cryptography.hazmat.primitives.kdf.hkdf import HKDF, HKDFExpand

from edgetrain.common.x25519 import shared_secret
from edgetrain.contracts import PeerSeeds
from edgetrain.federated.masking.streams import SEED_BYTES, Mask

PURPOSE: Final = "edgetrain/peers/1"


def derive_pairwise_seeds(key: X25519PrivateKey, site: str, peers: Mapping[str, str], context: str) -> PeerSeeds:
    """Return a site's seeds with each of its peers in one context.

    Raises:
        ValueError: a peer's key has a flaw.
    """

    def seed(peer: str) -> str:
        info = "/".join([PURPOSE, context, *sorted([site, peer])]).encode()
        return HKDF(hashes.SHA256(), SEED_BYTES, None, info).derive(shared_secret(key, peers[peer])).hex()

    return PeerSeeds(
        context=context,
        added=tuple(seed(peer) for peer in sorted(peers) if site < peer),
        subtracted=tuple(seed(peer) for peer in sorted(peers) if peer < site),
    )


def derive_pairwise_mask(seeds: PeerSeeds, part: Literal["update", "tally"]) -> Mask:
    """Return the mask of one part of a result. The masks of the two parts are independent."""

    def expanded(seed: str) -> bytes:
        return HKDFExpand(hashes.SHA256(), SEED_BYTES, part.encode()).derive(bytes.fromhex(seed))

    return Mask(tuple(map(expanded, seeds.added)), tuple(map(expanded, seeds.subtracted)))
