"""The loss of detectors, compared with a direct implementation of the papers' formulas that TensorFlow differentiates."""

from functools import cache

import numpy as np
import pytest
import tensorflow as tf
from keras import Input, Model, layers

from edgetrain.contracts import ClientSettings, TaskSpec, TensorSpec
from edgetrain.detection.centres import OBJECT_SIZE
from edgetrain.runtime import signatures
from edgetrain.tasks.compiler import exporting, variables
from edgetrain.tasks.compiler.checking import check_program
from edgetrain.tasks.compiler.losses import centres
from edgetrain.tasks.compiler.lowering.centres import targets_of
from edgetrain.tasks.compiler.reference import Reference
from tests.unit.tasks.networks import Exported, conv, partitions

BATCH, MOST, CLASSES, CELLS = 4, 3, 3, 4
RATE = 0.3
NOBODY = (-1, 0, 0, 0, 0, 0)
#: Scenes that together cover all cases of a target.
PICTURES = {
    "one": [(1, 0.1, 0.2, 0.5, 0.7, 0)],
    "none": [],
    "a centre between cells": [(0, 0.25, 0.25, 0.75, 0.75, 0)],
    "a whole image, and a point": [(2, 0, 0, 1, 1, 0), (0, 0.9, 0.9, 0.9001, 0.9001, 0)],
    "two in one cell": [(0, 0.0, 0.0, 0.4, 0.4, 0), (1, 0.05, 0.05, 0.3, 0.3, 0)],
    "neighbours of a class": [(1, 0.0, 0.0, 0.45, 0.5, 0), (1, 0.5, 0.0, 1.0, 0.5, 0)],
    "a crowd": [(0, 0.1, 0.1, 0.3, 0.3, 0), (1, 0.5, 0.0, 1.0, 0.6, 1)],
    "three": [(0, 0.1, 0.1, 0.3, 0.3, 0), (1, 0.5, 0.0, 1.0, 0.6, 0), (2, 0.1, 0.5, 0.4, 1.0, 0)],
}


def objects_of(*names: str) -> np.ndarray:
    rows = [[*PICTURES[name], *[NOBODY] * (MOST - len(PICTURES[name]))] for name in names]
    return np.array(rows, np.float32)


def plain_targets(rows, cells=CELLS, least_spread=0):
    """Return heat map, boxes by cell, and cells in a crowd for one image, with explicit loops."""
    heat, boxes, crowded = np.zeros((cells, cells, CLASSES)), {}, np.zeros((cells, cells))
    y, x = np.mgrid[:cells, :cells]
    for label, xmin, ymin, xmax, ymax, crowd in np.asarray(rows, np.float64):
        if label < 0:
            continue
        if crowd:
            inside = (x + 0.5 > xmin * cells) & (x + 0.5 < xmax * cells)
            crowded[inside & (y + 0.5 > ymin * cells) & (y + 0.5 < ymax * cells)] = 1
            continue
        height, width = ymax - ymin, xmax - xmin
        middle = (ymin + ymax) / 2 * cells, (xmin + xmax) / 2 * cells
        cell = tuple(min(int(coordinate), cells - 1) for coordinate in middle)
        spread = np.maximum(0.54 / 6 * np.array([height, width]) * cells, least_spread)
        bump = np.exp(-((y - cell[0]) ** 2) / (2 * spread[0] ** 2) - (x - cell[1]) ** 2 / (2 * spread[1] ** 2))
        heat[..., int(label)] = np.maximum(heat[..., int(label)], bump)
        offsets = [middle[0] - cell[0] - 0.5, middle[1] - cell[1] - 0.5]
        boxes.setdefault(cell, [*offsets, np.log(height / OBJECT_SIZE), np.log(width / OBJECT_SIZE)])
    return heat, boxes, crowded


def plain_loss(answer, rows):
    """Return the loss for one image's output [cells, cells, classes + 4]."""
    heat, boxes, crowded = plain_targets(rows)
    p = tf.sigmoid(answer[..., :CLASSES])
    at_peak = -((1 - p) ** 2) * tf.math.log(p)
    elsewhere = -((1 - heat) ** 4) * p**2 * tf.math.log(1 - p) * (1 - crowded[..., None])
    loss = tf.reduce_sum(tf.where(heat == 1, at_peak, elsewhere))
    for (row, column), box in boxes.items():
        loss += tf.reduce_sum(tf.abs(answer[row, column, CLASSES:] - np.array(box)))
    return loss


@cache
def detector() -> Exported:
    def build():
        x = Input((8, 8, 2))
        a = conv(5, 3, strides=2)(x)
        b = layers.UpSampling2D()(conv(5, 3, strides=2)(a))
        return Model(x, conv(CLASSES + 4, 1, activation=None, name="answer")(layers.Add()([a, b])))

    model = exporting.seeded(build, 5)
    spec = TaskSpec(
        task="detector",
        title="",
        model="small",
        program_batch=BATCH,
        x=TensorSpec(name="x", shape=(8, 8, 2)),
        y=(TensorSpec(name="y", shape=(MOST, 6)),),
        weights=variables.weight_specs(model),
        labels=("a", "b", "c"),
        loss="centres",
        metrics=("ap50", "ap"),
        client=ClientSettings(),
    )
    return Exported(model, spec, exporting.export_program(model, spec))


@pytest.mark.parametrize("name", PICTURES)
def test_targets_are_the_papers(name):
    found = targets_of(tf.constant(objects_of(name)), CELLS, CELLS, CLASSES)
    heat, boxes, crowded = plain_targets(PICTURES[name])
    np.testing.assert_allclose(found.heat[:, :, 0], heat, atol=1e-5)
    np.testing.assert_array_equal(np.broadcast_to(found.counted, (CELLS, CELLS, 1, 1))[:, :, 0, 0], 1 - crowded)
    marked = np.broadcast_to(found.centres, (CELLS, CELLS, 1, 1))[:, :, 0, 0]
    assert {tuple(map(int, cell)) for cell in np.argwhere(marked)} == boxes.keys()
    for cell, box in boxes.items():
        np.testing.assert_allclose(found.boxes[cell][0], box, rtol=1e-4, atol=1e-4)


@pytest.mark.parametrize("name", PICTURES)
def test_loss_and_gradient_are_the_papers(name):
    answer = tf.Variable(np.random.default_rng(2).normal(0, 3, (1, CELLS, CELLS, CLASSES + 4)).astype(np.float32))
    with tf.GradientTape(persistent=True) as tape:
        found = tf.reduce_sum(centres(tf.constant(objects_of(name)), answer))
        wanted = plain_loss(tf.cast(answer[0], tf.float64), PICTURES[name])
    assert float(found) == pytest.approx(float(wanted), rel=1e-5)
    np.testing.assert_allclose(tape.gradient(found, answer), tape.gradient(wanted, answer), rtol=1e-4, atol=1e-5)


def test_answers_that_are_sure_give_numbers():
    sure = np.full((2, CELLS, CELLS, CLASSES + 4), 80, np.float32)
    sure[1] = -80
    objects = tf.constant(objects_of("three", "three"))
    with tf.GradientTape() as tape:
        answer = tf.Variable(sure)
        loss = centres(objects, answer)
    assert np.isfinite(loss).all()
    assert np.isfinite(tape.gradient(loss, answer)).all()


@pytest.mark.parametrize("mask", [(1, 1, 1, 1), (1, 0, 1, 0), (0, 0, 0, 0)])
@pytest.mark.parametrize("names", [("one", "none", "three", "a crowd"), ("two in one cell",) * 4])
def test_programs_learn_as_tensorflow_does(names, mask):
    program, objects = detector(), objects_of(*names)
    x = np.random.default_rng(3).standard_normal((BATCH, 8, 8, 2)).astype(np.float32)
    chosen = np.array(mask, np.float32)
    variables = [variable.value for variable in program.model.trainable_variables]
    with tf.GradientTape() as tape:
        answers = program.model(x, training=True)
        losses = [plain_loss(tf.cast(a, tf.float64), rows) for a, rows in zip(answers, objects, strict=True)]
        loss = tf.reduce_sum(tf.stack(losses) * chosen) / max(sum(mask), 1)
    wanted = tape.gradient(loss, variables)
    inputs = {"x": x, "y": objects, "mask": chosen, "learning_rate": np.float32(RATE)}
    found = program.run(signatures.GRADIENTS, program.weights, **inputs)
    assert found[signatures.LOSS] == pytest.approx(float(loss), rel=1e-4)
    for i, (name, gradient) in enumerate(zip(program.weights, wanted, strict=True)):
        np.testing.assert_allclose(found[signatures.gradient(i)], RATE * gradient, rtol=1e-3, atol=1e-5, err_msg=name)


def test_answers_are_kerass():
    program = detector()
    x = np.random.default_rng(4).standard_normal((BATCH, 8, 8, 2)).astype(np.float32)
    found = program.run(signatures.INFER, program.weights, x=x)[signatures.LOGITS]
    np.testing.assert_allclose(found, program.model(x), rtol=1e-4, atol=1e-5)


@pytest.mark.parametrize("signature", [signatures.GRADIENTS, signatures.TRAIN, signatures.INFER])
def test_a_detector_is_one_partition(signature):
    assert partitions(detector().only(signature)) == (1, set())


def test_the_program_is_checked_against_keras():
    program = detector()
    with_adam = program.spec.model_copy(update={"client": ClientSettings(optimizer="adam", clip_norm=0.1)})
    for spec in (program.spec, with_adam):  # compare gradients, independently of the clients' optimiser
        check_program(program.program, spec, Reference(program.model, spec))
