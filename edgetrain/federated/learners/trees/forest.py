"""A forest of boosted trees, stored as the tensors of a global model.

The nodes of all trees are in flat arrays, so a forest travels in a safetensors file like any weights. Clients get it
from the server, and walk it in C, so `Forest.read` checks every index first. A *score* is one output of the model: a
logit, or a predicted number.

A *feature* is a number or a category. A category's value is an integer *code*: 0 for an unknown word, then one for each
known word, and last one for a gap. A split of a category has a *subset*, which marks the codes that go right.
"""

import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, Self

import numpy as np

from edgetrain.common.array_types import Array, Float32
from edgetrain.contracts.learners import LINEAR
from edgetrain.errors import DataInvalid
from edgetrain.federated.learners.base import Model
from edgetrain.federated.learners.trees import linear_part
from edgetrain.federated.learners.trees.features import Feature
from edgetrain.federated.learners.trees.linear_part import LinearPart

#: The threshold that no value exceeds.
MAX_FLOAT: Final = float(np.finfo(np.float32).max)
#: Each tensor's type, and a letter for each of its axes: scores, trees, nodes, subsets and codes.
LAYOUT: Final = {
    "bias": ("float32", "K"),
    "deviation": ("float32", "K"),
    "roots": ("int32", "T"),
    "feature": ("int32", "N"),
    "threshold": ("float32", "N"),
    "left": ("int32", "N"),
    "missing_right": ("uint8", "N"),
    "subset": ("int32", "N"),
    "subsets": ("uint8", "SC"),
    "value": ("float32", "NK"),
    "gain": ("float32", "N"),
}
BY_NODE: Final = tuple(name for name, (_, axes) in LAYOUT.items() if axes[0] == "N")


@dataclass(frozen=True)
class Forest:
    """Trees whose leaves have a `value` for each score.

    A tree's nodes follow its root, and children follow their parent. An example goes from a node to `left`, or to `left
    + 1` if its `feature` is above the `threshold`, is missing and `missing_right` is set, or has a code that is set in
    the row `subset` of `subsets`. Row 0 is for nodes without a subset. A leaf leads to itself.

    `gain` is a split's reduction of the loss, with labels in units of `deviation`. That is the largest deviation that
    the residuals have had, and 0 at first. From version 2 on, the scores of a `linear` part are added to those of
    the trees.
    """

    bias: Float32
    deviation: Float32
    roots: Array
    feature: Array
    threshold: Float32
    left: Array
    missing_right: Array
    subset: Array
    subsets: Array
    value: Float32
    gain: Float32
    linear: LinearPart | None

    @classmethod
    def make_empty(cls, features: Sequence[Feature], outputs: int) -> Self:
        """Return a forest of one leaf, whose scores are 0."""
        sizes = {"K": outputs, "C": _count_codes(features)}
        zeros = {name: np.zeros([sizes.get(axis, 1) for axis in axes], kind) for name, (kind, axes) in LAYOUT.items()}
        forest = cls(**zeros, linear=None)
        forest.threshold[:] = MAX_FLOAT
        return forest

    @classmethod
    def read(cls, model: Model, features: Sequence[Feature], outputs: int) -> Self:
        """Return a model's forest, in which every walk stays within the tensors and ends.

        Raises:
            DataInvalid: the model is not a forest with these features and this number of scores.
        """
        tensors = read_tensors(model, LAYOUT, {"K": outputs, "C": _count_codes(features)})
        forest = cls(**tensors, linear=read_linear_part(model, LINEAR, len(features), outputs))
        nodes = np.arange(len(forest.left))
        left = forest.left
        # Every walk ends if a leaf sends no example to the right, and every other node leads to later ones.
        stays = (forest.threshold == MAX_FLOAT) & (forest.missing_right == 0) & (forest.subset == 0)
        require_valid(
            roots=len(forest.roots) > 0 and is_within(forest.roots, len(nodes)),
            subset=is_within(forest.subset, len(forest.subsets)),
            left=bool(np.where(left == nodes, stays, (left > nodes) & (left < len(nodes) - 1)).all()),
            feature=is_within(forest.feature, len(features)),
            missing_right=is_within(forest.missing_right, 2),
            subsets=is_within(forest.subsets, 2),
        )
        # Only a node that asks for a category may have a subset. This check indexes by `feature`, so it must come after
        # the one above.
        require_valid(
            subset=bool(np.array([one.categories for one in features])[forest.feature[forest.subset > 0]].all())
        )
        return forest

    def to_tensors(self) -> dict[str, Array]:
        """Return the tensors by name."""
        tensors = {name: getattr(self, name) for name in LAYOUT}
        return tensors if self.linear is None else tensors | self.linear.to_tensors()

    def measure_depth(self) -> int:
        """Return the most splits between a root and a leaf."""
        nodes = self.roots
        depth = 0
        while len(left := self.left[nodes][self.left[nodes] != nodes]):
            nodes = np.union1d(left, left + 1)
            depth = depth + 1
        return depth

    def find_trees(self, nodes: Array) -> Array:
        """Return the number of each node's tree."""
        return self.roots.searchsorted(nodes, "right") - 1

    def hash_trees(self, count: int) -> bytes:
        """Return a digest of all that determines the scores of the first `count` trees.

        A client uses it to check that the scores which it has cached from an earlier round still hold.
        """
        end = self.roots[count] if count < len(self.roots) else len(self.left)
        parts = [self.bias, self.roots[:count], self.subsets[: self.subset[:end].max(initial=0) + 1]]
        parts += [getattr(self, name)[:end] for name in BY_NODE]
        if self.linear is not None:
            parts += self.linear.to_tensors().values()
        return hashlib.sha256(b"".join(part.tobytes() for part in parts)).digest()

    def count_nodes(self) -> Array:
        """Return the number of each tree's nodes."""
        return np.asarray(np.concatenate([self.roots[1:], [len(self.left)]]) - self.roots)

    def hash_splits(self, first_tree: int, sizes: Array) -> bytes:
        """Return a digest of the splits that the trees from `first_tree` on had when they had these `sizes`.

        It is empty if the trees are missing or smaller. A client uses it to check that the nodes which its examples
        reached in an earlier round are still on their paths. `sizes` has the number of nodes of each tree.
        """
        trees = slice(first_tree, first_tree + len(sizes))
        present = self.count_nodes()[trees]
        if len(present) < len(sizes) or (present < sizes).any():
            return b""
        # `nodes` lists the first `sizes` nodes of each tree, and `roots` has the root for each of them. Children are
        # hashed relative to their roots, because a tree moves when earlier trees grow.
        roots = np.repeat(self.roots[trees], sizes)
        nodes = roots + np.arange(len(roots)) - np.repeat(sizes.cumsum() - sizes, sizes)
        children = self.left[nodes] - roots
        # New nodes are added at a tree's end, so a node whose children lie beyond the earlier size was a leaf.
        was_split = (self.left[nodes] != nodes) & (children < np.repeat(sizes, sizes))
        splits = nodes[was_split]
        parts = [was_split, children[was_split], self.subsets[self.subset[splits]]]
        parts += [self.feature[splits], self.threshold[splits], self.missing_right[splits]]
        return hashlib.sha256(b"".join(part.tobytes() for part in parts)).digest()

    def add_leaves(self, trees: Array) -> tuple[Self, Array]:
        """Return a copy with a further leaf at the end of each of these trees, which may be new ones.

        Also return the new position of each old node, followed by those of the leaves.
        """
        old = len(self.left)
        # The new leaves are appended, and a stable sort by tree moves each to its tree's end. `order` has the old
        # position for each new one, and `places` is its inverse.
        owners = np.concatenate([self.find_trees(np.arange(old)), trees])
        order = np.argsort(owners, kind="stable")
        places = np.empty(len(order), np.int32)
        places[order] = np.arange(len(order))
        tensors = {name: getattr(self, name) for name in BY_NODE}
        for name in BY_NODE:
            added = np.zeros((len(trees), *tensors[name].shape[1:]), tensors[name].dtype)
            tensors[name] = np.concatenate([tensors[name], added]).take(order, 0)
        tensors["threshold"][places[old:]] = MAX_FLOAT
        tensors["left"] = np.concatenate([places.take(self.left), places[old:]]).take(order)
        tensors["roots"] = owners.take(order).searchsorted(np.arange(owners.max() + 1)).astype(np.int32)
        return replace(self, **tensors), places


def read_linear_part(model: Model, prefix: str, features: int, outputs: int) -> LinearPart | None:
    """Return the linear part whose tensors have this prefix, if the model has any of them.

    Raises:
        DataInvalid: it does not fit these numbers of features and scores.
    """
    if not any(prefix + name in model for name in linear_part.LAYOUT):
        return None
    part = LinearPart(**read_tensors(model, linear_part.LAYOUT, {"K": outputs}, prefix))
    require_valid(
        linear_feature=is_within(part.feature, features),
        linear_code=len(part.code) > 0 and part.code[0] == linear_part.CONSTANT,
        linear_high=part.has_valid_ranges(),
    )
    return part


def read_tensors(
    model: Model, layout: Mapping[str, tuple[str, str]], sizes: Mapping[str, int], prefix: str = ""
) -> dict[str, Array]:
    """Return the tensors of a layout, aligned and in C order. Axes with the same letter have the same size.

    Raises:
        DataInvalid: one is missing, has another type or shape, or is not finite.
    """
    known = dict(sizes)
    tensors = dict[str, Array]()
    for name, (kind, axes) in layout.items():
        tensor = model.get(prefix + name)
        if (
            tensor is None
            or (tensor.dtype, tensor.ndim) != (np.dtype(kind), len(axes))
            # The first axis with a letter sets that letter's size in `known`, and all later ones must agree.
            or tuple(map(known.setdefault, axes, tensor.shape, strict=True)) != tensor.shape
            or (tensor.dtype.kind == "f" and np.count_nonzero(np.isfinite(tensor)) < tensor.size)
        ):
            raise _make_tensor_error(name)
        tensors[name] = tensor if tensor.flags.c_contiguous and tensor.flags.aligned else tensor.copy()
    return tensors


def require_valid(**tensors: bool) -> None:
    """Raise `DataInvalid` for the first tensor that is not valid."""
    for name, is_valid in tensors.items():
        if not is_valid:
            raise _make_tensor_error(name)


def _make_tensor_error(name: str) -> DataInvalid:
    return DataInvalid(
        f"the model's tensor {name!r} is missing or does not fit: expected trees for this task's columns and labels"
    )


def is_within(indices: Array, size: int) -> bool:
    """Return whether all indices are from 0 to `size - 1`."""
    # Searching for the positions takes a fraction of the time of `min` and `max` if there are few numbers.
    return not indices.size or bool(indices.item(indices.argmin()) >= 0 and indices.item(indices.argmax()) < size)


def _count_codes(features: Sequence[Feature]) -> int:
    """Return the most codes of any category: its values, one for an unknown word, and one for a gap."""
    return max(one.categories for one in features) + 2
