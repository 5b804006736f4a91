"""Separate a table's examples from its other rows: empty ones, units, comments, totals, repeated headers."""

import re
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Final

from edgetrain.datasets.tables.headers import Header, text_of
from edgetrain.datasets.tables.sheets import Row
from edgetrain.datasets.tables.targets import Targets
from edgetrain.errors import DataFileInvalid
from edgetrain.text.classes import Classes, plain
from edgetrain.text.numbers import Cell, number_in

#: Rows of units or descriptions that may be between the names and the first example.
DESCRIPTIONS: Final = 2
#: A unit, or another short description of a column, in a row below the names.
UNIT: Final = re.compile(r"[^\s\d]\S{0,7}")
#: Separators that rows may have if the names have another one.
SEPARATORS: Final = re.compile(r"[;,\t|]")
#: Number of cached labels.
REMEMBERED: Final = 10_000
#: Cells without a value, in the notation of programs and spreadsheets.
MISSING: Final = re.compile(r"nan|n/?a|null|none|nil|#[A-ZÄÖÜ0-9/_]+[!?]?")
#: Words that mark a row with the totals of those above.
TOTALS: Final = re.compile(
    r"(grand |sub ?)?totals?|sum|average|avg|mean|median|min|max|std|count|summe|gesamt(summe)?|mittelwert|durchschnitt|somme|moyenne|suma|"
    r"promedio|media|totale|totaal|итого|сумма|среднее|合计|总计|平均|合計|합계|평균"
)
#: Words among them that are also people's names; at the end of a table they mark totals.
NAMES: Final = ("max", "min")


class Examples:
    """Finds the examples among the rows of one table. An example is a row with a class, or with a number that is learned."""

    def __init__(self, where: str, header: Header, classes: Classes | Targets) -> None:
        """Start below the header. `where` is the beginning of error messages."""
        self._where, self._header, self._classes = where, header, classes
        self._width, self._label = len(header.names), header.labels[0]
        self._class_of = lru_cache(REMEMBERED)(classes.number_of)
        self._found = self._descriptions = 0
        #: Text that may only follow the last example.
        self._end = ""
        self._totals: list[int] = []
        #: Rows that are totals if no example follows.
        self._held: list[Row] = []
        #: Units of the columns, if a row below the names has them.
        self.units: tuple[str, ...] = ()

    @property
    def totals(self) -> list[int]:
        """Return the rows of totals that were left out, to report them."""
        return [*self._totals, *(line for line, _ in self._held)]

    def of(self, rows: Sequence[Row]) -> tuple[list[Row], list[int]]:
        """Return the rows that are examples, and their classes.

        Raises:
            DataFileInvalid: a row has numbers but no class, or another number of cells than there are names.
        """
        if (
            not self._end
            and not self._held
            and all(len(cells) == self._width and not self._is_total(cells) for _, cells in rows)
        ):
            numbers = [self._number_of(cells[self._label]) for _, cells in rows]
            if None not in numbers:
                self._found += len(rows)
                return [*rows], numbers  # type: ignore[return-value]
        examples, classes = list[Row](), list[int]()
        for line, cells in rows:
            fitted = self._fitted(cells)
            number = None if fitted is None else self._number_of(fitted[self._label])
            if fitted is not None and number is not None and self._is_total(fitted):
                is_name = any(plain(text_of(cell)) in NAMES for cell in fitted)
                self._held += [(line, fitted)] if is_name else []
                self._totals += [] if is_name else [line]
            elif fitted is not None and number is not None:
                if self._end:
                    raise DataFileInvalid(self._end)
                new = [*self._held, (line, fitted)]
                self._held = []
                examples += new
                classes += [number] * len(new)
                self._found += len(new)
            else:
                self._leave_out(line, cells, fitted)
        return examples, classes

    def _number_of(self, label: Cell) -> int | None:
        return self._class_of(text_of(label))

    def _is_total(self, cells: Sequence[Cell]) -> bool:
        """Return whether a row with a learned number is a total and not an example, because one of its other cells says so."""
        if isinstance(self._classes, Classes):
            return False
        return any(isinstance(cell, str) and cell[:1].isalpha() and _names_total(cell) for cell in cells)

    def _fitted(self, cells: Sequence[Cell]) -> Sequence[Cell] | None:
        """Adjust a row to the header's width if only empty cells are surplus, or only cells without a column name are missing."""
        if len(cells) == self._width:
            return cells
        if len(cells) > self._width:
            return None if any(map(text_of, cells[self._width :])) else cells[: self._width]
        missing = self._header.names[len(cells) :]
        return None if any(missing) else [*cells, *([""] * len(missing))]

    def _leave_out(self, line: int, cells: Sequence[Cell], fitted: Sequence[Cell] | None) -> None:
        """Skip a row that is not an example. If it has a value that could be an example's, it is refused."""
        texts = [text for text in map(text_of, cells) if text]
        if not texts or [*map(plain, texts)] == [plain(name) for name in self._header.names if name]:
            return
        where = f"{self._where} {line}, sample {self._found}"
        refusal = f"{where} has {len(cells)} cells: expected {self._width}"
        if fitted is not None:
            refusal = f"{where} {self._classes.refusal(text_of(fitted[self._label]))}"
        if any("\n" in text or "\r" in text for text in texts):
            raise DataFileInvalid(f"{where} has a cell of several lines: expected one line (is a quote open?)")
        if self._values_in(texts):
            if not any(map(_names_total, texts)):
                raise DataFileInvalid(refusal)
            self._totals.append(line)
        elif len(texts) == 1 and self._has_other_separators(texts[0]):
            raise DataFileInvalid(f"{refusal} (the separator may differ from that between the column names)")
        elif not self._found and self._descriptions < DESCRIPTIONS:
            self._descriptions += 1
            if fitted is not None and len(texts) > 1 and not self.units:
                self.units = tuple(text if UNIT.fullmatch(text) else "" for text in map(text_of, fitted))
        elif not texts[0].startswith("#"):
            if len(texts) > 1:
                raise DataFileInvalid(refusal)
            self._end = self._end or refusal

    def _has_other_separators(self, text: str) -> bool:
        """Return whether a row's only cell is a whole row with other separators."""
        parts = [part.strip() for part in SEPARATORS.split(text)]
        return len(parts) >= self._width > 1 and self._values_in(parts)

    def _values_in(self, texts: Iterable[str]) -> bool:
        return any(
            number_in(text, ".") is not None
            or number_in(text, ",") is not None
            or MISSING.fullmatch(text)
            or MISSING.fullmatch(text.lower())
            or self._number_of(text) is not None
            for text in texts
        )


def _names_total(text: str) -> bool:
    return TOTALS.fullmatch(plain(text).rstrip(":")) is not None
