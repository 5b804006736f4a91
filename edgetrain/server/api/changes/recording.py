"""Record who has called a route that changes something, and with which result.

Each route declares whether it is recorded, and which values of its request and reply are kept (`ApiRoute.records`).
`Recorder` wraps the route's function, so the routes themselves have no code for this. `GET /changes` reads the record.
"""

import json
from codecs import BOM_UTF8
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from edgetrain import limits
from edgetrain.contracts import Contract
from edgetrain.contracts.changes import CallerKind
from edgetrain.errors import RequestRefused
from edgetrain.server.api.http import Request, Response
from edgetrain.server.api.routes.base import ApiRoute
from edgetrain.server.state.change_entries import format_values, new_change, record_change
from edgetrain.server.state.changes import ChangeStore


@dataclass(frozen=True)
class Recorder:
    """Records the calls of these `routes`, which are given by name.

    `failed` is called if a result cannot be stored. It runs inside the `except` block, so it can log that error, which
    the API's caller never sees.
    """

    store: ChangeStore
    routes: Mapping[str, ApiRoute]
    now: Callable[[], float]
    failed: Callable[[], None]

    def call(self, route: Callable[[Request], Response], request: Request) -> Response:
        """Call a route, and record the call.

        The record is written first, so that nothing changes without one, and it gets its result afterwards.
        If the route raises anything but `RequestRefused`, the result stays `unknown`.

        A route without a token is the exception. Anybody can call it, so only its successes are recorded, after the
        call. If that write fails, the request fails too, and its caller repeats it.

        Raises:
            TransientError: the record cannot be written.
        """
        name, declared = next(
            (name, candidate) for name, candidate in self.routes.items() if candidate.key == request.route
        )
        if not declared.is_recorded:
            return route(request)
        # All path parameters are kept, but only the declared fields of the body.
        sent = format_values(request.path, request.path) | format_values(_object(request.body), declared.records.body)
        change = new_change(*_caller(request), name, sent, self.now())
        # This is the route without a token: an enrolment. The caller's name is known only from the reply.
        if change.kind == "invited":
            response = route(request)
            details = sent | _read_reply(declared, response)
            done = {"who": details.get("name", ""), "details": details, "result": "done"}
            self.store.put(change.model_copy(update=done))
            return response
        with record_change(self.store, change, find_refusal=_find_refusal, failed=self.failed) as details:
            response = route(request)
            details.update(_read_reply(declared, response))
        return response


def _find_refusal(error: Exception) -> str | None:
    return error.code if isinstance(error, RequestRefused) else None


def _caller(request: Request) -> tuple[CallerKind, str]:
    """Return the kind and the name of the caller. Only a person's token has a user name.

    `request.caller` is set by the authoriser of devices and sites. `request.claims` are those of the verified token of
    a person or a script.
    """
    if "site" in request.caller:
        return "site", request.caller["site"]
    if "device" in request.caller:
        return "device", request.caller["device"]
    if "username" in request.claims:
        return "person", request.claims["username"]
    if request.claims:
        return "script", request.claims.get("client_id", "")
    return "invited", ""  # it enrols with an invitation, and has no token yet


def _read_reply(declared: ApiRoute, response: Response) -> dict[str, str]:
    """Return the declared fields of a reply as details."""
    reply = response.body.model_dump(mode="json") if isinstance(response.body, Contract) else {}
    return format_values(reply, declared.records.reply)


def _object(body: bytes) -> Mapping[str, Any]:
    """Return a body's fields, or none if it is malformed or too large. Refusing it is left to its route."""
    # Routes accept a byte order mark, so the record does too. Deeply nested JSON raises `RecursionError`.
    try:
        document = json.loads(body.removeprefix(BOM_UTF8)) if len(body) <= limits.STATE_PAYLOAD_BYTES else None
    except ValueError, RecursionError:
        return {}
    return document if isinstance(document, dict) else {}
