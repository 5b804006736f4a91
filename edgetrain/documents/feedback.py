"""JSON documents of the commands for feedback.

*Feedback* is an image with proposed or corrected boxes, from which a detector can be trained again.
"""

from typing import Self

from pydantic import Field

from edgetrain.contracts import Feedback, FeedbackStatus
from edgetrain.contracts.base import Document


class ObjectDocument(Document):
    """A corrected object in an image. Edges are fractions (0..1) of the upright image's width and height."""

    label_index: int = Field(ge=0)
    label: str
    xmin: float
    ymin: float
    xmax: float
    ymax: float

    # `edgetrain.models.detection.drawing` reads this, so it can draw these objects as it draws detections.
    @property
    def caption(self) -> str:
        """Return the text at its box."""
        return self.label


class FeedbackDocument(Document):
    """An image with its corrected boxes."""

    id: str
    task: str
    status: FeedbackStatus
    source: str = Field(description="person, or device:ID")
    model_version: int = Field(description="The version whose detections were corrected.")
    created_at: str
    reviewed_at: str | None
    width: int = Field(description="Width of the upright image in pixels.")
    height: int
    objects: tuple[ObjectDocument, ...] = Field(description="Empty if the image has no object of these labels.")

    @classmethod
    def of(cls, row: Feedback) -> Self:
        """Convert a row of the state table, with labels for class numbers."""
        named = (
            ObjectDocument(label_index=kind, label=row.labels[kind], xmin=xmin, ymin=ymin, xmax=xmax, ymax=ymax)
            for kind, xmin, ymin, xmax, ymax in row.objects
        )
        # All other fields have the same names in the row.
        of_row = set(cls.model_fields) - {"objects"}
        return cls(**row.model_dump(include=of_row), objects=tuple(named))


class FeedbackListDocument(Document):
    """`edgetrain feedback list --json`, oldest first; `feedback accept` and `feedback reject`,
    in the order of the command line.
    """

    feedback: tuple[FeedbackDocument, ...]


class FeedbackShownDocument(Document):
    """`edgetrain feedback show --json`."""

    feedback: FeedbackDocument
    labels: tuple[str, ...] = Field(description="Class names; `label_index` is an index into them.")
    out: str = Field(description="The image file with boxes.")


#: Name of the schema's file -> the document.
FEEDBACK_DOCUMENTS: dict[str, type[Document]] = {
    "feedback": FeedbackListDocument,
    "feedback_shown": FeedbackShownDocument,
}
