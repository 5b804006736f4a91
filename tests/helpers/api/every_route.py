"""A request for every route of the API."""

import base64
import copy
import json
from itertools import count
from typing import Any

from edgetrain import limits
from edgetrain.clients.device.enrolling import enrol_key
from edgetrain.common.p256 import new_key
from edgetrain.server.api.http import OF_SITES
from tests.helpers.api.console import Console
from tests.helpers.api.contributing import EVENTS, START
from tests.helpers.api.openapi import operations
from tests.helpers.fakes.devices import API


def join(console: Console, code: str) -> str:
    return enrol_key(console.cloud, API, code, new_key()).device


OPERATIONS = dict(operations())

FOR_DEVICES = "/device/"
GOLDEN = {event["routeKey"]: event for event in (json.loads(path.read_text()) for path in EVENTS.glob("*.json"))}
TOKENS = count()
SITE = "north"

DEEP = 100_000
BODIES = {
    "nothing": b"",
    "text": b"not JSON",
    "half of JSON": b'{"task": "obj',
    "null": b"null",
    "a list": b"[]",
    "a number": b"1",
    "no UTF-8": b'{"task": "\xff"}',
    "nested": b'{"task": ' + b"[" * DEEP + b"]" * DEEP + b"}",
    "a number of 5000 digits": b'{"task": ' + b"9" * 5000 + b"}",
    "not a number": b'{"task": NaN}',
    "an unknown field": b'{"__proto__": {"admin": true}}',
    "as much as a function takes": b'{"task": "' + b"x" * (limits.LAMBDA_SYNC_PAYLOAD_BYTES - 2**16) + b'"}',
    "many fields": json.dumps(dict.fromkeys(map(str, range(100_000)), 0)).encode(),
}
#: A public key on a curve that does not exist.
UNKNOWN_CURVE = """-----BEGIN PUBLIC KEY-----
MFkwEwYHKoZIzj0CAQYIKoZIzj0DAX8DQgAE9UQMhm/FZsithcTC+fz8dA9hhRKwHh2WewQS8zIz
t1aze+IfrykFUGL/OFtfRsgdOL+3rGFuflrovjvVSLMQSg==
-----END PUBLIC KEY-----
"""
TEXTS = ("", "\0", "\x1b]52;c;eA==\x07", "\ud800", "x" * 70_000, "9" * 5000, "../../x", "\u0661", "=1+1", UNKNOWN_CURVE)
NUMBERS = (True, -1, 0, 0.5, 1e308, 10**400)
LISTS = ([], [[]], [None] * 5, [10**400] * 5, [[10**400] * 5])
#: Each of these values replaces each value of a valid body.
VALUES: tuple[Any, ...] = (None, *TEXTS, *NUMBERS, *LISTS, {}, {"": None})


def event_of(key: str, body: bytes | None = None, **changed: Any) -> dict[str, Any]:
    """Return a valid event for a route, as API Gateway sends it, with some parts changed."""
    event = copy.deepcopy(GOLDEN.get(key) or GOLDEN[key.replace(FOR_DEVICES, "/")])
    if FOR_DEVICES in key:
        caller = {"device": "d", "token": f"t{next(TOKENS)}", "until": str(START)}
        event["requestContext"]["authorizer"] = {"lambda": caller | ({"site": SITE} if OF_SITES in key else {})}
    elif OPERATIONS[key].get("security") != []:
        event["requestContext"]["authorizer"]["jwt"]["claims"]["scope"] = "edgetrain/admin"
    sent = {} if body is None else {"body": base64.b64encode(body).decode(), "isBase64Encoded": True}
    return event | {"routeKey": key} | sent | changed


def find_valid_body(key: str) -> Any:
    """Return the body of a route's golden event, or else, where the body is optional, the route's example."""
    sent = event_of(key).get("body")
    return json.loads(sent) if sent else OPERATIONS[key]["requestBody"]["content"]["application/json"]["example"]
