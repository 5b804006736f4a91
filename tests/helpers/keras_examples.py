"""Twenty of keras.io's examples in small form, with generated data and each one's kind of layers, loss, optimizer,
metrics and labels.

Dropout has the rate 0 and random augmentation is left out, because Keras draws other random numbers than a client.
`fit` gets dense gradients: with TensorFlow, Keras's Adam squares each occurrence of an embedding's row
instead of their sum.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import keras
import numpy as np
import tensorflow as tf
from keras import Input, Model, Sequential, layers, losses, metrics, ops, optimizers

#: The first half trains, and the second half tests.
ROWS = 32
RNG = np.random.default_rng(0)


@dataclass(frozen=True)
class Example:
    """A compiled model, its data, and the keywords that `fit` and `simulate` both get."""

    model: Any
    x: Any
    y: Any
    keywords: dict[str, Any] = field(default_factory=dict)


EXAMPLES: dict[str, Callable[[], Example]] = {}


def example(build: Callable[[], Example]) -> Callable[[], Example]:
    EXAMPLES[build.__name__] = build
    return build


def draw_numbers(*shape: int) -> Any:
    return RNG.normal(size=(ROWS, *shape)).astype("float32")


def draw_pixels(*shape: int) -> Any:
    return RNG.random((ROWS, *shape), "float32")


def draw_ids(count: int, *shape: int) -> Any:
    return RNG.integers(0, count, (ROWS, *shape))


def cycle_classes(count: int) -> Any:
    return np.arange(ROWS) % count


def make_dropout() -> Any:
    return layers.Dropout(0.0)


def chain(x: Any, *steps: Any) -> Any:
    for step in steps:
        x = step(x)
    return x


# --- tables ---------------------------------------------------------------------------------------------------------


@example
def imbalanced_classification() -> Example:
    model = Sequential(
        [Input((6,)), layers.Dense(8, "relu"), layers.Dense(8, "relu"), make_dropout(), layers.Dense(1, "sigmoid")]
    )
    counts = [
        metrics.FalseNegatives(name="fn"),
        metrics.FalsePositives(name="fp"),
        metrics.TrueNegatives(name="tn"),
        metrics.TruePositives(name="tp"),
    ]
    shares = [metrics.Precision(name="precision"), metrics.Recall(name="recall")]
    model.compile(optimizers.Adam(1e-2), "binary_crossentropy", metrics=counts + shares)
    is_fraud = (cycle_classes(8) == 0).astype("uint8")[:, None]
    return Example(model, draw_numbers(6), is_fraud, {"class_weight": {0: 1 / 14, 1: 1 / 2}})


class Recommender(Model):
    def __init__(self, users: int, movies: int, size: int, **settings: Any) -> None:
        super().__init__(**settings)
        own = {"embeddings_initializer": "he_normal", "embeddings_regularizer": keras.regularizers.l2(1e-6)}
        self.user_embedding = layers.Embedding(users, size, **own)
        self.user_bias = layers.Embedding(users, 1)
        self.movie_embedding = layers.Embedding(movies, size, **own)
        self.movie_bias = layers.Embedding(movies, 1)

    def call(self, pairs: Any) -> Any:
        users = pairs[:, 0]
        movies = pairs[:, 1]
        # The original's tensordot also sums over the batch, which is a known mistake.
        match = ops.sum(self.user_embedding(users) * self.movie_embedding(movies), axis=1, keepdims=True)
        return ops.nn.sigmoid(match + self.user_bias(users) + self.movie_bias(movies))


@example
def collaborative_filtering() -> Example:
    model = Recommender(7, 7, 4)
    model.compile(optimizers.Adam(0.001), losses.BinaryCrossentropy())
    pairs = np.stack(np.divmod(RNG.permutation(49)[:ROWS], 7), axis=1)
    model(pairs)
    return Example(model, pairs, draw_ids(10) / 9)


@example
def structured_data_from_scratch() -> Example:
    x = {"age": 50 + 10 * draw_numbers(1), "chol": 240 + 50 * draw_numbers(1), "sex": draw_ids(2, 1)}
    inputs = {name: Input((1,), name=name, dtype="int64" if name == "sex" else "float32") for name in x}
    encoded = []
    for name in ("age", "chol"):
        normalization = layers.Normalization()
        normalization.adapt(x[name])
        encoded.append(normalization(inputs[name]))
    encoded.append(layers.IntegerLookup(vocabulary=[0, 1], output_mode="multi_hot")(inputs["sex"]))
    output = chain(layers.concatenate(encoded), layers.Dense(8, "relu"), make_dropout(), layers.Dense(1, "sigmoid"))
    model = Model(inputs, output)
    model.compile("adam", "binary_crossentropy", metrics=["accuracy"])
    return Example(model, x, cycle_classes(2))


@example
def deep_and_cross_network() -> Example:
    x = {"elevation": draw_numbers(1), "slope": draw_numbers(1), "soil": draw_ids(5, 1)}
    inputs = {name: Input((1,), name=name) for name in x}
    soil = layers.Flatten()(layers.Embedding(5, 2)(inputs["soil"]))
    first = layers.concatenate([inputs["elevation"], inputs["slope"], soil])
    cross = layers.BatchNormalization()(first * layers.Dense(4)(first) + first)
    deep = chain(first, layers.Dense(8), layers.BatchNormalization(), layers.ReLU(), make_dropout())
    model = Model(inputs, layers.Dense(3, "softmax")(layers.concatenate([cross, deep])))
    model.compile(
        optimizers.Adam(0.001), losses.SparseCategoricalCrossentropy(), metrics=[metrics.SparseCategoricalAccuracy()]
    )
    return Example(model, x, cycle_classes(3))


class GatedResidual(layers.Layer):
    def __init__(self, units: int, **settings: Any) -> None:
        super().__init__(**settings)
        self.hidden = layers.Dense(units, "elu")
        self.dropout = make_dropout()
        self.linear = layers.Dense(units)
        self.gate = layers.Dense(units, "sigmoid")
        self.project = layers.Dense(units)
        self.normalization = layers.LayerNormalization()

    def call(self, x: Any) -> Any:
        hidden = self.dropout(self.hidden(x))
        return self.normalization(self.project(x) + self.linear(hidden) * self.gate(hidden))


@example
def gated_residual_and_variable_selection() -> Example:
    x = {"age": draw_numbers(1), "wage": draw_numbers(1)}
    inputs = {name: Input((1,), name=name) for name in x}
    features = [layers.Dense(4)(one) for one in inputs.values()]
    shares = layers.Dense(2, "softmax")(GatedResidual(4)(layers.concatenate(features)))
    stacked = ops.stack([GatedResidual(4)(one) for one in features], axis=1)
    selected = ops.squeeze(ops.matmul(ops.expand_dims(shares, 1), stacked), axis=1)
    model = Model(inputs, layers.Dense(1, "sigmoid")(selected))
    model.compile(
        optimizers.Adam(0.001), losses.BinaryCrossentropy(), metrics=[metrics.BinaryAccuracy(name="accuracy")]
    )
    return Example(model, x, cycle_classes(2))


# --- series ---------------------------------------------------------------------------------------------------------


@example
def anomaly_autoencoder() -> Example:
    halving = {"kernel_size": 7, "padding": "same", "strides": 2, "activation": "relu"}
    encoder = [layers.Conv1D(8, **halving), make_dropout(), layers.Conv1D(4, **halving)]
    decoder = [layers.Conv1DTranspose(4, **halving), make_dropout(), layers.Conv1DTranspose(8, **halving)]
    model = Sequential([Input((16, 1)), *encoder, *decoder, layers.Conv1DTranspose(1, 7, padding="same")])
    model.compile(optimizers.Adam(0.001), "mse")
    windows = draw_numbers(16, 1)
    return Example(model, windows, windows)


@example
def series_classification_from_scratch() -> Example:
    x = series = Input((12, 1))
    for _ in range(2):
        x = chain(x, layers.Conv1D(4, 3, padding="same"), layers.BatchNormalization(), layers.ReLU())
    model = Model(series, chain(x, layers.GlobalAveragePooling1D(), layers.Dense(2, "softmax")))
    model.compile("adam", "sparse_categorical_crossentropy", metrics=["sparse_categorical_accuracy"])
    return Example(model, draw_numbers(12, 1), cycle_classes(2))


@example
def series_transformer() -> Example:
    series = Input((8, 1))
    attended = layers.MultiHeadAttention(key_dim=4, num_heads=2)(series, series)
    x = chain(attended, make_dropout(), layers.LayerNormalization(epsilon=1e-6)) + series
    x = x + chain(
        x, layers.Conv1D(4, 1, activation="relu"), layers.Conv1D(1, 1), layers.LayerNormalization(epsilon=1e-6)
    )
    pooled = layers.GlobalAveragePooling1D(data_format="channels_first")(x)
    model = Model(series, chain(pooled, layers.Dense(8, "relu"), make_dropout(), layers.Dense(2, "softmax")))
    model.compile(optimizers.Adam(1e-4), "sparse_categorical_crossentropy", metrics=["sparse_categorical_accuracy"])
    return Example(model, draw_numbers(8, 1), cycle_classes(2))


@example
def weather_forecasting() -> Example:
    past = Input((10, 3))
    model = Model(past, chain(past, layers.LSTM(4), layers.Dense(1)))
    model.compile(optimizers.Adam(0.001), "mse")
    return Example(model, draw_numbers(10, 3), draw_numbers(1))


@example
def eeg_classification() -> Example:
    x = signal = Input((16, 1))
    for filters in (4, 8):
        x = chain(x, layers.Conv1D(filters, 3, 2, "same", activation="relu"), layers.BatchNormalization())
    hidden = layers.Dense(8, "relu", kernel_regularizer=keras.regularizers.L2())
    model = Model(signal, chain(x, make_dropout(), layers.Flatten(), hidden, layers.Dense(5, "softmax")))
    measured = [metrics.TopKCategoricalAccuracy(k=3), metrics.AUC(), metrics.Precision(), metrics.Recall()]
    model.compile(optimizers.Adam(0.001, amsgrad=True), losses.CategoricalCrossentropy(), metrics=measured)
    weights = {at: 0.7 + at / 20 for at in range(5)}
    return Example(model, draw_numbers(16, 1), np.eye(5)[cycle_classes(5)], {"class_weight": weights})


# --- images ---------------------------------------------------------------------------------------------------------


def build_convnet(*ending: Any) -> Any:
    convolutions = [
        layers.Conv2D(4, 3, activation="relu"),
        layers.MaxPooling2D(),
        layers.Conv2D(4, 3, activation="relu"),
    ]
    return Sequential([Input((12, 12, 1)), *convolutions, make_dropout(), *ending, layers.Dense(4, "softmax")])


@example
def mnist_convnet() -> Example:
    model = build_convnet(layers.Flatten())
    model.compile("adam", "categorical_crossentropy", metrics=["accuracy"])
    return Example(model, draw_pixels(12, 12, 1), np.eye(4)[cycle_classes(4)])


@example
def denoising_autoencoder() -> Example:
    image = Input((8, 8, 1))
    code = chain(image, layers.Conv2D(4, 3, activation="relu", padding="same"), layers.MaxPooling2D(padding="same"))
    widened = layers.Conv2DTranspose(4, 3, strides=2, activation="relu", padding="same")(code)
    model = Model(image, layers.Conv2D(1, 3, activation="sigmoid", padding="same")(widened))
    model.compile("adam", "binary_crossentropy")
    clean = draw_pixels(8, 8, 1)
    return Example(model, np.clip(clean + 0.4 * draw_numbers(8, 8, 1), 0, 1), clean)


@example
def image_classification_from_scratch() -> Example:
    image = Input((12, 12, 3))
    entry = chain(image, layers.Rescaling(1 / 255), layers.Conv2D(4, 3, 2, "same"), layers.BatchNormalization())
    x = chain(
        entry, layers.Activation("relu"), layers.SeparableConv2D(8, 3, padding="same"), layers.BatchNormalization()
    )
    x = layers.add([layers.MaxPooling2D(3, 2, "same")(x), layers.Conv2D(8, 1, 2, "same")(entry)])
    model = Model(image, chain(x, layers.GlobalAveragePooling2D(), make_dropout(), layers.Dense(1)))
    model.compile(
        optimizers.Adam(3e-4), losses.BinaryCrossentropy(from_logits=True), metrics=[metrics.BinaryAccuracy(name="acc")]
    )
    return Example(model, 255 * draw_pixels(12, 12, 3), cycle_classes(2))


@example
def pet_segmentation() -> Example:
    image = Input((8, 8, 3))
    down = chain(image, layers.Conv2D(4, 3, 2, "same"), layers.BatchNormalization(), layers.Activation("relu"))
    up = chain(down, layers.Conv2DTranspose(4, 3, padding="same"), layers.BatchNormalization(), layers.UpSampling2D(2))
    x = layers.add([up, chain(down, layers.UpSampling2D(2), layers.Conv2D(4, 1, padding="same"))])
    model = Model(image, layers.Conv2D(3, 3, activation="softmax", padding="same")(x))
    model.compile(optimizers.Adam(1e-4), "sparse_categorical_crossentropy")
    return Example(model, draw_pixels(8, 8, 3), draw_ids(3, 8, 8, 1).astype("uint8"))


@example
def mixup() -> Example:
    model = build_convnet(layers.GlobalAveragePooling2D())
    model.compile("adam", "categorical_crossentropy", metrics=["accuracy"])
    share = RNG.beta(0.2, 0.2, (ROWS, 1))
    labels = share * np.eye(4)[cycle_classes(4)] + (1 - share) * np.eye(4)[draw_ids(4)]
    return Example(model, draw_pixels(12, 12, 1), labels)


class DepthToSpace(layers.Layer):
    def call(self, x: Any) -> Any:
        batch, height, width, depth = ops.shape(x)
        blocks = ops.reshape(x, [batch, height, width, 2, 2, depth // 4])
        return ops.reshape(ops.transpose(blocks, [0, 1, 3, 2, 4, 5]), [batch, 2 * height, 2 * width, depth // 4])


@example
def super_resolution() -> Example:
    settings = {"activation": "relu", "kernel_initializer": "orthogonal", "padding": "same"}
    image = Input((None, None, 1))
    model = Model(image, chain(image, layers.Conv2D(8, 5, **settings), layers.Conv2D(4, 3, **settings), DepthToSpace()))
    model.compile(optimizers.Adam(0.001), losses.MeanSquaredError())
    large = draw_pixels(12, 12, 1)
    return Example(model, large[:, ::2, ::2], large)


# --- text -----------------------------------------------------------------------------------------------------------


@example
def text_classification_from_scratch() -> Example:
    words = Input((None,), dtype="int64")
    x = chain(words, layers.Embedding(30, 4), make_dropout(), layers.Conv1D(4, 7, 3, activation="relu"))
    model = Model(words, chain(x, layers.GlobalMaxPooling1D(), layers.Dense(4, "relu"), layers.Dense(1, "sigmoid")))
    model.compile("adam", "binary_crossentropy", metrics=["accuracy"])
    return Example(model, draw_ids(30, 20), cycle_classes(2))


@example
def bidirectional_lstm() -> Example:
    words = Input((None,), dtype="int32")
    first = layers.Bidirectional(layers.LSTM(3, return_sequences=True))
    x = chain(words, layers.Embedding(30, 4), first, layers.Bidirectional(layers.LSTM(3)))
    model = Model(words, layers.Dense(1, "sigmoid")(x))
    model.compile("adam", "binary_crossentropy", metrics=["accuracy"])
    return Example(model, draw_ids(30, 6), cycle_classes(2))


@example
def multi_label_classification() -> Example:
    model = Sequential([layers.Dense(8, "relu"), layers.Dense(8, "relu"), layers.Dense(5, "sigmoid")])
    model.compile("adam", "binary_crossentropy", metrics=["binary_accuracy"])
    frequencies = draw_pixels(12)
    model(frequencies)
    return Example(model, frequencies, draw_ids(2, 5).astype("float32"))


@example
def tickets_with_two_outputs() -> Example:
    """The model of the guide to the functional API. Its texts have fixed lengths here."""
    x = {"title": draw_ids(30, 4), "body": draw_ids(30, 6), "tags": draw_ids(2, 3).astype("float32")}
    inputs = {name: Input(values.shape[1:], name=name) for name, values in x.items()}
    texts = [chain(inputs[name], layers.Embedding(30, 4), layers.LSTM(3)) for name in ("title", "body")]
    joined = layers.concatenate([*texts, inputs["tags"]])
    outputs = {
        "priority": layers.Dense(1, name="priority")(joined),
        "department": layers.Dense(4, name="department")(joined),
    }
    model = Model(inputs, outputs)
    model.compile(
        optimizers.RMSprop(1e-3),
        {
            "priority": losses.BinaryCrossentropy(from_logits=True),
            "department": losses.CategoricalCrossentropy(from_logits=True),
        },
        {"priority": 1.0, "department": 0.2},
    )
    return Example(model, x, {"priority": draw_ids(2, 1).astype("float32"), "department": np.eye(4)[cycle_classes(4)]})


def build_example(name: str) -> Example:
    """Return an example, with the same weights and data whichever others were built before."""
    keras.utils.set_random_seed(1)
    RNG.bit_generator.state = np.random.default_rng(0).bit_generator.state
    return EXAMPLES[name]()


def measure_distance_to_fit(one: Example) -> float:
    """Take one step in a simulation and one with `fit`.

    Return how far they end apart, as a share of the length of Keras's step.
    """
    import edgetrain

    def flatten(model: Any) -> Any:
        return np.concatenate([weight.ravel() for weight in model.get_weights()])

    half = ROWS // 2
    train = keras.tree.map_structure(lambda rows: rows[:half], (one.x, one.y))
    test = keras.tree.map_structure(lambda rows: rows[half:], (one.x, one.y))
    options = {"epochs": 1, "batch_size": half, **one.keywords}
    result = edgetrain.simulate(
        one.model, data={"one": train}, test=test, rounds=1, processes=1, progress=False, **options
    )
    before = flatten(one.model)
    ours = flatten(result.keras_model())
    one.model.run_eagerly = True  # a trace takes longer than the step
    apply = one.model.optimizer.apply
    one.model.optimizer.apply = lambda gradients, weights: apply([*map(tf.convert_to_tensor, gradients)], weights)
    one.model.fit(*train, verbose=0, **options)
    theirs = flatten(one.model)
    return float(np.linalg.norm(ours - theirs) / np.linalg.norm(theirs - before))
