"""Run a strategy's client side on a training program, and check what it returns.

Some strategies, such as SCAFFOLD, change how a client trains. Their method `client` gets a `Work` object with the
global weights, the client's stored state and a function `train`, and returns the client's update. A user may have
written that method, so everything that it passes back is checked here, with messages that name its file.

`updates.py` calls `run_client_side` when a client trains. `own_weights` serves *personalised* runs, in which each
client has its own model. A client's *state* is the arrays that the strategy keeps for it between rounds.

Tensors that travel with the weights but are not part of the model, such as control variates, are called *auxiliary*. A
strategy's class declares their groups in `further`. In a task's spec, `weights` describes all of the model's tensors,
and `learned` only those with gradients. `Tensors` is a mapping from their names to arrays.
"""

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

#: Trains on the client's examples. Its arguments are the first weights, the settings, an Adam to continue with, and a
#: correction of each gradient.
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
    """Run the client side of a strategy for one client and one round.

    Args:
        client_side: the strategy's methods.
        spec: the task's spec.
        base: the round's global model, with its auxiliary tensors.
        assignment: names the client, and has the round's terms.
        examples: the client's number of training examples.
        state: what the strategy stored for this client after its last round. It is not changed.
        run: trains on the client's examples.

    Raises:
        StrategyInvalid: the client side fails, or returns something that does not fit the model.
    """
    terms = assignment.terms
    base = _read_only(base)
    weights = drop_auxiliary_tensors(base)
    strategy = terms.settings.strategy
    max_trainings = 1 if strategy is None else strategy.trainings
    # One loss for each call of `train`, so the length also counts the calls.
    losses = list[float | None]()

    def train(
        start: Tensors | None = None,
        *,
        correction: Tensors | None = None,
        pull: float | None = None,
        moments: Tensors | None = None,
    ) -> Trained:
        # This is `Work.train`, which the strategy calls. `start` replaces the global weights, `correction` is added to
        # each gradient, `pull` replaces FedProx's mu, and `moments` are the roots of Adam's second moments.
        if len(losses) >= max_trainings:
            raise StrategyInvalid(
                f"train is called {max_trainings + 1} times: "
                f"expected `trainings = {max_trainings + 1}` or more in the strategy's class"
            )
        if pull is not None and not 0 <= pull < np.inf:
            raise StrategyInvalid(f"pull is {pull}: expected 0 or more")
        settings = terms.settings if pull is None else terms.settings.model_copy(update={"proximal_mu": float(pull)})
        first = weights if start is None else _fitted("start", start, spec.weights)
        constant = None if correction is None else _fitted("correction", correction, spec.learned, may_lack=True)
        adam = None
        if moments is not None:
            # Adam's bias correction needs a number of steps. It counts as if this client had trained in every round.
            earlier_steps = (terms.round - 1) * steps_of(examples, settings)
            adam = _continued(moments, spec, settings, earlier_steps)
        # The proximal term pulls towards the global weights, also if training starts from others.
        anchor = weights if settings.proximal_mu and start is not None else None
        has_correction = constant is not None or anchor is not None
        outcome = run(first, settings, adam, Correction(constant, anchor) if has_correction else None)
        losses.append(outcome.loss)
        # A strategy that has passed `moments` gets their new values back.
        roots = {} if adam is None else dict(zip(learned, adam.roots(), strict=True))
        return Trained(first, outcome.weights, outcome.steps, settings, roots)

    learned = tuple(tensor.name for tensor in spec.learned)
    # An auxiliary tensor is named `GROUP//NAME`. A group has either one tensor for each learned weight, which the
    # strategy gets as a dict, or a single tensor, which it gets as an array.
    received = {
        group: {name: base[group + AUXILIARY + name] for name in learned}
        if shape == "weights"
        else base[group + AUXILIARY + ONLY]
        for group, shape in terms.settings.auxiliary_groups.items()
    }
    # The strategy changes `work.state` in place, and puts the auxiliary tensors of its update into `work.sent`.
    state_copy = {name: values.copy() for name, values in state.items()}
    work = Work(terms.round, assignment.client, examples, terms.settings, weights, learned, received, state_copy, train)
    delta = _fitted(f"{client_side.file}: the result of client", client_side.client(work), spec.weights)
    # `exchanged` lists the auxiliary tensors after the model's own. Those that the strategy does not send are zeros.
    auxiliary_specs = spec.exchanged(terms.settings).weights[len(spec.weights) :]
    sent = _fitted(f"{client_side.file}: what client sends", work.sent, auxiliary_specs, may_lack=True)
    delta |= {tensor.name: sent.get(tensor.name, np.zeros(tensor.shape, np.float32)) for tensor in auxiliary_specs}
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
    """Return an Adam that continues from the roots of its second moments, as if it had taken `earlier` steps."""
    if settings.optimizer not in ("adam", "adamw"):
        raise StrategyInvalid(f"moments are given, and the optimizer is {settings.optimizer}: expected adam or adamw")
    adam = Adam((tensor.shape for tensor in spec.learned), settings.of_optimizer)
    adam.continue_from(_fitted("moments", moments, spec.learned).values(), earlier)
    return adam


def _fitted(what: str, given: Any, tensors: Sequence[TensorSpec], *, may_lack: bool = False) -> dict[str, Float32]:
    """Check that `given` has arrays for these `tensors`, and return them as float32 in that order.

    `what` names the value in the message of `StrategyInvalid`. With `may_lack`, tensors may be missing.
    """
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
    """Return a copy of the state that a client side has left, or raise `StrategyInvalid` if it cannot be stored."""
    if not isinstance(state, Mapping):
        raise StrategyInvalid(f"{file}: work.state is {describe_array(state)}: expected a dict of arrays")
    if state and not settings.has_state:
        raise StrategyInvalid(f"{file}: work.state is not empty, and has_state is False: expected one of them")
    for name, values in state.items():
        # The format safetensors reserves the name `METADATA`.
        if not isinstance(name, str) or name == METADATA or not _is_numbers(values):
            raise StrategyInvalid(
                f"{file}: work.state has {describe_array(values)} for {name!r}: expected names with arrays or numbers"
            )
    return {name: np.array(values, order="C") for name, values in state.items()}


def _is_numbers(values: Any) -> bool:
    """Return whether a value converts to an array of numbers or truth values."""
    try:
        return np.asarray(values).dtype.kind in NUMBERS
    except ValueError:  # rows of different lengths
        return False


def _some(names: Collection[str]) -> str:
    """Return the end of a message about an unknown tensor: an example of the expected names, or that there are none."""
    return f"names such as {next(iter(names))!r}" if names else "nothing, because the strategy's class has no `further`"


def _read_only(tensors: Tensors) -> dict[str, Float32]:
    """Return views that a strategy cannot change, because the next client in this process gets the same arrays."""
    views = {name: values.view() for name, values in tensors.items()}
    for view in views.values():
        view.flags.writeable = False
    return views
