"""Find the rows whose cell in the column of clients names none."""

import re
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.inputs.tables.cells import distinct, read_cell_text
from edgetrain.inputs.tables.table import Table

WITHOUT_CLIENT: Final = "Skipped rows without a client"
#: The code of a country or a region, such as `DE` or `EMEA`.
CODE: Final = re.compile(r"[A-Z]{2,4}")


def find_clientless(table: Table, place: int) -> Array:
    """Return which rows have a gap as their client. As a partition, and beside other codes, `NA` is a name."""
    gaps = table.numbers(place).gaps
    if not gaps.any() or "na" in table.missing:
        return gaps
    cells, codes = distinct(table.columns[place])
    texts = [*map(read_cell_text, cells)]
    if table.names[place] in table.partitions or any(CODE.fullmatch(text) for text in {*texts} - {"NA", "NULL"}):
        return np.asarray(gaps & np.array([text != "NA" for text in texts])[codes])
    return gaps
