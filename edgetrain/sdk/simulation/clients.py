"""Train clients in processes on this machine."""

import logging
import os
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing, contextmanager, nullcontext
from functools import partial
from itertools import cycle
from pathlib import Path
from typing import Any, Final, cast

from edgetrain.common.cores import usable_cores
from edgetrain.common.delivery import Delivery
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
from edgetrain.errors import ProgramInvalid, TaskInvalid
from edgetrain.models.runtime.metrics.tallies import Tally
from edgetrain.models.runtime.programs import Program
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.models.runtime.trainers.thread_limits import OPENMP, libraries_limited_to, thread_variables
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.sdk.simulation.processes import Processes
from edgetrain.server.rounds.evaluate_model import MeasureClients, compute_client_tally
from edgetrain.server.rounds.run_loop import CohortTrainer
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.rounds.train_client import ProgramCache, train_client
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.storage.folder import FolderStore, PrivateFolder
from edgetrain.storage.packed_folder import PackedFolder
from edgetrain.tasks.base import Task

#: Clients have no deadline here.
PATIENCE_SECONDS: Final = 1e9
#: The run's document has all refusals.
MAX_NOTES: Final = 5
#: Batches that take less are sent to a process together, because sending one takes two milliseconds.
SHORT_SECONDS: Final = 0.04


def _load_with_saved_features(body: bytes, spec: TaskSpec, delivery: Delivery) -> Program:
    """Load a program that shares its features with the other processes, and with later simulations."""
    if spec.features is None:
        return load_program(body, spec, delivery)
    return TrainingProgram(body, spec, cache=cache_folder("features"))


#: The training program of this process.
PROGRAMS: Final = ProgramCache(_load_with_saved_features)


def folder_stores(folder: Path, state_table: MemoryStateTable, *, is_private: bool = False) -> RoundStores:
    """Return stores below a folder, with a state table in memory. Simulations have no devices, and therefore no tickets.

    `is_private`: the folder is a temporary one that only this simulation uses.
    """
    kind = PrivateFolder if is_private else FolderStore
    data = (PackedFolder if is_private else FolderStore)(folder / "data")
    runs, models = kind(folder / "runs"), kind(folder / "models")
    return RoundStores(data, runs, models, state_table, tickets=cast("Any", None), is_simulated=True)


class SharedStores:
    """`ClientSessions` of a single user, who may read everything."""

    def __init__(self, stores: RoundStores) -> None:
        self._stores = stores

    def open_stores(self, run_id: str, client: str) -> RoundStores:
        """See `ClientSessions`."""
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
) -> Iterator[tuple[CohortTrainer, MeasureClients]]:
    """Yield the functions that train a cohort and measure a model in other processes, and end these afterwards.

    `stores` are those below `folder`. `say` receives the different reasons for which clients were refused, and a
    trainer's different notes.
    """
    state_table, runs = cast("MemoryStateTable", stores.state_table), cast("FolderStore", stores.runs)
    cores, told, are_short = usable_cores(), set[str](), False
    work = partial(_train, folder, isinstance(runs, PrivateFolder), has_trainer)
    alike = _alike() if has_trainer else {}
    pool = Processes(cores, processes or max(1, cores // int(alike.get(OPENMP, 1))), alike)
    with libraries_limited_to(cores), closing(pool):

        def tell(message: str, start: str) -> None:
            if say is not None and message not in told and len(told) < MAX_NOTES:
                told.add(message)
                say(f"{start}: {message}")

        def train(cohort: SelectedCohort, batches: Sequence[ClientBatch]) -> None:
            nonlocal are_short
            sent, seconds = join_batches(batches, pool.most) if are_short else batches, 0.0
            for receipts, refusals, notes in pool.map(partial(work, cohort.run_id, cohort.round), sent):
                for receipt in receipts:
                    seconds += receipt.seconds or 0.0
                    runs.know(receipt.key, receipt.sha256)
                    state_table.put_receipt(receipt)
                for refusal in refusals:
                    state_table.put_refusal(refusal)
                    tell(refusal.message, f"Client {refusal.client} is refused in round {cohort.round}")
                for note in notes:
                    tell(note, f"At a client in round {cohort.round}")
            are_short = seconds < SHORT_SECONDS * len(batches)

        def measure(run: RunRecord, number: int, model: ModelPointer, tests: Sequence[ClientData]) -> Iterable[Tally]:
            each = partial(_measure, folder, isinstance(runs, PrivateFolder), run, number, model)
            return list(pool.map(each, tests))

        yield train, measure


def _alike() -> dict[str, str]:
    """Return the variables of a trainer's processes. The order of a framework's sums depends on its threads, and a set's on a seed."""
    return {**thread_variables(1), "PYTHONHASHSEED": os.environ.get("PYTHONHASHSEED") or "0"}


def join_batches(batches: Sequence[ClientBatch], most: int) -> list[ClientBatch]:
    """Join batches to at most `most`. They come largest first, so they are dealt back and forth."""
    groups: list[list[str]] = [[] for _ in batches[:most]]
    for group, batch in zip(cycle([*groups, *reversed(groups)]), batches):
        group.extend(batch.clients)
    return [ClientBatch(index=index, clients=tuple(group)) for index, group in enumerate(groups)]


def _measure(
    folder: Path, is_private: bool, run: RunRecord, number: int, model: ModelPointer, test: ClientData
) -> Tally:
    stores = folder_stores(folder, MemoryStateTable(), is_private=is_private)
    return compute_client_tally(stores, PROGRAMS, run, number, model, test)


def _train(
    folder: Path, is_private: bool, is_trainer: bool, run_id: str, number: int, batch: ClientBatch
) -> tuple[list[Receipt], list[Refusal], list[str]]:
    """Train a batch as TrainClient does. Return what it wrote into the state table, and its clients' notes."""
    state_table, notes = MemoryStateTable(), list[str]()
    deadline = time.time() + PATIENCE_SECONDS
    request = TrainClientRequest(run_id=run_id, round=number, batch=batch, deadline=deadline)
    logging.getLogger(train_client.__module__).setLevel(logging.ERROR)  # the state table has the refusals
    with nullcontext() if is_trainer else quiet():  # LiteRT prints a greeting
        train_client(
            SharedStores(folder_stores(folder, state_table, is_private=is_private)),
            PROGRAMS,
            request,
            note=notes.append,
        )
    return list(state_table.receipt_rows.values()), list(state_table.refusal_rows.values()), notes
