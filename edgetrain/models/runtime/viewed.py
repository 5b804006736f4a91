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

    Frozen layers cost the same for a part of their batch as for all of it,
    so the batch of each thread is filled with the views of later steps.
    """

    def __init__(self, views: Views, planned: Iterable[Rows], features: Features, rng: np.random.Generator) -> None:
        self._views = views
        self._rows = chain.from_iterable(planned)
        self._features = features
        self._rng = rng
        self._examples = self._all()

    def take(self, count: int) -> tuple[Array, Array]:
        """Return the inputs and the objects of the next `count` rows."""
        x, objects = zip(*islice(self._examples, count), strict=True)
        return np.stack(x), np.stack(objects)

    def _all(self) -> Iterator[tuple[Array, Array]]:
        """Yield the features and the objects of one view for each planned row."""
        while group := [self._views.of(row, self._rng) for row in islice(self._rows, self._features.at_once)]:
            images, objects = stacked(group)
            yield from zip(self._features.compute_views(images), objects, strict=True)
