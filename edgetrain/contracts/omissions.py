"""Counts of the examples that sites or devices have left out, such as those of a class that the task lacks.

The operator cannot see their data, and would not know otherwise that a result covers only a part of them
(docs/runs.md#left-out-examples).
"""

from typing import Literal

from pydantic import Field

from edgetrain.contracts.base import Contract

#: What readers count: a table's or a log's rows, files of sound, a detector's objects, or else examples.
OmissionUnit = Literal["examples", "rows", "recordings", "objects"]


class Omissions(Contract):
    """What owners have left out, summed over those that have reported it.

    A count of too few examples is 0, so that it reveals no small group.
    """

    owners: int = Field(ge=1, description="The sites or devices that have told their counts.")
    unknown_owners: int = Field(default=0, ge=0, description="Further ones, whose counts are unknown.")
    unit: OmissionUnit = Field(
        default="examples", description="With `objects`, the files that are left out are images."
    )
    used: int = Field(ge=0, description="What they train or test on.")
    other_classes: int = Field(default=0, ge=0, description="Left out, because the task lacks their class.")
    # These two count what was left out because it has no label, or because it cannot be read.
    unlabelled: int = Field(default=0, ge=0)
    unreadable: int = Field(default=0, ge=0)
    unknown_categories: int = Field(default=0, ge=0, description="Used rows with a category that the task lacks.")
    beyond_cap: int = Field(default=0, ge=0, description="Training examples above the run's `max_device_examples`.")
    wrong: int = Field(default=0, ge=0, description="The test examples among `other_classes`, which count as wrong.")
    lacking_classes: int = Field(default=0, ge=0, description="The most classes that the task lacks at one owner.")
    # "They" are the `wrong` examples. A metric cannot be corrected for them if it would need the model's answers for
    # them.
    uncorrected: tuple[str, ...] = Field(
        default=(), description="The metrics in which they do not count, except the loss."
    )
