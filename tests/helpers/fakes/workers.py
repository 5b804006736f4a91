"""Train a simulation's clients in the test's own process.

A module imports the fixture if worker processes are not its subject.
"""

from collections.abc import Callable, Iterator, Sequence
from copy import deepcopy
from typing import Any

import pytest

from edgetrain.simulation.processes import Processes


def _map_here(_pool: Processes, function: Callable[[Any], Any], jobs: Sequence[Any]) -> Iterator[Any]:
    for job in jobs:
        yield deepcopy(deepcopy(function)(deepcopy(job)))


@pytest.fixture(scope="module", autouse=True)
def without_workers() -> Iterator[None]:
    """Save the start of an interpreter for each simulation. Jobs and results are still copied, as between processes."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Processes, "map", _map_here)
        yield
