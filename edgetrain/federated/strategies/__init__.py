"""Strategies, which compute the next model from a round's sums, and their lookup by a run's settings.

Each strategy has its own file, with its paper and equation at the top. A `Strategy` (`base.py`) gets the `Sums` of the
clients' updates, and may keep a `State` of arrays between rounds, such as momentum. CloseRound calls `get_strategy`.

A robust `Rule` (`rule.py`), such as the median, needs the single updates, and replaces their mean. AggregateTile calls
`get_rule`. A *client side* is the part of a strategy that runs on the clients (`client_sides.py`).

`STRATEGY_DEFAULTS` lists the settings of each built-in strategy and rule, which are the arguments of its class. `RATE`
is the name of the setting `server_learning_rate`. `CUSTOM_STRATEGY` is the name for a strategy in a user's Python file.
"""

from typing import Any, Final

from edgetrain.contracts import CUSTOM_STRATEGY, STRATEGY_DEFAULTS, StrategySettings
from edgetrain.federated.strategies.base import RATE, State, Strategy, Sums, state_names
from edgetrain.federated.strategies.bulyan import Bulyan
from edgetrain.federated.strategies.checked import CheckedRule, CheckedStrategy
from edgetrain.federated.strategies.client_sides import CLIENT_SIDES
from edgetrain.federated.strategies.custom import load_custom_strategy
from edgetrain.federated.strategies.fedadagrad import FedAdagrad
from edgetrain.federated.strategies.fedadam import FedAdam
from edgetrain.federated.strategies.fedavg import FedAvg
from edgetrain.federated.strategies.fedavgm import FedAvgM
from edgetrain.federated.strategies.fedmuon import FedMuon
from edgetrain.federated.strategies.fedprox import FedProx
from edgetrain.federated.strategies.fedyogi import FedYogi
from edgetrain.federated.strategies.geometric_median import GeometricMedian
from edgetrain.federated.strategies.krum import Krum
from edgetrain.federated.strategies.median import Median
from edgetrain.federated.strategies.multi_krum import MultiKrum
from edgetrain.federated.strategies.rule import Rule
from edgetrain.federated.strategies.trimmed_mean import TrimmedMean

__all__ = [
    "FedAdagrad",
    "FedAdam",
    "FedAvg",
    "FedAvgM",
    "FedProx",
    "FedYogi",
    "Rule",
    "State",
    "Strategy",
    "Sums",
    "get_rule",
    "get_strategy",
    "state_names",
]

#: The strategies that run only on the server, by their names in a run's input. `CLIENT_SIDES` has the others.
STRATEGIES: Final[dict[str, type[Any]]] = {
    "fedavg": FedAvg,
    "fedprox": FedProx,
    "fedavgm": FedAvgM,
    "fedadagrad": FedAdagrad,
    "fedadam": FedAdam,
    "fedyogi": FedYogi,
    "fedmuon": FedMuon,
}
#: Rules that replace the mean. FedAvg applies their result.
RULES: Final[dict[str, type[Any]]] = {
    "median": Median,
    "trimmed_mean": TrimmedMean,
    "krum": Krum,
    "multi_krum": MultiKrum,
    "bulyan": Bulyan,
    "geometric_median": GeometricMedian,
}


def get_strategy(settings: StrategySettings, server_learning_rate: float | None = None, code: bytes = b"") -> Strategy:
    """Return the strategy that the run's input names.

    Args:
        settings: the `strategy` of the run's input.
        server_learning_rate: the round's rate, if a schedule changes the one in `settings`.
        code: the source of a user's own strategy.

    Raises:
        StrategyInvalid: `code` does not define a strategy.
    """
    rate = settings.server_learning_rate if server_learning_rate is None else server_learning_rate
    if settings.name == CUSTOM_STRATEGY:
        return load_custom_strategy(code, {**(settings.settings or {}), RATE: rate})
    # A robust rule has already combined the updates (`get_rule`), so only its result is left to apply.
    if settings.is_robust:
        return FedAvg(rate)
    arguments = {field: getattr(settings, field) for field in STRATEGY_DEFAULTS[settings.name]}
    # Strategies with a client side have the interface of a user's own strategy, which `CheckedStrategy` adapts.
    if settings.name in CLIENT_SIDES:
        return CheckedStrategy(CLIENT_SIDES[settings.name](**{**arguments, RATE: rate}), settings.name)
    strategy: Strategy = STRATEGIES[settings.name](**{**arguments, RATE: rate})
    return strategy


def get_rule(settings: StrategySettings, code: bytes = b"", round_number: int = 1) -> Rule:
    """Return the rule that the run's input names: one of `RULES`, or the user's own, whose source is `code`.

    Only a user's rule gets the `round_number`.
    """
    if settings.name == CUSTOM_STRATEGY:
        return CheckedRule(
            load_custom_strategy(code, {**(settings.settings or {}), RATE: settings.server_learning_rate}), round_number
        )
    # A built-in rule takes no learning rate, because `get_strategy` applies that to its result.
    fields = STRATEGY_DEFAULTS[settings.name].keys() - {RATE}
    rule: Rule = RULES[settings.name](**{field: getattr(settings, field) for field in fields})
    return rule
