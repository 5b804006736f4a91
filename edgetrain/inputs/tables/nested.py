"""Turn records and lists into columns, with the same names for every format of table.

- A record `contract` gives a column for each field, such as `contract.fee`.
- Lists of numbers give `usage.0`, `usage.1` and so on, if all have one length.
- A list of texts gives one text, joined by `SEPARATOR`.

Any other value stays whole, as text, and a new task leaves it out. So does a column that the task or an option names.
This module flattens Python's values, and `arrow_cells.py` those of Arrow.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from numbers import Real
from typing import Any, Final

import numpy as np

from edgetrain.common.text.names import plain

SEPARATOR: Final = ";"
#: The types of nested cells. pandas has arrays for the lists of a Parquet file.
NESTED: Final = (Mapping, list, tuple, np.ndarray, set, frozenset)


def is_asked_whole(name: str, known: Collection[str]) -> bool:
    """Return whether the `known` names have a column itself, and none of its fields."""
    asked = {*map(plain, known)}
    return plain(name) in asked and not any(one.startswith(f"{plain(name)}.") for one in asked)


def flatten_column(name: str, cells: Sequence[Any]) -> Iterator[tuple[str, Sequence[Any]]]:
    """Yield the columns that a column gives, with their names. None is a gap."""
    if not any(isinstance(cell, NESTED) for cell in cells):
        yield name, cells
        return
    cells = [cell.tolist() if isinstance(cell, np.ndarray) else cell for cell in cells]
    cells = [sorted(map(str, cell)) if isinstance(cell, set | frozenset) else cell for cell in cells]
    filled = [cell for cell in cells if cell is not None]
    if all(isinstance(cell, Mapping) for cell in filled):
        for key in dict.fromkeys(key for cell in filled for key in cell):
            yield from flatten_column(f"{name}.{key}", [None if cell is None else cell.get(key) for cell in cells])
        return
    if all(isinstance(cell, str) or _is_texts(cell) for cell in filled):
        yield name, [join_texts(cell) if isinstance(cell, list | tuple) else cell for cell in cells]
        return
    if all(isinstance(cell, list | tuple) for cell in filled):
        items = [item for cell in filled for item in cell if item is not None]
        if all(isinstance(item, Real) for item in items) and len(lengths := {*map(len, filled)} - {0}) == 1:
            for place in range(lengths.pop()):
                yield f"{name}.{place}", [cell[place] if cell else None for cell in cells]
            return
    yield name, [None if cell is None else str(cell) for cell in cells]


def _is_texts(cell: Any) -> bool:
    return isinstance(cell, list | tuple) and all(isinstance(item, str | None) for item in cell)


def list_fields(names: Collection[str]) -> dict[str, list[str]]:
    """Return the columns among these that each record or list would give, by its name in `plain` form."""
    fields: dict[str, list[str]] = {}
    for name in names:
        for dot in re.finditer(r"\.", name):
            fields.setdefault(plain(name[: dot.start()]), []).append(name)
    # A column of that very name is no record: pandas calls a second column `x` by the name `x.1`.
    whole = {*map(plain, names)}
    return {name: below for name, below in fields.items() if name not in whole}


def flatten_row(row: Mapping[Any, Any], fields: Mapping[str, Sequence[str]]) -> Mapping[Any, Any]:
    """Return a row in which the records and lists that have `fields` (from `list_fields`) are replaced by these."""
    if not fields:
        return row
    flat: dict[Any, Any] = {}
    for key, value in row.items():
        names = fields.get(plain(str(key)))
        if names and (value is None or (isinstance(value, NESTED) and not len(value))):
            flat |= {name: None for name in names if name not in row}
        elif names and isinstance(value, NESTED):
            items = value.items() if isinstance(value, Mapping) else enumerate(value)
            flat |= flatten_row({f"{key}.{field}": item for field, item in items}, fields)
        else:
            flat[key] = value
    return flat


def join_texts(texts: Sequence[str | None]) -> str:
    """Return a list of texts as one cell."""
    return SEPARATOR.join(text for text in texts if text is not None)
