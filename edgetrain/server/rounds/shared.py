"""Parts that the steps of a run share: their stores, the reading of the program and the data, and the quorum.

Every step gets a `RoundStores`. It holds S3 and DynamoDB in a deployment, and local stand-ins in a simulation, so both
run the same steps. The *quorum* is the smallest number of accepted updates with which a round counts.

A data *index* lists a data set's clients and files. A *spec* (`task.json`) describes a program's inputs, labels and
weights. A run `is_protected` if it has differential privacy, for whole clients or for single examples.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from edgetrain import keys, limits
from edgetrain.aws.architectures import Architecture
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.aws.telemetry import Measures
from edgetrain.common.text.figures import counted
from edgetrain.contracts import (
    DataIndex,
    FileEntry,
    Refusal,
    RunInput,
    RunRecord,
    StoredFile,
    TaskSpec,
)
from edgetrain.contracts.results import ResultsT, add_caveats, add_source_kind
from edgetrain.contracts.sites.answers import by_cause
from edgetrain.errors import QuorumNotReached
from edgetrain.federated.masking.asking import MaskKeeper
from edgetrain.federated.privacy.budgets import refuse_without_privacy
from edgetrain.federated.refusal_groups import group_by_cause
from edgetrain.models.evaluation.lacking_classes import name_lacking_classes
from edgetrain.server.state.changes import ChangeStore
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.run_history import read_index_of
from edgetrain.server.state.selected_rows import keep_selected
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.base import ObjectStore, StoredObject, read_record, read_verified

Clock = Callable[[], float]


@dataclass(frozen=True)
class RoundStores:
    """Everything that a step reads and writes, and the caches that it keeps between rounds.

    `data`, `runs` and `models` are buckets. `tickets`, the permissions of devices and sites to send an update, are in
    the state table. Steps record CloudWatch metrics in `measures`. `keeper` is set if the mask keeper of secure
    aggregation is deployed.
    """

    data: ObjectStore
    runs: ObjectStore
    models: ObjectStore
    state_table: StateTable
    tickets: TicketStore
    measures: Measures = field(default_factory=Measures)
    keeper: MaskKeeper | None = None
    #: The stores of sites and of devices, if the step has access to them.
    sites: SiteStore | None = None
    devices: DeviceStore | None = None
    #: The record of changes, which a simulation lacks.
    changes: ChangeStore | None = None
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
    """Opens the stores on behalf of one client.

    Such a session reaches only that client's data, and its updates and state table rows of one run (ADR 17).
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
    """Return the index of the run's data, without the test examples that its base version knows.

    It never changes, and may list 100,000 clients, so it is read once for all rounds.
    """
    if run.index_key not in stores.indexes:
        stores.indexes.clear()
        stores.indexes[run.index_key] = read_index_of(stores.data, run)
    return stores.indexes[run.index_key].without_tests(int(run.known_tests or "0", 16))


def list_caveats(stores: RoundStores, run: RunRecord) -> tuple[str, ...]:
    """Return why a run's figures on the imported test set may not hold.

    They come from the data, so a private run publishes none.
    """
    return () if run.is_protected else read_run_index(stores, run).list_caveats()


def describe_import(stores: RoundStores, run: RunRecord, results: ResultsT) -> ResultsT:
    """Return results on the imported test set with its caveats and its kind of sources, unless the run is private."""
    if run.is_protected:
        return results
    index = read_run_index(stores, run)
    return add_source_kind(add_caveats(results, index.list_caveats()), index.source_kind)


def with_lacking_classes(results: ResultsT, run: RunRecord, index: DataIndex, spec: TaskSpec) -> ResultsT:
    """Return `results` with the names of the classes for which the run had no examples.

    The data index knows which classes the imported training examples lack. That says nothing about the model if it has
    also learned at devices or sites, or in a base version, and a private run must not publish it.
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
        return keep_selected(stores.test_sets[stored, test.sha256], test)
    stores.test_sets.clear()
    body = read_verified(stores.data, test.key, test.sha256)
    if stored is not None and len(body) <= limits.KEPT_TEST_BYTES:
        stores.test_sets[stored, test.sha256] = body
    return keep_selected(body, test)


def read_spec(stores: RoundStores, task: str, program_id: str) -> TaskSpec:
    """Return the program's task.json."""
    return read_record(stores.models, keys.program_file(task, program_id, keys.SPEC_FILE), TaskSpec)


def read_exchanged_spec(stores: RoundStores, run: RunRecord) -> TaskSpec:
    """Return the task's spec with all tensors of the run's global models and updates, also the auxiliary ones.

    *Auxiliary* tensors are those that a strategy or an optimiser adds, such as SCAFFOLD's control variates.
    """
    return read_spec(stores, run.task, run.program_id).exchanged(run.client)


def read_program(stores: RoundStores, task: str, program_id: str) -> ProgramFiles:
    """Return the training program and its task.json."""
    spec = read_spec(stores, task, program_id)
    return ProgramFiles(spec, stores.models.get(keys.program_file(task, program_id, spec.program_file)))


def require_privacy(stores: RoundStores, run_input: RunInput) -> None:
    """Raise `InvalidRunInput` if the run is not private, although its data have a privacy budget.

    Several steps check this, because the budget may have been set after the run started.
    """
    # Only privacy for whole clients satisfies a budget here, and `example_privacy` does not.
    if run_input.privacy is None:
        refuse_without_privacy(stores.state_table.privacy_budget(run_input.task))


def require_group(examples: int, min_group: int, round_number: int) -> None:
    """Raise `QuorumNotReached` if a learner's sums are those of a small group, whose labels its model would show.

    `min_group` is the run's, and 0 if it has no learner.
    """
    if examples < min_group:
        raise QuorumNotReached(
            f"round {round_number}: the updates have {counted(examples, 'example')} in all, and the model would show "
            f"their labels: expected at least {min_group}; add data, or raise clients_per_round"
        )


def require_quorum(
    accepted: int, refused: Sequence[Refusal], quorum: int, round_number: int, absence: str = ""
) -> None:
    """Raise `QuorumNotReached` if fewer than `quorum` updates were accepted.

    Args:
        accepted: the number of accepted updates.
        refused: the round's refusals, which the message groups by cause.
        quorum: the number of updates that the round needs.
        round_number: the round, for the message.
        absence: explains why clients are missing without a refusal, or is empty.
    """
    if accepted < quorum:
        site_reasons = by_cause(
            (refusal.client, f"{refusal.error}: {refusal.message}") for refusal in refused if refusal.kind == "site"
        )
        # If sites were refused, the message names all of them with their causes, and no other client. Otherwise the
        # clients are grouped by cause, and the first of each group is named.
        reasons = site_reasons or "; ".join(
            f"{cause.clients[0]} {cause.error}: {cause.message}"
            + (f" (and {len(cause.clients) - 1} more)" if len(cause.clients) > 1 else "")
            for cause in group_by_cause(refused)
        )
        causes = []
        if refused:
            causes.append(f"refused: {reasons}")
        if absence:
            causes.append(absence)
        raise QuorumNotReached(
            "; ".join([f"round {round_number}: {accepted} updates were accepted, min_clients is {quorum}", *causes])
        )
