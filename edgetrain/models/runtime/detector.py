"""Detect objects in images with LiteRT, in this process.

The model returns a box and class logits for each of its anchors. `detector.json` describes how pixels are scaled for
it, and how these outputs are decoded (`edgetrain.models.detection.detections`).

An *anchor* is a fixed default box, relative to which the model predicts an object. `models/inference/predictor.py`
creates a `Detector` for a version that has a `detector.json`. `FrozenModel` wraps LiteRT's interpreter, and converts
between floats and the integer levels of a quantised model.
"""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
from pydantic import ValidationError

from edgetrain import keys
from edgetrain.contracts import DetectorSpec
from edgetrain.errors import ProgramInvalid
from edgetrain.models.detection.anchors import ssd_anchors
from edgetrain.models.detection.centres import NO_CENTRE
from edgetrain.models.detection.detections import Detection, detections_of
from edgetrain.models.runtime.frozen_model import FrozenModel

LEVELS = 256  # of an 8-bit channel
Rgb = npt.NDArray[np.uint8]


class Detector:
    """A published detector: `model.tflite` with its `detector.json`. Not thread-safe."""

    def __init__(self, folder: Path, threads: int = 1, delegate: str | None = None) -> None:
        """Load the files of `folder`.

        LiteRT maps the model's file into memory, so several detectors of a folder share it.

        The model's input and outputs may be quantised. `delegate` is the library of a LiteRT delegate, which runs the
        model on an accelerator.

        Raises:
            ProgramInvalid: a file is missing or invalid; the message names it.
        """
        self.spec = _read_spec(folder / keys.DETECTOR_FILE)
        self.labels = self.spec.labels
        self.min_score = self.spec.min_score
        self.max_detections = self.spec.max_detections
        input_spec = self.spec.input
        self.model = FrozenModel(folder / keys.MODEL_FILE, threads, delegate=delegate)
        self._interpreter = self.model.interpreter
        #: A table of 256 entries: pixel value -> the model's input value, scaled and, if necessary, quantised.
        self._levels = self.model.encoded(np.arange(LEVELS) * input_spec.scale + input_spec.offset)
        self._anchors = ssd_anchors(self.spec.decoder.anchors, input_spec.height, input_spec.width)
        #: Returns a view of LiteRT's input. LiteRT refuses to run while a view is held, so none is kept.
        self._input = self._check(folder / keys.MODEL_FILE)

    def detect(
        self, rgb: Rgb, *, min_score: float | None = None, max_detections: int | None = None
    ) -> tuple[Detection, ...]:
        """Return the objects in an image (uint8 [height, width, 3], upright), best first.

        `min_score` (0..1) and `max_detections` default to the detector's own values.

        Raises:
            ModelDiverged: the model returned numbers that are not finite.
        """
        # Look up each pixel's input value, and write it straight into LiteRT's batch of one image.
        self._input()[0] = self._levels[self._scaled(rgb)]
        self._interpreter.invoke()
        boxes = self.spec.decoder.boxes
        logits = self.spec.decoder.logits
        # A quantised output may not reach down to `NO_CENTRE`, the logit of a cell without an object's centre. So its
        # lowest level is read as that logit.
        outputs = {boxes: self.model.read(boxes), logits: self.model.read(logits, lowest=NO_CENTRE)}
        return detections_of(outputs, self._anchors, self.spec, min_score=min_score, max_detections=max_detections)

    def _scaled(self, rgb: Rgb) -> Rgb:
        """Return the image resized to the model's input, whatever its proportions."""
        input_spec = self.spec.input
        if rgb.shape[:2] == (input_spec.height, input_spec.width):
            return rgb
        from edgetrain.inputs.images.decoding import resize  # imports Pillow, which takes time

        return resize(rgb, input_spec.height, input_spec.width)

    def _check(self, file: Path) -> Callable[[], Any]:
        """Check the model's tensors against `detector.json`. Return a function that gives a view of the input."""
        decoder = self.spec.decoder
        labels = len(self.spec.labels)
        count = len(self._anchors)
        inputs = self._interpreter.get_input_details()
        outputs = self._interpreter.get_output_details()
        tensors = {"input": _kind(inputs[0])} | {output["name"]: _kind(output) for output in outputs}
        expected = {
            "input": ("float32", [1, self.spec.input.height, self.spec.input.width, 3]),
            decoder.boxes: ("float32", [1, count, 4]),
            # `background` is a bool: some models have one more logit, for "no object".
            decoder.logits: ("float32", [1, count, labels + decoder.background]),
        }
        if len(inputs) != 1 or any(tensors.get(name) != kind for name, kind in expected.items()):
            raise ProgramInvalid(f"{file} has the inputs and outputs {tensors}: expected {expected}")
        view: Callable[[], Any] = self._interpreter.tensor(inputs[0]["index"])
        return view


def _read_spec(file: Path) -> DetectorSpec:
    """Read `detector.json`, or raise `ProgramInvalid`."""
    try:
        return DetectorSpec.model_validate_json(file.read_bytes())
    except OSError as error:
        raise ProgramInvalid(f"{file} cannot be read: {error.strerror}: expected a detector's description") from error
    except ValidationError as error:
        first = error.errors()[0]
        field = ".".join(map(str, first["loc"]))
        raise ProgramInvalid(f"{file} does not describe a detector: {field}: {first['msg']}") from error


def _kind(detail: Any) -> tuple[str, list[int]]:
    """Return a tensor's dtype and shape. A quantised tensor is reported as float32."""
    # LiteRT's `quantization` is (scale, zero point), and the scale is 0 for a tensor that is not quantised.
    kind = np.float32 if detail["quantization"][0] else detail["dtype"]
    return np.dtype(kind).name, [int(extent) for extent in detail["shape"]]
