"""Find out whether a description, next to earlier ones, would show a few people (ADR 32).

- Within the same rows, different columns `by` give different *divisions* into groups. `can_single_out` searches all
  sums and differences of their groups.
- When the rows have changed, the earlier ones are known only by *sketches*: for each group and column, the number of
  values with each of `BUCKETS` hashes. Two sketches never show more changes than there are.
"""

import hashlib
from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain.clients.site.describing import Described
from edgetrain.common.array_types import Array, Int64, UInt64
from edgetrain.inputs.equal_rows import mix_keys

BUCKETS: Final = 256
#: A row is singled out if it has more than this share of some combination of groups. That of two rows is a half.
MAX_LEVERAGE: Final = 0.49
ROUNDING: Final = 1e-6


def hash_text(text: str) -> np.uint64:
    """Return a hash that is the same in every process."""
    return np.uint64(int.from_bytes(hashlib.sha256(text.encode(errors="replace")).digest()[:8]))


def hash_values(column: Described) -> UInt64:
    """Return a hash of each row's value, as far as it can be described."""
    keys = np.ones(len(column.is_filled), np.uint64)
    if column.numbers is not None:
        keys = column.numbers.view(np.uint64) + np.uint64(1)
    elif column.places is not None and column.words:
        keys = np.array([*map(hash_text, column.words)], np.uint64)[column.places]
    return mix_keys(np.where(column.is_filled, keys, np.uint64(0)))


def make_sketch(hashes: UInt64, groups: Int64, count: int) -> Int64:
    """Return the sketches [count, BUCKETS] of the values with these hashes, which are in these groups."""
    buckets = groups * BUCKETS + (hashes % BUCKETS).astype(np.int64)
    return np.bincount(buckets, minlength=count * BUCKETS).reshape(count, BUCKETS)


def count_changes(sketches: Array, others: Array) -> Int64:
    """Return how many rows were at least added, removed or changed between sketches, whose last axis is `BUCKETS`."""
    difference = sketches - others
    changes: Int64 = (np.abs(difference).sum(-1) + np.abs(difference.sum(-1))) // 2
    return changes


def can_single_out(divisions: Sequence[Int64], min_group: int) -> bool:
    """Return whether sums over all rows and over the groups of these divisions can be combined into one over a few.

    Each division has every row's group.
    """
    # Rows that are together in every division form a class, and no combination tells them apart.
    classes = np.zeros(len(divisions[0]), np.int64)
    for groups in divisions:
        _, first, classes, sizes = np.unique(
            classes * (groups.max(initial=0) + 1) + groups,
            return_index=True,
            return_inverse=True,
            return_counts=True,
        )
    if not (sizes < min_group).any():
        return False
    # [classes, sums]: whether a class is in a sum. The sum over all rows but a group is known too.
    members = np.column_stack(
        [np.ones(len(first)), *(own[first] == group for own in divisions for group in range(own.max() + 1))]
    )
    members = np.column_stack([members, 1 - members])
    common = members.T @ (members * sizes[:, None])
    apart = common.diagonal()[:, None] + common.diagonal() - 2 * common
    # A row's leverage is the largest share that it has in the squared weights of any combination of the sums.
    leverage = ((members @ np.linalg.pinv(common, rtol=1e-10, hermitian=True)) * members).sum(1)
    return bool(
        ((apart > 0) & (apart < min_group)).any()
        or ((sizes < min_group) & (sizes * leverage > 1 - ROUNDING)).any()
        or (leverage > max(MAX_LEVERAGE, 1 / min_group + ROUNDING)).any()
    )
