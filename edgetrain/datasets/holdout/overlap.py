"""Find the test examples that are also training examples of the same data set.

Such copies make a model look better than it is, so an import leaves them out. Equal rows are not always copies: if the
columns allow only few combinations, rows are equal by chance, and none is a copy (ADR 61).

Rows with a training row's inputs are all measured if chance explains them, and are otherwise all left out. A row's own
label does not decide, since only those would then remain that a model has learned to answer wrongly.

The callers are imports, simulations, evaluations on files, and `image_sides.py`. A *row* is one example's input.
Its *key* is a 64-bit hash of its numbers (`hash_rows`), and `Keys` is an array of these. Keys are *telling* if equal
ones indicate a copy. A *note* is a message of the import, whereas a *caveat* is stored with the data set, and warns of
its metrics.
"""

from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Rows
from edgetrain.contracts.datasets import are_enough
from edgetrain.inputs.equal_rows import is_among
from edgetrain.tasks.example_identity import MIN_COMMON_COUNT, Keys, Mask, has_few_combinations, hash_rows

#: Copies in a smaller fraction of the test set cannot change an accuracy by a percentage point, and so get only a note.
MIN_CAVEAT_SHARE: Final = 0.01
#: If `len(x) ** 2`, which counts pairs of rows, is at least this many times the size of the data set, then data with
#: few combinations would have some equal rows in `x` by chance.
MIN_PAIRS: Final = 20
#: Test rows that equal a training row this many times as often as training rows do are copies.
MAX_EXCESS: Final = 2
#: Up to this share of the repeated inputs may have a second label by mistake, and the others are still copies.
MIN_DISAGREEING: Final = 0.05
#: An arbitrary odd number. It keeps the hash of a label from cancelling that of an input, which has the same factors.
LABEL_FACTOR: Final = np.uint64(0x9E3779B97F4A7C15)


def list_telling_keys(x: Array, examples: int, *, may_recur: bool = False) -> Keys:
    """Return the hashes of the rows `x`, or none if equal rows in these data are no sign of a copy.

    Args:
        x: some of a data set's inputs.
        examples: the size of the whole data set.
        may_recur: whether the rows are readings over time, whose repetitions are no copies.
    """
    keys = hash_rows(x)
    firsts = np.unique(keys, return_index=True)[1]
    if may_recur and len(firsts) < (1 - MIN_CAVEAT_SHARE) * len(x):
        return keys[:0]
    # All rows differ, although they are enough for chance to have made some equal. The data then list each combination
    # once, so an equal row elsewhere is a copy.
    if len(firsts) == len(x) and len(x) ** 2 >= MIN_PAIRS * examples:
        return keys
    # `x[firsts]` are the different rows, and `keys[:0]` is an empty array of the same type.
    return keys[:0] if has_few_combinations(x if len(firsts) == len(x) else x[firsts], examples) else keys


def hash_examples(x: Rows, y: Array) -> Keys:
    """Return an array [examples, 2] with the key of each example's input, and a key of its input and label together."""
    inputs = hash_rows(x)
    return np.stack([inputs, inputs + LABEL_FACTOR * hash_rows(y)], axis=1)


def measure_chance(training: Keys) -> float:
    """Return the share of the training rows whose inputs recur by chance, which shows in labels that do not agree.

    `training` is the result of `hash_examples` for all training examples.
    """
    inputs, counts = np.unique(training[:, 0], return_counts=True)
    is_repeated = (counts > 1) & (counts < MIN_COMMON_COUNT)
    repeated = training[is_among(training[:, 0], inputs[is_repeated]), 1]
    disagreements = len(np.unique(repeated)) - is_repeated.sum()
    return len(repeated) / len(training) if disagreements > MIN_DISAGREEING * is_repeated.sum() else 0.0


def are_by_chance(shared: Mask, chance: float) -> bool:
    """Return whether the test examples with a training example's inputs are no more than `measure_chance` explains."""
    return bool(shared.any() and shared.mean() <= MAX_EXCESS * chance)


def find_shared_rows(training: Keys, chance: float, test_x: Array, test_y: Array) -> tuple[Mask, bool]:
    """Return which test examples are copies of training examples, and whether that may be chance.

    Args:
        training: the result of `hash_examples` for all training examples.
        chance: that of `measure_chance`.
        test_x: the test examples' inputs.
        test_y: their labels. If equal inputs may be chance, only rows with an equal label could flatter a model.
    """
    if not len(list_telling_keys(test_x, len(training) + len(test_x))):
        return np.zeros(len(test_x), np.bool_), False
    tested = hash_examples(test_x, test_y)
    inputs, counts = np.unique(training[:, 0], return_counts=True)
    # An input that very many rows have is a common value, and not a copy.
    rare = inputs[counts < MIN_COMMON_COUNT]
    shared = is_among(tested[:, 0], rare)
    if not are_by_chance(shared, chance):
        return shared, False
    shared[shared] = np.isin(tested[shared, 1], training[:, 1])
    return shared, True


def leave_out_copies(shared: Mask, *, may_be_chance: bool) -> tuple[Mask, list[str], list[str]]:
    """Return the test examples to leave out, with notes and caveats. `shared` marks the copies of training examples.

    All stay if too few others would remain: then the user has chosen to test on the training examples. They
    also stay if they `may_be_chance`, since a test without the rows whose labels are usual would be too hard.
    """
    copies = int(shared.sum())
    if copies and not may_be_chance and are_enough(len(shared) - copies, len(shared)):
        return (
            shared,
            [f"Test examples that do not count, because copies of them train: {copies:,} of {len(shared):,}"],
            [],
        )
    return np.zeros_like(shared), *describe_shared(copies, len(shared))


def describe_shared(shared: int, tested: int) -> tuple[list[str], list[str]]:
    """Return (notes, caveats) for `tested` test examples, of which `shared` are copies of training examples."""
    if not shared:
        return [], []
    if shared < MIN_CAVEAT_SHARE * tested:
        return [f"Test examples that are copies of training examples: {shared:,}"], []
    return [], [
        f"The training data have copies of {shared:,} of the {tested:,} test examples, "
        "so a model looks better than it is: remove them from one side."
    ]
