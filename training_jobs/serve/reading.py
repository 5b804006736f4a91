"""Parse a request into its body and options. Invalid requests are refused with a status and a message.

The options come in SageMaker's custom attributes, such as `task=objects;min_score=0.3`. This module parses only the
bodies of SageMaker's format for object detection; `edgetrain.models.inference.reading` parses all others.

This is part of the container that answers predictions on a SageMaker endpoint. `app.py` calls it for each
`POST /invocations`, and turns a `Refused` into the error response. The *custom attributes* are a header that SageMaker
passes on from the caller to the container.
"""

import base64
import binascii
import json
import re
from dataclasses import dataclass, field
from typing import Any, Final
from urllib.parse import unquote

from werkzeug.wrappers import Request

from edgetrain import limits
from edgetrain.common.reading_options import CHOICES, ReadingOptions
from edgetrain.common.text.option_groups import QUERY_READING
from edgetrain.ids import is_id
from edgetrain.inputs.refusals import LOG_OPTIONS
from edgetrain.inputs.tables.reading import Reading

#: The media types of a body that is a single image.
IMAGES: Final = frozenset({"image/jpeg", "image/png", "application/x-image"})
JSON: Final = "application/json"
ATTRIBUTES_HEADER: Final = "X-Amzn-SageMaker-Custom-Attributes"
#: Callers may repeat the attributes at the end of the content type, because AWS does not document that serverless
#: endpoints forward the header.
ATTRIBUTES_IN_CONTENT_TYPE: Final = re.compile(r'; *attributes="([^"]*)"$')
#: Attributes that take one of a few words. `QUERY_READING` names the options that say how a table is written.
ATTRIBUTE_CHOICES: Final = {
    "format": ["detections"],
    **{name: [*CHOICES[name]] for name in QUERY_READING},
    # A semicolon separates the attributes, so it has to be spelt out as a value.
    "separator": ["semicolon"],
    "count": ["no"],
}
ATTRIBUTE_NAMES: Final = ("task", "test", "min_score", "max_detections", *ATTRIBUTE_CHOICES, *LOG_OPTIONS)
#: The highest version that the attribute `test` may name.
MAX_VERSION: Final = 999_999
#: A plain decimal number. Unlike `float`, it accepts no sign, no exponent and no "nan".
NUMBER: Final = re.compile(r"\d+(?:\.\d+)?|\.\d+")


class Refused(Exception):
    """An invalid request; `status` is HTTP's, `code` is a word for programs."""

    def __init__(self, status: int, code: str, message: str) -> None:
        super().__init__(message)
        self.status = status
        self.code = code


@dataclass(frozen=True)
class RequestOptions:
    """The options in a request's custom attributes. `min_score` and `max_detections` override a detector's defaults."""

    min_score: float | None = None
    max_detections: int | None = None
    #: The task whose live version answers.
    task: str | None = None
    #: Whether to answer in SageMaker's format for object detection, instead of with predictions.
    as_detections: bool = False
    #: The version to load and test, which a promotion sends. Nothing is predicted then.
    test: int | None = None
    #: How the rows of a table are written.
    reading: Reading = field(default_factory=Reading)
    #: The separator of the file from which rows in JSON come: a semicolon, or None.
    separator: str | None = None
    # The options for a sensor log (`rate`, `time_column`). They have nothing to do with the container's log.
    for_logs: dict[str, str] = field(default_factory=dict)
    #: Whether the request is counted in the histograms of inputs and answers, by which a version is monitored.
    is_counted: bool = True


def read_images(request: Request) -> tuple[list[bytes], bool]:
    """Return the images of a request, and whether they came as a batch.

    Raises:
        Refused: 413 too large, 415 another media type, 400 anything else.
    """
    if request.mimetype in IMAGES:
        return [read_bytes(request, limits.IMAGE_BYTES)], False
    if request.mimetype == JSON:
        return _parse_image_batch(read_bytes(request, limits.SAGEMAKER_REALTIME_PAYLOAD_BYTES)), True
    mimetype = request.mimetype or "none"
    raise Refused(
        415,
        "unsupported_media_type",
        f"content type {mimetype}: expected one of {', '.join([*sorted(IMAGES), JSON])}",
    )


def read_bytes(request: Request, most: int, code: str = "too_large") -> bytes:
    """Return a request's body.

    Raise `Refused` with 413 and `code` if it has over `most` bytes, and with 400 if it is cut off.
    """
    length = request.content_length
    # A request need not declare its length. One byte more than the limit shows that such a body is too large.
    body = b"" if length is not None and length > most else request.stream.read(most + 1)
    if len(body) > most or (length or 0) > most:
        raise Refused(413, code, f"the body has more than {most} bytes")
    if length is not None and len(body) < length:
        raise Refused(400, "incomplete", f"the body has {len(body)} bytes: expected {length}")
    return body


def _parse_image_batch(body: bytes) -> list[bytes]:
    """Return the image files in a body `{"instances": [{"data": "<base64>"}]}`, or raise `Refused` with status 400."""
    try:
        document: Any = json.loads(body)
    except (ValueError, RecursionError) as error:
        raise Refused(400, "invalid_json", "the body is not JSON") from error
    if not isinstance(document, dict) or set(document) != {"instances"} or not isinstance(document["instances"], list):
        raise Refused(
            400, "invalid_batch", 'the body is another document: expected {"instances": [{"data": "<base64>"}]}'
        )
    instances = document["instances"]
    if not 1 <= len(instances) <= limits.MAX_INSTANCES:
        raise Refused(400, "invalid_batch", f"{len(instances)} instances: expected 1 to {limits.MAX_INSTANCES}")
    return [_decode_instance(instance, index) for index, instance in enumerate(instances)]


def _decode_instance(instance: Any, index: int) -> bytes:
    """Return the bytes in `{"data": "<base64>"}`, which may lack padding, or raise `Refused` with status 400."""
    if not isinstance(instance, dict) or set(instance) != {"data"} or not isinstance(instance["data"], str):
        raise Refused(400, "invalid_batch", f'instances[{index}]: expected {{"data": "<base64>"}}')
    text = instance["data"].rstrip("=")
    try:
        # Base64 comes in groups of four characters, so the padding is restored to a multiple of four.
        return base64.b64decode(text + "=" * (-len(text) % 4), validate=True)
    except (binascii.Error, ValueError) as error:
        raise Refused(400, "invalid_base64", f"instances[{index}].data is not base64") from error


def parse_options(attributes: str) -> RequestOptions:
    """Parse `X-Amzn-SageMaker-Custom-Attributes`: such as `task=objects;min_score=0.3`. All are optional.

    Raises:
        Refused: a name is unknown, or a value is invalid.
    """
    values: dict[str, str] = {}
    for part in filter(None, (attribute.strip() for attribute in attributes.split(";"))):
        name, _, value = part.partition("=")
        if name not in ATTRIBUTE_NAMES or name in values:
            raise Refused(
                400, "invalid_attribute", f"attribute {name!r}: expected {', '.join(ATTRIBUTE_NAMES)}, once each"
            )
        values[name] = value
    if "task" in values and not is_id(values["task"]):
        raise Refused(400, "invalid_attribute", "task is invalid: expected 1 to 64 letters, digits, - and _")
    for name, choices in ATTRIBUTE_CHOICES.items():
        # An absent attribute passes, because it is replaced by a valid choice for this check.
        if values.get(name, choices[0]) not in choices:
            raise Refused(400, "invalid_attribute", f"{name} is {values[name]!r}: expected {' or '.join(choices)}")
    for_tables: dict[str, Any] = {name: values.get(name) for name in QUERY_READING}
    return RequestOptions(
        min_score=_parse_score(values.get("min_score")),
        max_detections=_parse_count("max_detections", values.get("max_detections"), limits.MAX_DETECTIONS),
        task=values.get("task"),
        # `format`, `separator` and `count` each have one valid value, so their presence is enough.
        as_detections="format" in values,
        test=_parse_count("test", values.get("test"), MAX_VERSION),
        reading=Reading.from_options(ReadingOptions(**for_tables)),
        separator=";" if "separator" in values else None,
        for_logs={name: unquote(values[name]) for name in LOG_OPTIONS if name in values},
        is_counted="count" not in values,
    )


def _parse_score(text: str | None) -> float | None:
    """Return the attribute `min_score` as a number from 0 to 1, or None if it is absent.

    Raise `Refused` if it is invalid.
    """
    if text is None:
        return None
    if not NUMBER.fullmatch(text) or float(text) > 1:
        raise Refused(400, "invalid_attribute", f"min_score is {text!r}: expected a number from 0 to 1")
    return float(text)


def _parse_count(name: str, text: str | None, most: int) -> int | None:
    """Return the attribute `name` as a whole number from 1 to `most`, or None if it is absent.

    Raise `Refused` if it is invalid.
    """
    if text is None:
        return None
    if not re.fullmatch(r"\d{1,6}", text) or not 1 <= int(text) <= most:
        raise Refused(400, "invalid_attribute", f"{name} is {text!r}: expected a whole number from 1 to {most}")
    return int(text)
