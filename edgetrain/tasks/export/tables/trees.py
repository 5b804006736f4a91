"""Write a forest as ONNX's `TreeEnsembleRegressor`, and its linear part as ordinary operators."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.federated.learners.trees.features import Feature
from edgetrain.federated.learners.trees.forest import MAX_FLOAT, Forest
from edgetrain.federated.learners.trees.linear_part import CONSTANT, GAP, NUMBER, LinearPart
from edgetrain.tasks.export.tables.writer import GraphWriter, Tensor

FLOAT: Final = np.float32


def compute_scores(
    graph: GraphWriter, forest: Forest, features: Sequence[Feature], read: Callable[[Feature], Tensor]
) -> Tensor:
    """Return float32 [rows, scores].

    As in `model.tflite`, the bias is added last. `read` adds a feature's values to the graph.
    """
    read_once = cache(lambda at: read(features[at]))
    used = np.unique(forest.feature).tolist()
    # Joining rows and transposing them is faster than joining columns.
    stacked = graph.apply("Concat", *(graph.reshape(read_once(at), 1, -1) for at in used), axis=0)
    attributes = _describe_trees(forest, features, {feature: place for place, feature in enumerate(used)})
    scores = graph.apply("TreeEnsembleRegressor", graph.apply("Transpose", stacked, perm=[1, 0]), **attributes)
    if forest.linear is not None:
        for addend in _weigh_terms(graph, forest.linear, features, read_once):
            scores = graph.apply("Add", scores, addend)
    return graph.apply("Add", scores, graph.store(forest.bias, FLOAT))


def _weigh_terms(
    graph: GraphWriter, part: LinearPart, features: Sequence[Feature], read: Callable[[int], Tensor]
) -> list[Tensor]:
    """Return the weighted terms of `LinearPart.compute_terms`. All those of one category are one look-up."""
    addends = []
    looked_up = set[int]()
    factors = part.compute_factors()
    # A term's `code` says what it is: the constant 1, a number's clipped and scaled value, the mark of its gap, or if
    # it is positive the mark of one category. Each addend is the term times its weights, [rows, scores].
    for term, (feature, code) in enumerate(zip(part.feature.tolist(), part.code.tolist(), strict=True)):
        if code == CONSTANT:
            addends.append(graph.store(part.weight[term], FLOAT))
        elif code in (NUMBER, GAP):
            is_gap = graph.apply("IsNaN", read(feature))
            if code == GAP:
                values = graph.cast(is_gap, FLOAT)
            else:
                low, centre, high, factor = (
                    graph.store(parameter[term], FLOAT) for parameter in (part.low, part.centre, part.high, factors)
                )
                limited = graph.apply("Clip", graph.apply("Where", is_gap, centre, read(feature)), low, high)
                values = graph.apply("Mul", graph.apply("Sub", limited, centre), factor)
            addends.append(graph.apply("Mul", graph.reshape(values, -1, 1), graph.store(part.weight[term], FLOAT)))
        elif feature not in looked_up:
            looked_up.add(feature)
            is_of_feature = (part.feature == feature) & (part.code > GAP)
            # The table has a row for each code: an unknown word, the categories, and a gap.
            table = np.zeros((features[feature].categories + 2, part.weight.shape[1]), FLOAT)
            np.add.at(table, part.code[is_of_feature], part.weight[is_of_feature])
            addends.append(graph.look_up(table, FLOAT, graph.cast(read(feature), np.int64)))
    return addends


@dataclass
class _Node:
    """A node of a tree in ONNX's form.

    A row goes to `below` if its feature is at most the threshold, and otherwise to `above`. A leaf has `scores`
    instead.
    """

    feature: int = 0
    threshold: float = 0.0
    below: int = 0
    above: int = 0
    are_gaps_below: bool = False
    scores: Array | None = None


@dataclass
class _Tree:
    """One tree's nodes. ONNX Runtime lets several nodes have the same `below`, but no two the same `above`."""

    nodes: list[_Node] = field(default_factory=list)

    def add(self, node: _Node) -> int:
        """Append a node, and return its position."""
        self.nodes.append(node)
        return len(self.nodes) - 1

    def search_codes(self, feature: int, firsts: Sequence[int], targets: Sequence[int], unreached: _Node) -> _Node:
        """Return the top of a binary search that sends the codes from each of the `firsts` on to its target."""
        if len(targets) == 1:
            # No two nodes may share an `above`, so a target is reached through a node that sends all codes `below`.
            return _Node(feature, MAX_FLOAT, targets[0], self.add(unreached))
        middle = len(targets) // 2
        below = targets[0]
        if middle > 1:
            below = self.add(self.search_codes(feature, firsts[:middle], targets[:middle], unreached))
        above = self.add(self.search_codes(feature, firsts[middle:], targets[middle:], unreached))
        return _Node(feature, firsts[middle] - 0.5, below, above)


def _convert_tree(forest: Forest, span: range, features: Sequence[Feature], places: Mapping[int, int]) -> list[_Node]:
    """Return the nodes of the tree in this `span`.

    A split by a subset of categories becomes a search among ranges of codes.
    """
    tree = _Tree([_Node(scores=forest.value[node]) for node in span])
    unreached = _Node(scores=np.zeros_like(forest.bias))
    thresholds = forest.threshold[span.start : span.stop].tolist()
    for index, node in enumerate(span):
        left = int(forest.left[node]) - span.start
        feature = int(forest.feature[node])
        if forest.subset[node]:
            # This is 1 for each code that goes right: an unknown word, the categories, and a gap. The right child is
            # `left + 1`.
            goes_right = forest.subsets[forest.subset[node], : features[feature].categories + 2].astype(int)
            if goes_right.min() == goes_right.max():  # ONNX Runtime needs a way to every node, even if no code takes it
                goes_right = np.append(goes_right, 1 - goes_right[0])
            # These are the first codes of the runs that go the same way.
            firsts = np.flatnonzero(np.diff(goes_right, prepend=-1))
            targets = left + goes_right[firsts]
            tree.nodes[index] = tree.search_codes(places[feature], firsts.tolist(), targets.tolist(), unreached)
        # A leaf leads to itself, and keeps the node with its scores.
        elif left != index:
            tree.nodes[index] = _Node(
                places[feature], thresholds[index], left, left + 1, not forest.missing_right[node]
            )
    return tree.nodes


def _describe_trees(forest: Forest, features: Sequence[Feature], places: Mapping[int, int]) -> dict[str, Any]:
    """Return the attributes of the operator, whose input has each feature at one of the `places`."""
    spans = map(range, forest.roots, forest.roots + forest.count_nodes())
    nodes = [
        (tree, index, node)
        for tree, span in enumerate(spans)
        for index, node in enumerate(_convert_tree(forest, span, features, places))
    ]
    weights = [
        (tree, index, score, weight)
        for tree, index, node in nodes
        if node.scores is not None
        for score, weight in enumerate(node.scores.tolist())
    ]
    names = ("target_treeids", "target_nodeids", "target_ids", "target_weights")
    return {
        "n_targets": len(forest.bias),
        "nodes_treeids": [tree for tree, _, _ in nodes],
        "nodes_nodeids": [index for _, index, _ in nodes],
        "nodes_modes": ["BRANCH_LEQ" if node.scores is None else "LEAF" for _, _, node in nodes],
        "nodes_featureids": [node.feature for _, _, node in nodes],
        "nodes_values": [node.threshold for _, _, node in nodes],
        "nodes_truenodeids": [node.below for _, _, node in nodes],
        "nodes_falsenodeids": [node.above for _, _, node in nodes],
        "nodes_missing_value_tracks_true": [int(node.are_gaps_below) for _, _, node in nodes],
        # The tuples in `weights` are transposed into one list for each of the `names`.
        **dict(zip(names, zip(*weights, strict=True), strict=True)),
    }
