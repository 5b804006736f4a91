"""Count the test examples that are also training examples of the same data set.

Such copies make a model look better than it is, so an import reports them. Equal rows are not always copies: if the
columns allow only few combinations, rows are equal by chance, and nothing is counted (ADR 61).
"""

from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.tasks.example_identity import MIN_COMMON_COUNT, Keys, has_few_combinations, hash_rows

#: A smaller part of the test set moves no figure by a point. It gets a note of the import, and no caveat.
MIN_CAVEAT_SHARE: Final = 0.01
#: With this many pairs of rows for each example of the data set, few combinations would give some equal rows.
MIN_PAIRS: Final = 20


def list_telling_keys(x: Array, examples: int) -> Keys:
    """Return the hashes of the rows `x`, or none if equal rows in these data are no sign of a copy.

    Args:
        x: some of a data set's inputs.
        examples: the size of the whole data set.
    """
    keys = hash_rows(x)
    firsts = np.unique(keys, return_index=True)[1]
    if len(firsts) == len(x) and len(x) ** 2 >= MIN_PAIRS * examples:  # a table that lists each combination once
        return keys
    # `x[firsts]` are the different rows, and `keys[:0]` is an empty array of the same type.
    return keys[:0] if has_few_combinations(x if len(firsts) == len(x) else x[firsts], examples) else keys


def count_shared_rows(training: Sequence[Keys], test_x: Array) -> int:
    """Return how many test examples are copies of training examples, whose `hash_rows` are given."""
    keys, counts = np.unique(np.concatenate(training), return_counts=True)
    tested = list_telling_keys(test_x, counts.sum() + len(test_x))
    # An input that very many rows have is a common value, and not a copy.
    rare = keys[counts < MIN_COMMON_COUNT]
    # They are sorted, which `np.isin` would do again.
    return int((rare.searchsorted(tested, "right") - rare.searchsorted(tested)).sum())


def describe_shared(shared: int, tested: int) -> tuple[list[str], list[str]]:
    """Return the notes and the caveats for a test set that has copies of training examples."""
    if not shared:
        return [], []
    if shared < MIN_CAVEAT_SHARE * tested:
        return [f"Test examples that are copies of training examples: {shared:,}"], []
    return [], [
        f"The training data have copies of {shared:,} of the {tested:,} test examples, "
        "so a model looks better than it is: remove them from one side."
    ]
