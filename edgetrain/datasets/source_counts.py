"""Count what a reader uses and leaves out of an owner's files.

A *reader* is a `ClientSource`, which returns these counts from `count_omissions`. An *owner* is a site or a device that
holds its own data. `clients/shared/omissions.py` turns the counts into what the owner reports to the operator, who
cannot see the files, and otherwise would not know that a metric ignores some of them.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass
class SourceCounts:
    """What a reader has used and left out, in its own unit: rows, files, or a detector's objects.

    `other` has the count of each class that the task lacks. `used_tests` and `other_tests` are the parts of `used` and
    `other` that are in the data's own test set, if there is one.
    """

    used: int = 0
    other: Counter[str] = field(default_factory=Counter)
    used_tests: int = 0
    other_tests: int = 0
    #: What was left out because it has no label, and because its file cannot be read.
    unlabelled: int = 0
    unreadable: int = 0
    #: The rows of a table that are used, although one of their inputs has a category that the task lacks.
    unknown_categories: int = 0

    def add(self, used: int, other: Mapping[str, int], *, is_test: bool = False) -> None:
        """Count `used` examples, and `other` ones by class. With `is_test`, they are in the data's own test set."""
        self.used += used
        self.other.update(other)
        if is_test:
            self.used_tests += used
            self.other_tests += sum(other.values())

    def estimate_other_tests(self, tested: int) -> int:
        """Return how many examples of other classes a test set would have in addition to its `tested` examples.

        The model cannot get these examples right, so they are reported as wrong answers. Their proportion is that of
        the data's own test set if there is one, and otherwise that of all data.
        """
        if self.used_tests:
            return round(tested * self.other_tests / self.used_tests)
        return round(tested * self.other.total() / max(self.used, 1))
