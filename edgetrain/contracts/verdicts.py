"""What users are told about a version: how good it is, and how it compares with the one in use.

These documents hold finished sentences, so that commands, Python, reports and the console all say the same. The figures
behind them are in `assessment.py` and `quality.py`.

A detector's figures are its `quality`, and any other model's its `assessment`. A *constant answer* is the same for
every example, such as the most frequent class. A *naive answer* needs no model, such as a series' last value. With
*folds*, the clients are divided into groups, and each group is tested with what the others have learned.
"""

from html import escape

from pydantic import Field

from edgetrain.contracts.assessment import AnswerResults, Assessment, ClientResults
from edgetrain.contracts.base import Contract, Document, optional
from edgetrain.contracts.private_results import Calibration
from edgetrain.contracts.quality import Quality


class HeadVerdict(Document):
    """The verdict on one of a model's several outputs."""

    is_poor: bool = Field(description="True if it does not beat its constant answer.")
    summary: str = Field(description="Its result beside that of its constant answer.")


class Verdict(Document):
    """How good a model is, in words (docs/runs.md#how-good-a-model-is)."""

    is_poor: bool = Field(
        description="True for a poor detector, and for another model that does not beat the constant or a naive answer."
    )
    summary: str = Field(description="Its result, and on which examples.")
    training: str | None = Field(
        default=None, description="For a detector: whether it fails on its training images, or why that is unknown."
    )
    advice: str | None = Field(default=None, description="What to try; null unless there is a warning.")
    warning: str | None = Field(
        default=None,
        description="Shown whenever the version goes live, if it is poor or never gives one of its classes.",
    )
    quality: Quality | None = Field(default=None, description="A detector's counts; null if it has only metrics.")
    assessment: Assessment | None = Field(default=None, description="The same for any other model.")
    remarks: tuple[str, ...] = Field(
        default=(),
        description="A stronger model for a weak one. Of a run: its weakest client, and any choice of a round.",
    )
    caveats: tuple[str, ...] = Field(
        default=(), description="Why the figures may not hold for new examples. The summary ends with these sentences."
    )

    calibration: Calibration | None = optional("Of a private classifier: whether its probabilities are true.")

    # A *head* is one of several outputs. The field is left out of the JSON of a model with a single output.
    heads: dict[str, HeadVerdict] = Field(
        default={},
        exclude_if=lambda heads: not heads,
        description="If the model has several outputs: the verdict on each.",
    )

    def __str__(self) -> str:
        return "\n".join(self.sentences())

    def __repr__(self) -> str:
        return f"<Verdict: {' '.join(self.sentences())}>"

    def _repr_html_(self) -> str:
        """Show it in a notebook. The classes keep Jupyter from taking dollar signs for formulas."""
        paragraphs = "".join(f"<p>{escape(sentence)}</p>" for sentence in self.sentences())
        return f'<div class="tex2jax_ignore mathjax_ignore">{paragraphs}</div>'

    @property
    def by_client(self) -> ClientResults | None:
        """Return the results by client, if they are known."""
        results = self.quality or self.assessment
        return None if results is None else results.by_client

    @property
    def new_clients(self) -> AnswerResults | None:
        """Return the results for new clients, if folds of clients have measured them."""
        return None if self.assessment is None else self.assessment.new_clients

    def sentences(self, *, is_promoted: bool = False) -> list[str]:
        """Return the sentences that are shown at the end of a training or a run.

        A detector's summary already calls it poor, so its warning is added only if it `is_promoted`.
        """
        # Only a model that is not a detector has an `assessment` or a `calibration`. Its warning is always shown.
        warning = self.warning if is_promoted or self.assessment or self.calibration else None
        heads = [head.summary for head in self.heads.values()]
        return [*filter(None, (self.summary, *heads, self.training, warning, self.advice)), *self.remarks]


class InterfaceChange(Document):
    """The differences in input and answers between a version and the one in use.

    See docs/predictions.md#a-change-of-interface.
    """

    other_version: int
    added_columns: tuple[str, ...] = ()
    removed_columns: tuple[str, ...] = ()
    # "No gaps" means that the column no longer takes missing values.
    changed_columns: tuple[str, ...] = Field(default=(), description="With another kind, unit or notation, or no gaps.")
    added_classes: tuple[str, ...] = ()
    removed_classes: tuple[str, ...] = ()
    refuses_input: bool = Field(description="Whether it would refuse input that the other version answers.")
    summary: str


class MeasuredPair(Contract):
    """`comparison.json`: the `metrics` of two versions on the same examples, by version."""

    metrics: dict[int, dict[str, float]] = Field(min_length=2, max_length=2)
    # Sentences that say why these figures may not hold for new examples.
    caveats: tuple[str, ...] = ()
    margin: float | None = optional("The largest difference that chance explains, if the examples have sources.")


class Comparison(Document):
    """A version's result next to that of another one, such as the one in use.

    See docs/predictions.md#before-a-version-goes-live.
    """

    version: int
    other_version: int
    metric: str | None = Field(default=None, description="Null if they cannot be compared.")
    value: float | None = None
    other_value: float | None = None
    is_same_data: bool = Field(default=False, description="Whether both were measured on the same examples.")
    is_worse: bool = False
    summary: str
    interface_change: InterfaceChange | None = optional("Set if its input or its classes differ.")
    threshold_change: str | None = optional("Set if its thresholds differ. The `summary` ends with these sentences.")
