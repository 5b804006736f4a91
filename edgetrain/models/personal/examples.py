"""A client's labelled examples, as the modules of this package pass them around.

The package trains a *personal* model for one client on that client's own examples, and compares it with the shared
model (`step.py`).
"""

from collections.abc import Mapping
from typing import NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SOURCES, TaskSpec
from edgetrain.inputs.declarations import find_encoding_settings


class Examples(NamedTuple):
    """Inputs and labels, as a training program takes them.

    `x` is [examples, ...], and `y` has an array [examples, ...] for each of the program's label tensors, by its name.
    It may also have the examples' weights and the keys of their sources. If the examples are windows of a sensor's
    log, they are in the order of time.
    """

    x: Array
    y: Mapping[str, Array]

    @property
    def size(self) -> int:
        """Return the number of examples."""
        return len(self.x)

    @property
    def sources(self) -> Array | None:
        """Return the key of each example's source, or None if each is its own."""
        return self.y.get(SOURCES)

    def count_sources(self) -> int:
        """Return the number of sources."""
        return self.size if self.sources is None else len(np.unique(self.sources))

    def drop_sources(self) -> "Examples":
        """Return the same examples, each as its own source."""
        return Examples(self.x, {name: values for name, values in self.y.items() if name != SOURCES})

    def select(self, rows: Array | slice) -> "Examples":
        """Return the examples that `rows` selects: a slice, an array of positions, or a mask."""
        return Examples(self.x[rows], {name: values[rows] for name, values in self.y.items()})


def count_repeats(spec: TaskSpec) -> float:
    """Return how many consecutive training examples come from the same data: overlapping windows, or noisy copies.

    Such examples are not independent of each other. The result is 1 if there are none, and need not be a whole number.
    """
    settings = find_encoding_settings(spec)
    # The first factor counts the windows that overlap, and the second each window with its altered copies.
    return settings.count_repeats() * (1 + settings.count_copies())
