"""Run a strategy's client side on a training program, and check what it hands over."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

import numpy as np

from edgetrain.contracts import AUXILIARY, ONLY, ClientSettings, TaskSpec, TensorSpec
from edgetrain.errors import StrategyInvalid
from edgetrain.federated.auxiliary_tensors import drop_auxiliary_tensors
from edgetrain.federated.headers import METADATA
from edgetrain.federated.protocol.assignment import Assignment
from edgetrain.federated.strategies.checked import describe_array
from edgetrain.federated.strategies.client import ClientSide, ClientState, Float32, Tensors, Trained, Work
from edgetrain.models.runtime.optimizers import Adam
from edgetrain.models.runtime.steps import Correction, steps_of
from edgetrain.models.runtime.training_program import Outcome

#: Trains on the client's examples from these weights.
RunTraining = Callable[[Tensors, ClientSettings, Adam | None, Correction | None], Outcome]
#: NumPy's kinds of arrays that a state may have: truth values, whole numbers and floats.
NUMBERS: Final = "biuf"


@dataclass(frozen=True)
class ClientSideResult:
    """The update with its auxiliary tensors, the loss of the first training, and the client's next state."""

    delta: dict[str, Float32]
    loss: float | None
    state: ClientState


def run_client_side(
    client_side: ClientSide,
    spec: TaskSpec,
    base: Tensors,
    assignment: Assignment,
    examples: int,
    state: ClientState,
    run: RunTraining,
) -> ClientSideResult:
    """Let the client side train from `base`, the round's global model with its auxiliary tensors.

    Raises:
        StrategyInvalid: it fails, or hands over something that does not fit the model.
    """
    terms = assignment.terms
    base = _read_only(base)
    weights = drop_auxiliary_tensors(base)
    described = terms.settings.strategy
    most = 1 if described is None else described.trainings
    losses = list[float | None]()

    def train(
        start: Tensors | None = None,
        *,
        correction: Tensors | None = None,
        pull: float | None = None,
        moments: Tensors | None = None,
    ) -> Trained:
        if len(losses) >= most:
            raise StrategyInvalid(
                f"train is called {most + 1} times: expected `trainings = {most + 1}` or more in the strategy's class"
            )
        if pull is not None and not 0 <= pull < np.inf:
            raise StrategyInvalid(f"pull is {pull}: expected 0 or more")
        settings = terms.settings if pull is None else terms.settings.model_copy(update={"proximal_mu": float(pull)})
        first = weights if start is None else _fitted("start", start, spec.weights)
        constant = None if correction is None else _fitted("correction", correction, spec.learned, may_lack=True)
        adam = (
            None
            if moments is None
            else _continued(moments, spec, settings, (terms.round - 1) * steps_of(examples, settings))
        )
        anchor = weights if settings.proximal_mu and start is not None else None
        outcome = run(
            first, settings, adam, None if constant is None and anchor is None else Correction(constant, anchor)
        )
        losses.append(outcome.loss)
        roots = {} if adam is None else dict(zip(learned, adam.roots(), strict=True))
        return Trained(first, outcome.weights, outcome.steps, settings, roots)

    learned = tuple(tensor.name for tensor in spec.learned)
    received = {
        group: {name: base[group + AUXILIARY + name] for name in learned}
        if shape == "weights"
        else base[group + AUXILIARY + ONLY]
        for group, shape in terms.settings.auxiliary_groups.items()
    }
    own = {name: values.copy() for name, values in state.items()}
    work = Work(terms.round, assignment.client, examples, terms.settings, weights, learned, received, own, train)
    delta = _fitted(f"{client_side.file}: the result of client", client_side.client(work), spec.weights)
    further = spec.exchanged(terms.settings).weights[len(spec.weights) :]
    sent = _fitted(f"{client_side.file}: what client sends", work.sent, further, may_lack=True)
    delta |= {tensor.name: sent.get(tensor.name, np.zeros(tensor.shape, np.float32)) for tensor in further}
    return ClientSideResult(
        delta, losses[0] if losses else None, _checked_state(client_side.file, work.state, terms.settings)
    )


def own_weights(client_side: ClientSide, spec: TaskSpec, model: Tensors, state: ClientState) -> dict[str, Float32]:
    """Return a client's own model in a personalised run, from a global model and the client's state.

    Raises:
        StrategyInvalid: the strategy has no such model, fails, or returns something that does not fit.
    """
    if client_side.own_model is None:
        raise StrategyInvalid(f"{client_side.file} has no method own_model")
    return _fitted(
        f"{client_side.file}: the result of own_model",
        client_side.own_model(_read_only(drop_auxiliary_tensors(model)), state),
        spec.weights,
    )


def _continued(moments: Tensors, spec: TaskSpec, settings: ClientSettings, earlier: int) -> Adam:
    if settings.optimizer not in ("adam", "adamw"):
        raise StrategyInvalid(f"moments are given, and the optimizer is {settings.optimizer}: expected adam or adamw")
    adam = Adam((tensor.shape for tensor in spec.learned), settings.of_optimizer)
    adam.continue_from(_fitted("moments", moments, spec.learned).values(), earlier)
    return adam


def _fitted(what: str, given: Any, tensors: Sequence[TensorSpec], *, may_lack: bool = False) -> dict[str, Float32]:
    """Return arrays by name as float32, in the order of `tensors`."""
    if not isinstance(given, Mapping):
        raise StrategyInvalid(
            f"{what} is {describe_array(given)}: expected a dict of arrays by the names of the weights"
        )
    names = [tensor.name for tensor in tensors]
    if unknown := given.keys() - names:
        raise StrategyInvalid(f"{what} has {min(map(str, unknown))!r}: expected {_some(names)}")
    fitted = {}
    for tensor in tensors:
        if tensor.name in given:
            values = given[tensor.name]
            if not _is_numbers(values) or np.shape(values) != tensor.shape:
                raise StrategyInvalid(
                    f"{what} has {describe_array(values)} for {tensor.name}: "
                    f"expected numbers of the shape {list(tensor.shape)}"
                )
            fitted[tensor.name] = np.asarray(values, np.float32)
        elif not may_lack:
            raise StrategyInvalid(f"{what} lacks {tensor.name}: expected all weights of the model")
    return fitted


def _checked_state(file: str, state: Any, settings: ClientSettings) -> ClientState:
    if not isinstance(state, Mapping):
        raise StrategyInvalid(f"{file}: work.state is {describe_array(state)}: expected a dict of arrays")
    if state and not settings.has_state:
        raise StrategyInvalid(f"{file}: work.state is not empty, and has_state is False: expected one of them")
    for name, values in state.items():
        if not isinstance(name, str) or name == METADATA or not _is_numbers(values):
            raise StrategyInvalid(
                f"{file}: work.state has {describe_array(values)} for {name!r}: expected names with arrays or numbers"
            )
    return {name: np.array(values, order="C") for name, values in state.items()}


def _is_numbers(values: Any) -> bool:
    try:
        return np.asarray(values).dtype.kind in NUMBERS
    except ValueError:  # rows of different lengths
        return False


def _some(names: Collection[str]) -> str:
    return f"names such as {next(iter(names))!r}" if names else "nothing, because the strategy's class has no `further`"


def _read_only(tensors: Tensors) -> dict[str, Float32]:
    """Return views that cannot be changed: the next client gets the same arrays."""
    views = {name: values.view() for name, values in tensors.items()}
    for view in views.values():
        view.flags.writeable = False
    return views
