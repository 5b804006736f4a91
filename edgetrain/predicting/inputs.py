"""Turn whatever a user wants predictions for into `Parts` that a model's encoder takes.

The input may be files, folders, bytes, DataFrames, dicts or arrays. Usually it is one part. Files that cannot be
joined, such as separate recordings, are one part each.

The *encoder* belongs to the model's kind of input, such as tables, logs, sound or images, and turns `Inputs` into
examples. Its `interface` describes what the model takes. A *log* is a table of readings in time.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from os import PathLike
from pathlib import Path
from typing import Any

import numpy as np

from edgetrain.arguments.data_options import check_frame_options, merge_options
from edgetrain.common.text.addresses import with_addresses
from edgetrain.common.text.folders import files_below
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_groups import PREDICTING, READING
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.tables.frames import (
    apply_header_option,
    convert_to_array,
    convert_to_log,
    convert_to_table,
    is_frame,
    is_named,
    is_single_row,
)
from edgetrain.errors import UsageError
from edgetrain.inputs.arrays.encode import ensure_batch_axis
from edgetrain.inputs.declarations import find_served_settings
from edgetrain.inputs.encoders import (
    InputEncoder,
    Inputs,
    Recordings,
)
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.images.examples import is_image_file
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.refusals import (
    as_input_invalid,
    describe_expected_instance,
    make_wrong_input_error,
    name_instances,
)
from edgetrain.inputs.tables.endings import COMPRESSED_ENDINGS
from edgetrain.inputs.tables.positions import are_positions, name_by_position
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.warehouse_files import gather_tables
from edgetrain.inputs.tables.warehouses import survey_parts
from edgetrain.models.inference.reading import (
    MAX_WHOLE_BYTES,
    find_only_text,
    parse_instances,
    read_input_file,
    takes_option,
)


@dataclass(frozen=True)
class Part:
    """The input for one call of a predictor.

    For images, `files` has the path of each. For one of several parts, it has that part's name. Otherwise it is empty.
    """

    inputs: Inputs
    files: Sequence[str] = ()


@dataclass(frozen=True)
class Parts:
    """A whole input. `notes` say what was left out of it, and `index` is its index if it is a DataFrame."""

    parts: Sequence[Part]
    notes: Sequence[str] = ()
    index: Any = None


def read_parts(encoder: InputEncoder, data: Any) -> Parts:
    """Return the input in any of the forms that `edgetrain.predict` takes.

    Raises:
        UsageError: it has another form, or cannot be read.
    """
    # This separates data in memory from options. There are no keywords to merge, but `data` may be a `DataOptions`.
    in_memory, options = merge_options(data, {})
    # From here on, `data` is the input itself or its path, and `options` only say how to read it.
    data = options.csv or options.files or in_memory
    if options.csv and options.files:
        raise UsageError("csv= and files= both name the rows: expected one of them")
    options = replace(options, csv=None, files=None)
    if unused := [name for name in options.given() if name not in PREDICTING]:
        raise UsageError(f"{unused[0]}= is for an import: expected only options that say how a table or a log is read")
    items = [*data] if isinstance(data, list | tuple) else [data]
    if items and all(isinstance(item, str | PathLike) for item in items):
        return _read_paths(encoder, [from_home(Path(item)) for item in items], options)
    settings = find_served_settings(encoder.interface)
    # `Windows` means that the model takes logs. A DataFrame's times may be in its index, and become a column, unless a
    # given `rate` takes their place. A forecast always looks for times, and also takes a pandas Series.
    if isinstance(settings, Windows) and (settings.is_forecast or (is_frame(data) and options.rate is None)):
        data = convert_to_log(data, options.time_column or settings.time_column, settings.channels[0])
    inputs = _in_memory(encoder, data, items)
    _check_options(encoder, [inputs], options)
    if options.given() and isinstance(inputs, Table):
        check_frame_options(options)
        reading = Reading.from_options(options)
        # A file is read with its options. A table in memory is already built, so they are applied to it afterwards.
        origin = InputOrigin(inputs.where, reading, _select_log_options(options))
        inputs = encoder.apply_options(apply_header_option(inputs, reading), origin)
    elif options.given():
        raise UsageError(f"{options.given()[0]}= is not for bytes: expected a file's path, or a DataFrame")
    return Parts([Part(inputs)], index=data.index if is_frame(data) else None)


def _select_log_options(options: DataOptions) -> dict[str, Any]:
    """Return the given options that are only for logs. The others, `READING`, say how any table is read."""
    return {name: getattr(options, name) for name in options.given() if name not in READING}


def _check_options(encoder: InputEncoder, read: Sequence[Inputs], options: DataOptions) -> None:
    """Raise `UsageError` for an option that has no effect on one of these inputs."""
    for name in options.given():
        if not all(takes_option(encoder, inputs, name) for inputs in read):
            if name not in READING:
                raise UsageError(f"{option(name)} is for the files of logs, and their models: leave it out")
            raise UsageError(f"{listed([*map(option, READING)])} are for the files of tables: leave them out")


def _in_memory(encoder: InputEncoder, data: Any, items: Sequence[Any]) -> Inputs:
    """Convert bytes, rows as dicts, a table or an array. `items` has the entries of a list, or else only `data`."""
    interface = encoder.interface
    if items and all(isinstance(item, bytes) for item in items):
        return encoder.read_bytes(items)
    # `is_named` is true for a DataFrame or a dict. A dict of single cells, a list of dicts and an empty list are parsed
    # like the instances of a JSON request. A dict of columns is a table, as a DataFrame is.
    if is_single_row(data) or (not is_named(data) and (not items or isinstance(items[0], Mapping))):
        return parse_instances(interface, items, where="the rows")
    if is_named(data):
        if not encoder.kind.reads_tables:
            raise make_wrong_input_error(interface, "a DataFrame" if is_frame(data) else "a dict")
        return convert_to_table(f"the {type(data).__name__}", data, interface.missing)
    array = convert_to_array("the input", data)
    # An array that has other cells than numbers can only be a table whose columns are named by their positions.
    if array.dtype.kind not in "fiub":
        if array.ndim == 2 and are_positions(column.name for column in interface.columns):
            return convert_to_table("the array", name_by_position(array.T), interface.missing)
        raise UsageError(
            f"the rows are {type(data).__name__}: expected {describe_expected_instance(interface)}, "
            "several of them, or their file"
        )
    return ensure_batch_axis(interface, array)


def _read_paths(encoder: InputEncoder, paths: Sequence[Path], options: DataOptions) -> Parts:
    """Read files and folders. Images form one part, and other files one part each unless the encoder joins them."""
    files: list[Path] = []
    notes: list[str] = []
    # For each part of a warehouse's table: the columns of all its parts.
    columns: dict[Path, tuple[str, ...]] = {}
    for path in paths:
        if not path.exists():
            column = find_only_text(encoder.interface)
            remedy = "" if column is None else f". In Python, give sentences as {{{column!r}: [...]}}"
            raise UsageError(f"the rows are {path}, which does not exist: expected a file or a folder{remedy}")
        found, others = _choose_files(encoder, path) if path.is_dir() else ([path], [])
        for file in found:
            # An answer for a row names its own file and line. A log's windows run across the parts.
            if file.is_dir() and encoder.interface.columns:
                with as_input_invalid():
                    parts, names = survey_parts(file)
                columns |= dict.fromkeys(parts, names)
                files += parts
            else:
                files.append(file)
        if others:
            notes.append(f"Skipped files: {len(others):,} ({listed(others)})")
    for_logs = _select_log_options(options)
    # The size of a compressed file or a folder does not show how long it is.
    is_unknown = any(file.suffix.lower() in COMPRESSED_ENDINGS or file.is_dir() for file in files)
    is_long = is_unknown or sum(file.stat().st_size for file in files) > MAX_WHOLE_BYTES
    reading = Reading.from_options(options)
    read = [
        read_input_file(
            encoder.interface,
            encoder.form,
            file,
            replace(reading, filled=columns.get(file, ())),
            for_logs,
            is_streamed=is_long,
        )
        for file in files
    ]
    _check_options(encoder, read, options)
    # Images are decoded later, one at a time, so their part has only the paths.
    if all(map(is_image_file, files)):
        return Parts([Part(files, [with_addresses(str(file)) for file in files])], notes)
    if {Recordings, np.ndarray} <= {*map(type, read)}:
        raise UsageError("the files are both recordings and arrays, which have no times: predict them separately")
    remarks = Remarks()
    # The result has pairs of a name and its inputs. Files that belong together, such as those of several sensors,
    # become one pair.
    joined = encoder.join_files([*zip(map(str, files), read, strict=True)], remarks)
    notes += remarks.sentences()
    if len(joined) == 1:
        return Parts([Part(joined[0][1])], notes)
    return Parts([Part(inputs, [with_addresses(name)]) for name, inputs in joined], notes)


def _choose_files(encoder: InputEncoder, folder: Path) -> tuple[list[Path], list[str]]:
    """Return the files below a folder that are in the model's preferred format, and the names of the others."""
    interface = encoder.interface
    files = [*files_below(folder)]
    if encoder.kind.reads_tables:
        files = gather_tables(folder, files)
    # `group_files` returns a list of files for each format that the model takes, with the preferred format first.
    found = next(filter(None, encoder.group_files(files)), None)
    if found is None:
        raise UsageError(
            f"{folder} has no files with {name_instances(interface)}: "
            f"task {interface.task} takes {describe_expected_instance(interface)}"
        )
    taken = {*found}
    return found, [file.relative_to(folder).as_posix() for file in files if file not in taken]
