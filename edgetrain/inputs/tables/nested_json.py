"""Turn the records and lists in JSON rows into columns.

The field `b` of a record `a` is the column `a.b`. Lists of numbers of one length give `usage.0`, `usage.1` and so on. A
list of texts is one text, with semicolons between its entries. Any other list is left out.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import accumulate, chain
from types import NoneType
from typing import Any, Final

LIST_SEPARATOR: Final = ";"
#: The remarks on columns that are left out.
UNEVEN_LISTS: Final = "Skipped columns whose lists of numbers differ in length"
OTHER_LISTS: Final = "Skipped columns whose lists have neither only numbers nor only texts"
MIXED: Final = "Skipped columns that mix single values, lists and records"

#: The keys and positions that lead to a value.
Route = tuple[str | int, ...]


class Flattener:
    """Flattens consecutive pieces of a file's rows, and remembers what each of their columns has had."""

    def __init__(self) -> None:
        #: The columns that are left out with all below them, and the remark on each.
        self.left_out: dict[Route, str] = {}
        # A shape is "record", "value", the length of a list of numbers, or `OTHER_LISTS`.
        self._shapes = defaultdict[Route, set[str | int]](set)

    def flatten(self, records: Sequence[Mapping[str, Any]], above: Route = ()) -> Iterator[tuple[Route, list[Any]]]:
        """Yield the cells of each column, with None for an absent key. Later pieces may spoil one: see `is_column`."""
        for key in dict.fromkeys(chain.from_iterable(records)):
            route = (*above, key)
            cells = [record.get(key) for record in records]
            shapes = self._shapes[route]
            shapes |= _find_shapes(cells)
            if len(shapes) > 1 or OTHER_LISTS in shapes:
                self.left_out[route] = _explain(shapes)
            elif shapes == {"record"}:
                yield from self.flatten([cell or {} for cell in cells], route)
            elif shapes <= {"value"}:
                yield route, [_join(cell) if isinstance(cell, list) else cell for cell in cells]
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


class RowFlattener:
    """Flattens single rows for a task whose columns have these `names`.

    A record or a list that is null or empty has a gap for each of its columns. A record also has one for each field
    that it lacks, because Spark writes no nulls.
    """

    def __init__(self, names: Collection[str]) -> None:
        self._names = {*names}
        # The name of each record or list -> a gap for each of its columns.
        self._gaps = defaultdict[str, dict[str, None]](dict)
        for name in names:
            for above in accumulate(name.split(".")[:-1], "{}.{}".format):
                self._gaps[above][name] = None

    def flatten(self, row: Mapping[Any, Any], above: str = "") -> dict[Any, Any]:
        """Return a row without the records and lists from which the task's columns come."""
        flat = {}
        inner = {}
        for key, value in row.items():
            name = f"{above}{key}" if above else key
            is_list = isinstance(value, list | tuple)
            if name in self._gaps and name not in self._names and (is_list or isinstance(value, Mapping | NoneType)):
                if not (is_list and value):
                    inner |= self._gaps[name]
                inner |= self.flatten(dict(enumerate(value) if is_list else value or {}), f"{name}.")
            else:
                is_texts = is_list and all(isinstance(entry, str | NoneType) for entry in value)
                flat[name] = _join(value) if is_texts else value
        return inner | flat


def _find_shapes(cells: Sequence[Any]) -> set[str | int]:
    """Return the shapes of a column's cells. A null and an empty list have none, and a list of texts is a value."""
    types = {*map(type, cells)} - {NoneType}
    shapes: set[str | int] = {"record" if kind is dict else "value" for kind in types - {list}}
    if list in types:
        lists = [cell for cell in cells if isinstance(cell, list) and cell]
        entries = {*map(type, chain.from_iterable(lists))} - {NoneType}
        if entries == {str}:
            shapes.add("value")
        elif entries <= {int, float, bool}:
            shapes.update(map(len, lists))
        else:
            shapes.add(OTHER_LISTS)
    return shapes


def _explain(shapes: Collection[str | int]) -> str:
    if OTHER_LISTS in shapes:
        return OTHER_LISTS
    return UNEVEN_LISTS if all(isinstance(shape, int) for shape in shapes) else MIXED


def _join(texts: Sequence[str | None]) -> str:
    return LIST_SEPARATOR.join(filter(None, texts))
