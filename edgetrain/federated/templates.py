"""Insert weights into a model's file without TensorFlow.

LiteRT stores each weight as one block of bytes. The build (`edgetrain.tasks.compiler.templates`) cuts these blocks out
of a frozen model and records in task.json their positions and the order of their axes.
"""

from collections.abc import Mapping
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import TaskSpec
from edgetrain.errors import ProgramInvalid

LITTLE_ENDIAN: Final = np.dtype("<f4")


def fill_template(template: bytes, spec: TaskSpec, weights: Mapping[str, npt.NDArray[Any]]) -> bytes:
    """Insert `weights` into a template (a .tflite file with its weights cut out), and return the file.

    Equal arguments give equal bytes.

    Raises:
        ProgramInvalid: `spec` has no position for a weight, a weight's shape differs, or `template` is too short.
    """
    shapes = {tensor.name: tensor.shape for tensor in spec.weights}
    places = sorted(spec.frozen, key=lambda place: place.offset)
    if sorted(place.name for place in places) != sorted(shapes):
        raise ProgramInvalid(
            f"task.json of {spec.task} places {len(places)} weights: expected each of {len(shapes)} once"
        )
    rest = memoryview(template)
    pieces = list[Any]()
    length = 0
    for place in places:
        array = weights.get(place.name)
        if array is None or array.shape != shapes[place.name]:
            found = "missing" if array is None else f"{list(array.shape)}"
            raise ProgramInvalid(f"weight {place.name} is {found}: expected {list(shapes[place.name])}")
        # `offset` is a position in the finished file, of which `length` bytes are assembled. The template's bytes
        # between come first.
        between = place.offset - length
        if not 0 <= between <= len(rest):
            raise ProgramInvalid(
                f"the template of {spec.task} has {len(template)} bytes: {place.name} does not fit in at {place.offset}"
            )
        body = np.ascontiguousarray(array.transpose(place.axes), LITTLE_ENDIAN)
        pieces += [rest[:between], body]
        rest = rest[between:]
        length = place.offset + body.nbytes
    return b"".join([*pieces, rest])


def replace_weights(frozen: bytes, spec: TaskSpec, weights: Mapping[str, npt.NDArray[Any]]) -> bytes:
    """Return a copy of `frozen`, a .tflite file from `fill_template`, with other weights."""
    model = bytearray(frozen)
    for place in spec.frozen:
        body = np.ascontiguousarray(weights[place.name].transpose(place.axes), LITTLE_ENDIAN).tobytes()
        model[place.offset : place.offset + len(body)] = body
    return bytes(model)
