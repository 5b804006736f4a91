"""The local step at clients whose examples share sources."""

import numpy as np
import pytest
from scipy.stats import ttest_rel
from sklearn import linear_model
from sklearn.model_selection import LeaveOneGroupOut, cross_val_predict

from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES, InputSpec
from edgetrain.inputs.audio.spec import Sound
from edgetrain.inputs.logs.spec import Windows
from edgetrain.models.personal.choosing import SOURCE_ERROR_SHARE, Judge
from edgetrain.models.personal.examples import Examples
from edgetrain.models.personal.folds import split_examples
from edgetrain.models.personal.losses import measure_models
from edgetrain.models.personal.ridge import PENALTIES, DenseDesign, Ridge
from edgetrain.models.personal.step import make_personal_model
from edgetrain.models.runtime.metrics.tallies import examples_of
from tests.helpers.personal_programs import draw, make_layer, make_trees, train


def add_sources(examples, sources):
    return Examples(examples.x, {**examples.y, SOURCES: np.broadcast_to(sources, examples.size).astype(np.int64)})


def draw_patients(program, patients, seed):
    """Return twelve similar visits of each patient, whose label a coin has decided."""
    rng = np.random.default_rng(seed)
    x = draw(program, patients, seed).x.repeat(12, 0)
    x[:, 0] += rng.normal(0, 0.002, len(x))
    labels = np.float32(rng.integers(2, size=patients)).repeat(12)
    return add_sources(Examples(x, {"y": labels}), (1000 * seed + np.arange(patients)).repeat(12))


@pytest.fixture(scope="module")
def layer():
    program = make_layer()
    return program, train(program, draw(program, 800, 0))


def test_a_model_that_recognises_patients_neither_wins_nor_states_a_figure_above_chance():
    program = make_trees("classification", 2)
    shared = train(program, draw_patients(program, 300, 99).select(slice(None, None, 12)))
    clients = [draw_patients(program, 20, seed) for seed in range(8)]

    def make_all(examples):
        made = [make_personal_model(program, shared, one, has_taken_part=False) for one in examples]
        return sum(one.choice != "shared" for one in made), np.mean([one.measure()["accuracy"] for one in made])

    switched, accuracy = make_all(one.drop_sources() for one in clients)
    assert (switched, accuracy > 0.9) == (8, True)
    switched, accuracy = make_all(clients)
    assert (switched <= 1, abs(accuracy - 0.5) < 0.08) == (True, True)


@pytest.mark.parametrize(("tested", "sources"), [(40, 10), (8, 2), (0, 0)])
def test_a_client_that_differs_gets_its_model_however_few_of_its_sources_are_held_out(layer, tested, sources):
    program, shared = layer
    own = add_sources(draw(program, 200, 1, is_odd=True), np.arange(200) // 4)
    held = add_sources(draw(program, 40, 2, is_odd=True), 100 + np.arange(40) // 4).select(slice(tested))
    made = make_personal_model(program, shared, own, held)
    assert (held.count_sources(), made.choice != "shared", examples_of(made.tally())) == (sources, True, tested)


@pytest.mark.parametrize("has_taken_part", [True, False])
def test_a_client_that_is_one_person_gets_the_model_that_it_would_get_without_sources(layer, has_taken_part):
    program, shared = layer
    parts = [draw(program, count, count, is_odd=True) for count in (100, 30)]
    plain = make_personal_model(program, shared, *parts, has_taken_part=has_taken_part)
    made = make_personal_model(program, shared, *(add_sources(one, 7) for one in parts), has_taken_part=has_taken_part)
    assert (made.choice != "shared", made.measure()) == (True, plain.measure())
    np.testing.assert_equal(made.weights, plain.weights)


def test_one_person_who_has_wholly_trained_gets_a_model_and_no_figure(layer):
    program, shared = layer
    made = make_personal_model(program, shared, add_sources(draw(program, 100, 1, is_odd=True), 7))
    assert (made.choice != "shared", made.measure()) == (True, {})


def test_held_out_examples_of_a_source_that_trains_show_no_gain(layer):
    program, shared = layer
    own, held = (add_sources(draw(program, count, count, is_odd=True), np.arange(count) % 20) for count in (100, 40))
    made = make_personal_model(program, shared, own, held)
    assert (made.choice != "shared", made.measure()) == (True, made.measure(instead=shared))


@pytest.mark.parametrize("kind", [None, Sound(copies=2), Windows(channels=("a",), rate=1, length=8, hop=2)])
def test_no_split_divides_a_source(layer, kind):
    program, _ = layer
    spec = program.spec.model_copy(update={"input_spec": InputSpec(kind=kind.to_json()) if kind else InputSpec()})
    sources = np.random.default_rng(0).permutation(13).repeat(9)
    splits = split_examples(spec, add_sources(draw(program, len(sources), 0), sources))
    assert len(splits) >= 3
    assert not any(np.isin(sources[one.trained], sources[one.tested]).any() for one in splits)


def test_a_ridge_regression_leaves_out_whole_sources_as_scikit_learn_does():
    rng = np.random.default_rng(0)
    sources = rng.integers(12, size=40)
    x = rng.normal(size=(40, 6)) / 9 + rng.normal(size=(12, 6))[sources] / 3
    y = x[:, :1] + rng.normal(0, 0.3, (12, 1))[sources]
    fit = Ridge(DenseDesign(x), np.ones(40), sources=sources).fit(y, is_joint=True)
    peers = [linear_model.Ridge(penalty, fit_intercept=False) for penalty in PENALTIES]
    left_out = np.array([cross_val_predict(one, x, y[:, 0], groups=sources, cv=LeaveOneGroupOut()) for one in peers])
    best = np.square(left_out - y[:, 0]).sum(1).argmin()
    np.testing.assert_allclose(fit.left_out[:, 0], left_out[best], atol=1e-9)
    np.testing.assert_allclose(fit.weights[:, 0], peers[best].fit(x, y[:, 0]).coef_, atol=1e-9)


@pytest.mark.parametrize("rows", [5, 50])
def test_more_rows_of_the_same_sources_make_no_gain_clearer(rows):
    losses = np.random.default_rng(0).random((2, 6))
    wanted = ttest_rel(losses[1], losses[0]).statistic / SOURCE_ERROR_SHARE
    gain = Judge(sources=np.arange(6).repeat(rows)).measure_gain(*losses.repeat(rows, 1))
    assert gain == pytest.approx(wanted)
    assert Judge(sources=np.zeros(rows)).measure_gain(np.zeros(rows), np.ones(rows)) == 0


def test_the_examples_judge_by_their_weights(layer):
    program, shared = layer
    examples = draw(program, 4, 1)
    weighted = Examples(examples.x, {**examples.y, SAMPLE_WEIGHT: np.float32([0, 10, 10, 20])})
    plain, found = (measure_models(program, [shared], one, np.ones(1))[0] for one in (examples, weighted))
    np.testing.assert_allclose(found, plain * [0, 1, 1, 2])
