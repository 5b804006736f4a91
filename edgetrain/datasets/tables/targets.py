"""Columns with numbers that are learned, in place of a column with classes."""

import math
from collections.abc import Sequence

from edgetrain.datasets.tables.headers import Header, listed
from edgetrain.errors import DataFileInvalid
from edgetrain.text.classes import LONGEST, plain
from edgetrain.text.numbers import number_in


class Targets:
    """The columns of learned numbers. A row with a number in the first of them is an example, just as a row with a class is."""

    def __init__(self, names: Sequence[str]) -> None:
        """Take the columns' names."""
        self.names = tuple(names)

    def number_of(self, label: object) -> int | None:
        """Return 0 if a cell has a number, with either decimal mark, otherwise None."""
        text = str(label)
        try:
            return 0 if math.isfinite(float(text)) else None
        except ValueError:
            return None if number_in(text, ".") is None and number_in(text, ",") is None else 0

    def refusal(self, label: object) -> str:
        """Return the error message for a cell without a number."""
        text = str(label)
        return f"has {self.names[0]} {text if len(text) <= LONGEST else f'{text[:LONGEST]}...'!r}: expected a number"

    def places(self, where: str, header: Header) -> list[int]:
        """Return the columns' positions in a table.

        Raises:
            DataFileInvalid: one is missing, or occurs twice.
        """
        names = [plain(name) for name in header.names]
        wrong = [name for name in self.names if names.count(plain(name)) != 1]
        if wrong:
            names_found = listed([name for name in header.names if name])
            raise DataFileInvalid(
                f"{where}: expected one column named {wrong[0]}, which the task predicts; found {names_found}"
            )
        return [names.index(plain(name)) for name in self.names]
