"""The plan of a round of boosted trees: which histograms the clients fill.

Histograms of every feature in every leaf would make updates too large, so the server chooses some (`planning.py`). The
plan travels in the model's tensors with the prefix `WORK`, which are never published. It also fixes the layout of the
sums: first a row for each leaf (`count_terms`), and then a row for each bin (`count_channels`).

A *score* is one raw output of the forest, such as a class's logit, and `outputs` is their number. A *feature* is an
input, which is a number or a category. A category's *code* is the number of its value.
"""

from dataclasses import dataclass
from typing import Final, Self

import numpy as np

from edgetrain.common.array_types import Array, Float32, Int64
from edgetrain.federated.learners.base import WORK, Model
from edgetrain.federated.learners.trees.forest import Forest, is_within, read_tensors, require_valid

#: The most bins of a number's histogram, and the most scores in any histogram. trees.c relies on the latter.
MAX_BINS: Final = 16
MAX_SCORES: Final = 3
# Each tensor's type, and a letter for each of its axes: growing trees, leaves, a leaf's scores, histograms and bins.
LAYOUT: Final = {
    "rounds_left": ("int32", "G"),
    "leaves": ("int32", "L"),
    "scores": ("int32", "LM"),
    "histograms": ("int32", "L"),
    "feature": ("int32", "H"),
    "bins": ("int32", "H"),
    "edges": ("float32", "B"),
}


@dataclass(frozen=True)
class Plan:
    """The forest's last trees still grow, each for its `rounds_left`.

    Each of their `leaves` has a number of `histograms`, for some of the `scores`.
    Each histogram has a `feature` and a number of `bins`.
    A category's bin is its code. A number's bin is the first whose edge it does not exceed,
    and a missing number's is the last.

    The axes are those of `LAYOUT`. `leaves` are nodes of the forest, and a leaf's row in `scores` lists the scores that
    its histograms cover. `histograms` and `bins` are counts: `feature` and `bins` list the histograms leaf by leaf, and
    `edges` has one entry for each bin, histogram by histogram.
    """

    rounds_left: Array
    leaves: Array
    scores: Array
    histograms: Array
    feature: Array
    bins: Array
    edges: Float32

    @classmethod
    def read(cls, model: Model, forest: Forest, features: int, room: int) -> Self:
        """Return a model's plan.

        `features` is the number of features, and `room` the number of integers that an update has for the plan's sums.

        Raises:
            DataInvalid: it does not fit the forest, the number of features, or the `room` for sums.
        """
        outputs = len(forest.bias)
        plan = cls(**read_tensors(model, LAYOUT, {"M": min(outputs, MAX_SCORES)}, WORK))
        # Each keyword names the tensor that the error blames. `is_within` checks for numbers from 0 to below its bound.
        require_valid(
            rounds_left=0 < len(plan.rounds_left) <= len(forest.roots),
            scores=is_within(plan.scores, outputs),
            histograms=is_within(plan.histograms, room) and plan.histograms.sum() == len(plan.bins),
            feature=is_within(plan.feature, features),
            bins=is_within(plan.bins - 1, room) and plan.bins.sum() == len(plan.edges),
            edges=len(plan.leaves) * count_terms(outputs) + len(plan.edges) * count_channels(outputs) <= room,
        )
        # This check indexes the forest by the number of growing trees, so it comes after the one above.
        require_valid(leaves=np.array_equal(plan.leaves, list_leaves(forest, len(plan.rounds_left))))
        return plan

    def to_tensors(self) -> dict[str, Array]:
        """Return the tensors by their names in a model."""
        return {WORK + name: getattr(self, name).astype(kind) for name, (kind, _) in LAYOUT.items()}

    def divide_sums(self, sums: Int64, outputs: int) -> tuple[Int64, Int64]:
        """Return views of the sums by leaf and of those by bin.

        They are [leaves, `count_terms`] and [bins, `count_channels`]. Any further numbers in `sums` are left out.
        """
        terms = count_terms(outputs)
        channels = count_channels(outputs)
        middle = len(self.leaves) * terms
        end = middle + len(self.edges) * channels
        return sums[:middle].reshape(-1, terms), sums[middle:end].reshape(-1, channels)


def count_terms(outputs: int) -> int:
    """Return the length of a leaf's sums: its examples, then each score's gradient, Hessian and squared gradient."""
    return 1 + 3 * outputs


def count_channels(outputs: int) -> int:
    """Return the length of a bin's sums: its examples, then the gradient and Hessian of each of its leaf's scores."""
    return 1 + 2 * min(outputs, MAX_SCORES)


def list_leaves(forest: Forest, trees: int) -> Array:
    """Return the leaves of the last `trees` trees."""
    nodes = np.arange(forest.roots[-trees:].min(), len(forest.left))
    # A leaf is a node that leads to itself.
    return np.asarray(nodes[forest.left[nodes] == nodes])
