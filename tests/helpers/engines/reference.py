"""Compute the cases of the table with Keras and TensorFlow, called eagerly:
no code of a program's export takes part.
"""

from contextlib import contextmanager
from functools import cache
from math import prod
from unittest.mock import patch

import numpy as np
import tensorflow as tf
from tensorflow.python.ops import gen_stateless_random_ops_v2

from edgetrain.contracts import SAMPLE_WEIGHT
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.compiler import exporting, variables
from edgetrain.tasks.compiler.losses import keras_loss_of
from tests.helpers import references
from tests.helpers.engines.cases import RATE, SEED, Case
from tests.helpers.engines.table import IDS, PLANNED, Entry
from tests.helpers.models.centres import SCENES, objects_of
from tests.helpers.models.networks import BATCH, IMAGES, NETWORKS, converted, described, exported, random_images

SHORT = 4


def built(name: str, entry: Entry):
    """Return a model and its `task.json`.

    Biases, scales and statistics begin as zeros or ones, which would hide errors.
    """
    model = exporting.seeded(entry.build, 5)
    rng = np.random.default_rng(6)
    for variable in variables.program_variables(model).values():
        if np.ptp(values := variable.numpy()) == 0:
            variable.assign(values + rng.uniform(-0.2, 0.2, values.shape))
    return model, exporting.with_layers_of(model, described(model, name).model_copy(update=entry.changes))


@cache
def network(name: str):
    """Return the model and the `task.json` of a name in the table."""
    return built(name, PLANNED[name])


@cache
def program(name: str) -> bytes:
    model, spec = network(name)
    return exported(name).program if name in NETWORKS else converted(model, spec, exporting.differentiated(model, spec))


def engine(name: str, kind: str):
    """Return a new engine, as a host loads it."""
    return TrainingProgram(program(name), network(name)[1], kind)._engine


def examples(name: str, count: int, rng, images=random_images):
    """Return x and the labels."""
    _, spec = network(name)
    return examples_for(spec, count, rng, images, has_ids=PLANNED[name].has_ids)


def examples_for(spec, count, rng, images=random_images, *, has_ids=False):
    x = np.concatenate([images(rng, spec.x.shape) for _ in range(0, count, BATCH)])[:count]
    if has_ids:
        x = rng.integers(0, IDS, x.shape).astype(np.float32)
    shape = (count, *spec.y[0].shape)
    if spec.kind == "detection":
        y = objects_of(*np.resize(list(SCENES)[:: -1 if count == BATCH else 1], count))
    elif spec.kind == "regression":
        y = rng.standard_normal(shape)
    else:
        y = rng.integers(0, len(spec.labels) if spec.kind == "classification" else 2, shape)
    labels = {"y": y.astype(np.float32)}
    if spec.weighted:
        labels[SAMPLE_WEIGHT] = np.resize(np.float32([0.5, 0, 2, 1.25, 0.1]), (count, *spec.steps))
    return x, labels


@cache
def case(name: str) -> Case:
    """Return a full and a short batch, and without statistics a single example.

    Networks with a fast form also get images with ties.
    """
    model, spec = network(name)
    kinds, counts = (IMAGES, (BATCH, BATCH - 1, 1)) if name in NETWORKS else (["random"], (BATCH, SHORT))
    if not spec.statistics and name not in NETWORKS:
        counts += (1,)
    titles = {f"{count} {kind}": (count, IMAGES[kind]) for kind in kinds for count in counts}

    def compute():
        return {
            f"{title}|{key}": values
            for title, (count, images) in titles.items()
            for key, values in computed(model, spec, *examples(name, count, np.random.default_rng(3), images)).items()
        }

    weights = variables.program_weights(model)
    batches = {title: {} for title in titles}
    inputs = [spec.model_dump_json().encode(), *(values.tobytes() for values in weights.values())]
    for path, values in references.cached(name, inputs, compute).items():
        title, _, key = path.partition("|")
        batches[title][key] = values
    return Case(spec, weights, batches)


def _in_float64(x, kernel, *args, convolution=tf.nn.convolution, **settings):
    """Convolve in float64: the reference is then more exact than the engines,
    and does not depend on oneDNN's choice of method.
    """
    return tf.cast(convolution(tf.cast(x, tf.float64), tf.cast(kernel, tf.float64), *args, **settings), tf.float32)


@patch.object(tf.nn, "convolution", _in_float64)
def computed(model, spec, x, y):
    """Return a batch of a `Case`. The model does not change."""
    own = variables.program_variables(model)
    before = variables.program_weights(model)
    answers = np.asarray(model(x, training=False))
    with _drawing(spec, len(x)), tf.GradientTape() as tape:
        losses = keras_loss_of(model, spec).each(tf.constant(y["y"]), model(x, training=True), spec.steps)
        loss = tf.reduce_mean(losses * y.get(SAMPLE_WEIGHT, 1.0))
        penalised = tf.add_n([loss, *model.losses])
        if spec.label_scale is not None:
            penalised /= spec.label_scale.deviation**2
    gradients = tape.gradient(penalised, [variable.value for variable in own.values()], unconnected_gradients="zero")
    falls = {name: RATE * tf.convert_to_tensor(one).numpy() for name, one in zip(own, gradients, strict=True)}
    for name in spec.statistics:
        falls[name] = before[name] - own[name].numpy()
        own[name].assign(before[name])
    return {"x": x, **y, "answers": answers, "loss": loss.numpy(), **falls}


@contextmanager
def _drawing(spec, count):
    """Give TensorFlow's generator a host's random numbers, in the order of its calls.

    Each call uses those of a full batch.
    """
    left = np.random.default_rng(SEED).random(spec.noise, np.float32)

    def uniform(shape, **_):
        nonlocal left
        _, *each = np.asarray(shape)
        own, left = np.split(left, [spec.program_batch * prod(each)])
        return tf.constant(own.reshape(-1, *each)[:count])

    with patch.object(gen_stateless_random_ops_v2, "stateless_random_uniform_v2", uniform):
        yield
    assert not left.size, "TensorFlow used fewer random numbers than task.json has"
