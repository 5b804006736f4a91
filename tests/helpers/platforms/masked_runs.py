"""A masked round of two functions and one client of another platform."""

import numpy as np

from edgetrain import keys
from edgetrain.contracts import SealedRound
from edgetrain.federated import weights
from edgetrain.storage.base import read_record
from localcloud.tests.helpers.waiting import LONG_PAUSE, eventually
from tests.helpers.cloud.player import PATIENCE_SECONDS, TASK, Player


def open_masked_round(player: Player, run_id: str) -> str:
    """Start the run, wait until its round accepts the client, and return the execution's ARN."""
    run = player.start(
        run_id, rounds=1, cohort={"lambda": 2, "device": 1}, secure_aggregation=True, device_wait_seconds=400
    )
    tickets = player.federation.tickets
    eventually(lambda: tickets.opened(TASK, run_id), f"{run_id} has an open round", PATIENCE_SECONDS, pause=LONG_PAUSE)
    return run


def check_masked_round(player: Player, run: str, run_id: str, kind: str) -> None:
    """Check that the client's update counts, and that its mask has cancelled.

    Any other mask would leave random weights.
    """
    ended = player.wait(run)
    runs = player.federation.runs
    assert (ended.status, ended.cause) == ("SUCCEEDED", None)
    accepted = read_record(runs, keys.sealed_round(run_id, 1), SealedRound).accepted
    assert sorted(receipt.kind for receipt in accepted) == [kind, "lambda", "lambda"]
    before, after = (weights.decode(runs.get(keys.global_model(run_id, number))) for number in (0, 1))
    assert 0 < max(np.abs(after[name] - before[name]).max() for name in before) < 1
