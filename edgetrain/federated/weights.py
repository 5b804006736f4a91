"""Write and read safetensors files, the format of models, updates and stored examples.

Files are written here, and not by the library, so that the tensors keep their order and equal tensors give equal bytes:
records name files by their checksums. `ParameterReader` reads a range of a file that need not fit in memory.
`edgetrain.federated.headers` checks a file's header.
"""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final

import numpy as np
import numpy.typing as npt
import safetensors.numpy

from edgetrain.contracts import TensorSpec
from edgetrain.errors import DataInvalid, UpdateRefused
from edgetrain.federated.headers import (
    DTYPE_BYTES,
    LENGTH_BYTES,
    METADATA,
    SAFETENSORS_NAME,
    ByteSource,
    Header,
    MemorySource,
    read_header,
)

#: Parameters read at once: 8 MiB float32, 16 MiB int64.
#: Smaller reads need more requests, which cost more processor time than the sums.
CHUNK: Final = 1 << 21
#: NumPy's types by their names in a file.
DTYPES: Final = {short: np.dtype(name).newbyteorder("<") for name, short in SAFETENSORS_NAME.items()}
_COMPACT: Final = json.JSONEncoder(separators=(",", ":"))

# --- writing -----------------------------------------------------------------------------------------------


def encode_header(specs: Iterable[TensorSpec], metadata: Mapping[str, str] | None = None) -> bytes:
    """Return the header of a file that holds `specs` in this order. Equal arguments give equal bytes."""
    return _join_header(_encode_layout(specs), metadata)


def _encode_layout(specs: Iterable[TensorSpec]) -> str:
    """Return the members of a header's JSON that describe the tensors."""
    layout: dict[str, Any] = {}
    offset = 0
    for spec in specs:
        dtype = SAFETENSORS_NAME[spec.dtype]
        end = offset + spec.size * DTYPE_BYTES[dtype]
        layout[spec.name] = {"dtype": dtype, "shape": list(spec.shape), "data_offsets": [offset, end]}
        offset = end
    # The slice drops the braces, so that `_join_header` can add the metadata to the same object.
    return _COMPACT.encode(layout)[1:-1]


@lru_cache(maxsize=16)
def _encode_array_layout(arrays: tuple[tuple[str, tuple[int, ...], np.dtype[Any]], ...]) -> str:
    """Return `_encode_layout` for arrays with these names, shapes and types.

    All updates of a run have the same ones.
    """
    return _encode_layout(TensorSpec(name=name, shape=shape, dtype=dtype.name) for name, shape, dtype in arrays)


def _join_header(layout: str, metadata: Mapping[str, str] | None) -> bytes:
    """Return a header with its length, from the result of `_encode_layout`."""
    members = [layout] if layout else []
    if metadata:
        members.insert(0, _COMPACT.encode({METADATA: dict(sorted(metadata.items()))})[1:-1])
    text = ("{" + ",".join(members) + "}").encode()
    text += b" " * (-len(text) % LENGTH_BYTES)  # aligns the first tensor
    return len(text).to_bytes(LENGTH_BYTES, "little") + text


def encode_as_buffers(
    tensors: Mapping[str, npt.NDArray[Any]], metadata: Mapping[str, str] | None = None
) -> list[bytes | memoryview]:
    """Return the parts of a safetensors file that holds `tensors` in their own order.

    They share the tensors' memory.
    """
    arrays = {name: np.asarray(array, order="C") for name, array in tensors.items()}
    layout = _encode_array_layout(tuple([(name, array.shape, array.dtype) for name, array in arrays.items()]))
    little = (array.astype(array.dtype.newbyteorder("<"), copy=False) for array in arrays.values())
    return [_join_header(layout, metadata), *(array.reshape(-1).view(np.uint8).data for array in little)]


def encode(tensors: Mapping[str, npt.NDArray[Any]], metadata: Mapping[str, str] | None = None) -> bytes:
    """Return a safetensors file that holds `tensors` in their own order."""
    return b"".join(encode_as_buffers(tensors, metadata))


def decode(body: bytes) -> dict[str, npt.NDArray[Any]]:
    """Return all tensors of a file that Edgetrain wrote, in the file's order.

    Files from clients go through `read_header`.
    """
    tensors = safetensors.numpy.load(body)  # its order varies from call to call
    end = LENGTH_BYTES + int.from_bytes(body[:LENGTH_BYTES], "little")
    return {name: tensors[name] for name in json.loads(body[LENGTH_BYTES:end]) if name != METADATA}


def decode_as_views(body: bytes) -> dict[str, npt.NDArray[Any]]:
    """Return a safetensors file's tensors as read-only arrays.

    They share the memory of `body`, unless they are misaligned in it.

    Raises:
        DataInvalid: it is not a safetensors file with the types that `encode` writes.
    """
    try:
        tensors = read_header(MemorySource(body)).tensors
    except UpdateRefused as error:
        raise DataInvalid(f"{len(body)} bytes are not a safetensors file: {error}") from error
    views = {}
    for tensor in tensors:
        if tensor.dtype not in DTYPES:
            raise DataInvalid(f"tensor {tensor.name} is {tensor.dtype}: expected one of {', '.join(DTYPES)}")
        array = np.ndarray(tensor.shape, DTYPES[tensor.dtype], body, tensor.begin)
        views[tensor.name] = array if array.flags.aligned else array.copy()
        views[tensor.name].flags.writeable = False
    return views


def read_tensors(source: ByteSource) -> dict[str, npt.NDArray[Any]]:
    """Return read-only views of all tensors in a file, which is read into memory."""
    body = bytearray(source.size)
    source.read_into(0, memoryview(body))
    return decode_as_views(bytes(body))


def make_update_metadata(
    *, run_id: str, round_number: int, client: str, base_sha256: str, num_examples: int
) -> dict[str, str]:
    """Return the metadata that tie an update to its run, round, client, global model and number of examples."""
    return {
        "run_id": run_id,
        "round": str(round_number),
        "client": client,
        "base_sha256": base_sha256,
        "num_examples": str(num_examples),
    }


# --- reading ---------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class ParameterReader:
    """Reads ranges of a file's float32 parameters, indexed in the model's order, whatever their order in the file."""

    source: ByteSource
    # Parameters are counted in float32 numbers, and offsets in bytes, hence the factor 4 in the methods.
    runs: tuple[tuple[int, int, int], ...]  # first parameter, end, byte offset: contiguous in model and file

    def __init__(self, source: ByteSource, header: Header, specs: Sequence[TensorSpec]) -> None:
        by_name = {tensor.name: tensor for tensor in header.tensors}
        runs: list[tuple[int, int, int]] = []
        first = 0
        for spec in specs:
            tensor = by_name[spec.name]
            end = first + spec.size
            # A tensor whose bytes follow the previous one's extends that run, so that one request reads both.
            if runs and runs[-1][2] + 4 * (first - runs[-1][0]) == tensor.begin:
                runs[-1] = (runs[-1][0], end, runs[-1][2])
            else:
                runs.append((first, end, tensor.begin))
            first = end
        # The dataclass is frozen, so plain assignments would raise.
        object.__setattr__(self, "source", source)
        object.__setattr__(self, "runs", tuple(runs))

    def read(self, start: int, into: npt.NDArray[np.float32]) -> None:
        """Fill `into` with the parameters from `start` on."""
        stop = start + len(into)
        view = into.data.cast("B")
        for first, end, offset in self.runs:
            low = max(first, start)
            high = min(end, stop)
            if low < high:
                self.source.read_into(offset + 4 * (low - first), view[4 * (low - start) : 4 * (high - start)])


def split_into_chunks(parameters: int, size: int = CHUNK) -> Iterator[tuple[int, int]]:
    """Yield (start, stop) of consecutive chunks of at most `size` that cover this many `parameters`."""
    return ((start, min(start + size, parameters)) for start in range(0, parameters, size))
