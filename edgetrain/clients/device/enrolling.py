"""Enrol a device or a site in a deployment, with a code from its operator.

The code has two parts (`edgetrain/federated/fleet/codes.py`). Its secret shows the API that the device may join. Its
fingerprint identifies the *publisher's key*, with which the deployment signs models and roll-outs. The device checks
the key that the API returns against that fingerprint, and from then on runs only models signed with that key.

The commands in `edgetrain/cli/commands/device.py` call `join`. A site stores its files differently, so
`edgetrain/clients/site/membership.py` calls only `enrol_key`. The result is an `Identity`: the API's answer together
with the API's URL.
"""

from pathlib import Path

from edgetrain.clients.device.api import enrol
from edgetrain.clients.device.http import Http
from edgetrain.clients.device.identity import IDENTITY_FILE, Identity, check_api_url, device_key, write_identity
from edgetrain.common.p256 import PrivateKey, read_public
from edgetrain.common.text.option_words import option
from edgetrain.errors import ApiRefused, UsageError
from edgetrain.federated.fleet.codes import is_publisher, secret_of


def join(folder: Path, api: str, code: str, http: Http) -> Identity:
    """Create the device's private key in `folder`, send its public half to the URL `api`, and store the identity.

    After an interruption, repeat the same call: it uses the key that is already there.

    Raises:
        UsageError: the URL or the code is malformed, or the folder already belongs to a device.
        ApiRefused: the code is not valid, or the API's publisher key does not match the code.
        ApiUnavailable: the API does not answer.
    """
    address = check_api_url(api)
    secret_of(code)  # raises for a malformed code, before a key is created
    if (folder / IDENTITY_FILE).exists():
        raise UsageError(
            f"{folder} already belongs to an enrolled device: "
            f"choose another {option('folder')}, or delete this one to start again"
        )
    identity = enrol_key(http, address, code, device_key(folder))
    write_identity(folder, identity)
    return identity


def enrol_key(
    http: Http, address: str, code: str, key: PrivateKey, wake: str | None = None, *, is_site: bool = False
) -> Identity:
    """Send the public half of `key` to the API at `address`, and check its publisher's key. Raises as `join` does.

    `wake` is the ARN of the Lambda function by which the operator wakes a site in an AWS account. It is None for
    clients that poll. With `is_site`, the API words a refusal for a site's owner.
    """
    enrolment = enrol(http, address, secret_of(code), key, wake, is_site=is_site)
    if not is_publisher(code, read_public(enrolment.publisher_key)):
        raise ApiRefused(
            f"{address} returned a publisher key that does not match the code: the connection may be intercepted"
        )
    return Identity(**enrolment.model_dump(), api=address)
