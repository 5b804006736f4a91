"""Insert weights into a model's file without TensorFlow.

A *frozen model* is a .tflite file for predictions, with its weights as constants. LiteRT stores each weight there as
one block of bytes. The build (`edgetrain.tasks.compiler.templates`) cuts these blocks out, and what remains is the
task's *template*. It records each weight's *place* in task.json (`TaskSpec.frozen`): the `offset` of its block in the
whole file, and the order of its `axes` there.

PublishModel calls `fill_template` to make a version's `model.tflite`. Devices and the SDK call `replace_weights` to put
other weights, such as a client's personal ones, into that file.
"""

from collections.abc import Mapping
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import TaskSpec
from edgetrain.errors import ProgramInvalid

#: The type of the weights in the file: little-endian float32.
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
    # `pieces` are the parts of the finished file so far, and `rest` is the part of the template that is not used yet.
    rest = memoryview(template)
    pieces = list[Any]()
    length = 0
    for place in places:
        array = weights.get(place.name)
        if array is None or array.shape != shapes[place.name]:
            found = "missing" if array is None else f"{list(array.shape)}"
            raise ProgramInvalid(f"weight {place.name} is {found}: expected {list(shapes[place.name])}")
        # `offset` is a position in the finished file, of which `length` bytes are assembled. The bytes between the two
        # come from the template.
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
    """Return a copy of `frozen`, a .tflite file from `fill_template`, with other weights.

    Nothing is checked here: `weights` must have the shapes of the task's weights, or the result is corrupt.
    """
    model = bytearray(frozen)
    for place in spec.frozen:
        body = np.ascontiguousarray(weights[place.name].transpose(place.axes), LITTLE_ENDIAN).tobytes()
        model[place.offset : place.offset + len(body)] = body
    return bytes(model)
