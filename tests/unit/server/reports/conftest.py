"""A finished run in memory."""

import pytest

from tests.helpers.reports.runs import made, publish
from tests.helpers.rounds.federation import Federation


@pytest.fixture
def world() -> Federation:
    return made()


@pytest.fixture
def played(world: Federation) -> Federation:
    """Return a federation after two rounds with three tested clients, and a published model."""
    world.start(rounds=2, evaluation_clients=3, seed=5)
    for number in (1, 2):
        world.play(number)
        world.now += 10
    publish(world)
    return world
