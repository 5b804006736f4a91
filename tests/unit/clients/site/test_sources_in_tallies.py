"""Sites report sums over their sources under every kind of mask, and weights that are nobody's own."""

from dataclasses import replace

import numpy as np
import pytest

from edgetrain.clients.shared.turn import Turns
from edgetrain.clients.shared.weighted_tests import drop_weightless_tests, pool_test_weights
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.server.history.reading import read_facts
from tests.helpers.devices.features import leave_out
from tests.helpers.rounds.federation import RUN, put_version
from tests.helpers.sites.operator import SITES, Operator
from tests.helpers.sites.peers import pin_all

#: The sites have 65 test examples, of which "west" has 15.
EXAMPLES, WEST, VISITS = 65, 15, 4


@pytest.fixture
def _with_visits(monkeypatch):
    """Make each test example a source with `VISITS` equal examples."""
    take = Turns.take

    def take_with_visits(self, order, model, base, examples, *arguments, **options):
        rows = np.arange(len(examples.test_x)).repeat(VISITS)
        test_y = {"label": examples.test_y["label"][rows], "sources": rows}
        return take(
            self,
            order,
            model,
            base,
            replace(examples, test_x=examples.test_x[rows], test_y=test_y),
            *arguments,
            **options,
        )

    monkeypatch.setattr(Turns, "take", take_with_visits)


@pytest.mark.usefixtures("_with_visits")
@pytest.mark.parametrize("has_omissions", [True, False])
@pytest.mark.parametrize("masks", ["none", "keeper", "peers"])
def test_the_interval_counts_sources(operator: Operator, monkeypatch, masks: str, has_omissions: bool):
    if masks == "peers":
        pin_all(operator)
    if not has_omissions:
        leave_out(monkeypatch, "omissions")
    put_version(operator.stores)
    operator.begin(rounds=0, base_version=1, secure_aggregation=masks != "none")
    operator.collect(1)
    verdict = read_facts(operator.stores, RUN).evaluation.verdict
    found = verdict.assessment
    assert (found.examples, found.sources) == (VISITS * EXAMPLES, EXAMPLES)
    assert found.effective_examples == pytest.approx(EXAMPLES)
    low, high = found.intervals["accuracy"]
    assert high - low > 0.17
    assert f"of sites, from {EXAMPLES} sources" in verdict.summary


@pytest.mark.usefixtures("_with_visits")
@pytest.mark.parametrize("is_masked", [False, True])
def test_the_tally_of_a_site_without_the_feature_counts(operator: Operator, monkeypatch, is_masked: bool):
    put_version(operator.stores)
    operator.begin(rounds=0, base_version=1, secure_aggregation=is_masked)
    operator.hand_out(1, "last", is_last=True)
    with monkeypatch.context() as earlier:
        leave_out(earlier, "supplement")
        operator.let_work("west")
    assert not any(b"supplement" in body for _, body in operator.heard)
    operator.collect(1)
    evaluation = read_facts(operator.stores, RUN).evaluation
    found = evaluation.verdict.assessment
    assert (set(evaluation.measured_by), found.examples) == (set(SITES), VISITS * EXAMPLES)
    assert found.sources == (None if is_masked else EXAMPLES - WEST + VISITS * WEST)
    assert bool(found.intervals) != is_masked
    assert ("upgrade Edgetrain" in evaluation.verdict.summary) == is_masked


def weighted(weights, persons=None):
    x = np.zeros((len(weights), 1), np.float32)
    return ClientExamples(x, {}, x, {"sample_weight": np.float32(weights)}, (), (), persons, persons)


def pool(weights, persons=None):
    return pool_test_weights(weighted(weights, persons), 5).test_y["sample_weight"]


def test_weights_that_enough_people_have_stay():
    weights = [1] * 5 + [20] * 30
    assert pool(weights).tolist() == weights
    assert pool([*weights, 3, 1000]).tolist() == [*weights, 1, 20]


def test_other_weights_become_the_mean_of_similar_peoples():
    rng = np.random.default_rng(0)
    persons = np.arange(103).repeat(6)
    weights = rng.lognormal(size=103)[persons]
    pooled = pool(weights, persons)
    assert min(len(np.unique(persons[pooled == value])) for value in pooled) >= 5
    assert pooled.sum() == pytest.approx(weights.sum())
    assert np.corrcoef(np.log(pooled), np.log(weights))[0, 1] > 0.95


def test_people_with_the_weight_zero_are_in_no_group():
    assert drop_weightless_tests(weighted([0, 0, 1, 0, 2], np.array([0, 1, 2, 3, 3]))).test_people == 2
