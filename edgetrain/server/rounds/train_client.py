"""TrainClient: train the clients of one batch, one after the other, in one Lambda invocation.

Each client ends with a *receipt*, a row in the state table that names its stored update, or with a *refusal* that says
why it has none. One client's failure does not stop the others, and a retry skips those with a receipt.

While a client trains, the previous client's update is stored, which mostly means waiting for S3. For this, each
client's work is a generator that yields once, between training and storing. A large update is stored before the next
client begins, so that only one is in memory.

A client's *session* opens the stores with only that client's rights. The *cohort* is the record of a round's clients
and its global model. `stores.measures` collects the function's operational metrics. A client's *state* is what its
strategy keeps from one round to the next.
"""

import logging
import time
from collections.abc import Callable, Generator, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from typing import TypeVar

from edgetrain import keys, limits
from edgetrain.common.pieces import Body
from edgetrain.contracts import (
    SAMPLE_WEIGHT,
    SOURCES,
    ClientData,
    Cohort,
    ModelPointer,
    Receipt,
    Refusal,
    RoundTerms,
    RunRecord,
    TrainClientRequest,
)
from edgetrain.contracts.tasks import Thresholds
from edgetrain.errors import (
    DataInvalid,
    ObjectNotFound,
    PermanentError,
    TrainingFailed,
    TransientError,
    UpdateChecksumDiffers,
    UpdateLate,
    UpdateRefused,
)
from edgetrain.federated import weights
from edgetrain.federated.protocol.assignment import Assignment
from edgetrain.federated.protocol.terms import make_round_terms
from edgetrain.models.runtime.own_data import OwnData
from edgetrain.models.runtime.programs import Load, Program, apply_thresholds, load_built, on_usable_cores
from edgetrain.models.runtime.stored_examples import Examples
from edgetrain.models.runtime.updates import Tensors, TrainedUpdate, make_update
from edgetrain.server.rounds.shared import ClientSessions, Clock, RoundStores, read_program
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.state.strategy_code import read_client_code
from edgetrain.server.state.trainer_files import delivery_from
from edgetrain.storage.base import StoredObject, read_record, read_verified
from edgetrain.storage.client_states import ClientStates

logger = logging.getLogger(__name__)
Result = TypeVar("Result")
#: The work for a client, in two steps: the first ends when the update is computed, and the second stores it.
ClientSteps = Generator[None, None, Result]


class ProgramCache:
    """The most recent training program and global model, cached for the lifetime of a Lambda execution environment."""

    def __init__(self, load: Load = load_built) -> None:
        self._load = load
        self._held: tuple[object, Program] | None = None
        self._model: tuple[str, Tensors] = "", {}

    def get(self, stores: RoundStores, task: str, program_id: str, thresholds: Thresholds | None = None) -> Program:
        """Return the program with a thread for each usable core. It is loaded only if it is not the most recent one.

        `thresholds` take the place of its own.
        """
        wanted = (program_id, thresholds)
        if self._held is None or self._held[0] != wanted:
            files = read_program(stores, task, program_id)
            spec = apply_thresholds(files.spec, thresholds)
            self._held = (wanted, self._load(files.program, spec, delivery_from(stores.models, task)))
        return on_usable_cores(self._held[1])

    def forget(self) -> None:
        """Drop the program. A trainer's copy of its files is removed with it."""
        self._held = None

    def model(self, stores: RoundStores, pointer: ModelPointer) -> Tensors:
        """Return a global model's weights.

        The last model is cached, because one execution environment trains several batches of a round.
        """
        if self._model[0] != pointer.sha256:
            self._model = "", {}  # frees the old model, so that two are never in memory
            self._model = (
                pointer.sha256,
                weights.decode_as_views(read_verified(stores.runs, pointer.key, pointer.sha256)),
            )
        return self._model[1]

    def read_examples(self, stores: RoundStores, program: Program, member: ClientData) -> Examples:
        """Return a client's examples. A function reads them anew each time, with the rights of that client."""
        return read_client_examples(stores, program, member)


def train_client(
    sessions: ClientSessions,
    programs: ProgramCache,
    request: TrainClientRequest,
    *,
    clock: Clock = time.time,
    note: Callable[[str], None] = lambda _: None,
) -> dict[str, int]:
    """Train every client of the batch that has no receipt yet, each in its own session.

    Args:
        sessions: opens the stores with the rights of one client.
        programs: the cache of the training program and the global model.
        request: the run, the round, the batch's clients and the deadline.
        clock: returns the time, in the deadline's seconds.
        note: receives a trainer's warnings, which are meant only for the owner of the data.

    Returns:
        How many clients have a receipt (`trained`), and how many were refused for good (`refused`).

    Raises:
        TransientError: some clients failed in a way that a retry may fix. The others are done.
    """
    # All clients of a round may read what they share, so the first client's session reads it.
    shared = sessions.open_stores(request.run_id, request.batch.clients[0])
    work = _read_batch_work(shared, programs, request, clock, note)
    outcomes: dict[str, bool] = {}
    failed: list[str] = []

    def train_catching_errors(client: str) -> ClientSteps[None]:
        try:
            outcomes[client] = yield from _train_or_refuse(sessions.open_stores(request.run_id, client), work, client)
        except Exception as error:
            logger.exception("client failed in attempt %d", request.attempt, extra={"client": client})
            shared.measures.add("TrainClientFailed", reason=type(error).__name__)
            failed.append(f"{client}: {type(error).__name__}: {error}")

    is_small = work.program.spec.exchanged(work.run.client).model_bytes <= limits.OVERLAPPED_UPDATE_BYTES
    # `ahead` is 0 for a store without a network, where storing involves no wait to overlap.
    _run_client_steps(map(train_catching_errors, request.batch.clients), overlap=is_small and shared.runs.ahead > 0)
    if failed:
        raise TransientError(
            f"{len(failed)} of {len(request.batch.clients)} clients failed: {'; '.join(failed)[:1000]}"
        )
    trained = sum(outcomes.values())
    return {"trained": trained, "refused": len(outcomes) - trained}


def _run_client_steps(clients: Iterable[ClientSteps[None]], *, overlap: bool) -> None:
    """Train each client, and store its update.

    With `overlap`, another thread stores it while the next client trains.
    """
    with ThreadPoolExecutor(1, thread_name_prefix="storing") as pool:
        storing: Future[None] | None = None
        for steps in clients:
            next(steps, None)  # trains; the second `next` stores
            if storing is not None:  # one at a time: each has an update in memory
                storing.result()
            if overlap:
                storing = pool.submit(next, steps, None)
            else:
                next(steps, None)
        if storing is not None:
            storing.result()


@dataclass(frozen=True)
class _BatchWork:
    """The values that the clients of a batch share.

    `base` is the global model, and `code` is the source of a user's own strategy, or empty.
    """

    run: RunRecord
    cohort: Cohort
    terms: RoundTerms
    programs: ProgramCache
    program: Program
    base: Tensors
    code: bytes
    deadline: float
    clock: Clock
    note: Callable[[str], None]


def _read_batch_work(
    stores: RoundStores, programs: ProgramCache, request: TrainClientRequest, clock: Clock, note: Callable[[str], None]
) -> _BatchWork:
    """Read the records, the training program and the global model that all clients of a batch need."""
    run = read_run_record(stores.runs, request.run_id)
    cohort = read_record(stores.runs, keys.cohort(run.run_id, request.round), Cohort)
    program = programs.get(stores, run.task, run.program_id, run.thresholds)
    return _BatchWork(
        run,
        cohort,
        make_round_terms(run, cohort),
        programs,
        program,
        programs.model(stores, cohort.base),
        read_client_code(stores.models, run),
        request.deadline,
        clock,
        note,
    )


def _train_or_refuse(stores: RoundStores, work: _BatchWork, client: str) -> ClientSteps[bool]:
    """Train a client and return True, or record a refusal and return False.

    An error that a retry may fix is recorded and raised.
    """
    try:
        yield from _train_one(stores, work, client)
    except PermanentError as error:
        reason = type(error).__name__
        logger.warning("client refused: %s", error, extra={"client": client, "reason": reason})
        stores.measures.add("TrainClientRefused", reason=reason)
        _record_refusal(stores, work.cohort, client, error)
        return False
    except Exception as error:
        _record_refusal(stores, work.cohort, client, error)
        raise
    return True


def _train_one(stores: RoundStores, work: _BatchWork, client: str) -> ClientSteps[None]:
    """Train a client, yield, and then store its state, update and receipt.

    A client that already has a receipt is skipped.
    """
    run = work.run
    cohort = work.cohort
    started = work.clock()
    if stores.state_table.receipt(run.run_id, cohort.round, client) is not None:
        return
    member = cohort.member(client)
    if member is None:
        raise DataInvalid(f"{client} is not in the cohort of round {cohort.round}")
    if started > work.deadline:
        raise UpdateLate("the round's deadline passed before the training started", client=client)
    update = _make_update(stores, work, member)
    seconds = round(work.clock() - started, 6)  # a small client takes less than a millisecond
    yield
    # The receipt is written last: it makes the update count, and a retry skips a client that has one.
    # The state is stored for this update. It is used in a later round only if the update has counted.
    if run.client.has_state:
        ClientStates(stores.data, client, run.run_id).keep(
            cohort.round, update.file, update.state, cohort.last_updates.get(client)
        )
    stored = _store_update(stores, cohort, member, update.file)
    receipt = Receipt(
        run_id=run.run_id,
        round=cohort.round,
        client=client,
        key=stored.key,
        version_id=stored.version_id,
        sha256=stored.sha256,
        size=stored.size,
        num_examples=update.num_examples,
        loss=update.loss,
        train_metrics=update.train_metrics,
        seconds=seconds,
    )
    stores.state_table.put_receipt(receipt)
    logger.info("client trained", extra={"client": client, "seconds": seconds, "size": stored.size})
    stores.measures.add("TrainClientTrained")
    stores.measures.add("TrainClientSeconds", seconds)
    stores.measures.add("TrainClientBytes", stored.size)


def _make_update(stores: RoundStores, work: _BatchWork, member: ClientData) -> TrainedUpdate:
    """Train on the client's examples."""
    x, y = work.programs.read_examples(stores, work.program, member)
    assignment = Assignment(work.terms, member.client, work.cohort.base.sha256)
    # `last_updates` names each client's last update that has counted, and the state of that update is the valid one.
    state = ClientStates(stores.data, member.client, work.run.run_id).read(work.cohort.last_updates.get(member.client))
    return make_update(
        work.program,
        work.base,
        x,
        y,
        assignment,
        deadline=work.deadline,
        state=state,
        code=work.code,
        clock=work.clock,
        note=work.note,
        data_id=member.sha256,
    )


def _store_update(stores: RoundStores, cohort: Cohort, member: ClientData, update: Body) -> StoredObject:
    """Store the update, or return the one that an earlier attempt has stored.

    A retry on another kind of processor may compute other bits. The first ones count.
    """
    key = keys.update(cohort.run_id, cohort.round, member.client)
    stored = stores.runs.put_once(key, update).stored
    if not stored.sha256:
        raise UpdateChecksumDiffers(
            f"{key} has an object without a SHA-256, which no client has uploaded", client=member.client
        )
    return stored


def read_client_examples(
    stores: RoundStores, program: Program, member: ClientData, *, with_sources: bool = False
) -> Examples:
    """Read a client's examples, and return the inputs, and the targets by name with any sample weights.

    `with_sources` adds the keys of their sources, if they have any. A regression always gets them, for its errors.

    Raises:
        DataInvalid: the file is missing, or its checksum or its number of examples differs from the data index.
    """
    try:
        body = read_verified(stores.data, member.key, member.sha256)
    except ObjectNotFound as error:
        raise DataInvalid(f"{member.key} is in the data index but not in the bucket") from error
    if program.spec.reads_own_data:
        return OwnData.decoded(body), {}
    tensors = weights.decode_as_views(body)
    names = [spec.name for spec in program.spec.y]
    x = tensors.get("x")
    targets = [tensors.get(name) for name in names]
    if x is None or any(part is None or len(part) != member.num_examples for part in (x, *targets)):
        raise DataInvalid(f"{member.key}: expected {member.num_examples} examples in tensors x, {', '.join(names)}")
    extras = (SAMPLE_WEIGHT, SOURCES) if with_sources or program.spec.is_regression else (SAMPLE_WEIGHT,)
    return x, {name: tensors[name] for name in (*names, *extras) if name in tensors}


def _record_refusal(stores: RoundStores, cohort: Cohort, client: str, error: Exception) -> None:
    """Store a client's refusal in the state table.

    An error that is not an `UpdateRefused` is recorded as `TrainingFailed`.
    """
    if not isinstance(error, UpdateRefused):
        error = TrainingFailed(f"{type(error).__name__}: {error}")
    error.client = client
    stores.state_table.put_refusal(Refusal.of(cohort.run_id, cohort.round, error))
