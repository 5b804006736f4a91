"""The loss `soft_regions`, and its gradient: every cell of an object's region learns its score, its class and its box.

A detector answers with a map of *cells*, each with a logit z for each class and four numbers for a box. An object's
*bump* Y is a Gaussian on that map, which is 1 at its centre. Its *region* has the cells in which its bump is the
highest, and not negligible. A *crowd* is an annotated area whose scores do not count. The regions and the boxes' errors
are those of `edgetrain.tasks.compiler.lowering.regions`.

With the loss `regions`, only one cell of an object learns a high score. In varied scenes, that is too little to learn
from. With S the sum of an object's bump, and p = sigmoid(z), the loss of an image here is the sum of

    -w (Y - p)^2 (Y log p + (1 - Y) log(1 - p))     over all cells and classes
    -Y / S log softmax(z)[the object's class]       over the cells of each region
    the boxes' errors, with this module's BOX_WEIGHT

The first is the quality focal loss of X. Li et al., "Generalized Focal Loss" (NeurIPS 2020),
with the bump as its target. w is min(1, FULL_CELLS / S) for an object's class in its region,
so that large objects do not outweigh small ones. Elsewhere it is 0 in a crowd, and otherwise 1.
The second sets the classes against each other while all scores are still low.
"""

from typing import Final

import tensorflow as tf

from edgetrain.models.detection.centres import BOX_NUMBERS
from edgetrain.tasks.compiler.lowering.centres import sign_of
from edgetrain.tasks.compiler.lowering.ops import Tensor, concat, matmul
from edgetrain.tasks.compiler.lowering.regions import Regions

#: The weight of the boxes' errors, relative to the two other terms.
BOX_WEIGHT: Final = 3.0
#: The scores of an object count at most as much as this many cells.
FULL_CELLS: Final = 4.0


def regions_of(objects: Tensor, height: int, width: int, classes: int) -> Regions:
    """Return the regions of `objects` [batch, most, 6] on a map of height x width cells.

    Each image has `most` places for objects. A place has the class (-1 if it is empty), xmin, ymin, xmax and ymax as
    fractions of the image, and 1 for a crowd.
    """
    return Regions(objects, height, width, classes, BOX_WEIGHT)


def losses_and_gradient(z: Tensor, regions: Regions) -> tuple[Tensor, Tensor]:
    """Return the loss of each image [batch], and the gradient of their sum with respect to `z`.

    `z` is the network's output [height, width, batch, classes + 4].
    """
    height, width, batch, channels = z.shape
    classes = channels - BOX_NUMBERS
    targets = regions.targets
    # `share` is BOX_WEIGHT / S, so this is 1 / S for each object, [batch, 1, most].
    per_bump = regions.by_image(regions.share * (1 / BOX_WEIGHT))

    # This adds values [batch, cells, most] up by the objects' classes, into [height, width, batch, classes].
    def by_class(cells: Tensor) -> Tensor:
        return regions.by_place(matmul(cells, regions.is_of_class, adjoint_b=True))

    # `owned` [batch, cells, most] is 1 in the cells of each object's region, and `bumps` has its Y in the same shape.
    in_region = by_class(regions.owned)
    evened = by_class(regions.owned * tf.minimum(per_bump * FULL_CELLS, 1.0))
    logits = tf.slice(z, [0, 0, 0, 0], [height, width, batch, classes])
    # `heat` is Y by class. The last argument is w: `evened` for an object's class in its region, and elsewhere
    # `counted`, which is 0 in a crowd and otherwise 1. Each `d_` is a gradient with respect to `z`.
    scores, d_scores = _quality_focal(logits, targets.heat, targets.counted - targets.counted * in_region + evened)
    class_losses, d_classes = _cross_entropy(logits, by_class(regions.owned * regions.bumps * per_bump))
    box_errors = tf.slice(z, [0, 0, 0, classes], [height, width, batch, BOX_NUMBERS]) - targets.boxes
    # Despite its name, `centres` is the weight of each box number's error in each cell. It includes BOX_WEIGHT.
    boxes = tf.abs(box_errors) * targets.centres
    d_boxes = sign_of(box_errors) * targets.centres
    losses = tf.reduce_sum(scores + class_losses, [0, 1, 3]) + tf.reduce_sum(boxes, [0, 1, 3])
    return losses, concat([d_scores + d_classes, d_boxes])


def _quality_focal(logits: Tensor, wanted: Tensor, weights: Tensor) -> tuple[Tensor, Tensor]:
    """Return the first term for the targets `wanted`, and its gradient. All are [height, width, batch, classes]."""
    p = tf.sigmoid(logits)
    # The loss is weight * error^2 * entropy. This is the binary cross-entropy, in a form that cannot overflow. Its
    # derivative is `error`, and that of `error` is p - p^2.
    entropy = tf.nn.relu(logits) - wanted * logits + tf.math.log(1.0 + tf.exp(-tf.abs(logits)))
    error = p - wanted
    weighted = weights * error
    return weighted * error * entropy, weighted * (error * error + 2.0 * (p - p * p) * entropy)


def _cross_entropy(logits: Tensor, wanted: Tensor) -> tuple[Tensor, Tensor]:
    """Return the second term and its gradient, both [height, width, batch, classes].

    `wanted` is Y / S at the class of a cell's object, and 0 elsewhere. It need not add up to 1, so the gradient
    multiplies the softmax by its sum.
    """
    below = logits - tf.reduce_max(logits, 3, keepdims=True)
    powers = tf.exp(below)
    total = tf.reduce_sum(powers, 3, keepdims=True)
    return wanted * (tf.math.log(total) - below), powers * (tf.reduce_sum(wanted, 3, keepdims=True) / total) - wanted
