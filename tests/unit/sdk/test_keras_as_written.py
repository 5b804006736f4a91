"""A Keras model trains with labels in its output's shape or between 0 and 1, and learns the true cause of a refusal."""

import io

import keras
import numpy as np
import pandas as pd
import pytest
import tensorflow as tf
from keras import Input, Sequential, layers

import edgetrain
from edgetrain.errors import EdgetrainError

pytestmark = pytest.mark.tensorflow

RNG = np.random.default_rng(0)
X = RNG.normal(size=(96, 4)).astype(np.float32)
SERIES = RNG.normal(size=(96, 5, 2)).astype(np.float32)
RATINGS = 1 / (1 + np.exp(-2 * X[:, 0]))


def build(shape, *parts, loss, rate=0.3, **more):
    keras.utils.set_random_seed(0)
    model = Sequential([Input(shape), *parts])
    model.compile(keras.optimizers.SGD(rate), loss, run_eagerly=True, **more)
    return model


def simulate(task, x, y, *weights, **options):
    """Train on the first 64 examples, and test on the others. Return the result and its notes."""
    notes = []
    data = {"one": (x[:64], y[:64], *(one[:64] for one in weights))}
    options = {"rounds": 1, "epochs": 1, **options}
    result = edgetrain.simulate(task, data=data, test=(x[64:], y[64:]), processes=1, say=notes.append, **options)
    return result, " ".join(notes)


def flatten(model):
    return np.concatenate([weight.ravel() for weight in model.get_weights()])


def test_a_forecast_of_steps_and_channels_keeps_its_shape():
    y = 3 * SERIES[:, :3] + np.arange(3, dtype=np.float32)[:, None]
    model = build((5, 2), layers.Flatten(), layers.Dense(6), layers.Reshape((3, 2)), loss="mse", metrics=["mae"])
    result, _ = simulate(model, SERIES, y, labels=["heat", "wind"], epochs=20)
    expected = result.keras_model().predict(SERIES[64:], verbose=0)
    predictions = result.predict(SERIES[64:])
    np.testing.assert_allclose(predictions.values, expected, atol=1e-5)
    assert np.asarray(predictions).shape == (32, 3, 2)
    predictions.write(text := io.StringIO())
    assert text.getvalue().startswith("line,step,heat,wind\n")
    found = result.verdict.assessment
    assert found.scores["mean_absolute_error"] == pytest.approx(np.abs(expected - y[64:]).mean(), rel=1e-3)
    assert found.baseline["root_mean_squared_error"] == pytest.approx(np.sqrt(y[64:].var(0).mean()), rel=1e-4)
    assert found.numbers.keys() == {"heat", "wind"}
    assert not result.verdict.is_poor


def test_padding_and_weights_of_steps_count_as_in_keras():
    x = SERIES.copy()
    x[::2, 3:] = 0
    weights = RNG.uniform(0.5, 2, (96, 5)).astype(np.float32)
    model = build((5, 2), layers.Masking(), layers.Dense(2), loss="mse")
    result, _ = simulate(model, x, SERIES[..., ::-1], weights, batch_size=64)
    model.train_on_batch(x[:64], SERIES[:64, :, ::-1], weights[:64])
    np.testing.assert_allclose(flatten(result.keras_model()), flatten(model), atol=1e-4)


def test_an_autoencoder_is_not_compared_with_copying_but_a_denoising_one_is():
    model = build((4,), layers.Dense(3), layers.Dense(4), loss="mse")
    assert not simulate(model, X, X, epochs=10)[0].verdict.assessment.naive
    assert simulate(model, X + np.float32(0.1) * X[::-1], X)[0].verdict.assessment.naive


def test_ratings_are_predicted_as_numbers_and_their_accuracy_is_that_of_the_likelier_side():
    model = build((4,), layers.Dense(1, "sigmoid"), loss="binary_crossentropy", metrics=["accuracy"])
    result, _ = simulate(model, X, RATINGS, epochs=10)
    answers = result.keras_model().predict(X[64:], verbose=0)
    np.testing.assert_allclose(result.predict(X[64:]).values, answers, atol=1e-5)
    loss = float(keras.losses.BinaryCrossentropy()(RATINGS[64:, None], answers))
    assert result.history["loss"][-1] == pytest.approx(loss, rel=1e-3)
    accuracy = np.mean((answers[:, 0] > 0.5) == (RATINGS[64:] > 0.5))
    assert result.history["binary_accuracy_share"][-1] == pytest.approx(accuracy)
    assert result.verdict.summary.startswith("Its binary accuracy is")
    assert not result.verdict.is_poor


def test_smoothed_classes_have_the_accuracy_of_their_likeliest():
    classes = X[:, :3].argmax(1)
    model = build((4,), layers.Dense(3, "softmax"), loss="categorical_crossentropy", metrics=["accuracy"])
    result, _ = simulate(model, X, 0.1 + 0.7 * np.eye(3)[classes])
    accuracy = np.mean(result.predict(X[64:]).values.argmax(1) == classes[64:])
    assert result.history["categorical_accuracy_share"][-1] == pytest.approx(accuracy)


def test_a_task_file_learns_ratings_with_the_remedy_of_its_refusal(tmp_path):
    source = 'import keras\nloss = "binary_crossentropy"\n'
    source += 'model = keras.Sequential([keras.Input((4,)), keras.layers.Dense(1, "sigmoid")])\n'
    (file := tmp_path / "ratings.py").write_text(source)
    frame = pd.DataFrame(X).add_prefix("x").assign(label=RATINGS)
    for data in ({"one": frame}, {"one": (X, RATINGS)}):
        with pytest.raises(EdgetrainError, match='labels between 0 and 1 need kind = "regression"'):
            edgetrain.simulate(file, data=data, progress=False)
    file.write_text(source + 'kind = "regression"\n')
    result, _ = simulate(file, X, RATINGS)
    loss = keras.losses.BinaryCrossentropy()(RATINGS[64:, None], result.predict(X[64:]).values)
    assert result.history["loss"][-1] == pytest.approx(float(loss), rel=1e-3)


def test_batch_normalisation_in_parts_is_noted_and_its_remedy_gives_the_step_of_keras():
    model = build((4,), layers.Dense(8, "relu"), layers.BatchNormalization(), layers.Dense(1), loss="mse", rate=0.1)
    assert "pass program_batch=64 with a Keras model" in simulate(model, X, X[:, :1], batch_size=64)[1]
    result, notes = simulate(model, X, X[:, :1], batch_size=64, program_batch=64)
    assert "program_batch" not in notes
    model.train_on_batch(X[:64], X[:64, :1])
    np.testing.assert_allclose(flatten(result.keras_model()), flatten(model), atol=1e-4)


def build_classifier(**more):
    return build((4,), layers.Dense(1, "sigmoid"), loss="binary_crossentropy", **more)


FLAGS = (X[:, 0] > 0).astype(np.int32)
REFUSED = {
    r"Precision\(thresholds=0.3\).*thresholds = \{1: 0.3\}": lambda: simulate(
        build_classifier(metrics=[keras.metrics.Precision(thresholds=0.3)]), X, FLAGS
    ),
    "data is a tf.data.Dataset.*as_numpy_iterator": lambda: edgetrain.simulate(
        build_classifier(), data=tf.data.Dataset.from_tensor_slices((X, FLAGS)).batch(8)
    ),
    "client one is a tf.data.Dataset": lambda: edgetrain.simulate(
        build_classifier(), data={"one": tf.data.Dataset.from_tensor_slices((X, FLAGS))}
    ),
    "between 0 and 1, and the model returns logits": lambda: simulate(
        build((4,), layers.Dense(1), loss=keras.losses.BinaryCrossentropy(from_logits=True)), X, RATINGS
    ),
    "class_weight= cannot be combined with labels between 0 and 1": lambda: simulate(
        build_classifier(), X, RATINGS, class_weight={0: 1, 1: 2}
    ),
    r"y has the shape \[32, 5\]: expected \[32, 5, 2\], as the model's output": lambda: simulate(
        build((5, 2), layers.Dense(2), loss="mse"), SERIES, SERIES[..., 0]
    ),
    r"^the model's output has size 2: expected 3": lambda: simulate(
        build((4,), layers.Dense(2), loss="mse"), X, X[:, :3], labels=["a", "b", "c"]
    ),
    r"input has the shape \(None, 3\), and an example \(5, 2\)": lambda: simulate(
        build((None, 3), layers.LSTM(1), loss="mse"), SERIES, X[:, :1]
    ),
    r"has the shape \(None, 2\), and clients train on examples of one size": lambda: edgetrain.simulate(
        build((None, 2), layers.LSTM(1), loss="mse"), progress=False
    ),
    "program_batch is 0: expected a whole number from 1": lambda: simulate(
        build_classifier(), X, FLAGS, program_batch=0
    ),
}


@pytest.mark.parametrize("cause", REFUSED)
def test_a_refusal_names_the_true_cause(cause):
    with pytest.raises(EdgetrainError, match=cause):
        REFUSED[cause]()
