"""Supply a detector's training steps with newly augmented images (`ClientSettings.views`).

A *view* is a randomly changed copy of an image with its boxes. No view is used twice, so its features (the output of
the frozen layers) cannot be cached, and are computed as the steps need them.
"""

from collections.abc import Iterable, Iterator
from itertools import chain, islice

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.models.detection.views import Views, stacked
from edgetrain.models.runtime.features import Features, Rows


class Viewed:
    """A new view for each row of the planned batches, in their order.

    The frozen layers have a fixed batch size, and a partly filled batch takes as long as a full one. So their batches
    are filled up with the views of later steps.

    Args:
        views: Makes a view of the training image with a given row number.
        planned: The row numbers of each coming step's batch. It is read ahead of the steps.
        features: Runs the frozen layers, on one batch in each of its threads: `at_once` images in all.
        rng: Draws the random changes.
    """

    def __init__(self, views: Views, planned: Iterable[Rows], features: Features, rng: np.random.Generator) -> None:
        self._views = views
        self._rows = chain.from_iterable(planned)
        self._features = features
        self._rng = rng
        self._examples = self._all()

    def take(self, count: int) -> tuple[Array, Array]:
        """Return the features [count, ...] and the objects [count, most objects, numbers] of the next `count` rows.

        An object is a class with its box, and the class -1 marks an unused row. Call this once for each planned batch,
        in their order, with that batch's size.
        """
        x, objects = zip(*islice(self._examples, count), strict=True)
        return np.stack(x), np.stack(objects)

    def _all(self) -> Iterator[tuple[Array, Array]]:
        """Yield the features and the objects of one view for each planned row."""
        while group := [self._views.of(row, self._rng) for row in islice(self._rows, self._features.at_once)]:
            images, objects = stacked(group)
            yield from zip(self._features.compute_views(images), objects, strict=True)
