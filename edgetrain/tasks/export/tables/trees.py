"""Write a forest as ONNX's `TreeEnsembleRegressor`, and its linear part as ordinary operators.

`graphs.py` calls `compute_scores` when it exports a table's model with boosted trees. A `GraphWriter` collects the ONNX
graph: `apply` adds an operator, `store` adds a constant, and both return a `Tensor`, which is only a name.

A `Forest` has the nodes of all trees in flat arrays (`federated/learners/trees/forest.py`). A *score* is one output: a
logit or a predicted number. A *feature* is a number or a category, and a *gap* is a missing value, NaN for a number. A
category's value is a *code*: 0 for an unknown word, then one for each known word, and last one for a gap. The *linear
part* adds a weighted sum of simple *terms* to the trees' scores.
"""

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
    """Add the forest to the graph, and return its scores as float32 [rows, scores].

    `features` are all of the task's features, which the forest's nodes name by position. `read` adds the operators that
    compute one feature for all rows. As in `model.tflite`, the bias is added last.
    """
    # The cache keeps a feature from being added to the graph twice.
    read_once = cache(lambda at: read(features[at]))
    used = np.unique(forest.feature).tolist()
    # The trees' input is [rows, used features]. Joining the features as rows and transposing them is faster than
    # joining them as columns.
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
    """Add the terms of `LinearPart.compute_terms` to the graph, and return the addends that they give to the scores.

    `read` takes a feature's position. All terms of one categorical feature become a single look-up in a table.
    """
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
                # The term is (clip(x, low, high) - centre) * factor. A gap becomes the centre, and so gives 0.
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

    A row goes to `below` if its feature is at most the threshold, and otherwise to `above`. Both are positions in the
    tree's nodes, and `feature` is a column of the operator's input. A leaf has `scores` instead.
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
        """Add the nodes of a binary search among ranges of codes, and return its top node for the caller to place.

        Args:
            feature: The column with the codes.
            firsts: The first code of each range, in rising order.
            targets: For each range, the position of the node to which its codes go.
            unreached: A leaf for the branches that no code takes.
        """
        if len(targets) == 1:
            # No two nodes may share an `above`, so a target is reached through a node that sends all codes `below`.
            return _Node(feature, MAX_FLOAT, targets[0], self.add(unreached))
        middle = len(targets) // 2
        below = targets[0]
        if middle > 1:
            below = self.add(self.search_codes(feature, firsts[:middle], targets[:middle], unreached))
        above = self.add(self.search_codes(feature, firsts[middle:], targets[middle:], unreached))
        # Codes are whole numbers, so this threshold is between the two halves.
        return _Node(feature, firsts[middle] - 0.5, below, above)


def _convert_tree(forest: Forest, span: range, features: Sequence[Feature], places: Mapping[int, int]) -> list[_Node]:
    """Return the nodes of one tree. `span` has the positions of its nodes in the forest's arrays.

    `places` maps a feature to its column in the operator's input. The operator compares only with thresholds here, so a
    split by a subset of categories becomes a search among ranges of codes.
    """
    # All nodes begin as leaves, and splits replace them in their positions. The nodes of searches are appended.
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
        # In the forest, a leaf's `left` is the leaf itself. Any other node here splits by a threshold.
        elif left != index:
            tree.nodes[index] = _Node(
                places[feature], thresholds[index], left, left + 1, not forest.missing_right[node]
            )
    return tree.nodes


def _describe_trees(forest: Forest, features: Sequence[Feature], places: Mapping[int, int]) -> dict[str, Any]:
    """Return the attributes of `TreeEnsembleRegressor`: parallel lists with one entry for each node or leaf weight.

    `places` maps a feature to its column in the operator's input.
    """
    spans = map(range, forest.roots, forest.roots + forest.count_nodes(), strict=True)
    nodes = [
        (tree, index, node)
        for tree, span in enumerate(spans)
        for index, node in enumerate(_convert_tree(forest, span, features, places))
    ]
    # One entry for each leaf and score: the tree, the node, the score's position, and what the leaf adds to that score.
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
