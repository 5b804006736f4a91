"""Read a predictor's input from a request, from parsed JSON, and from files. All functions raise `InputInvalid`.

These functions only parse: the result is a table, an array, image files or recordings, which `Predictor.predict` then
encodes. Only `read_body` enforces the limits on a request's size.

A `Predictor` is a loaded model. Its `interface` describes its input and output, and its `form` the task's columns, if
it takes rows. The *encoder* has the readers for the model's kind of input, such as tables, logs or sound. An *instance*
is one input in JSON. `InputOrigin` carries an input's name for messages, and the caller's options. `as_input_invalid`
converts the errors of the readers, which imports use too, into `InputInvalid`.
"""

import io
from collections.abc import Mapping, Sequence
from dataclasses import replace
from email.message import Message
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain import limits
from edgetrain.common.bounded_reads import read_file_or_pipe
from edgetrain.common.text.content_types import find_charset
from edgetrain.common.text.decoding import decode_unicode
from edgetrain.common.text.json_reading import MAX_NESTING, JsonInvalid, NestedTooDeeply, parse_json
from edgetrain.common.text.option_groups import QUERY_READING
from edgetrain.common.text.printable import shortened
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.errors import InputInvalid
from edgetrain.inputs import bounds
from edgetrain.inputs.arrays.encode import ensure_batch_axis, load_array, parse_numbers
from edgetrain.inputs.encoders import ARRAY_ENDINGS, CSV, EncodedInputs, InputEncoder, Inputs, Recordings, TableFile
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.images.examples import is_image_file
from edgetrain.inputs.images.spec import IMAGES
from edgetrain.inputs.refusals import (
    TOO_LARGE,
    WRONG_INPUT_TYPE,
    as_input_invalid,
    describe_expected_instance,
    name_request_option,
)
from edgetrain.inputs.registry import describe_media_types, list_media_types
from edgetrain.inputs.tables.endings import JSON_ENDINGS, find_table_ending
from edgetrain.inputs.tables.examples import Form
from edgetrain.inputs.tables.file_bytes import open_bytes
from edgetrain.inputs.tables.line_limits import JSON_LINES
from edgetrain.inputs.tables.positions import are_positions, name_by_position
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.table_files import has_json_rows
from edgetrain.models.inference.predictor import Predictor, open_encoder
from edgetrain.models.runtime.padding import count_tokens

JSON: Final = "application/json"
#: NumPy's `.npy` format, in which the Python API sends examples that are already encoded to an endpoint.
NPY: Final = "application/x-npy"
INSTANCES: Final = "instances"
#: Files up to this size together are checked before the first answer. Longer ones are streamed.
MAX_WHOLE_BYTES: Final = 2**20


def read_body(
    predictor: Predictor,
    body: bytes,
    media_type: str,
    reading: Reading | None = None,
    separator: str | None = None,
    options: Mapping[str, str] | None = None,
) -> Inputs:
    """Parse a request's body into the predictor's input, and enforce the limits on a request's size.

    Args:
        predictor: the model that the input is for.
        body: JSON, CSV, an `.npy` file, or a file of the model's kind.
        media_type: the request's content type, which may have a `charset`.
        reading: the caller's options for a table's numbers and dates.
        separator: if rows in JSON were copied from a CSV file, that file's separator.
        options: the caller's options for a log.
    """
    # The standard library's parser for mail headers gives the type in lower case, without its parameters.
    header = Message()
    interface = predictor.interface
    # Without a value, the parser would assume `text/plain`. The made-up type is refused below.
    header["Content-Type"] = media_type or "none/none"
    content_type = header.get_content_type()
    charset = find_charset(media_type)
    bounds.check_bytes(body)
    encoder = open_encoder(interface, predictor.form)
    origin = InputOrigin("the body", reading or Reading(), options or {})
    inputs: Inputs
    if content_type in IMAGES.media_types:
        inputs = [body]
    elif content_type == NPY:
        bounds.check_array(interface, body)
        inputs = ensure_batch_axis(interface, load_array(io.BytesIO(body), "the body"))
        bounds.check_count(interface, len(inputs), "arrays")
    elif content_type == JSON:
        with as_input_invalid():
            text = decode_unicode(body, "the body", charset)
        instances = _extract_instances(_parse_json_text(text, "the body", limits.PREDICTION_NESTING), "the body")
        bounds.check_instances(interface, instances)
        inputs = read_instances(predictor, instances)
        if isinstance(inputs, Table):
            # The separator helps to decide whether a cell such as `1,250` has a decimal comma.
            inputs = replace(inputs, separator=separator or ",")
    elif content_type in (CSV, *list_media_types()):
        inputs = encoder.read_body(
            body, content_type, replace(origin, reading=replace(reading or Reading(), encoding=charset))
        )
    else:
        raise InputInvalid(
            f"the content type is {shortened(media_type) or 'missing'}: expected {describe_media_types()}",
            code=WRONG_INPUT_TYPE,
        )
    # Options that would have no effect on this input are refused. `QUERY_READING` names those for tables.
    if unused := [name for name in origin.options if not takes_option(encoder, inputs, name)]:
        raise InputInvalid(f"{unused[0]} is for the rows of a log: leave it out")
    has_reading = origin.reading != Reading() or separator is not None
    if has_reading and not all(takes_option(encoder, inputs, name) for name in QUERY_READING):
        raise InputInvalid(f"{', '.join(QUERY_READING)} and separator are for the rows of a table: leave them out")
    # A file's reader has already used the options. Parsed JSON and arrays get them only now. `limit_request` refuses an
    # input that would cause more work than its size shows.
    inputs = encoder.limit_request(encoder.apply_options(inputs, origin) if content_type in (JSON, NPY) else inputs)
    token_inputs = 0 if predictor.form is None else predictor.form.token_inputs
    return _limit_tokens(encoder, inputs, token_inputs) if token_inputs else inputs


def _limit_tokens(encoder: InputEncoder, inputs: Inputs, token_inputs: int) -> EncodedInputs:
    """Encode a request's rows, and refuse them if their texts would take the model too long. One row always passes."""
    (examples,) = encoder.encode(inputs, name_request_option)
    tokens = int(count_tokens(np.asarray(examples.x), token_inputs).sum())
    if tokens > limits.PREDICTION_TOKENS and len(examples) > 1:
        raise InputInvalid(
            f"the body has {len(examples):,} rows with {tokens:,} tokens: expected at most "
            f"{limits.PREDICTION_TOKENS:,} tokens; send them in several requests",
            code=TOO_LARGE,
        )
    return examples


def takes_option(encoder: InputEncoder, inputs: Inputs, name: str) -> bool:
    """Return whether a data option has an effect on how this input is read.

    Only tables and recordings are read with options, and each kind of input lists the ones that it takes.
    """
    return isinstance(inputs, Table | TableFile | Recordings) and name in encoder.kind.reading_options


def read_instances(
    predictor: Predictor, instances: Sequence[Any], *, where: str = INSTANCES, first: int = 0, unit: str = "row"
) -> Inputs:
    """Convert parsed JSON into the predictor's input: objects by column name, lists of numbers, or files in base64.

    Error messages call the list `where`, and each instance a `unit`, which they count from `first`.
    """
    return parse_instances(predictor.interface, instances, where=where, first=first, unit=unit)


def parse_instances(
    interface: ModelInterface, instances: Sequence[Any], *, where: str = INSTANCES, first: int = 0, unit: str = "row"
) -> Inputs:
    """Convert parsed JSON into a model's input. Unlike `read_instances`, it needs only the model's interface.

    Error messages call the list `where`, and each instance a `unit`, which they count from `first`.
    """
    if not instances:
        raise InputInvalid(f"{where} is empty: expected at least {describe_expected_instance(interface)}")
    # What error messages call each instance.
    rows = [f"{where}, {unit} {first + at}" for at in range(len(instances))]
    # A task that was generated from arrays has columns called `x[0]`, `x[1]` and so on, and reads a list as such a row.
    if are_positions(column.name for column in interface.columns):
        instances = [name_by_position(one) if isinstance(one, list) else one for one in instances]
    if (column := find_only_text(interface)) is not None:
        instances = [{column: one} if isinstance(one, str | None) else one for one in instances]
    if isinstance(instances[0], Mapping):
        return open_encoder(interface).parse_objects(instances, where, first, unit)
    # What remains are lists of numbers, which cannot hold categories, dates or text.
    if any(column.kind != "number" for column in interface.columns):
        raise InputInvalid(f"{rows[0]} is not an object: expected {describe_expected_instance(interface)}")
    return np.stack([parse_numbers(interface, instance, row) for instance, row in zip(instances, rows, strict=True)])


def find_only_text(interface: ModelInterface) -> str | None:
    """Return the name of a model's column of free text, if it has no other column."""
    return interface.columns[0].name if [column.kind for column in interface.columns] == ["text"] else None


def read_file(
    predictor: Predictor, path: Path, reading: Reading | None = None, options: Mapping[str, str] | None = None
) -> Inputs:
    """Return the input in a file: one of the model's kind, `.npy` or `.npz`, `.json` or `.jsonl`."""
    return read_input_file(predictor.interface, predictor.form, path, reading, options)


def read_input_file(
    interface: ModelInterface,
    form: Form | None,
    path: Path,
    reading: Reading | None = None,
    options: Mapping[str, str] | None = None,
    *,
    is_streamed: bool = False,
) -> Inputs:
    """Read a file as a model's input. Unlike `read_file`, it needs no loaded model.

    Args:
        interface: describes the model's input.
        form: describes the task's columns, if it takes rows.
        path: a file of the model's kind of input, an array file, or JSON.
        reading: the caller's options for a table's numbers and dates.
        options: the caller's options for a log.
        is_streamed: whether a table is read only while it is encoded, and not at once.
    """
    ending = path.suffix.lower()
    encoder = open_encoder(interface, form)
    origin = InputOrigin(str(path), reading, options or {})
    try:
        if ending in ARRAY_ENDINGS:
            with path.open("rb") as file:
                return ensure_batch_axis(interface, load_array(file, str(path)))
        with as_input_invalid():
            is_json = find_table_ending(path) in JSON_ENDINGS
            is_table = is_json and encoder.kind.reads_tables and path.is_file() and has_json_rows(path)
        if is_json and not is_table:
            inputs = parse_instances(interface, read_json_instances(path), where=str(path))
            return encoder.apply_options(inputs, origin)
        if is_image_file(path):
            return [path]
        return encoder.open_file(path, origin) if is_streamed else encoder.read_file(path, origin)
    except OSError as error:
        raise InputInvalid(f"{path} cannot be read: {error.strerror or error}") from error


def _parse_json_text(text: str, where: str, max_nesting: int = MAX_NESTING) -> Any:
    """Parse JSON, or raise `InputInvalid` with a message that calls the text `where`."""
    try:
        return parse_json(text, max_nesting)
    except NestedTooDeeply as error:
        raise InputInvalid(f"{where}: {error}", code=TOO_LARGE) from error
    except JsonInvalid as error:
        raise InputInvalid(f"{where} is not JSON: {error}") from error


def _extract_instances(document: Any, where: str) -> list[Any]:
    """Return the list in `{"instances": [...]}`, or raise `InputInvalid` for any other document."""
    if not isinstance(document, dict) or set(document) != {INSTANCES} or not isinstance(document[INSTANCES], list):
        raise InputInvalid(f'{where} is another document: expected {{"{INSTANCES}": [...]}} and no other field')
    return [*document[INSTANCES]]


def read_json_instances(path: Path) -> list[Any]:
    """Return the instances in a file that has `{"instances": [...]}`, a JSON list, a single instance, or JSON Lines."""
    with as_input_invalid(), open_bytes(path) if path.is_file() else io.BytesIO(read_file_or_pipe(path)) as file:
        text = decode_unicode(file.read(), str(path))
    if find_table_ending(path) != ".json" or JSON_LINES.match(text):
        lines = enumerate(text.split("\n"), 1)
        return [_parse_json_text(line, f"{path}, line {number}") for number, line in lines if line.strip()]
    document = _parse_json_text(text, str(path))
    if isinstance(document, dict) and INSTANCES in document:
        return _extract_instances(document, str(path))
    return document if isinstance(document, list) else [document]
