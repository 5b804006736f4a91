"""Store a device's identity: its private key, which never leaves the device, and its enrolment.

To *enrol*, a device creates a key pair, and sends the public key to the API with a code from the operator. The reply,
an `Enrolment`, has the device's id and name, the audience of the tokens that it will sign, and the *publisher's* public
key. The publisher is the deployment's key that signs models and roll-outs.

`enrolling.py` writes `key.pem` and `device.json` into the device's folder, and `starting.py` reads them. Sites enrol in
the same way, so they also use `Identity` and the checks of URLs.
"""

from pathlib import Path
from typing import Final
from urllib.parse import SplitResult, urlsplit

from pydantic import ValidationError

from edgetrain.clients.device.home import IDENTITY_FILE as IDENTITY_FILE
from edgetrain.common.p256 import PrivateKey, PublicKey, new_key, private_pem, read_private, read_public
from edgetrain.common.text.option_words import option
from edgetrain.common.whole_files import OWNER_ONLY, replace_file
from edgetrain.contracts import Enrolment
from edgetrain.contracts.base import optional
from edgetrain.errors import DeviceNotEnrolled, KeyInvalid, UsageError

KEY_FILE: Final = "key.pem"
#: Hosts for which HTTP without TLS is allowed: this machine.
HERE: Final = ("localhost", "127.0.0.1", "::1")


class Identity(Enrolment):
    """`device.json`: the enrolment, and the API's URL."""

    api: str
    #: The device's name in its audit logs, once it has a budget file. It shows if that file is lost.
    budget_name: str | None = optional()

    @property
    def publisher(self) -> PublicKey:
        """Return the key that must have signed models and roll-outs."""
        return read_public(self.publisher_key)


def _split_url(url: str) -> SplitResult:
    """Return the parts of a URL. They are all empty if it cannot be parsed, as with a bracket that is not closed."""
    try:
        return urlsplit(url)
    except ValueError:
        return urlsplit("")


def is_on_this_machine(url: str) -> bool:
    """Return whether a URL's host is this machine, as that of an embedded cloud is."""
    host = _split_url(url).hostname or ""
    return host in HERE or host.endswith(".localhost")


def check_api_url(url: str) -> str:
    """Return the API's URL without a trailing slash.

    Raises:
        UsageError: it is not a valid URL, or is not encrypted.
    """
    parts = _split_url(url)
    host = parts.hostname or ""
    local = is_on_this_machine(url)
    if not host or parts.query or parts.fragment or not (parts.scheme == "https" or (parts.scheme == "http" and local)):
        raise UsageError(
            f"the API's URL is {url!r}: expected ApiUrl from `edgetrain outputs`, which starts with https://"
        )
    return url.rstrip("/")


def device_key(folder: Path) -> PrivateKey:
    """Return the private key in the device's folder. A missing one is created, in a file that only its owner can read.

    Raises:
        UsageError: the folder cannot be written.
        KeyInvalid: the file is damaged.
    """
    file = folder / KEY_FILE
    if not file.exists():
        try:
            folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        except OSError as error:
            raise UsageError(
                f"{folder} is not writable ({error.strerror}): choose another folder with {option('folder')}"
            ) from error
        replace_file(file, private_pem(new_key()), OWNER_ONLY)
    return read_private(file.read_bytes())


def write_identity(folder: Path, identity: Identity) -> None:
    """Store the device's identity."""
    replace_file(folder / IDENTITY_FILE, identity.model_dump_json(indent=2).encode())


def read_identity(folder: Path) -> tuple[Identity, PrivateKey]:
    """Return the device's identity and its key.

    Raises:
        DeviceNotEnrolled: the folder has no identity, or a damaged one.
    """
    how = "enrol it with `edgetrain device enrol --api URL --code CODE`"
    try:
        identity = Identity.model_validate_json((folder / IDENTITY_FILE).read_bytes())
        return identity, read_private((folder / KEY_FILE).read_bytes())
    except OSError as error:
        raise DeviceNotEnrolled(f"{folder} has no enrolled device: {how}") from error
    except (ValidationError, KeyInvalid) as error:
        raise DeviceNotEnrolled(f"the device's identity in {folder} is damaged: {how} in a new folder") from error
