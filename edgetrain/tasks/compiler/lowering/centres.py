"""The loss of a detector that finds objects by their centres, and its gradient.

X. Zhou, D. Wang, P. Krähenbühl: "Objects as Points" (2019): a map of centres for each class,
trained with a focal loss whose penalty is smaller near a centre (equation 1), and a box at each centre,
trained by its absolute error (equation 3). The bump around a centre has the proportions of its object:
Z. Liu et al., "Training-Time-Friendly Network for Real-Time Object Detection" (AAAI 2020), equation 2.

With Y the bumps, p = sigmoid(z) and b the predicted boxes,
the loss of an image is the sum over all cells and classes of

    -(1 - p)^2 log p              where Y = 1, that is at an object's centre
    -(1 - Y)^4 p^2 log(1 - p)     elsewhere, but not in a crowd

and BOX_WEIGHT |b - b*| over the cells with a centre; that of a batch is the mean over its images.
It is not divided by the number of objects, so that the gradients of a batch's parts add up to the batch's.

A *crowd* is a box around many objects that are not labelled one by one, in which a detection is not punished.
Conditions are written as arithmetic on masks of 0 and 1, because LiteRT's fast backend has no comparisons.
"""

from dataclasses import dataclass
from typing import Final

import numpy as np
import tensorflow as tf

from edgetrain.models.detection.centres import OBJECT_NUMBERS, OBJECT_SIZE
from edgetrain.tasks.compiler.lowering.ops import SCALE, Tensor, concat

BOX_WEIGHT: Final = 1.0
BOX_NUMBERS: Final = 4
#: A bump's standard deviation relative to its object's extent: 0.54 / 6 (Liu et al.).
SPREAD: Final = 0.09
#: Minimum extent of an object as a fraction of the image, so that its logarithm is finite.
MIN_EXTENT: Final = 1e-4


@dataclass(frozen=True)
class Targets:
    """The target values for a network's output, each [height, width, batch, ...].

    - `heat` has the bumps, as a map for each class.
    - `boxes` has the boxes in the network's encoding, in the cells with a centre.
    - `centres` is the weight of a box's error: 1 in those cells.
    - `counted` is 0 in the cells of a crowd, and 1 elsewhere.
    """

    heat: Tensor
    boxes: Tensor
    centres: Tensor
    counted: Tensor


@dataclass(frozen=True)
class Axis:
    """All objects along one axis of the map. The first three tensors have the shape [extent, objects * batch].

    `bumps` is each object's Gaussian, `cells` is 1 in the cell of its centre, and `inside` is 1 in the cells that it
    covers. `offsets` [1, objects * batch] is the position of its centre relative to the middle of that cell.
    """

    bumps: Tensor
    cells: Tensor
    inside: Tensor
    offsets: Tensor


def targets_of(objects: Tensor, height: int, width: int, classes: int) -> Targets:
    """Return the targets on a map of `height` x `width` cells for `objects` [batch, most, 6].

    `most` is the number of places for objects in an image. An object is its class, then xmin, ymin, xmax and ymax as
    fractions of the image, and then 1 for a crowd or else 0. If two objects have their centres in one cell, the box of
    the first counts.
    """
    batch, most = objects.shape[:2]
    # Each of the six numbers becomes a row [1, most * batch], in which object i of all images is at i * batch.
    numbers = tf.reshape(tf.transpose(objects, [2, 1, 0]), [OBJECT_NUMBERS, most * batch])
    label, xmin, ymin, xmax, ymax, crowd = (tf.slice(numbers, [i, 0], [1, most * batch]) for i in range(OBJECT_NUMBERS))
    # An empty place has the class -1. `single` is 1 for an object that is not a crowd.
    is_object = tf.minimum(tf.nn.relu(label + 1.0), 1.0)
    single = is_object * (1.0 - crowd)
    crowd = is_object * crowd
    down = axis_of(ymin, ymax, height)
    right = axis_of(xmin, xmax, width)
    # A box is encoded as its centre's offsets in the cell (down, right), and the logarithms of its height and width
    # relative to `OBJECT_SIZE`.
    sizes = [tf.math.log(tf.maximum(extent, MIN_EXTENT) * (1 / OBJECT_SIZE)) for extent in (ymax - ymin, xmax - xmin)]
    boxes = tf.transpose(concat([down.offsets, right.offsets, *sizes], 0))  # [objects * batch, 4]
    names = tf.constant(np.arange(classes, dtype=np.float32).reshape(classes, 1))
    hot = tf.transpose(tf.nn.relu(1.0 - tf.abs(label - names)) * single)  # [objects * batch, classes]
    rows = [height, 1, batch, 1]
    columns = [1, width, batch, 1]

    # These two take object `i` of each image: `of` from a tensor of an `Axis`, and `numbers_of` from one with a row for
    # each object.
    def of(all_objects: Tensor, i: int, shape: list[int]) -> Tensor:
        return tf.reshape(tf.slice(all_objects, [0, i * batch], [all_objects.shape[0], batch]), shape)

    def numbers_of(all_objects: Tensor, i: int) -> Tensor:
        part = tf.slice(all_objects, [i * batch, 0], [batch, all_objects.shape[1]])
        return tf.reshape(part, [1, 1, *part.shape])

    cells = down.cells * single
    crowds = down.inside * crowd
    # These broadcast to [height, width, batch, ...]. An object's map is the product of its row and column profiles, and
    # `free` is its centre's cell unless an earlier object has taken that.
    heat, box_map, centres, crowded = (tf.zeros([1, 1, 1, 1]),) * 4
    for i in range(most):
        bump = of(down.bumps, i, rows) * of(right.bumps, i, columns)
        heat = tf.maximum(heat, bump * numbers_of(hot, i))
        free = of(cells, i, rows) * of(right.cells, i, columns) * (1.0 - centres)
        box_map = box_map + free * numbers_of(boxes, i)
        centres = centres + free
        crowded = tf.maximum(crowded, of(crowds, i, rows) * of(right.inside, i, columns))
    return Targets(heat, box_map, centres, 1.0 - crowded)


def axis_of(low: Tensor, high: Tensor, extent: int, least_spread: float = 0.0) -> Axis:
    """Return the objects between `low` and `high`, given as fractions of the image.

    `low` and `high` are [1, objects * batch]. `extent` is the number of cells along the axis, and `least_spread` is the
    smallest standard deviation of a bump, in cells.
    """
    cells = tf.constant(np.arange(extent, dtype=np.float32).reshape(extent, 1))
    # `middle` is in cells. The bump is centred on the cell that contains it, so it is exactly 1 there.
    middle = (low + high) * (extent / 2)
    cell = tf.minimum(tf.floor(middle), extent - 1.0)
    apart = cells - cell
    deviation = tf.maximum(high - low, max(MIN_EXTENT, least_spread / (SPREAD * extent))) * (SPREAD * extent)
    return Axis(
        bumps=tf.exp(apart * apart * (-0.5 / (deviation * deviation))),
        cells=tf.nn.relu(1.0 - tf.abs(apart)),
        # How far a cell's middle is inside, converted to 0 or 1.
        inside=is_positive(tf.minimum(cells + 0.5 - low * extent, high * extent - cells - 0.5)),
        offsets=middle - cell - 0.5,
    )


def is_positive(t: Tensor) -> Tensor:
    """Return 1 where t > 0, else 0."""
    # `SCALE` is 2^60, so the result is exactly 1 for any t from 2^-60 on.
    return tf.minimum(tf.nn.relu(t * SCALE), 1.0)


def losses_and_gradient(z: Tensor, targets: Targets) -> tuple[Tensor, Tensor]:
    """Return the loss of each image [batch], and the gradient of their sum with respect to `z`.

    `z` is the network's output [height, width, batch, classes + 4].
    """
    classes = z.shape[-1] - BOX_NUMBERS
    shape = list(z.shape[:-1])
    logits = tf.slice(z, [0, 0, 0, 0], [*shape, classes])
    box_errors = tf.slice(z, [0, 0, 0, classes], [*shape, BOX_NUMBERS]) - targets.boxes
    p = tf.sigmoid(logits)
    q = 1.0 - p
    # -log p and -log(1 - p) are computed from the logits in a form that cannot overflow.
    softplus_tail = tf.math.log(1.0 + tf.exp(-tf.abs(logits)))
    minus_log_p = tf.nn.relu(-logits) + softplus_tail
    minus_log_q = tf.nn.relu(logits) + softplus_tail
    away = 1.0 - targets.heat
    # `peak` is 1 where Y = 1. `share` is (1 - Y)^4 outside crowds, which is 0 at a peak.
    peak = 1.0 - is_positive(away)
    share = away * away
    share = share * share * targets.counted
    heat = peak * q * q * minus_log_p + share * p * p * minus_log_q
    # This follows from dp/dz = p q, d(-log p)/dz = -q and d(-log q)/dz = p.
    d_heat = share * p * p * (p + 2.0 * q * minus_log_q) - peak * q * q * (q + 2.0 * p * minus_log_p)
    side = sign_of(box_errors)
    weight = targets.centres * BOX_WEIGHT
    boxes = tf.abs(box_errors) * weight
    return tf.reduce_sum(heat, [0, 1, 3]) + tf.reduce_sum(boxes, [0, 1, 3]), concat([d_heat, side * weight])


def sign_of(apart: Tensor) -> Tensor:
    """Return the gradient of the absolute value."""
    # `SCALE` is so large that clamping gives -1, 0 or 1, without a comparison, which LiteRT's fast backend lacks.
    return tf.minimum(tf.maximum(apart * SCALE, -1.0), 1.0)
