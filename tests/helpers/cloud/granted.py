"""A run with all features, which records IAM's decisions."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any, Final

from edgetrain import keys
from edgetrain.clients.device.api import DeviceApi
from edgetrain.contracts import Availability
from edgetrain.errors import ApiRefused
from edgetrain.importing.client_tests import hold_out
from localcloud.iam.authoriser import Observed
from localcloud.tests.helpers.waiting import LONG_PAUSE, eventually
from tests.helpers.cloud.devices import bring_tally, bring_update, read_files
from tests.helpers.cloud.player import PATIENCE_SECONDS, TASK, Player
from tests.helpers.cloud.roles import Roles
from tests.helpers.cloud.session import folder_of, say

#: The run with all permissions.
NAME: Final = "granted"
#: A small run with all features: several tiles, a device that measures, client test data, a strategy with a state,
#: and an invalid update.
RUN: Final[dict[str, Any]] = {
    "rounds": 1,
    "cohort": {"lambda": 4, "device": 1},
    "device_metrics": True,
    "min_clients": 3,
    "updates_per_tile": 2,
    "evaluation_clients": 2,
    "max_concurrency": 2,
    "strategy": {"name": "fedadam"},
    "client": {"epochs": 1},
}
#: A handler for TrainClient in which one client sends an invalid update, so that AggregateTile rejects it.
LIES: Final = """
import numpy as np
import real_handler
from edgetrain.server.rounds import train_client as step

buffers = step.weights.encode_as_buffers


def lie(tensors, metadata):
    if metadata["client"] == "client-000":
        tensors = {name: np.full_like(tensor, np.nan) for name, tensor in tensors.items()}
    return buffers(tensors, metadata)


step.weights.encode_as_buffers = lie
handler = real_handler.handler
"""
#: States whose functions cache the training program, its description, or the index of the data.
KEEPING: Final = ("SelectClients", "InviteDevices", "TrainClient", "EvaluateModel")


@dataclass(frozen=True)
class Granted:
    """The session's cloud with its roles, a device, and IAM's decisions about the roles up to the end of
    the run `NAME`.
    """

    player: Player
    device: DeviceApi
    roles: Roles
    observed: tuple[Observed, ...]


def comes_to_its_end(player: Player, device: DeviceApi, name: str) -> bool:
    """Return whether a new run succeeds with the device's update and tally, and a report.

    Without these, it would still succeed.

    It imports its own data and code, and restores the functions' code afterwards.
    """
    player.data(clients=4, seed=11)
    hold_out(player.federation, TASK, share=0.25, seed=0)
    with _new_processes(player, name):
        arn = player.start(name, run_id=name, **RUN)
        eventually(
            lambda: _takes_part(device) or player.ended(arn),
            "the device has sent its tally, or the run has ended",
            PATIENCE_SECONDS,
            pause=LONG_PAUSE,
        )
        ended = player.wait(arn)
    reports = [key for key in player.federation.runs.keys(keys.run_prefix(name)) if "/reports/" in key]
    say(f"{name}: {ended.status} {ended.error}, {len(reports)} reports")
    if ended.status != "SUCCEEDED" or len(reports) != 1:
        return False
    (played,) = player.document(name).rounds
    return "device" in {update.kind for update in played.updates} and played.reported.examples == 10


def _takes_part(device: DeviceApi) -> bool:
    """Do the device's work, if there is any, and return whether it was the last. A round that ends early rejects it."""
    ticket = device.next_task(TASK, Availability(examples=10), shares_metrics=True).ticket
    if ticket is None:
        return False
    with suppress(ApiRefused):
        if ticket.is_evaluation:
            bring_tally(device, ticket)
        else:
            bring_update(device, ticket, read_files(device, ticket))
    return ticket.is_evaluation


@contextmanager
def _new_processes(player: Player, mark: str) -> Iterator[None]:
    """Restart functions with caches, so that they need their permissions.

    In this block, one client sends an invalid update.
    """
    for state in KEEPING:
        real = (folder_of(state) / "handler.py").read_text()
        lies = {"handler.py": LIES, "real_handler.py": real} if state == "TrainClient" else {"handler.py": real}
        player.cloud.put_code(state, {**lies, "mark.txt": mark})
    try:
        yield
    finally:
        for state in KEEPING:
            player.cloud.put_back(state)
