"""Train a simulation's clients on this machine, in place of the Lambda function TrainClient.

The clients run the server's own `train_client`, on buckets that are folders. `start_workers` chooses the fastest of
three ways:

1. A learner's exact sums are computed over all clients' examples at once (`joined_sums.py`).

2. *Light* work is done in this process, because other processes would cost more than they save.

3. Otherwise a pool of processes trains batches of clients. The processes share the folders, but not the state table in
memory, so each returns its receipts and refusals.

A *learner*, such as boosted trees, needs only sums over the examples. A *trainer* is a task's own training code.
*Features* are the output of a model's frozen layers. A *cohort* is the clients of one round, and a *batch* here is a
group of clients that one call of `train_client` trains. Sizes in *inputs* count the numbers in the examples.
"""

import logging
import os
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, nullcontext
from dataclasses import replace
from functools import partial
from itertools import cycle
from pathlib import Path
from typing import Any, Final, cast

from edgetrain.common.cores import usable_cores
from edgetrain.common.quiet import quiet
from edgetrain.common.user_cache import cache_folder
from edgetrain.contracts import (
    ClientBatch,
    ClientData,
    ModelPointer,
    Receipt,
    Refusal,
    RunRecord,
    SelectedCohort,
    TaskSpec,
    TrainClientRequest,
)
from edgetrain.errors import PermanentError, ProgramInvalid, TaskInvalid
from edgetrain.inputs.declarations import find_kind
from edgetrain.inputs.logs.spec import LOGS
from edgetrain.models.delivery import Delivery
from edgetrain.models.runtime.metrics.tallies import Tally
from edgetrain.models.runtime.programs import Load, Program
from edgetrain.models.runtime.steps import examples_trained
from edgetrain.models.runtime.stored_examples import Examples
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.models.runtime.trainers.thread_limits import (
    OPENMP,
    libraries_limited_to,
    loaded_libraries_limited_to,
    thread_variables,
)
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.server.rounds.evaluate_model import MeasureClients, compute_client_tally
from edgetrain.server.rounds.run_loop import CohortTrainer
from edgetrain.server.rounds.shared import RoundStores, read_run_index
from edgetrain.server.rounds.train_client import ProgramCache, train_client
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.server.state.run_history import read_run_record
from edgetrain.simulation.joined_sums import JoinedSums, can_join
from edgetrain.simulation.processes import Processes
from edgetrain.storage.folder import FolderStore, PrivateFolder
from edgetrain.storage.packed_folder import PackedFolder
from edgetrain.tasks.base import Task

#: Clients have no deadline here.
PATIENCE_SECONDS: Final = 1e9
#: The most refusals and notes that are shown. The run's document has all refusals.
MAX_NOTES: Final = 5
#: Batches that take less are sent to a process together, because sending one takes two milliseconds.
SHORT_SECONDS: Final = 0.04
#: The inputs that a process keeps in memory, and the fewest for which a client counts.
MAX_HELD_INPUTS: Final = 2**23
MIN_HELD_INPUTS: Final = 2**10
#: Other processes cost more than they save up to these products of weights and trained examples,
#: for a client and for a round.
MAX_LIGHT_CLIENT: Final = 20_000_000
MAX_LIGHT_ROUND: Final = 1_000_000_000
#: If a light round takes longer than this nevertheless, as with convolutions, the pool trains the rest of the run.
MAX_LIGHT_SECONDS: Final = 0.5
#: What a batch has written into the state table, and its clients' notes.
Trained = tuple[list[Receipt], list[Refusal], list[str]]


def _load_with_saved_features(body: bytes, spec: TaskSpec, delivery: Delivery) -> Program:
    """Load a program that shares its features with the other processes, and with later simulations."""
    if spec.features is None or find_kind(spec) is LOGS:  # a log's features are faster to compute than to load
        return load_program(body, spec, delivery)
    return TrainingProgram(body, spec, cache=cache_folder("features"))


class HoldingCache(ProgramCache):
    """A `ProgramCache` that also keeps the examples of small clients in memory from round to round."""

    def __init__(self, load: Load) -> None:
        super().__init__(load)
        self._examples: dict[str, Examples] = {}
        self._inputs = 0

    def read_examples(self, stores: RoundStores, program: Program, member: ClientData) -> Examples:
        """Return a client's examples, from memory if they are held. A trainer's code gets a fresh copy each time."""
        if member.sha256 in self._examples:
            return self._examples[member.sha256]
        examples = super().read_examples(stores, program, member)
        inputs = max(member.num_examples * program.spec.x.size, MIN_HELD_INPUTS)
        if program.spec.trainer is None and self._inputs + inputs <= MAX_HELD_INPUTS:
            self._examples[member.sha256] = examples
            self._inputs += inputs
        return examples

    def forget_examples(self) -> None:
        """Free their memory."""
        self._examples.clear()
        self._inputs = 0


#: The training program of this process.
PROGRAMS: Final = HoldingCache(_load_with_saved_features)


def folder_stores(folder: Path, state_table: MemoryStateTable, *, is_private: bool = False) -> RoundStores:
    """Return stores below a folder, with a state table in memory.

    Simulations have no devices, and therefore no tickets.

    `is_private`: the folder is a temporary one that only this simulation uses.
    """
    kind = PrivateFolder if is_private else FolderStore
    data = (PackedFolder if is_private else FolderStore)(folder / "data")
    runs = kind(folder / "runs")
    models = kind(folder / "models")
    return RoundStores(data, runs, models, state_table, tickets=cast("Any", None), is_simulated=True)


class SharedStores:
    """`ClientSessions` of a single user, who may read everything."""

    def __init__(self, stores: RoundStores) -> None:
        self._stores = stores

    def open_stores(self, run_id: str, client: str) -> RoundStores:
        """Return the same stores for every client."""
        return self._stores


@contextmanager
def program_loaded(stores: RoundStores, task: Task, program_id: str) -> Iterator[None]:
    """Load the task's program into this process. A trainer is dropped after the block, with its copy of its files.

    Raises:
        TaskInvalid: a trainer cannot be imported from what clients get.
    """
    try:
        with quiet():  # LiteRT prints a greeting
            PROGRAMS.get(stores, task.name, program_id)
    except ProgramInvalid as error:
        if task.is_trainer:
            raise TaskInvalid(str(error)) from error
        raise
    try:
        yield
    finally:
        PROGRAMS.forget_examples()
        if task.is_trainer:
            PROGRAMS.forget()


@contextmanager
def start_workers(
    folder: Path,
    stores: RoundStores,
    processes: int | None = None,
    say: Callable[[str], None] | None = None,
    *,
    has_trainer: bool = False,
    needs_updates: bool = True,
) -> Iterator[tuple[CohortTrainer, MeasureClients]]:
    """Yield the functions that train a cohort and measure a model, and end their processes afterwards.

    Args:
        folder: The folder with the simulation's buckets.
        stores: The stores below that folder.
        processes: The most processes. If it is given, the pool does all the work.
        say: Gets the distinct reasons for which clients were refused, and a trainer's distinct notes.
        has_trainer: Whether the task has its own trainer. It always runs in the pool.
        needs_updates: Whether each client's update has to be stored. If not, a learner's total is computed at once.
    """
    # The inner functions share this state. `choose_way` sets `joined` or `is_light` in the first round; without either,
    # the pool trains. `joined` is given up after an error, and `is_light` if a round takes too long.
    state_table = cast("MemoryStateTable", stores.state_table)
    runs = cast("FolderStore", stores.runs)
    cores = usable_cores()
    told = set[str]()
    are_batches_short = False
    work = partial(_train, folder, isinstance(runs, PrivateFolder), has_trainer)
    joined: JoinedSums | None = None
    is_light = False
    variables = _make_trainer_variables() if has_trainer else {}
    # A trainer's processes have `OPENMP` threads each. `one_core` below holds a limit of the libraries to one thread.
    pool = Processes(cores, processes or max(1, cores // int(variables.get(OPENMP, 1))), variables)
    with libraries_limited_to(cores), closing(pool), ExitStack() as one_core:

        def tell(message: str, start: str) -> None:
            if say is not None and message not in told and len(told) < MAX_NOTES:
                told.add(message)
                say(f"{start}: {message}")

        def choose_way(run: RunRecord) -> None:
            nonlocal joined, is_light
            program = PROGRAMS.get(stores, run.task, run.program_id)
            examples = sum(member.num_examples for member in read_run_index(stores, run).clients)
            if not needs_updates and isinstance(program, TrainingProgram) and can_join(run, program, examples):
                joined = JoinedSums(stores, PROGRAMS, program, run)
                # Forests and frozen layers have their own threads. In many short rounds, those of BLAS would only spin.
                if program.spec.is_standalone or run.may_converge:
                    one_core.enter_context(loaded_libraries_limited_to(1))
            elif _is_light(run, program.spec, examples):
                is_light = True
                one_core.enter_context(libraries_limited_to(1))

        def train_batches(cohort: SelectedCohort, batches: Sequence[ClientBatch]) -> Iterator[Trained]:
            nonlocal is_light
            left = join_batches(batches, 1 if is_light else pool.most) if are_batches_short else [*batches]
            began = time.thread_time()
            while is_light and left:
                yield _train_batch(stores, has_trainer, cohort.run_id, cohort.round, left.pop())
                if time.thread_time() - began > MAX_LIGHT_SECONDS:
                    is_light = False
                    one_core.close()
            yield from pool.map(partial(work, cohort.run_id, cohort.round), left)

        def train(cohort: SelectedCohort, batches: Sequence[ClientBatch]) -> None:
            nonlocal are_batches_short, joined
            if cohort.round == 1 and processes is None and not has_trainer:
                choose_way(read_run_record(runs, cohort.run_id))
            if joined is not None:
                try:
                    with quiet():  # LiteRT prints a greeting
                        joined.train(cohort.round)
                except PermanentError:  # one by one, the faulty client is refused by its name
                    joined = None
                else:
                    return
            seconds = 0.0
            for receipts, refusals, notes in train_batches(cohort, batches):
                for receipt in receipts:
                    seconds += receipt.seconds or 0.0
                    # Another process may have written the update. This gives the store its checksum, so that it need
                    # not compute it.
                    runs.know(receipt.key, receipt.sha256)
                    state_table.put_receipt(receipt)
                for refusal in refusals:
                    state_table.put_refusal(refusal)
                    tell(refusal.message, f"Client {refusal.client} is refused in round {cohort.round}")
                for note in notes:
                    tell(note, f"At a client in round {cohort.round}")
            are_batches_short = seconds < SHORT_SECONDS * len(batches)

        def measure(run: RunRecord, number: int, model: ModelPointer, tests: Sequence[ClientData]) -> Iterable[Tally]:
            each = partial(_measure, folder, isinstance(runs, PrivateFolder), run, number, model)
            return list(map(each, tests) if is_light or joined else pool.map(each, tests))

        yield train, measure


def _is_light(run: RunRecord, spec: TaskSpec, examples: int) -> bool:
    """Return whether a run's clients have little to compute, and run no code of the user's."""
    if spec.features is not None or spec.learner is not None or run.input.strategy.code is not None:
        return False
    # The work of a client with the mean number of examples, rounded up.
    work = spec.parameters * examples_trained(-(-examples // (run.clients or 1)), run.client)
    return work <= min(MAX_LIGHT_CLIENT, MAX_LIGHT_ROUND / run.input.clients_per_round)


def _make_trainer_variables() -> dict[str, str]:
    """Return the environment variables with which a trainer's processes compute the same each time.

    The order of a framework's sums depends on its number of threads, and the order of a set on Python's hash seed.
    """
    return {**thread_variables(1), "PYTHONHASHSEED": os.environ.get("PYTHONHASHSEED") or "0"}


def join_batches(batches: Sequence[ClientBatch], most: int) -> list[ClientBatch]:
    """Join batches into at most `most` larger ones.

    The batches come largest first, so they are dealt back and forth, which gives the groups similar amounts of work.
    """
    groups: list[list[str]] = [[] for _ in batches[:most]]
    for group, batch in zip(cycle([*groups, *reversed(groups)]), batches):
        group.extend(batch.clients)
    return [ClientBatch(index=index, clients=tuple(group)) for index, group in enumerate(groups)]


def _measure(
    folder: Path, is_private: bool, run: RunRecord, number: int, model: ModelPointer, test: ClientData
) -> Tally:
    stores = folder_stores(folder, MemoryStateTable(), is_private=is_private)
    return compute_client_tally(stores, PROGRAMS, run, number, model, test)


def _train(folder: Path, is_private: bool, is_trainer: bool, run_id: str, number: int, batch: ClientBatch) -> Trained:
    stores = folder_stores(folder, MemoryStateTable(), is_private=is_private)
    return _train_batch(stores, is_trainer, run_id, number, batch)


def _train_batch(stores: RoundStores, is_trainer: bool, run_id: str, number: int, batch: ClientBatch) -> Trained:
    """Train a batch as TrainClient does, with a state table of its own."""
    state_table = MemoryStateTable()
    notes = list[str]()
    deadline = time.time() + PATIENCE_SECONDS
    request = TrainClientRequest(run_id=run_id, round=number, batch=batch, deadline=deadline)
    logger = logging.getLogger(train_client.__module__)
    with ExitStack() as stack, nullcontext() if is_trainer else quiet():  # LiteRT prints a greeting
        stack.callback(logger.setLevel, logger.level)
        logger.setLevel(logging.ERROR)  # the state table has the refusals
        train_client(SharedStores(replace(stores, state_table=state_table)), PROGRAMS, request, note=notes.append)
    return list(state_table.receipt_rows.values()), list(state_table.refusal_rows.values()), notes
