"""Read the examples that a report shows from a data set's test or validation file, and make them readable.

Stored examples are arrays of numbers. They are turned back into what the user knows: an image, a row of a table with
its column names, or a text. Anything else is shown as its first few numbers.

`index` lists a data set's files, and `spec` is the task's `task.json`, if that is known. A `ShownInput` is the bytes of
a PNG, or texts by their names.
"""

from math import prod
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.contracts import DataIndex, ScoredModel, TaskSpec
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.results import RunQuality
from edgetrain.federated.headers import SAFETENSORS_NAME, read_header
from edgetrain.inputs.tables.columns import Columns, Number
from edgetrain.inputs.tables.decoding import decode_row, format_input
from edgetrain.server.history.facts import RunFacts
from edgetrain.server.reports.png import png
from edgetrain.server.reports.seen_images import ShownInput
from edgetrain.storage.base import ObjectStore, open_current

#: The longest side of an embedded image. A larger image is reduced by a whole factor.
MAX_PIXELS: Final = 400
#: An array with a shorter side is not taken for an image, unless its type is uint8.
MIN_PIXELS: Final = 8
#: The most numbers that are shown of an input whose columns have no names.
MAX_NUMBERS: Final = 12
CHANNELS: Final = 3
# NumPy's name for each type of a safetensors file.
TYPES: Final = {stored: name for name, stored in SAFETENSORS_NAME.items()}


def read_inputs(
    store: ObjectStore, index: DataIndex, spec: TaskSpec | None, results: RunQuality | ScoredModel
) -> dict[int, ShownInput]:
    """Return the inputs of a model's worst examples by their rows; none if the file is missing or has other content.

    `results` are those of a federated run or of a central training. Only the bytes of those rows are read, and not the
    whole file.
    """
    # A classifier or a regression has an `Assessment`, which lists its worst rows. A detector's are in `pictures`.
    worst = results.quality.worst if isinstance(results.quality, Assessment) else results.pictures
    file = index.test if results.images_of == "test" else index.validation
    stored = store.find(file.key) if worst and file is not None else None
    if stored is None:
        return {}
    source = open_current(store, stored)
    x = next((tensor for tensor in read_header(source).tensors if tensor.name == "x"), None)
    if x is None or x.dtype not in TYPES:
        return {}
    inputs = {}
    kind = np.dtype(TYPES[x.dtype])
    for row in (example.row for example in worst if example.row < x.shape[0]):
        # The tensor is (examples, ...) and begins at the byte `x.begin`, so each example is one range of bytes.
        body = bytearray(prod(x.shape[1:]) * kind.itemsize)
        source.read_into(x.begin + row * len(body), memoryview(body))
        inputs[row] = describe_input(np.frombuffer(body, kind).reshape(x.shape[1:]), index, spec)
    return inputs


def images_of(data: ObjectStore, facts: RunFacts) -> dict[int, ShownInput]:
    """Read the inputs of a run's worst examples, for a report that is written on request.

    The usual report leaves them out, so that it can be handed on, and be kept when a client's data are erased.
    """
    worst = facts.quality
    return {} if worst is None else read_inputs(data, facts.data, facts.spec, worst)


def describe_input(example: Array, index: DataIndex, spec: TaskSpec | None) -> ShownInput:
    """Return an example as a PNG, or as texts by the names of its columns."""
    preprocessing = {} if spec is None else spec.preprocessing
    table = None if spec is None else spec.input_spec.columns
    flat = example.ravel()
    # The first form that fits is used: an image, the task's declared columns, the import's named columns of numbers, a
    # text of character codes, or bare numbers. A task with `ink` takes drawings, which may lack a channel axis.
    if (pixels := _find_pixels(example, is_drawing="ink" in preprocessing)) is not None:
        return png(_reduced(pixels))
    if table is not None and (columns := Columns.of_json(table)).width == len(flat):
        return decode_row(columns, flat)
    # The import's names are used only if every number has a name of its own that is not empty.
    if spec is not None and len({*index.columns} - {""}) == len(flat):
        return decode_row(Columns(*map(Number, index.columns)), flat)
    if isinstance(alphabet := preprocessing.get("characters"), str) and 0 <= flat.min() <= flat.max() < len(alphabet):
        return {"text": "".join(alphabet[int(code)] for code in flat).replace("\n", " ")}
    more = f", and {len(flat) - MAX_NUMBERS:,} more" if len(flat) > MAX_NUMBERS else ""
    return {"numbers": ", ".join(map(format_input, flat[:MAX_NUMBERS])) + more}


def _find_pixels(example: Array, *, is_drawing: bool) -> npt.NDArray[np.uint8] | None:
    """Return an image in red, green and blue, or None for other examples.

    Values of another type than uint8 are stretched, so that the smallest is black and the largest is white.
    """
    image = np.atleast_3d(example) if is_drawing else example
    # An image is (height, width, 1 or 3). `CHANNELS` also serves as the number of axes here.
    if image.ndim != CHANNELS or image.shape[-1] not in (1, CHANNELS):
        return None
    if image.dtype != np.uint8:
        if min(image.shape[:2]) < MIN_PIXELS:
            return None
        image = ((image - image.min()) / (np.ptp(image) or 1) * 255).round()
    return np.broadcast_to(image.astype(np.uint8), (*image.shape[:2], CHANNELS))


def _reduced(rgb: npt.NDArray[np.uint8]) -> npt.NDArray[np.uint8]:
    """Return an image with at most MAX_PIXELS on each side, as the means of squares of pixels."""
    # The side of a square: the longer side over `MAX_PIXELS`, rounded up, but no more than the shorter side.
    step = min(-(-max(rgb.shape[:2]) // MAX_PIXELS), *rgb.shape[:2])
    height, width = (side // step for side in rgb.shape[:2])
    squares = rgb[: height * step, : width * step].reshape(height, step, width, step, CHANNELS)
    return np.asarray(squares.mean((1, 3)).round(), np.uint8)
