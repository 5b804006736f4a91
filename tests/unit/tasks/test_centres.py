"""The loss of detectors, compared with a direct implementation of the papers' formulas that TensorFlow
differentiates.
"""

import numpy as np
import pytest
import tensorflow as tf

from edgetrain.contracts import ClientSettings
from edgetrain.models.runtime import signatures
from edgetrain.tasks.compiler.checking import check_program
from edgetrain.tasks.compiler.losses import centres
from edgetrain.tasks.compiler.lowering.centres import targets_of
from edgetrain.tasks.compiler.reference import Reference
from tests.helpers.models.centres import BATCH, CELLS, CLASSES, RATE, SCENES, detector, objects_of, plain_targets
from tests.helpers.models.networks import partitions

pytestmark = pytest.mark.tensorflow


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


@pytest.mark.parametrize("name", SCENES)
def test_targets_are_the_papers(name):
    found = targets_of(tf.constant(objects_of(name)), CELLS, CELLS, CLASSES)
    heat, boxes, crowded = plain_targets(SCENES[name])
    np.testing.assert_allclose(found.heat[:, :, 0], heat, atol=1e-5)
    np.testing.assert_array_equal(np.broadcast_to(found.counted, (CELLS, CELLS, 1, 1))[:, :, 0, 0], 1 - crowded)
    marked = np.broadcast_to(found.centres, (CELLS, CELLS, 1, 1))[:, :, 0, 0]
    assert {tuple(map(int, cell)) for cell in np.argwhere(marked)} == boxes.keys()
    for cell, box in boxes.items():
        np.testing.assert_allclose(found.boxes[cell][0], box, rtol=1e-4, atol=1e-4)


@pytest.mark.parametrize("name", SCENES)
def test_loss_and_gradient_are_the_papers(name):
    answer = tf.Variable(np.random.default_rng(2).normal(0, 3, (1, CELLS, CELLS, CLASSES + 4)).astype(np.float32))
    with tf.GradientTape(persistent=True) as tape:
        found = tf.reduce_sum(centres(tf.constant(objects_of(name)), answer))
        wanted = plain_loss(tf.cast(answer[0], tf.float64), SCENES[name])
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
    program = detector()
    objects = objects_of(*names)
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
