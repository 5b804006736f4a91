"""Find the class of a label, in any common spelling.

A name's *plain* form ignores letter case and extra spaces. `ANSWERS` maps the usual words for yes and no to True and
False.
"""

import math
import re
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.remarks import Remarks
from edgetrain.common.text.values import ANSWERS
from edgetrain.notes import Note

#: How many characters of a label an error message shows.
MAX_SHOWN_LENGTH: Final = 40
OTHER_CLASSES: Final = "of classes that the task does not have"


class Classes:
    """The classes of a task, numbered from 0. Without names, every whole number from 0 is a class.

    A label that is text is a class's name, or else its number. In two cases it can only be a name:

    - All names are numbers themselves (`3`, `4`, `5`). Whoever writes `0` then means another class, not the first.
    - The classes are `yes` and `no`, in this order. As a number, 1 would be `no`.

    True and false mean yes and no.
    """

    def __init__(self, names: Sequence[str]) -> None:
        self._names = tuple(names)
        # Four ways from a label to a class's number: its exact name, its plain form if only one class has that, its
        # value if the name is a number, and its meaning as yes or no.
        self._exact = {name: number for number, name in enumerate(self._names)}
        compared = [plain(name) for name in self._names]
        self._plain = {name: number for number, name in enumerate(compared) if compared.count(name) == 1}
        values = [_value(name) for name in self._names]
        self._values = {value: number for number, value in enumerate(values) if value is not None}
        answers = [{"1": True, "0": False}.get(name, ANSWERS.get(name)) for name in compared]
        self._is_yes_first = answers == [True, False]
        #: The classes that mean yes and no, if there are no other classes.
        self._answers = {answers[0]: 0, answers[1]: 1} if self._is_yes_first or answers == [False, True] else {}
        # Whether text can only be a class's name, in the two cases of the docstring.
        self._only_names = bool(names) and (None not in values or self._is_yes_first)

    @property
    def names(self) -> tuple[str, ...]:
        """Return the classes' names, in the order of their numbers."""
        return self._names

    def number_of(self, label: object) -> int | None:
        """Return a label's class: text by its name, or else by its number (`1` or `1.0`).

        The result is None if there is no such class.
        """
        if isinstance(label, bool):
            return self._answers.get(label)
        if not isinstance(label, str):
            return self._counted(label)
        compared = plain(label)
        number = self._exact.get(label, self._plain.get(compared))
        if number is None and compared in ANSWERS:
            number = self._answers.get(ANSWERS[compared])
        if number is not None:
            return number
        value = _value(label)
        # A number that is a class's name, such as `3.0` for `3`, means that class and not the one with the number 3.
        if value in self._values or self._only_names:
            return None if value is None else self._values.get(value)
        return self._counted(value)

    def numbers_of(self, labels: npt.NDArray[Any]) -> tuple[npt.NDArray[np.int64], int | None]:
        """Return the classes of labels [n], and the first row without one (its number is -1)."""
        # Integers within the range are the classes' numbers already.
        if labels.dtype.kind in "iu" and labels.size and labels.min() >= 0 and labels.max() < len(self._names):
            return labels.astype(np.int64).reshape(-1), None
        different, rows = np.unique(labels, return_inverse=True)
        numbers = [self.number_of(label) for label in different.tolist()]
        by_row = np.array([-1 if number is None else number for number in numbers], np.int64)[rows.reshape(-1)]
        unknown = np.flatnonzero(by_row < 0)
        return by_row, int(unknown[0]) if len(unknown) else None

    def find_new(self, labels: Collection[str]) -> list[str]:
        """Return those of some data's labels that are further classes, and not mistakes.

        Among named classes, a number counts as a further class only if class 0 occurs, too. Otherwise the data may
        simply count their classes from 1.
        """
        numbers = {label: self.number_of(label) for label in labels}
        counts_from_0 = 0 in numbers.values()

        def is_class(value: float | None) -> bool:
            # Any word may be a further class, and so may any number if the classes' names are numbers.
            if value is None or (self._only_names and self._values):
                return True
            return counts_from_0 and value.is_integer() and value >= len(self._names)

        return [
            label for label, number in numbers.items() if number is None and plain(label) and is_class(_value(label))
        ]

    def expected(self) -> str:
        """List the valid labels, for the end of an error message."""
        if not self._names:
            return "a class's number, from 0"
        return f"one of {listed(self._names)}" + ("" if self._only_names else f", or 0 to {len(self._names) - 1}")

    def refusal(self, label: object) -> str:
        """Return the end of an error message: the label, the classes, and a hint if labels seem to count from 1."""
        shown = repr(label)
        if isinstance(label, str) and len(label) > MAX_SHOWN_LENGTH:
            shown = repr(f"{label[:MAX_SHOWN_LENGTH]}...")
        is_one_too_high = _value(str(label)) == len(self._names) and not self._only_names
        hint = " (classes are numbered from 0)" if is_one_too_high else ""
        if self._is_yes_first and _value(str(label)) in (0, 1):
            hint = f" (1 may mean {self._names[0]}, or class 1, which is {self._names[1]})"
        return f"has label {shown}: expected {self.expected()}{hint}{advise_on_fraction(label)}"

    def _counted(self, label: object) -> int | None:
        """Return a label as the number of a class, or None if it is not a whole number in their range."""
        if not isinstance(label, int | float):
            return None
        most = len(self._names) - 1 if self._names else np.iinfo(np.int32).max
        return int(label) if 0 <= label <= most and label == int(label) else None


def advise_on_fraction(label: object) -> str:
    """Return the end of a refusal that says how labels between 0 and 1 are learned, or "" for any other label."""
    value = _value(str(label))
    if value is None or not 0 < value < 1:
        return ""
    return '; labels between 0 and 1 need kind = "regression", and a model that ends in a sigmoid or a softmax'


def note_other_classes(counts: Mapping[str, int], remarks: Remarks, what: str = "examples") -> None:
    """Add the remark about the skipped examples of each class.

    `counts` has the number of examples of each class that the task lacks, and `what` is the noun for them.
    """
    remark = Note(f"Skipped {what} {OTHER_CLASSES}", "other_classes")
    for name, count in counts.items():
        remarks.add(remark, f"{name}: {count:,}" if len(counts) > 1 else name, count)


def _value(text: str) -> float | None:
    """Parse text as a finite number, or return None. `1,0` is 1 in countries with decimal commas."""
    try:
        value = float(re.sub(r",0$", "", text))
    except ValueError:
        return None
    return value if math.isfinite(value) else None
