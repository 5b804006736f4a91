"""`POST /device/enrolment`: enrol a device or a site with a code that an operator has created.

The route needs no token: the secret code is the proof. The device sends its public key, against which the tokens of its
later requests are checked. A site enrols like a device and gets a second row. If it runs in an AWS account, it also
names the function through which it is *woken* when it has work.

`lambdas/api/public/` calls `enrol_device`. A code for a site is called an *invitation*, and its row has `site`. A
*fleet's* code has a `count`, and enrols that many devices. `server/state/fleet/codes.py` stores the codes.
"""

import hashlib
from collections.abc import Callable
from datetime import datetime
from functools import partial
from typing import Final

from edgetrain.common.p256 import fingerprint, public_pem, read_public
from edgetrain.contracts import DeviceRow, Enrolment, EnrolmentRequest, EnrolmentRow, SiteRow
from edgetrain.contracts.sites.answers import OBSTACLES
from edgetrain.errors import CodeRefused, KeyInvalid, RequestRefused
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters, read_body
from edgetrain.server.state.fleet.codes import CANCELLED
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.sites import SiteStore, Wake, region_of

#: Hexadecimal digits of a device's id.
ID_DIGITS: Final = 32
#: The explanation for the obstacle `gone`: to the operator's account, the site's function does not seem to exist.
NOT_ADMITTED: Final = (
    "the operator's account is denied lambda:InvokeFunction on its function SiteWake; check that function's policy, "
    "and the service control policies of the operator's organisation"
)


def enrol_device(
    devices: DeviceStore, sites: SiteStore, wake: Wake, now: Callable[[], datetime], request: Request
) -> Response:
    """Store the device's public key; the device's id is the beginning of the key's SHA-256.

    A device that missed the answer repeats the request with the same code and key, and gets the same answer.

    Raises:
        RequestRefused: the code is invalid, expired or cancelled, the key is invalid, or a site cannot be woken.
    """
    # This route has no query parameters, so this refuses any.
    parameters(request)
    enrolment = read_body(request, EnrolmentRequest)
    try:
        key = read_public(enrolment.public_key)
    except KeyInvalid as error:
        raise RequestRefused(str(error), code="body_invalid") from error
    device = fingerprint(key).hex()[:ID_DIGITS]
    # Codes are stored only by their hash. `use` gives `_check_wake` the code's row before the code is used up.
    digest = hashlib.sha256(enrolment.code.encode()).hexdigest()
    try:
        code = devices.codes.use(digest, device, now().timestamp(), partial(_check_wake, wake, enrolment.wake))
    except CodeRefused as error:
        raise _refused(request, str(error)) from error
    row = DeviceRow(
        device=device,
        name=code.name_device(device),
        public_key=public_pem(key),
        enrolled_at=now().isoformat(timespec="seconds"),
        is_site=code.site is not None,
    )
    if code.site is not None:
        joined = SiteRow(
            name=code.name, device=device, **code.site.model_dump(), wake=enrolment.wake, joined_at=row.enrolled_at
        )
        sites.change_site(code.name, partial(_joined, joined))
    if not devices.add_device(row):  # this key has enrolled before
        row = devices.device(device) or row
    elif code.count is not None and devices.codes.is_cancelled(digest, code):
        # The fleet's code was cancelled after this device used it. A suspension or revocation of the fleet may then
        # have missed the device, whose row did not exist yet, so the device is revoked here.
        devices.revoke(device, row.enrolled_at)
        raise _refused(request, CANCELLED)
    if row.revoked_at is not None:
        raise _refused(request, "the device's key was revoked: expected a new key")
    # The device names `audience` in its tokens, and checks the signatures of versions with `publisher_key`.
    reply = Enrolment(device=device, name=row.name, audience=code.audience, publisher_key=code.publisher_key)
    return Response(200, reply, {"Cache-Control": NO_STORE})


def _check_wake(wake: Wake, function: str | None, code: EnrolmentRow) -> None:
    """Refuse a site whose function is not in the invited account, or cannot be invoked from the operator's.

    `function` is the function's ARN, or None for a device and for a site on a server.
    """
    invited = None if code.site is None else code.site.account
    # The account is the fifth part of an ARN: `arn:aws:lambda:REGION:ACCOUNT:function:NAME`.
    account = None if function is None else function.split(":")[4]
    if invited != account:
        if code.site is None:
            meant = "a device"
        elif invited:
            meant = f"a site in account {invited}"
        else:
            meant = "a site on a server"
        raise RequestRefused(
            f"the code is for {meant}: use it there, or ask for another invitation", code="enrolment_refused"
        )
    # Without a message, `wake` makes a dry run, which only tests whether the function may be invoked.
    if function is not None and (obstacle := wake(function, None)) is not None:
        cause = NOT_ADMITTED if obstacle == "gone" else OBSTACLES[obstacle].format(region=region_of(function))
        raise RequestRefused(
            f"the site cannot be woken: {cause}. The invitation stays valid: join again afterwards",
            code="enrolment_refused",
        )


def _joined(fresh: SiteRow, stored: SiteRow | None) -> SiteRow:
    """Return the row to store under a site's name: `fresh`, or the `stored` one if that site repeats its request.

    Raises `RequestRefused` if another site has the name, and has not left.
    """
    if stored is not None and stored.device == fresh.device:
        return stored
    if stored is not None and stored.left_at is None:
        raise RequestRefused(
            f"another site {fresh.name} has joined: ask for an invitation with another name", code="enrolment_refused"
        )
    # A new stack or folder joins with an empty log, and learns from this what the name has spent.
    return fresh if stored is None else fresh.declaring(None, stored.spending)


def _refused(request: Request, why: str) -> RequestRefused:
    """Return the refusal of a code, with the advice for a site's owner or for a device's."""
    # An unknown code does not show whom it was for, so the caller says what it is.
    if request.headers.get("x-enrolling") == "site":
        advice = "ask the operator for a new invitation"
    else:
        advice = "create a new code with `edgetrain devices enrol NAME`"
    return RequestRefused(f"{why} ({advice})", code="enrolment_refused")
