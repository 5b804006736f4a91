"""Turn the labelled examples that a program gives to `Device.add` into the files that a device trains on.

Rows become CSV files, arrays an `.npz` file, and images and sounds files in a folder for each class. Files that have
their labels in them are copied. `predictor` is that of the running version; it is None until one has arrived, and the
task's classes and columns are unknown until then. `adding.py` checks and stores the files.

`settings` are the owner's options for reading the folder, such as its label column. A *log* is a table of readings in
time, whose examples are windows of several rows. *Heads* are the outputs of a model that has several. A *typed* CSV
file is one that Edgetrain has written, and reads without guessing at titles or totals. `plain` gives the form in which
names are compared, which ignores letter case and extra spaces.
"""

import io
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from os import PathLike
from pathlib import Path
from typing import Any, Final

import numpy as np
from PIL import Image

from edgetrain.clients.device.keeping import name_class_folders
from edgetrain.common.array_types import Array
from edgetrain.common.bounded_reads import read_file_or_pipe
from edgetrain.common.options import list_texts
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.paths import from_home
from edgetrain.contracts import SiteData
from edgetrain.datasets.tables.frames import (
    convert_labels,
    convert_to_array,
    convert_to_log,
    convert_to_table,
    is_frame,
    is_named,
    is_single_row,
)
from edgetrain.errors import DataFileInvalid, InputInvalid, PictureInvalid
from edgetrain.inputs.arrays.encode import ensure_batch_axis
from edgetrain.inputs.arrays.head_labels import convert_given_labels
from edgetrain.inputs.classes import Classes
from edgetrain.inputs.declarations import find_served_settings
from edgetrain.inputs.images.decoding import OwnImage, read_pixels
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.tables.endings import COMPRESSED_ENDINGS, ENDINGS, find_table_ending
from edgetrain.inputs.tables.headers import number_columns
from edgetrain.inputs.tables.reading import DECIMAL_MARKS
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.typed_csv import format_header, format_rows, hash_for_name, make_tag, recognise_typed_csv
from edgetrain.models.inference.predictor import Predictor

EXPECTED: Final = "rows by column name, an array of numbers, or the files or bytes of images or sounds"
#: The endings of files that have their labels in them, and their formats.
LABELLED: Final = {".npz": "npz", **dict.fromkeys(ENDINGS, "csv")}


@dataclass(frozen=True)
class ExampleFiles:
    """Files of one `format`, by their paths below a folder. They have to give at least `count` examples.

    Rows that may be appended to earlier ones have the `header` with which their only file begins.
    """

    format: str
    files: Mapping[str, bytes]
    count: int = 1
    header: bytes | None = None


def convert_examples(
    rows: Any, labels: Any, predictor: Predictor | None, settings: SiteData, present: str | None
) -> ExampleFiles:
    """Return the files for the arguments of `Device.add`.

    `present` is the format of the folder's examples, if it has any.
    """
    # The settings are `Windows` if the task takes logs. A DataFrame's times may be in its index, and become a column.
    log = None if predictor is None else find_served_settings(predictor.interface)
    if isinstance(log, Windows) and (log.is_forecast or is_frame(rows)):
        if log.is_forecast and labels is not None:
            raise InputInvalid("a forecast learns from the later rows of its log: leave out the labels")
        # A pandas Series has no column name, and gets that of the first channel, which is a column that the model
        # reads.
        rows = convert_to_log(rows, log.time_column, log.channels[0])
    items = [*rows] if isinstance(rows, list | tuple) else [rows]
    if not items:
        raise InputInvalid(f"there are no examples: expected {EXPECTED}")
    if all(isinstance(item, str | PathLike) and find_table_ending(Path(item)) in LABELLED for item in items):
        return _copy_labelled_files(items, labels)
    if all(isinstance(item, str | PathLike | bytes) for item in items):
        return _sort_into_classes(items, labels, predictor)
    if is_named(rows) or all(isinstance(item, Mapping) for item in items):
        return _write_table(_collect_table(rows), labels, predictor, settings)
    return _convert_array(rows, labels, predictor, settings, present)


def read_bytes(item: Any) -> bytes:
    """Return the content of a file, bytes as they are, or an image's pixels as PNG."""
    if isinstance(item, bytes):
        return item
    if isinstance(item, str | PathLike):
        try:
            return read_file_or_pipe(from_home(Path(item)))
        except OSError as error:
            raise InputInvalid(f"{item} cannot be read ({error.strerror}): expected a file") from error
    pixels = convert_to_array("the image", item)
    # Accepted are [height, width, 1] for grey, and [height, width, 3] for RGB.
    if pixels.dtype != np.uint8 or pixels.shape[2:] not in ((1,), (3,)) or not pixels.size:
        raise InputInvalid(
            f"the image is {pixels.dtype} of shape {[*pixels.shape]}: expected its file, or uint8 [height, width, 3]"
        )
    file = io.BytesIO()
    Image.fromarray(pixels[..., 0] if pixels.shape[2] == 1 else pixels).save(file, "PNG")
    return file.getvalue()


def name_by_content(body: bytes) -> str:
    """Return the stem of a new file. Adding the same content again then changes nothing."""
    return f"added{hash_for_name(body)}"


def name_typed_csv(header: bytes, suffix: str) -> str:
    """Return the name by which readers recognise a file of rows with this header.

    The `suffix` distinguishes several.
    """
    return f"added{make_tag(header)}{suffix}.csv"


def _copy_labelled_files(paths: Sequence[Any], labels: Any) -> ExampleFiles:
    if labels is not None:
        raise InputInvalid(f"{paths[0]} has to contain its labels: leave out the argument")
    endings = [find_table_ending(Path(path)) for path in paths]
    files = {}
    for path, ending in zip(paths, endings, strict=True):
        body = read_bytes(path)
        # A typed CSV file is one that Edgetrain has written. Readers recognise it by a tag in its name, so the copy's
        # name needs that tag, too.
        typed = recognise_typed_csv(from_home(Path(path)))  # such as one that `device run --keep` has stored
        suffix = Path(path).suffix.lower()
        whole_ending = ending + suffix if suffix in COMPRESSED_ENDINGS else ending
        name = (
            name_by_content(body) + whole_ending if typed is None else name_typed_csv(typed.header, hash_for_name(body))
        )
        files[name] = body
    return ExampleFiles(_require_one_format({LABELLED[ending] for ending in endings}), files)


def _require_one_format(formats: set[str]) -> str:
    if len(formats) > 1:
        raise InputInvalid(f"the files have the formats {listed(sorted(formats))}: expected only one")
    return formats.pop()


def _list_labels(labels: Any, count: int) -> list[Any]:
    """Return a label for each example, from that many or from one for all."""
    given = convert_labels("the labels", labels)
    if given.dtype == object or (given.dtype.kind == "f" and not np.isfinite(given).all()):
        raise InputInvalid("a label is missing: expected a text or a number for each example, or one for all")
    if not given.ndim:
        return [given.item()] * count
    if given.shape != (count,):
        raise InputInvalid(f"the labels have the shape {[*given.shape]}: expected [{count}], or one label for all")
    return [*given.tolist()]


def _sort_into_classes(items: Sequence[Any], labels: Any, predictor: Predictor | None) -> ExampleFiles:
    """Return a file for each image or sound, in the folder of its class. Repeated examples become one file."""
    files = {}
    formats = set()
    for position, (item, label) in enumerate(zip(items, _list_labels(labels, len(items)), strict=True)):
        body = read_bytes(item)
        media_format, ending = _recognise_media(
            body, str(item) if isinstance(item, str | PathLike) else f"example {position}"
        )
        formats.add(media_format)
        files[f"{_name_class_folder(label, predictor)}/{name_by_content(body)}{ending}"] = body
    return ExampleFiles(_require_one_format(formats), files, len(files))


def _name_class_folder(label: Any, predictor: Predictor | None) -> str:
    if predictor is None:
        # `name_class_folders` returns a class's number in place of a name that no folder may have. Without a version,
        # the real number is unknown.
        if name_class_folders([str(label)]) != [str(label)]:
            raise InputInvalid(f"the class {label!r} cannot be the name of a folder: give its number")
        return str(label)
    classes = Classes(predictor.interface.labels)
    if (number := classes.number_of(label)) is None:
        raise InputInvalid(f"an example {classes.refusal(label)}")
    return name_class_folders(classes.names)[number] if classes.names else str(number)


def _recognise_media(body: bytes, where: str) -> tuple[str, str]:
    """Return the format and the ending of an image or a sound."""
    try:
        # The image is decoded only to see whether it is valid. `OwnImage` lifts the API's limits on size and format.
        read_pixels(OwnImage(body))
    except PictureInvalid as error:
        # soundfile is not installed on every platform, and only sounds need it.
        import soundfile

        try:
            name = soundfile.info(io.BytesIO(body)).format.lower()
        except soundfile.LibsndfileError:
            raise InputInvalid(f"{where} is neither a sound nor a valid image: {error}") from error
        # `wavex` is libsndfile's name for the extensible variant of WAV.
        return "audio", ".wav" if name == "wavex" else f".{name}"
    with Image.open(io.BytesIO(body)) as image:
        # MPO is a JPEG file with further images in it, as some cameras write.
        return "images", ".jpg" if image.format in ("JPEG", "MPO") else f".{image.format}".lower()


def _convert_array(
    rows: Any, labels: Any, predictor: Predictor | None, settings: SiteData, present: str | None
) -> ExampleFiles:
    """Return the files for an array with one example or several: images, a table, or else an `.npz` file."""
    x = convert_to_array("the input", rows)
    # These are NumPy's kinds for floats, signed and unsigned integers, and booleans.
    if x.dtype.kind not in "fiub" or not x.ndim:
        raise InputInvalid(f"the examples are {type(rows).__name__}: expected {EXPECTED}")
    takes_images = predictor is not None and predictor.interface.takes == "pictures"
    # Training reads only one format, so the folder's examples decide, and only in an empty folder the model does. Four
    # axes are [images, height, width, channels]; any other array is one image.
    if present == "images" or (present is None and takes_images):
        return _sort_into_classes([*x] if x.ndim == 4 else [x], labels, predictor)
    if predictor is None and isinstance(labels, Mapping):
        raise InputInvalid(
            "no version has arrived yet, so the model's heads are unknown: put their labels into one row"
        )
    if predictor is not None and predictor.interface.heads and isinstance(labels, Mapping | list | tuple):
        labels = _join_head_labels(x, labels, predictor)
    y = convert_labels("the labels", labels)
    if predictor is None:
        # The shape of an example is unknown, so the labels decide: a single label means that `x` is a single example.
        batch = x if y.ndim else x[None]
    elif isinstance(read := ensure_batch_axis(predictor.interface, x), Table):
        # The model's columns are named by their positions, so the array has become a table.
        return _write_table(read, labels, predictor, settings)
    else:
        batch = read
    # One label is repeated for all examples. `_list_labels` refuses an array of objects as having a missing label.
    if not y.ndim or y.dtype == object:
        y = np.array(_list_labels(labels, len(batch)))
    elif batch.ndim > x.ndim and len(y) != 1:  # one example with several labels
        y = y[None]
    file = io.BytesIO()
    np.savez(file, x=batch, y=y)
    return ExampleFiles("npz", {f"{name_by_content(file.getvalue())}.npz": file.getvalue()}, len(batch))


def _join_head_labels(x: Array, labels: Any, predictor: Predictor) -> Array:
    """Return the labels of one example or of several in one row each, also if they are given by head."""
    heads = predictor.interface.heads or ()
    is_single = x.shape == predictor.interface.shape
    # `convert_given_labels` expects each head's labels for a batch, so a single example's are wrapped in lists.
    if is_single and isinstance(labels, Mapping):
        labels = {name: [label] for name, label in labels.items()}
    elif is_single and len(labels) == len(heads):
        labels = [[label] for label in labels]
    try:
        return convert_given_labels("the labels", labels, heads, 1 if is_single else len(x), convert_labels)
    except DataFileInvalid as error:
        raise InputInvalid(str(error)) from error


def _collect_table(rows: Any) -> Table:
    """Return a DataFrame, a dict of columns, one row or a list of rows as a table."""
    if is_single_row(rows):
        rows = [rows]
    if not is_named(rows):
        for at, row in enumerate(rows):
            if row.keys() != rows[0].keys():
                raise InputInvalid(f"row {at} has other columns than row 0: expected the same, with None for a gap")
        rows = {name: [row[name] for row in rows] for name in rows[0]}
    table = convert_to_table("the rows", rows)
    if not len(table):
        raise InputInvalid(f"there are no examples: expected {EXPECTED}")
    return table


def _write_table(table: Table, labels: Any, predictor: Predictor | None, settings: SiteData) -> ExampleFiles:
    """Return a table as one CSV file. `labels`, if there are any, become a further column."""
    columns = [(name, cells.tolist()) for name, cells in zip(table.names, table.columns, strict=True)]
    if labels is not None:
        label_column = _name_label_column(list_texts(settings.label_column) or _list_label_columns(predictor))
        if plain(label_column) in map(plain, table.names):
            raise InputInvalid(f"the rows have their labels in the column {label_column}: leave out the argument")
        columns.append((label_column, _list_labels(labels, len(table))))
    names = [name for name, _ in columns]
    # Columns that are called 1, 2 and so on are those of a table without a header. They are written in that order, and
    # without their names.
    is_numbered = {*names} == {*number_columns(len(names))} and not settings.header
    if is_numbered:
        columns.sort(key=lambda column: int(column[0]))
    # The file uses the decimal mark with which the owner's settings will read it.
    mark = DECIMAL_MARKS.get(settings.decimal_mark, ".")
    header = format_header(None if is_numbered else names, mark)
    body = header + format_rows(zip(*(cells for _, cells in columns), strict=True), mark)
    files = {name_typed_csv(header, hash_for_name(body)): body}
    # A log's rows are one recording. They get no `header`, so that they are never appended to another recording, and no
    # `count`, because its examples are windows and not rows.
    may_be_log = len(table) > 1 if predictor is None else predictor.interface.takes == "logs"
    return ExampleFiles("csv", files) if may_be_log else ExampleFiles("csv", files, len(table), header)


def _list_label_columns(predictor: Predictor | None) -> tuple[str, ...]:
    if predictor is None:
        raise InputInvalid(
            "no version has arrived yet, so the name of the label column is unknown: put the labels into the rows, "
            "under that name"
        )
    # `form` describes the task's tables, and is None if the task declares no columns.
    return (predictor.label_column,) if predictor.form is None else predictor.form.label_columns


def _name_label_column(learned: Sequence[str]) -> str:
    if len(learned) > 1:
        raise InputInvalid(f"the task predicts {listed(learned)}: put the labels into the rows, under these names")
    return learned[0]
