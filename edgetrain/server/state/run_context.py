"""Read the stored facts against which a new run is checked.

`edgetrain.server.validation.run` has the checks, and asks a `RunContext` for what it needs. `StoredContext` answers
from the buckets and the state table, so that commands, the API, StartRun and simulations all check alike.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Protocol

from edgetrain import keys
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.contracts import (
    DataIndex,
    FileEntry,
    KeeperTerms,
    Manifest,
    PrivacyBudget,
    ProgramPointer,
    RunInput,
    RunRecord,
    SiteRow,
    TaskSpec,
)
from edgetrain.contracts.tickets import DeviceRounds
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.masking.asking import MaskKeeper
from edgetrain.server.state.budget_copies import read_budget, require_confirmed
from edgetrain.server.state.current_task import (
    file_of,
    find_base_version,
    find_index,
    has_trainer,
    read_index,
    read_program,
)
from edgetrain.server.state.fleet.default_devices import add_task_devices
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.reachable import describe_sleep
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.lapses import apply_lapse
from edgetrain.server.state.live_version import find_live_manifest, find_live_version, resolve_base_version
from edgetrain.server.state.privacy_budgets import Describe, charged_devices, running_runs
from edgetrain.server.state.run_history import list_measuring_devices
from edgetrain.server.state.state_table import StateTable
from edgetrain.server.state.strategy_code import read_strategy_code
from edgetrain.server.validation.evaluations import EvaluationPlan
from edgetrain.storage.base import ObjectStore, find_record, read_record


class RunStores(Protocol):
    """The stores of a deployment or a simulation. `keeper` is set if a mask keeper is deployed."""

    @property
    def data(self) -> ObjectStore: ...
    @property
    def runs(self) -> ObjectStore: ...
    @property
    def models(self) -> ObjectStore: ...
    @property
    def state_table(self) -> StateTable: ...
    @property
    def tickets(self) -> TicketStore: ...
    @property
    def sites(self) -> SiteStore | None: ...
    @property
    def devices(self) -> DeviceStore | None: ...
    @property
    def keeper(self) -> MaskKeeper | None: ...
    @property
    def concurrency_quota(self) -> Callable[[], int | None]: ...


def site_store(stores: RunStores) -> SiteStore:
    """Return the rows of sites, or raise `InvalidRunInput` where there are none, as in a simulation."""
    if stores.sites is None:
        raise InvalidRunInput("sites: expected none here, because only a deployment has sites")
    return stores.sites


def mask_keeper(stores: RunStores) -> MaskKeeper:
    """Return the mask keeper, or raise `InvalidRunInput` if none is deployed."""
    if stores.keeper is None:
        raise InvalidRunInput(
            "secure_aggregation is true, but no mask keeper is deployed: deploy one with `-c mask_keeper=deploy` "
            "(docs/secure_aggregation.md); sites that pin each other with `edgetrain site peer` need none"
        )
    return stores.keeper


@dataclass(frozen=True)
class StoredContext:
    """`RunContext` of these stores. Its methods are described there."""

    stores: RunStores
    memory: FunctionMemory | None
    is_simulated: bool = False
    #: Looks up a Step Functions execution. A run whose execution has ended no longer reserves part of a privacy budget.
    describe: Describe | None = None
    #: False when a run is only planned. The API's function for plans may read the seeds of masks, and therefore may not
    #: call the mask keeper, the service that removes the masks from a sum in secure aggregation.
    asks_keeper: bool = True
    #: Whether the caller draws the weights of a new `initial_seed` before it starts the run, as `federate` does.
    draws_weights: bool = False

    @property
    def has_keeper(self) -> bool:
        return self.stores.keeper is not None

    def concurrency_quota(self) -> int | None:
        return self.stores.concurrency_quota()

    def add_task_devices(self, given: Any) -> dict[str, Any]:
        return add_task_devices(self.stores, given, time.time())

    def index(self, run_input: RunInput) -> DataIndex:
        """Return the task's current data.

        A run without devices or sites needs imported data, unless its task has its own trainer. Any other run uses
        imported data if there are some, and otherwise gets an empty index.
        """
        task = run_input.task
        # `devices` counts sites too.
        if not run_input.devices and not has_trainer(self.stores.models, task):
            return read_index(self.stores.data, task)
        return find_index(self.stores.data, task) or DataIndex.without_data(task)

    def program(self, index: DataIndex) -> tuple[ProgramPointer, TaskSpec]:
        return read_program(self.stores.models, index)

    def strategy_code(self, run_input: RunInput) -> bytes:
        return read_strategy_code(self.stores.models, run_input.strategy)

    def resolve_base_version(self, run_input: RunInput) -> RunInput:
        return resolve_base_version(self.stores.models, self.stores.devices, run_input)

    def live_version(self, task: str) -> int | None:
        return find_live_version(self.stores.models, self.stores.devices, task)

    def live_manifest(self, task: str) -> Manifest | None:
        return find_live_manifest(self.stores.models, self.stores.devices, task)

    def list_measuring_devices(self, run_id: str) -> tuple[str, ...]:
        return list_measuring_devices(self.stores.runs, run_id)

    def describe_sleep(self, run_input: RunInput) -> tuple[str, ...]:
        return describe_sleep(self.stores.tickets, run_input, time.time())

    def base_version(self, run_input: RunInput) -> Manifest | None:
        base = find_base_version(self.stores.models, run_input)
        return None if base is None else apply_lapse(base, self.stores.models.get)

    def read_model_file(self, key: str) -> bytes:
        return self.stores.models.get(key)

    def spec(self, file: FileEntry) -> TaskSpec:
        return read_record(self.stores.models, file.key, TaskSpec)

    def plan_carry(self, base: Manifest, program: ProgramPointer) -> tuple[str, ...]:
        # Imported here, so that other runs start without NumPy.
        from edgetrain.server.state.base_weights import plan_stored_carry

        return plan_stored_carry(self.stores.models, base, program.program_id).notes

    def plan_evaluation(
        self, base: Manifest, program: ProgramPointer, spec: TaskSpec, *, is_remote: bool
    ) -> EvaluationPlan:
        from edgetrain.server.state.evaluation_plans import plan_evaluation  # as above

        return plan_evaluation(self.stores.models, base, program, spec, is_remote=is_remote)

    def initial_weights(self, program: ProgramPointer, seed: int | None) -> FileEntry | None:
        # If the caller has yet to draw the seed's weights, the program's own stand in for them during the check.
        if seed is None or self.draws_weights:
            return file_of(program, keys.WEIGHTS_FILE)
        key = keys.seeded_weights(program.task, program.program_id, seed)
        if (stored := self.stores.models.find(key)) is None:
            return None
        return FileEntry(name=keys.WEIGHTS_FILE, key=key, sha256=stored.sha256, size=stored.size)

    def site(self, name: str) -> SiteRow | None:
        return site_store(self.stores).site(name)

    def keeper_terms(self) -> KeeperTerms | None:
        # This raises without a keeper, even if the keeper is not to be asked.
        keeper = mask_keeper(self.stores)
        return keeper.terms() if self.asks_keeper else None

    def budget(self, task: str) -> PrivacyBudget:
        return read_budget(self.stores, task)

    def require_confirmed(self, budget: PrivacyBudget) -> None:
        require_confirmed(self.stores, budget)

    def charges(self, budget: PrivacyBudget) -> tuple[list[DeviceRounds], set[str]]:
        devices = charged_devices(self.stores.tickets, budget)
        running = running_runs(self.stores.state_table, budget, self.describe)
        return devices, running

    def stored_run(self, run_id: str) -> RunRecord | None:
        return find_record(self.stores.runs, keys.run_record(run_id), RunRecord)
