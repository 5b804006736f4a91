"""Show a site's owner what the federation is worth: train on the site's data alone, and compare with the run's model.

`Worker.compare` calls this after a run. If the run has `personal`, the site also makes its personal model here. The
models and the results stay at the site.

An *order* is the work that the site was given. `order.terms.alone` has the settings for this comparison, and
`order.model` has the terms of work with a model, or is None for other work. The *shared* weights are the run's result.
They may come with *auxiliary tensors*, which belong to the strategy and not to the model. A *trainer* is a task's own
training code.
"""

import math
from collections.abc import Callable
from typing import NamedTuple

from edgetrain.contracts import SiteComparison, SiteOrder
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.federated.auxiliary_tensors import drop_auxiliary_tensors
from edgetrain.models.personal.result import PersonalModel
from edgetrain.models.personal.step import make_personal_model
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.metrics.tallies import counted_metrics
from edgetrain.models.runtime.norm_statistics import with_statistics_of
from edgetrain.models.runtime.own_data import after_round, as_array
from edgetrain.models.runtime.programs import Program
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.models.runtime.updates import Tensors


class TrainedAlone(NamedTuple):
    """A site's model after `done` of the run's `rounds`."""

    weights: Tensors
    rounds: int
    done: int


def train_site_alone(
    program: Program,
    examples: ClientExamples,
    order: SiteOrder,
    first: Tensors,
    *,
    until: float,
    clock: Callable[[], float],
) -> TrainedAlone | None:
    """Train from the run's `first` weights for as many rounds; None if there is no test set or no fair comparison.

    The model stays with the site, so it is trained without noise.
    """
    # These terms say how the run has trained. They are not comparable if no known settings would be fair to one site.
    alone = order.terms.alone
    if alone is None or not alone.is_comparable or order.model is None or not len(examples.test_x):
        return None
    weights, done = train_alone(
        program,
        first,
        examples.x,
        examples.y,
        alone.settings,
        alone.rounds,
        seed=order.model.terms.seed,
        client=order.site,
        until=until,
        clock=clock,
    )
    return TrainedAlone(weights, alone.rounds, done)


def make_site_model(
    program: Program,
    examples: ClientExamples,
    order: SiteOrder,
    first: Tensors,
    shared: Tensors,
    alone: TrainedAlone | None,
    *,
    until: float,
    clock: Callable[[], float],
) -> PersonalModel | None:
    """Make the site's personal model, or return None unless the run has `personal`.

    The site's test set chooses between the `shared` model, that model trained further, and the one trained `alone`.
    """
    terms = order.terms.alone
    model = order.model
    if terms is None or terms.personal is None or model is None:
        return None
    # In such a run, the statistics of layers such as BatchNormalization are not shared, so the site computes its own.
    if model.terms.norm_statistics == "local" and isinstance(program, TrainingProgram):
        shared = with_statistics_of(program, drop_auxiliary_tensors(shared), as_array(examples.x), examples.y)
    return make_personal_model(
        program,
        shared,
        (examples.x, examples.y_with_sources),
        (examples.test_x, examples.test_y),
        first=first,
        alone=None if alone is None else alone.weights,
        settings=terms.personal,
        seed=model.terms.seed,
        client=order.site,
        until=until,
        clock=clock,
    )


def compare(
    program: Program,
    examples: ClientExamples,
    order: SiteOrder,
    alone: TrainedAlone,
    shared: Tensors,
    personal: PersonalModel | Tensors | None,
) -> SiteComparison | None:
    """Measure the models on the test set; None if a trainer finds no test examples.

    `personal` is the site's own model, if it has one: the result of `make_site_model`, or a strategy's weights.
    """

    def measure(weights: Tensors) -> tuple[dict[str, float], int]:
        # `after_round` adds the round's number to data that a trainer has read itself, and leaves arrays unchanged.
        metrics, count = counted_metrics(program, weights, after_round(examples.test_x, alone.rounds), examples.test_y)
        return {name: value for name, value in metrics.items() if math.isfinite(value)}, count

    of_alone, tested = measure(alone.weights)
    if not tested:
        return None
    of_personal = None
    if isinstance(personal, PersonalModel):
        # The test set has chosen its weights, so measuring them there in the usual way would flatter it.
        of_personal = dict(personal.measure()) or None
    elif personal is not None:
        of_personal = measure(personal)[0]
    return SiteComparison(
        task=order.terms.task,
        run_id=order.terms.run_id,
        rounds=alone.rounds,
        rounds_alone=alone.done,
        examples=tested,
        alone=of_alone,
        together=measure(drop_auxiliary_tensors(shared))[0],
        personal=of_personal,
    )
