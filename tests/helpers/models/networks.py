"""Small networks that together contain every layer with a lowering, in all of its settings.

Each is exported once in a test session, like a task's own model.
"""

from dataclasses import dataclass
from functools import cache, partial
from math import prod
from typing import Any

import numpy as np
import tensorflow as tf
from keras import Model, Sequential, layers

from edgetrain.contracts import ClientSettings, TaskSpec, TensorSpec
from edgetrain.models.runtime import signatures
from edgetrain.tasks.compiler import converting, exporting, variables
from edgetrain.tasks.compiler.differentiating.network import Differentiated
from edgetrain.tasks.registry import get_task

BATCH = 6
CLASSES = 4


def conv(filters: int, size: Any, **settings: Any) -> Any:
    return layers.Conv2D(filters, size, **{"padding": "same", "activation": "relu"} | settings)


def digits(model: str) -> Any:
    return get_task("digits").models()[model]()


def femnist(model: str) -> Any:
    return get_task("femnist").models()[model]()


def row(shape: tuple[int, ...], *members: Any) -> Any:
    return Sequential([layers.Input(shape), *members])


def residual() -> Any:
    x = layers.Input((8, 8, 2))
    a = conv(4, 3)(x)
    b = layers.Add()([a, conv(4, 3, activation=None)(conv(3, 3)(a))])
    c = layers.ReLU()(b)
    d = layers.Add()([c, conv(4, 1)(c), b])
    return Model(x, layers.Dense(CLASSES)(layers.Flatten()(d)))


def branches() -> Any:
    """Return a small feature pyramid: the coarse level is upsampled, and added to the fine level."""
    x = layers.Input((6, 8, 1))
    fine = conv(3, 3)(x)
    coarse = layers.UpSampling2D()(conv(4, 3, strides=2)(fine))
    joined = layers.Add()([conv(4, 1)(fine), coarse])
    return Model(x, layers.Dense(CLASSES)(layers.Flatten()(conv(2, 3)(joined))))


def vectors_that_meet() -> Any:
    x = layers.Input((7,))
    a = layers.Dense(7, activation="relu")(x)
    b = layers.Dense(7)(x)
    joined = layers.Add()([layers.Add()([a, b]), a, x])
    return Model(x, layers.Dense(CLASSES)(joined))


NETWORKS: dict[str, Any] = {
    "digits-cnn": lambda: digits("cnn"),
    "digits-mlp": lambda: digits("mlp"),
    "femnist-small": lambda: femnist("small"),
    # a small version of LEAF's network: both convolutions are pooled, and the second one's input gradient is needed
    "two-pooled-convolutions": lambda: row(
        (10, 10, 1),
        conv(3, 5),
        layers.MaxPooling2D(),
        conv(4, 5),
        layers.MaxPooling2D(),
        layers.Flatten(),
        layers.Dense(7, activation="relu"),
        layers.Dense(CLASSES),
    ),
    # valid padding, non-square kernels, no bias, separate relus, and pools of 3 with a remainder at the edge
    "valid-without-bias": lambda: row(
        (13, 12, 3),
        layers.Conv2D(4, (3, 2), use_bias=False),
        layers.ReLU(),
        layers.MaxPooling2D(3),
        layers.Conv2D(5, (2, 3), use_bias=False, activation="relu"),
        layers.Flatten(),
        layers.Dense(6, use_bias=False),
        layers.Activation("relu"),
        layers.Dense(CLASSES, use_bias=False),
    ),
    # large enough for minimal filtering: padded and not, pooled and not, with a rest at the edge of its tiles
    "tiled-convolutions": lambda: row(
        (13, 16, 3),
        conv(8, 3),
        conv(9, 5),
        layers.MaxPooling2D(2),
        layers.Conv2D(8, 3),
        layers.Flatten(),
        layers.Dense(CLASSES),
    ),
    "tiled-without-padding": lambda: row(
        (16, 15, 8),
        layers.ReLU(),
        layers.Conv2D(8, 3, use_bias=False, activation="relu"),
        layers.Conv2D(8, 3, padding="same"),
        layers.Flatten(),
        layers.Dense(CLASSES),
    ),
    # even kernels with same padding, which adds one more zero after the image than before it
    "even-kernels": lambda: row(
        (8, 6, 2),
        conv(3, (4, 2)),
        conv(4, (2, 4), activation=None),
        layers.MaxPooling2D((2, 3)),
        layers.ReLU(),
        layers.Flatten(),
        layers.Dense(CLASSES),
    ),
    # more taps than XNNPACK concatenates at once, and a single one; without relu
    "long-kernels": lambda: row(
        (7, 9, 1),
        conv(2, (1, 7)),
        conv(3, (7, 1), activation=None),
        conv(2, 1, activation=None),
        layers.Flatten(),
        layers.Dense(CLASSES),
    ),
    # separate pools: on the input, and on a relu whose zeros are ties
    "pools-alone": lambda: row(
        (12, 12, 2),
        layers.MaxPooling2D(2),
        conv(4, 3),
        layers.MaxPooling2D(2),
        layers.MaxPooling2D(3),
        layers.Flatten(),
        layers.Dense(CLASSES),
    ),
    # a separate relu on an image and on a vector, and a Flatten without a following Dense
    "relus-alone": lambda: row(
        (4, 4, 2),
        layers.ReLU(),
        conv(3, 2, activation=None),
        layers.Flatten(),
        layers.ReLU(),
        layers.Dense(5),
        layers.Dense(CLASSES),
    ),
    # so many channels that the first convolution's windows are not extracted by a constant filter
    "many-channels": lambda: row(
        (5, 5, 40), conv(4, 3), layers.MaxPooling2D(), layers.Flatten(), layers.Dense(CLASSES)
    ),
    # images with one row, one filter, and a convolution that leaves one pixel
    "thin": lambda: row(
        (1, 9, 2),
        conv(3, (1, 3)),
        conv(2, (1, 2)),
        layers.MaxPooling2D((1, 2)),
        conv(1, 3),
        layers.Flatten(),
        layers.Dense(CLASSES),
    ),
    "one-filter": lambda: row(
        (6, 5, 1),
        conv(1, 3),
        conv(2, 1),
        conv(1, 3),
        conv(2, 2),
        layers.Flatten(),
        layers.Dense(1),
        layers.Dense(CLASSES),
    ),
    "one-pixel": lambda: row(
        (3, 4, 2), layers.Conv2D(5, (3, 4), use_bias=False, activation="relu"), layers.Flatten(), layers.Dense(CLASSES)
    ),
    "one-pixel-later": lambda: row(
        (4, 4, 1),
        conv(3, 2),
        layers.Conv2D(5, 4, use_bias=False),
        layers.ReLU(),
        layers.Flatten(),
        layers.Dense(CLASSES),
    ),
    # rescaling before a first convolution, between layers, before other layers on the input, and of vectors
    "rescaled": lambda: row(
        (10, 8, 1),
        layers.Rescaling(-1.0, 1.0),
        conv(3, 3),
        layers.MaxPooling2D(),
        layers.Rescaling(0.5),
        conv(4, 3, activation=None),
        layers.Rescaling(2.0, -0.25),
        layers.ReLU(),
        layers.Flatten(),
        layers.Dense(5, activation="relu"),
        layers.Rescaling(3, 1),
        layers.Dense(CLASSES),
    ),
    "rescaled-vectors": lambda: row((3, 4), layers.Rescaling(4.0), layers.Flatten(), layers.Dense(CLASSES)),
    # strides: odd and even sizes, both paddings, kernels larger and smaller than the stride, with pooling,
    # first and later
    "strided": lambda: row(
        (11, 12, 2),
        conv(4, 3, strides=2),
        conv(5, 1, strides=(2, 1)),
        conv(3, (2, 3), strides=(1, 2), activation=None),
        layers.ReLU(),
        layers.Flatten(),
        layers.Dense(CLASSES),
    ),
    "strided-and-pooled": lambda: row(
        (13, 14, 1),
        conv(3, 5, strides=2, padding="valid"),
        layers.MaxPooling2D(),
        conv(4, 2, strides=2, use_bias=False),
        layers.Flatten(),
        layers.Dense(CLASSES),
    ),
    "upsampled": lambda: row(
        (6, 8, 1),
        conv(3, 3, strides=2),
        layers.UpSampling2D(2),
        conv(2, 3),
        layers.UpSampling2D((1, 3)),
        layers.Flatten(),
        layers.Dense(CLASSES),
    ),
    # branches that are added: images and vectors, three at once, and with the input
    "residual": lambda: residual(),
    "branches-of-channels": lambda: branches(),
    "vectors-that-meet": lambda: vectors_that_meet(),
    # vectors, and an array of rank 2
    "vectors": lambda: row((9,), layers.Dense(5, activation="relu"), layers.Dense(CLASSES)),
    "one-layer": lambda: row((3, 4), layers.Flatten(), layers.Dense(CLASSES)),
}


def random_images(rng, shape):
    return rng.standard_normal((BATCH, *shape)).astype(np.float32)


def flat_images(rng, shape):
    """Return images of a single colour, like a drawing's background: every max-pool window is a tie."""
    return np.broadcast_to(rng.random((BATCH, *(1 for _ in shape)), np.float32), (BATCH, *shape)).copy()


def partly_flat_images(rng, shape):
    """Return images with a white background and some ink, and one that is all zeros."""
    x = np.ones((BATCH, *shape), np.float32)
    inked = rng.random(x.shape) < 0.2
    x[inked] = rng.random(int(inked.sum()), np.float32)
    x[0] = 0
    return x


IMAGES = {"random": random_images, "flat": flat_images, "partly flat": partly_flat_images}


@dataclass(frozen=True)
class Exported:
    """A network with its exported program. `network` is the traced model, if TensorFlow differentiates it."""

    model: Any
    spec: TaskSpec
    program: bytes
    network: Differentiated | None = None

    @property
    def weights(self) -> dict[str, np.ndarray]:
        return variables.program_weights(self.model)

    def only(self, signature: str) -> bytes:
        """Return a program with only this signature, whose graph is then the first one."""
        return exporting.export_program(self.model, self.spec, only=(signature,))

    def run(self, signature: str, weights: dict[str, np.ndarray], **inputs: Any) -> dict[str, np.ndarray]:
        """Call a signature with LiteRT's own runner."""
        named = {signatures.weight(i): array for i, array in enumerate(weights.values())}
        return interpreter(self.program).get_signature_runner(signature)(**inputs, **named)


@cache
def interpreter(program: bytes) -> Any:
    from ai_edge_litert.interpreter import Interpreter

    return Interpreter(model_content=program, num_threads=1)


def exported(name: str) -> Exported:
    return exported_of(name, NETWORKS[name])


@cache
def exported_of(name: str, build: Any) -> Exported:
    model = exporting.seeded(build, 5)
    for variable in model.trainable_variables:  # biases begin at zero, which would hide errors
        if variable.name == "bias":
            variable.assign(np.linspace(-0.1, 0.1, prod(variable.shape)).reshape(variable.shape))
    spec = described(model, name)
    spec = exporting.with_layers_of(model, spec)
    network = exporting.differentiated(model, spec)
    return Exported(model, spec, converted(model, spec, network), network)


def described(model: Any, name: str) -> TaskSpec:
    """Return the `task.json` of a classifier."""
    classes = model.output_shape[-1]
    return TaskSpec(
        task="network",
        title=name,
        model=name,
        program_batch=BATCH,
        x=TensorSpec(name="x", shape=model.input_shape[1:]),
        y=(TensorSpec(name="y", shape=()),),
        weights=variables.weight_specs(model),
        labels=tuple(str(label) for label in range(classes)),
        loss="softmax_cross_entropy",
        metrics=("accuracy",),
        client=ClientSettings(),
    )


def converted(model: Any, spec: TaskSpec, network: Differentiated | None) -> bytes:
    """Convert a model without the additional steps of `TFLiteConverter`, which take most of the time.

    `test_bytes.py` and `lowering/test_partitions.py` check programs from the real build.
    """
    if network is not None:
        return exporting.export_program(model, spec)
    bounds = [signatures.PROJECT] if spec.constrained else []
    every = (signatures.GRADIENTS, signatures.TRAIN, signatures.INFER, *bounds)
    return converting.program_of(exporting.signatures_of(model, spec, every))


def partitions(program: bytes) -> tuple[int, set[str]]:
    """Return the number of XNNPACK partitions in the first graph,
    and the operators outside them that are connected to one.
    """
    loaded = interpreter(program)
    loaded.allocate_tensors()
    operators = loaded._get_ops_details()
    delegates = [operator for operator in operators if operator["op_name"] == "DELEGATE"]
    taken = {int(tensor) for delegate in delegates for tensor in delegate["inputs"]}
    given = {int(tensor) for delegate in delegates for tensor in delegate["outputs"]}
    results = {int(detail["index"]) for detail in loaded.get_output_details()}
    outside = {
        operator["op_name"]
        for operator in operators
        if operator["op_name"] != "DELEGATE" and (taken | (results - given)) & {int(t) for t in operator["outputs"]}
    }
    return len(delegates), outside


def tensorflow_step(model: Any, x: np.ndarray, y: np.ndarray, mask: np.ndarray) -> tuple[float, list[np.ndarray]]:
    """Return TensorFlow's own masked mean loss and gradients for the model's current weights."""
    loss, gradients = _tensorflow_step(model, x, y, mask)
    return float(loss), [gradient.numpy() for gradient in gradients]


@cache
def tensorflow_steps(model: Any) -> Any:
    """Return `tensorflow_step` for a model that is asked often: TensorFlow traces it once."""
    step = tf.function(partial(_tensorflow_step, model), autograph=False)

    def called(x: np.ndarray, y: np.ndarray, mask: np.ndarray) -> tuple[float, list[np.ndarray]]:
        loss, gradients = step(*map(tf.constant, (x, y, mask)))
        return float(loss), [gradient.numpy() for gradient in gradients]

    return called


def _tensorflow_step(model: Any, x: Any, y: Any, mask: Any) -> tuple[Any, list[Any]]:
    own = [variable.value for variable in variables.program_variables(model).values()]
    with tf.GradientTape() as tape:
        losses = tf.nn.sparse_softmax_cross_entropy_with_logits(tf.cast(y, tf.int32), model(x, training=True))
        loss = tf.reduce_sum(losses * mask) / tf.maximum(tf.reduce_sum(mask), 1.0)
        penalised = tf.add_n([loss, *model.losses])
    found = tape.gradient(penalised, own, unconnected_gradients="zero")
    return loss, [tf.convert_to_tensor(gradient) for gradient in found]
