"""Annotated and detected boxes of an image, in the form that `edgetrain.models.detection.drawing` takes.

Annotations are in pixels. The edges of all results are fractions of the image's width and height.
"""

from dataclasses import astuple
from typing import TYPE_CHECKING

from edgetrain.sdk.feedback.documents import ObjectDocument
from edgetrain.sdk.models.documents import DetectedDocument

if TYPE_CHECKING:
    from collections.abc import Sequence

    from edgetrain.datasets.boxes.images import AnnotatedImage
    from edgetrain.inputs.images.decoding import Rgb
    from edgetrain.models.detection.detections import Detection
    from edgetrain.models.inference.onnx_detector import OnnxDetector
    from edgetrain.models.runtime.detector import Detector


def annotated(picture: "AnnotatedImage", labels: "Sequence[str]") -> tuple[ObjectDocument, ...]:
    """Return the annotated boxes of an image. `labels` are the class names of its data set."""
    return tuple(
        ObjectDocument(
            label_index=box.label,
            label=labels[box.label],
            xmin=box.xmin / picture.width,
            ymin=box.ymin / picture.height,
            xmax=(box.xmin + box.width) / picture.width,
            ymax=(box.ymin + box.height) / picture.height,
        )
        for box in picture.boxes
    )


def detected(
    detector: "Detector | OnnxDetector", rgb: "Rgb", min_score: float | None = None
) -> tuple[DetectedDocument, ...]:
    """Run a detector in this process on an upright image (uint8 [height, width, 3]).

    Returns the detections, best first.

    Raises:
        ModelDiverged: the model's outputs are NaN or infinite.
    """
    return label_detections(detector.detect(rgb, min_score=min_score), detector.labels)


def label_detections(detections: "Sequence[Detection]", labels: "Sequence[str]") -> tuple[DetectedDocument, ...]:
    """Return a detector's boxes with the names of their classes."""
    return tuple(DetectedDocument.from_row(astuple(detection), labels) for detection in detections)
