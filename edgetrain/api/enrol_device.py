"""`POST /device/enrolment`: enrol a device with a code that an operator of the account created."""

import hashlib
from collections.abc import Callable
from datetime import datetime
from typing import Final

from edgetrain.api.http import NO_STORE, Request, Response, parameters, read_body
from edgetrain.contracts import DeviceRow, Enrolment, EnrolmentRequest
from edgetrain.errors import KeyInvalid, RequestRefused
from edgetrain.stores.devices import DeviceStore
from edgetrain.support.p256 import fingerprint, public_pem, read_public

#: Hexadecimal digits of a device's id.
ID_DIGITS: Final = 32


def enrol_device(devices: DeviceStore, now: Callable[[], datetime], request: Request) -> Response:
    """Store the device's public key; the device's id is the beginning of the key's SHA-256.

    A device that missed the answer repeats the request with the same code and key, and gets the same answer.

    Raises:
        RequestRefused: the code is invalid or expired, or the key is invalid.
    """
    parameters(request)
    enrolment = read_body(request, EnrolmentRequest)
    try:
        key = read_public(enrolment.public_key)
    except KeyInvalid as error:
        raise RequestRefused(str(error), code="body_invalid") from error
    device = fingerprint(key).hex()[:ID_DIGITS]
    code = devices.use_code(hashlib.sha256(enrolment.code.encode()).hexdigest(), device, now().timestamp())
    if code is None:
        raise _refused("the code is unknown, already used, or has expired")
    row = DeviceRow(
        device=device,
        name=code.name,
        public_key=public_pem(key),
        enrolled_at=now().isoformat(timespec="seconds"),
    )
    if not devices.add_device(row):
        row = devices.device(device) or row
    if row.revoked_at is not None:
        raise _refused("the device's key was revoked: expected a new key")
    reply = Enrolment(device=device, name=row.name, audience=code.audience, publisher_key=code.publisher_key)
    return Response(200, reply, {"Cache-Control": NO_STORE})


def _refused(why: str) -> RequestRefused:
    return RequestRefused(f"{why} (create a new code with `edgetrain devices enrol NAME`)", code="enrolment_refused")
