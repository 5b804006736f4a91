"""Compare a run's model with the one that a site would have got from its own data alone."""

import math
from collections.abc import Callable

from edgetrain.contracts import SiteComparison, SiteOrder
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.federated.auxiliary_tensors import drop_auxiliary_tensors
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.metrics.tallies import counted_metrics
from edgetrain.models.runtime.own_data import after_round
from edgetrain.models.runtime.programs import Program
from edgetrain.models.runtime.updates import Tensors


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
    own, done = train_alone(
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
