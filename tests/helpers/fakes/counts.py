"""Counts of a pump's answers, whose distances can be computed by hand."""

import uuid
from typing import Any

from edgetrain.contracts.drift import Counts, CountsPart, Histogram


def build_counts(pressure_bin: int = 0, answers: int = 500, **pressure: Any) -> Counts:
    """Return counts with all pressures in one bin. Bin 0 is 5 ± 4 * sinh(1/8), which is 4.5 to 5.5."""
    column = {"name": "pressure", "centre": 5, "scale": 4, "bins": {pressure_bin: answers}} | pressure
    answer = Histogram(subject="answer", categories={"fine": answers})
    return Counts(answers=answers, histograms=(answer, Histogram(subject="column", **column)))


def build_part(counts: Counts | None, version: int = 1, *, ends_day: bool = True) -> CountsPart:
    return CountsPart(id=uuid.uuid4().hex, version=version, counts=counts, ends_day=ends_day)
