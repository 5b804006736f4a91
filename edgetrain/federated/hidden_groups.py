"""Choose the groups whose results are hidden, so that no difference of results is about a few people (ADR 69).

Results are known for each shown group, and for the *rest*, which is the total minus these. Those are the *blocks* of an
evaluation. Whoever has two evaluations can subtract any blocks of one from any blocks of the other.

So the blocks of both are the nodes of a graph, with a further node for being absent from an evaluation. Each person is
an edge between their two blocks. A difference is then about the people in a cut of that graph, and no cut may be small.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array

#: The block of the rows of all hidden groups. Shown groups count from 0.
REST: Final = -1
#: Sums of fractions of people may be too low by this much.
ROUNDING: Final = 1e-6


class Blocks(NamedTuple):
    """The rows of an evaluation.

    Attributes:
        keys: identify the rows, also in other evaluations.
        block: each row's group, or `REST`.
        people: the part of a person that each row is. It is 1/3 for each of somebody's three rows.
        min_group: the fewest people whom a difference may be about.
    """

    keys: Array
    block: Array
    people: Array
    min_group: int

    def hide(self, groups: Sequence[int]) -> "Blocks":
        """Return the blocks in which these groups belong to the rest."""
        return self._replace(block=np.where(np.isin(self.block, groups), REST, self.block))


def choose_hidden(wanted: Blocks, earlier: Sequence[Blocks] = ()) -> list[int] | None:
    """Return the groups to hide, or None if even the total would be about too few people, or differ by too few."""
    groups = int(wanted.block.max(initial=REST)) + 1
    sizes = np.bincount(wanted.block, wanted.people, groups)
    # Compared with an evaluation of nobody, each block is a cut.
    nobody = Blocks(wanted.keys[:0], wanted.block[:0], wanted.people[:0], wanted.min_group)
    graphs = [(_connect(wanted, one, groups), min(one.min_group, wanted.min_group)) for one in (nobody, *earlier)]
    hidden = list[int]()
    while True:
        cuts = (_find_small_cut(_join_rest(edges, hidden, groups), least) for edges, least in graphs)
        nearness = next((one for one in cuts if one is not None), None)
        if nearness is None:
            return sorted(hidden)
        shown = [group for group in np.flatnonzero(sizes).tolist() if group not in hidden]
        if not shown:
            return None
        hidden.append(min(shown, key=lambda group: (-nearness[group], sizes[group])))


def _connect(wanted: Blocks, other: Blocks, groups: int) -> Array:
    """Return the people between all nodes: the wanted groups, their rest, the absent, and the other's blocks."""
    absent = groups + 1
    nodes = absent + 1 + other.block - REST
    edges = np.zeros((int(nodes.max(initial=absent)) + 1,) * 2)
    _, here, there = np.intersect1d(wanted.keys, other.keys, assume_unique=True, return_indices=True)
    ends = np.full(len(wanted.keys), absent)
    ends[here] = nodes[there]
    np.add.at(edges, (wanted.block, ends), wanted.people)
    np.add.at(edges[absent], np.delete(nodes, there), np.delete(other.people, there))
    return edges + edges.T


def _join_rest(edges: Array, hidden: Sequence[int], rest: int) -> Array:
    edges = edges.copy()
    for group in hidden:
        _merge(edges, group, rest)
    return edges


def _merge(edges: Array, node: int, into: int) -> None:
    edges[into] += edges[node]
    edges[:, into] += edges[:, node]
    edges[node] = edges[:, node] = edges[into, into] = 0


def _find_small_cut(edges: Array, min_group: int) -> Array | None:
    """Look for a cut of some people, but fewer than `min_group`. Return None if there is none.

    Otherwise each node gets a 2 if it has an edge in the cut, a 1 if a neighbour has one, and else a 0.

    This is the algorithm of M. Stoer and F. Wagner (1997). The last two nodes of an order by connectedness cannot be
    separated by less than the cut around the last one, so they are merged if that is large enough.
    """
    merged = edges.copy()
    owner = np.arange(len(edges))
    while (left := merged.any(0)).any():
        pull = np.zeros(len(edges))
        order = []
        while left.any():
            order.append(int(np.where(left, pull, -1).argmax()))
            left[order[-1]] = False
            pull += merged[order[-1]]
        *_, before, last = order
        inside = owner == last
        if merged[last].sum() < min_group - ROUNDING:
            touched = ((edges > 0) & (inside[:, None] != inside)).any(0)
            return np.where(touched, 2, edges[touched].any(0))
        _merge(merged, last, before)
        owner[inside] = before
    return None
