"""The numbers with which an owner tells what it has left out.

They follow its tally, under the same mask, and add over owners.
"""

from collections.abc import Mapping
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Int64
from edgetrain.contracts.omissions import Omissions, OmissionUnit
from edgetrain.federated.small_groups import hide_small_count

#: The first numbers, by their names in `Omissions`.
#: Each further one is 1 if the owner has one more class that the task lacks.
#: So their sum shows the most such classes at one owner.
COUNTS: Final = ("used", "other_classes", "unlabelled", "unreadable", "unknown_categories", "beyond_cap", "wrong")
REASONS: Final = COUNTS[1:-1]
MAX_LACKING_CLASSES: Final = limits.OMISSION_NUMBERS - len(COUNTS)
#: More than all owners of a sum can have.
MAX_COUNT: Final = 2**40


def hide_small_omissions(omissions: Omissions, min_group: int) -> Omissions:
    """Return the counts without those that rest on fewer than `min_group` examples,
    and without what follows from these.
    """
    kept = {name: hide_small_count(getattr(omissions, name), min_group) for name in REASONS}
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
    """Return the counts in the sum of the numbers of so many owners."""
    counts: Mapping[str, int] = dict(zip(COUNTS, numbers[: len(COUNTS)].tolist(), strict=True))
    lacking = int(np.count_nonzero(numbers[len(COUNTS) :]))
    return Omissions.model_validate({**counts, "owners": owners, "unit": unit, "lacking_classes": lacking})
