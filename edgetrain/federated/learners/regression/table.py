"""Turn a regression's weights into its table of coefficients.

`fit.py` explains the states of terms, and `design.py` their names. `words.py` writes the table's sentences.
"""

import math
import sys
from collections import Counter
from collections.abc import Iterator
from typing import Final

import numpy as np

from edgetrain.contracts import TaskSpec
from edgetrain.contracts.coefficients import Coefficient, Coefficients, Convergence, Omission, OmittedTerm
from edgetrain.federated.learners.base import Model
from edgetrain.federated.learners.regression.design import MAX_VALUE, Design
from edgetrain.federated.learners.regression.fit import HIDDEN, Fit, State, Status
from edgetrain.federated.learners.regression.learner import RegressionLearner
from edgetrain.federated.learners.regression.significance import compute_p_value, compute_quantile
from edgetrain.federated.learners.regression.words import Words

STATUSES: Final[dict[float, Convergence]] = {
    Status.UNFINISHED: "unfinished",
    Status.CONVERGED: "converged",
    Status.SEPARATED: "separated",
    Status.TOO_FEW: "too_few",
}
OMISSIONS: Final[dict[int, Omission]] = {
    State.SMALL: "small",
    State.CONSTANT: "constant",
    State.COLLINEAR: "collinear",
}
MAX_EXPONENT: Final = math.log(sys.float_info.max)


def tabulate(spec: TaskSpec, learner: RegressionLearner, model: Model) -> Coefficients:
    """Return the table of a model of this task and its learner.

    Raises:
        DataInvalid: the model is not that task's.
    """
    fit = learner.read_fit(model)
    names = _name_terms(learner.design, spec.labels if fit.state.shape[1] > 1 else ())
    separated = [OmittedTerm(term=names[one], why="separated") for one in _rank_separated(learner, fit, model)]
    omitted = (*separated, *_list_unusable(learner.design, fit))
    words = Words(spec, learner, fit, omitted)
    warnings = [*words.list_warnings()]
    quantile = compute_quantile(fit.summary.freedom)
    rows = []
    for score, term in np.argwhere(fit.state.T == State.ESTIMATED).tolist():
        estimate = float(fit.estimate[term, score])
        error = float(fit.error[term, score])
        ends = estimate - quantile * error, estimate + quantile * error
        # The intercept compares nothing.
        has_ratio = term > 0 and learner.family != "least_squares"
        ratio, low, high = (math.exp(one) if has_ratio and one < MAX_EXPONENT else None for one in (estimate, *ends))
        reference = words.references.get(int(learner.design.feature[term])) if learner.design.is_level[term] else None
        rows.append(
            Coefficient(
                term=names[term, score],
                estimate=estimate,
                std_error=error,
                low=ends[0],
                high=ends[1],
                # Only a perfect fit has no error.
                p_value=compute_p_value(estimate / error, fit.summary.freedom) if error else float(not estimate),
                ratio=ratio,
                ratio_low=low,
                ratio_high=high,
                column=learner.design.terms[term].column if term else None,
                reference=None if reference is None else learner.design.terms[reference].level,
                rows=int(fit.term_rows[term]) if fit.term_rows[term] > 0 else None,
                note="; ".join([*(one.brief for one in warnings), *words.list_remarks(term)]) or None,
            )
        )
    return Coefficients(
        family=learner.family,
        status=STATUSES[fit.summary.status],
        rows=int(fit.summary.rows),
        left_out=None if fit.summary.left_out == HIDDEN else int(fit.summary.left_out),
        is_robust=bool(fit.summary.is_robust),
        summary=words.summarize(),
        terms=tuple(rows),
        omitted=omitted,
        warnings=tuple(one.sentence for one in warnings),
        notes=words.list_notes(),
    )


def _name_terms(design: Design, classes: tuple[str, ...]) -> dict[tuple[int, int], str]:
    """Return a unique name for each term and score. `classes` is empty if there is one score."""
    names = {}
    seen = Counter[str]()
    for score, suffix in enumerate([f" [{one}]" for one in classes] or [""]):
        for index, term in enumerate(design.terms):
            # A column may be called `sex=M`, and a level `(other)`.
            name = wanted = term.name + suffix
            while name in seen:
                seen[wanted] += 1
                name = f"{wanted} #{seen[wanted]}"
            seen[name] += 1
            names[index, score] = name
    return names


def _rank_separated(learner: RegressionLearner, fit: Fit, model: Model) -> list[tuple[int, int]]:
    """Return the term and score of each separated weight, first those that have spread the rows' scores most.

    If one column gives the label away, the other weights never settle either, but they stay much smaller.
    """
    places = np.argwhere(fit.state == State.SEPARATED).tolist()
    if not places or (linear := learner.read_forest(model).linear) is None:
        return []
    design = learner.design
    weights = linear.weight[: len(design.terms)].astype(np.float64)
    # The served weights of a category's levels may all be shifted by the same amount.
    for reference in np.flatnonzero((fit.state == State.REFERENCE).any(1)):
        weights[design.is_level & (design.feature == design.feature[reference])] -= weights[reference].copy()
    share = np.clip(fit.term_rows / max(fit.summary.rows, 1), 0, 1)
    deviation = np.where(design.is_number, design.get_deviations() / (2 * MAX_VALUE), np.sqrt(share * (1 - share)))
    spread = np.abs(weights) * deviation[:, None]
    return sorted(((term, score) for term, score in places), key=lambda place: -spread[place])


def _list_unusable(design: Design, fit: Fit) -> Iterator[OmittedTerm]:
    """Yield the terms that were left out before the fit, which is so for all classes alike."""
    for term, states, partners in zip(design.terms, fit.state, fit.partners, strict=True):
        if (why := OMISSIONS.get(int(states.max()))) is not None:
            names = tuple(design.terms[one].name for one in partners if one >= 0)
            yield OmittedTerm(term=term.name, why=why, partners=names)
