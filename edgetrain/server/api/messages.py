"""The API's requests and responses about detections, feedback, versions and errors.

The OpenAPI document is generated from these models, so their docstrings and descriptions are written for the API's
users. The API's tests parse responses with them. The routes in `images/` and `models/` use most of them, and other
topics have a `messages.py` in their own folder.

*Feedback* is an image with the boxes that a detector should have found; a reviewer accepts or rejects it for training.
The *upright* image is the one after its EXIF orientation has been applied. An `ObjectRow` is (class, xmin, ymin, xmax,
ymax). An `optional` field is left out of the JSON if it is None.
"""

from typing import Annotated, Literal, Self

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts import (
    Contract,
    DetectorSpec,
    FeedbackStatus,
    Identifier,
    ObjectRow,
    TaskSpec,
)
from edgetrain.contracts.base import optional
from edgetrain.contracts.listed.versions import Version, VersionFile

#: A fraction: a score, or a coordinate relative to the image's width or height.
Share = Annotated[float, Field(ge=0, le=1)]


class DetectionRequest(Contract):
    """An image in JSON."""

    name: str = Field(
        default="",
        max_length=limits.IMAGE_NAME_CHARACTERS,
        description="Stored as metadata of the image; not used as a path.",
    )
    file: str = Field(description="The JPEG or PNG file: a data URL, or base64 (plain or URL-safe, padded or not).")


class Prediction(Contract):
    """The objects in one image."""

    prediction: tuple[tuple[Annotated[int, Field(ge=0)], Share, Share, Share, Share, Share], ...] = Field(
        description=(
            "Rows [class, score, xmin, ymin, xmax, ymax], best first. The class is an index into the task's labels; "
            "the box is in shares of the upright image's width and height."
        )
    )
    notes: tuple[str, ...] | None = optional(
        "Only if the answer is cut off, or the image is far outside the training data."
    )


class Labels(Contract):
    """The names of a task's classes."""

    task: Identifier
    version: int | None = Field(
        ge=1,
        description=(
            "The version of these labels, by default the live one. "
            "Without a live version, it is null and `labels` is empty."
        ),
    )
    labels: tuple[str, ...]
    min_score: Share | None = Field(
        default=None, description="The version's default for `min_score` of a detection; null if it is not a detector."
    )

    @classmethod
    def of(cls, task: str, version: int, spec: DetectorSpec | TaskSpec) -> Self:
        """Return the labels in a version's description."""
        min_score = spec.min_score if isinstance(spec, DetectorSpec) else None
        return cls(task=task, version=version, labels=spec.labels, min_score=min_score)


class Versions(Contract):
    """Published versions, newest first. `next` is for the following page; null: this is the last page."""

    task: Identifier
    versions: tuple[Version, ...]
    next: str | None = None


class FileDownload(VersionFile):
    """The URL of a file, and the SHA-256 and size that its content must have."""

    url: str = Field(description="Readable by a plain GET until `expires_at`, without a token. Do not log it.")


class Download(Contract):
    """URLs of a version's files."""

    task: Identifier
    version: int = Field(ge=1)
    expires_at: str = Field(description="UTC, ISO 8601.")
    files: tuple[FileDownload, ...]


# The fields that the feedback of people and that of devices have in common.
class _Correction(Contract):
    task: Identifier
    version: str | int = Field(description="The X-Model-Version of the response, whose labels define the classes.")
    objects: tuple[ObjectRow, ...] = Field(
        max_length=limits.FEEDBACK_OBJECTS,
        description=(
            "Rows [class, xmin, ymin, xmax, ymax], as in a response, without the score; empty if there are no objects."
        ),
    )


class FeedbackRequest(_Correction):
    """An image with its correct objects."""

    picture: str | None = Field(default=None, description="The X-Picture-Id of a response, while the image is stored.")
    file: str | None = Field(
        default=None, description="The file instead of `picture`, in the same form as for POST /detections."
    )


class DeviceFeedbackRequest(_Correction):
    """An image that a device saw, with its objects."""

    file: str = Field(description="The image, in the same form as for POST /detections.")


class FeedbackReceipt(Contract):
    """Feedback as it is stored. Sending it again returns the same id."""

    id: Identifier
    task: Identifier
    status: FeedbackStatus


class FeedbackEntry(Contract):
    """Feedback in a list."""

    id: Identifier
    width: int = Field(description="Width of the upright image in pixels.")
    height: int
    objects: tuple[ObjectRow, ...]
    model_version: int
    source: str = Field(description="person, or device:ID")
    status: FeedbackStatus
    created_at: str
    reviewed_at: str | None


class FeedbackList(Contract):
    """A page of a task's feedback, ordered by id. A page may be short or empty; `next` is null on the last one."""

    task: Identifier
    feedback: tuple[FeedbackEntry, ...]
    next: str | None


class FeedbackShown(Contract):
    """One piece of feedback, with its image."""

    feedback: FeedbackEntry
    labels: tuple[str, ...] = Field(description="Class names of the corrected version.")
    url: str = Field(
        description="The image, readable by a plain GET until `expires_at`, without a token. Do not log it."
    )
    expires_at: str = Field(description="UTC, ISO 8601.")


class ReviewRequest(Contract):
    """A reviewer's decision."""

    decision: Literal["accept", "reject"]
    objects: tuple[ObjectRow, ...] | None = Field(
        default=None,
        max_length=limits.FEEDBACK_OBJECTS,
        description="Replaces the objects that were sent; omit it to keep them.",
    )


class Problem(Contract):
    """An error: a code for programs, a sentence for people."""

    code: str
    message: str


class ErrorReply(Contract):
    """An error returned by the application."""

    error: Problem


class GatewayReply(Contract):
    """An error returned by API Gateway before the application runs."""

    message: str
