"""Clients keep their own normalisation statistics, in a deployed run as in a simulation."""

from collections.abc import Callable, Mapping
from typing import Any

from edgetrain.importing.imports import import_task
from edgetrain.sdk.simulation.simulate import simulate
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.partition import Split
from tests.helpers.cloud.player import Player

GIVEN = {"rounds": 2, "clients_per_round": 3, "seed": 7, "norm_statistics": "local"}
DATA = Split(clients=4, alpha=0.5, seed=1)


class Normalised(Digits):
    """The digits task, with a network that has batch normalisation."""

    name = "normalised"

    def models(self) -> Mapping[str, Callable[[], Any]]:
        from keras import Input, Sequential, layers

        members = [layers.Flatten(), layers.BatchNormalization(momentum=0.9), layers.Dense(10)]
        return {"small": lambda: Sequential([Input(self.x.shape), *members])}


def test_a_simulation_makes_the_same_models_and_measures_the_same(player: Player) -> None:
    import_task(player.federation, Normalised(), DATA, progress=lambda _: None)
    ended = player.play(task="normalised", run_id="kept", **GIVEN)
    assert (ended.status, ended.error) == ("SUCCEEDED", None)
    deployed = player.document("kept")
    simulated = simulate(Normalised(), data=DATA, processes=1, **GIVEN).run
    assert deployed.model.sha256 == simulated.model.sha256 != deployed.rounds[-1].next_global_sha256
    for one, other in zip(deployed.rounds, simulated.rounds, strict=True):
        assert one.next_global_sha256 == other.next_global_sha256
        assert one.metrics == other.metrics
