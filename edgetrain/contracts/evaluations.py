"""The result of measuring a version without training it (docs/predictions.md#measure-a-version)."""

from typing import Final

from pydantic import Field

from edgetrain.contracts.assessment import ClassCounts, TestedBy
from edgetrain.contracts.base import Document, optional
from edgetrain.contracts.quality import BoxCounts
from edgetrain.contracts.round_metrics import ClientEvaluation
from edgetrain.contracts.verdicts import Comparison, Verdict
from edgetrain.notes import Note

#: A run without rounds is measured as after this round. Sites, devices and the mask keeper know no round 0.
EVALUATION_ROUND: Final = 1
OWN_TEST_SET: Final = Note(
    "Owners chose test examples for an earlier version's columns and classes, so they may differ between versions.",
    "own_test_set",
)


class Evaluation(Document):
    """A version's results on labelled examples."""

    task: str
    version: int | None = Field(description="Null for a folder without a manifest.")
    run_id: str | None = Field(default=None, description="Null if it was measured on this machine.")
    tested_by: TestedBy
    examples: int
    metrics: dict[str, float]
    metrics_deviation: float | None = optional("The standard deviation of the noise that sites have added.")
    baseline: dict[str, float] = Field(description="The metrics of the constant answer, as far as they are known.")
    classes: dict[str, ClassCounts | BoxCounts] = Field(
        description="The counts of each class, as far as they are known."
    )
    measured_by: tuple[str, ...] = Field(default=(), description="The sites or devices whose examples are included.")
    clients: tuple[ClientEvaluation, ...] = Field(default=(), description="The sites that share their own metrics.")
    verdict: Verdict
    notes: tuple[str, ...] = Field(default=(), description="The rows, files, sites and devices that were left out.")
    has_own_test_set: bool = Field(
        default=False,
        exclude_if=lambda has_own: not has_own,
        description="True if owners chose its test examples for this version, so that another one may get others.",
    )


class EvaluationDocument(Evaluation):
    """`edgetrain evaluate --json`."""

    other: Evaluation | None = Field(default=None, description="The results of the second version, if two were given.")
    comparison: Comparison | None = Field(default=None, description="Of the first version with the second.")
