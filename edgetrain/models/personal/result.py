"""A client's personal model, as `step.make_personal_model` returns it, and its honest test figures.

The examples that have chosen the model would flatter it. So the tested examples are divided into folds, and each fold
is answered by the model that the client would have chosen without that fold.

The *shared* model is the run's result, and a *personal* model is the one that a client chooses for itself: the shared
one, that one continued on the client's examples, or one trained on these alone. Devices, sites and simulations use its
`weights`, and report its figures. A *tally* has the counts and sums from which metrics are computed.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts.personal_choice import Choice, KeptReason
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.models.personal.examples import Examples
from edgetrain.models.personal.veto import Scores
from edgetrain.models.runtime.metrics.tallies import Tally, metrics_of, tally_of
from edgetrain.models.runtime.training_program import TrainingProgram


class Fold(NamedTuple):
    """Some `rows` of the tested examples, and the `weights` that the client would have chosen without them."""

    rows: Array
    weights: Tensors


@dataclass(frozen=True)
class PersonalModel:
    """A client's `weights`, which have the form of the shared ones, and how they were chosen.

    If the `choice` is the shared model, `reason` says why, such as too few examples or no clear gain.
    """

    weights: Tensors
    choice: Choice
    reason: KeptReason | None
    #: The model that was trained alone on all training examples, if `make_personal_model` has needed one.
    alone: Tensors | None
    #: How many of the given examples repeat another one, and so have neither trained nor judged.
    copies: int
    #: The compiled model, which computes the answers for any of these weights.
    program: TrainingProgram = field(repr=False)
    #: The examples of the figures, as `program` takes them. Each is in at most one of the `folds`.
    tested: Examples = field(repr=False)
    folds: tuple[Fold, ...] = field(repr=False)
    #: The classes on which the client cannot test a model, and of which the shared model's knowledge is kept.
    scarce: tuple[str, ...] = ()
    #: The task's score of a model that is not the shared one, by `measure`; None if no example can measure it.
    scores: Scores | None = None

    def tally(self, rows: Array | None = None, *, detailed: bool = False, instead: Tensors | None = None) -> Tally:
        """Return the tally of the personal model on examples that did not choose it. Those of several clients add up.

        `rows` limits it to some of the tested examples, and `detailed` is passed on to `tally_of`. If `instead` has
        other weights, such as the shared model's, those are measured on the same examples, for a comparison.
        """
        # The tally of no examples is the zero to which the folds are added.
        total = tally_of(self.program, self.weights, *self.tested.select(slice(0)), detailed=detailed)
        for fold in self.folds:
            part = self.tested.select(fold.rows if rows is None else np.intersect1d(fold.rows, rows))
            total += tally_of(self.program, fold.weights if instead is None else instead, *part, detailed=detailed)
        return total

    def measure(self, *, instead: Tensors | None = None) -> Mapping[str, float]:
        """Return the metrics of `tally`, without those that are undefined; none if no example was tested."""
        return metrics_of(self.program.spec, self.tally(instead=instead), only_defined=True)
