"""Renumber the features, categories and scores of a forest for a task with other columns or labels.

This lets a version of boosted trees be continued or measured after its task has changed (`carry.py`). A split on a
removed column is replaced by the child that the column's mean would reach, and new columns are not used yet.

A *feature* is what a split tests: a number, or a category that spans several one-hot inputs. `places` always has the
new position of each old input, or -1 if it was removed.

A *gap* is a missing value. A *code* numbers the values of a category feature: 0 is an unknown word, the categories
count from 1, and the code after the last is a gap. A forest is a set of arrays with one entry for each node. A split on
a category has a row of `subsets`, with a flag for each code that sends it to the right. A *score* is a logit or a
predicted number.

Trees of version 2 add the scores of a *linear part*, which is a weighted sum of *terms*. Each term has a feature and a
code. Besides a category's, that may be `CONSTANT` for the intercept, `NUMBER` for a number's value, or `GAP` for a
number's gaps.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.learners import LINEAR
from edgetrain.federated.learners.trees.features import Feature, list_features
from edgetrain.federated.learners.trees.forest import BY_NODE, Forest
from edgetrain.federated.learners.trees.linear_part import CONSTANT, GAP, NUMBER, LinearPart
from edgetrain.federated.learners.trees.objective import Objective
from edgetrain.inputs.tables.matching import InputMatch, NameMatch
from edgetrain.limits import NEVER_LOGIT
from edgetrain.models.warm_start.layers import CannotCarry, Change, Weights
from edgetrain.models.warm_start.outputs import move_outputs


def plan_trees(
    old: TaskSpec, new: TaskSpec, classes: NameMatch, inputs: InputMatch | None, *, only_old: bool
) -> Change | None:
    """Return the function that changes a forest's weights in place, or None if they can stay.

    That function gets the old weights, and the new model's initial ones as `fresh`.

    Args:
        old: The spec of the version.
        new: The spec of the task's current model. `is_standalone` says whether a model is a forest.
        classes: How the old labels match the new ones.
        inputs: How the old inputs follow from the new ones, or None if they have no names to match them by.
        only_old: Whether the weights are for measuring the old model. They then never predict a new class.

    Raises:
        CannotCarry: the message has the cause and the remedy.
    """
    if old.is_standalone != new.is_standalone:
        was, now = ("trees", "a network") if old.is_standalone else ("a network", "trees")
        raise CannotCarry(f"it has {was}, and the task now has {now}", f"choose a version with {now}")
    if old.kind != new.kind:
        raise CannotCarry(f"it is for {old.kind}, and the task is now for {new.kind}", "choose another version")
    had_linear, has_linear = (any(one.name.startswith(LINEAR) for one in spec.weights) for spec in (old, new))
    if had_linear and not has_linear:
        raise CannotCarry("it has trees of a later version, and the task now has version 1", "restore their `version`")
    before = list_features(old)
    after = list_features(new)
    # A feature has its first input, its number of categories (0 for a number), and `mark`: the input that marks its
    # gaps, which is negative if there is none.
    layouts = [[(one.input, one.categories, one.mark) for one in features] for features in (before, after)]
    if inputs is None and layouts[0] != layouts[1]:
        raise CannotCarry("the inputs have changed, and have no names to match them by", "restore them")
    is_same = classes.is_same and layouts[0] == layouts[1] and (inputs is None or inputs.keeps_places)
    if is_same and had_linear == has_linear:
        return None

    def change(weights: Weights, fresh: Mapping[str, Array]) -> None:
        forest = Forest.read(weights, before, Objective(old).outputs)
        weights.update({name: tensor.copy() for name, tensor in forest.to_tensors().items()})
        # These have one number for each score on their last axis: the leaves' values, the starting scores, and the unit
        # in which the residuals are measured. Only a regression keeps its units.
        for name in ("value", "bias", "deviation"):
            weights[name] = move_outputs(weights[name], fresh["bias"], classes, new)
        if new.kind != "regression":
            weights["deviation"] = np.ones_like(fresh["deviation"])
        if only_old:
            weights["bias"][[classes.new.index(name) for name in classes.added]] += NEVER_LOGIT
        linear = forest.linear
        if inputs is not None:
            # The first key of `factors` is the new input from which an old one is copied. A removed one has none.
            places = [next(iter(one.factors), -1) for one in inputs.inputs]
            # This is only the empty row 0, in the width for the new codes. `_move_splits` adds the other rows.
            weights["subsets"] = fresh["subsets"]
            _skip_splits(weights, _move_splits(weights, forest, before, after, places))
            linear = linear and _move_terms(linear, before, after, places)
        if linear is not None:
            weight = move_outputs(linear.weight, np.zeros_like(fresh["bias"]), classes, new)
            weights.update(replace(linear, weight=weight).to_tensors())

    return change


def _move_terms(
    part: LinearPart, before: Sequence[Feature], after: Sequence[Feature], places: Sequence[int]
) -> LinearPart:
    """Point the terms to the new features, and drop those of removed ones. A removed number then counts as its mean."""
    owners = _find_owners(after)
    feature = np.zeros_like(part.feature)
    code = part.code.copy()
    is_kept = part.code == CONSTANT
    for term in np.flatnonzero(~is_kept):
        old = before[part.feature[term]]
        new_places = places[old.input : old.input + (old.categories or 1)]
        if max(new_places) < 0:
            continue
        # All remaining inputs of a feature belong to the same new one, so any place that is not -1 finds it.
        feature[term] = owners[max(new_places)]
        new = after[feature[term]]
        # A term stands for the number itself, for its gaps, or for one category. Categories count from 1, and the code
        # after the last is a gap.
        if code[term] == NUMBER:
            is_kept[term] = True
        elif code[term] == GAP or code[term] > old.categories:
            is_kept[term] = new.mark >= 0
            code[term] = new.categories + 1 if new.categories else GAP
        else:
            is_kept[term] = new_places[code[term] - 1] >= 0
            code[term] = new_places[code[term] - 1] - new.input + 1
    return replace(part, feature=feature, code=code).select(is_kept)


def _find_owners(features: Sequence[Feature]) -> dict[int, int]:
    """Return the number of the feature to which each input belongs. Inputs that mark gaps are left out."""
    return {one.input + at: number for number, one in enumerate(features) for at in range(one.categories or 1)}


def _move_splits(
    weights: Weights, forest: Forest, before: Sequence[Feature], after: Sequence[Feature], places: Sequence[int]
) -> dict[int, int]:
    """Point the splits to the new features. `places` has each old input's new position, or -1.

    A new category goes where unknown words go.
    For a split of a removed feature, return the child that its mean or such a word reaches.
    """
    owners = _find_owners(after)
    subsets = [weights["subsets"][0]]
    children = dict[int, int]()
    # A leaf is its own left child, so these are the splits. The right child follows the left one. `turns` says for each
    # code whether it goes right: 0 is an unknown word, then come the categories, and then a gap.
    for node in np.flatnonzero(forest.left != np.arange(len(forest.left))).tolist():
        old = before[forest.feature[node]]
        turns = forest.subsets[forest.subset[node]]
        new_places = places[old.input : old.input + (old.categories or 1)]
        default_turn = int(turns[0] if old.categories else np.float32(old.mean) > forest.threshold[node])
        if max(new_places) < 0:
            children[node] = int(forest.left[node]) + default_turn
            continue
        weights["feature"][node] = owners[max(new_places)]
        new = after[owners[max(new_places)]]
        if old.categories:
            # The old code for each new one. Those that stay 0 are treated like unknown words.
            codes = np.zeros(new.categories + 2, np.intp)
            row = np.zeros_like(subsets[0])
            # A gap keeps its turn if the old model marked gaps. Otherwise it looked like an unknown word.
            codes[-1] = (old.categories + 1) * (old.mark >= 0)
            for code, place in enumerate(new_places, 1):
                if place >= 0:
                    codes[place - new.input + 1] = code
            row[: len(codes)] = turns[codes]
            weights["subset"][node] = len(subsets)
            subsets.append(row)
        elif old.mark < 0:  # its gaps were filled with the mean
            weights["missing_right"][node] = default_turn
    weights["subsets"] = np.stack(subsets)
    return children


def _skip_splits(weights: Weights, children: Mapping[int, int]) -> None:
    """Replace nodes by one of their children, and drop the nodes that no example reaches any longer."""
    nodes = np.arange(len(weights["left"]))
    sources = np.arange(len(weights["left"]))
    # `sources` has the node whose content each one takes. Children come after their parents, so going backwards
    # resolves chains of skipped splits, and going forwards finds all nodes that are reached.
    for node in sorted(children, reverse=True):
        sources[node] = sources[children[node]]
    # A leaf that takes the place of a split has to point to its new position.
    is_leaf = weights["left"][sources] == sources
    left = np.where(is_leaf, nodes, weights["left"][sources])
    is_reached = np.isin(nodes, weights["roots"])
    for node in np.flatnonzero(~is_leaf).tolist():
        is_reached[left[node] : left[node] + 2] |= is_reached[node]
    # The new number of each node that remains.
    places = is_reached.cumsum() - 1
    weights.update({name: weights[name][sources[is_reached]] for name in BY_NODE})
    weights.update(left=places[left[is_reached]], roots=places[weights["roots"]])
