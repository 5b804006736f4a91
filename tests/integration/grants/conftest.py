"""The run whose decisions the tests read."""

import pytest

from localcloud.iam.composed import read_observations
from tests.helpers.cloud.devices import enrolled_device
from tests.helpers.cloud.granted import NAME, Granted, comes_to_its_end
from tests.helpers.cloud.player import Player, player
from tests.helpers.cloud.roles import Roles

__all__ = ["player"]  # a fixture of this module


@pytest.fixture(scope="session")
def granted(player: Player, tmp_path_factory: pytest.TempPathFactory) -> Granted:
    device = enrolled_device(player.cloud, NAME, tmp_path_factory.mktemp("device"))
    assert comes_to_its_end(player, device, NAME)
    (played,) = player.document(NAME).rounds
    assert [(refusal.client, refusal.error) for refusal in played.refused] == [("client-000", "UpdateNotFinite")]
    observed = read_observations(player.cloud.decisions)
    return Granted(
        player, device, Roles(player.cloud.connection), tuple(call for call in observed if "Edgetrain" in call.role_arn)
    )
