"""Run a float network on images, and choose the range that each tensor's 256 levels cover.

This is the calibration of a detector's export with 8-bit integers. `conversion.py` calls `observe`, and derives each
tensor's scale from its range. It uses the channels' means to correct the biases for the rounding of the kernels.

A `DetectorGraph` has the detector's operators (`steps`), and knows its tensors by number. Its two outputs form a grid
of *cells* over the image: each cell has a *logit* for each class, whose sigmoid is the score, and a box. An object's
*centre* is a cell whose logit is a peak among its neighbours.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.errors import ModelDiverged
from edgetrain.federated.model_writer import ModelWriter
from edgetrain.models.runtime.frozen_model import FrozenModel
from edgetrain.tasks.export.int8.network import DetectorGraph

#: The logits' lowest level, a score of 0.001. Weaker cells are not objects, so no levels are spent on them.
MIN_LOGIT: Final = -7.0
#: The logits' range ends this far above the highest one seen. Otherwise two neighbouring cells of a new image could
#: both be clipped to the end of the range, and both count as centres.
HEADROOM: Final = 1.0
#: Boxes matter only in cells with a logit above this, a score of 0.05, and in each image's best cell.
OBJECT_LOGIT: Final = -3.0


@dataclass(frozen=True)
class Observed:
    """The range that a tensor's levels have to cover, and the mean of each of its channels."""

    low: float
    high: float
    means: Array


def observe(network: DetectorGraph, images: Iterable[Array]) -> dict[int, Observed]:
    """Run a rewritten network on images, and return the range and the channel means of each tensor, by its number.

    Ranges include the extreme values, because in a detector those are the objects.

    Raises:
        ModelDiverged: an output is not finite.
    """
    # For each tensor, this has every image's minimum, maximum and channel means.
    seen: dict[int, list[tuple[float, float, Array]]] = {}
    logits, boxes = network.outputs
    for tensors in _compute_all_tensors(network, images):
        # `best` is each cell's highest logit. Boxes of other cells are never read, and would only widen the range.
        best = tensors[logits].max(axis=-1)
        tensors[boxes] = tensors[boxes][best >= min(OBJECT_LOGIT, best.max())]
        for number, values in tensors.items():
            # [positions, channels]
            cells = values.reshape(-1, values.shape[-1])
            means = np.full(len(cells), 1 / len(cells), np.float32) @ cells  # much faster than `mean` along an axis
            seen.setdefault(number, []).append((float(cells.min()), float(cells.max()), means))
    observed = {}
    for number, per_image in seen.items():
        lows, highs, image_means = zip(*per_image, strict=True)
        low = min(lows)
        high = max(highs)
        if number == logits:
            low = MIN_LOGIT
            high += HEADROOM
        observed[number] = Observed(low, high, np.mean(image_means, axis=0))
    return observed


def _compute_all_tensors(network: DetectorGraph, images: Iterable[Array]) -> Iterator[dict[int, Array]]:
    """Yield, for each image, the values of the input and of every step's result, by the tensors' numbers."""
    # The graph is written as a new `.tflite` model, which `FrozenModel` runs. `written` maps the graph's numbers to
    # that model's tensors. An input that no step has computed is a constant, and is stored in the file.
    writer = ModelWriter(str(network.input), network.shapes[network.input])
    written = {network.input: writer.input}
    for step in network.steps:
        inputs = [written.get(number) or writer.stored(network.constants[number]) for number in step.inputs]
        written[step.output] = writer.apply(step.code, inputs, network.shapes[step.output], step.options)
    model = FrozenModel(writer.model({str(step.output): written[step.output] for step in network.steps}))
    for image in images:
        # Every step's result is an output of this model, so one run computes all, and they are read afterwards.
        model.run(image, str(network.outputs[0]))
        tensors = {network.input: image} | {int(name): model.read(name) for name in model.outputs}
        if not all(np.isfinite(tensors[number]).all() for number in network.outputs):
            raise ModelDiverged("the detector returned numbers that are not finite, so it cannot be calibrated")
        yield tensors
