"""Central training with a training program: the same arithmetic as a federation's clients, on all examples at once.

Large batches: P. Goyal et al., "Accurate, Large Minibatch SGD: Training ImageNet in 1 Hour" (2017).
If the batch is multiplied by k, so is the learning rate (section 2.1, the linear scaling rule),
after a gradual warm-up (section 2.2): with eta the rate of the small batch, the rate of step t = 0, 1, ... is

    eta + (k eta - eta) min(1, t / T)                         T: the steps of the warm-up, five epochs in the paper

With Adam and RMSprop the rate is multiplied by the square root of k (S. Malladi, K. Lyu, A. Panigrahi, S. Arora:
"On the SDEs and Scaling Rules for Adaptive Gradient Algorithms", NeurIPS 2022).
"""

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import count
from math import ceil, sqrt

import numpy as np

from edgetrain.common.array_types import Float32
from edgetrain.contracts import ClientSettings, OptimizerName
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.models.runtime.own_data import as_array
from edgetrain.models.runtime.steps import Rows, batches
from edgetrain.models.runtime.stored_examples import Examples
from edgetrain.models.runtime.training_program import TrainingProgram


@dataclass(frozen=True)
class Point:
    """The model's metrics after `epochs` passes over all examples; `seconds` is the time of the training steps only."""

    epochs: float
    seconds: float
    metrics: dict[str, float]


@dataclass(frozen=True)
class Plan:
    """A batch size, and a learning rate that rises from `first_rate` to `learning_rate` over `warm_up_epochs`."""

    batch_size: int
    learning_rate: float
    first_rate: float
    warm_up_epochs: float = 0.0

    def rate(self, step: int, examples: int) -> float:
        """Return the learning rate of step 0, 1, ... for a given number of examples."""
        warm_up = ceil(self.warm_up_epochs * ceil(examples / self.batch_size))
        share = min(1.0, step / warm_up) if warm_up else 1.0
        return self.first_rate + (self.learning_rate - self.first_rate) * share


def plain(batch_size: int, learning_rate: float) -> Plan:
    """Return a plan with a constant learning rate."""
    return Plan(batch_size, learning_rate, learning_rate)


def large_batch(small: Plan, times: int, warm_up_epochs: float, optimizer: OptimizerName = "sgd") -> Plan:
    """Return a plan with `times` the batch size, the optimiser's scaling rule, and a gradual warm-up."""
    return Plan(
        batch_size=times * small.batch_size,
        learning_rate=(times if optimizer == "sgd" else sqrt(times)) * small.learning_rate,
        first_rate=small.learning_rate,
        warm_up_epochs=warm_up_epochs,
    )


def train_centrally(
    program: TrainingProgram,
    base: Mapping[str, Float32],
    train: Examples,
    test: Examples,
    settings: ClientSettings,
    plan: Plan,
    marks: Sequence[int],
    rng: np.random.Generator,
    *,
    clock: Callable[[], float] = time.perf_counter,
) -> Iterator[Point]:
    """Train on all examples, and yield the test metrics: first those of `base`, then those at each of `marks`.

    Args:
        program: the task's training program.
        base: the weights to start from.
        train: the training examples.
        test: the test examples.
        settings: only their optimiser and clipping norm are used.
        plan: the batch size and the learning rates.
        marks: increasing numbers of examples. The model is evaluated after the first step that reaches each.
        rng: shuffles the examples in each epoch.
        clock: measures the time of the training steps.

    Raises:
        DataInvalid: examples or `base` do not match the program's spec.
        TrainingFailed: the loss is not finite.
        ModelDiverged: a logit is not finite.
    """
    x, y = train
    weights = dict(base)
    seconds = 0.0
    trained = 0
    optimizer = program.optimizer_for(settings)
    steps = _planned(len(x), plan, rng)
    # FedProx's term keeps a client near the global model, which central training does not have.
    without_proximal = settings.model_copy(update={"proximal_mu": 0.0})
    yield Point(0.0, 0.0, evaluate(program, weights, *test))
    for mark in marks:
        # The batches up to this mark, each as its rows and its learning rate.
        due = []
        while trained < mark:
            due.append(next(steps))
            trained += len(due[-1][0])
        began = clock()
        weights = program.train_on(
            weights, as_array(x), y, without_proximal, due, optimizer=optimizer, draws=rng
        ).weights
        seconds += clock() - began
        yield Point(trained / len(x), seconds, evaluate(program, weights, *test))


def marks_of(examples: int, epochs: float) -> tuple[int, ...]:
    """Return after how many examples to evaluate: each quarter of the first epoch, each epoch, and at the end."""
    end = ceil(examples * epochs)
    marks = (ceil(examples * quarters / 4) for quarters in (1, 2, 3, *range(4, 4 * ceil(epochs), 4)))
    return (*(mark for mark in marks if mark < end), end)


def _planned(examples: int, plan: Plan, rng: np.random.Generator) -> Iterator[tuple[Rows, float]]:
    """Yield batches without end, each with its learning rate."""
    # `model_copy` does not validate, so the batch may be larger than a client's settings allow.
    one_pass = ClientSettings(epochs=1).model_copy(update={"batch_size": plan.batch_size})
    rows = (batch for _ in count() for batch in batches(examples, one_pass, rng))
    return ((batch, plan.rate(step, examples)) for step, batch in enumerate(rows))
