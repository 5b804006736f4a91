"""Encryption of seeds for the mask keeper: HPKE (RFC 9180) in base mode, with P-256, HKDF-SHA256 and AES-128-GCM.

To *seal* a seed is to encrypt it, and to *open* it is to decrypt it; this is unrelated to a round's seal. The context,
HPKE's `info`, names the sum for which the seed may be used. With another context the seed cannot be opened.

In secure aggregation, a client expands a random *seed* into its mask, and sends the sealed seed with its update
(`drawing.py`). The keeper opens the seeds of a round, and returns only the sum of their masks (`keeper.py`). Both
compute the context with `encode_context`, so a change to it needs a new version.
"""

import base64
from typing import Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hpke, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from edgetrain.common.p256 import PrivateKey, PublicKey
from edgetrain.contracts import MaskedRound, Masks
from edgetrain.federated.masking.streams import SEED_BYTES
from edgetrain.migrations.protocol.masks import encode_first_context

SUITE: Final = hpke.Suite(hpke.KEM.P256, hpke.KDF.HKDF_SHA256, hpke.AEAD.AES_128_GCM)
#: The beginning of every context, which separates it from any other use of the key.
PURPOSE: Final = "edgetrain mask"


def encode_context(
    asked: Masks | MaskedRound, run_id: str, round_number: int, client: str, size: int | None, noise: int | None
) -> bytes:
    """Return the context to which a client binds its seed.

    Slashes separate its parts, and no part contains one.

    Args:
        asked: The run's terms for masks, as the client (`Masks`) or the keeper (`MaskedRound`) gets them. `nonce`
            distinguishes runs with the same id, `fewest` is the fewest clients whose masks the keeper may sum, and
            `version` is that of the context.
        run_id: The run.
        round_number: The round.
        client: The client's id.
        size: The bytes of a masked number.
        noise: The standard deviation of the noise that the keeper must add, in steps of the fixed-point sum, or None.
    """
    parts = [asked.nonce, run_id, str(round_number), client, str(asked.fewest)]
    if asked.version == 1:
        return encode_first_context(parts, noise)
    return "/".join([f"{PURPOSE} {asked.version}", *parts, str(size), str(noise or 0)]).encode()


def encode_public_key(key: PrivateKey) -> str:
    """Return the public half of the keeper's key as clients receive it: an uncompressed point, in base64."""
    point = key.public_key().public_bytes(serialization.Encoding.X962, serialization.PublicFormat.UncompressedPoint)
    return base64.b64encode(point).decode()


def seal_seed(seed: bytes, keeper: str, context: bytes) -> str:
    """Encrypt a mask's seed to the mask keeper's public key, bound to `context`, and return it in base64.

    `keeper` is that key, as `encode_public_key` returns it.

    Raises:
        ValueError: the key is not a point on the curve.
    """
    key: PublicKey = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), base64.b64decode(keeper))
    return base64.b64encode(SUITE.encrypt(seed, key, info=context)).decode()


def open_seed(sealed: str, key: PrivateKey, context: bytes) -> bytes | None:
    """Decrypt a mask's seed. Return None if it is invalid, or was encrypted for another key or in another context."""
    try:
        seed = SUITE.decrypt(base64.b64decode(sealed), key, info=context)
    except InvalidTag, ValueError:
        return None
    return seed if len(seed) == SEED_BYTES else None
