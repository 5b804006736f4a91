"""Encode *omissions*: how many examples a site or a device has left out, and why.

Metrics can look better than they are if many examples were unreadable, unlabelled, or of classes that the task lacks.
So each owner of data appends these counts to its tally, under the same mask, and they are summed over all owners.

An *owner* is a site or a device. It calls `encode_omissions` (`clients/shared/turn.py`), `tallies.py` adds the vectors
of all owners, and the server calls `decode_omissions` (`server/rounds/reported_metrics.py`). The vector always has
`limits.OMISSION_NUMBERS` integers. `contracts/omissions.py` describes each count.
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
#: All counts but the first and the last. `used` counts the examples that were used, and `wrong` those test examples
#: among `other_classes` (the examples of classes that the task lacks) that the metrics count as wrong answers.
REASONS: Final = COUNTS[1:-1]
#: The number of entries after `COUNTS`. An owner with more lacking classes reports this many.
MAX_LACKING_CLASSES: Final = limits.OMISSION_NUMBERS - len(COUNTS)
#: An upper bound for any count, even in the sum over all owners.
MAX_COUNT: Final = 2**40


def hide_small_omissions(omissions: Omissions, min_group: int) -> Omissions:
    """Set each count of `REASONS` to zero if it is below `min_group`, so that it reveals no small group of examples.

    Counts that would give away a hidden one are set to zero, too.
    """
    kept = {name: hide_small_count(getattr(omissions, name), min_group) for name in REASONS}
    # `wrong` and `lacking_classes` come from the examples of other classes, and so would show that there are some.
    if not kept["other_classes"]:
        kept |= {"wrong": 0, "lacking_classes": 0}
    return omissions.model_copy(update=kept)


def encode_omissions(omissions: Omissions) -> Int64:
    """Return one owner's counts as the vector that `COUNTS` describes."""
    # For example, two lacking classes give 1, 1, 0, 0, ...
    steps = np.arange(MAX_LACKING_CLASSES) < omissions.lacking_classes
    return np.array([*(getattr(omissions, name) for name in COUNTS), *steps], np.int64)


def are_possible_omissions(numbers: Int64) -> bool:
    """Return whether all numbers of an unmasked vector, or of a sum of vectors, are in the range of real counts."""
    return bool(numbers.min() >= 0 and numbers.max() <= MAX_COUNT)


def decode_omissions(numbers: Int64, owners: int, unit: OmissionUnit) -> Omissions:
    """Return the counts in `numbers`, which is the sum of `encode_omissions` over a number of `owners`.

    `unit` names what the owners have counted, such as rows or recordings.
    """
    counts: Mapping[str, int] = dict(zip(COUNTS, numbers[: len(COUNTS)].tolist(), strict=True))
    lacking = int(np.count_nonzero(numbers[len(COUNTS) :]))
    return Omissions.model_validate({**counts, "owners": owners, "unit": unit, "lacking_classes": lacking})
