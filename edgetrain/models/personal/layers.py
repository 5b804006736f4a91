"""Adapt a solved last layer to one client's examples, by ridge regressions on their features.

A *solved* layer is a linear layer that the run has computed from sums, and not by gradient steps. The regressions
(`refitting.py`) work on standardised features, and their results are converted back into the layer's kernel and bias.

The *shared* model is the run's result. The *candidates* are mixtures of three models: the shared one, the shared one
plus a fitted *correction*, and a *replacement* that is fitted in its place. *Scores* are a model's logits or predicted
numbers, [examples, outputs]. The *design* is the regressions' matrix, [examples, 1 + features].
"""

from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.learners import RescaledLinear
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.federated.learners.linear.relative import REFERENCES, compute_targets
from edgetrain.federated.learners.trees.arithmetic import to_float32
from edgetrain.models.personal.candidates import REFITTED_SHARES, Candidates
from edgetrain.models.personal.refitting import Affine, Labelled, measure_difference, refit
from edgetrain.models.personal.ridge import DenseDesign

#: This share of the mean variance is added to each feature's,
#: so that one which hardly varies at the client is not inflated.
VARIANCE_FLOOR: Final = 0.3


def continue_layer(spec: TaskSpec, settings: RescaledLinear, shared: Tensors, examples: Labelled) -> Candidates | None:
    """Return the candidates for a client with these features, or None if too few examples have a target."""
    x = examples.x.reshape(len(examples.x), -1).astype(np.float64)
    # A forecast's layer predicts a change relative to its window. Its last `REFERENCES` features only turn that into a
    # reading, and are no inputs of the layer.
    if settings.is_relative:
        targets, has_target = compute_targets(x, examples.targets)
        kept = has_target[:, 0]
        examples = examples._replace(targets=targets).select(kept)
        x = x[kept, :-REFERENCES]
    if len(x) < limits.MIN_GROUP:
        return None
    # The layer is all of the model's weights: a kernel [features, outputs] and a bias [outputs].
    kernel, bias = (shared[one.name] for one in spec.weights)
    centre = x.mean(0)
    variance = x.var(0)
    # The slope of a feature in which only a few examples differ from the rest would show their labels.
    varies = (x != np.median(x, axis=0)).sum(0) >= limits.MIN_GROUP
    # Dividing by the root of their number makes the squares of an example's features add up to about 1, as the
    # penalties of `ridge.py` expect.
    spread = np.sqrt((variance + VARIANCE_FLOOR * variance.mean()) * varies.sum())
    factors = np.divide(1, spread, out=np.zeros_like(spread), where=varies)
    design = DenseDesign(np.hstack([np.ones((len(x), 1)), (x - centre) * factors]))
    # `scale` and `offset` are those of a rescaling behind the layer, which `make_model` has to undo.
    scores = (x @ kernel + bias) * settings.scale + settings.offset
    correction, replacement = refit(spec, design, examples, scores, len(bias))

    def make_model(change: Affine, kept: float) -> Tensors:
        """Return the layer whose scores are the change, plus this share of the shared model's."""
        # Row 0 of the weights belongs to the design's column of ones.
        slopes = change.weights[1:] * factors[:, None]
        offset = change.offset + change.weights[0] - centre @ slopes - (1 - kept) * settings.offset
        layer = kept * kernel + slopes / settings.scale, kept * bias + offset / settings.scale
        return {one.name: to_float32(new) for one, new in zip(spec.weights, layer, strict=True)}

    models = [shared, make_model(correction, 1), make_model(replacement, 0)]
    # Each row of `REFITTED_SHARES` has the proportions of one mixture. The last value measures how much a correction
    # helps, and so how much this client differs from the others.
    return Candidates(models, REFITTED_SHARES, measure_difference(spec, design, examples, scores))
