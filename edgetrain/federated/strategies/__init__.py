"""Strategies, which compute the next model from a round's sums.

Each file has one strategy, with its paper and equation at the top.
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
    """Return the rule that the run's input names: one of `ROBUST_RULES`, or the user's own in `code`."""
    if settings.name == CUSTOM_STRATEGY:
        return CheckedRule(
            load_custom_strategy(code, {**(settings.settings or {}), RATE: settings.server_learning_rate}), round_number
        )
    fields = STRATEGY_DEFAULTS[settings.name].keys() - {RATE}
    rule: Rule = RULES[settings.name](**{field: getattr(settings, field) for field in fields})
    return rule
