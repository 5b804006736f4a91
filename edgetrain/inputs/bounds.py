"""Refuse a request for predictions that is too large, before the work that it would cause.

A small body can mean much work, as a header that declares a huge array or image does. So each check needs only what is
cheap to find out, such as a header or the number of lines. All checks raise `InputInvalid`.

The code that reads a request's body calls these checks between its steps: mainly `reading.py` and `recordings.py` in
`edgetrain/models/inference/`, and the encoders of tables and images. `edgetrain/limits.py` has the fixed limits.

An *instance* is one input of a request: a table's row, an image or an array. A `ModelInterface` describes what the
model's version takes: its `columns`, if it takes rows, and `most_instances`, the limit for one request. A *log* is a
table of sensor readings over time, of which many rows make one example.
"""

import io
from collections.abc import Sequence
from typing import Any, Final

from edgetrain import limits
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.errors import InputInvalid
from edgetrain.inputs.arrays.files import ArrayInvalid, read_npy_header
from edgetrain.inputs.declarations import (
    find_served_kind,
)
from edgetrain.inputs.images.structure import essence
from edgetrain.inputs.refusals import TOO_LARGE, as_input_invalid, name_instances, name_unnamed_example
from edgetrain.inputs.tables.line_limits import TooWide
from edgetrain.inputs.tables.positions import are_positions

#: Lines of a CSV file that may not be rows: its header, remarks, blank lines.
MAX_NON_ROW_LINES: Final = 100


def compute_max_columns(interface: ModelInterface) -> int:
    """Return how many columns a row may have: the model's, and a limited number of unused ones."""
    return len(interface.columns) + limits.PREDICTION_OTHER_COLUMNS


def check_bytes(body: bytes) -> None:
    """Refuse a request body that has too many bytes."""
    if len(body) > limits.PREDICTION_BYTES:
        raise _make_too_large_error(f"the body has {len(body):,} bytes: expected at most {limits.PREDICTION_BYTES:,}")


def check_count(interface: ModelInterface, count: int, what: str) -> None:
    """Refuse more instances than the model takes in one request. `what` is their plural noun in the message."""
    if count > interface.most_instances:
        raise _make_too_large_error(
            f"the body has {count:,} {what}: expected at most {interface.most_instances:,}; "
            "send them in several requests"
        )


def check_lines(interface: ModelInterface, body: bytes) -> None:
    """Refuse text with far more lines than a request may have rows."""
    # The bound is loose on purpose, because a line need not be a row. The caller counts the rows exactly after parsing.
    if (lines := count_lines(body)) > 2 * interface.most_instances + MAX_NON_ROW_LINES:
        check_count(interface, lines, "lines")


def check_log_rows(rows: int) -> None:
    """Refuse a log with more rows than a request may have."""
    if rows > limits.PREDICTION_LOG_ROWS:
        raise _make_too_large_error(
            f"the body has {rows:,} rows: expected at most {limits.PREDICTION_LOG_ROWS:,}; "
            "send them in several requests"
        )


def count_lines(body: bytes) -> int:
    """Return the number of line ends in a text, whether it uses LF, CR or CR LF."""
    return max(body.count(b"\n"), body.count(b"\r"))


def check_instances(interface: ModelInterface, instances: Sequence[Any]) -> None:
    """Refuse parsed JSON with too many instances, or with a row that has too many columns."""
    # Usually each instance gets one answer. The exception is a model for logs, which reads tables but has no `columns`:
    # its instances are the rows of one recording, and have a separate limit. Instances that are lists are complete
    # examples, which every model except a detector takes.
    are_arrays = interface.kind != "detection" and instances and isinstance(instances[0], list)
    if are_arrays or interface.columns or not find_served_kind(interface).reads_tables:
        check_count(interface, len(instances), "arrays" if are_arrays else name_instances(interface))
    else:
        check_log_rows(len(instances))
    for row, instance in enumerate(instances):
        # A dict is a row, by column name. `TooWide` is created only for its message.
        if isinstance(instance, dict) and len(instance) > compute_max_columns(interface):
            raise _make_too_large_error(
                str(TooWide(f"instances, row {row}", len(instance), compute_max_columns(interface)))
            )


def check_array(interface: ModelInterface, body: bytes) -> None:
    """Refuse an `.npy` file whose header declares too large an array, and any other format, such as `.npz`."""
    try:
        header = read_npy_header(io.BytesIO(body))
    except ArrayInvalid as error:
        raise InputInvalid(
            f"the body cannot be read ({error}): expected an array of numbers that NumPy has saved as .npy"
        ) from error
    if header.size_bytes > limits.PREDICTION_BYTES:
        raise _make_too_large_error(
            f"the array has {header.size_bytes:,} bytes: expected at most {limits.PREDICTION_BYTES:,}"
        )
    # A task that was generated from arrays has columns called `x[0]`, `x[1]` and so on, and reads an array as a table.
    is_table = len(header.shape) in (1, 2) and are_positions(column.name for column in interface.columns)
    if is_table and header.shape[-1] > compute_max_columns(interface):
        raise _make_too_large_error(str(TooWide("the array", header.shape[-1], compute_max_columns(interface))))


def check_pixels(images: Sequence[Any]) -> None:
    """Refuse images whose headers declare too many pixels in total.

    The limit for a single image is left to the decoder.
    """
    if len(images) <= 1:
        return
    pixels = 0
    for row, body in enumerate(images):
        with as_input_invalid(name_unnamed_example(row)):
            # `essence` parses the file's structure, which includes its size, without decoding any pixels.
            header = essence(body)
        pixels += header.width * header.height
    if pixels > limits.PREDICTION_PIXELS:
        raise _make_too_large_error(
            f"the images have {pixels:,} pixels: expected at most {limits.PREDICTION_PIXELS:,} together; "
            "send them in several requests"
        )


def _make_too_large_error(message: str) -> InputInvalid:
    """Return the error with the code `input_too_large`, which distinguishes it from that of a malformed request."""
    return InputInvalid(message, code=TOO_LARGE)
