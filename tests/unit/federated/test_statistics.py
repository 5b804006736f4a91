"""Moving means and variances in a round: they may be as large as the data, and are averaged by examples."""

from fractions import Fraction

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from edgetrain import limits
from edgetrain.errors import UpdateOutOfBounds
from edgetrain.federated.headers import MemorySource
from edgetrain.federated.next_model import make_next_model
from edgetrain.federated.strategies import FedAdam, FedAvg, state_names
from edgetrain.federated.sums import number_format
from edgetrain.federated.sums.aggregation import UpdateRules, check_update, sum_updates
from tests.helpers.fakes.updates import Pieces, encode, flat, specs_of, update

FORMAT = number_format.choose_number_format(2, limits.DEFAULT_MAX_ABS_DELTA, limits.DEFAULT_MAX_EXAMPLES)
SPECS = specs_of(2, 3, 2)
STATISTICS = ("w1",)
BASE = [1, 2, 100, 200, 300, 3, 4]
#: The updates of clients with 100 and 300 examples.
FIRST = [1, -1, 4000, 0, -8, 1, 1]
SECOND = [3, 1, 0, 800, 8, 1, 5]


def played(strategy):
    """Return the next model of one round, and the strategy's state."""
    partial = Pieces()
    model = Pieces()
    summed = sum_updates(
        [update("a", 100, FIRST, SPECS), update("b", 300, SECOND, SPECS)],
        UpdateRules(SPECS, FORMAT, statistics=STATISTICS),
        "examples",
        partial,
    )
    assert (summed.accepted, summed.refused) == (("a", "b"), ())
    state = {name: Pieces() for name in state_names(strategy)}
    make_next_model(
        [MemorySource(bytes(partial.body))],
        MemorySource(encode(BASE, SPECS)),
        SPECS,
        summed.weight,
        FORMAT,
        strategy,
        model.write,
        write_state={name: array.write for name, array in state.items()},
        statistics=STATISTICS,
    )
    return flat(bytes(model.body))


@pytest.mark.parametrize("strategy", [FedAvg(0.5), FedAdam(0.1, 0.9, 0.99, 0.001)])
def test_statistics_get_the_mean_and_weights_the_strategys_result(strategy):
    mean = 0.25 * np.array(FIRST) + 0.75 * np.array(SECOND)
    found = played(strategy)
    np.testing.assert_allclose(found[2:5], (BASE + mean)[2:5], rtol=1e-7)
    plain = np.array(BASE, np.float32)
    wanted, _ = strategy.apply(plain, strategy.init(plain), sums_of(mean))
    np.testing.assert_allclose(found[[0, 1, 5, 6]], wanted[[0, 1, 5, 6]], rtol=1e-6)


#: As large as variances of incomes, as small as those of fractions, and values between two steps of the sums.
CHANGES = st.one_of(
    st.floats(-(2.0**43), 2.0**43, width=32),
    st.floats(-20, 20, width=32),
    st.sampled_from([0.0, 8.0, -8.0, 2.0**-28, 24 + 2.0**-19]),
)


@settings(max_examples=50, deadline=None)
@given(st.lists(st.tuples(st.integers(1, 500), CHANGES), min_size=1, max_size=5), st.integers(1, 3))
def test_their_sum_is_that_of_whole_numbers_of_any_length(clients, tiles):
    """S = sum_k rint(n_k d_k 2^f), as Python computes it, for any distribution of the clients over tiles."""
    (spec,) = specs = specs_of(1)
    updates = [update(f"c{number}", n, [change], specs) for number, (n, change) in enumerate(clients)]
    partials = [Pieces() for _ in range(tiles)]
    for number, partial in enumerate(partials):
        sum_updates(updates[number::tiles], UpdateRules(specs, FORMAT, statistics=[spec.name]), "examples", partial)
    model = Pieces()
    weight = sum(n for n, _ in clients)
    sources = [MemorySource(bytes(partial.body)) for partial in partials]
    base = MemorySource(encode([3], specs))
    make_next_model(sources, base, specs, weight, FORMAT, FedAvg(0.5), model.write, statistics=[spec.name])
    steps = 2**FORMAT.fraction_bits
    total = sum(round(Fraction(n) * Fraction(change) * steps) for n, change in clients)
    assert flat(bytes(model.body))[0] == np.float32(3 + float(total) / (weight * steps))


def test_sums_of_earlier_versions_have_no_wholes():
    specs = specs_of(1)
    total = np.array([100 * 4000 * 2**FORMAT.fraction_bits], "<i8")
    model = Pieces()
    base = MemorySource(encode([3], specs))
    source = MemorySource(total.tobytes())
    make_next_model([source], base, specs, 100, FORMAT, FedAvg(1.0), model.write, statistics=[specs[0].name])
    assert flat(bytes(model.body)).tolist() == [4003]


def sums_of(mean):
    from edgetrain.federated.strategies import Sums

    return Sums(np.rint(mean * 2.0**20).astype(np.int64), 1, 20)


@pytest.mark.parametrize(
    ("examples", "place", "value", "sentence"),
    [
        (100, 0, 9, r"w0 has the value 9.0: expected \|delta\| <= 8"),
        (2**20, 2, 8e9, None),
        (2**20, 2, 9e9, r"w1 has the value 9e\+09: expected \|delta\| <= 858993"),
        (100, 2, 9e13, None),
        (100, 2, 1e14, r"w1 has the value 1e\+14: expected \|delta\| <= 900719"),
    ],
)
def test_a_statistic_may_change_within_the_range_of_the_sums(examples, place, value, sentence):
    values = np.zeros(len(BASE))
    values[place] = value
    sent = update("a", examples, values, SPECS)
    if sentence is None:
        check_update(sent, UpdateRules(SPECS, FORMAT, statistics=STATISTICS))
        return
    with pytest.raises(UpdateOutOfBounds, match=sentence):
        check_update(sent, UpdateRules(SPECS, FORMAT, statistics=STATISTICS))
