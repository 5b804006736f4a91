"""The token that a device signs for its requests: a JSON Web Token (RFC 7519) with ES256 (RFC 7518, 3.4).

A device or a site creates it with its private key (`new_token`). The API's authoriser
(`server/api/devices/authorise_device.py`) parses it with `read_token`, looks up the public key of the device that it
names, and then calls `check_token`. This module keeps no state, so it does not detect a token that is used twice.

Only one algorithm and one format are accepted: any other header is refused before the signature is checked.
"""

import re
from dataclasses import dataclass
from typing import Final

import jwt
from pydantic import Field, ValidationError

from edgetrain import limits
from edgetrain.common.p256 import PrivateKey, PublicKey
from edgetrain.contracts import Contract, Identifier
from edgetrain.errors import TokenRefused
from edgetrain.federated.fleet.purposes import Purpose, new_id

ALGORITHM: Final = "ES256"
HEADER: Final = {"alg": ALGORITHM, "typ": "JWT"}
#: Three parts in base64url without padding. The signature has 64 bytes, and only one spelling:
#: 86 characters, of which the last has four unused bits. These are zero only in A, Q, g and w.
SHAPE: Final = re.compile(r"[\w-]+\.[\w-]+\.[\w-]{85}[AQgw]", re.ASCII)
#: The most characters of an accepted token; a valid one has about 400.
TOKEN_CHARACTERS: Final = 1_500


class Claims(Contract):
    """A token's claims.

    These are its sender (`iss`), its recipient (`aud`), its validity in seconds since 1970 (`iat`, `exp`), and its own
    id (`jti`).
    """

    iss: Identifier
    aud: str = Field(min_length=1, max_length=200)
    iat: int = Field(ge=0)
    exp: int = Field(ge=0)
    jti: Identifier


@dataclass(frozen=True)
class Token:
    """A parsed token whose signature and claims are not checked yet. `text` is the token as it was sent."""

    claims: Claims
    text: str


def new_token(key: PrivateKey, device: str, audience: str, now: float, purpose: Purpose | None = None) -> str:
    """Create a token that is valid for `limits.DEVICE_TOKEN_SECONDS`.

    Args:
        key: the device's private key.
        device: the device's id.
        audience: names the deployment that the token is for.
        now: the time, in seconds since 1970.
        purpose: "read" for requests that only read, or "change" for one that changes something. Without a purpose, the
            token is valid for both.
    """
    start = int(now)
    # The purpose is a prefix of the token's id.
    claims = Claims(iss=device, aud=audience, iat=start, exp=start + limits.DEVICE_TOKEN_SECONDS, jti=new_id(purpose))
    return jwt.encode(claims.model_dump(), jwt.Key.load(key, ALGORITHM), ALGORITHM)


def read_token(text: str) -> Token:
    """Parse a token, to find out whose key must have signed it.

    Raises:
        TokenRefused: it is not a device's token.
    """
    if len(text) > TOKEN_CHARACTERS or not SHAPE.fullmatch(text):
        raise TokenRefused("the token is malformed: expected three parts separated by dots")
    try:
        parts = jwt.decode_complete(text, options={"verify_signature": False})
        claims = Claims.model_validate(parts["payload"], strict=True)
    except (jwt.InvalidTokenError, RecursionError, ValidationError) as error:
        raise TokenRefused("the token cannot be read") from error
    if parts["header"] != HEADER:
        raise TokenRefused("the token is not signed with ES256")
    return Token(claims, text)


def check_token(token: Token, key: PublicKey, audience: str, now: float) -> None:
    """Check a token for `audience` at the time `now`; the clocks may differ by `limits.DEVICE_CLOCK_SECONDS`.

    Raises:
        TokenRefused: it is signed by another key, is for another audience, has expired, is from the future,
            or is valid for too long.
    """
    try:
        # This checks only the signature. The claims are checked below, against `now` and not the system's clock.
        jwt.PyJWS().decode(token.text, jwt.Key.load(key, ALGORITHM), [ALGORITHM])
    except jwt.InvalidTokenError as error:
        raise TokenRefused("the token is not signed with the device's key") from error
    claims = token.claims
    if claims.aud != audience:
        raise TokenRefused("the token is for another deployment")
    if not 0 < claims.exp - claims.iat <= limits.DEVICE_TOKEN_SECONDS:
        raise TokenRefused(f"the token is valid for too long: expected at most {limits.DEVICE_TOKEN_SECONDS} seconds")
    if claims.iat > now + limits.DEVICE_CLOCK_SECONDS:
        raise TokenRefused("the token is from the future: the device's clock is wrong")
    if claims.exp <= now - limits.DEVICE_CLOCK_SECONDS:
        raise TokenRefused("the token has expired")
