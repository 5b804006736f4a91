"""Exact Shapley values of a forest's scores, by column, against one reference row (docs/adr/0076).

The players are a table's columns, each of which may have several features. A set of columns is worth the score of a
*mixed* row, which has the explained row's values in these columns, and the reference's in the others.

Shapley values are linear, so each leaf is a game of its own. A leaf has a *condition* for each column on its path. The
column is *required* if the reference fails the condition: a mixed row then has to take it from the explained row. Any
other column *blocks* the leaf if the explained row fails the condition. With r required and b blocking columns, a
required one gains (r - 1)! b! / (r + b)! of the leaf's value, and a blocking one loses r! (b - 1)! / (r + b)! of it.
A leaf adds nothing if both rows fail the same condition, which holds for most leaves.

Conditions are evaluated for all nodes as bits, eight rows in a byte. Only the leaves that remain need arithmetic.
"""

from collections.abc import Iterator
from math import comb
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64
from edgetrain.federated.learners.trees.forest import Forest, require_valid

#: Rows are explained in pieces, for which no array has many more entries than this.
MAX_CELLS: Final = 2**24
MAX_ROWS: Final = 4096
#: Fills a path that is shorter than the longest. As an index, it finds an extra entry at the end of an array by node.
NO_NODE: Final = -1


class _Leaves(NamedTuple):
    """Leaves that have the same number of required columns, and of others.

    `conditions` and `columns` are [columns on a path, leaves], with the `required` ones first. A condition is named by
    the path's last node that a split of its column leads to. `values` is [scores, leaves].
    """

    required: int
    conditions: Array
    columns: Array
    values: Float64


class ShapleyValues:
    """Divides the difference between a row's scores and the reference's, which are `base`, among the columns."""

    def __init__(self, forest: Forest, column_of: Array, columns: int, reference: Float32) -> None:
        """Prepare the forest's paths.

        Args:
            forest: The model, with or without a linear part.
            column_of: The position of each feature's column.
            columns: The number of columns.
            reference: [1, features], as `encode_features` returns it.

        Raises:
            DataInvalid: several paths lead to one node.
        """
        self._forest = forest
        self._column_of = column_of
        self._columns = columns
        self._reference = reference.astype(np.float64)
        leaves, paths = _list_paths(forest)
        self._splits = np.flatnonzero(forest.left != np.arange(len(forest.left)))
        # Many splits ask the same question, which is then answered once.
        questions = np.stack([forest.feature, forest.threshold.view(np.int32), forest.subset], 1)[self._splits]
        _, first, self._question_of = np.unique(questions.view("V12")[:, 0], return_index=True, return_inverse=True)
        self._questions = self._splits[first]
        self._levels = [np.unique(level) for level in paths.T]
        # The column of the split that leads to each node. `NO_NODE` gets one that is sorted after all others.
        asked = np.full(len(forest.left) + 1, columns)
        for side in (0, 1):
            asked[forest.left[self._splits] + side] = column_of[forest.feature[self._splits]]
        # Each path is sorted by column, so that the nodes of one condition are neighbours, from the root downwards.
        paths = np.take_along_axis(paths, asked[paths].argsort(1, kind="stable"), 1)
        repeats = asked[paths[:, 1:]] == asked[paths[:, :-1]]
        #: For each node, the nearest one above it that a split of the same column leads to.
        self._earlier = np.full(len(asked), NO_NODE)
        self._earlier[paths[:, 1:][repeats]] = paths[:, :-1][repeats]
        paths[:, :-1][repeats] = NO_NODE
        is_required = self._test_conditions(reference)[paths, 0] < 0x80  # the highest bit is the first row's
        values = forest.value[leaves].astype(np.float64)
        self._groups = [*_group_leaves(paths, is_required, asked, values)]
        self.base: Float64 = forest.bias + values[~is_required.any(1)].sum(0)
        if forest.linear is not None:
            forest.linear.add_scores(reference, self.base[None])

    def compute(self, values: Float32) -> Float64:
        """Return [rows, columns, scores] for `values` [rows, features]. No row's result depends on another."""
        scores = len(self.base)
        result = np.empty((len(values), self._columns, scores))
        step = int(np.clip(MAX_CELLS // max(len(self._earlier), self._columns * scores), 8, MAX_ROWS))
        for begin in range(0, len(values), step):
            piece = values[begin : begin + step]
            shares = np.zeros((scores, self._columns, len(piece)))
            is_met = self._test_conditions(piece)
            for leaves in self._groups:
                _add_leaves(leaves, is_met, shares)
            self._add_linear_part(piece, shares)
            result[begin : begin + step] = shares.T
        return result

    def _test_conditions(self, values: Float32) -> Array:
        """Return bits [nodes + 1, rows]: whether a row passes the splits above a node that ask for the same column."""
        forest = self._forest
        splits = self._splits
        by_feature = np.ascontiguousarray(values.T)
        asked = by_feature[forest.feature[self._questions]]
        is_right = asked > forest.threshold[self._questions, None]
        subset = forest.subset[self._questions]
        is_right[subset > 0] = forest.subsets[subset[subset > 0, None], asked[subset > 0].astype(np.intp)]
        right = np.packbits(is_right, axis=1)[self._question_of]
        right |= np.packbits(np.isnan(by_feature), axis=1)[forest.feature[splits]] * forest.missing_right[splits, None]
        is_met = np.full((len(self._earlier), right.shape[1]), 0xFF, np.uint8)
        is_met[forest.left[splits]] = ~right
        is_met[forest.left[splits] + 1] = right
        for nodes in self._levels:
            is_met[nodes] &= is_met[self._earlier[nodes]]
        return is_met

    def _add_linear_part(self, values: Float32, shares: Float64) -> None:
        """Add to `shares` each term's weight times its distance from the reference."""
        if (linear := self._forest.linear) is None:
            return
        distances = linear.compute_terms(values.astype(np.float64)) - linear.compute_terms(self._reference)
        for column, weight, distance in zip(self._column_of[linear.feature], linear.weight, distances, strict=True):
            shares[:, column] += weight[:, None] * distance


def _list_paths(forest: Forest) -> tuple[Array, Array]:
    """Return the leaves, and [leaves, depth] the nodes on the way to each, without the root."""
    depth = forest.measure_depth()
    nodes = forest.roots
    paths = np.full((len(nodes), depth), NO_NODE)
    for level in range(depth):
        is_split = forest.left[nodes] != nodes
        left = forest.left[nodes[is_split]]
        children = np.concatenate([left, left + 1])
        longer = np.tile(paths[is_split], (2, 1))
        longer[:, level] = children
        nodes = np.concatenate([nodes[~is_split], children])
        paths = np.concatenate([paths[~is_split], longer])
        # `Forest.read` allows nodes to share children, which no learner does. The paths could double with each level.
        require_valid(left=len(np.unique(nodes)) == len(nodes))
    return nodes, paths


def _group_leaves(paths: Array, is_required: Array, asked: Array, values: Float64) -> Iterator[_Leaves]:
    """Yield the leaves that have any condition. `paths` has each one's conditions, and `asked` their columns."""
    is_padding = paths == NO_NODE
    paths = np.take_along_axis(paths, (is_padding.astype(int) - is_required).argsort(1, kind="stable"), 1)
    required = is_required.sum(1)
    lengths = (~is_padding).sum(1)
    kinds = lengths * (paths.shape[1] + 1) + required
    for kind in np.unique(kinds[lengths > 0]):
        chosen = np.flatnonzero(kinds == kind)
        conditions = paths[chosen, : lengths[chosen[0]]].T.copy()
        yield _Leaves(int(required[chosen[0]]), conditions, asked[conditions], values[chosen].T.copy())


def _add_leaves(leaves: _Leaves, is_met: Array, shares: Float64) -> None:
    """Add the leaves' Shapley values to `shares` [scores, columns, rows]. `is_met` has each condition's bits."""
    rows = shares.shape[-1]
    required = leaves.required
    bits = is_met[leaves.conditions]
    # A *pair* is a leaf and a row that meets its required conditions, as a position in [leaves, rows].
    pairs = np.flatnonzero(np.unpackbits(np.bitwise_and.reduce(bits[:required]), axis=1, count=rows).view(bool))
    leaf = pairs // rows
    row = pairs - leaf * rows
    blocks = [np.unpackbits(~one, axis=1, count=rows).take(pairs) for one in bits[required:]]
    blocking = sum(blocks, np.zeros(len(pairs), np.intp))
    # By the number of blocking columns: the share of all orders of the columns in which the required ones come first.
    counts = np.arange(len(blocks) + 1)
    orders = np.array([1 / comb(required + count, count) for count in counts.tolist()])
    gains = (orders / max(required, 1)).take(blocking)
    losses = (-orders / np.maximum(counts, 1)).take(blocking)
    places = (leaves.columns * rows).take(leaf, axis=1)
    places += row
    for score, values in zip(shares.reshape(len(shares), -1), leaves.values, strict=True):
        value = values.take(leaf)
        gain = value * gains
        loss = value * losses
        for place in places[:required]:
            np.add.at(score, place, gain)
        for place, is_blocking in zip(places[required:], blocks, strict=True):
            np.add.at(score, place, loss * is_blocking)
