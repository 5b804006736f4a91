"""Read and check the header of a safetensors file, without trusting its writer.

Updates come from devices that anybody may control, so their headers are parsed here and not by the library. A file has
eight bytes with the header's length (little-endian), the header (JSON: name -> dtype, shape, offsets), and then the
tensors' bytes. Files are read by ranges through a `ByteSource`. A length that the file claims is checked against the
file's size and a limit before any memory is allocated for it.

This module does not import NumPy, so that steps that only read headers start faster.

`client` names the sender of an update, and is only passed on to the errors. Their names refer to updates even if the
file is a global model. Most messages shorten the texts that come from the file, because its writer chooses their
length.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import prod
from typing import Any, Final, NamedTuple, Protocol

from edgetrain import limits
from edgetrain.contracts import TensorSpec
from edgetrain.errors import (
    UpdateDtypeDiffers,
    UpdateForAnotherRound,
    UpdateMalformed,
    UpdateNamesDiffer,
    UpdateShapeDiffers,
    UpdateTruncated,
    WrongNumExamples,
)

LENGTH_BYTES: Final = 8
#: The size of the first read. Most headers fit into it, which saves a second request.
FIRST_READ_BYTES: Final = 4096
METADATA: Final = "__metadata__"
#: The bytes of one number, by safetensors' name of its dtype. Those that no model has are listed, too, so that
#: `check_tensors` can refuse them with a clear message.
DTYPE_BYTES: Final = {
    "BOOL": 1, "U8": 1, "I8": 1, "U16": 2, "I16": 2, "F16": 2, "BF16": 2,
    "U32": 4, "I32": 4, "F32": 4, "U64": 8, "I64": 8, "F64": 8, "C64": 8,
    "F8_E4M3": 1, "F8_E5M2": 1, "F8_E8M0": 1,
}  # fmt: skip
SAFETENSORS_NAME: Final = {
    "uint8": "U8", "int8": "I8", "float32": "F32", "float64": "F64", "int32": "I32", "int64": "I64",
}  # fmt: skip


class ByteSource(Protocol):
    """Bytes that can be read by ranges."""

    @property
    def size(self) -> int:
        """Return the length in bytes."""
        ...

    def read_into(self, offset: int, buffer: memoryview) -> None:
        """Fill `buffer` completely with the bytes from `offset` on."""
        ...


class MemorySource:
    """A `ByteSource` in memory."""

    def __init__(self, body: bytes) -> None:
        self._body = memoryview(body)
        self.size = len(body)

    def read_into(self, offset: int, buffer: memoryview) -> None:
        """Fill `buffer` with the bytes from `offset` on."""
        buffer[:] = self._body[offset : offset + len(buffer)]


class CachedSource:
    """A small `ByteSource` that is read whole at the first request, and then kept in memory.

    For a remote object, this replaces many requests for ranges by one.
    """

    def __init__(self, source: ByteSource) -> None:
        self._source = source
        self.size = source.size
        self._body: memoryview | None = None

    def read_into(self, offset: int, buffer: memoryview) -> None:
        """Fill `buffer` with the bytes from `offset` on. The first call reads the whole source."""
        if self._body is None:
            body = memoryview(bytearray(self.size))
            self._source.read_into(0, body)
            self._body = body
        buffer[:] = self._body[offset : offset + len(buffer)]


class TensorLayout(NamedTuple):
    """The position of a tensor's bytes: `begin` to `end`, counted from the start of the file."""

    name: str
    dtype: str
    shape: tuple[int, ...]
    begin: int
    end: int


@dataclass(frozen=True, slots=True)
class Header:
    """The content of a file's header, with the tensors in the order of their bytes."""

    tensors: tuple[TensorLayout, ...]
    metadata: Mapping[str, str]


def read_header(source: ByteSource, *, client: str = "") -> Header:
    """Read the header, and check that it is consistent with itself and with the file's size.

    Raises:
        UpdateTruncated: the file is shorter or longer than its header claims.
        UpdateMalformed: the file is not a safetensors file, or its header is inconsistent.
    """
    if source.size < LENGTH_BYTES:
        raise UpdateTruncated(f"{source.size} bytes: expected at least {LENGTH_BYTES}", client=client)
    start = bytearray(min(FIRST_READ_BYTES, source.size))
    source.read_into(0, memoryview(start))
    length = int.from_bytes(start[:LENGTH_BYTES], "little")
    if length > limits.SAFETENSORS_HEADER_BYTES:
        raise UpdateMalformed(
            f"the header claims {length} bytes: expected at most {limits.SAFETENSORS_HEADER_BYTES}", client=client
        )
    if LENGTH_BYTES + length > source.size:
        raise UpdateTruncated(f"the header claims {length} bytes but the file has {source.size}", client=client)
    end = LENGTH_BYTES + length
    if end > len(start):
        rest = bytearray(end - len(start))
        source.read_into(len(start), memoryview(rest))
        start += rest
    return _parse_header(bytes(start[LENGTH_BYTES:end]), end, source.size, client)


def check_tensors(header: Header, expected: Sequence[TensorSpec], *, client: str = "") -> None:
    """Check that names, shapes and dtypes are those of the global model.

    Raises:
        UpdateNamesDiffer, UpdateShapeDiffers, UpdateDtypeDiffers: the message names the tensor.
    """
    by_name = {tensor.name: tensor for tensor in header.tensors}
    wanted = {spec.name for spec in expected}
    if by_name.keys() != wanted:
        missing = sorted(wanted - by_name.keys())[:5]
        extra = sorted(by_name.keys() - wanted)[:5]
        raise UpdateNamesDiffer(f"tensors missing: {missing}; not of the model: {extra}", client=client)
    for spec in expected:
        tensor = by_name[spec.name]
        if tensor.dtype != SAFETENSORS_NAME[spec.dtype]:
            raise UpdateDtypeDiffers(f"{spec.name} is {tensor.dtype}: expected {spec.dtype}", client=client)
        if tensor.shape != spec.shape:
            raise UpdateShapeDiffers(f"{spec.name} is {tensor.shape}: expected {spec.shape}", client=client)


def check_metadata(header: Header, expected: Mapping[str, str], *, client: str = "") -> None:
    """Check that an update's metadata have the `expected` values, which come from its receipt.

    The receipt is the row in the state table by which the update counts.

    Raises:
        WrongNumExamples: the number of examples differs.
        UpdateForAnotherRound: run, round, client or the global model that it was trained from differ.
    """
    for name, value in expected.items():
        claimed = header.metadata.get(name)
        if claimed == value:
            continue
        kind = WrongNumExamples if name == "num_examples" else UpdateForAnotherRound
        raise kind(f"the update says {name} {claimed!r}: expected {value!r}", client=client)


def _parse_header(text: bytes, data_begin: int, size: int, client: str) -> Header:
    """Parse a header's JSON, and check that its tensors fill the file from byte `data_begin` to `size` without gaps."""
    try:
        if text[:1] != b"{":
            raise ValueError("it does not start with {")
        document = _DECODER.decode(text.decode())
        if b"\\u" in text:
            # JSON can escape half a surrogate pair, which UTF-8 cannot encode, so neither a row of the state table nor
            # a log could store the name. This line only checks: it raises a `ValueError` for such a text.
            json.dumps(document, ensure_ascii=False).encode()
        metadata = _parse_metadata(document.pop(METADATA, {}))
        if len(document) > limits.MAX_TENSORS:
            raise ValueError(f"{len(document)} tensors: expected at most {limits.MAX_TENSORS}")
        tensors = sorted(
            (_parse_layout(name, entry, data_begin) for name, entry in document.items()), key=lambda t: (t.begin, t.end)
        )
    except (ValueError, TypeError, KeyError, AttributeError, RecursionError) as error:
        raise UpdateMalformed(f"the header cannot be read: {str(error)[:200]}", client=client) from error
    end = data_begin
    for tensor in tensors:
        if tensor.begin != end:
            raise UpdateMalformed(f"{tensor.name[:100]} starts at byte {tensor.begin}: expected {end}", client=client)
        end = tensor.end
    if end != size:
        raise UpdateTruncated(f"the file has {size} bytes: its header says {end}", client=client)
    return Header(tuple(tensors), metadata)


def _parse_layout(name: str, entry: Any, data_begin: int) -> TensorLayout:
    """Return a tensor's type, shape and byte range from its entry in the header. Raises if the entry is invalid."""
    dtype = entry["dtype"]
    shape = entry["shape"]
    begin, end = entry["data_offsets"]
    if len(shape) > limits.MAX_DIMENSIONS:  # their product would be an unbounded number
        raise ValueError(f"{name[:100]}: {len(shape)} dimensions, expected at most {limits.MAX_DIMENSIONS}")
    numbers = [*shape, begin, end]
    # `type(...) is int` also refuses JSON's true and false, which `isinstance` would accept.
    if not isinstance(dtype, str) or not all(type(number) is int and 0 <= number < 2**63 for number in numbers):
        raise ValueError(f"{name[:100]}: invalid dtype, shape or offsets")
    if set(entry) != {"dtype", "shape", "data_offsets"}:
        raise ValueError(f"{name[:100]}: expected only dtype, shape and data_offsets")
    if end - begin != prod(shape) * DTYPE_BYTES[dtype]:
        raise ValueError(f"{name[:100]}: {end - begin} bytes do not match {dtype} {shape}")
    return TensorLayout(name, dtype, tuple(shape), data_begin + begin, data_begin + end)


def _parse_metadata(document: Any) -> dict[str, str]:
    """Return a safetensors header's metadata unchanged, or raise `ValueError` if they are not an object of strings."""
    if not isinstance(document, dict) or not all(isinstance(value, str) for value in document.values()):
        raise ValueError("the metadata are not an object of strings")
    return document


def _parse_json_object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Return a JSON object's pairs as a dict. Refuse duplicate names."""
    document = dict(pairs)
    if len(document) != len(pairs):
        raise ValueError("a name occurs twice")
    return document


def _refuse_json_constant(name: str) -> Any:
    """Raise `ValueError` for NaN or Infinity, which Python's JSON parser would otherwise accept."""
    raise ValueError(f"{name} is not JSON")


# It is defined last, because it needs the two functions above.
_DECODER: Final = json.JSONDecoder(object_pairs_hook=_parse_json_object, parse_constant=_refuse_json_constant)
