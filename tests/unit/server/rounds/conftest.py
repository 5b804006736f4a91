"""Federations in memory, before and after the start of a run."""

import pytest

from tests.helpers.rounds.federation import Federation, put_data, put_program


@pytest.fixture
def federation() -> Federation:
    """Return a federation with only data and a program, without runs."""
    world = Federation()
    put_data(world.stores, clients=10)
    put_program(world.stores)
    return world


@pytest.fixture
def started(federation: Federation) -> Federation:
    """Return a federation whose first round has selected clients:
    six of ten, with a quorum of five and at least two tiles.
    """
    federation.start(updates_per_tile=3)
    federation.select()
    return federation
