"""When an owner's trees stop before their last round, and what is not computed twice."""

import numpy as np
import pytest

from edgetrain.contracts.learners import Trees
from edgetrain.errors import DataInvalid
from edgetrain.federated.learners.base import BatchSums
from edgetrain.federated.learners.registry import add_learner
from edgetrain.federated.learners.trees import quantiles
from edgetrain.federated.learners.trees.learner import TreesLearner
from edgetrain.federated.learners.trees.walking import Walker
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.learners import StandaloneProgram
from tests.helpers.fakes.programs import SPEC
from tests.helpers.sites.operator import examples_of

PROGRAM = StandaloneProgram(add_learner(SPEC, Trees(depth=2)))
FIRST = PROGRAM.learner.make_initial_model()


@pytest.mark.parametrize(
    ("examples", "stops_early", "flat_from", "last_round", "last_count"),
    [(200, True, 14, 20, 8), (200, True, 1, 16, 8), (200, False, 14, 24, 24), (1001, True, 14, 24, 24)],
)
def test_few_examples_stop_six_rounds_after_their_loss_has(
    monkeypatch, examples, stops_early, flat_from, last_round, last_count
):
    compute = TreesLearner.compute_sums
    refine = quantiles.refine
    rounds = []
    counted = []

    def compute_with_loss(learner, model, batch, step):
        rounds.append(step.round)
        return BatchSums(compute(learner, model, batch, step).sums, 0.9 ** min(step.round, flat_from))

    def watch(edges, candidates, counts, step):
        counted.append(step.round)
        return refine(edges, candidates, counts, step)

    monkeypatch.setattr(TreesLearner, "compute_sums", compute_with_loss)
    monkeypatch.setattr(quantiles, "refine", watch)
    x, _ = examples_of("a", examples)
    y = np.int32(x[:, 1] > 0)
    model, done = train_alone(
        PROGRAM, FIRST, x, {"label": y}, SPEC.client, 24, seed=1, client="a", stops_early=stops_early
    )
    assert (done, rounds[-1], counted[-1]) == (24, last_round, last_count)
    assert (PROGRAM.infer(model, x).argmax(1) == y).mean() > 0.95


def test_a_forest_is_checked_again_only_if_a_tensor_is_another():
    model = dict(FIRST)
    forest = PROGRAM.learner.read_forest(model)
    assert PROGRAM.learner.read_forest(dict(model)) is forest
    name = next(name for name in model if name.endswith("left"))
    model[name] = model[name] + 5
    with pytest.raises(DataInvalid):
        PROGRAM.learner.read_forest(model)


def test_measuring_each_round_walks_few_trees_and_gives_the_same_bits(monkeypatch):
    program = StandaloneProgram(add_learner(SPEC, Trees(depth=2, version=2)))
    x, _ = examples_of("a", 2000)
    y = {"label": np.int32(x[:, 0] * x[:, 1] > 0)}
    first = program.learner.make_initial_model()

    def train(rounds, seed=1):
        return train_alone(program, first, x, y, SPEC.client, rounds, seed=seed, client="a")[0]

    # After three successive rounds come an earlier model, and one of another run.
    models = [train(9), train(10), train(11), train(7), train(11, seed=2)]
    halves = x[:1000], x[1000:]
    expected = [program.learner.infer(model, half).tobytes() for model in models for half in halves]
    assert len(set(expected)) == len(expected)
    walk = Walker.walk
    walked = []

    def watch(walker, trees, rows, scores):
        walked[-1] += len(trees)
        return walk(walker, trees, rows, scores)

    monkeypatch.setattr(Walker, "walk", watch)
    answers = []
    for model in models:
        walked.append(0)
        answers += [program.infer(model, half).tobytes() for half in halves]
    assert answers == expected
    whole = [2 * len(model["roots"]) for model in models]
    # Each half walks the two growing trees, and the one that has just finished.
    assert walked == [whole[0], 6, 6, whole[3], whole[4]]
