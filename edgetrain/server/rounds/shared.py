"""Parts that the steps share: their stores, the program, the quorum."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from edgetrain import keys, limits
from edgetrain.common.architectures import Architecture
from edgetrain.common.function_memory import FunctionMemory
from edgetrain.common.telemetry import Measures
from edgetrain.contracts import (
    DataIndex,
    FileEntry,
    Refusal,
    RunInput,
    RunRecord,
    StoredFile,
    TaskSpec,
)
from edgetrain.contracts.results import ResultsT
from edgetrain.contracts.sites.answers import by_cause
from edgetrain.errors import QuorumNotReached
from edgetrain.federated.masking.asking import MaskKeeper
from edgetrain.federated.privacy.budgets import refuse_without_privacy
from edgetrain.federated.refusal_groups import group_by_cause
from edgetrain.models.evaluation.lacking_classes import name_lacking_classes
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.run_history import read_index_of
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.base import ObjectStore, StoredObject, read_record, read_verified

Clock = Callable[[], float]


@dataclass(frozen=True)
class RoundStores:
    """The stores of the steps. Data, runs and models are buckets; tickets are in the state table.
    Steps record metrics in `measures`.

    `keeper` is set if a mask keeper is deployed.
    """

    data: ObjectStore
    runs: ObjectStore
    models: ObjectStore
    state_table: StateTable
    tickets: TicketStore
    measures: Measures = field(default_factory=Measures)
    keeper: MaskKeeper | None = None
    sites: SiteStore | None = None
    devices: DeviceStore | None = None
    #: Whether the steps run in the user's own process, where a task's trainer may run, too.
    is_simulated: bool = False
    #: The processor of the function that runs the step.
    architecture: Architecture = "x86_64"
    #: The memory of the deployed functions, if the step checks or records it. A simulation has no limit.
    memory: FunctionMemory | None = None
    #: Reads the account's quota of concurrent executions, if the step may do that.
    concurrency_quota: Callable[[], int | None] = lambda: None
    #: The sizes and checksums of programs' files, which never change, by their keys.
    program_files: dict[str, StoredFile] = field(default_factory=dict)
    #: The most recently read data index, by its key.
    indexes: dict[str, DataIndex] = field(default_factory=dict, init=False, repr=False, compare=False)
    #: The most recently read test set, by its object and its recorded SHA-256.
    test_sets: dict[tuple[StoredObject, str], bytes] = field(
        default_factory=dict, init=False, repr=False, compare=False
    )


class ClientSessions(Protocol):
    """Opens the stores on behalf of one client, with access to only its data,
    its updates and its state table rows of one run.
    """

    def open_stores(self, run_id: str, client: str) -> RoundStores:
        """Return the stores for this client in this run. They can also read what all clients of the run share.

        Raises:
            TransientError: no session is available at the moment.
        """
        ...


@dataclass(frozen=True)
class ProgramFiles:
    """A task's training program, as it was built."""

    spec: TaskSpec
    program: bytes


def read_run_index(stores: RoundStores, run: RunRecord) -> DataIndex:
    """Return the index of the run's data.

    It never changes, and may list 100,000 clients, so it is read once for all rounds.
    """
    if run.index_key not in stores.indexes:
        stores.indexes.clear()
        stores.indexes[run.index_key] = read_index_of(stores.data, run)
    return stores.indexes[run.index_key]


def list_caveats(stores: RoundStores, run: RunRecord) -> tuple[str, ...]:
    """Return why a run's figures on the imported test set may not hold.

    They come from the data, so a private run publishes none.
    """
    return () if run.is_protected else read_run_index(stores, run).list_caveats(run.input.base_version)


def with_lacking_classes(results: ResultsT, run: RunRecord, index: DataIndex, spec: TaskSpec) -> ResultsT:
    """Name the classes that a run's examples lack.

    The index shows those of the training only if nothing else was trained on.
    """
    has_other_data = run.input.devices or run.input.sites or run.input.base_version is not None
    return name_lacking_classes(results, spec.labels, () if has_other_data or run.is_protected else index.untrained)


def read_test_set(stores: RoundStores, test: FileEntry) -> bytes:
    """Return a test set's file.

    It is read and verified once for all rounds, unless it is large, or its object is replaced or deleted.

    Raises:
        ObjectNotFound: the file does not exist.
        DataInvalid: its SHA-256 differs from the recorded one.
    """
    stored = stores.data.find(test.key)
    if stored is not None and (stored, test.sha256) in stores.test_sets:
        return stores.test_sets[stored, test.sha256]
    stores.test_sets.clear()
    body = read_verified(stores.data, test.key, test.sha256)
    if stored is not None and len(body) <= limits.KEPT_TEST_BYTES:
        stores.test_sets[stored, test.sha256] = body
    return body


def read_spec(stores: RoundStores, task: str, program_id: str) -> TaskSpec:
    """Return the program's task.json."""
    return read_record(stores.models, keys.program_file(task, program_id, keys.SPEC_FILE), TaskSpec)


def read_exchanged_spec(stores: RoundStores, run: RunRecord) -> TaskSpec:
    """Return the task's spec with the tensors that the run's global models and updates have,
    including the strategy's auxiliary ones.
    """
    return read_spec(stores, run.task, run.program_id).exchanged(run.client)


def read_program(stores: RoundStores, task: str, program_id: str) -> ProgramFiles:
    """Return the training program and its task.json."""
    spec = read_spec(stores, task, program_id)
    return ProgramFiles(spec, stores.models.get(keys.program_file(task, program_id, spec.program_file)))


def require_privacy(stores: RoundStores, run_input: RunInput) -> None:
    """Raise `InvalidRunInput` if the run is not private, and its data have a privacy budget by now."""
    if run_input.privacy is None:
        refuse_without_privacy(stores.state_table.privacy_budget(run_input.task))


def require_quorum(
    accepted: int, refused: Sequence[Refusal], quorum: int, round_number: int, absence: str = ""
) -> None:
    """Raise `QuorumNotReached` if fewer than `quorum` updates are left.

    The message names refusals, and the `absence` of clients.
    """
    if accepted < quorum:
        site_reasons = by_cause((one.client, f"{one.error}: {one.message}") for one in refused if one.kind == "site")
        reasons = site_reasons or "; ".join(
            f"{cause.clients[0]} {cause.error}: {cause.message}"
            + (f" (and {len(cause.clients) - 1} more)" if len(cause.clients) > 1 else "")
            for cause in group_by_cause(refused)
        )
        causes = [*([f"refused: {reasons}"] if refused else []), *([absence] if absence else [])]
        raise QuorumNotReached(
            "; ".join([f"round {round_number}: {accepted} updates were accepted, min_clients is {quorum}", *causes])
        )
