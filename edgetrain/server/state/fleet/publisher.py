"""Sign with the publisher's key, which never leaves KMS.

The *publisher* is the deployment's signing key, an ECDSA key on the curve P-256. `rollouts.py` signs the manifests of
versions and the orders of roll-outs with it. A device gets the public key when it enrols (`enrolling.py`), and accepts
only models and orders with a valid signature.
"""

import hashlib
from dataclasses import dataclass
from typing import Any, Final, Protocol

from edgetrain.common.p256 import PublicKey, read_public_der

ALGORITHM: Final = "ECDSA_SHA_256"


class KeyService(Protocol):
    """The methods of the KMS client that are used."""

    def get_public_key(self, *, KeyId: str) -> Any:  # noqa: N803 (KMS's names)
        """Return a dictionary with `PublicKey` (DER)."""
        ...

    def sign(self, *, KeyId: str, Message: bytes, MessageType: str, SigningAlgorithm: str) -> Any:  # noqa: N803
        """Return a dictionary with `Signature` (DER)."""
        ...


@dataclass(frozen=True)
class Publisher:
    """Signs for a deployment, with the KMS key `key_id`.

    That id is also the audience (`aud`) of the tokens with which devices call the API. It suits that purpose because
    the key lasts as long as the deployment's data.
    """

    kms: KeyService
    key_id: str

    def public_key(self) -> PublicKey:
        """Return the public key, for verifying signatures."""
        return read_public_der(self.kms.get_public_key(KeyId=self.key_id)["PublicKey"])

    def sign(self, message: bytes) -> bytes:
        """Return a signature of the bytes (DER).

        Sends only their SHA-256, because KMS limits the length of messages.
        """
        digest = hashlib.sha256(message).digest()
        reply = self.kms.sign(KeyId=self.key_id, Message=digest, MessageType="DIGEST", SigningAlgorithm=ALGORITHM)
        signature: bytes = reply["Signature"]
        return signature
