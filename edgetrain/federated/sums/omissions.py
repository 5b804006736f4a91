"""Encode *omissions*: how many examples a site or a device has left out, and why.

Metrics can look better than they are if many examples were unreadable, unlabelled, or of classes that the task lacks.
So each owner of data appends these counts to its tally, under the same mask, and they are summed over all owners.
"""

from collections.abc import Mapping
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Int64
from edgetrain.contracts.omissions import Omissions, OmissionUnit
from edgetrain.federated.small_groups import hide_small_count

#: The first numbers, by their names in `Omissions`.
#: They are followed by a 1 for each class of the owner that the task lacks, and then zeros. In the sum over owners,
#: the number of entries above zero is thus the most such classes at one owner, which a plain count would not show.
COUNTS: Final = ("used", "other_classes", "unlabelled", "unreadable", "unknown_categories", "beyond_cap", "wrong")
REASONS: Final = COUNTS[1:-1]
MAX_LACKING_CLASSES: Final = limits.OMISSION_NUMBERS - len(COUNTS)
#: More than all owners of a sum can have.
MAX_COUNT: Final = 2**40


def hide_small_omissions(omissions: Omissions, min_group: int) -> Omissions:
    """Set the counts below `min_group` examples to zero, and also those that would reveal them."""
    kept = {name: hide_small_count(getattr(omissions, name), min_group) for name in REASONS}
    # Both follow from the examples of other classes, and so would show that there are some.
    if not kept["other_classes"]:
        kept |= {"wrong": 0, "lacking_classes": 0}
    return omissions.model_copy(update=kept)


def encode_omissions(omissions: Omissions) -> Int64:
    """Return one owner's counts as numbers."""
    steps = np.arange(MAX_LACKING_CLASSES) < omissions.lacking_classes
    return np.array([*(getattr(omissions, name) for name in COUNTS), *steps], np.int64)


def are_possible_omissions(numbers: Int64) -> bool:
    """Return whether some owners can have these numbers."""
    return bool(numbers.min() >= 0 and numbers.max() <= MAX_COUNT)


def decode_omissions(numbers: Int64, owners: int, unit: OmissionUnit) -> Omissions:
    """Return the counts in `numbers`, which is the sum of `encode_omissions` over a number of `owners`."""
    counts: Mapping[str, int] = dict(zip(COUNTS, numbers[: len(COUNTS)].tolist(), strict=True))
    lacking = int(np.count_nonzero(numbers[len(COUNTS) :]))
    return Omissions.model_validate({**counts, "owners": owners, "unit": unit, "lacking_classes": lacking})
