"""Walk a client's examples through a forest, and remember where they ended for the next round.

A growing tree gains one level in each round. With a cache, an example continues from the leaf that it reached last
time, and so takes one step in that tree, and not all from the root. The cache is used only if a digest shows that the
earlier splits are still the same.

A *forest* has the nodes of all trees in common arrays, and a node's *position* is its distance from its tree's root.
`Kernels` holds the forest and does the arithmetic. `values` are the encoded features, [examples, features].
"""

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64
from edgetrain.federated.learners.trees.kernels import Kernels


class Walker:
    """Walks one batch's `values` through the forest, of which the trees from `first_growing` on still grow.

    The `cache` keeps positions relative to the roots, because a tree's new nodes move all later trees.
    """

    def __init__(
        self, kernels: Kernels, values: Float32, first_growing: int = 0, cache: dict[str, Array] | None = None
    ) -> None:
        self.kernels = kernels
        self.values = values
        self._cache = cache
        self._first_growing = first_growing
        #: By tree, the position of the node at which each example continues.
        self._earlier: dict[int, Array] = {}
        #: [growing trees, examples]: the positions of this round's leaves.
        self._positions: Array | None = None
        if cache is None:
            return
        forest = kernels.forest
        if "positions" in cache:
            first = int(cache["first_growing"])
            # Only the nodes that the trees had when the cache was written are hashed, so later growth keeps it valid.
            if cache["splits"].tobytes() == forest.hash_splits(first, cache["tree_sizes"]):
                self._earlier = dict(enumerate(cache["positions"], first))
        sizes = forest.count_nodes()[first_growing:]
        # The positions get the smallest unsigned type that holds them, to keep the cache small.
        self._positions = np.zeros((len(sizes), len(values)), np.min_scalar_type(sizes.max(initial=0)))

    def walk(self, trees: range, rows: slice, scores: Float64) -> Array:
        """Add some trees to the `scores` of some rows, and return the leaves that these reach: int32 [trees, rows].

        `scores` has only these rows, and is changed in place. The leaves are indices into the whole forest. They are
        recorded for the cache only if all of `trees` are growing ones.
        """
        roots = self.kernels.forest.roots[trees.start : trees.stop, None]
        starts = roots.repeat(len(scores), axis=1)
        for tree in self._earlier.keys() & trees:
            starts[tree - trees.start] += self._earlier[tree][rows]
        reached = self.kernels.walk(starts, self.values[rows], scores)
        if self._positions is not None and trees.start >= self._first_growing:
            growing = slice(trees.start - self._first_growing, trees.stop - self._first_growing)
            self._positions[growing, rows] = reached - roots
        return reached

    def update_cache(self) -> None:
        """Write the leaves that were reached in the growing trees to the cache, if there is one."""
        if self._cache is None or self._positions is None:
            return
        forest = self.kernels.forest
        sizes = forest.count_nodes()[self._first_growing :]
        self._cache.update(
            positions=self._positions,
            first_growing=np.array(self._first_growing),
            tree_sizes=sizes,
            splits=np.frombuffer(forest.hash_splits(self._first_growing, sizes), np.uint8),
        )
