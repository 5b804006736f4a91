"""Solve a linear layer without a run."""

import numpy as np

from edgetrain.contracts import TaskSpec, TensorSpec
from edgetrain.contracts.learners import Linear
from edgetrain.federated.learners.base import Batch, Step
from edgetrain.federated.learners.registry import add_learner, create_learner
from edgetrain.federated.sums.integers import check_sums
from edgetrain.models.runtime.labels import CHECKS
from edgetrain.models.runtime.learners import StandaloneProgram
from tests.helpers.fakes.programs import SPEC


def make_spec(features, labels, kind="classification", outputs=None, settings=None, **more) -> TaskSpec:
    shapes = {"x": (features,), "kernel": (features, outputs or labels), "bias": (outputs or labels,)}
    x, *layer = (TensorSpec(name=name, shape=shape) for name, shape in shapes.items())
    fields = {"x": x, "weights": tuple(layer), "labels": tuple(map(str, range(labels))), "kind": kind}
    return add_learner(SPEC.model_copy(update=fields | more), settings or Linear())


def solve(spec, x, y, weights=None, clients=(slice(None),), *, is_exact=True):
    """Return the kernel and the bias. `clients` has the rows of each."""
    learner = create_learner(spec)
    total = 0
    learner.is_exact = is_exact
    for rows in clients:
        batch = Batch(np.float32(x[rows]), np.float32(y[rows]), None if weights is None else np.float32(weights[rows]))
        sums = learner.compute_sums({}, batch, Step(1, 0)).sums
        check_sums(sums, len(batch.x), learner.max_term, client="one")
        total = total + sums
    return tuple(learner.compute_next_model({}, total, Step(1, 0)).values())


def learn(spec, x, y, weights=None, cohorts=None):
    """Return the model of each round until the learner has finished. `cohorts` has each round's clients' rows."""
    learner = create_learner(spec)
    whole = Batch(np.float32(x), np.float32(y), None if weights is None else np.float32(weights))
    models = [{}]
    for number, clients in enumerate(cohorts or [[None]] * learner.rounds, 1):
        step = Step(number, 0)
        total = 0
        for rows in clients:
            batch = whole
            if rows is not None:
                batch = Batch(whole.x[rows], whole.y[rows], None if weights is None else whole.weights[rows])
            sums = learner.compute_sums(models[-1], batch, step).sums
            check_sums(sums, len(batch.x), learner.max_term, client="one")
            total = total + sums
        models.append(learner.compute_next_model(models[-1], total, step))
        if learner.has_finished(models[-1], step):
            break
    return models[1:]


class Program(StandaloneProgram):
    """A single layer that needs no file."""

    def __init__(self, spec):
        self.spec = spec
        self.classes = len(spec.labels)
        self._check_labels = CHECKS[spec.kind]

    def infer(self, weights, x):
        return x @ weights["kernel"] + weights["bias"]

    def skip_frozen_layers(self):
        return self
