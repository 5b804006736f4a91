"""Convert Arrow's columns to those of a table. Only readers that have found pyarrow import this.

Nested columns are flattened by the rules in `nested.py`.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Any, Final

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
from pyarrow import types

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.text.numbers import Cell
from edgetrain.inputs.tables.blocks import MAX_WHOLE, Repeated, can_pad, encode_cells
from edgetrain.inputs.tables.cells import is_within
from edgetrain.inputs.tables.nested import SEPARATOR, is_asked_whole, join_texts

#: What pyarrow raises for a value that Python's types cannot hold, such as a date after the year 9999, or text that is
#: not UTF-8.
CELL_ERRORS: Final = (OverflowError, ValueError)
#: A column is stored as `Repeated` if its cells occur this often on average, also among its first ones.
MIN_REPEATS: Final = 16
FIRST_CELLS: Final = 4096


def measure_lists(schema: Any, batches: Iterable[Any]) -> dict[str, int]:
    """Return the length of the lists of numbers in each column in which all have one, apart from empty ones.

    The batches are read only if there are such columns.
    """
    lengths = defaultdict[str, set[int]](set)
    if any(_has_numbers_list(field.type) for field in schema):
        for batch in batches:
            for name, column in _flatten_records(zip(batch.schema.names, batch.columns, strict=True), ()):
                if _is_list_of(column.type, _is_number) and len(lengths[name]) <= 1:
                    lengths[name] |= {*pc.unique(pc.list_value_length(column)).to_pylist()} - {0, None}
    return {
        name: max(found) for name, found in lengths.items() if len(found) == 1 and max(found) < limits.MAX_TABLE_COLUMNS
    }


def flatten_batch(batch: Any, lengths: Mapping[str, int], known: Collection[str]) -> Iterator[tuple[str, Any]]:
    """Yield the names and the columns that a batch gives.

    `lengths` are from `measure_lists`, and `known` are the names and categories that the reader expects.
    """
    for name, column in _flatten_records(zip(batch.schema.names, batch.columns, strict=True), known):
        if name in lengths and not is_asked_whole(name, known):
            items = np.full((lengths[name], len(column)), np.nan)
            is_filled = _read_numbers(pc.list_value_length(column)) > 0
            items[:, is_filled] = _read_numbers(pc.list_flatten(column)).reshape(-1, lengths[name]).T
            yield from ((f"{name}.{place}", pa.array(cells, from_pandas=True)) for place, cells in enumerate(items))
        # A task whose categories are whole lists, such as `['rust', 'leak']`, gets them so.
        elif _is_list_of(column.type, _is_text) and not any(word.startswith("['") for word in known):
            texts = column.cast(pa.list_(pa.string()))
            if pc.list_flatten(texts).null_count:
                yield name, pa.array([join_texts(cell or ()) for cell in texts.to_pylist()], pa.string())
            else:
                yield name, pc.binary_join(texts, SEPARATOR)
        else:
            yield name, column


def _flatten_records(columns: Iterable[tuple[str, Any]], known: Collection[str]) -> Iterator[tuple[str, Any]]:
    for name, column in columns:
        if types.is_struct(column.type) and not is_asked_whole(name, known):
            names = (f"{name}.{field.name}" for field in column.type)
            yield from _flatten_records(zip(names, column.flatten(), strict=True), known)
        else:
            yield name, column


def _has_numbers_list(kind: Any) -> bool:
    if types.is_struct(kind):
        return any(_has_numbers_list(field.type) for field in kind)
    return _is_list_of(kind, _is_number)


def _is_list_of(kind: Any, is_item: Any) -> bool:
    is_list = types.is_list(kind) or types.is_large_list(kind) or types.is_fixed_size_list(kind)
    return bool(is_list and is_item(kind.value_type))


def _is_number(kind: Any) -> bool:
    return bool(types.is_floating(kind) or types.is_integer(kind))


def _is_text(kind: Any) -> bool:
    return bool(types.is_string(kind) or types.is_large_string(kind) or types.is_string_view(kind))


def convert_to_array(column: Any) -> Array | Repeated:
    """Return a column as that of a `Block`.

    Numbers become float64, with NaN for a null, unless they are integers that would lose digits. Texts, truth values,
    dates and time stamps become an array of text, in which a null is empty. Any other column keeps Python's objects.
    """
    kind = column.type
    if types.is_floating(kind):
        return _read_numbers(column)
    if types.is_integer(kind):
        values = _keep_repeats(column, _read_numbers)
        if is_within(values.different if isinstance(values, Repeated) else values, MAX_WHOLE - 1):
            return values
    elif (_is_text(kind) and (texts := _convert_valid_texts(column)) is not None) or (
        types.is_timestamp(kind) and (texts := _format_seconds(column)) is not None
    ):
        return texts
    elif types.is_boolean(kind) or types.is_date(kind) or (types.is_dictionary(kind) and _is_text(kind.value_type)):
        # Only the different values become Python's objects.
        indexed = column.dictionary_encode()
        different = _encode_texts([*convert_to_cells(indexed.dictionary), None])
        codes = np.nan_to_num(_read_numbers(indexed.indices), nan=len(different) - 1)
        coded = Repeated(different, codes.astype(np.min_scalar_type(len(different))))
        return coded if MIN_REPEATS * len(different) <= len(column) else coded[:]
    cells = convert_to_cells(column)
    if types.is_timestamp(kind) or all(isinstance(cell, str | None) for cell in cells):
        return _encode_texts(cells)
    return np.array(cells, object)


def _encode_texts(cells: Iterable[Cell]) -> Array:
    return encode_cells(["" if cell is None else str(cell) for cell in cells])


def _read_numbers(column: Any) -> Array:
    """Return numbers as float64, with NaN for a null."""
    return np.asarray(column.to_numpy(zero_copy_only=False), np.float64)


def _convert_valid_texts(column: Any) -> Array | Repeated | None:
    """Return texts as `convert_texts` does, with empty ones for nulls; None if one is not UTF-8, or has a NUL."""
    texts = column.cast(pa.large_string())
    texts = texts.fill_null("") if texts.null_count else texts
    try:
        texts.validate(full=True)
    except pa.ArrowInvalid:
        return None
    # A cell's own NUL could not be told from the padding.
    _, offsets, characters = texts.buffers()
    begin, end = np.frombuffer(offsets, np.int64)[[texts.offset, texts.offset + len(texts)]]
    return convert_texts(texts) if begin == end or np.frombuffer(characters, np.uint8)[begin:end].all() else None


def convert_texts(texts: Any) -> Array | Repeated:
    """Return strings without nulls and NULs as the column of a `Block`, straight from Arrow's memory."""
    return _keep_repeats(texts, _pad)


def _keep_repeats(column: Any, convert: Callable[[Any], Array]) -> Array | Repeated:
    """Convert a column's cells, or only its different ones if these are few."""
    if MIN_REPEATS * len(column[:FIRST_CELLS].unique()) > min(len(column), FIRST_CELLS):
        return convert(column)
    coded = column.dictionary_encode(null_encoding="encode")
    # A sorted column may repeat only at its beginning.
    if MIN_REPEATS * len(coded.dictionary) > len(column):
        return convert(column)
    codes = np.frombuffer(coded.indices.buffers()[1], np.int32, len(column))
    return Repeated(convert(coded.dictionary), codes.astype(np.min_scalar_type(len(coded.dictionary))))


def _pad(texts: Any) -> Array:
    """Return strings as padded bytes, unless that would waste memory."""
    width = max(pc.max(pc.binary_length(texts)).as_py(), 1)
    if not can_pad(width, texts.nbytes / len(texts)):
        return np.array(texts.to_pylist(), "T")
    return np.frombuffer(pc.ascii_rpad(texts, width, "\0").buffers()[2], f"S{width}", len(texts)).copy()


def _format_seconds(column: Any) -> Array | Repeated | None:
    """Return time stamps as Python writes them, if all are whole seconds in UTC or without a zone; otherwise None."""
    if (zone := column.type.tz) not in (None, "UTC"):
        return None
    try:
        texts = column.cast(pa.timestamp("s")).cast(pa.string())
    except pa.ArrowInvalid:
        return None
    return _convert_valid_texts(pc.binary_join_element_wise(texts, "+00:00", "") if zone else texts)


def convert_to_cells(column: Any) -> list[Cell]:
    """Return a column's values. Lists and records become text."""
    try:
        cells = column.to_pylist()
    except CELL_ERRORS:
        cells = [*map(_convert_scalar, column)]
    return [str(cell) if isinstance(cell, list | dict) else cell for cell in cells]


def _convert_scalar(scalar: Any) -> Any:
    """Return a value, or else a text that is refused with its row if the column is used."""
    try:
        return scalar.as_py()
    except CELL_ERRORS:
        return f"an invalid {scalar.type}"
