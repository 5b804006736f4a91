"""Mark the cases of a table as slow, except for a sample that `make test` runs."""

from collections.abc import Collection

import pytest


def slow_except(cases: Collection[str], *sample: str) -> list[object]:
    """Return parameters for all cases. A new case is slow until it is added to the sample."""
    assert set(sample) <= set(cases), f"{set(sample) - set(cases)} is not among the cases"
    return [pytest.param(case, marks=() if case in sample else pytest.mark.slow) for case in cases]
