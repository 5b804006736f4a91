"""Convert pandas' tables and other sequences to arrays and to our `Table`.

pandas is not a dependency, so it is never imported. Its objects are recognised by their attributes.

The argument `where` names the data at the beginning of error messages. A *log* is a table of readings over time, and a
*channel* is one of its measured columns. In a *long table*, several series are stacked, and a column says to which each
row belongs. `plain` returns the form in which names are compared, without regard to letter case and extra spaces.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.names import listed, plain
from edgetrain.contracts import SAMPLE_WEIGHT
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.headers import number_columns
from edgetrain.inputs.tables.nested import flatten_column
from edgetrain.inputs.tables.packed import Cells
from edgetrain.inputs.tables.positions import name_by_position
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.table import Table, table_of_frame


def is_frame(value: object) -> bool:
    """Return whether the value is a DataFrame."""
    return hasattr(value, "columns") and hasattr(value, "iloc")


def is_series(value: object) -> bool:
    """Return whether the value is a Series of pandas."""
    return hasattr(value, "iloc") and not is_frame(value)


def is_named(value: object) -> bool:
    """Return whether the value is a DataFrame or a dict."""
    return is_frame(value) or isinstance(value, Mapping)


def is_single_row(value: object) -> bool:
    """Return whether the value is a dict of cells, and not one of columns. Only a cell can be a dict itself."""
    if not isinstance(value, Mapping):
        return False
    many = [one for one in value.values() if np.iterable(one) and not isinstance(one, str)]
    return not many or any(isinstance(one, Mapping) for one in many)


def list_column_names(named: Any) -> list[str]:
    """Return the names of a DataFrame's columns, or a dict's keys."""
    return [*map(str, named.columns if is_frame(named) else named)]


def convert_to_table(where: str, named: Any, missing: Collection[str] = ()) -> Table:
    """Return a DataFrame, or a dict of columns, as a table. `missing` are further texts that mean "no value".

    Raises:
        DataFileInvalid: the dict's entries are not columns of one length.
    """
    if is_frame(named):
        table = table_of_frame(where, named)
    else:
        arrays = [convert_to_array(f"{where}: {name}", values) for name, values in named.items()]
        rows = arrays[0].size if arrays else 0
        for name, array in zip(named, arrays, strict=True):
            if array.shape not in ((rows,), (rows, 1)):
                raise DataFileInvalid(
                    f"{where}: {name} has the shape {list(array.shape)}: expected columns of one length, "
                    "with a value for each row"
                )
        columns = [_convert_cells(array, values) for array, values in zip(arrays, named.values(), strict=True)]
        # `where` is also the table's name in notes. The last argument numbers the rows, for messages.
        table = Table(where, where, tuple(list_column_names(named)), columns, np.arange(rows))
    return replace(_flatten(table), missing={text.lower() for text in missing})


def _flatten(table: Table) -> Table:
    """Return a table with the columns that its records and lists give."""
    names: list[str] = []
    columns: list[Cells] = []
    categorical = set[int]()
    for place, (name, cells) in enumerate(zip(table.names, table.columns, strict=True)):
        kinds = {*map(type, cells)} if cells.dtype == object else set()
        # A tuple may be a category.
        if any(issubclass(kind, Mapping | list | np.ndarray | set | frozenset) for kind in kinds):
            for field, values in flatten_column(name, cells.tolist()):
                names.append(field)
                columns.append(np.array(values, object))
            continue
        if place in table.categorical:
            categorical.add(len(names))
        names.append(name)
        columns.append(cells)
    return replace(table, names=tuple(names), columns=columns, categorical=categorical)


def apply_header_option(table: Table, reading: Reading) -> Table:
    """Return a table in memory with numbers in place of its names, if the user says that it has no header."""
    if reading.header is False:
        return replace(table, names=number_columns(len(table.names)), has_header=False)
    return table


def convert_to_log(data: Any, time_column: str | None, channel: str) -> Any:
    """Return pandas' data as a log needs them, with the times in a column and not only in the index.

    A Series becomes a DataFrame whose column is named `channel`. All levels of a MultiIndex become columns, because
    they name the series of a long table. Another index becomes the column `time_column` if that is missing, and if the
    index has dates or that name. Anything else is returned as it is.
    """
    if is_series(data):
        data = data.to_frame(channel)
    if is_frame(data) and data.index.nlevels > 1:
        return _expose_levels(data, time_column or "time")
    if not is_frame(data) or time_column is None or plain(time_column) in map(plain, list_column_names(data)):
        return data
    index = _convert_periods(data.index)
    # NumPy's kind "M" is datetime64.
    has_times = index.dtype.kind == "M" or plain(str(index.name)) == plain(time_column)
    return data.assign(**{time_column: index}) if has_times else data


def _expose_levels(frame: Any, time_column: str) -> Any:
    """Return a DataFrame with a column for each level of its index.

    A level of dates without a name is the `time_column`.
    """
    known = {*map(plain, list_column_names(frame))}
    levels = {}
    for number, name in enumerate(frame.index.names):
        level = _convert_periods(frame.index.get_level_values(number))
        if name is not None:
            levels[str(name)] = level
        else:
            levels[time_column if level.dtype.kind == "M" else f"level_{number}"] = level
    added = {name: level for name, level in levels.items() if plain(name) not in known}
    return frame.reset_index(drop=True).assign(**added)


def _convert_periods(index: Any) -> Any:
    """Return an index of periods as their first moments, and any other as it is."""
    return index.to_timestamp() if hasattr(index, "to_timestamp") else index


def _convert_cells(array: npt.NDArray[Any], values: Any) -> npt.NDArray[Any]:
    """Return a column's cells: floats, or Python's own values. `array` is what NumPy has made of the `values`."""
    if array.dtype.kind == "M":
        array = array.astype("datetime64[us]")  # finer ones would become numbers
    elif array.dtype.kind == "U" and isinstance(values, list | tuple):
        array = np.array(values, object)  # the numbers among them have become text
    return array.ravel().astype(np.float64 if array.dtype.kind in "fiu" else object)


def join_columns(where: str, part: Sequence[Any], label: str, event: str | None = None) -> Any:
    """Return `(x, y)` or `(x, y, sample_weight)` as one DataFrame or dict of columns.

    Args:
        where: names the data in messages.
        part: the pair or the triple.
        label: the name of the column that `y` becomes.
        event: for survival, the name of a second one. `y` then has a time and an event for each row.

    Raises:
        DataFileInvalid: they are not rows with one label each.
    """
    x, *others = part
    if not is_named(x):
        if (x := convert_to_array(f"{where}: x", x)).ndim != 2:
            raise DataFileInvalid(f"{where}: x has the shape {list(x.shape)}: a table needs [rows, columns]")
        # The columns get the names `x[0]`, `x[1]` and so on.
        x = name_by_position(x.T)
    rows = len(x if is_frame(x) else next(iter(x.values()), ()))
    added = {}
    if event is not None:
        others[:1] = _split_times(where, others[0], label, event)
    # `others` is shorter if there are no weights.
    for name, values in zip(filter(None, (label, event, SAMPLE_WEIGHT)), others, strict=False):
        if name in list_column_names(x):
            raise DataFileInvalid(f"{where}: x has the column {name!r}, too: expected it only next to x")
        if (column := convert_labels(where, values)).shape not in ((rows,), (rows, 1)):
            raise DataFileInvalid(f"{where}: {name} has the shape {list(column.shape)}: a table needs [{rows}]")
        added[name] = column.ravel()
    return x.assign(**added) if is_frame(x) else {**x, **added}


def _split_times(where: str, y: Any, label: str, event: str) -> tuple[Any, Any]:
    """Return the times and the events of two columns: by their names, as scikit-survival has them, or in this order."""
    if is_frame(y) and {label, event} <= {*y.columns}:
        return y[label], y[event]
    if is_frame(y) and y.shape[1] == 2:
        return y.iloc[:, 0], y.iloc[:, 1]
    y = convert_to_array(f"{where}: y", y)
    if len(fields := y.dtype.names or ()) == 2:
        first, second = (y[name] for name in fields)
        return (second, first) if first.dtype == bool else (first, second)
    if y.shape[1:] != (2,):
        raise DataFileInvalid(f"{where}: y has the shape {list(y.shape)}: expected a time and an event for each row")
    return y[:, 0], y[:, 1]


def split_frame(where: str, frame: Any, label_column: str | Sequence[str]) -> tuple[Any, Any]:
    """Return a table's inputs and labels.

    Raises:
        DataFileInvalid: it lacks a label column.
    """
    wanted = [label_column] if isinstance(label_column, str) else list(label_column)
    missing = [name for name in wanted if name not in frame.columns]
    if missing:
        raise DataFileInvalid(
            f"{where} has no column {missing[0]!r}: "
            f"expected label_column= with one of {listed([*map(str, frame.columns)])}"
        )
    return frame.drop(columns=wanted), frame[wanted[0] if isinstance(label_column, str) else wanted]


def convert_to_array(where: str, values: Any) -> npt.NDArray[Any]:
    """Return the values as an array.

    Raises:
        DataFileInvalid: its rows have different lengths.
    """
    try:
        # `toarray` makes a sparse matrix of SciPy dense.
        return np.asarray(values.toarray() if hasattr(values, "toarray") else values)
    except ValueError as error:
        raise DataFileInvalid(f"{where} is not an array: expected rows of the same shape") from error


def count_examples(x: Any) -> int:
    """Return the number of examples in an array, a DataFrame, a list or a dict of named inputs, and otherwise 0."""
    if isinstance(x, Mapping):
        return count_examples(next(iter(x.values()), None))
    if hasattr(x, "shape"):
        return int(x.shape[0]) if len(x.shape) else 0
    return len(x) if isinstance(x, list | tuple) else 0


def convert_labels(where: str, values: Any) -> npt.NDArray[Any]:
    """Return labels as an array.

    Raises:
        DataFileInvalid: one is missing.
    """
    if hasattr(values, "isna") and np.asarray(values.isna()).any():
        raise DataFileInvalid(f"{where}: a label is missing: expected one in every row")
    labels = convert_to_array(f"{where}: y", values)
    # pandas keeps text as objects. From a list, NumPy infers the real type.
    return convert_to_array(f"{where}: y", labels.tolist()) if labels.dtype == object else labels
