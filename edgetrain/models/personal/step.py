"""Make a client's personal model. Simulations, functions, sites and devices all call this."""

import time
from collections.abc import Callable, Mapping

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import ClientSettings
from edgetrain.contracts.personal_choice import Choice, KeptReason, find_personal_obstacle
from edgetrain.errors import UsageError
from edgetrain.federated.auxiliary_tensors import Tensors, drop_auxiliary_tensors
from edgetrain.models.personal.examples import Examples
from edgetrain.models.personal.result import Fold, PersonalModel
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.models.runtime.own_data import Inputs, as_array
from edgetrain.models.runtime.programs import Program
from edgetrain.models.runtime.training_program import TrainingProgram


def make_personal_model(
    program: Program,
    shared: Tensors,
    training: tuple[Inputs, Mapping[str, Array]],
    held_out: tuple[Inputs, Mapping[str, Array]] | None = None,
    *,
    has_taken_part: bool = True,
    first: Tensors | None = None,
    alone: Tensors | None = None,
    settings: ClientSettings | None = None,
    seed: int = 0,
    client: str = "",
    until: float | None = None,
    clock: Callable[[], float] = time.time,
) -> PersonalModel:
    """Return the best of the `shared` model, that model continued on the `training` examples, and one trained alone."""
    spec = program.spec
    if (obstacle := find_personal_obstacle(spec)) is not None or not isinstance(program, TrainingProgram):
        raise UsageError(obstacle or "expected a Keras model or trees")
    shared = drop_auxiliary_tensors(shared)
    own = Examples(as_array(training[0]), training[1])
    tested = own.select(slice(0)) if held_out is None else Examples(as_array(held_out[0]), held_out[1])
    if not has_taken_part and not tested.size:
        own, tested = own.select(slice(own.size * 2 // 3)), own.select(slice(own.size * 2 // 3, None))

    def keep(reason: KeptReason) -> PersonalModel:
        return PersonalModel(shared, "shared", reason, alone, program, tested, (Fold(np.arange(tested.size), shared),))

    if not tested.size and has_taken_part:
        return keep("no_held_out_examples")
    if own.size < 10 or tested.size < 5:
        return keep("too_few_examples")
    if until is not None and clock() > until:
        return keep("out_of_time")
    rounds = 3 if spec.learner is None else min(spec.learner.rounds, 16)
    settings = settings or spec.client
    models: dict[Choice, Tensors] = {"shared": shared}
    models["continued"] = train_alone(program, shared, *own, settings, rounds, seed=seed, client=client)[0]
    if alone is None and first is not None:
        alone = train_alone(program, first, *own, settings, rounds, seed=seed, client=client)[0]
    if alone is not None:
        models["alone"] = alone

    def choose(rows: Array) -> Choice:
        return min(models, key=lambda name: evaluate(program, models[name], *tested.select(rows))["loss"])

    rows = np.arange(tested.size)
    choice = choose(rows)
    folds = tuple(Fold(rows[at::2], models[choose(rows[1 - at :: 2])]) for at in range(2))
    reason: KeptReason | None = "no_clear_gain" if choice == "shared" else None
    return PersonalModel(models[choice], choice, reason, alone, program, tested, folds)
