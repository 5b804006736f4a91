"""The losses `regions` and `soft_regions`, compared with a direct implementation of their formulas that TensorFlow
differentiates.
"""

from functools import cache

import numpy as np
import pytest
import tensorflow as tf

from edgetrain.models.detection.centres import OBJECT_SIZE
from edgetrain.models.runtime import signatures
from edgetrain.tasks.compiler import exporting
from edgetrain.tasks.compiler.losses import centres
from edgetrain.tasks.compiler.lowering import regions
from tests.helpers.models.centres import BATCH, CELLS, CLASSES, RATE, SCENES, objects_of, plain_targets
from tests.helpers.models.centres import detector as detector_of_centres
from tests.helpers.models.networks import Exported, partitions

pytestmark = pytest.mark.tensorflow

#: Enough cells for a bump to cover several.
FINE = 16


def plain_boxes(rows, cells):
    """Return the boxes and their weights [cells, cells, 4] for one image, with explicit loops."""
    boxes = np.zeros((cells, cells, 4))
    weights = np.zeros((cells, cells, 4))
    highest = np.full((cells, cells), 0.02)
    for label, xmin, ymin, xmax, ymax, crowd in np.asarray(rows, np.float64):
        if label < 0 or crowd:
            continue
        bump = plain_targets([(0, xmin, ymin, xmax, ymax, 0)], cells, regions.MIN_SPREAD)[0][..., 0]
        height = ymax - ymin
        width = xmax - xmin
        for row, column in np.argwhere(bump > highest):
            offsets = (ymin + ymax) / 2 * cells - row - 0.5, (xmin + xmax) / 2 * cells - column - 0.5
            boxes[row, column] = *offsets, np.log(height / OBJECT_SIZE), np.log(width / OBJECT_SIZE)
            of_errors = np.array([min(1, 2 / (height * cells)), min(1, 2 / (width * cells)), 1, 1])
            weights[row, column] = regions.BOX_WEIGHT * bump[row, column] / bump.sum() * of_errors
        highest = np.maximum(highest, bump)
    return boxes, weights


def plain_loss(answer, rows):
    """Return the loss for one image's output [cells, cells, classes + 4]."""
    heat, _, crowded = plain_targets(rows, len(answer), regions.MIN_SPREAD)
    boxes, weights = plain_boxes(rows, len(answer))
    p = tf.sigmoid(answer[..., :CLASSES])
    elsewhere = -((1 - heat) ** 4) * p**2 * tf.math.log(1 - p) * (1 - crowded[..., None])
    focal = tf.reduce_sum(tf.where(heat == 1, -((1 - p) ** 2) * tf.math.log(p), elsewhere))
    return focal + tf.reduce_sum(weights * tf.abs(answer[..., CLASSES:] - boxes))


def plain_soft_loss(answer, rows):
    """Return `soft_regions` for one image's output."""
    cells = len(answer)
    heat, _, crowded = plain_targets(rows, cells, regions.MIN_SPREAD)
    boxes, box_weights = plain_boxes(rows, cells)
    weights = np.ones_like(heat) * (1 - crowded[..., None])
    names = np.zeros_like(heat)
    owners = {}
    for label, *box, crowd in np.asarray(rows, np.float64):
        if label >= 0 and not crowd:
            bump = plain_targets([(0, *box, 0)], cells, regions.MIN_SPREAD)[0][..., 0]
            for cell in np.ndindex(bump.shape):
                if bump[cell] > owners.get(cell, [0.02])[0]:
                    owners[cell] = bump[cell], bump.sum(), int(label)
    for cell, (bump, total, label) in owners.items():
        weights[cell][label] = min(1, 4 / total)
        names[cell][label] = bump / total
    logits = answer[..., :CLASSES]
    entropy = -heat * tf.math.log_sigmoid(logits) - (1 - heat) * tf.math.log_sigmoid(-logits)
    of_classes = weights * (heat - tf.sigmoid(logits)) ** 2 * entropy - names * tf.nn.log_softmax(logits)
    of_boxes = box_weights * (3 / regions.BOX_WEIGHT) * tf.abs(answer[..., CLASSES:] - boxes)
    return tf.reduce_sum(of_classes) + tf.reduce_sum(of_boxes)


PLAIN = {"regions": plain_loss, "soft_regions": plain_soft_loss}


@cache
def detector(loss) -> Exported:
    small = detector_of_centres()
    spec = small.spec.model_copy(update={"loss": loss})
    return Exported(small.model, spec, exporting.export_program(small.model, spec))


@pytest.mark.parametrize("name", SCENES)
@pytest.mark.parametrize("loss", PLAIN)
def test_loss_and_gradient_follow_the_formulas(name, loss):
    answer = tf.Variable(np.random.default_rng(2).normal(0, 3, (1, FINE, FINE, CLASSES + 4)).astype(np.float32))
    with tf.GradientTape(persistent=True) as tape:
        found = tf.reduce_sum(centres(tf.constant(objects_of(name)), answer, loss))
        wanted = PLAIN[loss](tf.cast(answer[0], tf.float64), SCENES[name])
    assert float(found) == pytest.approx(float(wanted), rel=1e-5)
    np.testing.assert_allclose(tape.gradient(found, answer), tape.gradient(wanted, answer), rtol=1e-3, atol=1e-5)


def test_a_large_object_teaches_its_box_to_many_cells_with_the_weight_of_one_object():
    weights = regions.targets_of(tf.constant(objects_of("one")), FINE, FINE, CLASSES).centres.numpy()[:, :, 0, 3]
    assert np.count_nonzero(weights) > 8
    assert weights.sum() == pytest.approx(regions.BOX_WEIGHT, rel=0.03)


def test_classes_are_processed_in_groups_if_there_are_many(monkeypatch):
    monkeypatch.setattr(regions, "PAIRS_AT_ONCE", 6)
    found = regions.targets_of(tf.constant(objects_of("three")), FINE, FINE, CLASSES)
    np.testing.assert_allclose(
        found.heat[:, :, 0], plain_targets(SCENES["three"], FINE, regions.MIN_SPREAD)[0], atol=1e-5
    )


@pytest.mark.parametrize(
    "names", [("one", "none", "three", "a crowd"), ("two in one cell", "a centre between cells") * 2]
)
@pytest.mark.parametrize("kind", PLAIN)
def test_programs_learn_as_tensorflow_does(names, kind):
    program = detector(kind)
    objects = objects_of(*names)
    mask = np.array([1, 1, 1, 0], np.float32)
    x = np.random.default_rng(3).standard_normal((BATCH, 2 * CELLS, 2 * CELLS, 2)).astype(np.float32)
    with tf.GradientTape() as tape:
        answers = tf.cast(program.model(x, training=True), tf.float64)
        loss = tf.reduce_mean([PLAIN[kind](answers[row], objects[row]) for row in range(3)])
    wanted = tape.gradient(loss, [variable.value for variable in program.model.trainable_variables])
    found = program.run(
        signatures.GRADIENTS, program.weights, x=x, y=objects, mask=mask, learning_rate=np.float32(RATE)
    )
    assert found[signatures.LOSS] == pytest.approx(float(loss), rel=1e-4)
    for i, (name, gradient) in enumerate(zip(program.weights, wanted, strict=True)):
        np.testing.assert_allclose(found[signatures.gradient(i)], RATE * gradient, rtol=1e-3, atol=1e-5, err_msg=name)


@pytest.mark.parametrize("loss", PLAIN)
def test_the_step_is_one_partition(loss):
    assert partitions(detector(loss).only(signatures.GRADIENTS)) == (1, set())
