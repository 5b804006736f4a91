"""Decide from a round's totals which classes and terms of a regression get coefficients.

A *small group* has fewer than `min_group` people (`totals.py`), and no coefficient or count may rest on one.
`design.py` explains the terms, and `fit.py` their states.
"""

from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float64
from edgetrain.federated.learners.linear.algebra import sweep
from edgetrain.federated.learners.regression.design import Design
from edgetrain.federated.learners.regression.fit import HIDDEN, PARTNERS, State
from edgetrain.federated.learners.regression.totals import Totals, count_unusual

#: A term is collinear if the earlier ones leave less than this share of its variance. Inputs have seven digits, so
#: an exact relation between decimal numbers leaves about 10^-14, times the square of their mean over their deviation.
MIN_VARIANCE_LEFT: Final = 1e-9
#: A variance below this share of a term's mean square is rounding noise.
MIN_VARIANCE: Final = 1e-12
#: A term is a partner of a collinear one if it accounts for this share of that one's deviation.
MIN_PARTNER_SHARE: Final = 1e-3


def hide_small(counts: Float64, min_group: int, people: Float64 | None = None) -> Array:
    """Return whole counts of rows, with `HIDDEN` for those of too few `people`. By default each row is one."""
    whole = np.clip(counts, 0, 2.0**53).astype(np.int64)
    return np.where((whole > 0) & ((whole if people is None else people) < min_group), HIDDEN, whole)


def choose_by_counts(design: Design, totals: Totals, min_group: int) -> Array:
    """Return each term's state as far as the counts decide it. A category's first large level is its reference."""
    # A number rests on the people in whom it is not the usual one.
    varying = count_unusual(totals.bits)[design.feature]
    with_term, without_term = totals.term_people.reshape(2, -1)
    # The mark of a number's gaps also needs enough people with a value.
    people = np.select([design.is_number, design.is_level], [varying, with_term], np.minimum(with_term, without_term))
    states = np.select([people >= min_group, people > 0], [State.ESTIMATED, State.SMALL], State.ABSENT)
    states[design.is_number & (states == State.ABSENT)] = State.CONSTANT
    levels = np.flatnonzero(design.is_level & (states == State.ESTIMATED))
    states[levels[np.unique(design.feature[levels], return_index=True)[1]]] = State.REFERENCE
    states[0] = State.ESTIMATED
    return states


def find_collinear(information: Float64, states: Array, sizes: Float64) -> tuple[Array, Array]:
    """Return the states in which constant and collinear terms are marked, and the partners of the latter.

    Of collinear terms, the earlier ones stay. `information` is [terms, terms], and `sizes` is what its diagonal would
    be without any centring.
    """
    states = states.copy()
    partners = np.full((len(states), PARTNERS), -1)
    swept = information.copy()
    if states[0] == State.ESTIMATED and swept[0, 0] > 0:
        sweep(swept, 0)
    variance = swept.diagonal().copy()
    kept = list[int]()
    for term in (np.flatnonzero(states[1:] == State.ESTIMATED) + 1).tolist():
        noise = MIN_VARIANCE * abs(sizes[term])
        if not variance[term] > noise:
            states[term] = State.CONSTANT
        elif not swept[term, term] > max(MIN_VARIANCE_LEFT * variance[term], noise):
            states[term] = State.COLLINEAR
            # After the sweeps, the row has the coefficients of this term's regression on the kept ones.
            shares = np.abs(swept[term, kept]) * np.sqrt(variance[kept] / variance[term])
            largest = np.argsort(-shares, kind="stable")[: min(PARTNERS, (shares > MIN_PARTNER_SHARE).sum())]
            partners[term, : len(largest)] = np.sort(np.array(kept, np.intp)[largest])
        else:
            sweep(swept, term)
            kept.append(term)
    return states, partners
