"""Give the rows of an import's tables the keys of their ids (ADR 61).

The column of ids is the one that the user names, or else the one that the task has recorded. Without either,
`holdout/ids.py` searches the columns that the task does not use.
"""

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from edgetrain.common.text.names import plain
from edgetrain.datasets.holdout.id_names import Naming, judge_name
from edgetrain.datasets.holdout.ids import IdFinder, choose_by_name, read_ids
from edgetrain.datasets.holdout.row_sources import ClientRows, RowSources
from edgetrain.datasets.holdout.sources import NO_SOURCES, Sources
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut
from edgetrain.datasets.tables.encoder import EncodedTable
from edgetrain.datasets.tables.files import TableOptions
from edgetrain.inputs.tables.examples import Form
from edgetrain.inputs.tables.table import Table
from edgetrain.tasks.base import Task, columns_of

#: Tables are searched in batches of this many cells. An id may be once in each, so there are at least two.
MAX_CELLS: Final = 2_000_000
MIN_TABLES: Final = 2

_Read = tuple[EncodedTable, ClientRows]


def choose_people_by_name(task: Task, names: Sequence[str]) -> str | None:
    """Return the column that a task has recorded as its sources, or else an unused one that is named like people."""
    columns = columns_of(task)
    if columns is not None and columns.sources in names:
        return columns.sources
    inputs = {*map(plain, (*(columns.names if columns else ()), *task.input_spec.names))}
    return choose_by_name([name for name in names if plain(name) not in inputs and judge_name(name) > Naming.THING])


class TableIds:
    """Finds the column of ids, and reads it in all tables."""

    def __init__(self, options: TableOptions, form: Form, hold_out: HoldOut) -> None:
        self._label = form.learned[0]
        self._is_apart = isinstance(hold_out, ImportHoldOut) and hold_out.is_apart
        self._named = options.source_column or (None if hold_out.sources == NO_SOURCES else hold_out.sources)
        # Whoever asks for the last rows tests on the same people again.
        self._is_off = self._named is None and (hold_out.sources == NO_SOURCES or hold_out.last)
        self._recorded = form.columns.sources if form.columns else None
        self._is_owner = options.owner is not None
        self._has_clients = options.clients is None
        self._column: str | None = None

    @property
    def is_named(self) -> bool:
        """Whether the user has named the column."""
        return self._named is not None

    def mark(self, tables: Iterator[_Read], sources: RowSources) -> Iterator[_Read]:
        """Yield the tables, whose rows have their ids as `sources`. `sources` learns the name of the column."""
        self._column = self._named
        sources.is_certain = self.is_named
        if not (self._is_off or self.is_named or self._is_apart):
            tables = self._find_column(tables)
            sources.is_certain = True
        for encoded, rows in tables:
            if self._is_apart and not (self._is_off or self.is_named):
                # No client's values may decide about the rows of another.
                self._column = self._find_recorded(encoded) or choose_by_name(encoded.unused)
            if self._column is None:
                yield encoded, rows
            else:
                sources.column = self._column
                yield encoded, replace(rows, sources=read_ids(encoded.table, self._column, rows.examples[0]))

    def read(self, test: EncodedTable) -> Sources | None:
        """Return the ids of a test set's rows, if it has the column of the tables that were marked."""
        if self._column is None or test.examples is None or test.table.find(self._column) is None:
            return None
        return read_ids(test.table, self._column, test.examples[0])

    def _find_recorded(self, encoded: EncodedTable) -> str | None:
        return self._recorded if self._recorded and encoded.table.find(self._recorded) is not None else None

    def _find_column(self, tables: Iterator[_Read]) -> Iterator[_Read]:
        """Yield all tables, and search each batch of them beforehand, until one has the column."""
        while self._column is None and (batch := self._search_batch(tables)):
            while batch:
                yield batch.popleft()
        yield from tables

    def _search_batch(self, tables: Iterator[_Read]) -> deque[_Read]:
        """Read the next tables, look for the column in them, and return them."""
        finder = IdFinder()
        batch = deque[_Read]()
        cells = 0
        for encoded, rows in tables:
            batch.append((encoded, rows))
            self._column = self._find_recorded(encoded)
            if self._column is not None or not batch[0][0].unused:
                break
            finder.add(encoded.table, rows.client if self._has_clients else "", encoded.client_place)
            cells += len(encoded.table) * len(encoded.table.names)
            if cells > MAX_CELLS and len(batch) >= MIN_TABLES:
                break
        if batch and self._column is None:
            self._column = finder.find(self._label, batch[0][0].unused)
            if self._is_owner and self._column is not None:
                self._column = self._check_counter(self._column, [encoded.table for encoded, _ in batch])
        return batch

    def _check_counter(self, column: str, tables: Sequence[Table]) -> str | None:
        """Return the column, unless it only numbers the rows of each of an owner's files anew."""
        places = [table.find(column) for table in tables]
        if not all(
            place is not None and (np.diff(table.numbers(place).values) == 1).all()
            for table, place in zip(tables, places, strict=True)
        ):
            return column
        # As between clients, such numbers are ids only if their rows are alike.
        finder = IdFinder()
        for number, table in enumerate(tables):
            finder.add(table, str(number))
        return column if judge_name(column) == Naming.PERSON else finder.find(self._label, [column])
