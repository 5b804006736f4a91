"""Keys of X25519 (RFC 7748), whose public halves are written in base64."""

import base64
from typing import Final

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey

#: Larger numbers are other spellings of keys below this prime.
PRIME: Final = 2**255 - 19


def public_text(key: X25519PrivateKey) -> str:
    """Return the public key in the form in which owners exchange it."""
    return base64.b64encode(key.public_key().public_bytes_raw()).decode()


def flaw_of(public: str) -> str | None:
    """Return why 32 bytes in base64 cannot be a public key, or None if they can."""
    if int.from_bytes(base64.b64decode(public), "little") >= PRIME:
        return "is not a key of X25519"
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
