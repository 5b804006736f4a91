"""Secure aggregation as it is deployed: functions and a device mask their updates,
and the model has the bytes of a plain run.
"""

from pathlib import Path

import pytest

from edgetrain.clients.device.api import DeviceApi
from edgetrain.documents.runs import RunDocument
from edgetrain.server.rounds.verification.verify_run import verify_run
from tests.helpers.cloud.devices import bring_update, enrolled_device, next_ticket, read_files
from tests.helpers.cloud.player import TASK, Player

GIVEN = {"rounds": 1, "cohort": {"lambda": 3, "device": 1}, "min_clients": 4, "seed": 7, "client": {"epochs": 1}}


def played(player: Player, device: DeviceApi, run_id: str, *, secure: bool) -> RunDocument:
    arn = player.start(run_id, run_id=run_id, secure_aggregation=secure, **GIVEN)
    ticket = next_ticket(device, TASK)
    bring_update(device, ticket, read_files(device, ticket))
    ended = player.wait(arn)
    assert (ended.status, ended.error) == ("SUCCEEDED", None)
    return player.document(run_id)


def test_a_masked_run_makes_the_models_of_a_plain_one(player: Player, tmp_path: Path) -> None:
    player.data(clients=4, seed=11)
    device = enrolled_device(player.cloud, "masked", tmp_path)
    plain, masked = (played(player, device, f"secure-{secure}", secure=secure) for secure in (False, True))
    assert [played.next_global_sha256 for played in plain.rounds] == [
        played.next_global_sha256 for played in masked.rounds
    ]
    assert masked.rounds[0].number_format.masked_bytes == 6
    assert verify_run(player.federation.runs, player.federation.models, "secure-True").verified


@pytest.mark.essential
def test_the_deployed_mask_keeper_adds_the_noise_of_a_private_run(player: Player) -> None:
    player.data(clients=4, seed=11)
    privacy = {"clip_norm": 0.5, "noise_multiplier": 1.0}
    ended = player.play(run_id="hidden", rounds=1, clients_per_round=4, privacy=privacy, secure_aggregation=True)
    assert (ended.status, ended.error) == ("SUCCEEDED", None)
    assert player.document("hidden").rounds[0].number_format.masked_noise
    assert verify_run(player.federation.runs, player.federation.models, "hidden").verified
