"""Read the rows of a table for a prediction, from a file or from JSON.

This is the `InputEncoder` of tables. Each row is encoded without regard to the others, so its answer is the same in any
batch (ADR 54). A file is read in pieces, so it may be larger than the memory.

`Encoder.form` is what the task expects of a table: `columns` encodes the inputs, `learned` names the columns with
labels, and `heads` are the outputs of a model that has several. `form.request` adapts the user's reading options to a
prediction. `form.align_new_rows` renumbers the columns of a table without a header, if it lacks the label column that
the training data had.

In messages, `where` names the input, and `words` spells an option as the caller would give it, for example as a flag or
in a query. A table's `notes` are remarks for the user, each with the name of its table.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import Words, worded
from edgetrain.common.text.printable import shortened
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.errors import InputInvalid
from edgetrain.inputs import bounds
from edgetrain.inputs.encoders import (
    ARRAY_ENDINGS,
    CSV,
    EncodedInputs,
    InputEncoder,
    Inputs,
    TableFile,
    select_endings,
)
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.refusals import as_input_invalid, describe_expected_instance, name_request_option
from edgetrain.inputs.tables.columns import Columns
from edgetrain.inputs.tables.endings import JSON_ENDINGS, find_table_ending
from edgetrain.inputs.tables.examples import Form, describe_skipped, note_unused
from edgetrain.inputs.tables.line_limits import read_piped_text
from edgetrain.inputs.tables.nested import flatten_row, join_texts, list_fields
from edgetrain.inputs.tables.pieces import PieceNotes, read_pieces
from edgetrain.inputs.tables.reading import Reading, read_table
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.table_files import select_tables
from edgetrain.inputs.tables.warehouses import read_stored_table

#: A text file beside other tables is a description of them.
TEXT: Final = ".txt"
#: Unknown columns that a note names.
MAX_NOTED_COLUMNS: Final = 20
#: The memory of a batch of a file's rows and of their answers, in float32 numbers.
BATCH_NUMBERS: Final = 2**22


class Encoder(InputEncoder):
    """Gives one example for each row. A table needs no label columns."""

    form: Form

    def group_files(self, files: Sequence[Path]) -> list[list[Path]]:
        """Group a folder's files by format, in order of preference: tables, JSON, arrays, and `.txt` files."""
        tables, texts = group_tables(files)
        return [tables, select_endings(files, *JSON_ENDINGS), select_endings(files, *ARRAY_ENDINGS), texts]

    def read_file(self, path: Path, origin: InputOrigin, /) -> Inputs:
        """Return the table in a file, or in the text of a pipe."""
        if path.is_file() or path.is_dir():
            return self._read_table(path, origin)
        with as_input_invalid(), path.open("rb") as pipe:
            return self._read_table(path, origin, read_piped_text(pipe, origin.where))

    def read_body(self, body: bytes, media_type: str, origin: InputOrigin, /) -> Inputs:
        """Return the table in a CSV file, within a request's limits on rows and columns."""
        if media_type != CSV:
            return super().read_body(body, media_type, origin)
        bounds.check_lines(self.interface, body)
        with worded(name_request_option):
            table = self._read_table(Path(origin.where), origin, body, bounds.compute_max_columns(self.interface))
        bounds.check_count(self.interface, len(table), "rows")
        return table

    def parse_objects(self, instances: Sequence[Any], where: str, first: int, unit: str, /) -> Inputs:
        """Return objects by column name as a table."""
        return build_table(
            self.interface, tuple(column.name for column in self.interface.columns), instances, where, first, unit
        )

    def open_file(self, path: Path, origin: InputOrigin, /) -> Inputs:
        """Return the file, unread. A pipe is read at once, because finding its table takes several readings."""
        if not (path.is_file() or path.is_dir()):
            return self.read_file(path, origin)
        return TableFile(path, origin)

    def encode_raw(self, inputs: Inputs, words: Words, /) -> Iterator[EncodedInputs]:
        """Encode a table's rows as one batch, or a file's as many. The last has the remarks, such as unused columns."""
        if not isinstance(inputs, Table | TableFile) or (columns := self.form.columns) is None:
            return super().encode_raw(inputs, words)
        if isinstance(inputs, TableFile):
            return self._encode_pieces(str(inputs.path), self._read_pieces(inputs, columns), columns, words)
        # The list makes a table in memory be encoded now, so its errors are raised by this call.
        return iter([*self._encode_pieces(inputs.where, [inputs], columns, words)])

    def _encode_pieces(
        self, where: str, pieces: Iterable[Table], columns: Columns, words: Words
    ) -> Iterator[EncodedInputs]:
        """Yield a batch for each piece that has rows.

        Each batch is held back until the next one is ready, so that the last one can carry the notes of all pieces.
        """
        notes = PieceNotes()
        held: EncodedInputs | None = None
        for piece in pieces:
            # Encoding appends notes, so it works on a copy of the list.
            table = replace(piece, notes=[*piece.notes])
            if len(table):
                if held is not None:
                    yield held
                with as_input_invalid(), worded(words):
                    # With `alone`, each row is read as it would be without the others.
                    held = EncodedInputs(columns.encode(table, alone=True), table=table)
                    # A note names the columns that are neither inputs, nor ignored on purpose, nor labels.
                    learned = (*self.form.learned, *(head.name for head in self.form.heads))
                    note_unused(table, [*map(table.find, (*columns.names, *columns.ignored, *learned))])
            notes.add(table)
        if held is None:
            raise InputInvalid(f"{where} has no rows: expected at least one")
        yield replace(held, notes=tuple(notes.list_sentences()))

    def _read_pieces(self, file: TableFile, columns: Columns) -> Iterator[Table]:
        """Yield a file's rows as tables that are small enough for `BATCH_NUMBERS`."""
        reading = self.form.request(file.origin.reading or Reading())
        # The rows of a batch. Each takes its inputs, and for its answers the memory of eight numbers for each label.
        size = max(BATCH_NUMBERS // (columns.width + 8 * len(self.form.labels)), 1)
        try:
            with as_input_invalid():
                # The user wants rows with totals skipped. Such a row can be recognised only by comparing it with all
                # others, so the file is then read whole.
                tables: Iterable[Table]
                if reading.totals == "skip":
                    tables = [read_stored_table(file.path, reading)]
                else:
                    tables = read_pieces(file.path, reading)
                for table in map(self.form.align_new_rows, tables):
                    # Only the first batch keeps the table's notes, so they are counted once.
                    yield table.rows(slice(size))
                    for begin in range(size, len(table), size):
                        yield replace(table.rows(slice(begin, begin + size)), notes=[])
        except OSError as error:
            raise InputInvalid(f"{file.path} cannot be read: {error.strerror or error}") from error

    def _read_table(
        self, path: Path, origin: InputOrigin, body: bytes | None = None, max_columns: int | None = None
    ) -> Table:
        with as_input_invalid():
            reading = self.form.request(origin.reading or Reading())
            if body is None:
                return self.form.align_new_rows(read_stored_table(path, reading))
            return self.form.align_new_rows(read_table(path, reading, body, max_columns=max_columns))


def group_tables(files: Sequence[Path]) -> tuple[list[Path], list[Path]]:
    """Return a folder's tables, and apart from them its `.txt` files. JSON counts only without other tables."""
    tables = [path for path in select_tables(files) if find_table_ending(path) != TEXT]
    # Answers are JSON Lines, too, and are often saved beside their input.
    others = [path for path in tables if find_table_ending(path) not in JSON_ENDINGS]
    if tables and not others:
        others = [path for path in files if find_table_ending(path) in JSON_ENDINGS]
    return others, [path for path in files if find_table_ending(path) == TEXT]


def build_table(
    interface: ModelInterface, names: tuple[str, ...], instances: Sequence[Any], where: str, first: int, unit: str
) -> Table:
    """Return JSON objects as a table with these columns, matching names as in a file.

    Messages call each object a `unit`, and count from `first`.
    """
    # [columns, rows], because a `Table` stores its cells by column.
    cells = np.empty((len(names), len(instances)), object)
    wanted = {*names}
    fields = list_fields(names)
    unused_keys = dict[str, None]()
    for number, given in enumerate(instances):
        row = f"{where}, {unit} {first + number}"
        if not isinstance(given, Mapping):
            raise InputInvalid(f"{row} is not an object: expected {describe_expected_instance(interface)}")
        instance = flatten_row(given, fields)
        # The object's key for each column. Usually the keys are exactly the names, and need no matching.
        keys = names if instance.keys() == wanted else _match_column_keys(instance, names, row)
        if len(instance) > len(names):
            unused_keys |= dict.fromkeys(sorted(map(str, instance.keys() - {*keys})))
        for place, key in enumerate(keys):
            cells[place, number] = _convert_cell(instance[key], row, names[place])
    missing = {text.strip().lower() for text in interface.missing}
    table = Table(where, where, names, [*cells], np.arange(first, first + len(instances)), missing=missing)
    return replace(
        table, notes=[(describe_skipped(shortened(name)), where) for name in [*unused_keys][:MAX_NOTED_COLUMNS]]
    )


def _match_column_keys(instance: Mapping[Any, Any], names: Sequence[str], row: str) -> tuple[Any, ...]:
    """Return the object's key for each column name. Without an exact match, both are compared in their `plain` form."""
    keys_by_plain_name: dict[str, list[Any]] = {}
    for key in instance:
        keys_by_plain_name.setdefault(plain(str(key)), []).append(key)
    keys = []
    for name in names:
        matches = [name] if name in instance else keys_by_plain_name.get(plain(name), [])
        if not matches:
            raise InputInvalid(
                f"{row}: there is no column {name}: expected all of {listed(names)}, with null for a gap; "
                f"found {listed([*map(str, instance)]) or 'none'}"
            )
        if len(matches) > 1:
            raise InputInvalid(f"{row}: {len(matches)} columns are named {name}: expected only one")
        keys.append(matches[0])
    return tuple(keys)


def _convert_cell(value: Any, row: str, name: str) -> Any:
    """Return a value as a plain Python scalar, or as text if it is an integer beyond int64.

    A list of texts becomes one text. Refuse other lists and objects.
    """
    if isinstance(value, list | tuple) and all(isinstance(item, str | None) for item in value):
        return join_texts(value)
    if isinstance(value, list | tuple | Mapping):
        raise InputInvalid(f"{row}: {name} is a list or an object: expected a number, a text or null")
    if isinstance(value, np.generic):
        value = (value.astype("datetime64[us]") if isinstance(value, np.datetime64) else value).item()
    return str(value) if isinstance(value, int) and abs(value) > np.iinfo(np.int64).max else value
