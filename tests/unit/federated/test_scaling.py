"""The centres and scales of a private run: what an example can add to them, what they find,
and how they fold into a model.
"""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.extra.numpy import arrays

from edgetrain.contracts import InputSpec, TensorSpec
from edgetrain.contracts.scaling import Scaling
from edgetrain.errors import DataInvalid
from edgetrain.federated.scaling.estimators import FeatureEstimator
from edgetrain.federated.scaling.layout import find_layout
from edgetrain.federated.scaling.scaler import Scaler
from edgetrain.inputs import Sound
from tests.helpers import linear
from tests.helpers.scaling import COLUMNS, LABEL, draw_houses, make_table_spec

TABLE = make_table_spec()
FEATURES = linear.make_spec(5, 2)
FLOATS = st.floats(width=32, allow_nan=False, allow_infinity=False)
QUICK = settings(max_examples=60, derandomize=True, deadline=None)


def make_scaler(spec, estimate=None) -> Scaler:
    size = find_layout(spec).size
    estimate = np.zeros((3, size), np.float32) if estimate is None else np.float32(estimate)
    return Scaler(spec, Scaling(rounds=1, size=size, label=spec.label_scale), estimate)


def measure(spec, x, y, rounds: int, noise: float):
    """Return the estimate after these rounds, in which the mean of the terms has this noise."""
    rng = np.random.default_rng(0)
    estimate = None
    for _ in range(rounds):
        scaler = make_scaler(spec, estimate)
        mean = scaler.compute_terms(x, y).mean(0).reshape(3, -1)
        estimate = scaler.refine(mean + rng.normal(0, noise, mean.shape), noise)
    return estimate


def answer(weights, x):
    """Compute the table's network as Keras would."""
    kernel, bias, last_kernel, last_bias = (np.float64(one) for one in weights.values())
    normalised = (x - np.array(COLUMNS.means)) / np.sqrt(COLUMNS.variances)
    return LABEL.mean + LABEL.deviation * (np.maximum(normalised @ kernel + bias, 0) @ last_kernel + last_bias)


def test_only_columns_of_numbers_and_the_label_are_scaled():
    layout = find_layout(TABLE)
    assert (layout.places.tolist(), layout.gap_marks.tolist(), layout.labels) == ([0, 4], [1], 1)


def test_three_rounds_find_the_means_and_deviations_within_loose_bounds():
    x, y = draw_houses(4000)
    scaled_x, scaled_y = make_scaler(TABLE, measure(TABLE, x, y, 3, 0.001)).scale_examples(x, y)
    area, age = ((scaled_x - np.array(COLUMNS.means)) / np.sqrt(COLUMNS.variances)).T[[0, 4]]
    is_gap = x[:, 1] == 1
    for z in (area[~is_gap], age, (scaled_y - LABEL.mean) / LABEL.deviation):
        assert abs(z.mean()) < 0.2
        assert 0.5 < z.std() < 1.2
    assert not area[is_gap].any()
    assert np.array_equal(scaled_x[:, 1:4], x[:, 1:4])


def test_the_scale_of_a_column_with_a_rare_large_value_stops_shrinking():
    x, y = draw_houses(4000)
    x[:, 4] = np.where(np.arange(len(x)) % 100 == 0, 100, 0)
    early, late = (measure(TABLE, x, y, rounds, 0.0005)[1, 1] * 29 for rounds in (3, 10))
    assert late == pytest.approx(early, rel=0.1)
    assert late > 0.1 * x[:, 4].std()


def test_much_noise_leaves_the_bounds_nearly_as_they_are():
    centres, scales, _ = measure(TABLE, *draw_houses(100), 3, 3.0)
    assert np.abs(centres).max() < 0.3
    assert np.abs(scales - 1).max() < 0.1


@pytest.mark.parametrize("unit", [0.01, 1, 300])
def test_features_of_any_size_are_centred_and_get_one_length(unit):
    spec = linear.make_spec(200, 2)
    rng = np.random.default_rng(1)
    x = np.float32(unit * (rng.normal(size=200) + 0.2 * rng.normal(size=(1000, 200))))
    z, _ = make_scaler(spec, measure(spec, x, x[:, 0], 5, 0.002)).scale_examples(x, x[:, 0])
    assert np.linalg.norm(z, axis=1).mean() == pytest.approx(FeatureEstimator.LENGTH, rel=0.1)
    assert np.linalg.norm(z.mean(0)) < 0.1 * FeatureEstimator.LENGTH


def test_silence_keeps_its_zeros_and_moves_no_centre():
    of_sound = FEATURES.model_copy(update={"input_spec": InputSpec(kind=Sound().to_json())})
    x = np.float32([[0] * 5, [1] * 5])
    y = np.zeros(2)
    estimate = np.full((3, 5), 2)
    assert make_scaler(of_sound, estimate).scale_examples(x, y)[0].tolist() == [[0] * 5, [-0.5] * 5]
    assert make_scaler(of_sound, estimate).compute_terms(x, y).any(1).tolist() == [False, True]
    assert make_scaler(FEATURES, estimate).scale_examples(x, y)[0][0].tolist() == [-1] * 5


@pytest.mark.parametrize("spec", [TABLE, FEATURES], ids=["table", "features"])
@QUICK
@given(rows=arrays(np.float32, (3, 6), elements=FLOATS), scale=st.sampled_from([1e-30, 0.1, 1e30]))
def test_no_example_adds_more_than_the_norm_1_or_depends_on_another(spec, rows, scale):
    scaler = make_scaler(spec, np.full((3, find_layout(spec).size), scale))
    x = rows[:, :5]
    y = rows[:, 5:]
    terms = scaler.compute_terms(x, y)
    assert (np.linalg.norm(terms, axis=1) <= 1 + 1e-9).all()
    assert np.allclose(terms[:1], scaler.compute_terms(x[:1], y[:1]), rtol=1e-12, atol=0)
    # An error for an extreme example would show that it exists.
    assert all(np.isfinite(part).all() for part in scaler.scale_examples(x, y))


@pytest.mark.parametrize("spec", [TABLE, FEATURES], ids=["table", "features"])
@QUICK
@given(mean=arrays(np.float32, (3, 5), elements=st.floats(-1e6, 1e6, width=32)), noise=st.floats(1e-7, 1e3))
def test_any_sums_give_a_usable_estimate(spec, mean, noise):
    estimate = None
    for _ in range(5):
        estimate = make_scaler(spec, estimate).refine(mean[:, : find_layout(spec).size], noise)
    assert np.isfinite(estimate).all()
    assert (estimate[1] > 0).all()


def test_folded_weights_answer_raw_rows_as_the_trained_ones_answer_scaled_rows():
    rng = np.random.default_rng(2)
    x, _ = draw_houses(50)
    scaler = make_scaler(TABLE, [[-1.4, -0.7, -1.6], [0.07, 0.3, 0.08], [0, 0, 0]])
    trained = {one.name: np.float32(rng.normal(size=one.shape)) for one in TABLE.weights}
    folded = scaler.fold(trained)
    scaled_x, expected = scaler.scale_examples(x, answer(folded, x))
    assert x[:, 1].any()
    assert answer(trained, scaled_x) == pytest.approx(expected, abs=1e-4 * LABEL.deviation)
    for name, values in scaler.unfold(folded).items():
        assert values == pytest.approx(trained[name], abs=1e-4)


@pytest.mark.parametrize(
    ("spec", "estimate", "message"),
    [
        (TABLE, np.ones((3, 4)), "does not fit the model"),
        (TABLE.model_copy(update={"weights": (TensorSpec(name="one", shape=(2,)),)}), np.ones((3, 3)), "does not fit"),
        (TABLE, [[1, 1, 1], [1, 0, 1], [0, 0, 0]], "positive scales"),
        (TABLE, np.full((3, 3), np.nan), "finite centres"),
    ],
)
def test_an_estimate_that_does_not_fit_is_refused(spec, estimate, message):
    with pytest.raises(DataInvalid, match=message):
        make_scaler(spec, estimate)
