"""Test which columns of a log could have its labels. `opening.py` chooses by these tests if the user names none.

A *log* is a table of consecutive readings of sensors, which is cut into *windows* that each get a label. The *axes* of
a sensor are columns whose names differ only in x, y and z, or in a number. `place` is a column's position. A cell is a
number, a *gap* (a missing value), or else a *word*.
"""

import re
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.datasets.tables.label_survey import MAX_WHOLE
from edgetrain.inputs.logs.axes import group_axes
from edgetrain.inputs.logs.times import Notation
from edgetrain.inputs.tables.cells import distinct
from edgetrain.inputs.tables.table import Table

#: A unit in brackets at the end of a column's name, as in `acc_x (g)`.
UNIT: Final = re.compile(r"[(\[](.+)[)\]]$")


def may_have_classes(log: Table, place: int) -> bool:
    """Return whether a column has words or a few whole numbers, which mostly stay for a window's length."""
    numbers = log.numbers(place)
    # Text that can be read as dates or times is a clock, and not classes. `detect` looks at the first value, and
    # returns None for a word that is not a time, and the default `Notation()` for a number.
    if numbers.gaps.all() or (numbers.words.any() and Notation.detect(log, place) not in (None, Notation())):
        return False
    # These are the different cells, and each row's position among them.
    cells, codes = distinct(log.columns[place])
    # The value changes too often: on average it lasts less than the shortest window.
    if np.count_nonzero(np.diff(codes)) * limits.MIN_WINDOW_SAMPLES > len(log):
        return False
    if numbers.words.any():
        return True
    are_whole = not (numbers.values[~numbers.gaps] % 1).any()
    return are_whole and len(cells) <= MAX_WHOLE and not is_axis(log, place)


def is_axis(log: Table, place: int) -> bool:
    """Return whether a column is named as one of a sensor's axes, or has the same unit in brackets as they have.

    The unit also identifies a column that is derived from the axes, such as their magnitude.
    """
    axes = {at for group in group_axes(log.names) if len(group) > 1 for at in group}
    units = {unit for at in axes for unit in UNIT.findall(log.names[at])}
    # Without a header, the columns are only numbered, and so would all look like axes.
    return log.has_header and (place in axes or not units.isdisjoint(UNIT.findall(log.names[place])))
