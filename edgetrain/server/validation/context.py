"""What the checks of a new run may ask about its deployment or simulation.

The checks in this package read nothing themselves: they get every fact through a `RunContext`. That is why a real run,
a plan and a simulation can share them, and refuse the same inputs with the same words.

The *live* version is the one in use, which an input can name as `live`. The *mask keeper* is the service that removes
the masks from a sum in secure aggregation.
"""

from typing import Any, Protocol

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
from edgetrain.server.validation.evaluations import EvaluationPlan


class RunContext(Protocol):
    """Provides the checks with the facts of a deployment or a simulation.

    `edgetrain.server.state.run_context` implements it.
    """

    @property
    def is_simulated(self) -> bool: ...

    @property
    def memory(self) -> FunctionMemory | None:
        """Return the memory of the functions, or None if it has no known limit."""
        ...

    @property
    def has_keeper(self) -> bool:
        """Return whether a mask keeper is deployed."""
        ...

    def concurrency_quota(self) -> int | None:
        """Return the account's quota of concurrent Lambda executions, or None if it is unknown."""
        ...

    def add_task_devices(self, given: Any) -> dict[str, Any]:
        """Return a raw input with the task's devices as its clients, if only they have data.

        Raises:
            DataNotFound: none of them may train.
        """
        ...

    def index(self, run_input: RunInput) -> DataIndex:
        """Return the task's current data. Raises `DataNotFound` if the run needs data that have not been imported."""
        ...

    def program(self, index: DataIndex) -> tuple[ProgramPointer, TaskSpec]:
        """Return the program for these data.

        Raises `TaskNotBuilt` if it is missing, or `TaskChanged` if it does not match them.
        """
        ...

    def strategy_code(self, run_input: RunInput) -> bytes:
        """Return the source of a user's strategy. Raises `StrategyInvalid` if it is not stored."""
        ...

    def resolve_base_version(self, run_input: RunInput) -> RunInput:
        """Return the input with a number in place of `live`. Raises `ModelNotFound` if no version is live."""
        ...

    def live_version(self, task: str) -> int | None:
        """Return the version that `live` stands for, if there is one."""
        ...

    def live_manifest(self, task: str) -> Manifest | None:
        """Return the manifest of the version that was promoted or rolled out last, if there is one."""
        ...

    def list_measuring_devices(self, run_id: str) -> tuple[str, ...]:
        """Return the devices that have measured in a run without rounds."""
        ...

    def describe_sleep(self, run_input: RunInput) -> tuple[str, ...]:
        """Return a sentence if the run will wait for sleeping devices."""
        ...

    def base_version(self, run_input: RunInput) -> Manifest | None:
        """Return the version that the run starts from, if it names one that exists."""
        ...

    def read_model_file(self, key: str) -> bytes:
        """Return an object of ModelsBucket. Raises `ObjectNotFound` if there is none."""
        ...

    def spec(self, file: FileEntry) -> TaskSpec:
        """Return the content of a task.json."""
        ...

    def plan_carry(self, base: Manifest, program: ProgramPointer) -> tuple[str, ...]:
        """Return sentences on how a base version's weights will be adapted to a program, if at all.

        Raises `InvalidRunInput` if they cannot be.
        """
        ...

    def plan_evaluation(
        self, base: Manifest, program: ProgramPointer, spec: TaskSpec, *, is_remote: bool
    ) -> EvaluationPlan:
        """Return how a version is measured: with `is_remote` at sites or devices, and otherwise in the cloud.

        Raises `InvalidRunInput` if it cannot be.
        """
        ...

    def initial_weights(self, program: ProgramPointer, seed: int | None) -> FileEntry | None:
        """Return a program's own initial weights, or those of a seed if the run would find them."""
        ...

    def site(self, name: str) -> SiteRow | None:
        """Return a site's row, if it has ever joined."""
        ...

    def keeper_terms(self) -> KeeperTerms | None:
        """Return the mask keeper's terms, or None if it may not be asked.

        Raises `InvalidRunInput` if none is deployed.
        """
        ...

    def budget(self, task: str) -> PrivacyBudget:
        """Return the privacy budget of a task's data."""
        ...

    def require_confirmed(self, budget: PrivacyBudget) -> None:
        """Raise `SpendingUnconfirmed` if a restore may have forgotten what was charged to this budget."""
        ...

    def charges(self, budget: PrivacyBudget) -> tuple[list[DeviceRounds], set[str]]:
        """Return the devices that a budget charges, and the runs in progress that have reserved a part of it."""
        ...

    def stored_run(self, run_id: str) -> RunRecord | None:
        """Return the run with this id, if there is one."""
        ...
