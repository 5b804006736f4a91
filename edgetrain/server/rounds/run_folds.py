"""Estimate how well a run's model does for new clients, by cross-validation over clients (ADR 61).

If every client has examples in both the training and the test set, the test set shows only how well the model does for
known clients. So the clients are divided into *folds*, and each fold is tested with a model that was solved without it.
That is affordable only for a linear layer on frozen features, which is solved in one round. EvaluateModel calls
`add_new_clients` after the last round.

*Features* are the output of the model's frozen layers. A regression's *naive answers* need no model, such as a
forecast's last reading, and are the baseline that it has to beat. An import of sounds may store noisy *copies* after
each training example. A *caveat* is a sentence that limits what a result shows.
"""

import math
import time
from collections.abc import Callable, Sequence
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, ClientData, EvaluatedRound, RunRecord, TaskSpec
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

#: The folds use a sample if the training examples, the numbers in their inputs, or the numbers in their features exceed
#: these limits.
MAX_EXAMPLES: Final = 20_000
MAX_INPUTS: Final = 200_000_000
MAX_FEATURES: Final = 20_000_000
#: A deployed function reads a client's whole file into memory.
MAX_CLIENT_BYTES: Final = 500 * limits.MIB
#: The clock is checked only while features are computed, so the other half of Lambda's time is left for solving and
#: testing the folds, and for the rest of the step.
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
    """Return the assessment with the results for new clients added, or with a caveat on why there are none.

    A private run reads no training examples here, and gets the assessment back unchanged.

    Args:
        stores: the step's stores.
        sessions: opens the stores with the rights of one client, to read its data.
        program: the task's training program.
        run: the run's record.
        last: the round whose model is published.
        known: the assessment on the test set, whose clients have also trained.
        began: the `time.monotonic()` at which the step started.
    """
    # `is_protected` means either kind of differential privacy. The import has set `has_client_folds` if the models are
    # meant for new clients although all clients train.
    if run.is_protected or not read_run_index(stores, run).has_client_folds:
        return known

    def check_time() -> None:
        if not stores.is_simulated and time.monotonic() - began > MAX_SECONDS:
            raise _NoFolds("they take too long for a function; a simulation has no such limit")

    try:
        new = _measure_folds(stores, sessions, program, run, last, check_time)
    except _NoFolds as reason:
        return add_caveats(known, [f"This run has no folds of clients, because {reason}."])
    # The caveat that the results hold only for known clients no longer applies.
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
    if run.method != Linear.name or run.may_converge or not isinstance(program, TrainingProgram):
        raise _NoFolds("its model is not solved in one round")
    if run.input.devices or run.input.sites:
        raise _NoFolds("devices and sites keep their examples")
    index = read_run_index(stores, run)
    trained = {update.client for update in last.closed.updates}
    members = [member for member in index.clients if member.client in trained]
    # Each input number is counted as a float32.
    largest_bytes = 4 * program.spec.x.size * max(member.num_examples for member in members)
    if largest_bytes > MAX_CLIENT_BYTES and not stores.is_simulated:
        raise _NoFolds("a client's examples are too large for a function; a simulation has no such limit")
    reader = _FeatureReader(sessions, program, run, _choose_share(program.spec, members), check_time)
    tests = {member.client: member for member in index.client_tests}
    clients = [reader.read_client(member, tests.get(member.client)) for member in members]
    results = assess_folds(program.skip_frozen_layers(), read_published_weights(stores, last), clients)
    if results is None:
        raise _NoFolds("too few clients with the same labels have trained, or their examples are copies")
    return results


def _choose_share(spec: TaskSpec, members: Sequence[ClientData]) -> float:
    """Return the share of each client's examples that the folds use."""
    # `spec.x` is one example's input, and `spec.seen` its features: the output of the frozen layers.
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
        """Return a client's features and labels, for training and for testing.

        A fold's model has seen nothing of the client, so it is tested on the client's training examples as well as on
        its test examples. The noisy copies that follow each training example are not tested.
        """
        # `y` has the arrays of labels by name, and the first is the one that is measured.
        name = self._program.spec.y[0].name
        # The stored rows are an example, its copies, the next example, and so on. So `[::group]` are the originals.
        group = 1 + find_encoding_settings(self._program.spec).count_copies()
        x, y, own_naive = self._read_part(member, group)
        features = [x[::group]]
        labels = [y[name][::group]]
        weights = [y[SAMPLE_WEIGHT][::group]] if SAMPLE_WEIGHT in y else []
        naive = [own_naive]
        if test is not None:
            test_x, test_y, test_naive = self._read_part(test, 1)
            features.append(test_x)
            labels.append(test_y[name])
            naive.append(test_naive)
            if weights:  # stored test examples may lack them
                weights.append(test_y.get(SAMPLE_WEIGHT, np.ones((len(test_x), *self._program.spec.steps))))
        test_weights = np.concatenate(weights) if weights else None
        return FoldClient(
            x, y, np.concatenate(features), np.concatenate(labels), join_naive_answers(naive), test_weights
        )

    def _read_part(self, part: ClientData, group: int) -> tuple[Array, dict[str, Array], dict[str, Array]]:
        """Return the features and labels of a sample, and the naive answers for its originals.

        The sample keeps each `group` of an example and its copies together.
        """
        x, y = read_client_examples(self._sessions.open_stores(self._run_id, part.client), self._program, part)
        originals = math.ceil(len(x) / group)
        # `is_drawn` has one flag for each original, true for a random `share` of them. A row gets the flag of its
        # group.
        is_drawn = self._rng.permutation(originals) < self._share * originals
        rows = np.flatnonzero(is_drawn[np.arange(len(x)) // group])
        features = []
        for first in range(0, len(rows), ROWS_AT_ONCE):
            self._check_time()
            # `as_array` only narrows the type: `x` would be another object only for a user's own trainer.
            batch = as_array(x)[rows[first : first + ROWS_AT_ONCE]]
            # `features_of` returns a function from row numbers to features, which is called for all rows of the batch.
            features.append(self._program.features_of(batch)(np.arange(len(batch))))
        labels = {name: values[rows] for name, values in y.items()}
        naive = compute_naive_answers(self._program.spec, as_array(x))
        return np.concatenate(features), labels, {name: one[rows[::group]] for name, one in naive.items()}
