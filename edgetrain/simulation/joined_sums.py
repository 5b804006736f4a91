"""Compute a learner's round in a simulation from all clients' examples at once.

A *learner* (boosted trees, or a solved linear layer) needs only sums over the examples. These are integers, so the sum
over the joined examples is exactly the total of the clients' single updates. This saves making, storing and reading one
update for each client.

A *standalone* model is a learner's own, such as a forest, and has no network. A *cohort* is the record of a round's
clients and of the model that they start from. `Examples` are a pair of the inputs and the labels by name.
"""

import math
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Final

import numpy as np

from edgetrain import keys
from edgetrain.common.array_types import Int64
from edgetrain.common.cores import usable_cores
from edgetrain.common.memory import usable_memory
from edgetrain.contracts import ClientData, Cohort, Receipt, RunRecord, SealedRound, Tile, TileResult
from edgetrain.federated.learners.base import BatchSums, Step
from edgetrain.federated.sums.integers import find_largest_magnitude
from edgetrain.models.runtime.learners import CachingLearner, sum_examples
from edgetrain.models.runtime.own_data import as_array
from edgetrain.models.runtime.stored_examples import Examples, join_examples, select_rows
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.rounds.train_client import ProgramCache, read_client_examples
from edgetrain.storage.base import read_record, write_record

#: Small clients are joined, and large ones divided, into groups of about this many inputs. Threads share the groups.
GROUP_INPUTS: Final = 2**21
# A group has this many rows even if its examples are so wide that it then has more inputs.
MIN_GROUP_ROWS: Final = 8192


def can_join(run: RunRecord, program: TrainingProgram, examples: int) -> bool:
    """Return whether each round of a run is the plain sum over all its examples, and these fit into memory."""
    # An input has four bytes, and the examples may take a third of the memory.
    fits = 4 * examples * program.spec.x.size <= usable_memory() // 3
    # `run.masks` is set with secure aggregation, which needs each client's own masked update.
    return run.learner is not None and run.masks is None and has_all_clients(run) and fits


def has_all_clients(run: RunRecord) -> bool:
    """Return whether all clients take part in each round."""
    # `cohorts` would name the clients of each round, and `run.clients` is the number of all clients in the data.
    return run.input.cohorts is None and run.input.clients_per_round == run.clients


class JoinedSums:
    """Does the work of TrainClient, SealRound and AggregateTile for a run that `can_join`.

    It writes the records that those steps would write. They then find them, and have nothing left to do.
    """

    def __init__(self, stores: RoundStores, programs: ProgramCache, program: TrainingProgram, run: RunRecord) -> None:
        self._stores = stores
        self._programs = programs
        self._program = program
        self._run = run
        # The learner, with the intermediate results that it keeps for each group from round to round.
        self._held = CachingLearner(program.spec)
        # The groups of examples, if they are kept in memory between rounds.
        self._groups: list[Examples] = []

    def train(self, number: int) -> None:
        """Write the total, the seal and the only tile of the round with this number.

        Raises:
            DataInvalid: the examples or the model do not match the program. Nothing has been written then.
        """
        cohort = read_record(self._stores.runs, keys.cohort(self._run.run_id, number), Cohort)
        model = self._programs.model(self._stores, cohort.base)
        step = Step(number, self._run.input.seed)

        def compute(numbered: tuple[int, Examples]) -> tuple[BatchSums, int, float]:
            """Return a group's sums, its number of examples, and the seconds that they took."""
            # Every round has the same groups in the same order, so a group's position identifies its cache.
            position, (x, y) = numbered
            began = time.perf_counter()
            sums = sum_examples(self._program, model, as_array(x), y, step, data_id=str(position), held=self._held)
            assert sums is not None, "there is no deadline"  # noqa: S101
            return sums, len(x), time.perf_counter() - began

        if self._program.spec.is_standalone and not self._groups:  # only such models have many rounds
            self._groups = [*self._read_groups(cohort.clients)]
        total = np.zeros(self._held.learner.sums, "<i8")
        loss = seconds = 0.0
        with ThreadPoolExecutor(usable_cores()) as pool:
            # Groups that are not kept are read and summed one at a time.
            groups = enumerate(self._groups or self._read_groups(cohort.clients))
            results = pool.map(compute, groups) if len(self._groups) > 1 else map(compute, groups)
            for sums, examples, duration in results:
                total += sums.sums
                # If any group has no loss, the total stays NaN, and the receipts get none.
                loss += math.nan if sums.loss is None else sums.loss * examples
                seconds += duration
        self._record(cohort, total, loss, seconds)

    def _read_groups(self, members: Sequence[ClientData]) -> Iterator[Examples]:
        """Yield all examples in groups. Small clients are joined, and for trees large ones are divided."""
        spec = self._program.spec
        size = max(GROUP_INPUTS // spec.x.size, MIN_GROUP_ROWS)
        waiting: list[Examples] = []
        rows = 0
        for member in members:
            examples = read_client_examples(self._stores, self._program, member)
            # The outputs of frozen layers are cached for each client's examples, which therefore stay as they are.
            if spec.features is not None or self._held.learner.takes_whole_clients:
                yield examples
            elif member.num_examples > size // 2:
                step = size if spec.is_standalone else member.num_examples
                yield from (select_rows(examples, slice(at, at + step)) for at in range(0, member.num_examples, step))
            else:
                waiting.append(examples)
                if (rows := rows + member.num_examples) >= size:
                    yield join_examples(waiting)
                    waiting.clear()
                    rows = 0
        if waiting:
            yield join_examples(waiting)

    def _record(self, cohort: Cohort, total: Int64, loss: float, seconds: float) -> None:
        """Store the total, and the records of a round in which every client has sent an update.

        `loss` is the sum over all examples, and each receipt gets its mean. No update is stored under a receipt's key,
        so each gets the total's checksum. A client's seconds and bytes are estimated from its share of the examples.
        """
        runs = self._stores.runs
        run_id = cohort.run_id
        stored = runs.put_once(keys.partial_sum(run_id, cohort.round, 0), total.tobytes()).stored
        examples = sum(member.num_examples for member in cohort.clients)
        # A client's sums are estimated as its share of the total. With fewer examples than this, they would fit into
        # int32, and its update is counted with half the size of the total, which is in int64.
        most_in_int32 = examples * 2**31 / max(find_largest_magnitude(total), 1)
        receipts = tuple(
            Receipt(
                run_id=run_id,
                round=cohort.round,
                client=member.client,
                key=keys.update(run_id, cohort.round, member.client),
                version_id=stored.version_id,
                sha256=stored.sha256,
                size=stored.size // 2 if member.num_examples < most_in_int32 else stored.size,
                num_examples=member.num_examples,
                loss=loss / examples if math.isfinite(loss) else None,
                seconds=round(seconds * member.num_examples / examples, 6),
            )
            for member in cohort.clients
        )
        tile = Tile(index=0, start=0, stop=len(receipts))
        sealed = SealedRound(
            run_id=run_id, round=cohort.round, accepted=receipts, refused=(), tiles=(tile,), sealed_at=time.time()
        )
        write_record(runs, keys.sealed_round(run_id, cohort.round), sealed)
        result = TileResult(
            tile=tile,
            key=stored.key,
            version_id=stored.version_id,
            sha256=stored.sha256,
            size=stored.size,
            examples=examples,
            weight=examples,
            accepted=tuple(member.client for member in cohort.clients),
            refused=(),
        )
        write_record(runs, keys.tile_result(run_id, cohort.round, 0), result)
