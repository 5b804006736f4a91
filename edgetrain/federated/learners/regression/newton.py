"""The server's side of a regression: one step of Newton's method from each round's totals (docs/adr/0074).

The first round only counts, and gives the model with nothing but an intercept. Each further one has the derivatives at
the model's `Search.weights`. The results have the same bits on every processor, so that a run can be verified.

`design.py` explains the terms, `likelihoods.py` the derivatives, and `fit.py` the states. The *decrement* is twice the
gain in log-likelihood that a step promises, which is also the step's squared length in standard errors.
"""

from dataclasses import dataclass, replace
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float64
from edgetrain.federated.learners.base import Step
from edgetrain.federated.learners.linear.algebra import invert, multiply
from edgetrain.federated.learners.regression.choosing import choose_by_counts, find_collinear, hide_small
from edgetrain.federated.learners.regression.design import Design
from edgetrain.federated.learners.regression.fit import Fit, State, Status, Summary
from edgetrain.federated.learners.regression.likelihoods import Family
from edgetrain.federated.learners.regression.totals import Totals
from edgetrain.federated.learners.trees.arithmetic import compute_log, sum_in_order

#: The fit has converged if the decrement is below this, or if no term's step changes a typical score by more than
#: `MAX_LAST_STEP`. The standard errors, which come from before that step, then have about six correct digits.
MAX_LAST_DECREMENT: Final = 1e-12
MAX_LAST_STEP: Final = 2e-7
#: Under separation, each step moves some weights by about 1, and leaves 1 / e of the decrement. Otherwise the decrement
#: is about squared. So the fit ends if a decrement below the first bound has kept more than `MIN_SEPARATED_SHARE`, and
#: the terms whose step is above `MIN_SEPARATED_STEP` are named.
MAX_SEPARATED_DECREMENT: Final = 1e-6
MIN_SEPARATED_SHARE: Final = 0.1
MIN_SEPARATED_STEP: Final = 1e-3
#: The share by which rounding may raise a loss.
LOSS_NOISE: Final = 1e-11
#: The logit of a class that is not fitted.
NO_CLASS: Final = -60.0
#: The largest weight or error. Only sums that a client has falsified reach it.
MAX_RESULT: Final = 1e100


class Progress(NamedTuple):
    """The last accepted round: its rows, its loss, and the decrement of its step, which is -1 before the first step."""

    rows: float
    loss: float = 0.0
    decrement: float = -1.0


@dataclass(frozen=True)
class Search:
    """The `weights` [terms, scores] that the next round tries, and the `previous` ones, which `progress` describes."""

    weights: Float64
    previous: Float64
    progress: Progress


@dataclass(frozen=True)
class Newton:
    """Fits a regression of this `family`. With `is_robust`, the errors are sandwich estimates even without sources."""

    design: Design
    family: Family
    is_robust: bool

    def start(self, empty: Fit, totals: Totals, step: Step) -> tuple[Fit, Search]:
        """Return the fit and the search for the model that gives all rows the same answer."""
        fit = self._describe_rows(empty, totals, step)
        weights = np.zeros(empty.estimate.shape)
        mean = totals.label / totals.weight if totals.weight > 0 else 0.0
        if self.family == "least_squares":
            weights[0] = mean
        elif self.family == "poisson":
            weights[0] = compute_log(np.array([max(mean, 1e-30)]))
        elif self.family == "logistic":
            is_fitted = fit.classes > 0
            logits = compute_log(np.maximum(totals.classes, 1))
            weights[0] = np.where(is_fitted, logits - logits[is_fitted.argmax()], NO_CLASS)[-weights.shape[1] :]
        return fit, Search(_limit(weights), _limit(weights), Progress(totals.rows))

    def is_guessing(self, search: Search) -> bool:
        """Return whether the search's round has the derivatives of `guess_rates`, and not those of the likelihood."""
        return self.family == "poisson" and search.progress.decrement < 0

    def advance(self, last: Fit, search: Search, totals: Totals, step: Step) -> tuple[Fit, Search]:
        """Return the fit and the search after a round whose `totals` have the derivatives at the search's weights."""
        fit = self._describe_rows(last, totals, step)
        # Clients have chosen their classes and the kind of errors by the last fit.
        has_other_classes = self.family == "logistic" and not np.array_equal(fit.classes > 0, last.classes > 0)
        if has_other_classes or fit.summary.is_robust != last.summary.is_robust or fit.summary.status == Status.TOO_FEW:
            return self.start(last, totals, step)
        before = search.progress
        # Two rounds are comparable only if they have the same rows, which is not so if a client has missed one.
        is_comparable = before.decrement >= 0 and (totals.rows, fit.summary.rows) == (before.rows, last.summary.rows)
        unchanged = replace(last, summary=last.summary._replace(rounds=step.round, status=Status.UNFINISHED))
        if totals.overflows or (is_comparable and totals.loss > before.loss + LOSS_NOISE * abs(before.loss)):
            if self.family == "least_squares" and not totals.overflows:  # a perfect fit, whose loss is only rounding
                return _finish(unchanged, Status.CONVERGED), search
            return unchanged, replace(search, weights=(search.weights + search.previous) / 2)
        if is_comparable:
            state = np.where(last.state == State.SEPARATED, State.ESTIMATED, last.state)
            fit = replace(fit, state=state, partners=last.partners)
        else:
            fit = self._choose_terms(fit, totals, step)
        solved = self._solve(fit, search.weights, totals)
        if solved is None and is_comparable:  # separated rows have stopped counting, so nothing is known of some terms
            return self._mark_separated(unchanged, search.weights - search.previous, totals), search
        if solved is None:
            return self.start(last, totals, step)
        if fit.summary.rows < np.count_nonzero(fit.state == State.ESTIMATED) + step.min_group:
            fit, search = self.start(last, totals, step)
            return _finish(fit, Status.TOO_FEW), search
        weights, inverse, gain = solved
        fit = self._add_estimates(fit, weights, inverse, totals, gain)
        decrement = gain * totals.used / totals.weight
        moved = weights - search.weights
        # Whatever loss follows a guess is accepted.
        loss = MAX_RESULT if self.is_guessing(search) else totals.loss
        following = Search(weights, search.weights, Progress(totals.rows, loss, decrement))
        if not is_comparable:
            return fit, following
        is_settled = decrement < MAX_LAST_DECREMENT or self._measure_steps(moved, totals).max() < MAX_LAST_STEP
        # Least squares are solved by one step, and the round after it measures the residuals.
        if is_settled or self.family == "least_squares":
            return _finish(fit, Status.CONVERGED), following
        if MIN_SEPARATED_SHARE * before.decrement < decrement < MAX_SEPARATED_DECREMENT:
            return self._mark_separated(fit, moved, totals), following
        return fit, following

    def _describe_rows(self, shaped: Fit, totals: Totals, step: Step) -> Fit:
        """Return a fit like `shaped` with the counts of the round's rows, and without estimates."""
        classes = hide_small(totals.classes, step.min_group, totals.class_people)
        rows = totals.used
        is_enough = classes[-1] > 0
        if self.family == "logistic":
            rows = float(sum_in_order(np.maximum(classes, 0).astype(np.float64)))
            is_enough = np.count_nonzero(classes > 0) > 1
        # Every term divides the rows into at least two groups.
        is_enough = is_enough and rows >= 2 * step.min_group and totals.sources >= max(step.min_group, 2)
        is_enough = is_enough and totals.weight > 0
        summary = Summary(
            status=Status.UNFINISHED if is_enough else Status.TOO_FEW,
            rounds=step.round,
            rows=rows,
            left_out=float(hide_small(np.array(totals.rows - totals.used), step.min_group)),
            sources=min(totals.sources, rows),
            is_robust=self.is_robust or totals.sources < totals.used or totals.weighted > 0,
        )
        is_counted = ~self.design.is_number
        is_counted[0] = False
        return Fit(
            np.zeros(shaped.estimate.shape),
            np.zeros(shaped.estimate.shape),
            np.full(shaped.state.shape, State.ABSENT),
            np.full(shaped.partners.shape, -1),
            hide_small(totals.values * is_counted, step.min_group, totals.term_people[: len(is_counted)]),
            hide_small(totals.gaps, step.min_group),
            classes,
            summary,
        )

    def _choose_terms(self, fit: Fit, totals: Totals, step: Step) -> Fit:
        """Return the fit with the state of each term."""
        states = choose_by_counts(self.design, totals, step.min_group)
        # Of several classes, the first fitted one is the reference.
        scores = np.flatnonzero(fit.classes > 0)[1:] if fit.state.shape[1] > 1 else np.zeros(1, np.intp)
        block = slice(scores[0] * len(states), (scores[0] + 1) * len(states))
        information = totals.information[block, block]
        sizes = information.diagonal()
        if self.family == "cox":
            states[0] = State.ABSENT
            sizes = totals.squares * (totals.classes[-1] * totals.weight / totals.used**2)
        states, partners = find_collinear(information, states, sizes)
        state = fit.state.copy()
        state[:, scores] = states[:, None]
        return replace(fit, state=state, partners=partners)

    def _solve(self, fit: Fit, weights: Float64, totals: Totals) -> tuple[Float64, Float64, float] | None:
        """Return the next weights, the inverse information of the estimated ones, and the decrement.

        The result is None if the information has no inverse.
        """
        is_estimated = (fit.state == State.ESTIMATED).T.ravel()
        # A term that has lost its estimate goes back to 0. Only the intercepts of classes without rows stay.
        kept = np.where(fit.state == State.ESTIMATED, weights, 0)
        kept[0] = weights[0]
        dropped = (weights - kept).T.reshape(-1, 1)
        gradient = (totals.gradient + multiply(dropped, totals.information)[0])[is_estimated, None]
        information = totals.information[np.ix_(is_estimated, is_estimated)]
        if not len(information):
            return kept, information, 0.0
        if not (information.diagonal() > 0).all():
            return None
        roots = np.sqrt(information.diagonal())
        scale = roots[:, None] * roots
        if (inverse := invert(information / scale)) is None:
            return None
        inverse /= scale
        moves = multiply(inverse, gradient)
        flat = kept.T.flatten()
        flat[is_estimated] += moves[:, 0]
        return _limit(flat.reshape(weights.T.shape).T), inverse, abs(float(multiply(moves, gradient)[0, 0]))

    def _add_estimates(self, fit: Fit, weights: Float64, inverse: Float64, totals: Totals, gain: float) -> Fit:
        """Return the fit with the coefficients in the columns' own units, and with their standard errors."""
        is_estimated = (fit.state == State.ESTIMATED).T.ravel()
        rows = fit.summary.rows
        sources = fit.summary.sources
        freedom = rows - len(inverse)
        own_units = self.design.get_own_units()
        # Each column of `effects` says how one coefficient in its own unit changes with the gradient.
        units = np.asarray(np.kron(np.eye(weights.shape[1]), own_units), np.float64)[np.ix_(is_estimated, is_estimated)]
        effects = multiply(inverse, units)
        squares = max(totals.loss - gain, 0) if self.family == "least_squares" else totals.pearson
        dispersion = squares / freedom * totals.used / totals.weight
        if fit.summary.is_robust:
            # The correction for few sources is that of Stata and statsmodels. Cox's model has none in R.
            factor = 1.0 if self.family == "cox" else sources / (sources - 1) * (rows - 1) / freedom
            spread = factor * multiply(totals.influences[np.ix_(is_estimated, is_estimated)], effects)
        else:
            spread = units * (dispersion if self.family == "least_squares" else 1.0)
        variance = np.zeros(len(is_estimated))
        variance[is_estimated] = multiply(np.ones((len(spread), 1)), effects * spread)[0]
        if self.family != "least_squares":
            freedom = 0
        elif sources < rows:
            freedom = sources - 1
        return replace(
            fit,
            estimate=_limit(np.where(fit.state == State.ESTIMATED, multiply(own_units, weights), 0)),
            error=_limit(np.sqrt(np.maximum(variance, 0)).reshape(weights.T.shape).T),
            summary=fit.summary._replace(freedom=freedom, dispersion=float(_limit(np.array(dispersion)))),
        )

    def _measure_steps(self, moved: Float64, totals: Totals) -> Float64:
        """Return [terms, scores]: by how much the step of each weight has changed a typical row's score."""
        variance = totals.squares / totals.used - np.square(totals.values / totals.used)
        spread = np.where(self.design.is_number, np.sqrt(np.maximum(variance, 0)), 1)
        return np.asarray(np.abs(moved) * spread[:, None])

    def _mark_separated(self, fit: Fit, moved: Float64, totals: Totals) -> Fit:
        """Return the finished fit without the estimates that the last step has still `moved`."""
        steps = self._measure_steps(moved, totals)
        # The published intercept is that of numbers of 0, and not of their means.
        steps[0] = np.abs(multiply(self.design.get_own_units()[:, :1], moved)[0])
        is_separated: Array = (steps > MIN_SEPARATED_STEP) & (fit.state == State.ESTIMATED)
        if not is_separated.any():
            return _finish(fit, Status.CONVERGED)
        fit = replace(
            fit,
            estimate=np.where(is_separated, 0, fit.estimate),
            error=np.where(is_separated, 0, fit.error),
            state=np.where(is_separated, State.SEPARATED, fit.state),
        )
        return _finish(fit, Status.SEPARATED)


def _finish(fit: Fit, status: Status) -> Fit:
    return replace(fit, summary=fit.summary._replace(status=status))


def _limit(values: Float64) -> Float64:
    """Return finite numbers, also for false totals."""
    return np.asarray(np.clip(np.nan_to_num(values), -MAX_RESULT, MAX_RESULT))
