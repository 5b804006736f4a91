"""Compare a run's model with the one that a site would have got from its own data alone."""

import math
from collections.abc import Callable

from edgetrain.contracts import SiteComparison, SiteOrder
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.federated.auxiliary_tensors import drop_auxiliary_tensors
from edgetrain.federated.protocol.assignment import make_client_rng
from edgetrain.federated.schedules import compute_rate_factor
from edgetrain.runtime.metrics.tallies import counted_metrics
from edgetrain.runtime.own_data import after_round
from edgetrain.runtime.programs import Program, SelfTrainingProgram
from edgetrain.runtime.updates import Tensors


def compare(
    program: Program,
    examples: ClientExamples,
    order: SiteOrder,
    first: Tensors,
    shared: Tensors,
    personal: Tensors | None,
    *,
    until: float,
    clock: Callable[[], float],
) -> SiteComparison | None:
    """Train from the run's `first` weights for as many rounds, and measure both models on the test set; None if there is no test set.

    The site's own model stays with it, so it is trained without noise. `personal` is its model in a personalised run.
    """
    alone, terms = order.terms.alone, order.terms
    if alone is None or order.model is None or not len(examples.test_x):
        return None
    settings, own, done = alone.settings, drop_auxiliary_tensors(first), 0
    if settings.example_privacy is not None:
        size = max(1, round(settings.example_privacy.sampling_rate * len(examples.x)))
        settings = settings.model_copy(update={"example_privacy": None, "batch_size": size})
    # In the run, its moments last, too.
    optimizer = (
        program.optimizer_for(settings)
        if settings.shared_moments and not isinstance(program, SelfTrainingProgram)
        else None
    )
    for number in range(1, alone.rounds + 1):
        rate = settings.learning_rate * compute_rate_factor(settings.schedule, number, alone.rounds)
        of_round = settings.model_copy(update={"learning_rate": rate, "schedule": None})
        draws = make_client_rng(order.model.terms.seed, number, order.site)
        outcome = program.train(
            own,
            examples.x,
            examples.y,
            of_round,
            draws,
            deadline=until,
            optimizer=optimizer,
            clock=clock,
            round_number=number,
        )
        if outcome.stopped:
            break
        own, done = outcome.weights, number

    def measured(weights: Tensors) -> tuple[dict[str, float], int]:
        metrics, count = counted_metrics(program, weights, after_round(examples.test_x, alone.rounds), examples.test_y)
        return {name: value for name, value in metrics.items() if math.isfinite(value)}, count

    of_own, tested = measured(own)
    if not tested:
        return None
    return SiteComparison(
        task=terms.task,
        run_id=terms.run_id,
        rounds=alone.rounds,
        rounds_alone=done,
        examples=tested,
        alone=of_own,
        together=measured(drop_auxiliary_tensors(shared))[0],
        personal=None if personal is None else measured(personal)[0],
    )
