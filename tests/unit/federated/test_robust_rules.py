"""Robust rules: examples computed by hand, comparisons with other implementations,
and independence of ranges and of the clients' order.
"""

import itertools
from fractions import Fraction

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from scipy.optimize import minimize
from scipy.spatial.distance import cdist

from edgetrain.contracts import ROBUST_RULES, StrategySettings
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.headers import MemorySource
from edgetrain.federated.strategies import FedAvg, get_rule, get_strategy
from edgetrain.federated.sums import combining
from edgetrain.federated.sums.aggregation import UpdateRules
from edgetrain.federated.sums.combining import ConcatenatedSource, combine_updates
from edgetrain.federated.sums.distances import compute_inner_products, compute_squared_distances
from edgetrain.federated.sums.number_format import choose_number_format
from edgetrain.server.validation.inputs import parse_input
from tests.helpers.fakes.updates import Pieces, specs_of, update

NAMES = sorted(ROBUST_RULES)
FORMAT = choose_number_format(32, 8.0, 2**20)


def combine(name, deltas, parameters=None, *, clients=None, specs=None, statistics=(), **own):
    """Return a rule's result for updates, [updates, numbers], and a range of the numbers."""
    deltas = np.asarray(deltas, np.float32)
    specs = specs or specs_of(deltas.shape[1])
    clients = clients or [f"client-{i:02d}" for i in range(len(deltas))]
    updates = [update(client, 5, row, specs) for client, row in zip(clients, deltas, strict=True)]
    rule = get_rule(StrategySettings(name=name, **own))
    pieces = Pieces()
    parameters = parameters or range(deltas.shape[1])
    good, refused = combine_updates(
        updates, UpdateRules(specs, FORMAT, statistics=statistics), rule, parameters, pieces
    )
    assert (good, refused) == (set(clients), [])
    return np.frombuffer(bytes(pieces.body), "<f8")


def updates_of(seed, clients=15, numbers=40, liars=3):
    """Return some similar updates, and false ones that agree with one another."""
    rng = np.random.default_rng(seed)
    deltas = rng.normal(0.1, 0.05, (clients, numbers))
    deltas[rng.choice(clients, liars, replace=False)] = rng.normal(-2, 0.3, (liars, numbers))
    return deltas.astype(np.float32)


# --- by hand


def test_the_median_and_the_trimmed_mean_by_hand():
    deltas = [[1, -4], [2, 0.5], [0.5, 0.25], [8, 0.75], [3, 0]]
    assert combine("median", deltas).tolist() == [2, 0.25]
    assert combine("median", deltas[:4]).tolist() == [1.5, 0.375]
    assert combine("trimmed_mean", deltas, trim=0.2).tolist() == [2, 0.25]
    assert combine("trimmed_mean", deltas, trim=0.19).tolist() == [2.9, -0.5]


def test_krum_and_multi_krum_by_hand():
    """n = 5, f = 1: two neighbours count. Scores: 0: 1 + 4, 1: 1 + 1, 2: 1 + 4, 4: 4 + 9, -8: 64 + 81."""
    deltas = [[4], [0], [-8], [1], [2]]
    assert combine("krum", deltas, liars=0.2).tolist() == [1]
    assert combine("multi_krum", deltas, liars=0.2).tolist() == [0.5]  # of 0 and 2 the first client is chosen


def test_bulyan_by_hand():
    """n = 7, f = 1: Krum excludes 8 and -8. Of the rest, the three values that are closest to the median remain."""
    assert combine("bulyan", [[1], [8], [1.25], [2], [1.5], [-8], [0.5]], liars=0.15).tolist() == [1.25]


def test_the_geometric_median_by_hand():
    """Of a square it is the centre.

    Of three points on a line it is the middle one, however far away the third one is.
    """
    np.testing.assert_allclose(combine("geometric_median", [[0, 0], [2, 0], [0, 2], [2, 2]]), [1, 1])
    np.testing.assert_allclose(combine("geometric_median", [[0], [1], [8]]), [1], atol=1e-4)


# --- compared with other implementations


def krum_scores(deltas, liars):
    distances = cdist(deltas, deltas, "sqeuclidean")
    return [sum(sorted(np.delete(row, i))[: max(1, len(deltas) - liars - 2)]) for i, row in enumerate(distances)]


def bulyan(deltas, liars):
    left = list(deltas)
    chosen = []
    while len(chosen) < len(deltas) - 2 * liars:
        chosen.append(left.pop(int(np.argmin(krum_scores(left, liars))) if len(left) > 1 else 0))
    columns = []
    for values in np.transpose(chosen):
        nearest = np.argsort(abs(values - np.median(values)))
        columns.append(values[nearest[: len(chosen) - 2 * liars]].mean())
    return columns


def geometric_median(deltas):
    def to_all(z):
        return np.linalg.norm(deltas - z, axis=1).sum()

    return minimize(to_all, np.median(deltas, axis=0), method="BFGS", options={"gtol": 1e-7}).x


INDEPENDENT = {
    "median": lambda deltas: np.median(deltas, axis=0),
    "trimmed_mean": lambda deltas: np.sort(deltas, axis=0)[3:-3].mean(0),
    "krum": lambda deltas: deltas[np.argmin(krum_scores(deltas, 3))],
    "multi_krum": lambda deltas: deltas[np.argsort(krum_scores(deltas, 3))[: 15 - 3 - 2]].mean(0),
    "bulyan": lambda deltas: bulyan(deltas, 2),
    "geometric_median": geometric_median,
}


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("name", NAMES)
def test_it_is_what_numpy_and_scipy_say(name, seed):
    """Of 15 updates the default tolerates 3 false ones, and Bulyan 2."""
    deltas = updates_of(seed, liars=2 if name == "bulyan" else 3)
    expected = INDEPENDENT[name](deltas.astype(np.float64))
    np.testing.assert_allclose(combine(name, deltas), expected, atol=1e-5 if name == "geometric_median" else 1e-8)


@pytest.mark.parametrize("name", NAMES)
def test_liars_do_not_carry_it_away(name):
    """The honest updates have 0.1, and the mean would be -0.18."""
    deltas = updates_of(1, liars=2)
    assert deltas.mean() < -0.1
    assert abs(combine(name, deltas).mean() - 0.1) < 0.03


# --- independence of order and ranges


@pytest.mark.parametrize("name", NAMES)
def test_neither_order_nor_ranges_change_a_bit(name, monkeypatch):
    deltas = updates_of(5)
    specs = specs_of(7, 20, 13)
    deltas[3] = deltas[4]  # equal scores
    clients = [f"client-{i:02d}" for i in range(len(deltas))]
    whole = combine(name, deltas, specs=specs, statistics=("w2",)).tobytes()
    order = np.random.default_rng(0).permutation(len(deltas))
    monkeypatch.setattr(combining, "NUMBERS_AT_ONCE", 60)  # four numbers of each update at a time
    cuts = [0, 0, 11, 12, 39, 40]
    pieces = [
        combine(name, deltas[order], range(*cut), clients=[clients[i] for i in order], specs=specs, statistics=("w2",))
        for cut in itertools.pairwise(cuts)
        if cut[0] < cut[1]
    ]
    assert b"".join(piece.tobytes() for piece in pieces) == whole


@settings(max_examples=30)
@given(
    deltas=st.lists(st.lists(st.floats(-(2**20), 2**20, width=32), min_size=3, max_size=3), min_size=1, max_size=4),
    bits=st.integers(1, 28),
)
def test_distances_are_exact(deltas, bits):
    rows = np.array(deltas, np.float32)
    whole = [[int(np.rint(float(value) * 2.0**bits)) for value in row] for row in rows]
    products = [[sum(a * b for a, b in zip(one, other, strict=True)) for other in whole] for one in whole]
    assert compute_inner_products(rows, bits).tolist() == products
    found = compute_squared_distances([rows[:, :2], rows[:, 2:]], len(rows), bits)
    for i, one in enumerate(whole):
        for j, other in enumerate(whole):
            exact = sum((a - b) ** 2 for a, b in zip(one, other, strict=True))
            assert found[i, j] == float(Fraction(exact, 4**bits))


def test_statistics_get_the_median_and_do_not_count_as_distance():
    """The third client's weights are the closest, and its moving variance is invalid."""
    deltas = np.array([[0.0, 5], [0.25, 7], [0.125, 9000], [4, 6], [0.75, 8]], np.float32)
    found = combine("krum", deltas, specs=specs_of(1, 1), statistics=("w1",))
    assert found.tolist() == [0.125, 7]


def test_ranges_are_read_as_one():
    ranges = ConcatenatedSource([MemorySource(b"abc"), MemorySource(b""), MemorySource(b"defg")])
    for start in range(7):
        for stop in range(start, 8):
            into = bytearray(stop - start)
            ranges.read_into(start, memoryview(into))
            assert into == b"abcdefg"[start:stop]


# --- settings


@pytest.mark.parametrize("name", NAMES)
def test_its_defaults_bear_any_cohort(name):
    for clients in (4, 5, 7, 10, 33, 300):
        parse_input({"task": "digits", "clients_per_round": clients, "strategy": {"name": name}})
    described = StrategySettings(name=name, server_learning_rate=0.5)
    assert described.weighting == "uniform"
    assert StrategySettings.model_validate_json(described.model_dump_json()) == described
    assert get_strategy(described) == FedAvg(0.5)


@pytest.mark.parametrize(
    ("strategy", "sentence"),
    [
        (
            {"name": "krum", "liars": 0.4},
            (
                "krum needs 9 updates to withstand 3 malicious ones, but a round may have only 8: "
                "expected .* a strategy.liars below 0.4"
            ),
        ),
        (
            {"name": "bulyan", "liars": 0.25},
            "bulyan needs 11 updates to withstand 2 malicious ones, but a round may have only 8: expected",
        ),
        ({"name": "median", "liars": 0.1}, "liars is for krum, multi_krum, bulyan, not for median"),
        ({"name": "fedavg", "trim": 0.1}, "trim is for trimmed_mean, not for fedavg"),
        ({"name": "trimmed_mean", "trim": 0.5}, "strategy.trim is 0.5: input should be less than 0.5"),
        ({"name": "median", "weighting": "examples"}, "weighting is examples: expected uniform with median"),
    ],
)
def test_what_cannot_be_is_refused(strategy, sentence):
    with pytest.raises(InvalidRunInput, match=sentence):
        parse_input({"task": "digits", "strategy": strategy})


@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize(
    ("setting", "sentence"),
    [
        ({"secure_aggregation": True}, "of the mean with secure_aggregation, because"),
        ({"privacy": {"epsilon": 8}}, "of the mean in a run with privacy, because its noise"),
    ],
)
def test_privacy_and_robust_rules_exclude_each_other(name, setting, sentence):
    with pytest.raises(InvalidRunInput, match=f"strategy.name is '?{name}'?: expected fedavg .* {sentence}"):
        parse_input({"task": "digits", "strategy": {"name": name}, **setting})


@pytest.mark.parametrize("name", NAMES)
def test_a_cohort_that_takes_too_long_is_refused(name):
    most = 300 if get_rule(StrategySettings(name=name)).compares_updates else 1000
    with pytest.raises(
        InvalidRunInput, match=f"clients_per_round is {most + 1}: expected at most {most:,} with {name}"
    ):
        parse_input({"task": "digits", "clients_per_round": most + 1, "strategy": {"name": name}})
