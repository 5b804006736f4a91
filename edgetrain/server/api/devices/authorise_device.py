"""Authorise calls to `/device/...` by a token that the device signed with its key; the state table has the public key.

API Gateway caches the answer for `limits.DEVICE_AUTHORISED_SECONDS`, so a revoked device may continue for that long.
The cache does not let a request be replayed that changes something: its route records the token as used, and refuses it
the next time (`edgetrain.server.api.callers`).

This is the API's Lambda authoriser for devices and sites (`lambdas/api/authorise_device/`). A token is a JSON Web Token
(`federated/fleet/tokens.py`). Its claims are the device's id `iss`, the token's own id `jti`, and its expiry `exp`.
"""

from collections.abc import Callable, Mapping
from typing import Final

from edgetrain import limits
from edgetrain.common.p256 import read_public
from edgetrain.errors import TokenRefused
from edgetrain.federated.fleet.tokens import check_token, read_token
from edgetrain.server.state.fleet.devices import DeviceStore

SCHEME: Final = "bearer "
#: Seconds for which a token may still be accepted after it expires, because of clock differences and cached answers.
AFTER_ITS_END: Final = limits.DEVICE_CLOCK_SECONDS + limits.DEVICE_AUTHORISED_SECONDS


def authorise_device(devices: DeviceStore, audience: str, now: Callable[[], float], header: str) -> Mapping[str, str]:
    """Return the caller of a request by its `Authorization` header. Routes get the result as `Request.caller`.

    Args:
        devices: Has the devices' public keys.
        audience: The `aud` that a token must have, which identifies this deployment.
        now: Returns the time, in seconds since 1970.
        header: The header's value.

    Returns:
        `device` (its id), `token` (the token's id) and `until`, the time in seconds since 1970 until which a used token
            must be remembered. A site also has its name as `site`, and a suspended caller has `suspended_at`.

    Raises:
        TokenRefused: the device is unknown or revoked, or the token is invalid.
    """
    if header[: len(SCHEME)].lower() != SCHEME:
        raise TokenRefused("the Authorization header is malformed: expected Bearer and a token")
    token = read_token(header[len(SCHEME) :].strip())
    claims = token.claims
    # The claims are not verified yet. They only select the key with which `check_token` checks the signature, the
    # audience and the times.
    row = devices.device(claims.iss)
    if row is None:
        raise TokenRefused(f"device {claims.iss} is unknown")
    check_token(token, read_public(row.public_key), audience, now())
    if row.revoked_at is not None:
        raise TokenRefused(f"device {claims.iss} was revoked on {row.revoked_at}")
    # A suspended caller is let through, because it still gets models. The routes decide what it may do.
    site = {"site": row.name} if row.is_site else {}
    suspended = {} if row.suspended_at is None else {"suspended_at": row.suspended_at}
    return {"device": claims.iss, "token": claims.jti, "until": str(claims.exp + AFTER_ITS_END), **site, **suspended}
