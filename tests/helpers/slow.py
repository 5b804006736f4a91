"""Choose a fixed sample of a table's cases."""

from collections.abc import Collection

import pytest


def slow_except(cases: Collection[str], *sample: str) -> list[object]:
    """Return parameters for all cases. A new case is slow until it is added to the sample."""
    assert set(sample) <= set(cases), f"{set(sample) - set(cases)} is not among the cases"
    return [pytest.param(case, marks=() if case in sample else pytest.mark.slow) for case in cases]


def quick_only(cases: Collection[str], *sample: str) -> list[object]:
    """Return parameters for all cases, of which `make test` runs the sample."""
    assert set(sample) <= set(cases), f"{set(sample) - set(cases)} is not among the cases"
    return [pytest.param(case, marks=pytest.mark.quick if case in sample else ()) for case in cases]
