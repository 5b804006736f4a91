"""Name an array's columns by their positions.

A task that was generated from arrays then reads arrays as tables, with NaN for gaps.
"""

import re
from collections.abc import Iterable


def name_by_position[Value](values: Iterable[Value]) -> dict[str, Value]:
    """Return an array's columns, or a row's cells, by name."""
    return {f"x[{at}]": value for at, value in enumerate(values)}


def are_positions(names: Iterable[str]) -> bool:
    """Return whether there are names, and all come from `name_by_position`."""
    return {bool(re.fullmatch(r"x\[\d+]", name)) for name in names} == {True}
