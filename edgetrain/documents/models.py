"""JSON documents of the commands for models and object detection."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Self

from pydantic import Field

from edgetrain.contracts import FileEntry, Sha256
from edgetrain.contracts.base import Document, optional
from edgetrain.contracts.coefficients import Coefficients
from edgetrain.contracts.drift import Monitoring
from edgetrain.contracts.evaluations import EvaluationDocument
from edgetrain.contracts.listed.versions import Version
from edgetrain.contracts.verdicts import Comparison, Verdict

if TYPE_CHECKING:
    from edgetrain.models.inference.explanations import Explanation


class ModelVersion(Version):
    """A published version."""

    task: str
    # The API's files lack their keys.
    files: tuple[FileEntry, ...]  # type: ignore[assignment]
    is_live: bool = Field(default=False, description="True if it is the task's live version.")
    takes: str | None = optional("In `models show`: its input in words, if its task declares the kind.")
    coefficients: Coefficients | None = optional("In `models show`: the table of a regression.")
    monitoring: Monitoring | None = optional("In `models show`: its drift and its evaluations since it was published.")
    deleted_at: str | None = optional("When `edgetrain prune` deleted it. Only its records are left.")


class ModelsDocument(Document):
    """`edgetrain models list --json`, by task, newest first."""

    models: tuple[ModelVersion, ...]


class Int8Document(Document):
    """How a detector was converted to int8, and what it has lost."""

    calibration_pictures: int
    test_pictures: int = Field(description="Images on which both models were measured; 0 if none has boxes.")
    metrics: dict[str, float] = Field(description="`ap50` and `ap` of the int8 model; empty without test images.")
    float_metrics: dict[str, float] = Field(description="The same of the version's own model.")


class DownloadDocument(Document):
    """`edgetrain models download --json`."""

    task: str
    version: int
    folder: str
    files: tuple[FileEntry, ...]
    int8: Int8Document | None = Field(
        default=None, exclude_if=lambda result: result is None, description="Only for the format `int8`."
    )


class PretrainedDocument(Document):
    """`edgetrain models import-pretrained --json`."""

    task: str
    version: int
    imported: bool = Field(description="False if it was already registered.")
    manifest_key: str = Field(description="Key of the manifest, in ModelsBucket.")
    source: str = Field(description="Package or repository that contains the model, or its simulation.")
    licence: str = Field(description="Licence of the model (SPDX); NOASSERTION for a simulation.")
    files: tuple[FileEntry, ...]
    endpoint: str | None = Field(
        default=None, description="The endpoint to which the command promoted the version; null if it did not."
    )
    verdict: Verdict | None = Field(default=None, description="How good an imported simulation is.")


class DetectedDocument(Document):
    """A detected object. Edges are fractions (0..1) of the upright image's width and height."""

    label_index: int = Field(ge=0)
    label: str
    score: float
    xmin: float
    ymin: float
    xmax: float
    ymax: float

    @classmethod
    def from_row(cls, row: Sequence[float], labels: Sequence[str]) -> Self:
        """Name the class of a row [class, score, xmin, ymin, xmax, ymax]. One without a label gets its number."""
        index = int(row[0])
        label = labels[index] if 0 <= index < len(labels) else f"class {index}"
        score, xmin, ymin, xmax, ymax = row[1:]
        return cls(label_index=index, label=label, score=score, xmin=xmin, ymin=ymin, xmax=xmax, ymax=ymax)

    @property
    def caption(self) -> str:
        """Return the text at its box."""
        return f"{self.label} {self.score:.2f}"


class DetectionsDocument(Document):
    """`edgetrain detect --json`."""

    task: str
    model_version: int | None = Field(description="Model version of the endpoint.")
    picture_id: str | None = Field(description="Id of the image, which is stored for a day; null if it is not stored.")
    width: int = Field(description="Width of the upright image in pixels.")
    height: int
    detections: tuple[DetectedDocument, ...] = Field(description="Best first.")
    out: str | None = Field(description="The image file with boxes.")
    notes: tuple[str, ...] | None = optional(
        "Only if the answer is cut off, or the image is far outside the training data."
    )


class LookedAt(Document):
    """A photograph of the demo."""

    name: str
    expected: str = Field(description="Label of the object in it.")
    found: bool = Field(description="True if the object was detected.")
    detections: tuple[DetectedDocument, ...] = Field(description="Best first.")
    out: str = Field(description="The image file with boxes.")


class SeenDocument(Document):
    """`edgetrain demo see --json`."""

    photographs: tuple[LookedAt, ...]
    screenshots: tuple[str, ...] = Field(description="Screenshots of the web app; empty if no browser is installed.")


class VerifiedFile(Document):
    """Comparison of a stored file with its entry in the manifest."""

    name: str
    key: str
    sha256: Sha256 = Field(description="SHA-256 in the manifest.")
    size: int = Field(description="Size in the manifest, in bytes.")
    stored_sha256: Sha256 | None = Field(description="SHA-256 of the stored file; null if it is missing.")
    stored_size: int | None
    intact: bool


class AccessDocument(Document):
    """Who may download a version (`models access --json`)."""

    task: str
    version: int
    is_open: bool = Field(description="Whether everybody who can sign in may download it. Operators always may.")
    reveals_data: bool = Field(description="Whether it is closed by default, because it can reveal its training data.")


class VerifyDocument(Document):
    """`edgetrain models verify --json`. The exit code is 1 if a file is not intact."""

    task: str
    version: int
    intact: bool = Field(description="True if all files are intact.")
    files: tuple[VerifiedFile, ...]


class PromoteDocument(Document):
    """`edgetrain models promote --json`."""

    task: str
    version: int = Field(description="The version that is now live.")
    previous_version: int | None = Field(description="The version that was promoted before; null if there was none.")
    endpoint: str = Field(description="Name of the SageMaker endpoint.")
    audience: str | None = Field(
        default=None,
        description="For a version from sites or from a private run: who can query it, and with which epsilon.",
    )
    warning: str | None = Field(
        default=None, description="Set if the version is poor, worse than the previous one, or has another interface."
    )
    comparison: Comparison | None = Field(default=None, description="With the version that was live before.")
    curl: str | None = Field(default=None, description="A request to the API, with the token in `$TOKEN`.")


class HeadPredictionsDocument(Document):
    """The answers of one of a model's several outputs. The fields are those of a model with one output."""

    labels: tuple[str, ...]
    values: list[list[Any]]
    classes: tuple[str, ...] | None


class ExplanationDocument(Document):
    """Each column's contribution to each answer: its Shapley value, measured from the `reference` row."""

    columns: tuple[str, ...]
    labels: tuple[str, ...] = Field(description="The second of two classes, or else each class, label or number.")
    scale: str = Field(description="`log_odds`, `logit`, `value`, `log_rate` or `log_hazard_ratio`.")
    reference: dict[str, str | float | None]
    base: list[float] = Field(description="For each label, the answer for the reference, before any clipping.")
    contributions: list[list[list[float]]] = Field(description="For each row, column and label.")
    clipping: list[list[float]] | None = optional("For each row and label, what has raised a negative answer to 0.")
    totals: list[list[float]] = Field(description="For each row and label, their sum: the answer on the `scale`.")

    @classmethod
    def from_result(cls, found: "Explanation") -> Self:
        """Return the document of a result."""
        return cls(
            columns=found.columns,
            labels=found.labels,
            scale=found.scale,
            reference=found.reference,
            base=found.base.tolist(),
            contributions=found.contributions.tolist(),
            clipping=None if found.clipping is None else found.clipping.tolist(),
            totals=found.totals.tolist(),
        )


class PredictionsDocument(Document):
    """`edgetrain predict --json`."""

    labels: tuple[str, ...]
    values: list[list[float]] | list[list[Any]] = Field(
        description="For each row and each label, the probability, the predicted number, or the best object's score. "
        "If each step has a class: for each row, step and label."
    )
    classes: tuple[str, ...] | None = Field(
        description="The predicted class of each row, empty for silence; null if the task has no classes."
    )
    lines: list[int] = Field(description="The number of each row in the file.")
    notes: tuple[str, ...] = Field(
        description="Each row and column that was left out, filled gaps, and unknown categories."
    )
    files: tuple[str, ...] | None = Field(description="The file of each row, if they are images or in several files.")
    objects: list[list[list[int | float]]] | None = Field(
        description="A detector's objects in each image: [position in labels, score, xmin, ymin, xmax, ymax]."
    )
    version: int | None = Field(description="Null if the model is a folder.")
    starts: tuple[int | float | str, ...] | None = optional(
        "Of each window: in its log's own time, or in seconds of its sound."
    )
    ends: tuple[int | float | str, ...] | None = optional("Of each window, as `starts`.")
    at: tuple[int | float | str, ...] | None = optional("Of each forecast: the time that is forecast, as `starts`.")
    series: tuple[str, ...] | None = optional("Of each window of a long table: the name of its series.")
    thresholds: tuple[float, ...] | None = optional("Those of the `labels` that have decided the classes.")
    heads: dict[str, HeadPredictionsDocument] | None = optional(
        "If the model has several outputs: the answers of each."
    )
    explanation: ExplanationDocument | None = optional("With `--explain`.")


#: Name of the schema's file -> the document.
MODEL_DOCUMENTS: dict[str, type[Document]] = {
    "predict": PredictionsDocument,
    "evaluate": EvaluationDocument,
    "model": ModelVersion,
    "models": ModelsDocument,
    "download": DownloadDocument,
    "pretrained": PretrainedDocument,
    "detections": DetectionsDocument,
    "seen": SeenDocument,
    "verify": VerifyDocument,
    "promote": PromoteDocument,
}
