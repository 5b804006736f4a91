"""Warn of public bounds that are so far from the data that a private run would spend its budget in vain.

A task for private runs scales its numbers by ranges that the user states (`--bounds`), and not by the data. During an
import, `Differences` passes each client's examples to `BoundsCheck`, which standardises them by these scales. If the
bounds fit, the result has a mean near 0 and a deviation that is not tiny.

A *scale* is the mean and the deviation that the task derives from such a range. Because they are stated and not
measured, they are *public*: they reveal nothing about the clients.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Final

import numpy as np

from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option
from edgetrain.datasets.sources import ClientPart
from edgetrain.inputs.tables.columns import Category, Number
from edgetrain.inputs.tables.survey import Spread
from edgetrain.tasks.base import Task, find_label_scale

#: The first rounds of a private run measure better scales (ADR 96), but only within limits. They can move a mean by
#: about `MAX_SHIFT` of the task's deviations, and shrink a deviation to about `MIN_SPREAD` of the task's.
MAX_SHIFT: Final = 5
MIN_SPREAD: Final = 0.02


class BoundsCheck:
    """Compares the numbers of a task from public values with the scales that it expects.
    Its warnings quote no value.
    """

    def __init__(self, task: Task, places: Iterable[tuple[Number | Category, slice]], learned: Sequence[str]) -> None:
        """Take each column with its slice of the encoded inputs, and the names of the `learned` columns."""
        # A generated network has defaults for DP-SGD only if its values do not come from the clients.
        self._is_public = task.run_defaults is not None and task.run_defaults.dp_sgd is not None
        self._numbers = [(column, place.start) for column, place in places if isinstance(column, Number)]
        self._label = ", ".join(learned)
        self._label_scale = find_label_scale(task)
        # By the column's name: the running mean and deviation of its standardised values.
        self._standardised = defaultdict[str, Spread](Spread)

    def add(self, parts: Iterable[ClientPart]) -> None:
        """Add a client's examples."""
        if not self._is_public:
            return
        for part in parts:
            # The inputs may be read on demand. The slice makes them an array [examples, inputs], in the columns' own
            # units.
            x = part.x[:]
            for column, position in self._numbers:
                # A column without a mean has no scale to compare with.
                if column.mean is not None:
                    filled = x[x[:, position] != np.float32(column.mean), position]  # gaps have become the mean
                    self._standardised[column.name].add((filled.astype(float) - column.mean) / column.deviation)
            if (scale := self._label_scale) is not None:
                self._standardised[self._label].add((part.y.astype(float).ravel() - scale.mean) / scale.deviation)

    def list_warnings(self) -> list[str]:
        """Return a sentence on the columns far outside their bounds, and one on those that fill a tiny part of them."""
        spreads = {name: spread for name, spread in self._standardised.items() if spread.count}
        outside = [name for name, spread in spreads.items() if abs(spread.mean) > MAX_SHIFT]
        # `scale` is the mean and the deviation. It gives the deviation of a constant column as 1, so that is not named.
        narrow = [name for name, spread in spreads.items() if name not in outside and spread.scale[1] < MIN_SPREAD]
        return [
            f"The values of {listed(names)} {fault} their bounds, so a private run may learn little: "
            f"check their unit, and generate the task again with other {option('bounds')}"
            for names, fault in ((outside, "lie far outside"), (narrow, "fill only a tiny part of"))
            if names
        ]
