"""Receive a request's body: decode aws-chunked, compute hashes once, and verify every checksum that was sent.

The embedded cloud's S3 (`api.py`) calls `receive` for a request with a body. The body is streamed into a temporary file
of the `BlobStore`. A `Blob` is such a file with its size, its SHA-256 and its MD5.

*aws-chunked* is the encoding in which AWS's SDKs stream an upload: the content in chunks that each begin with their
size, followed by *trailers*, headers whose values are known only at the end, such as a checksum. A request can carry
three hashes: `Content-MD5`, the SHA-256 that its signature covers, and one checksum `x-amz-checksum-ALGORITHM`.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from localcloud import limits
from localcloud.s3 import checksums
from localcloud.s3.blobs import Blob, BlobStore
from localcloud.s3.errors import S3Error, body_hash_mismatch, invalid_request
from localcloud.wsgi import CHUNK, Request

# Limits the search for the end of a chunk's header or a trailer, so that a malformed body cannot fill the memory.
MAX_LINE_BYTES: Final = 4096


@dataclass(frozen=True)
class Checksum:
    """A checksum algorithm of S3, and the digest in base64."""

    algorithm: str
    value: str

    @property
    def header(self) -> dict[str, str]:
        return {checksums.header_of(self.algorithm): self.value}


@dataclass(frozen=True)
class Received:
    """A body on disk whose checksums were verified. `checksum` is None if the request named no algorithm."""

    blob: Blob
    checksum: Checksum | None


def receive(request: Request, store: BlobStore) -> Received:
    """Read the complete body and verify it.

    The blob is still a temporary file, which the caller has to keep (`BlobStore.own`) or discard.

    Raises:
        S3Error: EntityTooLarge, IncompleteBody, a malformed aws-chunked body, or a wrong checksum.
    """
    # `_unwrapped` fills this while the body is read, because trailers follow the content.
    trailers: dict[str, str] = {}
    is_chunked = request.header("x-amz-content-sha256").startswith("STREAMING-")
    # The Content-Length of an aws-chunked body includes its framing, so another header has the content's length.
    declared = _read_length(request, "x-amz-decoded-content-length" if is_chunked else "content-length")
    if declared is not None and declared > limits.S3_BODY_BYTES:
        raise S3Error(400, "EntityTooLarge", "Your proposed upload exceeds the maximum allowed size")
    pieces = _unwrapped(_Lines(request.chunks()), trailers) if is_chunked else request.chunks()
    algorithm = _algorithm(request)
    # The store always computes SHA-256, by which it names its files. Only another algorithm needs a further hash.
    hashed = checksums.ALGORITHMS[algorithm]() if algorithm is not None and algorithm != "SHA256" else None
    blob = store.receive(_fed(pieces, hashed))
    try:
        _check_length(declared, blob)
        digest = hashed.digest() if hashed is not None else bytes.fromhex(blob.sha256)
        checksum = _check(request, trailers, algorithm, digest, blob)
    except S3Error:
        store.discard(blob)
        raise
    return Received(blob, checksum)


def _fed(pieces: Iterator[bytes], hashed: checksums.Hash | None) -> Iterator[bytes]:
    """Yield the pieces unchanged, and feed each to the hash, if there is one."""
    for piece in pieces:
        if hashed is not None:
            hashed.update(piece)
        yield piece


def _algorithm(request: Request) -> str | None:
    """Return the request's checksum algorithm, or None.

    The name of a checksum's header decides, or that of the trailer which `x-amz-trailer` announces. Without either,
    `x-amz-sdk-checksum-algorithm` may name the algorithm.
    """
    named = [name for name in request.headers(checksums.PREFIX) if name not in checksums.OTHER_HEADERS]
    if trailer := request.header("x-amz-trailer").strip().lower():
        named.append(trailer)
    if len(named) > 1:
        raise invalid_request("Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.")
    if named:
        return checksums.algorithm_named(named[0].removeprefix(checksums.PREFIX))
    declared = request.header("x-amz-sdk-checksum-algorithm")
    return checksums.algorithm_named(declared) if declared else None


def _read_length(request: Request, header: str) -> int | None:
    """Return the number of bytes that a header declares, or None if the request lacks it."""
    text = request.header(header)
    try:
        return int(text) if text else None
    except ValueError:
        raise invalid_request(f"The {header} header must be a number.") from None


def _check_length(declared: int | None, blob: Blob) -> None:
    if declared is not None and declared != blob.size:
        raise S3Error(
            400,
            "IncompleteBody",
            "You did not provide the number of bytes specified by the Content-Length HTTP header",
        )


def _check(
    request: Request, trailers: dict[str, str], algorithm: str | None, digest: bytes, blob: Blob
) -> Checksum | None:
    """Compare every hash that the request has with the body's, and return the checksum to store with the object.

    `digest` is the body's hash with `algorithm`. It is returned even if the client only named the algorithm, and sent
    no value to compare. Without an algorithm, the result is None.
    """
    if md5 := request.header("content-md5"):
        checksums.check_content_md5(md5, blob.md5)
    signed = request.header("x-amz-content-sha256")
    # 64 characters are a SHA-256 in hex. The header's other values, such as `UNSIGNED-PAYLOAD`, have no hash.
    if len(signed) == 64 and signed != blob.sha256:
        raise body_hash_mismatch()
    if algorithm is None:
        return None
    name = checksums.header_of(algorithm)
    sent = request.header(name) or trailers.get(name, "")
    if request.header("x-amz-trailer") and not sent:
        raise S3Error(400, "MalformedTrailerError", "The request contained trailing data that was not well-formed.")
    if sent:
        checksums.check(algorithm, sent, digest)
    return Checksum(algorithm, checksums.encoded(digest))


class _Lines:
    """Reads lines, or a given number of bytes, from a body that arrives in pieces of any size."""

    def __init__(self, pieces: Iterator[bytes]) -> None:
        self._pieces = pieces
        # The bytes that have arrived, and that were not yet returned.
        self._held = bytearray()

    def line(self) -> bytes:
        """Return the next line without its end, empty at the end of the body."""
        while b"\n" not in self._held:
            piece = next(self._pieces, b"")
            if not piece or len(self._held) > MAX_LINE_BYTES:
                break
            self._held += piece
        end = self._held.find(b"\n")
        line = bytes(self._held[: end + 1] if end >= 0 else self._held)
        del self._held[: len(line)]
        return line.rstrip(b"\r\n")

    def take(self, count: int) -> Iterator[bytes]:
        """Return exactly `count` bytes in pieces. Raises `S3Error` if fewer follow."""
        while count:
            if not self._held:
                piece = next(self._pieces, b"")
                if not piece:
                    raise S3Error(400, "IncompleteBody", "The request body terminated unexpectedly")
                self._held += piece
            piece = bytes(self._held[: min(count, CHUNK)])
            del self._held[: len(piece)]
            count -= len(piece)
            yield piece


def _unwrapped(lines: _Lines, trailers: dict[str, str]) -> Iterator[bytes]:
    """Decode an aws-chunked body. Its trailing headers are added to `trailers`."""
    while True:
        # A chunk is `SIZE[;chunk-signature=...]` with the size in hex, the content, and a line end. Size 0 marks the
        # last one. The chunks' signatures are not verified.
        head = lines.line().split(b";", 1)[0].strip()
        try:
            size = int(head, 16)
        except ValueError:
            raise S3Error(400, "IncompleteBody", "The request body terminated unexpectedly") from None
        if size < 0:
            raise S3Error(400, "IncompleteBody", "The request body has a chunk of negative size")
        if not size:
            break
        yield from lines.take(size)
        lines.line()
    while line := lines.line():
        name, _, value = line.decode("latin-1").partition(":")
        trailers[name.strip().lower()] = value.strip()
