"""The local step for trees and solved layers."""

from collections import Counter

import numpy as np
import pytest
from sklearn.metrics import balanced_accuracy_score, mean_absolute_error

from edgetrain.contracts import SAMPLE_WEIGHT, InputSpec, TensorSpec
from edgetrain.contracts.learners import RescaledLinear
from edgetrain.datasets.logs.labelled import cut_labelled
from edgetrain.errors import DataInvalid, UsageError
from edgetrain.federated.learners.linear.relative import compute_forecast
from edgetrain.federated.learners.registry import add_learner
from edgetrain.inputs.audio.spec import Sound
from edgetrain.inputs.logs.spec import Windows
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from edgetrain.models.personal import training
from edgetrain.models.personal.copies import drop_copies
from edgetrain.models.personal.examples import Examples
from edgetrain.models.personal.folds import split_examples
from edgetrain.models.personal.step import make_personal_model
from edgetrain.models.runtime.frozen import answers_of
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.models.runtime.metrics.tallies import examples_of, metrics_of
from edgetrain.tasks.export.tables.graphs import export_trees
from tests.helpers import boosting, linear
from tests.helpers.personal_programs import draw, make_layer, make_trees, train

KINDS = [("regression", 1), ("regression", 2), ("classification", 2), ("classification", 4), ("multilabel", 2)]


def measure_error(program, weights, examples):
    answers = program.infer(weights, examples.x)
    labels = examples.y["y"]
    if program.spec.kind == "regression":
        return mean_absolute_error(labels, answers)
    return np.mean(labels != (answers > 0 if program.spec.kind == "multilabel" else answers.argmax(1)))


@pytest.fixture(scope="module")
def trees():
    program = make_trees()
    return program, train(program, draw(program, 800, 0))


@pytest.mark.parametrize("make", [make_trees, make_layer])
@pytest.mark.parametrize(("kind", "labels"), KINDS)
@pytest.mark.parametrize("has_taken_part", [True, False])
def test_a_client_that_differs_gets_a_better_model(make, kind, labels, has_taken_part):
    program = make(kind, labels)
    shared = train(program, draw(program, 800, 0))
    own, held, new = (draw(program, count, count, is_odd=True) for count in (230, 30, 500))
    made = make_personal_model(program, shared, own, held if has_taken_part else None, has_taken_part=has_taken_part)
    assert (made.choice != "shared", made.reason) == (True, None)
    assert measure_error(program, made.weights, new) < measure_error(program, shared, new) / 2
    assert {name: one.dtype for name, one in made.weights.items()} == {name: one.dtype for name, one in shared.items()}
    assert examples_of(made.tally()) == (30 if has_taken_part else 230)


@pytest.mark.parametrize(("kind", "labels"), KINDS)
@pytest.mark.parametrize("version", [1, 2])
def test_personal_trees_answer_alike_in_litert_and_onnx(kind, labels, version):
    program = make_trees(kind, labels, version)
    shared = train(program, draw(program, 400, 0))
    own, held, new = (draw(program, count, count, is_odd=True) for count in (100, 30, 200))
    weights = make_personal_model(program, shared, own, held).weights
    assert len(weights["roots"]) > len(shared["roots"])
    frozen = program.learner.export(weights)
    wanted = program.infer(weights, new.x)
    np.testing.assert_allclose(answers_of(frozen, new.x), wanted, atol=1e-4)
    session = load_onnx_runtime().InferenceSession(export_trees(program.spec, weights, frozen))
    np.testing.assert_allclose(session.run(None, {"input": new.x})[0], wanted, atol=1e-4)


def test_a_layer_keeps_its_rescaling_and_its_single_logit():
    class Rescaled(linear.Program):
        def infer(self, weights, x):
            return super().infer(weights, x) * 50 - 7

    program = Rescaled(make_layer(settings=RescaledLinear(scale=50, offset=-7)).spec)
    single = make_layer("classification", 2, outputs=1)
    single = linear.Program(single.spec.model_copy(update={"loss": "binary_crossentropy"}))
    for one in (program, single):
        shared = train(one, draw(one, 800, 0))
        own, held, new = (draw(one, count, count, is_odd=True) for count in (150, 30, 500))
        trainer = training.LocalTrainer(one, shared, None, one.spec.client, 0, "", None, float)
        _, corrected, refitted = trainer.continue_shared(own).models
        if one is program:
            assert max(measure_error(one, model, new) for model in (corrected, refitted)) < 0.02
        else:
            assert np.mean((one.infer(refitted, new.x)[:, 0] > 0) == new.y["y"]) > 0.9
        assert make_personal_model(one, shared, own, held).choice != "shared"


def test_a_forecast_is_refitted_in_units_of_its_usual_change(monkeypatch):
    monkeypatch.setattr(training, "MAX_SHARED_SHARE", -1)  # so that training alone cannot win

    class Forecast(linear.Program):
        def infer(self, weights, x):
            return compute_forecast(super().infer(weights, x[:, :10]), *np.hsplit(x[:, 10:], 3))

    plain = make_layer().spec
    wider = plain.model_copy(update={"x": TensorSpec(name="x", shape=(13,))})
    program = Forecast(add_learner(wider, RescaledLinear(is_relative=True)))

    def draw_windows(count, *, is_odd):
        x, y = draw(program, count, count, is_odd=is_odd)
        change, last = np.random.default_rng(0).integers(0, 50, (2, count, 1))  # some windows are flat
        references = np.hstack([change, last, 0 * last])
        return Examples(np.float32(np.hstack([x, references])), {"y": compute_forecast(y["y"], change, last, 0)})

    shared = train(program, draw_windows(800, is_odd=False))
    new = draw_windows(500, is_odd=True)
    made = make_personal_model(program, shared, draw_windows(200, is_odd=True), draw_windows(30, is_odd=True))
    assert made.choice == "continued"
    assert measure_error(program, made.weights, new) < measure_error(program, shared, new) / 10


def test_it_is_deterministic_and_leaves_the_shared_weights_unchanged(trees):
    program, shared = trees
    before = boosting.join_bytes(shared)
    own, held = (draw(program, count, count, is_odd=True) for count in (100, 30))
    one, other = (make_personal_model(program, shared, own, held, seed=3, client="a").weights for _ in range(2))
    assert boosting.join_bytes(one) == boosting.join_bytes(other) != before == boosting.join_bytes(shared)


@pytest.mark.parametrize(
    ("own", "held", "options", "reason"),
    [
        (100, 0, {}, "no_held_out_examples"),
        (9, 30, {}, "too_few_examples"),
        (100, 4, {}, "too_few_examples"),
        (0, 0, {"has_taken_part": False}, "too_few_examples"),
        (100, 30, {"until": 5, "clock": lambda: 6}, "out_of_time"),
    ],
)
def test_the_shared_model_is_kept_with_a_reason(trees, own, held, options, reason):
    program, shared = trees
    parts = (draw(program, count, 1, is_odd=True) for count in (own, held))
    made = make_personal_model(program, shared, *parts, **options)
    assert (made.choice, made.reason, examples_of(made.tally())) == ("shared", reason, held)
    assert boosting.join_bytes(made.weights) == boosting.join_bytes(shared)


def draw_noisy(program, count, seed):
    x, y = draw(program, count, seed)
    return Examples(x, {"y": y["y"] + np.float32(np.random.default_rng(seed + 1).normal(0, 0.3, y["y"].shape))})


@pytest.mark.parametrize("make", [make_trees, make_layer])
def test_clients_that_do_not_differ_keep_the_shared_model(make):
    program = make()
    whole = draw_noisy(program, 60 * 72, 0)
    rows = np.arange(whole.size).reshape(60, 72)
    shared = train(program, whole.select(rows[:, :60].ravel()))
    made = [make_personal_model(program, shared, whole.select(one[:60]), whole.select(one[60:])) for one in rows]
    assert sum(one.choice != "shared" for one in made) <= 5


def test_trees_that_have_seen_the_labels_show_no_difference():
    program = make_trees()
    whole = draw_noisy(program, 20 * 100, 0)
    trainer = training.LocalTrainer(program, train(program, whole), None, program.spec.client, 0, "", None, float)
    alike = [trainer.continue_shared(whole.select(slice(at, None, 20))).difference for at in range(20)]
    assert np.mean(alike) < 0.5
    assert trainer.continue_shared(draw(program, 100, 1, is_odd=True)).difference > 4


@pytest.mark.parametrize("make", [make_trees, make_layer])
@pytest.mark.parametrize("has_taken_part", [True, False])
@pytest.mark.parametrize("is_odd", [True, False])
@pytest.mark.parametrize("rows", [[*range(60)] * 5, [*range(40), *range(20, 60)], np.arange(60).repeat(30)])
def test_copies_change_neither_the_model_nor_its_figure(make, has_taken_part, is_odd, rows):
    program = make()
    shared = train(program, draw(program, 400, 0))
    whole = draw(program, 80, 1, is_odd=True) if is_odd else draw_noisy(program, 80, 1)
    held = whole.select(slice(60, None)) if has_taken_part else None
    once, repeated = (
        make_personal_model(program, shared, whole.select(own), held, has_taken_part=has_taken_part)
        for own in (slice(60), np.array(rows))
    )
    assert (once.choice != "shared", once.copies, repeated.copies) == (is_odd, 0, len(rows) - 60)
    assert boosting.join_bytes(repeated.weights) == boosting.join_bytes(once.weights)
    assert repeated.measure() == once.measure()


def test_held_out_copies_are_no_evidence(trees):
    program, shared = trees
    whole = draw(program, 120, 1, is_odd=True)
    own = whole.select(slice(100))
    assert make_personal_model(program, shared, own, own).reason == "no_held_out_examples"
    four = whole.select(np.arange(100, 104).repeat(9))
    assert make_personal_model(program, shared, own, four).reason == "too_few_examples"
    held = whole.select(slice(100, None))
    seen = whole.select(slice(10))
    once = make_personal_model(program, shared, own, held)
    overlapping = whole.select(np.r_[0:10, 100:120, 100:120])
    made = make_personal_model(program, shared, own, overlapping)
    assert boosting.join_bytes(made.weights) == boosting.join_bytes(once.weights)
    errors = 40 * once.measure()["mean_absolute_error"] + 10 * measure_error(program, shared, seen)
    assert made.measure()["mean_absolute_error"] == pytest.approx(errors / 50, rel=1e-4)
    new = make_personal_model(program, shared, own, overlapping, has_taken_part=False)
    assert examples_of(new.tally()) == 20


def test_examples_that_are_equal_by_chance_all_count(trees):
    program = trees[0]
    rng = np.random.default_rng(0)
    categories = Examples(np.float32(rng.integers(2, size=(200, 3)) + 2), {"y": np.zeros((200, 1), np.float32)})
    idle = draw(program, 200, 0)
    idle.x[::2] = 0
    idle.y["y"][::2] = rng.integers(2, size=(100, 1))
    for examples in (categories, idle):
        found = drop_copies(program.spec, examples.select(slice(150)), examples.select(slice(150, None)))
        assert (found.training.size, found.held_out.size) == (150, 50)


def test_a_copy_with_a_weight_replaces_one_without(trees):
    x, y = draw(trees[0], 20, 0).select(np.tile(np.arange(20), 3))
    examples = Examples(x, {**y, SAMPLE_WEIGHT: np.float32(np.arange(60) // 20)})
    assert drop_copies(trees[0].spec, examples, examples.select(slice(0))).training.y[SAMPLE_WEIGHT].sum() == 20


@pytest.mark.parametrize(("hop", "shift"), [(16, 0), (16, 5), (32, 16), (32, 27), (8, 3)])
def test_windows_of_overlapping_exports_count_once(trees, hop, shift):
    kind = Windows(channels=("a", "b"), rate=50, length=32, hop=hop)
    spec = trees[0].spec.model_copy(update={"input_spec": InputSpec(kind=kind.to_json())})
    log = np.random.default_rng(0).normal(size=(3200, 2)).round(2)
    log[400:440] = log[2800:2840] = 0  # an idle machine repeats itself

    def cut(*stretches):
        pieces = ([(rows / 50, log[rows], np.zeros((len(rows), 1)))] for rows in stretches)
        x = np.concatenate(
            [one.x for piece in pieces for one in cut_labelled(kind, piece, Counter(), are_classes=True)]
        )
        examples = Examples(x, {"y": np.float32(np.arange(len(x)))[:, None]})
        return len(x), drop_copies(spec, examples, examples.select(slice(0))).training.size

    whole, kept = cut(np.arange(3200))
    assert kept == whole
    given, kept = cut(np.arange(2400), np.arange(800 + shift, 3200))
    assert given > 1.4 * whole
    assert abs(kept - whole) <= 32 / hop + 1


def test_a_repeated_sound_goes_with_its_noisy_versions(trees):
    spec = trees[0].spec.model_copy(update={"input_spec": InputSpec(kind=Sound(copies=2).to_json())})
    sounds = draw(trees[0], 60, 0).select(np.r_[0:3, 0, 4:60])
    found = drop_copies(spec, sounds, sounds.select(slice(0))).training
    assert np.array_equal(found.x, sounds.x[np.r_[0:3, 6:60]])


def test_only_held_out_examples_judge(trees):
    program, shared = trees
    own = draw(program, 100, 1, is_odd=True)
    held = draw(program, 30, 2)
    made = make_personal_model(program, shared, own, held)
    assert (made.choice, made.reason) == ("shared", "no_clear_gain")
    assert made.measure() == pytest.approx(evaluate(program, shared, *held), rel=1e-4)


def test_the_figure_is_that_of_choices_without_each_example_and_adds_up(trees):
    program, shared = trees
    own = draw(program, 100, 1, is_odd=True)
    held = draw(program, 30, 2, is_odd=True)
    held.y["y"][:15] = draw(program, 30, 2).y["y"][:15]
    made = make_personal_model(program, shared, own, held)
    errors = 0
    assert sorted(np.concatenate([fold.rows for fold in made.folds])) == [*range(30)]
    for rows, _ in made.folds:
        without = make_personal_model(program, shared, own, held.select(np.setdiff1d(np.arange(30), rows)))
        errors += len(rows) * measure_error(program, without.weights, held.select(rows))
    assert errors / 30 != pytest.approx(measure_error(program, made.weights, held), rel=1e-3)
    halves = made.tally(np.arange(11)) + made.tally(np.arange(11, 30))
    assert metrics_of(program.spec, halves)["mean_absolute_error"] == pytest.approx(errors / 30, rel=1e-4)


def test_training_alone_wins_if_it_is_clearly_best_and_is_not_repeated(trees, monkeypatch):
    program, shared = trees
    monkeypatch.setattr(training, "MIN_EXAMPLES_FOR_TREES", 20)
    own, held = (draw(program, count, count, is_odd=True) for count in (20, 60))
    assert make_personal_model(program, shared, own, held).alone is not None
    expert = train(program, draw(program, 2000, 5, is_odd=True))
    monkeypatch.setattr(training, "train_alone", None)
    made = make_personal_model(program, shared, own, held, alone=expert)
    assert (made.choice, made.weights is expert) == ("alone", True)


def test_a_class_that_a_new_device_lacks_stays_possible():
    program = make_trees("classification", 4)
    shared = train(program, draw(program, 800, 0))
    own = draw(program, 100, 1, is_odd=True)
    made = make_personal_model(program, shared, own.select(own.y["y"] < 3), has_taken_part=False)
    logits = program.infer(made.weights, own.x)
    assert made.choice == "continued"
    assert (logits.max(1) - logits[:, 3]).max() < 20


@pytest.mark.parametrize(
    ("rule", "odds"), [({"thresholds": (0.9, 0.1)}, 1 / 9), ({"class_weight": "balanced", "weighted": True}, 1)]
)
def test_a_client_without_the_rare_class_does_not_unlearn_it(rule, odds):
    program = make_trees("classification", 2, **rule)

    def draw_rare(count, seed):
        x, _ = draw(program, count, seed)
        return Examples(x, {"y": np.float32(x[:, 0] > 0.9)})

    shared = train(program, draw_rare(1500, 0))
    new = draw_rare(1000, 3)
    own, held = (one.select(one.y["y"] == 0) for one in (draw_rare(200, 1), draw_rare(30, 2)))
    logits = program.infer(make_personal_model(program, shared, own, held).weights, new.x)
    assert balanced_accuracy_score(new.y["y"], logits[:, 1] - logits[:, 0] > np.log(odds)) > 0.9


@pytest.mark.parametrize("make", [make_trees, make_layer])
def test_constant_examples_and_those_without_weight_do_no_harm(make):
    program = make(weighted=True)
    shared = train(program, draw(program, 400, 0))
    x, y = draw(program, 1, 1).select(np.zeros(30, int))
    same = Examples(x, {"y": y["y"] + np.linspace(5, 5.001, 30, dtype=np.float32)[:, None]})
    made = make_personal_model(program, shared, same, same)
    assert measure_error(program, made.weights, same) < 0.01
    weightless = Examples(x, {**same.y, SAMPLE_WEIGHT: np.zeros(30, np.float32)})
    assert make_personal_model(program, shared, weightless, same).reason == "too_few_examples"


def test_detectors_and_wrong_labels_are_refused(trees):
    program, shared = trees
    own = draw(program, 30, 1)
    with pytest.raises(DataInvalid, match="holds nan"):
        make_personal_model(program, shared, own, Examples(own.x, {"y": own.y["y"] * np.nan}))
    detector = linear.Program(program.spec.model_copy(update={"kind": "detection"}))
    with pytest.raises(UsageError, match="is a detector"):
        make_personal_model(detector, shared, own, own)


@pytest.mark.parametrize(("ahead", "apart"), [(0, 4), (6, 3)])
def test_a_log_is_tested_on_later_stretches_that_overlap_no_training(trees, ahead, apart):
    kind = Windows(channels=("a",), rate=1, length=8, hop=2, ahead=ahead)
    spec = trees[0].spec.model_copy(update={"input_spec": InputSpec(kind=kind.to_json())})
    splits = split_examples(spec, draw(trees[0], 100, 0))
    assert np.concatenate([one.tested for one in splits]).tolist() == [*range(40, 100)]
    assert [one.tested.min() - one.trained.max() for one in splits] == [apart] * 3


def test_no_copy_of_a_tested_sound_trains(trees):
    spec = trees[0].spec.model_copy(update={"input_spec": InputSpec(kind=Sound(copies=2).to_json())})
    splits = split_examples(spec, draw(trees[0], 60, 0))
    assert sorted(np.concatenate([one.tested for one in splits])) == [*range(0, 60, 3)]
    assert not any(np.isin(one.trained // 3, one.tested // 3).any() for one in splits)
