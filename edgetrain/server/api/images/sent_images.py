"""Read the image of a request: base64 in a JSON body, or the body itself. This module decodes no pixels.

Routes without images also use `json_object` and `body_invalid`, with their own `expected` text.
"""

import binascii
import re
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import quote

from edgetrain import limits
from edgetrain.common.text.json_reading import JsonInvalid, parse_json
from edgetrain.errors import RequestRefused
from edgetrain.server.api.http import Request, charset_of, shown

JSON: Final = "application/json"
IMAGES: Final = ("image/jpeg", "image/png")
#: Wrong media types that programs use for JPEG.
OTHER_NAMES: Final = ("image/jpg", "image/pjpeg")
#: The fields that a JSON body may have.
FIELDS: Final = ("name", "file")
#: The expected body, as error messages quote it.
EXPECTED: Final = '{"name": "x.jpg", "file": "<data URL or base64>"}'
#: Base64's digits; `-` and `_` of the URL-safe alphabet have been replaced by `+` and `/`.
DIGITS: Final = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
URL_SAFE: Final = bytes.maketrans(b"-_", b"+/")
#: Long base64 has line breaks.
SPACES: Final = b" \t\r\n"
#: The part of a data URL before its comma.
DATA_URL: Final = re.compile(r"data:[^,]{0,1000};base64", re.IGNORECASE | re.ASCII)
#: A file name may use half of the 2 kB that S3 allows for all metadata of an object.
NAME_BYTES: Final = limits.S3_METADATA_BYTES // 2


@dataclass(frozen=True)
class SentImage:
    """A file as it was sent, and the name that its sender gave it (may be empty). The content is not checked."""

    body: bytes
    name: str = ""


def sent_image(request: Request) -> SentImage:
    """Return the image of a request.

    Raises:
        RequestRefused: the content type is not supported, the JSON is invalid, or `file` is not base64.
    """
    if request.headers.get("content-encoding", "identity").strip().lower() != "identity":
        raise _unsupported("the body is compressed: expected an uncompressed body without Content-Encoding")
    content_type = request.headers.get("content-type", "")
    kind = content_type.partition(";")[0].strip().lower()
    if kind in (*IMAGES, *OTHER_NAMES):
        return SentImage(request.body)
    if kind != JSON:
        raise _unsupported(f"the content type is {shown(content_type)}: expected {JSON}, {' or '.join(IMAGES)}")
    if (charset := charset_of(request)) and charset not in {"utf-8", "utf8"}:
        raise _unsupported(f"the charset is {shown(charset)}: expected utf-8")
    return _from_object(json_object(request.body))


def json_object(body: bytes, expected: str = EXPECTED) -> dict[str, Any]:
    """Parse a JSON object strictly: no duplicate fields, no NaN, limited nesting. Errors quote `expected`.

    Raises:
        RequestRefused: it is not one.
    """
    try:
        # `utf-8-sig` also accepts a leading byte order mark.
        value = parse_json(body.decode("utf-8-sig"))
    except UnicodeDecodeError as error:
        raise body_invalid("the body is not UTF-8", expected) from error
    except JsonInvalid as error:
        raise body_invalid(f"the body is not JSON ({error})", expected) from error
    if not isinstance(value, dict):
        raise body_invalid("the body is not a JSON object", expected)
    return value


def body_invalid(what: str, expected: str = EXPECTED) -> RequestRefused:
    """Return the error for an invalid JSON body."""
    return RequestRefused(f"{what}: expected {expected}", code="body_invalid")


def metadata_name(name: str) -> str:
    """Encode a sender's file name for S3 metadata, which has to be ASCII.

    The name is percent-encoded, and cut between characters to at most `NAME_BYTES`.
    """
    encoded: list[str] = []
    room = NAME_BYTES
    for character in name:
        piece = quote(character, safe=" ")
        if len(piece) > room:
            break
        encoded.append(piece)
        room -= len(piece)
    # Metadata travel in HTTP headers, which do not keep spaces at their ends.
    return "".join(encoded).strip()


def decode_file(file: Any) -> bytes:
    """Decode the field `file` of a JSON body: a data URL, or base64.

    Raises:
        RequestRefused: it is neither, or larger than an image may be.
    """
    if not isinstance(file, str):
        raise _no_base64("is not text")
    if file[:5].lower() == "data:":
        head, comma, file = file.partition(",")
        if not comma or not DATA_URL.fullmatch(head):
            raise _no_base64("is a data URL without ;base64")
    return decode_base64(file)


def decode_base64(text: str) -> bytes:
    """Decode base64: plain or URL-safe, padded or not, with or without line breaks.

    Raises:
        RequestRefused: it is not base64, or larger than an image may be.
    """
    if not text.isascii():
        raise _no_base64("has invalid characters")
    # The second argument of `translate` has the bytes to delete. Below, anything that remains after deleting all digits
    # is invalid.
    digits = text.encode("ascii").translate(URL_SAFE, SPACES)
    plain = digits.rstrip(b"=")
    padding = len(digits) - len(plain)
    if plain.translate(None, DIGITS):
        raise _no_base64("has invalid characters")
    # Four digits are three bytes, so a single digit at the end is no byte. Padding, if any, must complete the last
    # four.
    if len(plain) % 4 == 1 or (padding and (padding > 2 or len(digits) % 4)):
        raise _no_base64("has an invalid length")
    size = len(plain) * 3 // 4
    if size > limits.IMAGE_BYTES:
        raise RequestRefused(
            f"the image has {size} bytes: expected at most {limits.IMAGE_BYTES}", code="picture_too_large"
        )
    return binascii.a2b_base64(plain + b"=" * (-len(plain) % 4))


def _from_object(document: dict[str, Any]) -> SentImage:
    """Return the image in a parsed JSON body, after checking its fields."""
    unknown = [field for field in document if field not in FIELDS]
    if unknown:
        raise body_invalid(f"the body has the unknown field {shown(unknown[0])}")
    name = document.get("name", "")
    if not isinstance(name, str) or len(name) > limits.IMAGE_NAME_CHARACTERS or not _is_text(name):
        raise RequestRefused(
            f"name is invalid: expected text of at most {limits.IMAGE_NAME_CHARACTERS} characters",
            code="name_invalid",
        )
    if "file" not in document:
        raise RequestRefused('the body has no "file": expected the image as a data URL or base64', code="file_missing")
    return SentImage(decode_file(document["file"]), name)


def _is_text(name: str) -> bool:
    """Return whether UTF-8 can encode it: JSON can contain single surrogates."""
    try:
        name.encode("utf-8")
    except UnicodeEncodeError:
        return False
    return True


def _no_base64(what: str) -> RequestRefused:
    return RequestRefused(f"file {what}: expected a data URL or base64, padded or not", code="file_invalid")


def _unsupported(message: str) -> RequestRefused:
    return RequestRefused(message, code="unsupported_media_type")
