"""Look up the embedded cloud's KMS keys and their policies, and check whether a service may use them.

The keys are moto's records. A `Need` is a permission that a request requires: an action, a resource, and the request's
condition keys, whose names are in lower case.
"""

import base64
from functools import lru_cache
from typing import Any, Final

from localcloud.iam.evaluator import Permissions, Question, decide
from localcloud.iam.needs import Need, Values
from localcloud.iam.policies import Policy
from localcloud.iam.principals import Principal
from localcloud.place import ACCOUNT, REGION

#: A key's id is a UUID.
KEY_ID_BYTES: Final = 36


def backend() -> Any:
    """Return moto's KMS back end of the only account and region."""
    # Importing this name loads moto's KMS, which is slow, so that happens on first use.
    from localcloud.moto_internals import kms_backends

    return kms_backends[ACCOUNT][REGION]


def keys() -> dict[str, Any]:
    """Return moto's keys by id."""
    by_id: dict[str, Any] = backend().keys
    return by_id


def find_key(name: str) -> Any:
    """Return a key by id, ARN or alias, or None."""
    # A key's ARN ends with `:key/ID`. An alias is `alias/NAME`, or an ARN that ends so.
    key_id, _, alias = name.rpartition(":key/")[2].partition("alias/")
    return keys().get(backend().get_key_id_from_alias(f"alias/{alias}") if alias else key_id)


def key_of_ciphertext(blob: str | None) -> str | None:
    """Return the id of the key that encrypted a ciphertext (base64), or None. moto stores the id at its start."""
    try:
        return None if blob is None else base64.b64decode(blob)[:KEY_ID_BYTES].decode("ascii")
    except ValueError:
        return None


def key_policy(name: str) -> Policy | None:
    """Return the policy of a key, or None."""
    key = find_key(name)
    return None if key is None else _read(key.policy)


def use_of(key: Any, action: str, service: str, **encryption_context: str) -> Need:
    """Return the permission that is needed if a service, such as `s3`, uses a key on a caller's behalf.

    The names in `encryption_context` have `_` in place of `:`, as in `aws_s3_arn`.
    """
    context = {f"kms:encryptioncontext:{name.replace('_', ':')}": value for name, value in encryption_context.items()}
    return Need(action, key.arn, {**_through(service), **context})


def opens(need: Need, who: Principal, context: Values | None = None) -> bool:
    """Return whether the policy of the key in `need` allows that use to `who`, a service that acts for itself.

    A service has no IAM policies, hence the empty `Permissions`. `context` has further condition keys of the request.
    """
    question = Question(need.action, need.resource, {**need.context, **(context or {})}, key_policy(need.resource))
    return decide(question, who, Permissions()).allowed


def _through(service: str) -> dict[str, str]:
    """Return the condition keys of a request that reaches KMS through this service."""
    return {"kms:viaservice": f"{service}.{REGION}.amazonaws.com", "kms:calleraccount": ACCOUNT}


@lru_cache(maxsize=64)
def _read(document: str) -> Policy:
    """Parse a key's policy. A condition key that the embedded cloud does not know counts as absent."""
    return Policy.parse(document, "KeyPolicy", strictly=False)
