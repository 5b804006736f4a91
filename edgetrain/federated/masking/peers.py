"""Masks between sites: each pair derives a seed from its X25519 secret and a context, by HKDF-SHA256.

The site with the earlier name adds the seed's numbers, and the other subtracts them (docs/adr/0026).

Each seed expands to pseudo-random numbers, so the masks cancel in the sum over all sites, and hide each site's own
result. A site's *peers* are the other sites in that sum.
"""

from collections.abc import Mapping
from typing import Final, Literal

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey
from cryptography.hazmat.primitives.kdf.hkdf import HKDF, HKDFExpand

from edgetrain.common.x25519 import shared_secret
from edgetrain.contracts import PeerSeeds
from edgetrain.federated.masking.streams import SEED_BYTES, Mask

#: Enters every seed. Both sites of a pair must derive the same bytes, or their masks do not cancel.
PURPOSE: Final = "edgetrain/peers/1"


def derive_pairwise_seeds(key: X25519PrivateKey, site: str, peers: Mapping[str, str], context: str) -> PeerSeeds:
    """Return a site's seeds with each of its peers in one context.

    Args:
        key: the site's private key.
        site: the site's name.
        peers: each peer's public key in base64, by its name.
        context: the hash of the piece of work, such as a round's terms and model. Other work gets other seeds.

    Raises:
        ValueError: a peer's key is malformed, or is a point of low order.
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
    """Return the mask of a site's model update, or of its tally of metrics. The two masks are independent."""

    def expanded(seed: str) -> bytes:
        return HKDFExpand(hashes.SHA256(), SEED_BYTES, part.encode()).derive(bytes.fromhex(seed))

    return Mask(tuple(map(expanded, seeds.added)), tuple(map(expanded, seeds.subtracted)))
