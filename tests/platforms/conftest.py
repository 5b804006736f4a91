"""The tests of arm64 and of the browsers share one cloud, with the program and the data of `digits`."""

import pytest

from tests.helpers.cloud.player import Player
from tests.helpers.cloud.session import Cloud


@pytest.fixture(scope="session")
def player(cloud: Cloud) -> Player:
    made = Player.with_program(cloud)
    made.data(clients=6, seed=3)
    return made
