"""Create a client's update for one round. The same examples give the same file in a function and on a device."""

import secrets
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import MOMENTS, ClientPrivacy, ClientSettings, Masks, NormStatistics, NumberFormat
from edgetrain.errors import DataInvalid, UpdateLate
from edgetrain.federated import weights
from edgetrain.federated.bounds import bound_of, check_norm, check_values, kept_by_clients, norm_of
from edgetrain.federated.moments import without_moments
from edgetrain.federated.privacy.private_sums import protect
from edgetrain.runtime.program import TrainingProgram
from edgetrain.runtime.steps import Adam, draws_of, steps_of

Tensors = Mapping[str, npt.NDArray[np.float32]]


@dataclass(frozen=True)
class Assignment:
    """A client's assignment in a round. `settings` have the round's own learning rate; `seed` is the run's."""

    run_id: str
    round: int
    client: str
    base_sha256: str
    settings: ClientSettings
    number_format: NumberFormat
    max_update_norm: float | None
    seed: int
    norm_statistics: NormStatistics = "average"
    #: With secure aggregation: the update is masked before it is sent.
    masks: Masks | None = None
    privacy: ClientPrivacy | None = None

    def metadata(self, num_examples: int) -> dict[str, str]:
        """Return the update's metadata."""
        return weights.update_metadata(
            run_id=self.run_id,
            round_number=self.round,
            client=self.client,
            base_sha256=self.base_sha256,
            num_examples=num_examples,
        )


@dataclass(frozen=True)
class TrainedUpdate:
    """The update's file, and the loss on the client's own examples, which a private run does not receive."""

    body: bytes
    num_examples: int
    loss: float | None


def make_update(
    program: TrainingProgram,
    base: Tensors,
    x: npt.NDArray[Any],
    y: Mapping[str, npt.NDArray[Any]],
    assignment: Assignment,
    *,
    deadline: float,
    clock: Callable[[], float] = time.time,
) -> TrainedUpdate:
    """Train from `base`, the round's global model, and return the update. `deadline` is in seconds of `clock`.

    Raises:
        DataInvalid: the examples do not match the program.
        TrainingFailed: the loss is not finite.
        UpdateLate: the deadline passed first.
        UpdateRefused: the aggregator would refuse the update, so it need not be sent.
    """
    client, settings = assignment.client, assignment.settings
    rng = draws_of(assignment.seed, assignment.round, client)
    moments = [tensor.name for tensor in program.spec.exchanged(settings).weights if tensor.name.startswith(MOMENTS)]
    adam = _continued(program, base, moments, assignment, len(x))
    outcome = program.train(without_moments(base), x, y, settings, rng, deadline=deadline, adam=adam, clock=clock)
    if outcome.stopped or clock() > deadline:
        raise UpdateLate(f"the round's deadline passed after {outcome.steps} training steps", client=client)
    trained = outcome.weights | ({} if adam is None else dict(zip(moments, adam.roots(), strict=True)))
    delta = {name: np.subtract(trained[name], value, out=trained[name]) for name, value in base.items()}
    kept = kept_by_clients(program.spec, assignment.norm_statistics)
    for name in kept:
        delta[name] = np.zeros_like(delta[name])
    loss = outcome.loss
    if assignment.privacy is not None:
        seed = secrets.token_bytes(32)  # of noise that nobody else may know
        delta = protect(delta, program.spec.weights, kept, assignment.privacy, assignment.number_format, seed)
        loss = None
    _check_bounds(program, assignment, delta, len(x))
    return TrainedUpdate(_encoded(program, assignment, delta, len(x)), len(x), loss)


def _continued(
    program: TrainingProgram, base: Tensors, moments: Sequence[str], assignment: Assignment, examples: int
) -> Adam | None:
    """Return Adam with the global model's `moments`, or None if there are none. They count as if the client had trained in every round.

    Raises:
        DataInvalid: the global model has other moments than the settings ask for.
    """
    found = base.keys() - without_moments(base).keys()
    if found != set(moments):
        raise DataInvalid(f"the global model has {len(found)} tensors of moments: expected {len(moments)}")
    adam = program.adam_for(assignment.settings) if moments else None
    if adam is not None:
        earlier = (assignment.round - 1) * steps_of(examples, assignment.settings)
        adam.continue_from((base[name] for name in moments), earlier)
    return adam


def _encoded(program: TrainingProgram, assignment: Assignment, delta: Tensors, examples: int) -> bytes:
    metadata = assignment.metadata(examples)
    if assignment.masks is None:
        return weights.encode(delta, metadata)
    # Imported late: functions without secure aggregation lack `cryptography`.
    from edgetrain.federated.masking.updates import masked_update

    return masked_update(delta, program.spec, assignment.number_format, assignment.masks, metadata)


def _check_bounds(program: TrainingProgram, assignment: Assignment, delta: Tensors, examples: int) -> None:
    """Check the bounds that the aggregator checks again, so that a client notices first."""
    statistics = program.spec.exchanged(assignment.settings).statistics
    for name, part in delta.items():
        bound = bound_of(name, statistics, assignment.number_format, examples)
        check_values(name, part, bound, client=assignment.client)
    if assignment.max_update_norm is not None:
        norm = norm_of(delta[spec.name] for spec in program.spec.weights)
        check_norm(norm, assignment.max_update_norm, client=assignment.client)
