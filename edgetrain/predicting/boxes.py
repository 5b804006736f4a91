"""The detected boxes of an image, in the form that `edgetrain.models.detection.drawing` takes.

Their edges are fractions of the image's width and height.
"""

from dataclasses import astuple
from typing import TYPE_CHECKING

from edgetrain.documents.models import DetectedDocument

if TYPE_CHECKING:
    from collections.abc import Sequence

    from edgetrain.models.detection.detections import Detection


def label_detections(detections: "Sequence[Detection]", labels: "Sequence[str]") -> tuple[DetectedDocument, ...]:
    """Return a detector's boxes with the names of their classes."""
    return tuple(DetectedDocument.from_row(astuple(detection), labels) for detection in detections)
