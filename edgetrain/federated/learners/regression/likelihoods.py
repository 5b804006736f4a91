"""The derivatives of each family's likelihood on one client's rows.

`terms` is [terms, rows], and `weights` [terms, scores] are the coefficients at which the derivatives are taken. The
*parameters* are all weights, score by score. The `loss` is the negative log-likelihood without its constant part, or
the sum of squared errors. The `gradient` points to a lower loss, and the `information` is the Hessian, both halved for
squared errors. A row's *influence* is its part of the gradient, from which robust standard errors are computed.
"""

from collections.abc import Callable
from typing import Final, Literal, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float64

Family = Literal["least_squares", "logistic", "poisson", "cox"]
#: The most numbers in a temporary array, so that it stays in the processor's cache.
CHUNK_NUMBERS: Final = 2**18
#: What is added to a count for the first guess of its rate, as in R.
FIRST_RATE: Final = 0.1
#: A row's hazard counts as at least e to this power of the largest one, so that no sum over a risk set is 0.
MIN_LOG_HAZARD: Final = -300.0


class Derivatives(NamedTuple):
    """Sums over the rows. `influence` returns [parameters, rows] for a range of rows.

    `pearson` is the sum of the squared residuals in units of their expected variance, for counts.
    """

    loss: float
    gradient: Float64
    information: Float64
    influence: Callable[[slice], Float64]
    pearson: float = 0.0


def differentiate(family: Family, terms: Float64, y: Float64, counted: Float64, weights: Float64) -> Derivatives:
    """Return the derivatives at the `weights`. `y` has each row's label, and `counted` its sample weight.

    Weights that are far too large give results that are not finite.
    """
    if family == "cox":
        return _differentiate_cox(terms, y, counted, weights[:, 0])
    scores = weights.T @ terms
    pearson = 0.0
    if family == "least_squares":
        residuals = y - scores
        loss = counted @ np.square(residuals[0])
        information = _sum_squares(terms, counted)
    elif family == "poisson":
        rate = np.exp(scores[0])
        residuals = (y - rate)[None]
        loss = counted @ (rate - y * scores[0])
        information = _sum_squares(terms, counted * rate)
        pearson = float(counted @ (np.square(residuals[0]) / np.maximum(rate, np.finfo(float).tiny)))
    else:
        residuals, loss, information = _differentiate_classes(terms, y, counted, scores)
    residuals *= counted

    def influence(rows: slice) -> Float64:
        return np.concatenate([terms[:, rows] * one for one in residuals[:, rows]])

    return Derivatives(float(loss), (residuals @ terms.T).ravel(), information, influence, pearson)


def guess_rates(terms: Float64, y: Float64, counted: Float64, weights: Float64) -> Derivatives:
    """Return what makes the first step of Poisson's regression a least-squares fit to the logarithms of the counts.

    From equal rates, Newton's method overshoots on large counts, and then needs many rounds to come back.
    """
    rate = y + FIRST_RATE
    targets = np.log(rate) - FIRST_RATE / rate
    return differentiate("least_squares", terms, targets, counted * rate, weights)


def _differentiate_classes(
    terms: Float64, y: Float64, counted: Float64, scores: Float64
) -> tuple[Float64, float, Float64]:
    """Return the residuals [scores, rows], the loss and the information of a logistic regression."""
    # Two classes have one score, that of the second.
    logits = scores if len(scores) > 1 else np.concatenate([np.zeros_like(scores), scores])
    logits = logits - logits.max(0)
    powers = np.exp(logits)
    total = powers.sum(0)
    is_label = y == np.arange(len(logits))[:, None]
    loss = float(counted @ (np.log(total) - (logits * is_label).sum(0)))
    probability = (powers / total)[-len(scores) :]
    size = len(terms)
    # Only the blocks from the diagonal on are filled, because only the upper triangle is sent.
    information = np.zeros((len(scores), size, len(scores), size))
    for first, one in enumerate(probability):
        information[first, :, first] = _sum_squares(terms, counted * one * (1 - one))
        for second in range(first + 1, len(scores)):
            information[first, :, second] = -_sum_squares(terms, counted * one * probability[second])
    return is_label[-len(scores) :] - probability, loss, information.reshape(len(scores) * size, -1)


def _differentiate_cox(terms: Float64, y: Float64, counted: Float64, weights: Float64) -> Derivatives:
    """Return the derivatives of Cox's partial likelihood with Efron's ties. The rows are one stratum.

    `y` is the time of an event, or minus the time of censoring. The formulas for sample weights and for the influence
    are those of Therneau and Grambsch, Modeling Survival Data (2000), chapters 3 and 7.
    """
    # The likelihood depends only on differences between rows, and centred terms lose fewer digits.
    terms = terms - terms.mean(1, keepdims=True)
    scores = weights @ terms
    scores = np.maximum(scores - scores.max(), MIN_LOG_HAZARD)
    hazard = counted * np.exp(scores)
    is_event = ~np.signbit(y) & (counted > 0)
    # `times` are those with events. A row is at risk at the first `reached` of them.
    times, ties = np.unique(y[is_event], return_counts=True)
    reached = times.searchsorted(np.abs(y), "right")

    def sum_by_time(values: Float64) -> Float64:
        return np.bincount(reached, values, len(times) + 1)[1:]

    def sum_risk_sets(values: Float64) -> tuple[Float64, Float64]:
        """Return for each time the sum over the rows at risk, and that over the rows with the event."""
        return sum_by_time(values)[::-1].cumsum()[::-1], sum_by_time(values * is_event)

    at_risk, ended = sum_risk_sets(hazard)
    terms_at_risk, terms_ended = map(np.array, zip(*(sum_risk_sets(term * hazard) for term in terms), strict=True))
    # These have an entry for each event. Of d tied ones, the k-th has the share k / d of them out of its risk set.
    time = np.repeat(np.arange(len(times)), ties)
    share = (np.arange(len(time)) - (ties.cumsum() - ties)[time]) / ties[time]
    risk = at_risk[time] - share * ended[time]
    event_weight = sum_by_time(counted * is_event)
    mean_weight = (event_weight / ties)[time]

    def sum_events(shares: int, risks: int) -> Float64:
        """Return for each time the weighted sum of share^shares / risk^risks over its events."""
        return np.bincount(time, mean_weight * share**shares / risk**risks, len(times))

    def accumulate(of_all: Float64, of_ties: Float64, rows: slice = slice(None)) -> Float64:
        """Return for each row the sum of `of_all` over its times at risk, less `of_ties` at the time of its event."""
        return np.asarray(of_all.take(reached[rows], -1) - is_event[rows] * of_ties.take(reached[rows], -1))

    expected = hazard * accumulate(_pad(sum_events(0, 1).cumsum()), _pad(sum_events(1, 1)))
    residuals = counted * is_event - expected
    # Each is [terms, times]: the risk set's mean terms, weighted as in `expected`, for all rows and for the tied ones.
    of_all = terms_at_risk * sum_events(0, 2) - terms_ended * sum_events(1, 2)
    of_ties = terms_at_risk * sum_events(1, 2) - terms_ended * sum_events(2, 2)
    information = _sum_squares(terms, expected) - of_all @ terms_at_risk.T + of_ties @ terms_ended.T
    means = _pad((terms_at_risk * sum_events(0, 1) - terms_ended * sum_events(1, 1)) / event_weight)
    running = _pad(of_all.cumsum(1))
    of_ties = _pad(of_ties)

    def influence(rows: slice) -> Float64:
        at_event = (counted * is_event)[rows] * means.take(reached[rows], 1)
        return np.asarray(
            terms[:, rows] * residuals[rows] - at_event + hazard[rows] * accumulate(running, of_ties, rows)
        )

    loss = mean_weight @ np.log(risk) - (counted * is_event) @ scores
    return Derivatives(float(loss), terms @ residuals, information, influence)


def sum_influences(derivatives: Derivatives, starts: Array, rows: int) -> Float64:
    """Return the sum of each source's influence times itself, [parameters, parameters].

    The `rows` are sorted by source, and `starts` has the first of each.
    """
    size = len(derivatives.gradient)
    total = np.zeros((size, size))
    step = max(1, CHUNK_NUMBERS * len(starts) // (size * rows))
    ends = np.append(starts[step::step], rows)
    for first, end in zip(range(0, len(starts), step), ends.tolist(), strict=True):
        chunk = starts[first : first + step]
        influences = np.add.reduceat(derivatives.influence(slice(chunk[0], end)), chunk - chunk[0], 1)
        total += influences @ influences.T
    return total


def _sum_squares(terms: Float64, factors: Float64) -> Float64:
    """Return the sum over the rows of factor · terms · termsᵀ. No factor is negative, except by rounding."""
    total = np.zeros((len(terms), len(terms)))
    roots = np.sqrt(np.maximum(factors, 0))
    step = max(CHUNK_NUMBERS // len(terms), 256)
    for first in range(0, len(roots), step):
        scaled = terms[:, first : first + step] * roots[first : first + step]
        total += scaled @ scaled.T
    return total


def _pad(by_time: Float64) -> Float64:
    """Return values by time behind a 0, for the rows that leave before the first event."""
    return np.concatenate([np.zeros((*by_time.shape[:-1], 1)), by_time], -1)
