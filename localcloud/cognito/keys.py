"""Signing keys of user pools: one key pair for each pool.

moto signs the tokens of `InitiateAuth` with one key for all pools, and calls it `dummy`.
The key is an attribute of the pool, so each pool is given its own, and moto signs with it from then on.
The set of public keys lists it under both names. A token of one pool is never valid in another.
"""

import re
import threading
from typing import Any, Final

from joserfc.jwk import KeySet, RSAKey

from localcloud.place import ACCOUNT

KEY_BITS: Final = 2048
ALGORITHM: Final = "RS256"
#: The key id in tokens that moto signs.
MOTO_KEY_ID: Final = "dummy"
#: The format of the issuer in tokens.
ISSUER: Final = re.compile(r"https://cognito-idp\.([a-z0-9-]+)\.amazonaws\.com/([\w-]+)")

_making = threading.Lock()


def issuer_of(pool: Any) -> str:
    """Return the issuer (`iss`) of a pool's tokens."""
    return f"https://cognito-idp.{pool.region}.amazonaws.com/{pool.id}"


def signing_key(pool: Any) -> RSAKey:
    """Return the private key of moto's `pool`. The first call creates it."""
    with _making:
        key: RSAKey = pool.json_web_key
        if key.kid == MOTO_KEY_ID:
            key = RSAKey.generate_key(KEY_BITS, {"use": "sig", "alg": ALGORITHM}, auto_kid=True)
            pool.json_web_key = key
    return key


def key_set(pool: Any) -> KeySet:
    """Return the public keys of a pool."""
    public = signing_key(pool).as_dict(private=False)
    return KeySet([RSAKey.import_key(public), RSAKey.import_key({**public, "kid": MOTO_KEY_ID})])


def public_keys(issuer: str) -> KeySet | None:
    """Return the keys that verify tokens of `issuer` (`https://cognito-idp.REGION.amazonaws.com/POOL`).

    Returns None if the issuer is not a pool of this cloud.
    """
    # Importing this name loads moto's Cognito, which is slow, so that waits until a token is verified.
    from localcloud.moto_internals import cognitoidp_backends

    match = ISSUER.fullmatch(issuer)
    if match is None:
        return None
    region, pool_id = match.groups()
    backends = cognitoidp_backends[ACCOUNT]
    pool = backends[region].user_pools.get(pool_id) if region in backends else None
    return None if pool is None else key_set(pool)
