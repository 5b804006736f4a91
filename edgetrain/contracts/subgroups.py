"""A model's results by subgroup, as `edgetrain evaluate --by` gives them (docs/predictions.md#results-by-subgroup)."""

from itertools import pairwise
from typing import Final, Self

from pydantic import Field, model_validator

from edgetrain.contracts.assessment import Caveats
from edgetrain.contracts.base import Contract, optional
from edgetrain.contracts.probabilities import Miscalibration

#: The most groups of a column's values. Two more may follow, for other words and for gaps.
MAX_GROUPS: Final = 50


class Grouping(Contract):
    """How a column divides rows: into `categories`, or into bands of numbers, each from one of the `cuts` on."""

    column: str
    categories: tuple[str, ...] = Field(default=(), max_length=MAX_GROUPS, exclude_if=lambda names: not names)
    cuts: tuple[float, ...] = Field(default=(), max_length=MAX_GROUPS - 1, exclude_if=lambda cuts: not cuts)

    @model_validator(mode="after")
    def _is_one_of_both(self) -> Self:
        if (self.categories and self.cuts) or any(low >= high for low, high in pairwise(self.cuts)):
            raise ValueError("expected either categories, or rising cuts")
        return self

    @property
    def size(self) -> int:
        """Return the number of groups. Categories are followed by the other words, and the gaps come last."""
        return len(self.categories or self.cuts) + 2


class MeanAnswer(Contract):
    """The mean of a model's answers for one class or number, next to the mean of the true values."""

    predicted: float
    observed: float
    is_share: bool = Field(description="True for a probability and a rate, and false for a predicted number.")


class GroupResult(Contract):
    """A model's results on the test examples of one group. A hidden group has no figures."""

    name: str
    is_hidden: bool = False
    hidden_at: int = Field(default=0, ge=0, description="The number of sites whose examples the figures lack.")
    examples: int | None = None
    score: float | None = Field(default=None, description="Null if it is undefined, as an AUC is for a single class.")
    interval: tuple[float, float] | None = Field(default=None, description="The score's 95 % confidence interval.")
    calibration: dict[str, MeanAnswer] = Field(
        default_factory=dict, description="By class, label or number. Of two classes, it has only the second."
    )
    miscalibration: Miscalibration | None = optional("Set if the group's probabilities are clearly off.")
    caveats: Caveats = ()


class Subgroups(Contract):
    """A model's results in the groups of one column."""

    column: str
    metric: str = Field(description="The name of the score.")
    overall: GroupResult = Field(description="The same figures for all examples, with those of hidden groups.")
    groups: tuple[GroupResult, ...] = Field(description="Those that have test examples.")
    notes: tuple[str, ...] = Field(default=(), description="What is hidden or left out, and why.")


class SubgroupTable(Contract):
    """Results by subgroup as text. The first column has the groups' names."""

    title: str
    columns: tuple[str, ...]
    rows: tuple[tuple[str, ...], ...]
    notes: tuple[str, ...]
