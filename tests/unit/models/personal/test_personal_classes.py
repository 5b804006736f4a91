"""A personal model keeps the classes that its client cannot test, and is never one that scores worse."""

import numpy as np
import pytest
from sklearn.metrics import balanced_accuracy_score, recall_score

from edgetrain.contracts import SAMPLE_WEIGHT
from edgetrain.models.evaluation.personal_words import describe_personal_model
from edgetrain.models.personal import contest, training
from edgetrain.models.personal.classes import ClassCounts, find_scarce
from edgetrain.models.personal.examples import Examples
from edgetrain.models.personal.step import make_personal_model
from edgetrain.models.personal.veto import is_vetoed
from tests.helpers import boosting
from tests.helpers.personal_programs import BROKEN, draw, draw_pumps, make_layer, make_trees, train


@pytest.fixture(scope="module", params=[make_trees, make_layer])
def pumps(request):
    program = request.param("classification", 3, weighted=True)
    return program, train(program, draw_pumps(900, 0))


@pytest.mark.parametrize("has_taken_part", [True, False])
@pytest.mark.parametrize("breaks", [0, 3])
def test_a_hot_pump_that_has_hardly_broken_still_finds_breaks(pumps, has_taken_part, breaks):
    program, shared = pumps
    own = draw_pumps(200, 1, is_hot=True, breaks=breaks)
    held = draw_pumps(30, 2, is_hot=True, breaks=0) if has_taken_part else None
    made = make_personal_model(program, shared, own, held, has_taken_part=has_taken_part)
    new = draw_pumps(900, 3, is_hot=True)
    before, after = (program.infer(one, new.x) for one in (shared, made.weights))
    of_shared, of_personal = (recall_score(new.y["y"], one.argmax(1), average=None) for one in (before, after))
    assert of_shared[0] < 0.2 < 0.8 < of_personal[0]
    assert of_personal[BROKEN] > 0.9
    np.testing.assert_allclose(after[:, BROKEN], before[:, BROKEN], atol=1e-4)
    np.testing.assert_allclose(after[:, :BROKEN].mean(1), before[:, :BROKEN].mean(1), atol=1e-4)
    sentence = describe_personal_model("It", made.choice, made.reason, made.scarce)
    assert f'too few examples to test a model on "{program.spec.labels[BROKEN]}", so its model keeps' in sentence


def test_with_a_single_class_the_shared_model_stays(pumps):
    program, shared = pumps
    own, held = (draw_pumps(count, count, is_hot=True) for count in (600, 90))
    made = make_personal_model(program, shared, *(one.select(one.y["y"] == 0) for one in (own, held)))
    assert (made.choice, made.reason, len(made.scarce)) == ("shared", "scarce_classes", 2)
    assert boosting.join_bytes(made.weights) == boosting.join_bytes(shared)


def test_examples_without_a_weight_do_not_test_a_class(pumps):
    program, shared = pumps
    x, y = draw_pumps(300, 1, is_hot=True)
    assert not make_personal_model(program, shared, (x, y), has_taken_part=False).scarce
    weighted = {**y, SAMPLE_WEIGHT: np.float32(y["y"] != BROKEN)}
    assert len(make_personal_model(program, shared, (x, weighted), has_taken_part=False).scarce) == 1


def test_a_model_that_was_trained_alone_does_not_compete_without_a_class(pumps, monkeypatch):
    program, shared = pumps
    monkeypatch.setattr(training, "MIN_EXAMPLES_FOR_TREES", 0)
    monkeypatch.setattr(training, "MAX_SHARED_SHARE", 1)
    monkeypatch.setattr(contest, "MIN_GAIN", -np.inf)
    for breaks, choice in ((None, "alone"), (0, "continued")):
        own, held, many = (draw_pumps(count, count, is_hot=True, breaks=breaks) for count in (100, 60, 900))
        assert make_personal_model(program, shared, own, held, alone=train(program, many)).choice == choice


@pytest.mark.parametrize("make", [make_trees, make_layer])
def test_a_label_that_is_never_present_keeps_its_scores(make):
    program = make("multilabel", 2)

    def draw_labels(count, **options):
        x, y = draw_pumps(count, count, **options)
        return Examples(x, {"y": np.float32(y["y"][:, None] == [1, BROKEN])})

    shared = train(program, draw_labels(900))
    made = make_personal_model(program, shared, *(draw_labels(count, is_hot=True, breaks=0) for count in (200, 40)))
    x, y = draw_labels(500, is_hot=True)
    before, after = (program.infer(one, x) for one in (shared, made.weights))
    np.testing.assert_allclose(after[:, 1], before[:, 1], atol=1e-5)
    assert np.mean((after[:, 0] > 0) == y["y"][:, 0]) > np.mean((before[:, 0] > 0) == y["y"][:, 0]) + 0.15


@pytest.mark.parametrize(
    ("examples", "judging", "recall", "is_scarce"),
    [(4, 50, 1, True), (30, 19, 1, True), (30, 20, 1, False), (100, 0, 1, False), (30, 0, 0, False), (9, 0, 0, True)],
)
def test_a_class_is_scarce_with_few_examples_or_if_it_is_rare_and_untested(examples, judging, recall, is_scarce):
    def count(common, rare):
        have = np.repeat([[[True, False]], [[False, True]]], [common, rare], 0)
        return ClassCounts(have, have * [1.0, recall])

    spec = make_trees("classification", 2).spec
    assert find_scarce(spec, count(600, examples), count(60, judging)).tolist() == [[False, is_scarce]]


def draw_failures(count, seed, base):
    """Return examples that fail more often the larger they are. `base` is the logit of the smallest."""
    x = draw_pumps(count, seed).x
    rng = np.random.default_rng(seed + 1)
    x[:, 0] = rng.random(count)
    return Examples(x, {"y": np.float32(rng.random(count) < 1 / (1 + np.exp(-base - 8 * x[:, 0])))})


def test_a_lower_loss_does_not_outweigh_a_worse_score(monkeypatch):
    program = make_trees("classification", 2, thresholds=(0.85, 0.15), metrics=("balanced_accuracy",))
    shared = train(program, draw_failures(2000, 0, -7.5))
    own, held, new = (draw_failures(count, count, -10) for count in (1500, 1501, 6000))

    def score(weights):
        logits = program.infer(weights, new.x)
        return balanced_accuracy_score(new.y["y"], logits[:, 1] - logits[:, 0] > np.log(0.15 / 0.85))

    made = make_personal_model(program, shared, own, held)
    assert (made.choice, made.reason, made.scarce) == ("shared", "worse_score", ())
    assert made.measure() == pytest.approx(made.measure(instead=shared))

    # Without the contest's veto, the figure that would be reported still keeps the worse model out.
    monkeypatch.setattr(contest, "is_vetoed", lambda *_: False)
    unchecked = make_personal_model(program, shared, own, held)
    assert (unchecked.choice, unchecked.reason) == ("shared", "worse_score")
    assert score(unchecked.folds[0].weights) < score(unchecked.weights) - 0.05


def test_a_better_accuracy_does_not_outweigh_a_lost_class():
    program = make_trees("classification", 2)
    shared = train(program, draw_failures(2000, 0, -6))
    examples = draw_failures(2000, 1, -10)
    never_fails = {**shared, "bias": shared["bias"] - 99}
    answers = (program.infer(one, examples.x).argmax(1) for one in (shared, never_fails))
    of_shared, of_constant = (np.mean(one == examples.y["y"]) for one in answers)
    assert of_constant > of_shared
    assert is_vetoed(program, shared, [(never_fails, examples)])
    assert not is_vetoed(program, shared, [(shared, examples)])


def test_a_larger_error_is_vetoed():
    program = make_trees()
    examples = draw(program, 400, 0)
    good = train(program, examples)
    bad = {**good, "bias": good["bias"] + 1}
    assert is_vetoed(program, good, [(bad, examples)])
    assert not is_vetoed(program, bad, [(good, examples)])
