"""Write a forest as a `model.tflite` of built-in operators, so that it runs wherever a network's file does.

The file has no loops or branches. It keeps the current node of every tree in one vector, and each level is a few
gathers and comparisons that move all trees on at once. A leaf leads to itself, so shallow trees simply wait.
PublishModel writes the file directly (through `export` in `learner.py`), because no function has TensorFlow.

The terms, most of which come from `forest.py`, `features.py` and `linear_part.py`:

- The *inputs* are one example as it is encoded for a network. A *feature* is what trees split: a number, or a category
  whose inputs are one-hot. A *gap* is a missing value, which the feature's further input `mark` signals.
- The forest's arrays have one entry for each node of all trees: the `feature` that it asks for, its `threshold`, its
  `left` child, whether a gap goes right (`missing_right`), and a leaf's `value` for each score. A node that splits a
  category may have a `subset`: a row of `subsets` that marks the codes that go right.
- A category's *code* is 0 for an unknown word, 1 for its first value, and `categories + 1` for a gap.
- A feature's *case* takes the place of the code in this graph (see `_read_features`). A number has only the cases 0,
  and 1 for a gap.
- The *linear part* is a regression whose scores are added to the trees'. It is a weighted sum of *terms*. A term's
  `code` is `CONSTANT`, `NUMBER`, `GAP`, or the code of a category's value.
"""

from collections.abc import Sequence

import numpy as np
from ai_edge_litert import schema_py_generated as schema

from edgetrain.common.array_types import Array
from edgetrain.federated.learners.trees.features import Feature
from edgetrain.federated.learners.trees.forest import MAX_FLOAT, Forest
from edgetrain.federated.learners.trees.linear_part import CONSTANT, GAP, NUMBER, LinearPart
from edgetrain.federated.learners.trees.objective import MAX_EXPONENT, Objective
from edgetrain.federated.model_writer import ModelWriter, Operator, Tensor


class _Graph(ModelWriter):
    """A `ModelWriter` with shorthands for the operators that a forest needs.

    A `Tensor` is a value in the graph. `stored` and `integers` add a constant, and `apply` adds an operator and returns
    its result, whose shape the caller has to state.
    """

    def gather(self, table: Tensor, rows: Tensor) -> Tensor:
        """Return `table[rows]`."""
        shape = *rows.shape, *table.shape[1:]
        return self.apply(Operator.GATHER, [table, rows], shape, schema.GatherOptionsT(), table.dtype)

    def add(self, first: Tensor, second: Tensor) -> Tensor:
        return self.apply(Operator.ADD, [first, second], first.shape, schema.AddOptionsT(), first.dtype)

    def multiply(self, first: Tensor, second: Tensor) -> Tensor:
        return self.apply(Operator.MUL, [first, second], first.shape, schema.MulOptionsT())

    def is_set(self, values: Tensor) -> Tensor:
        """Return `values != 0`."""
        zeros = self.stored(np.zeros(values.shape, values.dtype))
        return self.apply(Operator.NOT_EQUAL, [values, zeros], values.shape, dtype="bool")

    def select(self, condition: Tensor, chosen: Tensor, other: Tensor) -> Tensor:
        """Return `chosen` where the condition holds, and `other` elsewhere."""
        return self.apply(Operator.SELECT, [condition, chosen, other], other.shape, dtype=other.dtype)


def export_forest(forest: Forest, features: Sequence[Feature], inputs: int, objective: Objective) -> bytes:
    """Return the file of a model that has a network's input [1, inputs] and output [1, outputs].

    The model reaches the same leaves as the learner, and adds their values in float32. `objective` says whether the
    output is named `numbers` or `logits`, and whether there are two classes.
    """
    # The graph reads only the features in `used`. `feature` has each node's position among them.
    used, feature = np.unique(forest.feature, return_inverse=True)
    graph = _Graph("input", (1, inputs))
    values, cases = _read_features(graph, [features[at] for at in used])
    turns, first_turn, threshold = map(graph.stored, _tabulate_splits(forest, features))
    features_of, left, nodes = map(graph.integers, (feature, forest.left, forest.roots))
    # The step from the left child to the right one, for each tree.
    right = graph.integers(np.ones(nodes.shape))
    # `nodes` is [trees]. A node's right child follows its left one, so each level adds 0 or 1 to `left`: 1 if the value
    # is above the threshold, and otherwise what the table `turns` has for the feature's case.
    for _ in range(max(forest.measure_depth(), 1)):
        asked = graph.gather(features_of, nodes)
        compared = graph.gather(values, asked), graph.gather(threshold, nodes)
        is_above = graph.apply(Operator.GREATER, compared, nodes.shape, dtype="bool")
        turn = graph.gather(turns, graph.add(graph.gather(first_turn, nodes), graph.gather(cases, asked)))
        nodes = graph.add(graph.gather(left, nodes), graph.select(is_above, right, turn))
    # Two classes have one score. A column of zeros before it makes the two logits that a network would have.
    # `first_class` has the widths with which `np.pad` adds that column.
    first_class = (0, 0), (int(objective.is_binary), 0)
    leaves, bias = (graph.stored(np.pad(one, first_class)) for one in (forest.value, forest.bias[None]))
    # `addends` is [trees, outputs]. The linear part appends a row for each of its terms.
    addends = graph.gather(leaves, nodes)
    if forest.linear is not None:
        weights = graph.stored(np.pad(forest.linear.weight, first_class))
        weighted = graph.multiply(weights, _compute_terms(graph, forest.linear, features))
        shape = addends.shape[0] + weighted.shape[0], addends.shape[1]
        addends = graph.apply(Operator.CONCATENATION, [addends, weighted], shape, schema.ConcatenationOptionsT())
    total = graph.apply(Operator.SUM, [addends, graph.integers([0])], bias.shape, schema.ReducerOptionsT(keepDims=True))
    answer = graph.add(total, bias)
    if objective.is_exponential:
        highest = graph.stored(np.full(bias.shape, MAX_EXPONENT, np.float32))
        answer = graph.apply(Operator.EXP, [graph.apply(Operator.MINIMUM, [answer, highest], bias.shape)], bias.shape)
    if objective.non_negative:
        answer = graph.apply(Operator.MAXIMUM, [answer, graph.stored(np.zeros(bias.shape, np.float32))], bias.shape)
    return graph.model({"numbers" if objective.has_numbers else "logits": answer})


def _compute_terms(graph: _Graph, part: LinearPart, features: Sequence[Feature]) -> Tensor:
    """Add the operators for the linear part's terms, like `LinearPart.compute_terms`, and return them as [terms, 1]."""
    used, feature = np.unique(part.feature, return_inverse=True)
    places = graph.integers(feature[:, None])
    values, cases = (graph.gather(one, places) for one in _read_features(graph, [features[at] for at in used]))
    low, negative_centre, high, factors = (
        graph.stored(one[:, None]) for one in (part.low, -part.centre, part.high, part.compute_factors())
    )
    # A number's term is (clip(value, low, high) - centre) / (high - low). It is computed for all terms, and used only
    # for those with the code `NUMBER`.
    limited = graph.apply(Operator.MAXIMUM, [values, low], values.shape)
    limited = graph.apply(Operator.MINIMUM, [limited, high], values.shape)
    shares = graph.multiply(graph.add(limited, negative_centre), factors)

    # A term applies only if its feature has the `wanted` case. It is then the number above, or 1 for a gap or a
    # category's value. Otherwise it is 0. The constant term wants the case -1, which never occurs, and is 1 instead of
    # 0.
    categories = np.array([one.categories for one in features])[part.feature]
    is_gap = (part.code == GAP) | (part.code > categories)
    # This converts each term's code into its case, in which categories have the reverse order (`_read_features`).
    wanted = np.select(
        [part.code == CONSTANT, part.code == NUMBER, is_gap], [-1, 0, categories + 1], categories + 1 - part.code
    )
    is_other = graph.apply(Operator.NOT_EQUAL, [cases, graph.integers(wanted[:, None])], cases.shape, dtype="bool")
    is_number = graph.stored(part.code[:, None] == NUMBER)
    ones = graph.stored(np.ones(values.shape, np.float32))
    otherwise = graph.stored((part.code[:, None] == CONSTANT).astype(np.float32))
    return graph.select(is_other, otherwise, graph.select(is_number, shares, ones))


def _read_features(graph: _Graph, features: Sequence[Feature]) -> tuple[Tensor, Tensor]:
    """Add the operators that read the input, and return each feature's value and case, both [features].

    The cases are 0 for a number or an unknown word, then the categories from the last to the first, and then a gap.
    `encode_features` lets a gap win, and otherwise takes the first input that is set. In this order, that is simply the
    highest case whose input is set.

    Unless the case is 0, the value is the lowest float32, which exceeds no threshold.
    """
    # Both are [features, most categories + 1]: the inputs that decide a feature's case, and the case that each stands
    # for. Unused entries have the rank 0, and so no effect.
    places, ranks = np.zeros((2, len(features), max(feature.categories for feature in features) + 1), np.int32)
    for row, feature in enumerate(features):
        inputs = [*reversed(range(feature.input, feature.input + feature.categories))]
        if feature.mark >= 0:
            inputs.append(feature.mark)
        places[row, : len(inputs)] = inputs
        ranks[row, : len(inputs)] = range(1, len(inputs) + 1)
    flat = graph.input.shape[1:]
    x = graph.apply(Operator.RESHAPE, [graph.input, graph.integers(flat)], flat)
    is_set = graph.is_set(graph.gather(x, graph.integers(places)))
    arguments = graph.select(is_set, graph.integers(ranks), graph.integers(0 * ranks)), graph.integers([1])
    cases = graph.apply(Operator.REDUCE_MAX, arguments, [len(features)], schema.ReducerOptionsT(), "int32")
    lowest = graph.stored(np.full(len(features), -MAX_FLOAT, np.float32))
    numbers = graph.gather(x, graph.integers([feature.input for feature in features]))
    return graph.select(graph.is_set(cases), lowest, numbers), cases


def _tabulate_splits(forest: Forest, features: Sequence[Feature]) -> tuple[Array, Array, Array]:
    """Return the table `turns`, each node's start in that table, and each node's threshold.

    `turns[start + case]` is 1 if an example with this case goes right although its value is not above the threshold.
    Each split of a category has its own entries, and all other nodes share the first ones.
    """
    categories = np.array([one.categories for one in features])[forest.feature]
    # The first entries serve numbers whose gaps go right, and the zeros after them the other numbers and the leaves.
    turns = [0, 1, *[0] * forest.subsets.shape[1]]
    begins = np.where(forest.missing_right & (categories == 0), 0, 2)
    # These are the nodes that ask for a category and are not leaves.
    for node in np.flatnonzero((categories > 0) & (forest.left != np.arange(len(begins)))):
        # The code of each case: an unknown word, the categories from the last to the first, and a gap.
        codes = np.array([0, *range(categories[node], 0, -1), categories[node] + 1])
        subset = forest.subset[node]
        begins[node] = len(turns)
        # A node without a subset (row 0) compares the code with its threshold.
        turns += (forest.subsets[subset, codes] if subset else codes > forest.threshold[node]).tolist()
    # No value exceeds `MAX_FLOAT`, so only the table decides at a category's node.
    threshold = np.where(categories > 0, MAX_FLOAT, forest.threshold).astype(np.float32)
    # LiteRT reads subnormal numbers as 0, and 0 has to stay above a negative threshold.
    threshold = np.where(threshold < 0, np.minimum(threshold, -np.finfo(np.float32).tiny), threshold)
    return np.array(turns, np.int32), begins.astype(np.int32), threshold
