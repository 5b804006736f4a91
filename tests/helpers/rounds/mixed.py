"""A federation in memory with functions and devices."""

from dataclasses import dataclass, field
from typing import Any

from edgetrain.contracts import Ticket
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.state_table import DynamoStateTable
from edgetrain.storage.rows import TableRows
from tests.helpers.fakes.contributions import Bucket, Contributors, MemoryTasks, create_state_table
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.rounds.federation import Federation, put_data, put_program


@dataclass
class Mixed(Federation):
    """A federation with its state table in moto's table, because devices' receipts are transactions."""

    waiting: MemoryTasks = field(default_factory=MemoryTasks)
    contributors: Contributors = None  # type: ignore[assignment]

    def begin(self, **given: Any) -> None:
        """Start a run with four functions' clients and two devices, and open its first round."""
        sizes = {"lambda": 4, "device": 2}
        self.start(**{"clients_per_round": 6, "cohort": sizes, "updates_per_tile": 3, **given})
        self.select()
        self.invite(self.waiting)

    def ticket(self, device: str) -> Ticket:
        ticket = self.contributors.ticket(device, "toy")
        assert ticket is not None
        return ticket


def make_mixed(dynamodb: Any, table: str) -> Mixed:
    """Return a federation with only data, a program and an empty state table."""
    create_state_table(dynamodb, table)
    stores = RoundStores(
        data=MemoryStore(),
        runs=Bucket(),
        models=Bucket(),
        state_table=DynamoStateTable(dynamodb, table),
        tickets=TicketStore(dynamodb, table),
    )
    made = Mixed(stores=stores)
    rounds = Rounds(stores.tickets, made.waiting, stores.models, stores.runs, now=made.clock)  # type: ignore[arg-type]
    made.contributors = Contributors(rounds, DeviceStore(TableRows(dynamodb, table)))
    put_data(stores, clients=10)
    put_program(stores)
    return made
