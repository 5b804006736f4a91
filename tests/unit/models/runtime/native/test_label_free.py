"""Label-free clipping: an example's gradient keeps its bound in every engine, and its factor ignores its label."""

from functools import cache, partial

import numpy as np
import pytest
from keras import Input, Sequential, layers
from scipy.special import softmax

from edgetrain.contracts import (
    SAMPLE_WEIGHT,
    ClientSettings,
    ExamplePrivacy,
    InputSpec,
    LabelScale,
    TensorSpec,
)
from edgetrain.models.runtime import private_steps
from edgetrain.models.runtime.label_free import MAX_ERROR, add_clip_norms, has_surprising_labels
from edgetrain.models.runtime.native.engine import NativeEngine
from edgetrain.models.runtime.private_steps import CLIP_NORMS, UNITS, NoisyGradients
from edgetrain.models.runtime.steps import Batch, Rule
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.compiler import exporting
from edgetrain.tasks.compiler.variables import program_weights
from tests.helpers.engines import reference
from tests.helpers.engines.cases import set_weights
from tests.helpers.models.networks import described

pytestmark = pytest.mark.tensorflow

ENGINES = ["native", "litert"]
#: The units of each dense layer, and how the task differs from a classifier.
KINDS = {
    "two": ((6, 2), {}),
    "logit": ((1,), {"labels": ("no", "yes"), "loss": "binary_crossentropy"}),
    "five": ((5,), {}),
    "flags": ((6, 4), {"kind": "multilabel", "loss": "binary_crossentropy", "y": (TensorSpec(name="y", shape=(4,)),)}),
    "number": (
        (6, 1),
        {
            "kind": "regression",
            "loss": "mean_squared_error",
            "y": (TensorSpec(name="y", shape=(1,)),),
            "label_scale": LabelScale(deviation=3),
        },
    ),
    "weighted": ((6, 2), {"weighted": True, "class_weight": (1.0, 4.0)}),
}


def private(clip_norm, **settings) -> ClientSettings:
    privacy = ExamplePrivacy(clip_norm=clip_norm, noise_multiplier=1, sampling_rate=1)
    return ClientSettings(**{"steps": 1, **settings}, example_privacy=privacy)


SETTINGS = private(0.01)


@cache
def export(kind):
    (*hidden, last), changes = KINDS[kind]

    def build():
        return Sequential([Input((3,)), *(layers.Dense(units, "tanh") for units in hidden), layers.Dense(last)])

    model = exporting.seeded(build, 5)
    spec = exporting.with_layers_of(model, described(model, kind).model_copy(update=changes))
    assert spec.plan
    return exporting.export_program(model, spec), spec, program_weights(model)


def make_program(kind, engine):
    program, spec, weights = export(kind)
    return TrainingProgram(program, spec, engine), weights


class Summed(NoisyGradients):
    """DP-SGD without noise, which keeps the whole numbers of its sum."""

    def __init__(self, spec):
        super().__init__(SETTINGS.example_privacy, spec.weights, 1)
        self.total = np.zeros(spec.parameters, np.int64)

    def noise(self, threads=1):
        return self.total


def sum_gradients(engine, spec, weights, x, y, *, is_label_free=True):
    """Return the clipped sum in units."""
    draws = np.random.default_rng(0)
    batch = Batch.of(x, y)
    if is_label_free:
        batch = batch.convert(partial(add_clip_norms, engine, spec, SETTINGS, draws), 2 * spec.program_batch)
    set_weights(engine, weights)
    summed = Summed(spec)
    with engine.following(Rule()):
        engine.private_step(batch, summed, 0.1, draws)
    return summed.total


def is_within_bound(term) -> bool:
    return sum(int(number) ** 2 for number in term) <= int(UNITS) ** 2


def select(y, rows):
    return {name: values[rows] for name, values in y.items()}


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("kind", ["two", "logit", "five", "flags", "number", "weighted"])
def test_removing_an_example_removes_exactly_its_own_term_which_is_within_the_bound(kind, engine):
    program, weights = make_program(kind, engine)
    spec = program.spec
    rng = np.random.default_rng(0)
    count = 2 * spec.program_batch + 3
    for _ in range(4):
        scaled = {name: values * np.float32(10 ** rng.uniform(-2, 2)) for name, values in weights.items()}
        _, y = reference.examples_for(spec, count, rng, lambda *_: np.zeros((count, 3)))
        x = np.float32(rng.normal(size=(count, 3)) * 10 ** rng.uniform(-6, 12, (count, 1)))
        x[1:5, 0] = np.nan, np.inf, 3e38, 0
        add = partial(sum_gradients, program._engine, spec, scaled)
        total = add(x, y)
        terms = [add(x[[row]], select(y, [row])) for row in range(count)]
        assert all(map(is_within_bound, terms))
        assert total.any()
        for row in rng.choice(count, 3):
            others = np.delete(np.arange(count), row)
            np.testing.assert_array_equal(total - add(x[others], select(y, others)), terms[row])


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("clip_norm", [np.nan, -np.inf, -1.0, 0.0, 1e-300, 1e300, np.inf])
def test_no_clip_norm_of_an_example_makes_its_term_longer(engine, clip_norm):
    program, weights = make_program("five", engine)
    x = np.float32([[3, -2, 1]])
    y = {"y": np.float32([1])}
    add = partial(sum_gradients, program._engine, program.spec, weights, x, is_label_free=False)
    usual = add(y)
    assert is_within_bound(usual)
    assert np.linalg.norm(usual) > 0.999 * UNITS
    np.testing.assert_array_equal(add({**y, CLIP_NORMS: np.array([clip_norm])}), 0 * usual if clip_norm > 1 else usual)


@pytest.mark.parametrize("name", ["vectors", "tiles of 3x3", "other normalisations", "cells", "weighted steps"])
def test_examples_stay_separate_in_any_network_and_with_any_threads(name, library):
    case = reference.case(name)
    spec = case.spec
    assert not spec.noise, "dropout would differ between the calls"
    x, y = reference.examples(name, 11, np.random.default_rng(1))
    engine = NativeEngine(library, spec)
    terms = [sum_gradients(engine, spec, case.weights, x[[row]], select(y, [row])) for row in range(len(x))]
    assert all(is_within_bound(term) and term.any() for term in terms)
    for threads in (1, 3):
        total = sum_gradients(NativeEngine(library, spec, threads=threads), spec, case.weights, x, y)
        np.testing.assert_array_equal(total, sum(terms))


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("kind", ["two", "logit", "five"])
def test_the_expected_term_is_zero_if_labels_follow_the_models_probabilities(kind, engine):
    """So true probabilities are where training comes to rest. With usual clipping they are not."""
    program, weights = make_program(kind, engine)
    for x in np.float32(np.random.default_rng(2).normal(size=(5, 1, 3)) * 3):
        logits = program.infer(weights, x)[0]
        chances = softmax(logits if len(logits) > 1 else [0, *logits])
        add = partial(sum_gradients, program._engine, program.spec, weights, x)
        label_free, usual = (
            np.linalg.norm(
                sum(p * add({"y": np.float32([label])}, is_label_free=is_free) for label, p in enumerate(chances))
            )
            for is_free in (True, False)
        )
        assert label_free < 1e-5 * UNITS
        assert usual > 0.01 * UNITS


@pytest.mark.parametrize("engine", ENGINES)
def test_a_numbers_term_grows_in_proportion_to_its_error_up_to_the_largest(engine):
    program, weights = make_program("number", engine)
    x = np.float32([[1, 2, -1]])
    errors = np.array([-9, -2, 0.5, 1, 3, 9])
    labels = program.infer(weights, x) + errors[:, None, None] * program.spec.label_scale.deviation
    terms = [sum_gradients(program._engine, program.spec, weights, x, {"y": np.float32(one)}) for one in labels]
    assert np.linalg.norm(terms, axis=1) / UNITS == pytest.approx(np.minimum(abs(errors) / MAX_ERROR, 1), rel=1e-4)


def test_a_tables_long_tail_counts_in_full_up_to_a_larger_error():
    program, weights = make_program("number", "native")
    spec = program.spec.model_copy(update={"input_spec": InputSpec(columns={"columns": []})})
    x = np.float32([[1, 2, -1]])
    labels = program.infer(weights, x) + np.array([1, 9, 30])[:, None, None] * spec.label_scale.deviation
    terms = [sum_gradients(program._engine, spec, weights, x, {"y": np.float32(one)}) for one in labels]
    assert np.linalg.norm(terms, axis=1) / UNITS == pytest.approx([1 / 12, 9 / 12, 1], rel=1e-4)


@pytest.mark.parametrize("engine", ENGINES)
def test_weights_count_up_to_that_of_the_heaviest_class(engine):
    program, weights = make_program("weighted", engine)
    add = partial(sum_gradients, program._engine, program.spec, weights, np.float32([[1, 2, -1]]))
    lengths = [np.linalg.norm(add({"y": np.float32([0]), SAMPLE_WEIGHT: np.float32([one])})) for one in (1, 0, 2, 4, 9)]
    assert np.divide(lengths, lengths[0]) == pytest.approx([1, 0, 2, 4, 4], rel=1e-4)


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize(("round_number", "wanted"), [(2, 0), (3, 0.1)])
def test_training_finds_a_rare_share_from_the_first_label_free_round_on(engine, round_number, wanted, monkeypatch):
    monkeypatch.setattr(private_steps.SecretNoise, "fill", lambda _, out, threads: out.fill(0))
    program, weights = make_program("logit", engine)
    x = np.zeros((10, 3), np.float32)
    y = {"y": np.arange(10) == 0}
    settings = private(0.01, steps=60, learning_rate=75, label_free_from=3)
    trained = program.train(weights, x, y, settings, None, deadline=None, round_number=round_number).weights
    assert softmax([0, *program.infer(trained, x)[0]])[1] == pytest.approx(wanted, abs=0.01)


def test_numbers_without_a_scale_are_clipped_as_usual():
    spec = make_program("number", "litert")[0].spec
    assert has_surprising_labels(spec, SETTINGS)
    assert not has_surprising_labels(spec.model_copy(update={"label_scale": None}), SETTINGS)
