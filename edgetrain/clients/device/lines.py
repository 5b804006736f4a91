"""Read text while it is being written: lines of JSON, or a table.

Standard input and growing files give their bytes to `Lines`, in pieces that may end anywhere, even within a character.
It decodes them, completes the lines, and yields instances with the same cells and rows as `edgetrain predict` would
find. A last line without a line end waits, because its writer may not have finished it. `flush` answers it early, and
it is answered again if it grows after all.

An *instance* is one input for the model, such as a row, and to *answer* it is to predict for it. A *version* is the
published model that the `Predictor` runs; it can change while a text is read. Some versions take *windows* of
consecutive rows of a log. For these, `find_follower` is not None, and `Cutting` holds the rows of unfinished windows.
`Records` parses the lines of a table, in which a quoted cell may span lines. `Reading` has the user's options for
reading, such as the encoding.
"""

import codecs
import io
import re
from collections.abc import Generator, Iterator, Sequence
from contextlib import suppress
from copy import copy, deepcopy
from dataclasses import replace
from itertools import chain, groupby
from typing import Final, Literal, cast

import numpy as np

from edgetrain import limits
from edgetrain.clients.device.feeds import PIECE_BYTES
from edgetrain.clients.device.inputs import Chunk, Input, Instances, Notice, Part
from edgetrain.clients.device.recordings import Cutting, find_follower, find_form, is_forecaster
from edgetrain.clients.device.records import Line, Records
from edgetrain.clients.device.refusals import Refusal, classify_unanswered
from edgetrain.common.text.decoding import describe_guess, detect_encoding, find_encoding, is_unicode
from edgetrain.common.text.json_reading import JsonInvalid, parse_json
from edgetrain.common.text.names import plain
from edgetrain.errors import DataFileInvalid, InputInvalid
from edgetrain.inputs.encoders import EncodedInputs, Recordings, TableFile
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.refusals import make_wrong_input_error
from edgetrain.inputs.tables.line_limits import describe_long_line
from edgetrain.inputs.tables.nested import flatten_row, list_fields
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.table import Table
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import read_instances

LINE_END: Final = re.compile(r"\r\n|\r|\n")
#: The decoder replaces invalid bytes with these characters, which valid text never has.
NOT_TEXT: Final = re.compile("[\udc80-\udcff]")
#: An error handler for this, because `surrogateescape` cannot escape the bytes of UTF-16.
KEEP_FAULT: Final = "edgetrain.keep_fault"
codecs.register_error(KEEP_FAULT, lambda error: ("\udcff", cast("UnicodeDecodeError", error).end))
#: Bytes that show a text's encoding.
MARK_BYTES: Final = 4
#: The most keys of a log in JSON Lines that are remembered.
MAX_KEYS: Final = 4 * limits.MAX_LOG_CHANNELS
#: The largest piece that is asked for.
MAX_PIECE_BYTES: Final = 8 * limits.MIB


def parse_instance(
    predictor: Predictor, instance: object, reading: Reading, file: str, unit: Literal["line", "row"], number: int
) -> Instances | InputInvalid:
    """Read one instance of parsed JSON, or return what is wrong with it."""
    try:
        inputs = read_instances(predictor, [_add_gaps(predictor, instance)], where=file, first=number, unit=unit)
    except InputInvalid as error:
        header = instance if isinstance(instance, dict) else None
        refusal = classify_unanswered(str(error), error, predictor.interface, header)
        refusal.number = number
        return refusal
    if isinstance(inputs, Recordings | TableFile | EncodedInputs):
        return Refusal(f"{file}, {unit} {number} has a file in base64: expected the file itself", "wrong_kind")
    if isinstance(inputs, Table):
        return Instances(file, unit, (number,), reading.apply(replace(inputs, unit=unit)))
    images = [item for item in inputs if isinstance(item, bytes)]
    return Instances(file, unit, (number,), inputs if isinstance(inputs, np.ndarray) else images)


def _add_gaps(predictor: Predictor, instance: object) -> object:
    """Return a row with a null for each absent column that had gaps in the training data. Spark writes no nulls."""
    columns = None if predictor.form is None else predictor.form.columns
    if columns is None or not isinstance(instance, dict) or instance.keys() >= {*columns.names}:
        return instance
    row = flatten_row(instance, list_fields(columns.names))
    present = {plain(str(key)) for key in row}
    with_gaps = (column.name for column in columns.columns if getattr(column, "gaps", False))
    return {**row, **{name: None for name in with_gaps if plain(name) not in present}}


class Lines:
    """One text, which arrives in pieces. Only its header and its unfinished end are kept."""

    #: `sources.py` ends the input if its reader has failed. This reader never does: it continues after a bad line.
    has_failed = False

    def __init__(self, origin: InputOrigin, *, is_json: bool | None = None) -> None:
        """Without `is_json`, the first line shows the format."""
        self._file = origin.where
        self._reading = origin.reading or Reading()
        self._is_json = is_json
        self._records = Records(self._file, self._reading)
        self.cutting = Cutting(origin)
        self._decoder: codecs.IncrementalDecoder | None = None
        #: The first bytes, until there are enough to choose the decoder.
        self._beginning = b""
        #: The unfinished last line, and the number of lines before it.
        self._rest = ""
        self._number = 0
        #: Whether the text so far ends in a carriage return.
        self._after_return = False
        #: Whether the text's first bytes show that it is Unicode, as a byte order mark does.
        self._is_marked = False
        #: The code pages that a notice has named.
        self._guesses = set[str]()
        #: Whether the unfinished line has been refused for its length, so that its rest is dropped.
        self._is_within_long_line = False
        #: The last line, if it was answered before its line end.
        self._early: str | None = None
        #: The state before that line. A forecast returns to it if the line grows, so that the incomplete value does
        #: not stay in its history.
        self._cutting_before_early = self.cutting
        #: The unfinished line that was last taken as complete. It waits no longer, even if it was refused as a header.
        self._flushed: Line | None = None
        #: A missing value for each key that the JSON lines of a log have had.
        self._gaps: dict[str, object] = {}
        #: The mean length of the latest lines.
        self._line_length = 0

    @property
    def piece_bytes(self) -> int:
        """Return the size that the next piece should have if that much has arrived."""
        return min(max(PIECE_BYTES, self.cutting.wanted_rows * self._line_length), MAX_PIECE_BYTES)

    @property
    def waiting(self) -> int | None:
        """Return the number of the first line that has arrived, but waits for its line end or for a closing quote."""
        has_rest = self._rest.strip() and self._rest != self._early and (self._number + 1, self._rest) != self._flushed
        return self._records.open_quote_line or (self._number + 1 if has_rest else None)

    def read(self, predictor: Predictor, piece: bytes, *, is_last: bool = False) -> Iterator[Input]:
        """Yield the instances in the lines that `piece` completes, and an error for each line that is not one."""
        lines = self._complete(piece, is_last=is_last)
        # The first of these lines was answered by `flush` before it had its line end. A line is (number, text).
        if lines and self._early is not None:
            if lines[0][1] == self._early:
                del lines[0]
            else:
                yield Notice(f"{self._file}, line {lines[0][0]} has grown since it was answered, and is answered again")
                if is_forecaster(predictor):
                    self.cutting = self._cutting_before_early
            self._early = None
        yield self._make_chunk(predictor, lines, is_last=is_last)

    def flush(self, predictor: Predictor) -> Iterator[Input]:
        """Yield what waits, as if the text had ended. If its last line grows nevertheless, it is answered again."""
        lines = [] if self._rest == self._early else [(self._number + 1, self._rest)]
        if lines:
            # No copy is needed, because `_make_chunk` continues with a copy and leaves this object unchanged.
            self._cutting_before_early = self.cutting
        self._flushed = self._number + 1, self._rest
        self._remember_rest()
        yield self._make_chunk(predictor, lines, is_last=True)

    def count_rest_as_answered(self, predictor: Predictor) -> None:
        """Pass over what `flush` would yield, because it was answered before."""
        list(self.flush(predictor))

    def _remember_rest(self) -> None:
        """Do not answer the unfinished last line when it gets its line end, unless it has grown."""
        # A table's line that was not accepted as its header has to be read again when it is complete.
        lacks_header = self._is_json is False and not self._records.has_begun
        self._early = self._rest if self._rest.strip() and not lacks_header else None

    def skip(self, predictor: Predictor, piece: bytes) -> None:
        """Pass over lines that were answered before.

        Only what shows the format and the ends of rows and windows is parsed.
        """
        lines = self._complete(piece, is_last=False)
        # Lines of JSON are independent, unless they are cut into windows. Otherwise they are parsed only to advance the
        # state.
        if not self._is_json or find_follower(predictor) is not None:
            for _ in self._cut(predictor, lines, is_last=False):
                continue

    def _complete(self, piece: bytes, *, is_last: bool) -> list[Line]:
        """Return the complete lines with their numbers, and an unfinished one as soon as it is too long."""
        if self._decoder is None:
            self._beginning += piece
            if len(self._beginning) < MARK_BYTES and not is_last:
                return []
            encoding = detect_encoding(io.BytesIO(self._beginning)) or "utf-8"
            self._is_marked = is_unicode(encoding) and encoding != "utf-8"
            if self._is_marked:
                self._decoder = codecs.getincrementaldecoder(encoding)(KEEP_FAULT)
            else:  # the bytes are kept for `_decode`, because later lines may be the first to show a code page
                self._decoder = codecs.getincrementaldecoder("utf-8")("surrogateescape")
            piece = self._beginning
            self._beginning = b""
        decoded = self._decoder.decode(piece, is_last)
        # A piece may end between the two characters of one CRLF.
        text = decoded.removeprefix("\n") if self._after_return else decoded
        self._after_return = decoded.endswith("\r") if decoded else self._after_return
        *lines, rest = LINE_END.split(text + "\n" if is_last else text)
        if self._is_within_long_line:
            if not lines:
                return []
            del lines[0]
            self._is_within_long_line = False
        if lines:
            lines[0] = self._rest + lines[0]
            self._rest = ""
        self._rest += rest
        if len(self._rest) > limits.MAX_LINE_CHARACTERS:
            # It is refused now, because its end may never come.
            lines.append(self._rest)
            self._rest = ""
            self._is_within_long_line = True
        self._number += len(lines)
        return [*enumerate(lines, self._number - len(lines) + 1)]

    def _make_chunk(self, predictor: Predictor, lines: list[Line], *, is_last: bool) -> Chunk:
        """Return the lines as a chunk, which another version can read again from the state before these lines."""
        records = self._records
        cutting = self.cutting
        is_json = self._is_json

        def read(reader: Predictor) -> list[Part]:
            self._records = copy(records)
            self.cutting = deepcopy(cutting)
            self._is_json = is_json
            return [*self._cut(reader, lines, is_last=is_last)]

        # `Chunk` calls `read` at once, which advances this object's state, and again if the version changes. `read`
        # works on copies, so that the captured state stays as it was before these lines.
        return Chunk(read, predictor)

    def _cut(self, predictor: Predictor, lines: list[Line], *, is_last: bool) -> Iterator[Part]:
        """Yield the lines' instances, or their windows for a version that takes those."""
        if lines:
            self._line_length = sum(len(line) + 1 for _, line in lines) // len(lines)
        for part in self._parse(predictor, lines, is_last=is_last):
            if isinstance(part, Instances) and isinstance(part.inputs, Table) and find_follower(predictor) is not None:
                yield from self.cutting.cut(predictor, part.inputs)
            else:
                yield part
        if is_last:
            yield from self.cutting.flush(predictor)

    def _parse(self, predictor: Predictor, lines: list[Line], *, is_last: bool) -> Iterator[Part]:
        """Yield the instances in complete lines, as JSON or as a table, and an error for each bad line."""
        for number, line in lines:
            if len(line) > limits.MAX_LINE_CHARACTERS:
                yield InputInvalid(describe_long_line(self._file, number))
        lines = [(number, line) for number, line in lines if len(line) <= limits.MAX_LINE_CHARACTERS]
        lines = yield from self._decode(predictor, lines)
        first = next((line for _, line in lines if line.strip()), None)
        form = find_form(predictor)
        # `form` has the columns that the version reads. A version without one takes no table, so the text must be JSON.
        if self._is_json is None and first is not None:
            self._is_json = form is None or first.lstrip().startswith(("{", "["))
        if self._is_json and form is not None and find_follower(predictor) is not None:
            yield from self._read_json_log(predictor, [(number, line) for number, line in lines if line.strip()])
        elif self._is_json:
            yield from (self._instance(predictor, number, line) for number, line in lines if line.strip())
        elif form is not None:
            yield from self._records.read(form, lines, is_last=is_last)
        elif first is not None:
            yield Refusal(f"{self._file}: {make_wrong_input_error(predictor.interface, 'a table')}", "wrong_kind")

    def _read_json_log(self, predictor: Predictor, lines: list[Line]) -> Iterator[Part]:
        """Yield consecutive JSON objects as one table.

        A key that only other lines have had counts as a missing value, because sensors may take turns.
        """
        rows = dict[int, dict[str, object]]()
        for number, line in lines:
            with suppress(JsonInvalid):  # `_instance` names it
                if isinstance(row := parse_json(line), dict):
                    rows[number] = row
        # All keys so far, in the order of their first appearance, each with the value None.
        self._gaps = dict.fromkeys([*dict.fromkeys(chain(self._gaps, *rows.values()))][:MAX_KEYS])
        for are_objects, group in groupby(lines, lambda line: line[0] in rows):
            if are_objects:
                yield from self._join_rows(predictor, [(number, self._gaps | rows[number]) for number, _ in group])
            else:
                yield from (self._instance(predictor, number, line) for number, line in group)

    def _join_rows(self, predictor: Predictor, rows: Sequence[tuple[int, object]]) -> list[Part]:
        """Return numbered objects as one table; or each alone if one is invalid, which is then named."""
        numbers, objects = zip(*rows, strict=True)
        with suppress(InputInvalid):
            if isinstance(table := read_instances(predictor, objects, where=self._file), Table):
                table = replace(table, lines=np.array(numbers), unit="line")
                return [Instances(self._file, "line", numbers, self._reading.apply(table))]
        return [parse_instance(predictor, row, self._reading, self._file, "line", number) for number, row in rows]

    def _decode(self, predictor: Predictor, lines: list[Line]) -> Generator[Part, None, list[Line]]:
        """Return the lines in their encoding. Yield an error for those that are not text, and a notice of a guess."""
        if self._is_marked:
            damaged = {number for number, line in lines if not line.isascii() and NOT_TEXT.search(line)}
            for number in sorted(damaged):
                yield InputInvalid(f"{self._file}, line {number} has bytes that are not text in its encoding")
            return [line for line in lines if line[0] not in damaged]
        text = "\n".join(line for _, line in lines)
        if not lines or (text.isascii() and self._reading.encoding is None):
            return lines
        form = find_form(predictor)
        reading = self._reading if form is None else form.adapt_reading(self._reading)
        # This restores the file's bytes.
        body = f"{text}\n".encode(errors="surrogateescape")
        try:
            name, _ = find_encoding(io.BytesIO(body), self._file, reading.encoding, (*reading.names, *reading.words))
        except DataFileInvalid as error:
            yield InputInvalid(f"{error}; lines {lines[0][0]} to {lines[-1][0]} are not answered")
            return []
        if reading.encoding is None and not is_unicode(name) and name not in self._guesses:
            self._guesses.add(name)
            yield Notice(f"{describe_guess(name)}: {self._file}")
        return [(number, line) for (number, _), line in zip(lines, body.decode(name).split("\n"), strict=False)]

    def _instance(self, predictor: Predictor, number: int, line: str) -> Instances | InputInvalid:
        try:
            return parse_instance(predictor, parse_json(line), self._reading, self._file, "line", number)
        except JsonInvalid as error:
            return InputInvalid(f"{self._file}, line {number} is not JSON: {error}")
