"""A federation in memory for plans of runs."""

from edgetrain.cloud.federation import Federation as Deployed
from tests.helpers.fakes.federation import OUTPUTS, MemoryExecutions
from tests.helpers.rounds.federation import Federation


class Ticking(Federation):
    """A clock that advances by 0.1 s with every call."""

    def clock(self) -> float:
        self.now += 0.1
        return self.now


def deployed(world: Federation) -> Deployed:
    stores = world.stores
    return Deployed(
        OUTPUTS,
        stores.data,
        stores.runs,
        stores.models,
        stores.state_table,
        stores.tickets,
        MemoryExecutions(),
        is_local=True,
        concurrency_quota=lambda: 1_000,
    )


def play(world: Federation, rounds: int, clients: int) -> None:
    world.start(rounds=rounds, clients_per_round=clients)
    for number in range(1, rounds + 1):
        world.play(number)
