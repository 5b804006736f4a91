"""S3's checksums, of complete bodies and of objects uploaded in parts.

A client may send a checksum with an object or a part, as the base64 of its digest, in a header such as
`x-amz-checksum-crc32`. The modules that receive bodies, uploads and copies compute the same with `ALGORITHMS`, and
compare the two with `check`. The errors have S3's own codes.
"""

import base64
import hashlib
import zlib
from collections.abc import Callable
from functools import cache
from typing import Any, Final, Protocol

from localcloud.s3.errors import S3Error, invalid_request


class Hash(Protocol):
    """An incremental hash function."""

    def update(self, data: bytes, /) -> None: ...

    def digest(self) -> bytes: ...


class Crc32:
    """CRC-32 from zlib, as four bytes."""

    def __init__(self) -> None:
        self._value = 0

    def update(self, data: bytes, /) -> None:
        self._value = zlib.crc32(data, self._value)

    def digest(self) -> bytes:
        return self._value.to_bytes(4, "big")


@cache
def _table(polynomial: int) -> list[int]:
    """Return the lookup table of a reflected CRC, which takes each byte's lowest bit first.

    The entry for a byte is the result of its eight steps, so that `update` needs only one step for each byte.
    """
    table = []
    for byte in range(256):
        value = byte
        for _ in range(8):
            value = (value >> 1) ^ (polynomial if value & 1 else 0)
        table.append(value)
    return table


class ReflectedCrc:
    """A CRC that Python's standard library lacks. It processes a few MB/s, so it is used only on request."""

    def __init__(self, polynomial: int, width: int) -> None:
        # `polynomial` is in bit-reversed form, and `width` in bits. The CRC starts as all ones, and is inverted at the
        # end.
        self._table = _table(polynomial)
        self._ones = (1 << width) - 1
        self._bytes = width // 8
        self._value = self._ones

    def update(self, data: bytes, /) -> None:
        table = self._table
        value = self._value
        for byte in data:
            value = table[(value ^ byte) & 0xFF] ^ (value >> 8)
        self._value = value

    def digest(self) -> bytes:
        return (self._value ^ self._ones).to_bytes(self._bytes, "big")


def _sha1() -> Any:
    return hashlib.sha1(usedforsecurity=False)


#: Algorithm names in S3 -> implementations.
ALGORITHMS: Final[dict[str, Callable[[], Hash]]] = {
    "CRC32": Crc32,
    "CRC32C": lambda: ReflectedCrc(0x82F63B78, 32),
    "CRC64NVME": lambda: ReflectedCrc(0x9A6C9329AC4BC9B5, 64),
    "SHA1": _sha1,
    "SHA256": hashlib.sha256,
}
#: The only algorithm whose checksum of a multipart object covers the whole content by default.
#: The default of the others is a checksum of the parts' checksums.
ALWAYS_WHOLE: Final = "CRC64NVME"
PREFIX: Final = "x-amz-checksum-"
#: Headers with the same prefix that are not checksums.
OTHER_HEADERS: Final = frozenset({PREFIX + "mode", PREFIX + "type", PREFIX + "algorithm"})


def header_of(algorithm: str) -> str:
    """Return the name of the header with an algorithm's checksum, such as `x-amz-checksum-crc32`."""
    return PREFIX + algorithm.lower()


def encoded(digest: bytes) -> str:
    """Return a digest as headers have it."""
    return base64.b64encode(digest).decode()


def algorithm_named(name: str) -> str:
    """Return S3's spelling of an algorithm. Raises `S3Error` if it is unknown."""
    algorithm = name.upper()
    if algorithm not in ALGORITHMS:
        raise invalid_request(
            "Checksum algorithm provided is unsupported. Please try again with any of the valid types: "
            f"[{', '.join(sorted(ALGORITHMS))}]"
        )
    return algorithm


def check_content_md5(sent: str, md5: bytes) -> None:
    """Verify the value `sent` in a Content-MD5 header against the `md5` digest of the received body.

    Raises:
        S3Error: InvalidDigest for a malformed value, BadDigest for a wrong one.
    """
    try:
        wanted = base64.b64decode(sent, validate=True)
    except ValueError:
        wanted = b""
    # An MD5 digest has 16 bytes.
    if len(wanted) != 16:
        raise S3Error(400, "InvalidDigest", "The Content-MD5 you specified was invalid.")
    if wanted != md5:
        raise S3Error(400, "BadDigest", "The Content-MD5 you specified did not match what we received.")


def check(algorithm: str, sent: str, digest: bytes) -> None:
    """Verify the checksum that a client has `sent`, in base64, against the `digest` of the received body.

    Raises:
        S3Error: InvalidRequest for a malformed value, BadDigest for a wrong one.
    """
    try:
        wanted = base64.b64decode(sent, validate=True)
    except ValueError:
        wanted = b""
    if len(wanted) != len(digest):
        raise invalid_request(f"Value for {header_of(algorithm)} header is invalid.")
    if wanted != digest:
        raise S3Error(400, "BadDigest", f"The {algorithm} you specified did not match the calculated checksum.")
