"""Keys of X25519 (RFC 7748), a Diffie-Hellman key agreement. Public keys are written in base64.

Sites that mask their updates without a mask keeper use these keys. Each owner pins the public keys of the partner
sites, the *peers*, in the site's policy, and `edgetrain/clients/site/policy_file.py` checks them with `flaw_of`.
`edgetrain/federated/masking/peers.py` derives the masks of two peers from their `shared_secret`.
"""

import base64
from typing import Final

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey

#: The modulus of the curve's field. A public key is a little-endian number below it: a larger number would be a second
#: spelling of a smaller key.
PRIME: Final = 2**255 - 19


def public_text(key: X25519PrivateKey) -> str:
    """Return the public key in the form in which owners exchange it."""
    return base64.b64encode(key.public_key().public_bytes_raw()).decode()


def flaw_of(public: str) -> str | None:
    """Return why 32 bytes in base64 cannot be a public key, or None if they can.

    The reason is a phrase that follows the key's name in a message.
    """
    if int.from_bytes(base64.b64decode(public), "little") >= PRIME:
        return "is not a key of X25519"
    # A point of low order gives a secret of zeros with every private key, and the library refuses that result. So an
    # exchange with a random key detects such a point.
    try:
        shared_secret(X25519PrivateKey.generate(), public)
    except ValueError:
        return "is a point of low order, with which anybody could compute the secret"
    return None


def shared_secret(key: X25519PrivateKey, public: str) -> bytes:
    """Return the secret that only the owners of the two keys can compute.

    Raises `ValueError` for a point of low order.
    """
    return key.exchange(X25519PublicKey.from_public_bytes(base64.b64decode(public)))
