"""The result of measuring a version without training it (docs/predictions.md#measure-a-version).

A version is measured either on this machine, or by a *run without rounds*, in which the cloud, sites or devices test it
on the examples that they hold. *Owners* are the people who hold data at sites and on devices.
"""

from typing import Final

from pydantic import Field

from edgetrain.contracts.assessment import ClassCounts, TestedBy
from edgetrain.contracts.base import Document, optional
from edgetrain.contracts.quality import BoxCounts
from edgetrain.contracts.round_metrics import ClientEvaluation
from edgetrain.contracts.subgroups import Subgroups
from edgetrain.contracts.verdicts import Comparison, Verdict
from edgetrain.notes import Note

#: The round's number in the messages of a run without rounds. It is not 0, because sites, devices and the mask keeper
#: (a party in secure aggregation) accept only rounds from 1.
EVALUATION_ROUND: Final = 1
#: A caveat for a version that is measured with its own program, because the task has changed since. A `Note` is a
#: sentence with a code, by which programs recognise it.
OWN_TEST_SET: Final = Note(
    "Owners chose test examples for an earlier version's columns and classes, so they may differ between versions.",
    "own_test_set",
)


class Evaluation(Document):
    """A version's results on labelled examples."""

    task: str
    version: int | None = Field(description="Null for a folder without a manifest.")
    run_id: str | None = Field(default=None, description="Null if it was measured on this machine.")
    # Who holds the test examples: the cloud, devices, sites, or files.
    tested_by: TestedBy
    # The number of test examples.
    examples: int
    metrics: dict[str, float]
    metrics_deviation: float | None = optional("The standard deviation of the noise that sites have added.")
    baseline: dict[str, float] = Field(description="The metrics of the constant answer, as far as they are known.")
    classes: dict[str, ClassCounts | BoxCounts] = Field(
        description="The counts of each class, as far as they are known."
    )
    measured_by: tuple[str, ...] = Field(default=(), description="The sites or devices whose examples are included.")
    clients: tuple[ClientEvaluation, ...] = Field(default=(), description="The sites that share their own metrics.")
    subgroups: Subgroups | None = optional("With `by`: the results in each group of that column.")
    # The judgement of how good the model is.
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
