"""`InputEncoder`, which turns what a caller gives a predictor into the model's examples, and the types that it uses.

That takes two steps. A file, a request's body or JSON is first read into one of the forms of `Inputs`, such as a table
or a list of images. `encode` then converts it exactly as training did, and yields `EncodedInputs`. The base class takes
arrays, and a subclass adds its own kind of input. All methods raise `InputInvalid` for bad input.

The subclasses are in `images/encode.py`, `tables/encode.py` and, for logs and sound, `models/inference/recordings.py`.
`open_encoder` chooses one for a model. `models/inference/reading.py` and `predicting/inputs.py` read arrays and JSON
themselves, and call the encoder's methods for everything else. An argument whose name begins with `_` is used only by
subclasses.

A *predictor* runs a published model. A *recording* is a log or a sound, which is cut into *windows*, each of which is
one example. An *instance* is one element of the list in a request's JSON. An `origin` has an input's name for messages,
and the caller's options for reading it.
"""

import base64
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, Protocol

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.option_words import Words
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.errors import InputInvalid
from edgetrain.inputs.arrays.examples import checked_inputs
from edgetrain.inputs.declarations import (
    find_served_kind,
)
from edgetrain.inputs.examples import InputOrigin, Span, describe_start
from edgetrain.inputs.images.examples import ImageLike, TrustedImage
from edgetrain.inputs.refusals import (
    UNNAMED_INPUT,
    as_input_invalid,
    describe_expected_instance,
    make_wrong_input_error,
    name_unnamed_example,
)
from edgetrain.inputs.tables.endings import JSON_ENDINGS
from edgetrain.inputs.tables.examples import Form
from edgetrain.inputs.tables.table import Table
from edgetrain.notes import describe_fault

CSV: Final = "text/csv"
ARRAY_ENDINGS: Final = (".npy", ".npz")


class LazyExamples(Protocol):
    """Examples that are decoded when they are asked for."""

    def __len__(self) -> int: ...

    def __getitem__(self, row: int, /) -> Array: ...


@dataclass(frozen=True)
class EncodedInputs:
    """A batch of the model's examples, with what is needed to name each one in an answer or a message.

    Attributes:
        x: The examples.
        notes: What the caller should know about the input.
        table: The table that they came from, if any.
        spans: For windows: where each starts and ends in its recording.
        instances: For windows of several recordings: the position of each one's recording in the input.
        files: One name if all examples come from the same file, or else one for each example. It may be empty.
    """

    x: Array | LazyExamples
    notes: tuple[str, ...] = ()
    table: Table | None = None
    spans: tuple[Span, ...] = ()
    instances: tuple[int, ...] = ()
    files: tuple[str, ...] = ()

    def __len__(self) -> int:
        return len(self.x)

    @property
    def lines(self) -> tuple[int, ...] | None:
        """Return the rows' numbers in their file, if they came from one."""
        return tuple(self.table.lines.tolist()) if self.table is not None and self.table.unit == "line" else None

    def name_row(self, at: int) -> str:
        """Return how a message refers to the example at an index.

        A window is named by its start, a table's row by its number, and any other example by its file or its index.
        """
        # With one file for all examples, the remainder is always 0.
        file = self.files[at % len(self.files)] if self.files else None
        if self.instances and file is None:
            file = f"instance {self.instances[at]}"
        if self.spans:
            return f"the window from {describe_start(self.spans[at])}" + (f" of {file}" if file else "")
        if (table := self.table) is not None:
            return f"{table.where}, {table.unit} {table.lines[at]}"
        if not file:
            return name_unnamed_example(at)
        return file if len(self.files) == len(self) else f"{file}, row {at}"


@dataclass(frozen=True)
class Recording:
    """One log or sound, which gives any number of windows.

    Its `content` is a file, the bytes of one, a log's rows, or a file for each sensor by the sensor's name.
    """

    content: Path | bytes | Table | Mapping[str, Path]
    origin: InputOrigin


@dataclass(frozen=True)
class Recordings:
    """Recordings that have not been read yet."""

    items: Sequence[Recording]

    def __len__(self) -> int:
        return len(self.items)


@dataclass(frozen=True)
class TableFile:
    """A table that has not been read yet, and may be of any length."""

    path: Path
    origin: InputOrigin

    def __len__(self) -> int:
        # The number of rows is not known yet. With 0, `encode` would refuse the table as empty.
        return 1


#: The forms that an input can have between reading and `encode`. An `ImageLike` is a file, its bytes, or pixels.
Inputs = Table | TableFile | Array | Sequence[ImageLike] | Recordings | EncodedInputs
#: The name of a file, and the input that was read from it.
NamedInputs = tuple[str, Inputs]


class InputEncoder:
    """Reads and encodes a model's input. This class takes only arrays, as every model does.

    Args:
        interface: What the published model takes and returns.
        form: Describes the task's columns, if it has any.
    """

    def __init__(self, interface: ModelInterface, form: Form | None) -> None:
        self.interface = interface
        self.form = form
        self.kind = find_served_kind(interface)

    def group_files(self, files: Sequence[Path]) -> list[list[Path]]:
        """Return those of a folder's files that the model takes, in one list for each format.

        The caller uses the first list that is not empty.
        """
        return [select_endings(files, *ARRAY_ENDINGS), select_endings(files, *JSON_ENDINGS)]

    def read_file(self, path: Path, _origin: InputOrigin, /) -> Inputs:
        """Return the input in a file that is not an array, JSON or an image."""
        raise make_wrong_input_error(self.interface, f"{path.name}, which is neither an array nor an image")

    def open_file(self, path: Path, origin: InputOrigin, /) -> Inputs:
        """Do the same as `read_file`, but leave as much as possible to `encode`, which then needs bounded memory."""
        return self.read_file(path, origin)

    def join_files(self, read: Sequence[NamedInputs], _remarks: Remarks, /) -> Sequence[NamedInputs]:
        """Return the inputs of several files, after joining those that belong together, such as the sensors of one log.

        A subclass lists in the remarks the files that it leaves out. This class changes nothing.
        """
        return read

    def read_body(self, _body: bytes, media_type: str, _origin: InputOrigin, /) -> Inputs:
        """Return the input in a request's body that is not an array, JSON or an image."""
        raise make_wrong_input_error(self.interface, "a table" if media_type == CSV else media_type)

    def read_bytes(self, bodies: Sequence[bytes], /) -> Inputs:
        """Return the input in the bytes of files that the caller trusts. This class takes them for images."""
        return [*map(TrustedImage, bodies)]

    def parse_objects(self, _instances: Sequence[Any], where: str, first: int, unit: str, /) -> Inputs:
        """Return the input in a JSON list whose instances are objects, such as rows or encoded images.

        Messages name an instance as `{where}, {unit} {number}`, and the numbers begin with `first`.
        """
        raise InputInvalid(
            f"{where}, {unit} {first} has something that is not a number: "
            f"expected {describe_expected_instance(self.interface)}"
        )

    def apply_options(self, inputs: Inputs, origin: InputOrigin, /) -> Inputs:
        """Apply the caller's options for reading a table to an input that came from JSON or from memory."""
        if origin.reading is None or not isinstance(inputs, Table):
            return inputs
        return origin.reading.apply_to_typed_rows(inputs)

    def limit_request(self, inputs: Inputs, /) -> Inputs:
        """Return a request's input, or refuse it if it would cause more work than its size shows.

        For example, a small compressed image may have very many pixels. Arrays need no such check.
        """
        return inputs

    def encode(self, inputs: Inputs, words: Words) -> Iterator[EncodedInputs]:
        """Check an input, and yield it as training encoded it, in batches that are not empty.

        `words` spells an option's name as this caller would type it, for messages.
        """
        if not len(inputs):
            where = inputs.where if isinstance(inputs, Table) else UNNAMED_INPUT
            raise InputInvalid(describe_fault(where, " has no rows: expected at least one"))
        if isinstance(inputs, EncodedInputs):
            return iter([inputs])
        if not isinstance(inputs, np.ndarray):
            return self.encode_raw(inputs, words)
        # Floats, signed and unsigned integers, and booleans.
        if inputs.dtype.kind not in "fiub":
            raise InputInvalid(f"the array has the type {inputs.dtype}: expected numbers")
        with as_input_invalid():
            x = checked_inputs(UNNAMED_INPUT, inputs, self.interface.shape, self.interface.x_range)
        # A detector takes its pixels as bytes, and any other model takes floats.
        return iter([EncodedInputs(x.round().astype(np.uint8) if self.interface.kind == "detection" else x)])

    def encode_raw(self, inputs: Inputs, _words: Words, /) -> Iterator[EncodedInputs]:
        """Encode an input that is not an array. Subclasses do so for their own kind; this class refuses it."""
        nouns: dict[type, str] = {Table: "a table", Recordings: "recordings"}
        raise make_wrong_input_error(self.interface, nouns.get(type(inputs), "images"))


def select_endings(files: Sequence[Path], *endings: str) -> list[Path]:
    """Return the files that have one of these endings, in any case."""
    return [file for file in files if file.suffix.lower() in endings]


def decode_base64_file(interface: ModelInterface, instance: Any, row: str) -> bytes:
    """Return the bytes of an instance `{"data": "<base64>"}`, or raise `InputInvalid`.

    The text may be a data URL, or lack its padding. `row` names the instance in messages.
    """
    if not isinstance(instance, Mapping) or set(instance) != {"data"} or not isinstance(instance["data"], str):
        raise InputInvalid(f"{row} is something else: expected {describe_expected_instance(interface)}")
    # Drop the prefix of a data URL, all white space and any padding. The padding is then restored to a multiple of
    # four.
    text = "".join(instance["data"].rpartition(";base64,")[2].split()).rstrip("=")
    try:
        return base64.b64decode(text + "=" * (-len(text) % 4), validate=True)
    except ValueError as error:
        raise InputInvalid(f"{row}: data is not base64") from error
