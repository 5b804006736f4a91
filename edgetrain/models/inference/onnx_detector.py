"""Detect objects with the `model.onnx` of a trainer's version.

A trainer is a user's own training code, for example in PyTorch. The graph that it exports may have any of the output
formats in `models/detection/output_formats.py`, which are all read into the same candidate boxes.

The formats are named after their libraries. "ultralytics" has raw candidates, of which several may cover one object, so
that they `need_suppression`, or else final detections. "torchvision" has final detections, and "transformers" has
logits and a box for each of a fixed number of *queries*.
"""

from pathlib import Path

import numpy as np

from edgetrain import keys, limits
from edgetrain.common.array_types import Array
from edgetrain.contracts.predictions import ImageInput
from edgetrain.errors import ProgramInvalid
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.output_formats import (
    EXPECTED_NAMES,
    OUTPUT_NAMES,
    Candidates,
    find_format,
    read_candidates,
    select_detections,
)
from edgetrain.models.inference.onnx_model import OnnxModel


class OnnxDetector(OnnxModel):
    """A graph that returns boxes. Not thread-safe.

    It has `detect`, `labels`, `min_score` and `max_detections` as `Detector` does for LiteRT, but no `spec`.
    """

    def __init__(
        self,
        model: Path | bytes,
        threads: int = 1,
        *,
        shape: tuple[int, ...],
        image: ImageInput | None,
        labels: tuple[str, ...],
        min_score: float,
    ) -> None:
        """Load a detector's ONNX graph.

        `min_score` is the default score threshold; the other arguments are those of `OnnxModel`.

        Raises:
            ProgramInvalid: it cannot be loaded, does not take such images, or its outputs have none of the known names.
        """
        super().__init__(model, threads, shape=shape, image=image)
        if (box_format := find_format(self.outputs)) is None:
            raise ProgramInvalid(
                f"{keys.ONNX_FILE} has the outputs {', '.join(self.outputs)}: expected {EXPECTED_NAMES}, "
                "as by output_names=[...]"
            )
        self._format = box_format
        # The shape of one image as the graph gets it: [height, width, channels].
        self._size = shape
        self.labels = labels
        self.min_score = min_score
        self.max_detections = limits.MAX_DETECTIONS
        #: The output that a self-test compares.
        self.tested_output = OUTPUT_NAMES[box_format][0]

    def detect(
        self, rgb: Array, *, min_score: float | None = None, max_detections: int | None = None
    ) -> tuple[Detection, ...]:
        """Return the objects in an upright image (uint8 [height, width, 3]), best first.

        Raises as `find_candidates` does.
        """
        if rgb.shape != self._size:
            from edgetrain.inputs.images.decoding import resize  # imports Pillow, which takes time

            rgb = resize(rgb, *self._size[:2])
        threshold = self.min_score if min_score is None else min_score
        return select_detections(self.find_candidates(rgb), threshold, max_detections or self.max_detections)

    def find_candidates(self, example: Array) -> Candidates:
        """Return all boxes that the graph outputs, before the score threshold and our non-maximum suppression.

        Raises:
            ProgramInvalid: the graph fails, or its outputs do not fit their format or the labels.
            ModelDiverged: a number is not finite.
        """
        names = OUTPUT_NAMES[self._format]
        outputs = dict(zip(names, self.compute_outputs(example, names), strict=True))
        if self._format != "torchvision":  # which has no batch axis
            outputs = {name: array[0] for name, array in outputs.items()}
        try:
            return read_candidates(self._format, outputs, len(self.labels), self._size)
        except ValueError as error:
            raise ProgramInvalid(f"the outputs of {keys.ONNX_FILE} have {error}") from error

    def run(self, example: Array, output: str) -> Array:
        """Return the numbers that a self-test compares, in a form that is the same on all machines.

        If the graph outputs final detections, this is only the best score, because their order varies.
        """
        # This also checks the outputs, which is its only purpose for a transformer.
        candidates = self.find_candidates(example)
        # The queries of a transformer have no fixed order, so its logits are sorted. Raw candidates are in the order of
        # their anchors, and are compared as they are.
        if self._format == "transformers":
            return np.sort(super().run(example, output).ravel())
        scores = candidates.scores if candidates.need_suppression else np.array([candidates.scores.max(initial=0)])
        return scores.astype(np.float32)
