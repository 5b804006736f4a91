"""Compute Kaplan-Meier curves and the log-rank test from the sites' counts on a grid of times.

Each step of the grid is counted in several *intervals*. The order of the rows within an interval is unknown, so a row
that is censored in it counts as at risk for half of it, as in a life table. If all times are ends of intervals, the
results are those of the single rows. A curve's *counts* are laid out in `contracts/sites/descriptions.py`.
"""

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import NormalDist
from typing import Final, Self

import numpy as np

from edgetrain.common.array_types import Float64, Int64
from edgetrain.contracts.sites.descriptions import (
    INTERVALS,
    INTERVALS_PER_STEP,
    LogRankTest,
    SurvivalCurve,
    SurvivalDescription,
    SurvivalPoint,
    SurvivalQuestion,
)
from edgetrain.datasets.tables.tally_questions import choose_round_step

#: A default grid has at most this many steps until the longest usual time.
DEFAULT_STEPS: Final = 20
#: A word in the name of a column of times -> the steps at which such times are usually reported.
USUAL_STEPS: Final = {"day": (1, 7, 30, 90, 180, 365, 730, 1825), "month": (1, 3, 6, 12, 24, 60)}
Z: Final = NormalDist().inv_cdf(0.975)
DECIMALS: Final = 5


@dataclass(frozen=True)
class LifeTable:
    """For each interval: the `events`, the rows `at_risk` in it on average, and those `remaining` at its end."""

    events: Int64
    at_risk: Float64
    remaining: Int64
    rows: int

    @classmethod
    def from_counts(cls, counts: Int64) -> Self:
        """Return the table of a curve's counts."""
        events, censored_within, censored_at_end = counts[2:].reshape(3, INTERVALS)
        entering = (events + censored_within + censored_at_end)[::-1].cumsum()[::-1]
        return cls(events, entering - censored_within / 2, entering - events - censored_within, int(entering[0]))


def choose_time_step(name: str, longest: float) -> float:
    """Return a round step for the grid of a column with this name, whose usual times reach `longest`."""
    least = longest / DEFAULT_STEPS or 1
    usual = next((steps for unit, steps in USUAL_STEPS.items() if re.search(unit, name, re.IGNORECASE)), ())
    return float(next((step for step in usual if step >= least), choose_round_step(least)))


def describe_survival(
    asked: SurvivalQuestion, names: Sequence[str | None], counts: Int64, min_group: int
) -> SurvivalDescription:
    """Return the curves with these `names` from their `counts`, at the times that the rule for small groups allows."""
    tables = [LifeTable.from_counts(own) for own in counts]
    # A curve that lacks a site would lack just the site with few events, and so be too good.
    is_shown = [not own[0] and table.rows >= min_group for own, table in zip(counts, tables, strict=True)]
    shown = [table for table, is_its in zip(tables, is_shown, strict=True) if is_its]
    intervals, hidden = _choose_intervals(shown, min_group)
    ends = asked.ends
    curves = [
        SurvivalCurve(group=name, is_hidden=not is_its, points=_estimate(table, intervals, ends) if is_its else ())
        for name, table, is_its in zip(names, tables, is_shown, strict=True)
    ]
    # With the sizes of the groups, the test's statistic would reveal a small number of events.
    has_test = len(tables) > 1 and all(is_shown) and not any(0 < table.events.sum() < min_group for table in tables)
    return SurvivalDescription(
        time_column=asked.time,
        event_column=asked.event,
        step=asked.step,
        interval=ends[0],
        is_rounded=bool(counts[:, 1].any()),
        hidden_times=[ends[interval] for interval in hidden],
        curves=curves,
        log_rank=compute_log_rank(tables) if has_test else None,
    )


def _choose_intervals(tables: Sequence[LifeTable], min_group: int) -> tuple[list[int], list[int]]:
    """Return the intervals that end at a time of the grid: those that are shown, and those that are hidden.

    Since the last shown time, and after this one, each curve has to have no events or at least `min_group`. All curves
    have the same times, because one curve follows from the others and that of all rows.
    """
    shown = list[int]()
    hidden = list[int]()
    for interval in range(INTERVALS_PER_STEP - 1, INTERVALS - 1, INTERVALS_PER_STEP):
        if not tables or any(table.remaining[interval] < min_group for table in tables):
            break
        begin = shown[-1] + 1 if shown else 0
        parts = (slice(begin, interval + 1), slice(interval + 1, None))
        is_small = any(0 < table.events[part].sum() < min_group for table in tables for part in parts)
        (hidden if is_small else shown).append(interval)
    return shown, hidden


def _estimate(table: LifeTable, intervals: Sequence[int], ends: Sequence[float]) -> list[SurvivalPoint]:
    """Return a curve's points: its start, and the ends of these intervals."""
    points = [SurvivalPoint(time=0, at_risk=table.rows, events=0, survival=1, low=1, high=1)]
    for interval in intervals:
        events = table.events[: interval + 1]
        at_risk = table.at_risk[: interval + 1]
        survival = float(np.prod(1 - events / at_risk))
        # Greenwood's variance, on the scale of log(-log(survival)), which keeps the interval between 0 and 1.
        error = math.sqrt((events / (at_risk * (at_risk - events))).sum())
        power = math.exp(-Z * error / math.log(survival)) if survival < 1 else 1
        point = SurvivalPoint(
            time=ends[interval],
            at_risk=int(table.remaining[interval]),
            events=int(events.sum()),
            survival=round(survival, DECIMALS),
            low=round(survival**power, DECIMALS),
            high=round(survival ** (1 / power), DECIMALS),
        )
        points.append(point)
    return points


def compute_log_rank(tables: Sequence[LifeTable]) -> LogRankTest | None:
    """Return the log-rank test, in which the events of an interval are ties. It is None if there is nothing to test."""
    # Both are [groups, intervals], without the intervals in which there is nothing to compare.
    at_risk = np.stack([table.at_risk for table in tables])
    is_used = at_risk.sum(0) > 1
    at_risk = at_risk[:, is_used]
    events = np.stack([table.events for table in tables])[:, is_used]
    rows = at_risk.sum(0)
    total = events.sum(0)
    shares = at_risk / rows
    excess = (events - shares * total).sum(1)
    # The covariance of the hypergeometric distribution, summed over the intervals.
    weighted = shares * total * (rows - total) / (rows - 1)
    covariance = np.diag(weighted.sum(1)) - weighted @ shares.T
    degrees = int(np.linalg.matrix_rank(covariance, tol=1e-9, hermitian=True))
    if not degrees:
        return None
    chi_square = max(0.0, float(excess @ np.linalg.pinv(covariance, rtol=1e-10, hermitian=True) @ excess))
    return LogRankTest(chi_square=chi_square, degrees_of_freedom=degrees, p_value=compute_p_value(chi_square, degrees))


def compute_p_value(chi_square: float, degrees: int) -> float:
    """Return the upper tail of the chi-square distribution (Abramowitz and Stegun, 26.4.4 and 26.4.5)."""
    half = chi_square / 2
    powers = [at + degrees % 2 / 2 for at in range(degrees // 2)]
    tail = math.erfc(math.sqrt(half)) if degrees % 2 else 0.0
    return min(1.0, tail + math.exp(-half) * sum(half**power / math.gamma(power + 1) for power in powers))
