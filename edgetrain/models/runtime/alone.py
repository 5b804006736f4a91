"""Train a model on one owner's examples, round by round, without a server.

The result shows what an owner could reach without the federation (ADR 72), and is a candidate for its personal model
(`edgetrain.models.personal`). Training follows the run's settings, but without privacy noise.

An *owner* is a client with its own data. A *learner*, such as boosted trees, builds its model from sums over the
examples, and not by gradient steps. *Auxiliary tensors* travel with the weights in a run, but are not part of the
model.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from edgetrain.common.array_types import Array
from edgetrain.contracts import ClientSettings
from edgetrain.federated.auxiliary_tensors import Tensors, drop_auxiliary_tensors
from edgetrain.federated.learners.base import Step
from edgetrain.federated.protocol.assignment import make_client_rng
from edgetrain.federated.schedules import compute_rate_factor
from edgetrain.models.runtime.learners import CachingLearner, sum_examples
from edgetrain.models.runtime.own_data import Inputs, as_array
from edgetrain.models.runtime.programs import Program, SelfTrainingProgram
from edgetrain.models.runtime.training_program import TrainingProgram

#: On at most MAX_FEW_EXAMPLES, a learner has converged if its last RECENT_ROUNDS have lowered its loss by less than
#: the fraction MIN_GAIN (ADR 72).
MAX_FEW_EXAMPLES: Final = 1000
RECENT_ROUNDS: Final = 6
MIN_GAIN: Final = 0.06
#: Trees gain little in their first rounds, of which the very first adds no tree. So convergence is judged only once
#: this many rounds have reported a loss.
MIN_ROUNDS: Final = 16


def train_alone(
    program: Program,
    first: Tensors,
    x: Inputs,
    y: Mapping[str, Array],
    settings: ClientSettings,
    rounds: int,
    *,
    seed: int,
    client: str,
    until: float | None = None,
    clock: Callable[[], float] = time.time,
    stops_early: bool = False,
) -> tuple[Tensors, int]:
    """Train on one owner's examples without noise. Return the weights, and the number of finished rounds.

    Args:
        program: the task's program.
        first: the weights to start from.
        x: the owner's examples.
        y: their labels, by name.
        settings: the run's client settings. DP-SGD is replaced by plain batches of the same mean size.
        rounds: how many rounds to train.
        seed: the run's seed.
        client: the owner's name, which seeds the shuffling together with `seed`.
        until: the time of `clock` at which training stops. An unfinished round is discarded.
        clock: returns the current time.
        stops_early: whether a learner on few examples leaves out the rounds that hardly lower its loss.
            These rounds count as finished.
    """
    weights = drop_auxiliary_tensors(first)
    done = 0
    if isinstance(program, TrainingProgram) and program.spec.learner is not None:

        def is_late() -> bool:
            return until is not None and clock() > until

        may_stop = stops_early and len(x) <= MAX_FEW_EXAMPLES
        return _learn_alone(program, weights, as_array(x), y, rounds, seed, is_late, stops_early=may_stop)
    if settings.example_privacy is not None:
        size = max(1, round(settings.example_privacy.sampling_rate * len(x)))
        settings = settings.model_copy(update={"example_privacy": None, "batch_size": size})
    optimizer = None
    if settings.shared_moments and not isinstance(program, SelfTrainingProgram):
        # The run carries the optimiser's moments from round to round, so one optimiser serves all rounds here.
        optimizer = program.optimizer_for(settings)
    for number in range(1, rounds + 1):
        rate = settings.learning_rate * compute_rate_factor(settings.schedule, number, rounds)
        round_settings = settings.model_copy(update={"learning_rate": rate, "schedule": None})
        draws = make_client_rng(seed, number, client)
        outcome = program.train(
            weights, x, y, round_settings, draws, deadline=until, optimizer=optimizer, clock=clock, round_number=number
        )
        if outcome.stopped:
            break
        weights = outcome.weights
        done = number
    return weights, done


def _learn_alone(
    program: TrainingProgram,
    model: Tensors,
    x: Array,
    y: Mapping[str, Array],
    rounds: int,
    seed: int,
    is_late: Callable[[], bool],
    *,
    stops_early: bool,
) -> tuple[Tensors, int]:
    """Do the work of `train_alone` for a learner, such as boosted trees, which builds its model from sums."""
    caching = CachingLearner(program.spec)
    done = 0
    # This allows faster arithmetic whose last bits depend on the processor. No other machine has to reproduce them.
    caching.learner.is_exact = False
    # If all rounds have the same examples, trees need not count the features' values again in later rounds. That is
    # promised only with `stops_early`, because otherwise the rounds have to be the same as those of a run.
    caching.learner.has_same_examples = stops_early
    losses: list[float] = []
    for step in (Step(number, seed) for number in range(1, rounds + 1)):
        if (
            # Any `data_id` that is not empty turns on the caches between rounds. None means that time ran out.
            batch_sums := sum_examples(program, model, x, y, step, data_id="own", held=caching, is_late=is_late)
        ) is None:
            break
        model = caching.learner.compute_next_model(model, batch_sums.sums, step)
        done = step.round
        if batch_sums.loss is not None:
            losses.append(batch_sums.loss)
        if caching.learner.has_finished(model, step) or (stops_early and _has_converged(losses)):
            done = rounds  # the remaining rounds would hardly change the model
            break
    return drop_auxiliary_tensors(model), done


def _has_converged(losses: Sequence[float]) -> bool:
    """Return whether the last of these rounds have hardly lowered the loss."""
    return len(losses) >= MIN_ROUNDS and losses[-1] > (1 - MIN_GAIN) * losses[-1 - RECENT_ROUNDS]
