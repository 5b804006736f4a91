"""A client's round in a private run that standardises its examples first.

Means and deviations of the clients' data would help training, but a private run may not read them exactly. So its first
`scaling.rounds` rounds estimate them from noisy sums, and the estimate travels with the model as an auxiliary tensor.
The later rounds run DP-SGD on examples that are standardised by this estimate.

`updates.py` calls this module if a round's settings have `scaling`. A `Scaler` applies the estimate to examples and to
weights. An example's *terms* are its contribution to the estimate: a vector of the estimate's size, whose norm is at
most 1. The server improves the estimate from their noisy mean.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64
from edgetrain.contracts import ClientSettings
from edgetrain.contracts.scaling import SCALING_TENSOR
from edgetrain.errors import DataInvalid
from edgetrain.federated.privacy.example_settings import find_dp_sgd_obstacle
from edgetrain.federated.scaling.scaler import Scaler
from edgetrain.models.runtime.own_data import Inputs, as_array
from edgetrain.models.runtime.private_steps import compute_noisy_mean, secret_draws
from edgetrain.models.runtime.programs import Program
from edgetrain.models.runtime.steps import Rows, batches, count_for_dp_sgd
from edgetrain.models.runtime.training_program import Outcome, TrainingProgram

#: About the most numbers that one array of terms, or of the examples from which they are computed, may hold.
TERMS_AT_ONCE: Final = 1 << 20


def compute_scaled_change(
    program: Program,
    base: Mapping[str, Float32],
    x: Inputs,
    y: Mapping[str, Array],
    settings: ClientSettings,
    round_number: int,
    *,
    deadline: float,
    clock: Callable[[], float],
) -> Outcome:
    """Return an outcome whose `weights` are the client's change of the global model `base`, in standardised units.

    The first `scaling.rounds` rounds *measure*: their change is zero, except that the auxiliary tensor has the noisy
    mean of the examples' terms. Such a round draws as many batches as DP-SGD would, with the same noise multiplier, so
    its privacy is accounted like that of a round that trains. In later rounds the auxiliary tensor's change is zero.

    Args:
        program: the task's training program.
        base: the global model's tensors by name, including the estimate.
        x: the client's raw examples.
        y: their labels by name.
        settings: the round's settings for local training.
        round_number: the round, counted from 1.
        deadline: the time of `clock` at which training stops. A round that measures ignores it.
        clock: returns the current time.

    Raises:
        DataInvalid: the settings, the model or the examples do not fit the program.
    """
    scaling = settings.scaling
    privacy = settings.example_privacy
    if scaling is None or privacy is None or settings.strategy is not None or not isinstance(program, TrainingProgram):
        raise DataInvalid("the round has scaling: expected DP-SGD of a Keras model, without a strategy's client side")
    if (reason := find_dp_sgd_obstacle(program.spec, settings)) is not None:
        raise DataInvalid(reason)
    x = as_array(x)
    estimate = base[SCALING_TENSOR]
    scaler = Scaler(program.spec, scaling, estimate)
    change = {name: np.zeros_like(values) for name, values in base.items()}
    if round_number > scaling.rounds:
        # The global model takes raw examples. The weights `start` give the same answers for standardised ones.
        # `secret_draws` is an unpredictable generator, because known dropout masks would weaken the privacy.
        start = scaler.unfold(base)
        outcome = program.train(
            start,
            x,
            y,
            settings,
            secret_draws(),
            deadline=deadline,
            clock=clock,
            round_number=round_number,
            scaler=scaler,
        )
        return replace(outcome, weights=change | {name: outcome.weights[name] - start[name] for name in start})
    # A round that measures. `seen` is a function that returns the given rows as the trained layers get them: after any
    # frozen layers.
    labels, _ = program.weigh_labels(x, y)
    seen = program.features_of(x)

    def compute_terms(rows: Rows) -> Float64:
        return scaler.compute_terms(seen(rows), labels[rows])

    mean = compute_noisy_mean(
        privacy,
        batches(len(x), settings, secret_draws()),
        # The number of examples by which the sums are divided: the true one, or one that the settings declare.
        count_for_dp_sgd(settings, len(x)),
        compute_terms,
        estimate.size,
        # The rows for each call of `compute_terms`.
        max(1, TERMS_AT_ONCE // max(estimate.size, program.spec.seen.size)),
    )
    change[SCALING_TENSOR] = mean.reshape(estimate.shape)
    # A round that measures has no loss.
    return Outcome(change, None, settings.steps or 0, stopped=False)
