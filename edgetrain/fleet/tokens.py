"""The token that a device signs for each request: a JSON Web Token (RFC 7519) with ES256 (RFC 7518, 3.4).

Only one algorithm and one format are accepted: any other header is refused before the signature is checked.
"""

import base64
import binascii
import json
from dataclasses import dataclass
from typing import Any, Final

from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature, encode_dss_signature
from pydantic import Field, ValidationError

from edgetrain import limits
from edgetrain.contracts import Contract, Identifier
from edgetrain.errors import TokenRefused
from edgetrain.fleet.purposes import Purpose, new_id
from edgetrain.support.p256 import PrivateKey, PublicKey, is_signed, sign

HEADER: Final = {"alg": "ES256", "typ": "JWT"}
#: Length of each of the two numbers in a signature.
NUMBER_BYTES: Final = 32
#: Longest accepted token; a valid one has about 400.
TOKEN_CHARACTERS: Final = 1_500


class Claims(Contract):
    """A token's claims: sender (`iss`), recipient (`aud`), validity in seconds since 1970 (`iat`, `exp`), and its own id (`jti`)."""

    iss: Identifier
    aud: str = Field(min_length=1, max_length=200)
    iat: int = Field(ge=0)
    exp: int = Field(ge=0)
    jti: Identifier


@dataclass(frozen=True)
class Token:
    """A parsed token that was not checked yet."""

    claims: Claims
    signed: bytes
    signature: bytes


def new_token(key: PrivateKey, device: str, audience: str, now: float, purpose: Purpose | None = None) -> str:
    """Create a token that is valid for `limits.DEVICE_TOKEN_SECONDS`; without a purpose it is valid for reading and changing."""
    start = int(now)
    claims = Claims(iss=device, aud=audience, iat=start, exp=start + limits.DEVICE_TOKEN_SECONDS, jti=new_id(purpose))
    signed = f"{_encoded(json.dumps(HEADER).encode())}.{_encoded(claims.model_dump_json().encode())}"
    r, s = decode_dss_signature(sign(key, signed.encode()))
    return f"{signed}.{_encoded(r.to_bytes(NUMBER_BYTES) + s.to_bytes(NUMBER_BYTES))}"


def read_token(text: str) -> Token:
    """Parse a token, to find out whose key must have signed it.

    Raises:
        TokenRefused: it is not a device's token.
    """
    parts = text.split(".") if len(text) <= TOKEN_CHARACTERS and text.isascii() else []
    if len(parts) != 3:
        raise TokenRefused("the token is malformed: expected three parts separated by dots")
    try:
        header: Any = json.loads(_decoded(parts[0]))
        claims = Claims.model_validate_json(_decoded(parts[1]), strict=True)
        signature = _decoded(parts[2])
    except (ValueError, RecursionError, ValidationError) as error:
        raise TokenRefused("the token cannot be read") from error
    if header != HEADER or len(signature) != 2 * NUMBER_BYTES:
        raise TokenRefused("the token is not signed with ES256")
    return Token(claims, f"{parts[0]}.{parts[1]}".encode(), signature)


def check_token(token: Token, key: PublicKey, audience: str, now: float) -> None:
    """Check a token for `audience` at the time `now`; the clocks may differ by `limits.DEVICE_CLOCK_SECONDS`.

    Raises:
        TokenRefused: it is signed by another key, is for another audience, has expired, is from the future, or is valid for too long.
    """
    r, s = (int.from_bytes(token.signature[start : start + NUMBER_BYTES]) for start in (0, NUMBER_BYTES))
    if not is_signed(key, encode_dss_signature(r, s), token.signed):
        raise TokenRefused("the token is not signed with the device's key")
    claims = token.claims
    if claims.aud != audience:
        raise TokenRefused("the token is for another deployment")
    if not 0 < claims.exp - claims.iat <= limits.DEVICE_TOKEN_SECONDS:
        raise TokenRefused(f"the token is valid for too long: expected at most {limits.DEVICE_TOKEN_SECONDS} seconds")
    if claims.iat > now + limits.DEVICE_CLOCK_SECONDS:
        raise TokenRefused("the token is from the future: the device's clock is wrong")
    if claims.exp <= now - limits.DEVICE_CLOCK_SECONDS:
        raise TokenRefused("the token has expired")


def _encoded(body: bytes) -> str:
    return base64.urlsafe_b64encode(body).rstrip(b"=").decode()


def _decoded(text: str) -> bytes:
    """Decode base64url without padding, and refuse any other spelling.

    Raises:
        ValueError: it is not base64url.
    """
    body = base64.b64decode(text + "=" * (-len(text) % 4), altchars=b"-_", validate=True)
    if _encoded(body) != text:
        raise binascii.Error("not the one spelling")
    return body
