"""Enrol a device in a deployment, with a code from its operator.

The code has a secret, which shows the API that the device may join. It also identifies the publisher's key, so that the
device can check the key that the API returns: from then on it runs only models signed with that key.
"""

from pathlib import Path

from edgetrain.clients.device.api import enrol
from edgetrain.clients.device.disk import Disk
from edgetrain.clients.device.http import Http
from edgetrain.clients.device.identity import IDENTITY_FILE, Identity, check_api_url, device_key, write_identity
from edgetrain.common.p256 import PrivateKey, read_public
from edgetrain.errors import ApiRefused, UsageError
from edgetrain.federated.fleet.codes import is_publisher, secret_of


def join(folder: Path, api: str, code: str, http: Http, disk: Disk) -> Identity:
    """Create a key in `folder`, send its public part, and store the device's identity.

    After an interruption, repeat the same call.

    Raises:
        UsageError: the URL or the code is malformed, or the folder already belongs to a device.
        ApiRefused: the code is not valid, or the API's publisher key does not match the code.
        ApiUnavailable: the API does not answer.
    """
    address = check_api_url(api)
    secret_of(code)  # a malformed code creates no key
    if (folder / IDENTITY_FILE).exists():
        raise UsageError(
            f"{folder} already belongs to an enrolled device: choose another --folder, "
            "or delete this one to start again"
        )
    identity = enrol_key(http, address, code, device_key(folder, disk))
    write_identity(folder, identity, disk)
    return identity


def enrol_key(
    http: Http, address: str, code: str, key: PrivateKey, wake: str | None = None, *, is_site: bool = False
) -> Identity:
    """Enrol a key, and check that the API is the one that made the code. Raises as `join` does.

    `wake` is the function that wakes a site. With `is_site`, a refusal has the advice for a site's owner.
    """
    enrolment = enrol(http, address, secret_of(code), key, wake, is_site=is_site)
    if not is_publisher(code, read_public(enrolment.publisher_key)):
        raise ApiRefused(
            f"{address} returned a publisher key that does not match the code: the connection may be intercepted"
        )
    return Identity(**enrolment.model_dump(), api=address)
