"""Read recordings, such as logs and sounds, for a prediction.

A row or an image is one example, but a recording is cut into any number of windows. Its kind of input does the cutting
(`encode_file`), and this module adapts that to the predictor's `InputEncoder`.

A *kind of input* (`self.kind`), such as logs or sound, declares its file endings and media types. It `reads_tables` if
its files are tables, as logs are. Its module `encode` is reached as `kind.encode` for `encode_file`, which is in the
common interface, and by `load_module` for the functions that only logs need. `find_served_settings` returns the
published model's settings for its kind, such as the length of a window. An `InputOrigin` has an input's name for
messages (`where`), and the caller's options for reading it.

A prediction has two steps. `read_file`, `read_body`, `read_bytes` or `parse_objects` first wraps the input, without
cutting it. `encode`, of the base class, then calls `encode_raw`, which yields the windows. A batch's `spans` say where
each window starts and ends, and its `instances` which of several recordings it is from. `words` spells options in
messages as the caller knows them.
"""

import io
import os
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain import limits
from edgetrain.common.text.option_words import Words, worded
from edgetrain.common.text.remarks import Remarks
from edgetrain.errors import DataFileInvalid, InputInvalid, UsageError
from edgetrain.inputs import bounds
from edgetrain.inputs.declarations import find_served_settings
from edgetrain.inputs.encoders import (
    CSV,
    EncodedInputs,
    InputEncoder,
    Inputs,
    NamedInputs,
    Recording,
    Recordings,
    decode_base64_file,
    select_endings,
)
from edgetrain.inputs.examples import ExampleBatch, InputOrigin
from edgetrain.inputs.refusals import TOO_LARGE, as_input_invalid, name_request_option
from edgetrain.inputs.tables.encode import build_table, group_tables
from edgetrain.inputs.tables.nested import flatten_row, list_fields
from edgetrain.inputs.tables.table import Table

#: A key of JSON rows becomes a column if the task has that column, or if at least this share of the rows has the key.
#: Each column has a cell in every row, so rare keys would make the table far larger than its JSON text.
MIN_KEY_SHARE: Final = 1 / 8


class RecordingEncoder(InputEncoder):
    """The encoder for all kinds of input whose files are cut into windows."""

    def group_files(self, files: Sequence[Path]) -> list[list[Path]]:
        """Return the kind's own files, then arrays and JSON, and last its text files.

        Of a folder, only the first group that is not empty is read. Text files come last, because next to other files
        they usually only describe them.
        """
        own, texts = group_tables(files) if self.kind.reads_tables else (select_endings(files, *self.kind.endings), [])
        return [own, *super().group_files(files), texts]

    def read_file(self, path: Path, origin: InputOrigin, /) -> Inputs:
        """Return the file as a recording. A folder is a warehouse's table."""
        return Recordings([Recording(path, origin)])

    def join_files(self, read: Sequence[NamedInputs], remarks: Remarks, /) -> Sequence[NamedInputs]:
        """Make one recording of the files of several sensors, and leave out a logger's side files."""
        recordings = {name: inputs.items[0] for name, inputs in read if isinstance(inputs, Recordings)}
        files = {name: item.content for name, item in recordings.items() if isinstance(item.content, Path)}
        # Only several files of tables can belong together, and only if all inputs are such files.
        if not self.kind.reads_tables or len(files) < max(2, len(read)):
            return read
        origin = next(iter(recordings.values())).origin
        common_folder = os.path.commonpath([path.absolute().parent for path in files.values()])
        by_relative_path = {path.absolute().relative_to(common_folder).as_posix(): path for path in files.values()}
        # `group_recordings` returns a mapping of files for each recording, and adds those that it leaves out to
        # `remarks`.
        group = self.kind.load_module("encode").group_recordings
        joined: list[NamedInputs] = []
        for sensor_files in group(find_served_settings(self.interface), by_relative_path, origin, remarks).values():
            first, *others = sensor_files.values()
            recording = Recording(sensor_files if others else first, replace(origin, where=str(first)))
            joined.append((" + ".join([str(first), *(path.name for path in others)]), Recordings([recording])))
        return joined

    def read_body(self, body: bytes, media_type: str, origin: InputOrigin, /) -> Inputs:
        """Return the body as a recording. The API passes on a file of an unknown format as a table."""
        if media_type not in (CSV, *self.kind.media_types):
            return super().read_body(body, media_type, origin)
        if self.kind.reads_tables:
            # The first line is the header.
            bounds.check_log_rows(bounds.count_lines(body) - 1)
        # A request may have the model's columns, and only a limited number of unused ones.
        options = {**origin.options, "max_columns": bounds.compute_max_columns(self.interface)}
        return Recordings([Recording(body, replace(origin, options=options))])

    def read_bytes(self, bodies: Sequence[bytes], /) -> Inputs:
        """Return each file's bytes as a recording."""
        return Recordings([Recording(body, InputOrigin(f"recording {at}")) for at, body in enumerate(bodies)])

    def parse_objects(self, instances: Sequence[Any], where: str, first: int, unit: str, /) -> Inputs:
        """Return files in base64; or the rows of one table, in which an absent key is a missing value.

        Messages call the list `where`, and count its entries as `unit`s from `first`.
        """
        if not self.kind.reads_tables:
            named = {f"{where}, {unit} {at}": one for at, one in enumerate(instances, first)}
            return Recordings(
                [
                    Recording(decode_base64_file(self.interface, one, row), InputOrigin(row))
                    for row, one in named.items()
                ]
            )
        # The keys of an example row are the task's columns. `gaps` has a None for each column, which a row's own values
        # replace.
        known = find_served_settings(self.interface).make_example() or {}
        fields = list_fields(known)
        instances = [flatten_row(one, fields) if isinstance(one, Mapping) else one for one in instances]
        counts = Counter(key for one in instances if isinstance(one, Mapping) for key in one)
        gaps = {
            str(key): None for key, count in counts.items() if count >= MIN_KEY_SHARE * len(instances) or key in known
        }
        rows = [{**gaps, **one} if isinstance(one, Mapping) else one for one in instances]
        return build_table(self.interface, tuple(gaps), rows, where, first, unit)

    def apply_options(self, inputs: Inputs, origin: InputOrigin, /) -> Inputs:
        """Return rows as one recording that is read with the caller's options."""
        inputs = super().apply_options(inputs, origin)
        if isinstance(inputs, Table):
            return Recordings([Recording(inputs, replace(origin, where=inputs.where))])
        return inputs

    def limit_request(self, inputs: Inputs, /) -> Inputs:
        """Cut the recordings before the model runs, and stop as soon as they give too many windows or take too long."""
        if not isinstance(inputs, Recordings):
            return inputs
        batches = []
        count = 0
        most = self.interface.most_instances
        # Each sound with an unusual rate takes up to a second,
        # and the work would continue after its caller has had an error.
        deadline = time.monotonic() + limits.SERVING_SECONDS
        for batch in self.encode(inputs, name_request_option):
            if time.monotonic() > deadline:
                raise InputInvalid(
                    f"the body takes more than {limits.SERVING_SECONDS} seconds to read: send it in several requests",
                    code=TOO_LARGE,
                )
            batches.append(batch)
            count += len(batch)
            if count > most:
                raise InputInvalid(
                    f"the body has more than {most:,} windows: send it in several requests, or use `edgetrain predict`",
                    code=TOO_LARGE,
                )
        return EncodedInputs(
            np.concatenate([np.asarray(batch.x) for batch in batches]),
            tuple(dict.fromkeys(note for batch in batches for note in batch.notes)),
            spans=tuple(span for batch in batches for span in batch.spans),
            instances=tuple(at for batch in batches for at in batch.instances),
        )

    def encode_raw(self, inputs: Inputs, words: Words, /) -> Iterator[EncodedInputs]:
        """Yield the examples of each recording while it is read. Its last batch has its notes."""
        if isinstance(inputs, Table) and self.kind.reads_tables:
            inputs = Recordings([Recording(inputs, InputOrigin(inputs.where))])
        if not isinstance(inputs, Recordings):
            yield from super().encode_raw(inputs, words)
            return
        for position, recording in enumerate(inputs.items):
            batches = self._cut(recording)
            # The dictionary serves as a set that keeps its order.
            notes = dict[str, None]()
            # Each batch is held back until the next one arrives, so that the last can carry all notes.
            held = None
            while (batch := _read_next(batches, words)) is not None:
                notes |= dict.fromkeys(batch.notes)
                if len(batch.x):
                    if held is not None:
                        yield held
                    held = EncodedInputs(
                        batch.x, spans=batch.spans, instances=(position,) * len(batch.x) if len(inputs) > 1 else ()
                    )
            if held is None:
                expected = find_served_settings(self.interface).describe()
                raise InputInvalid(
                    ". ".join([f"{recording.origin.where} gives no example: expected {expected}", *notes])
                )
            yield replace(held, notes=tuple(notes))

    def _cut(self, recording: Recording) -> Iterator[ExampleBatch]:
        """Yield the batches of windows that the kind of input cuts from a table, from several files, or from one."""
        content = recording.content
        origin = recording.origin
        settings = find_served_settings(self.interface)
        if isinstance(content, Table):
            yield from self.kind.load_module("encode").encode_table(settings, content, origin)
            return
        try:
            if isinstance(content, Path) and content.is_dir():
                yield from self.kind.load_module("encode").encode_path(settings, content, origin)
                return
            if isinstance(content, Mapping):
                yield from self.kind.load_module("encode").encode_files(settings, content, origin)
                return
            with content.open("rb") if isinstance(content, Path) else io.BytesIO(content) as file:
                yield from self.kind.encode.encode_file(settings, file, origin)
        except OSError as error:
            raise InputInvalid(f"{origin.where} cannot be read: {error.strerror or error}") from error


def _read_next(batches: Iterator[ExampleBatch], words: Words) -> ExampleBatch | None:
    """Return a recording's next batch, or None at its end.

    A batch's `faults` describe invalid input that a stream would skip. Here they refuse the whole recording. Errors in
    the data or in an option become `InputInvalid`, the error of a prediction's input.
    """
    with as_input_invalid(), worded(words):
        try:
            batch = next(batches, None)
        except UsageError as error:
            if isinstance(error, DataFileInvalid | InputInvalid):
                raise
            raise InputInvalid(str(error)) from error  # an option's value
    if batch is not None and batch.faults:
        raise InputInvalid(batch.faults[0])
    return batch
