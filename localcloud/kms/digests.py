"""Sign and verify message digests. moto would treat a digest as the message itself."""

import base64
from collections.abc import Mapping
from typing import Any, Final

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.utils import Prehashed

from localcloud.json_api import Refused, json_reply
from localcloud.kms.keys import find_key
from localcloud.wsgi import Reply

OPERATIONS: Final = frozenset({"Sign", "Verify"})
HASHES: Final[dict[str, hashes.HashAlgorithm]] = {
    "ECDSA_SHA_256": hashes.SHA256(),
    "ECDSA_SHA_384": hashes.SHA384(),
    "ECDSA_SHA_512": hashes.SHA512(),
}


def brings_digest(operation: str, parameters: Mapping[str, Any]) -> bool:
    """Return whether a request contains a digest instead of a message."""
    return operation in OPERATIONS and parameters.get("MessageType") == "DIGEST"


def answer_digest(operation: str, parameters: Mapping[str, Any]) -> Reply:
    """Sign a digest, or verify its signature, with an elliptic curve key. Other keys are not supported.

    Raises:
        Refused: with KMS's reason.
    """
    key = find_key(str(parameters["KeyId"]))
    algorithm = str(parameters["SigningAlgorithm"])
    if key is None:
        raise Refused("NotFoundException", f"Key '{parameters['KeyId']}' does not exist")
    if algorithm not in HASHES or algorithm not in (key.signing_algorithms or ()):
        raise Refused("InvalidKeyUsageException", f"the embedded cloud signs no digest by {algorithm} with this key")
    if not key.enabled:
        raise Refused("DisabledException", f"{key.arn} is disabled.")
    digest = base64.b64decode(parameters["Message"])
    method = HASHES[algorithm]
    if len(digest) != method.digest_size:
        raise Refused("ValidationException", f"Digest is invalid length for algorithm {algorithm}.")
    # The first attribute is moto's wrapper, and the second is the key of `cryptography` in it.
    private = key.private_key.private_key
    common_fields = {"KeyId": key.arn, "SigningAlgorithm": algorithm}
    if operation == "Sign":
        signature = private.sign(digest, ec.ECDSA(Prehashed(method)))
        return json_reply({**common_fields, "Signature": base64.b64encode(signature).decode()})
    try:
        private.public_key().verify(base64.b64decode(parameters["Signature"]), digest, ec.ECDSA(Prehashed(method)))
    except InvalidSignature as error:
        raise Refused("KMSInvalidSignatureException", "") from error
    return json_reply({**common_fields, "SignatureValid": True})
