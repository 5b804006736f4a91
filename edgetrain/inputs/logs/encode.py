"""Cut a log without labels into the windows for which a model gives predictions.

This is the `encode.py` of logs (see `inputs/base.py`). Each batch has windows and their *spans*: the times at which
they start and end, written as the log writes its times. Notes come in batches without windows.

Code that predicts reaches the four public functions through `InputKind.encode`, and does not import this module by
name. The terms:

- A *log* is a table of readings over time, and each measured column is a *channel*. A *window* is one example: evenly
  spaced samples of all channels. A batch's `x` and a `Cut`'s are [windows, length, channels].
- `settings` is the task's description of its windows. `origin` has the input's name for messages, and the user's
  options. A `Reading` says how a table is written, such as its encoding and its texts for missing values.
- A long table may have several *series*, such as one for each shop. Each is a separate log. The series None is a whole
  table that has no such division.
- A log may come from several *sensors*, whose rows have to be joined.
- An *irregularity* is something that the reader has corrected or skipped, such as rows out of order. `Places` has the
  first few lines at which each kind occurs.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain
from pathlib import Path
from typing import BinaryIO, Final

import numpy as np

from edgetrain import limits
from edgetrain.common.text.names import listed
from edgetrain.common.text.remarks import Remarks
from edgetrain.inputs.examples import ExampleBatch, InputOrigin, NoWindow, add_series
from edgetrain.inputs.logs.cutter import Cut
from edgetrain.inputs.logs.date_order import DateEvidence, check_date_order
from edgetrain.inputs.logs.files import LogFiles, LogFolder, read_log
from edgetrain.inputs.logs.places import Places
from edgetrain.inputs.logs.reader import LogReader, describe_irregularities, make_reading, read_clock_options
from edgetrain.inputs.logs.rows import RowParser, choose_series_columns
from edgetrain.inputs.logs.sensors import Sensors
from edgetrain.inputs.logs.series import split_series
from edgetrain.inputs.logs.series_readers import SeriesReaders
from edgetrain.inputs.logs.series_search import select_largest_series
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.tables.file_bytes import unpack
from edgetrain.inputs.tables.line_limits import read_piped_text
from edgetrain.inputs.tables.pieces import read_pieces
from edgetrain.inputs.tables.reading import Reading, read_table
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.warehouses import read_stored_table

#: A larger file is read in pieces if possible. A file that would fit into a request is read whole, as the API does.
WHOLE_FILE_BYTES: Final = limits.PREDICTION_BYTES


def encode_file(settings: Windows, file: BinaryIO, origin: InputOrigin) -> Iterator[ExampleBatch]:
    """Yield the windows of a log's file, or raise `DataFileInvalid`.

    A large file is read in pieces, with bounded memory, unless its rows have to be sorted or joined, or a row of totals
    has to be skipped.
    """
    if isinstance(name := getattr(file, "name", None), str) and (path := Path(name)).is_file():
        return encode_path(settings, path, origin)
    # A pipe or a request's body can be read only once.
    reading = make_reading(settings, origin.reading or Reading())
    body = read_piped_text(file, origin.where)
    table = read_table(Path(origin.where), reading, body, max_columns=origin.options.get("max_columns"))
    return encode_table(settings, table, origin)


def encode_path(settings: Windows, path: Path, origin: InputOrigin) -> Iterator[ExampleBatch]:
    """Do the same as `encode_file` for a file on the disk, or for a warehouse's folder, which is read whole."""
    reading = make_reading(settings, origin.reading or Reading())
    # A compressed file stays unpacked while this is held.
    content = unpack(path)
    size = path.stat().st_size if content is None else content.size
    # Recognising a last row of totals needs all rows, and so does joining sensors.
    if size > WHOLE_FILE_BYTES and reading.totals in (None, "keep") and not settings.sensors:
        first = next(pieces := read_pieces(path, reading))
        options = read_clock_options(origin)
        # The columns that name a row's series. There are none if the table is a single log.
        columns = choose_series_columns(settings, first, *options)
        # The second result has the rows' positions in the order of time. The parser's counts are discarded.
        order = RowParser(settings, Counter(), *options).order_whole(select_largest_series(first, columns))[1]
        # Pieces cannot be sorted, so this works only if the first one shows that the rows are in order.
        if (np.diff(order) > 0).all():
            return _encode_pieces(settings, chain([first], pieces), columns, origin)
    return encode_table(settings, read_stored_table(path, reading), origin)


def group_recordings(
    settings: Windows, files: Mapping[str, Path], origin: InputOrigin, remarks: Remarks
) -> Mapping[str, LogFiles]:
    """Group some files into logs, each of which has one file, or one for each sensor. Return them by their names.

    Side files, such as a README, are left out, and are named in the `remarks`. Raises as `LogFolder.find_logs` does.
    """
    folder = LogFolder(files, make_reading(settings, origin.reading or Reading()))
    return folder.find_logs(Sensors.from_settings(settings), settings.channels, remarks)


def encode_files(settings: Windows, files: LogFiles, origin: InputOrigin) -> Iterator[ExampleBatch]:
    """Yield the windows of a log that has a file for each sensor. Raises as `encode_file` does."""
    sensors = Sensors.from_settings(settings, origin.options.get("time_column"))
    return encode_table(settings, read_log(files, make_reading(settings, origin.reading or Reading()), sensors), origin)


def encode_table(settings: Windows, table: Table, origin: InputOrigin) -> Iterator[ExampleBatch]:
    """Yield the windows of a whole log, series by series, and then an empty batch with the notes.

    Raises as `encode_file` does.
    """
    table = make_reading(settings, origin.reading or Reading()).apply(table)
    options = read_clock_options(origin)
    columns = choose_series_columns(settings, table, *options)
    clock = RowParser(settings, Counter(), *options).find_clock_columns(table)
    check_date_order(DateEvidence.from_settings(settings), table, clock, doubts_dots=True)
    counts = Counter[str]()
    places = Places()
    lacking: list[str] = []
    first_refusal = None
    has_windows = False
    # A series without a window is only noted. The table is refused if no series has one.
    for series, log in split_series(table, columns):
        reader = LogReader(settings, *options)
        try:
            for cut in reader.read(log):
                has_windows = True
                yield ExampleBatch(cut.x, add_series(reader.format_spans(cut), series))
        except NoWindow as refusal:
            if series is None:
                raise
            lacking.append(series)
            first_refusal = first_refusal or NoWindow(f"{refusal}. This is its series {series}, and no other has one")
        counts.update(reader.counts)
        places.add_series(reader.places, series)
    if first_refusal is not None and not has_windows:
        raise first_refusal
    yield from _report_notes(settings, table.notes, _list_notes(counts, places, lacking))


def _encode_pieces(
    settings: Windows, pieces: Iterable[Table], columns: Sequence[str], origin: InputOrigin
) -> Iterator[ExampleBatch]:
    """Yield the windows of a table that comes in pieces, with its rows in the order of time.

    `columns` name each row's series. Each series has its own reader, which continues from one piece to the next.
    """
    options = read_clock_options(origin)
    readers = SeriesReaders(settings, *options)
    evidence = DateEvidence.from_settings(settings)
    # The series that have given at least one window.
    answered = set[str | None]()

    def make_batch(series: str | None, cut: Cut) -> ExampleBatch:
        if len(cut):
            answered.add(series)
        return ExampleBatch(cut.x, readers.format_spans(series, cut))

    for table in pieces:
        if len(table):
            evidence.add(table, RowParser(settings, Counter(), *options).find_clock_columns(table))
            # This is called for its error. A remark is reported once, at the end.
            evidence.check()
            for series, log in split_series(table, columns):
                yield from (make_batch(series, cut) for cut in readers.open(series).feed_in_batches(log))
        yield from _report_notes(settings, table.notes, ())
    yield from (make_batch(series, readers.open(series).finish()) for series in readers)
    lacking = [series for series in readers if series is not None and series not in answered]
    yield from _report_notes(settings, evidence.check(), _list_notes(readers.count_irregularities(), Places(), lacking))


def _list_notes(counts: Counter[str], places: Places, lacking: Sequence[str]) -> list[str]:
    """Return a sentence about each kind of irregularity, and one with the series that are `lacking` a window."""
    notes = describe_irregularities(counts, places)
    if lacking:
        notes.append(f"Skipped series without a whole window: {len(lacking):,} ({listed(lacking)})")
    return notes


def _report_notes(
    settings: Windows, remarks: Iterable[tuple[str, str]], sentences: Iterable[str]
) -> Iterator[ExampleBatch]:
    """Yield an empty batch with a table's remarks and a reader's sentences, if there are any."""
    if notes := (*(f"{remark}: {what}" for remark, what in remarks), *sentences):
        yield ExampleBatch(np.empty((0, *settings.shape), np.float32), notes=notes)
