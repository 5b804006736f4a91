"""The result of a regression, as tensors that every published version has beside those of its served model.

A *term* is one input of the regression (`design.py`), and a *score* is one output: there is one for each class if there
are more than two. A *small group* has fewer people (`totals.py`) than a run's `min_group`.
"""

from dataclasses import dataclass
from enum import IntEnum
from typing import Final, NamedTuple, Self

import numpy as np

from edgetrain.common.array_types import Array, Float64
from edgetrain.federated.learners.base import Model
from edgetrain.federated.learners.trees.forest import is_within, read_tensors, require_valid

#: Prefix of the tensors' names in a model.
FIT: Final = "fit_"
#: Each tensor's type, and a letter for each axis: terms (D), scores, partners, features, classes (Y) and figures (S).
LAYOUT: Final = {
    "estimate": ("float64", "DK"),
    "error": ("float64", "DK"),
    "state": ("int32", "DK"),
    "partners": ("int32", "DP"),
    "term_rows": ("int64", "D"),
    "gaps": ("int64", "F"),
    "classes": ("int64", "Y"),
    "summary": ("float64", "S"),
}
#: The most terms that are named as the cause of a collinear one.
PARTNERS: Final = 4
#: In place of the count of a small group.
HIDDEN: Final = -1


class State(IntEnum):
    """Whether a term has an estimate, or why it has none."""

    #: It has no rows, or the model has no such weight: Cox's has no intercept, and the first class no coefficients.
    ABSENT = 0
    ESTIMATED = 1
    #: The level with which the others of its category are compared.
    REFERENCE = 2
    #: It would rest on a small group. The rows of such a level count as the reference's.
    SMALL = 3
    #: It has one value in all rows, or in Cox's model within each client.
    CONSTANT = 4
    #: It follows from the earlier terms in `partners`.
    COLLINEAR = 5
    #: It predicts some rows perfectly, so the likelihood grows for ever with its coefficient.
    SEPARATED = 6


class Status(IntEnum):
    """How far the fit is."""

    UNFINISHED = 0
    CONVERGED = 1
    #: All terms have converged, except those with the state `SEPARATED`.
    SEPARATED = 2
    #: The usable rows, sources, classes or events are too few for any coefficient.
    TOO_FEW = 3


class Summary(NamedTuple):
    """Figures of a fit, which describe the rows of its last round.

    Attributes:
        status: a `Status`.
        rounds: the rounds that it has taken.
        rows: the fitted rows.
        left_out: the rows that are not fitted because of gaps, or `HIDDEN`.
        sources: their different sources, which are as many as the rows if none repeats.
        is_robust: 1 if the errors are sandwich estimates, which allow for sources and sample weights.
        freedom: the degrees of freedom of Student's t for intervals and tests, or 0 for the normal distribution.
        dispersion: the residual variance of least squares. For counts, their variance as a multiple of Poisson's.
    """

    status: float = Status.UNFINISHED
    rounds: float = 0
    rows: float = 0
    left_out: float = 0
    sources: float = 0
    is_robust: float = 0
    freedom: float = 0
    dispersion: float = 0


@dataclass(frozen=True)
class Fit:
    """The coefficients of a regression.

    Attributes:
        estimate: [terms, scores], in the columns' own units. It is 0 unless the `state` is `ESTIMATED`.
        error: the standard errors, likewise.
        state: [terms, scores], each a `State`.
        partners: [terms, `PARTNERS`], the indexes of the terms from which a collinear one follows, and then -1.
        term_rows: [terms], the rows of each level or mark of gaps, or `HIDDEN`. It is 0 for the other terms.
        gaps: [features], the gaps in each, or `HIDDEN`.
        classes: the rows of each class, or `HIDDEN`, in which case they are not fitted. For Cox's model: the censored
            rows and the events. For numbers: the rows with 0, and the others.
        summary: figures of the whole fit.
    """

    estimate: Float64
    error: Float64
    state: Array
    partners: Array
    term_rows: Array
    gaps: Array
    classes: Array
    summary: Summary

    @classmethod
    def make_empty(cls, classes: int, features: int, terms: int, scores: int) -> Self:
        """Return the fit before the first round."""
        sizes = _list_sizes(classes, features, terms, scores)
        tensors = {name: np.zeros([sizes[axis] for axis in axes], kind) for name, (kind, axes) in LAYOUT.items()}
        tensors["partners"] -= 1
        return cls._from_tensors(tensors)

    @classmethod
    def read(cls, model: Model, classes: int, features: int, terms: int, scores: int) -> Self:
        """Return a model's fit.

        Raises:
            DataInvalid: the model is not a regression with these sizes.
        """
        fit = cls._from_tensors(read_tensors(model, LAYOUT, _list_sizes(classes, features, terms, scores), FIT))
        require_valid(
            fit_state=is_within(fit.state, len(State)),
            fit_partners=is_within(fit.partners + 1, terms + 1),
            fit_summary=fit.summary.status in Status,
        )
        return fit

    @classmethod
    def _from_tensors(cls, tensors: dict[str, Array]) -> Self:
        summary = Summary(*tensors.pop("summary").tolist())
        return cls(**tensors, summary=summary)

    def to_tensors(self) -> dict[str, Array]:
        """Return the tensors by their names in a model."""
        return {FIT + name: np.asarray(getattr(self, name), kind) for name, (kind, _) in LAYOUT.items()}


def _list_sizes(classes: int, features: int, terms: int, scores: int) -> dict[str, int]:
    return {"D": terms, "K": scores, "P": PARTNERS, "F": features, "Y": classes, "S": len(Summary._fields)}
