"""The targets of the loss `regions`: like those of `centres`, but every cell under an object's bump learns its box.

The peak that a network finds for a large object is often not in the cell of its centre, so the cells around it need
the box, too (Z. Liu et al., "Training-Time-Friendly Network for Real-Time Object Detection", AAAI 2020, section 4).
A cell belongs to the object whose bump Y is highest there, if that is above MIN_BUMP. Its error counts with the weight

    BOX_WEIGHT Y / (the sum of Y over all cells)

so that small and large objects count alike. An error of the centre is measured in half extents of the object,
but at least in cells.

All objects are processed at once, and not by separate operators for each.

A detector answers with a *map* of cells. An object's *bump* is a Gaussian on that map, which is 1 in the cell of its
centre. Each image has `most` places for objects, with six numbers each: the class, xmin, ymin, xmax and ymax as
fractions of the image, and 1 for a *crowd*, a region that the loss does not count.
"""

from typing import Final

import numpy as np
import tensorflow as tf

from edgetrain.models.detection.centres import OBJECT_NUMBERS, OBJECT_SIZE
from edgetrain.tasks.compiler.lowering.centres import MIN_EXTENT, Targets, axis_of, is_positive
from edgetrain.tasks.compiler.lowering.ops import Tensor, concat, matmul

BOX_WEIGHT: Final = 8.0
#: The least standard deviation of a bump, in cells: the neighbours of a small object's centre learn its box too.
MIN_SPREAD: Final = 0.6
MIN_BUMP: Final = 0.02
#: Each object's bump counts this much less than that of the one before,
#: so that of equal bumps the first is the highest.
RANK_STEP: Final = 2.0**-20
#: Pairs of an object and a class whose bumps are in memory at once.
PAIRS_AT_ONCE: Final = 256


class Regions:
    """The cells that belong to each of `objects` [batch, most, 6] on a map of `height` x `width` cells.

    - `targets` are the targets of the loss, with this `box_weight`.
    - `bumps` [batch, cells, most] has each object's Gaussian, and `owned` is 1 in the cells that belong to it.
    - `is_of_class` [batch, classes, most] is the one-hot encoding of the objects' classes.
    - `share` [1, batch * most] is the box weight divided by the sum of an object's bump.
    """

    def __init__(self, objects: Tensor, height: int, width: int, classes: int, box_weight: float) -> None:
        batch, most = objects.shape[:2]
        self._batch = batch
        self._most = most
        self._map = (height, width)
        numbers = tf.reshape(tf.transpose(objects, [2, 0, 1]), [OBJECT_NUMBERS, batch * most])
        label, xmin, ymin, xmax, ymax, crowd = (
            tf.slice(numbers, [i, 0], [1, batch * most]) for i in range(OBJECT_NUMBERS)
        )
        # Each of the six numbers is a row [1, batch * most]. An empty place has the class -1.
        is_object = tf.minimum(tf.nn.relu(label + 1.0), 1.0)
        # Each has the objects' profiles along one axis, [cells of the axis, batch * most]: `bumps` is the Gaussian, and
        # `inside` is 1 in the cells that the box covers.
        down = axis_of(ymin, ymax, height, MIN_SPREAD)
        right = axis_of(xmin, xmax, width, MIN_SPREAD)

        # A bump is the product of a profile down and one to the right. Empty places and crowds get none.
        rows = tf.reshape(down.bumps * (is_object * (1.0 - crowd)), [height, 1, batch * most])
        bumps = tf.reshape(rows * tf.reshape(right.bumps, [1, width, batch * most]), [height * width, batch, most])
        names = tf.constant(np.arange(classes, dtype=np.float32).reshape(classes, 1))
        self.is_of_class = self.by_image(tf.nn.relu(1.0 - tf.abs(label - names)))
        # Not transposed afterwards: the converter would move the loss's 1 - heat before the transposition,
        # and make it heat - 1.
        heat = _highest_by_class(bumps, self.is_of_class)

        extents = [tf.maximum(ymax - ymin, MIN_EXTENT), tf.maximum(xmax - xmin, MIN_EXTENT)]
        middles = [(ymin + ymax) * (height / 2), (xmin + xmax) * (width / 2)]
        # This is [4, batch * most]: the centre's row and column in cells, and the logarithms of height and width
        # relative to `OBJECT_SIZE`, as the network encodes them.
        boxes = concat([*middles, *(tf.math.log(extent * (1 / OBJECT_SIZE)) for extent in extents)], 0)
        # The sum of a bump over all cells is the product of the sums of its two profiles.
        self.share = box_weight / (
            tf.reduce_sum(down.bumps, 0, keepdims=True) * tf.reduce_sum(right.bumps, 0, keepdims=True)
        )
        # Half of an object is extent * cells / 2 cells long. Its centre's error is divided by that, or by 1 if it is
        # less.
        of_centre = [
            self.share * tf.minimum((2 / cells) / extent, 1.0) for extent, cells in zip(extents, self._map, strict=True)
        ]
        weights = concat([*of_centre, self.share, self.share], 0)
        self.bumps = self.by_image(bumps)
        self.owned = _owners(self.bumps)
        cell_middles = np.zeros((height, width, 1, 4), np.float32)
        cell_middles[:, :, 0, :2] = np.moveaxis(np.mgrid[:height, :width], 0, -1) + 0.5

        # This is [batch, height, width]: the number of crowds that cover each cell.
        crowds = matmul(self.by_image(down.inside * (is_object * crowd)), self.by_image(right.inside), adjoint_b=True)
        self.targets = Targets(
            heat=tf.reshape(heat, [height, width, batch, classes]),
            # The product with `owned` gives each cell its object's numbers. The centre then becomes relative to the
            # cell.
            boxes=self.by_place(matmul(self.owned, self.by_image(boxes), adjoint_b=True)) - cell_middles,
            # Despite its name, this is the weight of the error of each of the four box numbers in each cell.
            centres=self.by_place(matmul(self.owned * self.bumps, self.by_image(weights), adjoint_b=True)),
            counted=self.by_place(1.0 - tf.minimum(crowds, 1.0)),
        )

    def by_image(self, rows: Tensor) -> Tensor:
        """Convert [n, batch * most] into [batch, n, most]."""
        return tf.transpose(tf.reshape(rows, [-1, self._batch, self._most]), [1, 0, 2])

    def by_place(self, cells: Tensor) -> Tensor:
        """Convert [batch, cells, n] into [height, width, batch, n]."""
        return tf.transpose(tf.reshape(cells, [self._batch, *self._map, -1]), [1, 2, 0, 3])


def targets_of(objects: Tensor, height: int, width: int, classes: int) -> Targets:
    """Return the targets for `objects` [batch, most, 6] on a map of height x width cells."""
    return Regions(objects, height, width, classes, BOX_WEIGHT).targets


def _highest_by_class(bumps: Tensor, is_of_class: Tensor) -> Tensor:
    """Return [cells, batch, classes] for bumps [cells, batch, most] and flags [batch, classes, most]."""
    cells, batch, most = bumps.shape
    classes = is_of_class.shape[1]
    step = max(1, PAIRS_AT_ONCE // most)
    heats = []
    for first in range(0, classes, step):
        flags = tf.slice(is_of_class, [0, first, 0], [batch, min(step, classes - first), most])
        pairs = tf.reshape(bumps, [cells, batch, 1, most]) * tf.reshape(flags, [1, batch, -1, most])
        heats.append(tf.reduce_max(pairs, 3))
    return concat(heats)


def _owners(bumps: Tensor) -> Tensor:
    """Return [batch, cells, most]: 1 where a cell belongs to an object, else 0."""
    ranked = bumps * (1 - RANK_STEP * np.arange(bumps.shape[-1], dtype=np.float32))
    is_highest = 1.0 - is_positive(tf.reduce_max(ranked, 2, keepdims=True) - ranked)
    owned = is_highest * is_positive(bumps - MIN_BUMP)
    return owned / tf.maximum(tf.reduce_sum(owned, 2, keepdims=True), 1.0)  # rounding may still make two bumps equal
