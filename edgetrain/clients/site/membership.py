"""Let a site join a federation with an invitation's code, and leave it.

The site's private key is created in its own bucket or folder, and never leaves it. Joining and leaving are recorded in
the audit log.

The `policy` is the site's own configuration, with its name and the URL of the operator's API. `store` is the site's
bucket or folder. A site enrols and signs its requests as a device does, so it uses the devices' code.
"""

import time
from collections.abc import Callable

from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.enrolling import enrol_key
from edgetrain.clients.device.http import Http
from edgetrain.clients.device.identity import Identity, check_api_url
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.common.p256 import new_key, private_pem, read_private
from edgetrain.contracts import AuditRecord, SitePolicy
from edgetrain.errors import ApiRefused, DeviceRefused, SiteInvalid
from edgetrain.storage.base import ObjectStore, find_record


def join(store: ObjectStore, http: Http, policy: SitePolicy, code: str, wake: str | None) -> None:
    """Enrol the site, unless it has joined. After an interruption, repeat the call.

    `wake` is the ARN of the function by which the operator wakes the site. It is None for a server, which polls.

    Raises:
        SiteInvalid: the API refuses the code, or is not the one that made it. `identity_of` checks the site's name.
        ApiUnavailable: the API does not answer.
    """
    if has_joined(store):
        return
    # A repeated call keeps the key of the first one, which the API may have enrolled already.
    store.put_once(layout.KEY_FILE, private_pem(new_key()))
    try:
        identity = enrol_key(
            http, check_api_url(policy.api or ""), code, read_private(store.get(layout.KEY_FILE)), wake, is_site=True
        )
    except ApiRefused as error:
        raise SiteInvalid(str(error)) from error
    AuditLog(store).append(
        AuditRecord(event="joined", policy=policy.sha256, reason=f"as {identity.name} at {identity.api}")
    )
    # This comes last, because `has_joined` looks for it.
    store.put(layout.ENROLMENT, identity.model_dump_json().encode())


def has_joined(store: ObjectStore) -> bool:
    """Return whether the site has an identity."""
    return store.find(layout.ENROLMENT) is not None


def identity_of(store: ObjectStore, policy: SitePolicy) -> Identity:
    """Return the site's enrolment, with the API's URL from the policy in place of the one at which it has joined.

    Raises:
        SiteInvalid: the site has not joined, or under another name.
    """
    identity = find_record(store, layout.ENROLMENT, Identity)
    if identity is None:
        raise SiteInvalid(f"site {policy.name} has not joined: run `edgetrain site join`")
    if identity.name != policy.name:
        raise SiteInvalid(
            f"name is {policy.name}, but the site has joined as {identity.name}: expected this name in its policy"
        )
    return identity.model_copy(update={"api": check_api_url(policy.api or "")})


def api_of(store: ObjectStore, http: Http, policy: SitePolicy, clock: Callable[[], float] = time.time) -> DeviceApi:
    """Return the API as the site sees it. Raises as `identity_of` does."""
    return DeviceApi(identity_of(store, policy), read_private(store.get(layout.KEY_FILE)), http, clock=clock)


def leave(store: ObjectStore, http: Http, policy: SitePolicy) -> None:
    """Tell the operator, and delete the site's key. The audit log and its budgets stay.

    Raises:
        SiteInvalid: the site has not joined.
        ApiUnavailable: the API does not answer; nothing was changed.
    """
    reason = None
    try:
        api_of(store, http, policy).site_leave()
    # The API no longer accepts the site's key, so only the site's own part of leaving remains.
    except DeviceRefused:
        reason = "the operator had removed the site"
    AuditLog(store).append(AuditRecord(event="left", policy=policy.sha256, reason=reason))
    # `IDENTITY` is the folder with the site's keys and its enrolment. All versions of its objects are deleted, so that
    # a versioned bucket keeps no copy of a key.
    store.delete(list(store.versions(layout.IDENTITY)))
