"""The stores from which a task's state is read. The route's handler and the Python API each fill one `Sources`."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Protocol

from edgetrain.server.api.ports import VersionStore
from edgetrain.server.api.task_state.facts import Abilities
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.executions import Execution, Executions


class ListedExecutions(Executions, Protocol):
    """The executions of a state machine, of which those in progress can be listed."""

    def list_running(self) -> list[Execution]:
        """Return the executions in progress."""
        ...


class ModelsBucket(ObjectStore, VersionStore, Protocol):
    """The bucket with versions and programs, whose folders can be listed."""


@dataclass(frozen=True, kw_only=True)
class Sources:
    """One deployment. `data`, `runs` and `models` are its buckets."""

    data: ObjectStore
    runs: ObjectStore
    models: ModelsBucket
    state_table: StateTable
    tickets: TicketStore
    devices: DeviceStore
    sites: SiteStore
    #: Those of federated runs. They also describe a central training's execution by its ARN.
    executions: ListedExecutions
    #: Those of the state machine `Promotion`, which exists only with the API.
    promotions: ListedExecutions | None
    #: Task -> the version that its own endpoint serves before any promotion.
    first_versions: Mapping[str, int | None]
    abilities: Abilities
