"""Measure a private run's model in the cloud: its score on the clients' own test sets, and its calibration.

EvaluateModel calls this module. Both results come from a *score histogram*
(`edgetrain.models.runtime.metrics.score_histograms`). The *index* describes the run's imported data.
"""

import math
from collections.abc import Iterator, Mapping
from typing import NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float32
from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES, ClosedRound, DataIndex, RunRecord
from edgetrain.contracts.private_results import PrivateResults
from edgetrain.errors import ModelDiverged
from edgetrain.federated import sampling
from edgetrain.federated.privacy.noisy_means import compute_noisy_means
from edgetrain.federated.privacy.noisy_scores import has_probabilities
from edgetrain.federated.privacy.origins import (
    choose_mean_metric,
    count_measured_clients,
    has_public_test,
    uses_histogram,
)
from edgetrain.models.runtime.metrics.score_histograms import (
    add_noise,
    average_examples,
    count_examples,
    histogram_size,
    read_histogram,
)
from edgetrain.models.runtime.metrics.tallies import metrics_on
from edgetrain.models.runtime.own_data import Inputs, after_round, as_array
from edgetrain.models.runtime.programs import Program, SelfTrainingProgram
from edgetrain.models.runtime.stored_examples import decode_examples
from edgetrain.server.rounds.reported_rows import find_reported_rows
from edgetrain.server.rounds.shared import ClientSessions, RoundStores
from edgetrain.storage.base import read_verified

Model = Mapping[str, Float32]
Examples = tuple[Inputs, Mapping[str, Array]]


class PrivateScore(NamedTuple):
    """Metrics with noise. Only those from a histogram have its standard `deviation`, and `details`."""

    metrics: dict[str, float]
    deviation: float | None = None
    details: PrivateResults | None = None


def measure_clients_privately(
    sessions: ClientSessions, program: Program, run: RunRecord, index: DataIndex, model: Model, closed: ClosedRound
) -> PrivateScore:
    """Return the task's score on sampled clients' own test sets, with noise. Each client has the same weight.

    The result is empty unless the round was charged for this measurement.
    """
    charged = None if closed.privacy is None else closed.privacy.model
    noise = charged.share.metric_noise if charged is not None and charged.is_measured else None
    if noise is None or run.input.privacy is None:
        return PrivateScore({})
    spec = program.spec
    tests = _read_client_tests(sessions, program, run, index)
    if uses_histogram(run.input, spec) and not isinstance(program, SelfTrainingProgram):
        total = np.zeros(histogram_size(spec), np.int64)
        for x, y in tests:
            total += average_examples(count_examples(program, model, as_array(x), y[spec.y[0].name]), len(x))
        metrics, deviation, details = read_histogram(spec, add_noise(total, noise))
        return PrivateScore(metrics, deviation, details.model_copy(update={"by_clients": True}))
    name = choose_mean_metric(spec) or "loss"
    # The noise needs values from 0 to 1. So an error is divided by `max_error`, and a larger one is clipped.
    max_value = run.input.privacy.max_error or 1.0

    def measure_client(x: Inputs, y: Mapping[str, Array]) -> float:
        try:
            return metrics_on(program, model, after_round(x, closed.round), y, only_defined=True).get(name, math.nan)
        except ModelDiverged:
            return math.nan

    # The values are passed as [clients, 1 group, 1 number], and the result is [1, 1]. NaN leaves a client out.
    values = np.reshape([measure_client(x, y) for x, y in tests], (-1, 1, 1))
    return PrivateScore({name: max_value * float(compute_noisy_means(values / max_value, noise)[0, 0])})


def check_probabilities(
    stores: RoundStores, program: Program, run: RunRecord, index: DataIndex, model: Model, examples: Examples
) -> PrivateResults | None:
    """Return a classifier's calibration on the common test set, whose `examples` the run measures without noise.

    The examples of one source are not independent, so only its first counts.
    """
    if isinstance(program, SelfTrainingProgram) or not has_probabilities(program.spec):
        return None
    # Epsilon does not cover results on the clients' own examples.
    if run.input.privacy is not None and not has_public_test(index):
        return None
    x, y = examples
    rows = np.flatnonzero(y.get(SAMPLE_WEIGHT, np.ones(len(x))))
    clients = find_reported_rows(stores, program.spec, run, index).clients
    sources = np.asarray(clients) if len(clients) else y.get(SOURCES)
    if sources is not None:
        rows = rows[np.unique(sources[rows], return_index=True)[1]]
    histogram = count_examples(program, model, as_array(x)[rows], y[program.spec.y[0].name][rows])
    return read_histogram(program.spec, histogram).details


def _read_client_tests(
    sessions: ClientSessions, program: Program, run: RunRecord, index: DataIndex
) -> Iterator[Examples]:
    """Yield the test sets of the sampled clients that have one."""
    tests = {member.client: member for member in index.client_tests}
    count = count_measured_clients(run.origins, len(index.clients))
    for member in sampling.select_uniform_sample(
        index.clients, count, run.input.seed, sampling.EVALUATION_SAMPLE_ROUND
    ):
        if (test := tests.get(member.client)) is not None:
            data = sessions.open_stores(run.run_id, member.client).data
            yield decode_examples(program.spec, read_verified(data, test.key, test.sha256))
