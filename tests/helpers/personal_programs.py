"""Trees and solved layers for the tests of the local step, with their examples."""

import numpy as np

from edgetrain.contracts import TensorSpec
from edgetrain.contracts.learners import Trees
from edgetrain.federated.learners.registry import add_learner
from edgetrain.models.personal.examples import Examples
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.learners import StandaloneProgram
from tests.helpers import boosting, linear

#: The last class of `draw_pumps`.
BROKEN = 2


def make_trees(kind="regression", labels=1, version=3, **more):
    metrics = ("mean_absolute_error",) if kind == "regression" else ("accuracy",)
    spec = boosting.make_spec(boosting.MIXED, kind, labels).model_copy(update={"metrics": metrics} | more)
    return StandaloneProgram(add_learner(spec, Trees(depth=4, version=version)))


def make_layer(kind="regression", labels=1, **more):
    y = TensorSpec(name="y", shape=() if kind == "classification" else (labels,))
    like = make_trees(kind, labels).spec
    return linear.Program(linear.make_spec(10, labels, kind, y=(y,), loss=like.loss, metrics=like.metrics, **more))


def draw(program, count, seed, *, is_odd=False):
    """Return rows with gaps and categories. At an odd client, the size has the opposite effect."""
    rng = np.random.default_rng(seed)
    spec = program.spec
    size, age, gap = rng.random((3, count))
    shop = rng.integers(8, size=count)
    x = np.column_stack([size, np.where(gap < 0.2, 0.5, age), gap < 0.2, shop[:, None] == np.arange(7)])
    level = (3 * (1 - size if is_odd else size) + x[:, 1] / 2 + shop % 2 / 2) / 4.01
    numbers = level[:, None] * (1 + np.arange(len(spec.labels)))
    y = {"classification": np.floor(level * len(spec.labels)), "multilabel": numbers > 0.6}.get(spec.kind)
    y = numbers + rng.normal(0, 0.02, numbers.shape) if y is None else y
    return Examples(np.float32(x), {"y": np.float32(y)})


def train(program, examples):
    first = program.learner.make_initial_model() if program.spec.is_standalone else {}
    rounds = min(program.spec.learner.rounds, 14)
    return train_alone(program, first, *examples, program.spec.client, rounds, seed=0, client="all")[0]


def draw_pumps(count, seed, *, is_hot=False, breaks=None):
    """Return pumps that are fine, worn or broken. Heat shows wear, and only shaking shows a break.

    A hot pump looks worn when it is fine. Without a number of `breaks`, a third are broken.
    """
    rng = np.random.default_rng(seed)
    state = rng.integers(3, size=count)
    if breaks is not None:
        state = np.where(np.arange(count) < breaks, BROKEN, rng.integers(2, size=count))
    heat = np.where(state == BROKEN, rng.random(count), 0.3 * (1 + is_hot + state) + rng.normal(0, 0.04, count))
    shake = 0.2 + 0.6 * (state == BROKEN) + rng.normal(0, 0.05, count)
    return Examples(np.float32(np.column_stack([heat, shake, np.zeros((count, 8))])), {"y": np.float32(state)})
