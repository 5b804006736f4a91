"""The enrolment code of a device: a secret, and the fingerprint of the publisher's key.

The *publisher's key* signs the orders that tell devices which version to run (ADR 18). A device proves with the secret
that it may enrol. It takes the fingerprint from the code that its owner enters, and not from the API's answer. So it
accepts only the real publisher's key, even if an attacker answers in place of the API.

Both parts are in base32. People may type a code, so letter case and surrounding spaces are ignored.
"""

import base64
import secrets
from typing import Final

from edgetrain.common.p256 import PublicKey, fingerprint
from edgetrain.errors import UsageError

SECRET_BYTES: Final = 20
#: Bytes of the key's SHA-256: enough to make finding another key with the same fingerprint infeasible.
FINGERPRINT_BYTES: Final = 15


def new_code(publisher: PublicKey) -> str:
    """Create a random code, `SECRET-FINGERPRINT`, from letters and digits that are not mistaken for one another."""
    return f"{_text(secrets.token_bytes(SECRET_BYTES))}-{_publisher_part(publisher)}"


def secret_of(code: str) -> str:
    """Return the secret part of a code. The API receives it and stores only its SHA-256.

    Raises:
        UsageError: the code is malformed.
    """
    secret, dash, rest = code.strip().upper().partition("-")
    # A character of base32 has 5 bits. Both sizes are multiples of 5 bytes, so there is no padding.
    if not dash or len(secret) != SECRET_BYTES * 8 // 5 or len(rest) != FINGERPRINT_BYTES * 8 // 5:
        raise UsageError("the code is invalid: expected the output of `edgetrain devices enrol NAME`")
    return secret


def is_publisher(code: str, publisher: PublicKey) -> bool:
    """Return whether a key matches the code's fingerprint."""
    return secrets.compare_digest(code.strip().upper().partition("-")[2].encode(), _publisher_part(publisher).encode())


def _publisher_part(publisher: PublicKey) -> str:
    return _text(fingerprint(publisher)[:FINGERPRINT_BYTES])


def _text(body: bytes) -> str:
    return base64.b32encode(body).decode()
