"""Requests and responses as plain values, and the checks that all routes share.

A route is a function from a `Request` to a `Response`, and knows nothing of Lambda or API Gateway. It refuses a request
by raising `RequestRefused` with a code, whose HTTP status is in `refusals.py`. Input is read strictly: an unknown
parameter or field is refused, so that a typo cannot go unnoticed.

`deployment/handlers/route_entry.py` converts API Gateway's event into a `Request`, and the `Response` back. A
*contract* is a pydantic model of a message. A route that returns a long list divides it into *pages*: each has a value
`next`, which the caller sends back as a query parameter to get the following page.
"""

import math
import re
from codecs import BOM_UTF8
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import cache
from typing import Any, Final, get_args
from urllib.parse import parse_qsl

from pydantic import ValidationError

from edgetrain import limits
from edgetrain.common.text.content_types import find_charset
from edgetrain.contracts import Contract
from edgetrain.errors import RequestRefused

#: More parameters than any route has; the parser counts them before it splits the query.
MAX_PARAMETERS: Final = 20
#: A whole number in a request: up to nine digits, without a sign.
WHOLE: Final = re.compile(r"[0-9]{1,9}", re.ASCII)
#: A number in JSON's notation.
NUMBER: Final = re.compile(r"-?[0-9]{1,20}(?:\.[0-9]{1,400})?(?:[eE][+-]?[0-9]{1,4})?", re.ASCII)
#: Keys of a JSON schema that `properties_of` drops.
NOT_OF_VALUES: Final = frozenset({"anyOf", "title", "description", "examples"})
#: How much of an invalid value an error message shows.
SHOWN_CHARACTERS: Final = 60

#: The response header that names the version which has answered.
MODEL_VERSION: Final = "X-Model-Version"
#: The value of Cache-Control that forbids keeping a response.
NO_STORE: Final = "no-store"
#: The paths that a site may call. All others below `/device` are for devices.
OF_SITES: Final = "/device/site/"
#: The value of Cache-Control that lets a client keep a response, but makes it ask again before each use.
REVALIDATE: Final = "no-cache"
#: The environment variable with the state table's name. A function that has it records there the calls that change
#: something.
CHANGES_TABLE: Final = "CHANGES_TABLE"
#: The request header with the id of a change, with which the request can be repeated (`idempotency.py`).
IDEMPOTENCY_KEY: Final = "Idempotency-Key"


@dataclass(frozen=True, kw_only=True)
class Action:
    """A change that was requested with an `IDEMPOTENCY_KEY`. Routes use it through `actions.py`."""

    #: A digest of the caller and the key, and the time of the first request with them, in seconds since 1970.
    id: str
    first_at: float
    #: Stores that the route is about to write.
    begin: Callable[[], None]


@dataclass(frozen=True)
class Request:
    """A request.

    Header names are lower-case; `query` is percent-encoded, as sent.
    `claims` come from the verified token of a person or a machine user. `caller` comes from the authoriser of devices
    and sites, and is empty for all others (`devices/authorise_device.py`). `path` has the path parameters by name.
    """

    headers: Mapping[str, str] = field(default_factory=dict)
    query: str = ""
    path: Mapping[str, str] = field(default_factory=dict)
    body: bytes = b""
    caller: Mapping[str, str] = field(default_factory=dict)
    claims: Mapping[str, str] = field(default_factory=dict)
    #: The route as API Gateway writes it: `GET /labels/{task}`.
    route: str = ""
    action: Action | None = None


@dataclass(frozen=True)
class Response:
    """A response: `body` is a value to be encoded as JSON, JSON as bytes, or None for an empty body."""

    status: int
    body: Any = None
    headers: Mapping[str, str] = field(default_factory=dict)


def fresh(body: Any) -> Response:
    """Return a successful response that must not be cached."""
    return Response(200, body, {"Cache-Control": NO_STORE})


def utc(seconds: float, timespec: str = "milliseconds") -> str:
    """Format seconds since 1970 as in responses: UTC, ISO 8601."""
    return datetime.fromtimestamp(seconds, UTC).isoformat(timespec=timespec)


def shown(value: str) -> str:
    """Format a caller's value for an error message: quoted, in ASCII, shortened."""
    return ascii(value if len(value) <= SHOWN_CHARACTERS else value[:SHOWN_CHARACTERS] + "...")


def charset_of(request: Request) -> str | None:
    """Return the charset that the request's content type names, in lower case."""
    return find_charset(request.headers.get("content-type", ""))


def parameters(request: Request, *known: str) -> dict[str, str]:
    """Parse the query's parameters, which must be among the `known` ones.

    A route without parameters calls `parameters(request)` only to refuse any that were sent.

    Raises:
        RequestRefused: a parameter is unknown or occurs twice, or the query is not UTF-8.
    """
    try:
        pairs = parse_qsl(request.query, keep_blank_values=True, errors="strict", max_num_fields=MAX_PARAMETERS)
    except ValueError as error:
        raise _wrong(f"the query cannot be read: expected {_expected(known)}, percent-encoded UTF-8") from error
    values: dict[str, str] = {}
    for name, value in pairs:
        if name not in known:
            raise _wrong(f"the query parameter {shown(name)} is unknown: expected {_expected(known)}")
        if name in values:
            raise _wrong(f"the query parameter {name} is given twice: expected it only once")
        values[name] = value
    return values


def read_query[Message: Contract](request: Request, kind: type[Message]) -> Message:
    """Parse the query's parameters as a contract (`edgetrain.server.api.queries`).

    Raises:
        RequestRefused: a parameter is unknown, missing, invalid, or occurs twice; the message says what is expected.
    """
    query = parameters(request, *kind.model_fields)
    try:
        # A query has only texts, and strict validation converts none, so `_typed` converts the numbers first.
        return kind.model_validate({name: _typed(name, text, kind) for name, text in query.items()}, strict=True)
    except ValidationError as error:
        name = str(error.errors()[0]["loc"][0])
        found = shown(query[name]) if name in query else "missing"
        raise _wrong(f"{name} is {found}: expected {_described(name, properties_of(kind)[name])}") from error


def refuse_next(last: str) -> RequestRefused:
    """Return the error for the value `last` of the parameter `next`, if no page has given that value."""
    return _wrong(f"next is {shown(last)}: expected the value of next from a previous page")


def page_after[Item](items: Mapping[str, Item], last: str | None, size: int) -> tuple[list[Item], str | None]:
    """Return the page of items that follows the id `last`, and the value of `next` for the page after it.

    `items` has all items by id, in the list's order, and a page has at most `size` of them. `last` is None for the
    first page, and the returned `next` is None for the last one.

    Raises:
        RequestRefused: no item has this id.
    """
    ids = list(items)
    if last is not None:
        if last not in items:
            raise refuse_next(last)
        ids = ids[ids.index(last) + 1 :]
    following = ids[size - 1] if len(ids) > size else None
    return [items[item_id] for item_id in ids[:size]], following


@cache
def properties_of(kind: type[Contract]) -> dict[str, dict[str, Any]]:
    """Return the schema of each field of a query, without null, which a query cannot express.

    The API's OpenAPI description and the messages of `read_query` both use the result.
    """
    properties = {}
    for name, schema in kind.model_json_schema()["properties"].items():
        # Pydantic writes `X | None` as `anyOf: [X, null]`.
        merged = schema | schema.get("anyOf", [{}])[0]
        properties[name] = {
            key: value for key, value in merged.items() if key not in NOT_OF_VALUES and value is not None
        }
    return properties


def _typed(name: str, text: str, kind: type[Contract]) -> str | float:
    """Return a number if the field is one and the text has JSON's notation, and otherwise the text."""
    annotation = kind.model_fields[name].annotation
    types = (annotation, *get_args(annotation))
    if int in types and WHOLE.fullmatch(text):
        return int(text)
    return float(text) if float in types and NUMBER.fullmatch(text) else text


def _described(name: str, schema: Mapping[str, Any]) -> str:
    """Say in words which values a parameter may have, for an error message."""
    if "enum" in schema:
        return f"one of {', '.join(schema['enum'])}"
    if "minimum" in schema:
        return (
            f"a {'whole ' if schema['type'] == 'integer' else ''}number from {schema['minimum']} to {schema['maximum']}"
        )
    if name == "ids":
        return f"at most {limits.RUNS_PAGE} ids, separated by commas"
    return "the value of next from a previous page" if name == "next" else "a name of letters, digits, - and _"


def read_body[Message: Contract](request: Request, kind: type[Message], most: int = limits.MESSAGE_BYTES) -> Message:
    """Parse the request's JSON body as a contract.

    Raises:
        RequestRefused: it has over `most` bytes, or is not the expected JSON object; the message names the first wrong
            field.
    """
    check_size(request.body, most)
    try:
        return kind.model_validate_json(request.body.removeprefix(BOM_UTF8))
    except ValidationError as error:
        first = error.errors(include_url=False, include_input=False)[0]
        name = ".".join(map(str, first["loc"]))
        where = f"{shown(name)} in the body" if name else "the body"
        raise RequestRefused(f"{where} is invalid: {first['msg']}", code="body_invalid") from error


def read_optional_body[Message: Contract](request: Request, kind: type[Message]) -> Message:
    """Parse a body whose fields are all optional, and which may therefore be empty. Raises as `read_body` does."""
    return read_body(request, kind) if request.body else kind()


def check_size(body: bytes, most: int = limits.MESSAGE_BYTES) -> None:
    """Check the length of a body before parsing it.

    Raises:
        RequestRefused: it has more than `most` bytes.
    """
    if len(body) > most:
        raise RequestRefused(f"the body has {len(body)} bytes: expected at most {most}", code="body_invalid")


def _wrong(message: str) -> RequestRefused:
    """Return the error for an invalid query."""
    return RequestRefused(message, code="parameter_invalid")


def _expected(known: tuple[str, ...]) -> str:
    return f"only {', '.join(known)}" if known else "no parameters"


def read_number(request: Request, header: str, least: int, most: int) -> float | None:
    """Return the number in a header, or None without that header.

    Raises:
        RequestRefused: the header is not a number from `least` to `most`.
    """
    if (text := request.headers.get(header.lower())) is None:
        return None
    try:
        number = float(text)
    except ValueError:
        number = math.nan  # which is within no bounds
    if not least <= number <= most:
        raise RequestRefused(
            f"{header} is {shown(text)}: expected a number from {least} to {most}", code="parameter_invalid"
        )
    return number
