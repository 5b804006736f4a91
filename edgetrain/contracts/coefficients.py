"""A regression's table of coefficients, with finished sentences, so that commands, Python and reports say the same.

A *term* is one input of the regression: the intercept, a number, or a *level* of a category. The table is made from a
model's weights (`edgetrain/federated/learners/regression/table.py`).
"""

from dataclasses import dataclass
from typing import Annotated, Literal

from pydantic import Field

from edgetrain.contracts.base import Document

Family = Literal["least_squares", "logistic", "poisson", "cox"]
Convergence = Literal["converged", "separated", "unfinished", "too_few"]
Omission = Literal["small", "constant", "collinear", "separated"]


# It is a dataclass, because pandas makes a DataFrame from a sequence of these. The fields are the CSV's columns.
@dataclass(frozen=True)
class Coefficient:
    """A term's estimate in its column's own unit, with its 95 % confidence interval from `low` to `high`."""

    term: Annotated[str, Field(description="Unique: `age`, `sex=M`, or with several classes `age [CLASS]`.")]
    estimate: float
    std_error: float
    low: float
    high: float
    p_value: Annotated[float, Field(description="Two-sided, against a coefficient of 0.")]
    ratio: Annotated[
        float | None, Field(description="e to the `estimate`. Null for least squares, an intercept, or an overflow.")
    ]
    ratio_low: float | None
    ratio_high: float | None
    column: Annotated[str | None, Field(description="The term's column in the data; null for an intercept.")]
    reference: Annotated[str | None, Field(description="For a level: the one with which it is compared.")]
    rows: Annotated[int | None, Field(description="For a level, or a mark of gaps: its rows.")]
    note: Annotated[str | None, Field(description="In short, what a reader of only this row has to know.")]

    @property
    def is_intercept(self) -> bool:
        """Return whether the term is the constant, which compares nothing."""
        return self.column is None


class OmittedTerm(Document):
    """A term that has rows, and no estimate."""

    term: str
    why: Omission
    partners: tuple[str, ...] = Field(default=(), description="If it is `collinear`: the terms from which it follows.")


class Coefficients(Document):
    """The result of a regression (docs/reference/formats.md#coefficients)."""

    family: Family
    status: Convergence = Field(description="With `unfinished`, the numbers are not final.")
    rows: int = Field(description="The fitted rows.")
    left_out: int | None = Field(description="The rows that are not fitted because of gaps; null for a small group.")
    is_robust: bool = Field(description="Whether the standard errors are sandwich estimates.")
    summary: str = Field(description="The family, what is predicted, and the rows.")
    terms: tuple[Coefficient, ...] = Field(description="Those with an estimate.")
    omitted: tuple[OmittedTerm, ...] = Field(description="The separated ones come first, the likeliest cause first.")
    warnings: tuple[str, ...] = Field(description="Why the numbers may mislead, and what to do.")
    notes: tuple[str, ...] = Field(description="How to read the table, and how gaps and errors were treated.")

    @property
    def ratio_name(self) -> str | None:
        """Return what e to the power of a coefficient is called, or None for least squares."""
        return {"logistic": "odds ratio", "poisson": "rate ratio", "cox": "hazard ratio"}.get(self.family)
