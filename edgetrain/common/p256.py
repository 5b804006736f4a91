"""Keys on the curve P-256 and their signatures: ECDSA over SHA-256, in DER, as KMS creates them.

Devices and sites identify themselves to the API with such keys, and devices check the signatures of roll-outs and
manifests with them. The mask keeper's key is on the same curve. This module wraps the package `cryptography`, so that
an unusable key always raises `KeyInvalid`. PEM is the text form of a key, and DER the binary one.
"""

import hashlib
from typing import Final

from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from edgetrain.errors import KeyInvalid

ALGORITHM: Final = ec.ECDSA(hashes.SHA256())
PrivateKey = ec.EllipticCurvePrivateKey
PublicKey = ec.EllipticCurvePublicKey
#: Exceptions of `cryptography` for input that it cannot load: not a key, password-protected,
#: or of an unknown type or curve.
UNREADABLE: Final = (ValueError, TypeError, UnsupportedAlgorithm)


def new_key() -> PrivateKey:
    """Create a random private key."""
    return ec.generate_private_key(ec.SECP256R1())


def private_pem(key: PrivateKey) -> bytes:
    """Encode a private key for a file: PKCS #8, not encrypted."""
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def read_private(pem: bytes) -> PrivateKey:
    """Decode a private key from a file's content.

    Raises:
        KeyInvalid: it is not a key, or one of another type.
    """
    try:
        key = serialization.load_pem_private_key(pem, None)
    except UNREADABLE as error:
        raise KeyInvalid(
            "the private key cannot be read: expected PEM without a password, and the curve P-256"
        ) from error
    if not isinstance(key, PrivateKey) or not isinstance(key.curve, ec.SECP256R1):
        raise KeyInvalid("the private key has another type: expected a key on the curve P-256")
    return key


def public_pem(key: PublicKey) -> str:
    """Encode a public key as PEM."""
    return key.public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo).decode()


def read_public(pem: str) -> PublicKey:
    """Decode a public key from PEM.

    Raises:
        KeyInvalid: it is not a key, or one of another type.
    """
    try:
        key = serialization.load_pem_public_key(pem.encode())
    except UNREADABLE as error:
        raise KeyInvalid("the public key cannot be read: expected PEM, and the curve P-256") from error
    return _on_the_curve(key)


def read_public_der(der: bytes) -> PublicKey:
    """Decode a public key from DER, the format that KMS returns. Raises as `read_public` does."""
    try:
        key = serialization.load_der_public_key(der)
    except UNREADABLE as error:
        raise KeyInvalid("the public key cannot be read: expected DER, and the curve P-256") from error
    return _on_the_curve(key)


def fingerprint(key: PublicKey) -> bytes:
    """Return the SHA-256 of the key's DER encoding, 32 bytes. A device's id is the beginning of this in hex."""
    der = key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    return hashlib.sha256(der).digest()


def is_signed(key: PublicKey, signature: bytes, message: bytes) -> bool:
    """Return whether `signature` is this key's signature of `message`."""
    try:
        key.verify(signature, message, ALGORITHM)
    except InvalidSignature:
        return False
    return True


def _on_the_curve(key: object) -> PublicKey:
    """Return a loaded public key, or raise `KeyInvalid` if it is not one on P-256."""
    if not isinstance(key, PublicKey) or not isinstance(key.curve, ec.SECP256R1):
        raise KeyInvalid("the public key has another type: expected a key on the curve P-256")
    return key
