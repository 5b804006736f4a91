"""Choose a fixed sample of a table's cases."""

from collections.abc import Collection

import pytest


def slow_except(cases: Collection[str], *sample: str) -> list[object]:
    """Return parameters for all cases. A new case is slow until it is added to the sample."""
    return _mark_cases(cases, sample, others=pytest.mark.slow)


def quick_only(cases: Collection[str], *sample: str) -> list[object]:
    """Return parameters for all cases, of which `make test` runs the sample."""
    return _mark_cases(cases, sample, sampled=pytest.mark.quick)


def _mark_cases(cases, sample, *, sampled=(), others=()) -> list[object]:
    assert set(sample) <= set(cases), f"{set(sample) - set(cases)} is not among the cases"
    return [pytest.param(case, marks=sampled if case in sample else others) for case in cases]
