"""Recognise the axes of a sensor by their names. web/src/prediction/summaries.ts has the same rule."""

import re
from collections import defaultdict
from collections.abc import Sequence
from typing import Final

#: What tells the axes of one sensor apart.
AXIS: Final = re.compile(r"[xyz]|[0-9]+")


def group_axes(names: Sequence[str]) -> list[list[int]]:
    """Return the positions of names that differ only in x, y and z, or in a number.

    Any other name is a group of its own.
    """
    groups = defaultdict[str, list[int]](list)
    for at, name in enumerate(names):
        groups[AXIS.sub("*", name.lower())].append(at)
    return [*groups.values()]
