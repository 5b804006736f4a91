"""Read a column of dates and times in ISO 8601 with NumPy, a hundred times as fast as cell by cell.

The cells are compared and converted as bytes, in arrays of NumPy's kind `S`: byte strings that are padded with zeros to
one width. `view_bytes` shows such an array as uint8 [cells, width].
"""

import re
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.inputs.tables.blocks import Repeated, encode_cells, view_bytes
from edgetrain.inputs.tables.dates import DAY, HOUR, MONTHS, START, parse_zone
from edgetrain.inputs.tables.packed import Cells, PackedColumn

#: A cell without its zone, after all digits have become 0. An empty cell also matches.
FORM: Final = re.compile(rb"(0000-00-00[T ]00:00(:00(\.0{1,9})?)?)?")
#: In a column without a zone, the time may be missing.
LOCAL_FORM: Final = re.compile(FORM.pattern + rb"|0000-00-00")
#: Where the numbers of such a cell are. Further digits of a fraction are dropped, as Python does.
FIELDS: Final = {
    "year": slice(0, 4),
    "month": slice(5, 7),
    "day": slice(8, 10),
    "hour": slice(11, 13),
    "minute": slice(14, 16),
    "second": slice(17, 19),
    "microsecond": slice(20, 26),
}
TO_ZEROS: Final = bytes.maketrans(b"123456789", b"0" * 9)
#: Python is faster for fewer cells.
MIN_CELLS: Final = 8


def read_iso_seconds(column: Cells, zone: str | None) -> Array | None:
    """Return the seconds since the year 2000, and NaN for empty cells.

    The result is None if a cell has another form, names another zone, or is impossible. The caller then reads cell by
    cell, and can name the row.

    `zone` is the column's time zone, such as `+09:00`. Cells may end with it, and their times are taken as they are
    written. If it is None or `local`, no cell may have a zone.
    """
    if len(column) < MIN_CELLS:
        return None
    # A `PackedColumn` stores a large column in pieces. The kind `T` is NumPy's text of any length. For unusual cells,
    # such as very long ones, a part has that kind instead of `S`, and is left to the caller.
    if isinstance(column, PackedColumn):
        parts = column.read_coded_parts()
    elif column.dtype.kind == "T":
        parts = iter([encode_cells(column.tolist())])
    else:
        return None
    seconds = np.empty(len(column))
    begin = 0
    for part in parts:
        cells, rows = (part.different, part.codes[:]) if isinstance(part, Repeated) else (part, slice(None))
        if cells.dtype.kind != "S" or (part_seconds := _read_part(cells, zone)) is None:
            return None
        seconds[begin : begin + len(part)] = part_seconds[rows]
        begin += len(part)
    return seconds


def _read_part(cells: Array, zone: str | None) -> Array | None:
    """Return the seconds of an array of byte strings, or None, as `read_iso_seconds` does."""
    # A cell has to be empty (a zero byte), or begin with 1 or 2.
    if not np.isin(view_bytes(cells)[:, 0], [*b"\x0012"]).all():  # the years 1000 to 2999
        return None
    # The column's own zone needs no conversion, so it is cut off. A cell with another zone then fails `FORM`.
    # `parse_zone` returns None unless the zone is an offset. UTC may be written as `Z`, and the first cell decides
    # which spelling is removed.
    form = LOCAL_FORM
    if zone is not None and parse_zone(zone) is not None:
        form = FORM
        cells = _remove_ending(cells, b"Z" if zone == "+00:00" and cells[0].endswith(b"Z") else zone.encode())
    # With all digits set to 0, a column has only a few different cells, and only those are matched.
    forms = np.frombuffer(cells.tobytes().translate(TO_ZEROS), cells.dtype)
    if not all(map(form.fullmatch, {forms[0], *forms[forms != forms[0]].tolist()})):
        return None
    return _compute_seconds(cells)


def _compute_seconds(cells: Array) -> Array | None:
    """Return the seconds of cells in `FORM` from their digits. None: a date or a time does not exist.

    NumPy's own cast to `datetime64` is not used: for such a cell among more than 500,
    it ends the process instead of raising an error.
    """
    # The cells are padded, so that every field exists even if they have no seconds.
    characters = view_bytes(cells.astype(f"S{max(cells.itemsize, FIELDS['microsecond'].stop)}"))
    is_filled = characters[:, 0] > 0
    year, month, day, hour, minute, second, microsecond = (
        _join_digits(characters[:, place]) for place in FIELDS.values()
    )
    # NumPy counts months from 1970.
    months = (MONTHS * (year - 1970) + month - 1).astype("datetime64[M]")
    days = months.astype("datetime64[D]") + (day - 1)
    # A day such as 30 February has moved into the next month.
    has_date = (month >= 1) & (month <= MONTHS) & (days.astype("datetime64[M]") == months)
    time_of_day = (HOUR * hour + 60 * minute + second) * 10**6 + microsecond
    # The last valid time is 24:00, the next midnight.
    has_time = (minute < 60) & (second < 60) & (time_of_day <= DAY * 10**6)
    if not (has_date & has_time)[is_filled].all():
        return None
    whole_days = (days - np.datetime64(START.date())).astype(np.int64)
    return np.where(is_filled, (whole_days * DAY * 10**6 + time_of_day) / 10**6, np.nan)


def _join_digits(characters: Array) -> Array:
    """Return the number that each row of digits is."""
    numbers = np.zeros(len(characters), np.int64)
    # The low four bits of an ASCII digit are its value, and the zeros that pad a short cell count as the digit 0.
    for digits in characters.T:
        numbers *= 10
        numbers += digits & 0x0F
    return numbers


def _remove_ending(cells: Array, ending: bytes) -> Array:
    """Return byte strings without an ending. Those that lack it stay unchanged."""
    # Byte strings end at their padding, so setting the ending's bytes to zero removes it.
    lengths = np.strings.str_len(cells) - len(ending) * np.strings.endswith(cells, ending)
    return np.asarray((view_bytes(cells) * (np.arange(cells.itemsize) < lengths[:, None])).view(cells.dtype)[:, 0])
