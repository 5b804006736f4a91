"""Describe a strategy's client side for a run's clients, and create it from that description.

The *client side* is the part of a strategy that runs at the client (`client.py`). When a run starts, the `describe_`
functions check it, and return a `ClientHalf`, which travels in the clients' settings. Each client then calls
`create_client_side` with these settings. A `ClientHalf` is only data, and a `ClientSide` has the methods to call.

A strategy's class has a client side if it has a method `client` (docs/strategies.md). `CheckedStrategy` wraps such a
class, built in or a user's own, and its `file` names the class in messages. Two settings of a run are implemented as
client sides, too: `local_layers`, which keeps some layers on the clients, and `shared_moments`, which shares the second
moments of the clients' Adam.

*Auxiliary tensors* travel with the weights but are not part of the model, such as SCAFFOLD's control variates. A class
declares groups of them in `further`. A client's *state* is the arrays that it keeps between rounds. In a *personalised*
run, the method `own_model` makes each client's personal model from that state.
"""

import re
from fnmatch import fnmatchcase
from math import prod
from typing import Any, Final

from pydantic import ValidationError

from edgetrain import limits
from edgetrain.contracts import ADAM, CUSTOM_STRATEGY, ClientHalf, ClientSettings, TaskSpec
from edgetrain.errors import InvalidRunInput, StrategyInvalid
from edgetrain.federated.strategies.checked import CheckedStrategy
from edgetrain.federated.strategies.client import ClientSide
from edgetrain.federated.strategies.custom import load_custom_strategy, read_strategy_settings
from edgetrain.federated.strategies.ditto import Ditto
from edgetrain.federated.strategies.fednova import FedNova
from edgetrain.federated.strategies.local_layers import LocalLayers
from edgetrain.federated.strategies.scaffold import Scaffold
from edgetrain.federated.strategies.shared_moments import SharedMoments

#: Built-in strategies that have a client side as well as a server side.
CLIENT_SIDES: Final[dict[str, type[Any]]] = {"scaffold": Scaffold, "fednova": FedNova, "ditto": Ditto}
#: Attributes of a strategy's class that are fields of `ClientHalf`. `further` maps each group of auxiliary tensors to a
#: shape, or to "weights" for one tensor like each learned weight. `trainings` is how often a client trains in a round,
#: and `has_state` whether clients keep a state.
DECLARED_ATTRIBUTES: Final = ("further", "trainings", "has_state")
#: Groups of auxiliary tensors that Edgetrain uses itself.
RESERVED_GROUPS: Final = (ADAM, "int8")
#: The largest number of layers that an error message lists.
MAX_LISTED_LAYERS: Final = 40


def describe_client_side(name: str, strategy: CheckedStrategy, code: str | None) -> ClientHalf | None:
    """Return the description of a strategy's client side, or None if it has none.

    `code` is the SHA-256 of a user's strategy file.

    Raises:
        StrategyInvalid: its class declares something invalid, or something that only a client side can use.
    """
    declared = {key: getattr(strategy.strategy, key) for key in DECLARED_ATTRIBUTES if hasattr(strategy.strategy, key)}
    if not strategy.has("client"):
        # These two methods would never be called without a client side, so the author has probably forgotten `client`.
        if unused := next((key for key in ("apply_further", "own_model") if strategy.has(key)), None):
            raise StrategyInvalid(f"{strategy.file} has {unused}: expected a method client, too")
        return None
    try:
        client_side = ClientHalf(
            name=name,
            code=code,
            settings=read_strategy_settings(strategy),
            is_personal=strategy.has("own_model"),
            **declared,
        )
    except ValidationError as error:
        # Name the first invalid attribute. For `further`, a fixed description replaces pydantic's message.
        key = str(error.errors()[0]["loc"][0])
        expected = (
            'short lower-case names, each with "weights" or a shape' if key == "further" else error.errors()[0]["msg"]
        )
        raise StrategyInvalid(f"{strategy.file}: {key} is {declared.get(key)!r}: expected {expected}") from error
    for group, shape in client_side.further.items():
        if group in RESERVED_GROUPS:
            raise StrategyInvalid(
                f"{strategy.file}: further has {group!r}, which Edgetrain uses itself: expected another name"
            )
        if shape != "weights" and (size := prod(shape)) > limits.AUXILIARY_NUMBERS:
            raise StrategyInvalid(
                f"{strategy.file}: further {group!r} has {size:,} numbers: "
                f"expected at most {limits.AUXILIARY_NUMBERS:,}"
            )
    if client_side.is_personal and not client_side.has_state:
        raise StrategyInvalid(
            f"{strategy.file} has own_model, and has_state is False: expected state, from which the model is made"
        )
    return client_side


def describe_local_layers(layers: tuple[str, ...], spec: TaskSpec) -> ClientHalf:
    """Describe a client side that keeps these layers on the clients.

    A layer is any part of a weight's path, and may have wildcards.

    Raises:
        InvalidRunInput: a layer does not exist, or nothing is left to share.
    """
    local = set[str]()
    for layer in layers:
        # Weights' paths have slashes or dots between their parts. A layer is the whole path, its start, or a middle
        # part.
        patterns = (layer, f"{layer}[/.]*", f"*[/.]{layer}[/.]*")
        matched = {
            tensor.name for tensor in spec.weights if any(fnmatchcase(tensor.name, pattern) for pattern in patterns)
        }
        if not matched:
            # The known layers are the weights' paths without their last part.
            known = list(dict.fromkeys(re.sub(r"[/.][^/.]*$", "", tensor.name) for tensor in spec.weights))
            if len(known) > MAX_LISTED_LAYERS:
                known = [*known[: MAX_LISTED_LAYERS // 2], "...", *known[-MAX_LISTED_LAYERS // 2 :]]
            listed = ", ".join(known)
            raise InvalidRunInput(
                f"local_layers has {layer!r}: expected layers of task {spec.task!r} that have weights: {listed}"
            )
        local |= matched
    # `learned` are the weights with gradients. Sharing only the others, such as moving statistics, would train nothing.
    if local.issuperset(tensor.name for tensor in spec.learned):
        raise InvalidRunInput("local_layers has all layers: expected at least one that clients share")
    names = tuple(tensor.name for tensor in spec.weights if tensor.name in local)
    return ClientHalf(name="local_layers", local=names, is_personal=True)


def create_client_side(settings: ClientSettings, code: bytes = b"") -> ClientSide | None:
    """Return the client side of a run with these settings, or None. `code` is the source of a user's own strategy.

    Raises:
        StrategyInvalid: `code` does not define one.
    """
    client_side = settings.strategy
    # Shared moments have no `ClientHalf`: the setting is their whole description.
    if client_side is None:
        return CheckedStrategy(SharedMoments(), "shared_moments").client_side() if settings.shared_moments else None
    if client_side.name == CUSTOM_STRATEGY:
        return load_custom_strategy(code, client_side.settings).client_side()
    if client_side.name == "local_layers":
        strategy = LocalLayers(client_side.local)
    else:
        strategy = CLIENT_SIDES[client_side.name](**client_side.settings)
    return CheckedStrategy(strategy, client_side.name).client_side()
