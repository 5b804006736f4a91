"""Users' own strategies: valid ones run, and errors of the others name the line or the reason."""

import numpy as np
import pytest

from edgetrain.contracts import StrategySettings
from edgetrain.errors import InvalidRunInput, StrategyInvalid
from edgetrain.federated.strategies import FedAvgM, Sums, get_strategy, state_names
from edgetrain.federated.strategies.custom import MAX_BYTES, load_custom_strategy, read_strategy_settings
from edgetrain.federated.strategies.trial import try_strategy
from edgetrain.server.validation.inputs import parse_input
from tests.helpers.own_strategies import BODY, MOMENTUM, RETURNS, STATELESS, WITHOUT_RATE


def test_it_gives_the_same_result_as_the_built_in_one():
    own = load_custom_strategy(MOMENTUM.encode(), {"fading": 0.5, "server_learning_rate": 0.25})
    rng = np.random.default_rng(1)
    built_in = FedAvgM(server_learning_rate=0.25, momentum=0.5)
    params = rng.standard_normal(9).astype(np.float32)
    states = own.init(params), built_in.init(params)
    for _ in range(3):
        sums = Sums(rng.integers(-999, 999, 9), 7, 5)
        mine, first = own.apply(params, states[0], sums)
        wanted, second = built_in.apply(params, states[1], sums)
        np.testing.assert_array_equal(mine, wanted)
        params = mine
        states = (first, second)
    try_strategy(own)
    assert read_strategy_settings(own) == {"server_learning_rate": 0.25, "fading": 0.5}


def test_a_runs_input_names_it_by_its_content():
    settings = StrategySettings(name="own", code="a" * 64, settings={"fading": 0.5})
    strategy = get_strategy(settings, 0.125, MOMENTUM.encode())
    assert read_strategy_settings(strategy) == {"server_learning_rate": 0.125, "fading": 0.5}
    assert state_names(strategy) == ("m",)


def test_a_strategy_without_a_learning_rate_gets_none():
    assert read_strategy_settings(load_custom_strategy(WITHOUT_RATE.encode(), {"server_learning_rate": 0.5})) == {
        "fading": 0.9
    }


@pytest.mark.parametrize(
    ("code", "why"),
    [
        ("", "defines 0 strategies"),
        (MOMENTUM + MOMENTUM.partition("np\n")[2].replace("Momentum", "Another"), "defines 2 strategies"),
        (MOMENTUM.replace("def apply", "def step"), "defines 0 strategies: expected one class with a method apply"),
        ("def broken(:", "mine.py, line 1: SyntaxError: invalid syntax"),
        ("\n1 / 0", "mine.py, line 2: ZeroDivisionError: division by zero"),
        ("import scipy.stats", "imports scipy: expected only numpy and"),
        ("from . import beside", "imports a module next to it: expected only numpy and"),
        ("#" * (MAX_BYTES + 1), "has 100,001 bytes: expected at most 100,000"),
        (MOMENTUM + "\n    other: float = 'x'\n", "other is 'x': expected a number"),
        (STATELESS + RETURNS + "params", "apply returns ndarray: expected (params, state)"),
        (
            STATELESS + RETURNS + "params + sums.mean(), {}",
            r"apply returns float64 [12] as the next parameters: expected float32 [12]",
        ),
        (STATELESS + RETURNS + "params[:1], {}", "apply returns float32 [1] as the next parameters"),
        (STATELESS + RETURNS + "params, {'m': params}", "returns the state ['m']: expected []"),
        (BODY + RETURNS + "params, {'m': 0}", "'m' of the state is int64 []: expected the parameters' shape [12]"),
        (STATELESS + RETURNS + "params, None", "the state is NoneType: expected a dict of arrays"),
        (STATELESS + RETURNS + "params[99], {}", "mine.py, line 15: IndexError"),
        (STATELESS + RETURNS + "params / np.abs(params).max(), {}", "returns different numbers for a part of a model"),
    ],
)
def test_what_is_no_strategy_is_refused_with_the_reason(code, why):
    def taken():
        strategy = load_custom_strategy(code.encode(), {}, "mine.py")
        try_strategy(strategy)
        return read_strategy_settings(strategy)

    with pytest.raises(StrategyInvalid) as refused:
        taken()
    assert why in str(refused.value)
    assert str(refused.value).startswith("mine.py")


def test_a_setting_that_it_does_not_have_is_refused():
    with pytest.raises(StrategyInvalid, match=r"no setting 'fadin': expected one of server_learning_rate, fading"):
        load_custom_strategy(MOMENTUM.encode(), {"fadin": 0.5})


@pytest.mark.parametrize("given", [{"name": "own"}, {"name": "fedavg", "code": "a" * 64}, {"settings": {"a": 1}}])
def test_code_belongs_to_own_strategies_only(given):
    with pytest.raises(InvalidRunInput, match=r"needs its code|are for own, not for fedavg"):
        parse_input({"task": "digits", "strategy": given})
