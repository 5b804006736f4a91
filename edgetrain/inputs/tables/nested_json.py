"""Turn the records and lists of a JSON file into columns, with the names that `nested.py` explains.

The rows come in pieces, and only all of them show whether a column's lists have one length. Lists that give no columns
are left out.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain
from types import NoneType
from typing import Any, Final

from edgetrain.inputs.tables.nested import join_texts
from edgetrain.notes import Note

#: The reasons why a column is left out.
UNEVEN_LISTS: Final = Note("its lists of numbers differ in length", "unusable_column")
OTHER_LISTS: Final = Note("its lists have neither only numbers nor only texts", "unusable_column")
MIXED: Final = Note("it mixes single values, lists and records", "unusable_column")

#: The keys and positions that lead to a value.
Route = tuple[str | int, ...]


class Flattener:
    """Flattens consecutive pieces of a file's rows, and remembers what each of their columns has had."""

    def __init__(self) -> None:
        #: The columns that are left out with all below them, and the reason for each.
        self.left_out: dict[Route, str] = {}
        # A shape is "record", "value", the length of a list of numbers, or "other".
        self._shapes = defaultdict[Route, set[str | int]](set)

    def flatten(self, records: Sequence[Mapping[str, Any]], above: Route = ()) -> Iterator[tuple[Route, list[Any]]]:
        """Yield the cells of each column, with None for an absent key. Later pieces may spoil one: see `is_column`."""
        for key in dict.fromkeys(chain.from_iterable(records)):
            route = (*above, key)
            cells = [record.get(key) for record in records]
            shapes = self._shapes[route]
            types = {*map(type, cells)} - {NoneType}
            shapes |= _find_shapes(cells, types)
            if len(shapes) > 1 or "other" in shapes:
                self.left_out[route] = _explain(shapes)
            elif shapes == {"record"}:
                yield from self.flatten([cell or {} for cell in cells], route)
            elif shapes <= {"value"}:
                if list in types:
                    cells = [join_texts(cell) if isinstance(cell, list) else cell for cell in cells]
                yield route, cells
            else:
                for at in range(int(next(iter(shapes)))):
                    yield (*route, at), [cell[at] if cell else None for cell in cells]

    def is_column(self, route: Route) -> bool:
        """Return whether what `flatten` has yielded under this route is a column, given all pieces so far."""
        is_kept = not any(route[:depth] in self.left_out for depth in range(1, len(route) + 1))
        # A piece with only nulls has not shown that its column has records or lists.
        return is_kept and self._shapes.get(route, set()) <= {"value"}


def name_route(route: Route) -> str:
    """Return the name of a column."""
    return ".".join(map(str, route))


def _find_shapes(cells: Sequence[Any], types: set[type]) -> set[str | int]:
    """Return the shapes of a column's cells. A null and an empty list have none, and a list of texts is a value."""
    shapes: set[str | int] = {"record" if kind is dict else "value" for kind in types - {list}}
    if list in types:
        lists = [cell for cell in cells if isinstance(cell, list) and cell]
        entries = {*map(type, chain.from_iterable(lists))} - {NoneType}
        if entries == {str}:
            shapes.add("value")
        elif entries <= {int, float, bool}:
            shapes.update(map(len, lists))
        else:
            shapes.add("other")
    return shapes


def _explain(shapes: Collection[str | int]) -> str:
    if "other" in shapes:
        return OTHER_LISTS
    return UNEVEN_LISTS if all(isinstance(shape, int) for shape in shapes) else MIXED
