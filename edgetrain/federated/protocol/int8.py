"""Updates with one byte for each weight, rounded stochastically.

A tensor is q * s, with integers q from -127 to 127 and one scale s, the smallest power of two that has room for it.
A number d becomes q = floor(d / s + u), with u uniform in [0, 1), so its expected value is d (Alistarh et al.,
"QSGD", 2017, section 3.1). The moving means and variances of normalisation layers stay float32:
a variance must not fall below zero.

This is the update format `int8` of `formats.py`. A client calls `quantise_update`, and the aggregation reads the file
through `Int8Reader`. `delta` is the update: the trained weights minus the global model's. `specs` describe the model's
tensors, in the model's order. A *parameter's* position counts through all tensors in that order, which need not be the
order in the file.
"""

from collections.abc import Collection, Mapping, Sequence
from math import frexp
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float32
from edgetrain.contracts import TensorSpec
from edgetrain.federated.bounds import BLOCK
from edgetrain.federated.headers import Header, check_tensors
from edgetrain.federated.sums.aggregation import Update, UpdateRules
from edgetrain.federated.weights import split_into_chunks

#: The tensor with the scales of all int8 tensors, in the model's order.
SCALES: Final = "int8//scales"
MAX_LEVEL: Final = 127
#: The smallest scale. It is far below the resolution of the fixed-point sums, and far above the smallest float32.
MIN_SCALE: Final = 2.0**-100


def choose_scale(largest: float) -> float:
    """Return the smallest power of two s, at least `MIN_SCALE`, with 127 s >= `largest`."""
    if largest <= MAX_LEVEL * MIN_SCALE:
        return MIN_SCALE
    # `frexp` gives the exponent e with `largest` < 2^e, so 128 times this scale exceeds it. 127 times may not.
    scale = 2.0 ** (frexp(largest)[1] - MAX_LEVEL.bit_length())
    return scale if largest <= MAX_LEVEL * scale else 2 * scale


def quantise_update(
    delta: Mapping[str, Float32], specs: Sequence[TensorSpec], statistics: Collection[str], rng: np.random.Generator
) -> dict[str, npt.NDArray[Any]]:
    """Round an update stochastically to int8. `delta` must be finite.

    Return the file's tensors: `SCALES`, those named in `statistics` (moving means and variances) as float32, and all
    others as int8.
    """
    scales = []
    rounded = {}
    for spec in specs:
        if spec.name in statistics:
            continue
        values = delta[spec.name].reshape(-1)
        integers = np.empty(spec.size, np.int8)
        scales.append(choose_scale(float(max(values.max(initial=0), -values.min(initial=0)))))
        # Working in blocks keeps the float64 copies small.
        for start, stop in split_into_chunks(spec.size, BLOCK):
            steps = values[start:stop].astype(np.float64) / scales[-1]
            integers[start:stop] = np.floor(steps + rng.random(stop - start, np.float32))
        rounded[spec.name] = integers.reshape(spec.shape)
    exact = {spec.name: delta[spec.name] for spec in specs if spec.name in statistics}
    return {SCALES: np.array(scales, np.float32), **exact, **rounded}


class Int8Reader:
    """Reads an int8 update as float32.

    An infinite or too large scale is not refused here, but by the checks of the resulting values.
    """

    def __init__(self, update: Update, header: Header, rules: UpdateRules) -> None:
        """Check the tensors, and read the scales.

        Raises:
            UpdateRefused: the update has other tensors.
        """
        rounded = [spec.name for spec in rules.specs if spec.name not in rules.statistics]
        stored = [
            spec if spec.name in rules.statistics else spec.model_copy(update={"dtype": "int8"}) for spec in rules.specs
        ]
        check_tensors(header, [TensorSpec(name=SCALES, shape=(len(rounded),)), *stored], client=update.client)
        begins = {tensor.name: tensor.begin for tensor in header.tensors}
        scales = np.empty(len(rounded), "<f4")
        if rounded:
            update.source.read_into(begins[SCALES], scales.data.cast("B"))
        scale_by_name = dict(zip(rounded, scales, strict=True))
        self._source = update.source
        #: For each tensor in the model's order: its size, its first byte, and its scale unless it is float32.
        self._tensors = [(spec.size, begins[spec.name], scale_by_name.get(spec.name)) for spec in rules.specs]

    def read(self, start: int, into: Float32) -> None:
        """Fill `into` with the parameters from position `start` on.

        Tensors that are adjacent in the file are read in one request.
        """
        # Each tensor has the positions from `first` to `first + size`. If `low` to `high` of them are wanted, it gives
        # a range: its first byte in the file, its end, the part of `into` that it fills, and its scale.
        ranges: list[tuple[int, int, Float32, np.float32 | None]] = []
        first = 0
        for size, begin, scale in self._tensors:
            low = max(first, start)
            high = min(first + size, start + len(into))
            width = 4 if scale is None else 1
            if low < high:
                offset = begin + width * (low - first)
                ranges.append((offset, offset + width * (high - low), into[low - start : high - start], scale))
            first += size
        ranges.sort(key=lambda part: part[0])
        # `breaks` has the positions at which a range does not continue the one before it.
        breaks = [place for place in range(1, len(ranges)) if ranges[place][0] != ranges[place - 1][1]]
        for low, high in zip([0, *breaks], [*breaks, len(ranges)], strict=True):
            self._read_together(ranges[low:high])

    def _read_together(self, ranges: Sequence[tuple[int, int, Float32, np.float32 | None]]) -> None:
        """Read adjacent byte ranges in one request, and convert them.

        Each is (begin, end, destination, scale or None).
        """
        offset = ranges[0][0]
        body = np.empty(ranges[-1][1] - offset, np.int8)
        self._source.read_into(offset, body.data.cast("B"))
        # A client's scale may overflow or be NaN. The later checks of the values refuse such an update.
        with np.errstate(all="ignore"):
            for begin, end, into, scale in ranges:
                part = body[begin - offset : end - offset]
                into[:] = part.view("<f4") if scale is None else part.astype(np.float32) * scale
