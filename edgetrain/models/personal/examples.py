"""A client's labelled examples, as the modules of this package pass them around."""

from collections.abc import Mapping
from typing import NamedTuple

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.inputs.declarations import find_encoding_settings


class Examples(NamedTuple):
    """Inputs and labels, as a program takes them. The windows of logs are in the order of time."""

    x: Array
    y: Mapping[str, Array]

    @property
    def size(self) -> int:
        """Return the number of examples."""
        return len(self.x)

    def select(self, rows: Array | slice) -> "Examples":
        """Return these rows."""
        return Examples(self.x[rows], {name: values[rows] for name, values in self.y.items()})


def count_repeats(spec: TaskSpec) -> float:
    """Return how many consecutive training examples come from the same data: overlapping windows, or noisy copies."""
    settings = find_encoding_settings(spec)
    return settings.count_repeats() * (1 + settings.count_copies())
