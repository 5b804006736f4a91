"""Create a client's update for one round: the trained weights minus the round's global model.

Lambda functions, devices and sites all call `make_update`, so the same examples give the same file. It trains in one of
four ways:

- A *learner*, such as boosted trees, takes no steps. Its update is a vector of sums over the examples.
- A run with `scaling` trains on standardised inputs (`scaled_training.py`).
- A strategy with a *client side*, such as SCAFFOLD, controls the training itself, and may keep state.
- Otherwise, the program trains once from the global model.

The difference is then clipped if the run is private, checked against the round's bounds, and encoded.

`spec` is the task's `task.json`. The `assignment` has the client's name and the round's `terms`, and `delta` is the
difference by tensor name. A *trainer* is a task's own training code, which takes the place of a compiled program.
`terms.privacy` is differential privacy for whole clients, whereas `example_privacy` is DP-SGD. *Auxiliary tensors*
travel with the weights, as SCAFFOLD's control variates do, and `spec.exchanged` returns a spec that lists them too.
*Statistics* are the moving means and variances of normalisation layers. A *draw* is a use of the random generator.
"""

import glob
import secrets
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.pieces import Body
from edgetrain.contracts import AUXILIARY, ClientSettings, RoundTerms, TaskSpec
from edgetrain.contracts.learners import SUMS
from edgetrain.errors import DataInvalid, TrainingFailed, UpdateLate, UpdateNotFinite
from edgetrain.federated.bounds import (
    check_norm,
    check_values,
    compute_norm,
    compute_value_bound,
    is_within_bound,
    list_local_statistics,
)
from edgetrain.federated.learners.base import Step
from edgetrain.federated.privacy.private_sums import privatize_update
from edgetrain.federated.protocol.assignment import Assignment
from edgetrain.federated.protocol.formats import get_update_format
from edgetrain.federated.strategies.client import ClientState
from edgetrain.federated.strategies.client_sides import create_client_side
from edgetrain.federated.sums.integers import check_sums
from edgetrain.models.runtime.client_side import run_client_side
from edgetrain.models.runtime.learners import sum_examples
from edgetrain.models.runtime.optimizers import Adam
from edgetrain.models.runtime.own_data import Inputs, as_array
from edgetrain.models.runtime.programs import Program
from edgetrain.models.runtime.scaled_training import compute_scaled_change
from edgetrain.models.runtime.steps import Correction, Rows
from edgetrain.models.runtime.training_program import Outcome, TrainingProgram

#: A model's weights, or their changes, by name.
Tensors = Mapping[str, npt.NDArray[np.float32]]
MAX_FLOAT: Final = float(np.finfo(np.float32).max)
#: The generator that a training gets if it draws nothing. It saves seeding a new one, which takes a small client as
#: long as learning from 30 examples.
_UNUSED_DRAWS: Final = np.random.default_rng(0)


@dataclass(frozen=True)
class TrainedUpdate:
    """The update's file, and the loss on the client's own examples, which a private run does not receive.

    `state` is what the strategy keeps at the client between rounds. The client continues with it if the update counts.
    `file` may still share its memory with the trained arrays, whereas `body` never does.
    """

    file: Body
    num_examples: int
    loss: float | None
    state: ClientState = field(default_factory=dict)
    #: A trainer's own figures, from its first training. No run with noise receives them.
    train_metrics: dict[str, float] | None = None

    @cached_property
    def body(self) -> bytes:
        """Return the file as bytes, which may take its size in memory once more."""
        return bytes(self.file)


@dataclass(frozen=True)
class OwnChoices:
    """What a device or site decides for itself, in place of the round's defaults.

    Attributes:
        examples: the number of examples by which its update is weighted.
        draws: the random generator to train with, in place of the one from the round's seed.
        changed: returns the settings to train with, given those of the round.
        accepted: converts a trainer's own count of its examples into the update's weight.
    """

    examples: int
    draws: np.random.Generator | None = None
    changed: Callable[[ClientSettings], ClientSettings] = lambda settings: settings
    accepted: Callable[[int], int] = lambda examples: examples


def make_update(
    program: Program,
    base: Tensors,
    x: Inputs,
    y: Mapping[str, npt.NDArray[Any]],
    assignment: Assignment,
    *,
    deadline: float,
    state: ClientState | None = None,
    code: bytes = b"",
    clock: Callable[[], float] = time.time,
    choices: OwnChoices | None = None,
    note: Callable[[str], None] = lambda _: None,
    data_id: str = "",
) -> TrainedUpdate:
    """Train on a client's examples, and return its update.

    Args:
        program: the task's training program or trainer.
        base: the round's global model.
        x: the examples' inputs.
        y: their targets by name, with any sample weights.
        assignment: the client's name, and the round's terms, such as its settings and its privacy.
        deadline: when to give up, in seconds of `clock`.
        state: what the client has kept for the run's strategy.
        code: the source of a user's own strategy.
        clock: returns the time.
        choices: what a device or site decides for itself.
        note: receives warnings that only the owner of the examples may read.
        data_id: the examples' checksum, by which a learner may keep results for the next round.

    Raises:
        DataInvalid: the examples do not match the program.
        StrategyInvalid: the strategy's client side fails.
        TrainingFailed: the loss is not finite.
        UpdateLate: the deadline passed first.
        UpdateRefused: the aggregator would refuse the update, so it need not be sent.
    """
    # `as_trained` drops the learner if this run trains its layer with DP-SGD instead.
    if program.spec.as_trained(assignment.terms.settings).learner is not None:
        return _make_sums_update(program, base, x, y, assignment, data_id, lambda: clock() > deadline)
    client = assignment.client
    terms = assignment.terms
    own_choices = choices or OwnChoices(len(x))
    rng = own_choices.draws
    examples = own_choices.examples
    # One entry for each training. A strategy's client side may train several times, and the first is reported.
    train_metrics: list[dict[str, float] | None] = []

    def refuse_if_late(outcome: Outcome) -> None:
        if outcome.stopped or clock() > deadline:
            raise UpdateLate(f"the round's deadline passed after {outcome.steps} training steps", client=client)

    def run(start: Tensors, settings: ClientSettings, adam: Adam | None, correction: Correction | None) -> Outcome:
        """Train once from `start`. A strategy's client side gets this function, and may call it several times.

        `adam` is an optimiser with its state, and `correction` is a term that the strategy adds to each gradient.
        """
        nonlocal examples, rng
        settings = own_choices.changed(settings)
        if rng is None and _needs_draws(program.spec, settings):
            rng = assignment.draws()
        try:
            outcome = program.train(
                start,
                x,
                y,
                settings,
                rng or _UNUSED_DRAWS,
                deadline=deadline,
                optimizer=adam,
                correction=correction,
                clock=clock,
                round_number=terms.round,
            )
        except TrainingFailed as error:
            if terms.privacy is None:
                raise
            # A private run's quorum ignores this refusal, so that one client's data cannot end the run and thereby
            # show that it took part (`RunInput.quorum_of`).
            raise UpdateNotFinite(str(error), client=client) from error
        refuse_if_late(outcome)
        if outcome.examples is not None:
            examples = own_choices.accepted(outcome.examples)
        is_private = terms.privacy is not None or terms.settings.example_privacy is not None
        train_metrics.append(None if is_private else outcome.train_metrics)
        # Noise also goes into weights that a trainer never changes, so their owner is advised to declare them frozen.
        is_noised = terms.privacy is not None and program.spec.trainer is not None
        for sentence in (*outcome.notes, *(_describe_unchanged_weights(start, outcome.weights) if is_noised else ())):
            note(sentence)
        return outcome

    _check_auxiliary(program.spec, terms, base)
    if terms.settings.scaling is not None:
        settings = own_choices.changed(terms.settings)
        # The `weights` of this outcome are already the difference to the global model.
        change = compute_scaled_change(program, base, x, y, settings, terms.round, deadline=deadline, clock=clock)
        refuse_if_late(change)
        for sentence in change.notes:
            note(sentence)
        return _encode_update(program.spec, assignment, change.weights, examples, None)
    client_side = create_client_side(terms.settings, code)
    if client_side is not None:
        result = run_client_side(client_side, program.spec, base, assignment, own_choices.examples, state or {}, run)
        update = _encode_update(program.spec, assignment, result.delta, examples, result.loss)
        # A user's strategy may reuse the arrays that it returns for the next client, so its file is copied.
        return replace(
            update,
            file=update.body if code else update.file,
            state=result.state,
            train_metrics=next(iter(train_metrics), None),
        )
    outcome = run(base, terms.settings, None, None)
    # Subtract in place, to save one copy of the model.
    delta = {name: np.subtract(outcome.weights[name], value, out=outcome.weights[name]) for name, value in base.items()}
    update = _encode_update(program.spec, assignment, delta, examples, outcome.loss)
    return update if train_metrics[0] is None else replace(update, train_metrics=train_metrics[0])


def _needs_draws(spec: TaskSpec, settings: ClientSettings) -> bool:
    """Return whether a training may draw random numbers: for batches, Dropout, views of images, or in a trainer."""
    return not settings.full_batch or bool(spec.noise or settings.views or settings.mirror) or spec.trainer is not None


def _make_sums_update(
    program: Program,
    base: Tensors,
    x: Inputs,
    y: Mapping[str, npt.NDArray[Any]],
    assignment: Assignment,
    data_id: str,
    is_late: Callable[[], bool],
) -> TrainedUpdate:
    """Return the update of a task with a learner: integer sums over the examples, in place of changed weights."""
    terms = assignment.terms
    spec = program.spec
    if terms.learner is None or not isinstance(program, TrainingProgram):
        raise DataInvalid("task.json has a learner: expected a round that names it, and no trainer")
    if terms.privacy is not None or terms.settings.example_privacy is not None:
        raise DataInvalid("the round has differential privacy, which does not cover a learner's sums")
    # The result is None if `is_late` has stopped the work.
    summed = sum_examples(
        program, base, as_array(x), y, Step(terms.round, terms.seed), data_id=data_id, is_late=is_late
    )
    if summed is None:
        raise UpdateLate("the round's deadline passed while the examples were summed", client=assignment.client)
    # Raises if a sum is larger than this many examples can give.
    check_sums(summed.sums, len(x), terms.learner.max_term, client=assignment.client)
    file = get_update_format(terms).encode({SUMS: summed.sums}, spec.exchanged(terms.settings), assignment, len(x))
    return TrainedUpdate(file, len(x), summed.loss)


def _describe_unchanged_weights(start: Tensors, trained: Tensors) -> tuple[str, ...]:
    """Return a note about the weights that a trainer has not changed; nothing if it has changed all or none."""
    names = [name for name, values in trained.items() if np.array_equal(values, start[name])]
    if len(names) in (0, len(trained)):
        return ()
    shown = names[0] + (f" and {len(names) - 1:,} other weights" if names[1:] else "")
    more = ", ..." if len(names) > 1 else ""
    return (
        f"train has not changed {shown}, but a private run adds noise to all weights that travel. "
        "If they are frozen, name them in "
        f'the trainer\'s file: frozen = ["{glob.escape(names[0])}"{more}]',
    )


def sample_for(terms: RoundTerms, examples: int) -> Rows | None:
    """Return the sorted positions of a random sample, if a client has more `examples` than the round accepts.

    None means that it trains on all. Each round draws another sample.
    """
    if examples <= terms.max_examples:
        return None
    return np.sort(np.random.default_rng([terms.seed, terms.round]).choice(examples, terms.max_examples, replace=False))


def empty_update(spec: TaskSpec, assignment: Assignment, state: ClientState | None = None) -> TrainedUpdate:
    """Return the update of a client without examples: zeros, with the round's noise and masks.

    Its `state` stays as it is.
    """
    zeros = {
        tensor.name: np.zeros(tensor.shape, np.float32) for tensor in spec.exchanged(assignment.terms.settings).weights
    }
    return replace(_encode_update(spec, assignment, zeros, 0, None), state=state or {})


def _encode_update(
    spec: TaskSpec, assignment: Assignment, delta: dict[str, npt.NDArray[np.float32]], examples: int, loss: float | None
) -> TrainedUpdate:
    """Turn the difference to the global model into the update's file, which may share the memory of `delta`.

    In a private run, the difference is first clipped and gets its noise. The round's format adds any masks.
    """
    client = assignment.client
    terms = assignment.terms
    # A client that has to hide its number of examples reports 1.
    reported_examples = assignment.get_reported_examples(examples)
    # Moving means and variances that stay with the client keep their place in the update, as zeros.
    local_statistics = list_local_statistics(spec, terms.norm_statistics)
    for name in local_statistics:
        delta[name] = np.zeros_like(delta[name])
    if terms.privacy is not None:
        for name, part in delta.items():  # an infinite update cannot be clipped, and would look finite after the noise
            check_values(name, part, MAX_FLOAT, client=client, advice=spec.rate_advice)
        seed = secrets.token_bytes(32)  # of noise that nobody else may know
        delta = privatize_update(delta, spec.weights, local_statistics, terms.privacy, terms.number_format, seed)
        loss = None
    _check_bounds(spec, terms, client, delta, reported_examples)
    file = get_update_format(terms).encode(delta, spec.exchanged(terms.settings), assignment, reported_examples)
    return TrainedUpdate(file, examples, loss)


def _check_auxiliary(spec: TaskSpec, terms: RoundTerms, base: Tensors) -> None:
    """Check that the global model has exactly the auxiliary tensors that the round's strategy exchanges.

    Raises:
        DataInvalid: it has others, or the round is private: its noise would not cover these tensors.
    """
    # `AUXILIARY` is a separator that occurs only in the names of such tensors.
    shapes = {name: values.shape for name, values in base.items() if AUXILIARY in name}
    # `exchanged` lists the auxiliary tensors after the model's own weights.
    expected_shapes = {
        tensor.name: tensor.shape for tensor in spec.exchanged(terms.settings).weights[len(spec.weights) :]
    }
    if shapes != expected_shapes:
        raise DataInvalid(
            f"the global model has {len(shapes)} auxiliary tensors: "
            f"expected {len(expected_shapes)}, in the shapes of the round's terms"
        )
    if expected_shapes and terms.privacy is not None:
        raise DataInvalid("the round has auxiliary tensors, which its privacy does not cover")


def _check_bounds(spec: TaskSpec, terms: RoundTerms, client: str, delta: Tensors, examples: int) -> None:
    """Raise `UpdateRefused` if a value or the norm is too large. The aggregator would refuse the update for that."""
    statistics = spec.exchanged(terms.settings).statistics
    advice = spec.rate_advice
    bounds = {name: compute_value_bound(name, statistics, terms.number_format, examples) for name in delta}
    if beyond := [name for name, part in delta.items() if not is_within_bound(part, bounds[name])]:
        # Report the tensor that exceeds its bound by the largest factor, so that the limit which the message proposes
        # suffices for all. `check_values` raises for it.
        name = beyond[int(np.argmax([float(np.abs(delta[name]).max()) / bounds[name] for name in beyond]))]
        check_values(name, delta[name], bounds[name], is_statistic=name in statistics, client=client, advice=advice)
    if terms.max_update_norm is not None:
        norm = compute_norm(delta[tensor.name] for tensor in spec.weights)
        check_norm(norm, terms.max_update_norm, client=client, advice=advice)
