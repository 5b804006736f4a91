"""Read a column of dates with times in ISO 8601 with NumPy, a hundred times as fast as cell by cell."""

import re
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.inputs.tables.blocks import encode_cells, view_bytes
from edgetrain.inputs.tables.dates import START, parse_zone
from edgetrain.inputs.tables.packed import Cells, PackedColumn

#: A cell without its zone, after all digits have become 0.
FORM: Final = re.compile(rb"(0000-00-00[T ]00:00(:00(\.0{1,9})?)?)?")
TO_ZEROS: Final = bytes.maketrans(b"123456789", b"0" * 9)
#: Python is faster for fewer cells.
MIN_CELLS: Final = 8


def read_iso_seconds(column: Cells, zone: str | None) -> Array | None:
    """Return the seconds since the year 2000, and NaN for empty cells. None: a cell has another form, or names another zone."""
    if len(column) < MIN_CELLS:
        return None
    if isinstance(column, PackedColumn):
        parts = column.read_parts()
    elif column.dtype.kind == "T":
        parts = iter([encode_cells(column.tolist())])
    else:
        return None
    seconds = np.empty(len(column))
    begin = 0
    for part in parts:
        if part.dtype.kind != "S" or (own := _read_part(part, zone)) is None:
            return None
        seconds[begin : begin + len(part)] = own
        begin += len(part)
    return seconds


def _read_part(cells: Array, zone: str | None) -> Array | None:
    if not np.isin(view_bytes(cells)[:, 0], [*b"\x0012"]).all():  # the years 1000 to 2999
        return None
    if zone is not None and parse_zone(zone) is not None:
        cells = _remove_ending(cells, b"Z" if zone == "+00:00" and cells[0].endswith(b"Z") else zone.encode())
    forms = np.frombuffer(cells.tobytes().translate(TO_ZEROS), cells.dtype)
    if not all(map(FORM.fullmatch, {forms[0], *forms[forms != forms[0]].tolist()})):
        return None
    try:
        return np.asarray((cells.astype("datetime64[us]") - np.datetime64(START)) / np.timedelta64(1, "s"))
    except ValueError:  # the caller then reads cell by cell, and names the row
        return None


def _remove_ending(cells: Array, ending: bytes) -> Array:
    lengths = np.strings.str_len(cells) - len(ending) * np.strings.endswith(cells, ending)
    return np.asarray((view_bytes(cells) * (np.arange(cells.itemsize) < lengths[:, None])).view(cells.dtype)[:, 0])
