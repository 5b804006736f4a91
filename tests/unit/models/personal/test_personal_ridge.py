"""The regressions and the choice of the local step, beside scikit-learn and SciPy."""

import numpy as np
import pytest
from scipy.stats import ttest_rel
from sklearn import linear_model

from edgetrain.models.personal import ridge
from edgetrain.models.personal.choosing import Judge, is_clear_gain
from edgetrain.models.personal.ridge import PENALTIES, DenseDesign, Ridge


def draw(examples, features=6):
    rng = np.random.default_rng(0)
    x = rng.normal(size=(examples, features)) / np.sqrt(features)
    return (
        x,
        x @ rng.normal(size=(features, 2)) + rng.normal(size=(examples, 2)) * [0.05, 2],
        rng.uniform(0.5, 2, examples),
    )


@pytest.mark.parametrize("is_joint", [True, False])
def test_the_penalty_and_the_weights_are_those_of_scikit_learn(is_joint):
    x, y, weights = draw(40)
    fit = Ridge(DenseDesign(x), weights).fit(y, is_joint=is_joint)
    peer = linear_model.RidgeCV(PENALTIES, fit_intercept=False, alpha_per_target=not is_joint)
    peer.fit(x, y, weights / weights.mean())
    np.testing.assert_allclose(fit.weights, peer.coef_.T, atol=1e-9)
    others = linear_model.Ridge(peer.alpha_, fit_intercept=False).fit(x[1:], y[1:], weights[1:] / weights.mean())
    np.testing.assert_allclose(fit.left_out[0], others.predict(x[:1])[0], atol=1e-9)


@pytest.mark.parametrize("repeats", [1, 3])
def test_many_examples_all_count_and_copies_count_once(monkeypatch, repeats):
    monkeypatch.setattr(ridge, "MAX_SAMPLE", 30)
    x, y, _ = draw(300)
    solver = Ridge(DenseDesign(x.repeat(repeats, 0)), np.ones(300 * repeats), repeats)
    sample = solver.sample // repeats
    penalty = linear_model.RidgeCV(PENALTIES, fit_intercept=False).fit(x[sample], y[sample]).alpha_
    wanted = linear_model.Ridge(penalty, fit_intercept=False).fit(x, y).coef_.T
    np.testing.assert_allclose(solver.fit(y.repeat(repeats, 0), is_joint=True).weights, wanted, atol=1e-7)


def test_a_gain_is_measured_as_in_a_paired_t_test():
    pairs = np.random.default_rng(0).random((200, 2, 12))
    wanted = ttest_rel(pairs[:, 1], pairs[:, 0], axis=1).statistic * np.sqrt(12 / 11)
    assert [Judge().measure_gain(*pair) for pair in pairs] == pytest.approx(wanted)
    assert [Judge(repeats=3).measure_gain(*pair.repeat(3, 1)) for pair in pairs] == pytest.approx(wanted)


@pytest.mark.parametrize(
    ("gain", "difference", "is_clear"), [(1.5, 0, False), (1.5, 1, True), (2.5, -9, True), (0.4, 9, False)]
)
def test_training_examples_can_support_a_gain_but_neither_replace_nor_refute_it(gain, difference, is_clear):
    assert is_clear_gain(gain, lambda: difference) == is_clear


def test_being_surer_of_easy_examples_is_no_clear_gain():
    losses = np.array([[0.001] * 20, [0.002] * 20])
    assert is_clear_gain(Judge().measure_gain(*losses), lambda: 9)
    assert not is_clear_gain(Judge(min_spread=0.15).measure_gain(*losses), lambda: 9)


def test_equal_candidates_share_the_weight_and_one_huge_loss_gets_none():
    losses = np.array([[9.0] * 10, [1.0] * 10, [1.0] * 10, [1e100] + [1.0] * 9])
    np.testing.assert_allclose(Judge().weigh_candidates(losses), [0, 0.5, 0.5, 0], atol=1e-9)
