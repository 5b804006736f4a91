"""Add the results for new clients to a run's assessment, if its data are meant for folds of clients (ADR 61)."""

import math
import time
from collections.abc import Callable, Sequence
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import ClientData, EvaluatedRound, RunRecord, TaskSpec
from edgetrain.contracts.assessment import AnswerResults, Assessment
from edgetrain.contracts.learners import Linear
from edgetrain.contracts.results import add_caveats
from edgetrain.inputs.declarations import find_encoding_settings
from edgetrain.models.runtime.metrics.client_folds import FoldClient, assess_folds
from edgetrain.models.runtime.metrics.naive_answers import compute_naive_answers, join_naive_answers
from edgetrain.models.runtime.own_data import as_array
from edgetrain.models.runtime.programs import Program
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.notes import has_code
from edgetrain.server.rounds.run_quality import read_published_weights
from edgetrain.server.rounds.shared import ClientSessions, RoundStores, read_run_index
from edgetrain.server.rounds.train_client import read_client_examples

#: Of more training examples, or of more numbers in their inputs or their features, the folds use a sample.
MAX_EXAMPLES: Final = 20_000
MAX_INPUTS: Final = 200_000_000
MAX_FEATURES: Final = 20_000_000
#: A deployed function reads a client's whole file, and has to end in time.
MAX_CLIENT_BYTES: Final = 500 * limits.MIB
MAX_SECONDS: Final = limits.LAMBDA_TIMEOUT_SECONDS // 2
#: The examples whose features are computed between two looks at the clock.
ROWS_AT_ONCE: Final = 256


class _NoFolds(Exception):
    """A run cannot be measured by folds of clients. The message says why."""


def add_new_clients(
    stores: RoundStores,
    sessions: ClientSessions,
    program: Program,
    run: RunRecord,
    last: EvaluatedRound,
    known: Assessment,
    began: float,
) -> Assessment:
    """Return the assessment on `known` clients with the results for new ones, or with a caveat on why there are none.

    The step `began` at this `time.monotonic()`. A private run reads no training examples here.
    """
    if run.is_protected or not read_run_index(stores, run).has_client_folds:
        return known

    def check_time() -> None:
        if not stores.is_simulated and time.monotonic() - began > MAX_SECONDS:
            raise _NoFolds("they take too long for a function; a simulation has no such limit")

    try:
        new = _measure_folds(stores, sessions, program, run, last, check_time)
    except _NoFolds as reason:
        return add_caveats(known, [f"This run has no folds of clients, because {reason}."])
    caveats = tuple(one for one in known.caveats if not has_code(one, "known_clients"))
    return known.model_copy(update={"new_clients": new, "caveats": caveats})


def _measure_folds(
    stores: RoundStores,
    sessions: ClientSessions,
    program: Program,
    run: RunRecord,
    last: EvaluatedRound,
    check_time: Callable[[], None],
) -> AnswerResults:
    """Read each client that has trained in its own session, and return the folds' results. Raises `_NoFolds`."""
    if run.method != Linear.name or not isinstance(program, TrainingProgram):
        raise _NoFolds("its model is not solved in one round")
    if run.input.devices or run.input.sites:
        raise _NoFolds("devices and sites keep their examples")
    index = read_run_index(stores, run)
    trained = {update.client for update in last.closed.updates}
    members = [one for one in index.clients if one.client in trained]
    largest_bytes = 4 * program.spec.x.size * max(one.num_examples for one in members)
    if largest_bytes > MAX_CLIENT_BYTES and not stores.is_simulated:
        raise _NoFolds("a client's examples are too large for a function; a simulation has no such limit")
    reader = _FeatureReader(sessions, program, run, _choose_share(program.spec, members), check_time)
    tests = {one.client: one for one in index.client_tests}
    clients = [reader.read_client(one, tests.get(one.client)) for one in members]
    found = assess_folds(program.skip_frozen_layers(), read_published_weights(stores, last), clients)
    if found is None:
        raise _NoFolds("too few clients with the same labels have trained, or their examples are copies")
    return found


def _choose_share(spec: TaskSpec, members: Sequence[ClientData]) -> float:
    """Return the share of each client's examples that the folds use."""
    most = min(MAX_EXAMPLES, MAX_INPUTS / spec.x.size, MAX_FEATURES / spec.seen.size)
    return min(1, most / sum(one.num_examples for one in members))


class _FeatureReader:
    """Computes the features of a `share` of each client's examples."""

    def __init__(
        self,
        sessions: ClientSessions,
        program: TrainingProgram,
        run: RunRecord,
        share: float,
        check_time: Callable[[], None],
    ) -> None:
        self._sessions = sessions
        self._program = program
        self._run_id = run.run_id
        self._share = share
        self._check_time = check_time
        self._rng = np.random.default_rng(run.input.seed)

    def read_client(self, member: ClientData, test: ClientData | None) -> FoldClient:
        """Return a client that is tested on both of its parts, without the noisy copies of its training examples."""
        name = self._program.spec.y[0].name
        group = 1 + find_encoding_settings(self._program.spec).count_copies()
        x, y, own_naive = self._read_part(member, group)
        features = [x[::group]]
        labels = [y[name][::group]]
        naive = [own_naive]
        if test is not None:
            test_x, test_y, test_naive = self._read_part(test, 1)
            features.append(test_x)
            labels.append(test_y[name])
            naive.append(test_naive)
        return FoldClient(x, y, np.concatenate(features), np.concatenate(labels), join_naive_answers(naive))

    def _read_part(self, part: ClientData, group: int) -> tuple[Array, dict[str, Array], dict[str, Array]]:
        """Return the features and labels of a sample, and the naive answers for its originals.

        The sample keeps each `group` of an example and its copies together.
        """
        x, y = read_client_examples(self._sessions.open_stores(self._run_id, part.client), self._program, part)
        originals = math.ceil(len(x) / group)
        is_drawn = self._rng.permutation(originals) < self._share * originals
        rows = np.flatnonzero(is_drawn[np.arange(len(x)) // group])
        features = []
        for first in range(0, len(rows), ROWS_AT_ONCE):
            self._check_time()
            batch = as_array(x)[rows[first : first + ROWS_AT_ONCE]]
            features.append(self._program.features_of(batch)(np.arange(len(batch))))
        labels = {name: values[rows] for name, values in y.items()}
        naive = compute_naive_answers(self._program.spec, as_array(x))
        return np.concatenate(features), labels, {name: one[rows[::group]] for name, one in naive.items()}
