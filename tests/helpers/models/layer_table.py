"""Small models that together contain all Keras layers that TensorFlow differentiates."""

from typing import Any

from keras import Input, Model, Sequential, activations, constraints, layers

from edgetrain.tasks.compiler.differentiating.normalizing import DEEP

CLASSES = 4
IMAGE = (8, 9, 3)
SERIES = (6, 5)
VECTOR = (7,)
#: For recurrent layers: a first step, one between others, and a last one.
STEPS = (3, 5)
#: The range of values in images.
UNIT = (0, 1)


def row(shape: tuple[int, ...], *members: Any) -> Any:
    """Return a model with layers in sequence, which ends with logits."""
    return Sequential([Input(shape), *members, layers.Flatten(), layers.Dense(CLASSES)])


def side_by_side(shape: tuple[int, ...], *members: Any) -> Any:
    """Return a model with parallel layers on one input.

    Each is followed by a separate Dense layer, whose name identifies wrong gradients.
    """
    x = Input(shape)
    ends = [layers.Dense(CLASSES, name=f"behind_{member.name}")(layers.Flatten()(member(x))) for member in members]
    return Model(x, layers.Add()(ends))


def chain(*members: Any) -> Any:
    return Sequential(members, name=members[1].name)


def with_attention() -> Any:
    x = Input(SERIES)
    a = layers.MultiHeadAttention(2, 3)(x, x)
    return Model(x, layers.Dense(CLASSES)(layers.GlobalAveragePooling1D()(layers.Add()([a, x]))))


def used_twice() -> Any:
    x = Input(VECTOR)
    layer = layers.Dense(VECTOR[0], activation="tanh")
    return Model(x, layers.Dense(CLASSES)(layer(layer(x))))


def a_model_in_a_model() -> Any:
    inner = Sequential([Input(VECTOR), layers.Dense(5, activation="relu"), layers.Dense(6)])
    x = Input(VECTOR)
    return Model(x, layers.Dense(CLASSES)(layers.Multiply()([inner(x), layers.Dense(6)(x)])))


def partly_frozen() -> Any:
    """Return frozen layers of another model, with a new head."""
    model = row(
        IMAGE,
        layers.Conv2D(4, 3, activation="relu"),
        layers.BatchNormalization(),
        layers.DepthwiseConv2D(3),
        layers.ReLU(),
    )
    for layer in model.layers[:2]:
        layer.trainable = False
    return model


def joined() -> Any:
    """Return two branches that are combined in every possible way."""
    x = Input(SERIES)
    a = layers.Dense(4)(x)
    b = layers.Dense(4, activation="tanh")(x)
    ways = (layers.Average, layers.Maximum, layers.Minimum, layers.Subtract, layers.Attention, layers.AdditiveAttention)
    ends = [way()([a, b]) for way in ways]
    ends += [layers.Dot(2)([a, b]), layers.GroupQueryAttention(3, 4, 2)(a, b)]
    return Model(x, layers.Dense(CLASSES)(layers.Concatenate()([layers.Flatten()(end) for end in ends])))


def bounded() -> Any:
    """Return weights with constraints. Training reaches the maximum norm."""
    return row(
        VECTOR,
        layers.Dense(6, activation="relu", kernel_constraint=constraints.MaxNorm(0.9), bias_constraint="non_neg"),
        layers.Dense(5, kernel_constraint=constraints.MinMaxNorm(0.5, 1.0), bias_constraint=constraints.MaxNorm(0.2)),
        layers.Dense(5, kernel_constraint="unit_norm"),
    )


def deep() -> Any:
    """Return a network with enough batch normalisations to be written out as a deep one,
    and a stride that skips pixels.
    """
    pairs = ((layers.BatchNormalization(), layers.Activation("tanh")) for _ in range(DEEP))
    return row(IMAGE, *(layer for pair in pairs for layer in pair), layers.Conv2D(3, 1, strides=2))


TRAINED: dict[str, Any] = {
    "convolutions": lambda: row(
        IMAGE,
        layers.Conv2D(6, 3, dilation_rate=2, padding="same", activation="relu"),
        layers.Conv2D(4, (2, 3), strides=(2, 1), groups=2, use_bias=False, activation="relu"),
        layers.SeparableConv2D(5, 3, padding="same", depth_multiplier=2),
        layers.Conv2DTranspose(3, 3, strides=2, padding="same"),
        layers.DepthwiseConv2D(3, strides=2, depth_multiplier=2),
    ),
    "convolutions of series": lambda: row(
        (12, 3),
        layers.Conv1D(4, 3, padding="causal", dilation_rate=2, activation="tanh"),
        layers.SeparableConv1D(5, 3),
        layers.Conv1DTranspose(3, 4, strides=2),
        layers.DepthwiseConv1D(3),
    ),
    "convolutions of volumes": lambda: row(
        (5, 6, 4, 2),
        layers.Conv3D(3, 2, padding="same", activation="relu"),
        layers.MaxPooling3D((2, 2, 1)),
        layers.Conv3DTranspose(2, 2, strides=2),
        layers.AveragePooling3D(2, padding="same"),
    ),
    "pools": lambda: row(
        IMAGE,
        layers.Conv2D(3, 3),
        layers.MaxPooling2D(3, strides=1),
        layers.AveragePooling2D(3, strides=2, padding="same"),
        layers.MaxPooling2D(2, strides=1, padding="same"),
    ),
    "normalised": lambda: row(
        IMAGE,
        layers.Conv2D(4, 3),
        layers.GroupNormalization(2),
        layers.Activation("swish"),
        layers.LayerNormalization(),
    ),
    "normalised by batches": lambda: row(
        IMAGE,
        layers.BatchNormalization(),
        layers.Conv2D(3, 3, strides=2, use_bias=False),
        layers.BatchNormalization(axis=1, scale=False),
        layers.ReLU(),
    ),
    "recurrent": lambda: row(
        STEPS,
        layers.LSTM(4, return_sequences=True),
        layers.Bidirectional(layers.SimpleRNN(3, return_sequences=True)),
        layers.GRU(4),
    ),
    "words": lambda: row(VECTOR, layers.Embedding(20, 3), layers.Activation(activations.tanh)),
    "attention": with_attention,
    "joined": joined,
    "cells": lambda: row(
        STEPS,
        layers.Masking(),
        layers.RNN(layers.StackedRNNCells([layers.GRUCell(3), layers.LSTMCell(2), layers.SimpleRNNCell(2)])),
    ),
    "series of pictures": lambda: side_by_side(
        (2, 3, 3, 2),
        layers.ConvLSTM2D(1, 2),
        chain(layers.Reshape((2, 9, 2)), layers.ConvLSTM1D(1, 3)),
        chain(layers.Reshape((2, 3, 3, 2, 1)), layers.ConvLSTM3D(1, 2)),
    ),
    "reshaped volumes": lambda: side_by_side(
        (4, 3, 4, 2),
        layers.ZeroPadding3D(),
        layers.Cropping3D(1),
        layers.UpSampling3D(2),
        layers.AdaptiveAveragePooling3D(2),
        layers.AdaptiveMaxPooling3D(2),
        layers.GlobalAveragePooling3D(),
        layers.GlobalMaxPooling3D(),
    ),
    "numbers that stand for things": lambda: side_by_side(
        VECTOR,
        layers.CategoryEncoding(5),
        layers.Discretization([0.5, 1.0, 2.0], output_mode="one_hot"),
        layers.ReversibleEmbedding(20, 3),
    ),
    "sounds": lambda: side_by_side(
        (64,),
        layers.MelSpectrogram(num_mel_bins=4, fft_length=32, sequence_stride=16, sampling_rate=8000),
        chain(layers.Reshape((64, 1)), layers.STFTSpectrogram("magnitude", frame_length=16, frame_step=8)),
    ),
    "reshaped series": lambda: row(
        SERIES,
        layers.EinsumDense("abc,cd->abd", output_shape=(6, 4), bias_axes="d"),
        layers.TernaryDense(4),
        layers.Permute((2, 1)),
        layers.ZeroPadding1D(1),
        layers.UpSampling1D(2),
        layers.Cropping1D(1),
        layers.TimeDistributed(layers.Dense(3)),
        layers.AdaptiveAveragePooling1D(4),
        layers.AdaptiveMaxPooling1D(2),
        layers.GlobalMaxPooling1D(),
        layers.RepeatVector(2),
        layers.Reshape((3, 2)),
    ),
    "reshaped pictures": lambda: row(
        IMAGE,
        layers.Conv2D(3, 3),
        layers.ZeroPadding2D(),
        layers.Cropping2D(1),
        layers.CenterCrop(5, 5),
        layers.AdaptiveAveragePooling2D(4),
        layers.AdaptiveMaxPooling2D(3),
        layers.GlobalMaxPooling2D(),
    ),
    "normalised vectors": lambda: row(
        VECTOR,
        layers.Normalization(mean=1.0, variance=2.0),
        layers.Dense(6),
        layers.RMSNormalization(),
        layers.PReLU("ones"),
        layers.ELU(),
        layers.LeakyReLU(),
        layers.UnitNormalization(),
        layers.Identity(),
        layers.Lambda(lambda x: x * x),
        layers.Softmax(),
    ),
    "used twice": used_twice,
    "partly frozen": partly_frozen,
    "activations": lambda: row(
        VECTOR,
        layers.Dense(6, activation="gelu"),
        layers.Dense(6, activation="selu"),
        layers.Dense(6, activation="relu6"),
        layers.Dense(6, activation="elu"),
        layers.Dense(6, activation="softsign"),
        layers.Dense(6, activation="leaky_relu"),
        layers.Dense(6, activation="softplus"),
        layers.Dense(6, activation="hard_sigmoid"),
    ),
    "enlarged and penalised": lambda: row(
        IMAGE,
        layers.Conv2D(3, 3, kernel_regularizer="l2", activity_regularizer="l1"),
        layers.ActivityRegularization(l2=0.01),
        layers.UpSampling2D(2, interpolation="bilinear"),
        layers.Resizing(5, 7),
    ),
    "a model in a model": a_model_in_a_model,
}

#: Layers with random numbers, which the host generates.
RANDOM: dict[str, Any] = {
    "dropped out": lambda: row(
        STEPS,
        layers.Dense(4),
        layers.Dropout(0.2),
        layers.AlphaDropout(0.2),
        layers.GaussianDropout(0.2),
        layers.GaussianNoise(0.2),
        layers.SpatialDropout1D(0.2),
        layers.LSTM(3, dropout=0.2, recurrent_dropout=0.2),
    ),
    "changed pictures": lambda: side_by_side(
        IMAGE,
        layers.AutoContrast(value_range=UNIT),
        layers.ContrastLimitedAdaptiveHistogramEqualization(value_range=UNIT),
        layers.MaxNumBoundingBoxes(3),
        layers.Pipeline([layers.RandomFlip(), layers.Rescaling(2.0)]),
        layers.RandomBrightness(0.1, value_range=UNIT),
        layers.RandomColorDegeneration(0.5, value_range=UNIT),
        layers.RandomColorJitter(UNIT, 0.2, 0.2, 0.2, 0.2),
        layers.RandomContrast(0.1, value_range=UNIT),
        chain(layers.RandomCrop(5, 6), layers.GlobalAveragePooling2D()),
        layers.RandomErasing(value_range=UNIT),
        layers.RandomGaussianBlur(value_range=UNIT),
        layers.RandomGrayscale(0.5),
        layers.RandomHue(0.2, value_range=UNIT),
        layers.RandomInvert(0.5, value_range=UNIT),
        layers.RandomRotation(0.2, fill_mode="reflect"),
        layers.RandomSaturation(0.2, value_range=UNIT),
        layers.RandomSharpness(0.5, value_range=UNIT),
        layers.RandomShear(0.2, 0.2, fill_mode="constant"),
        layers.RandomTranslation(0.8, 0.8, fill_mode="wrap"),
        layers.RandomZoom(0.4, fill_mode="nearest", interpolation="nearest"),
        layers.Solarization(0.3, value_range=UNIT),
        chain(layers.Conv2D(3, 3), layers.SpatialDropout2D(0.2)),
        chain(layers.Reshape((*IMAGE, 1)), layers.SpatialDropout3D(0.2)),
    ),
}
