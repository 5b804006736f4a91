"""Keep the record of changes: who has called a route that changes something, and with which result.

Each route declares whether it is recorded, and which values of its request and reply are kept (`ApiRoute.records`).
`Recorder` wraps the route's function, so the routes themselves have no code for this. `GET /changes` reads the record.
"""

import json
from codecs import BOM_UTF8
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from edgetrain import limits
from edgetrain.contracts import Contract
from edgetrain.contracts.changes import CallerKind, Change
from edgetrain.errors import RequestRefused
from edgetrain.server.api.http import Request, Response, utc
from edgetrain.server.api.routes.base import ApiRoute
from edgetrain.server.state.changes import ChangeStore, new_position

#: The most characters of a value that are kept.
CHARACTERS: Final = 200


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
        now = self.now()
        kind, who = _caller(request)
        change = Change(
            # The id is the row's sort key, so a second `put` of this change replaces the first.
            id=new_position(now),
            at=utc(now),
            kind=kind,
            who=who,
            action=name,
            # All path parameters are kept, but only the declared fields of the body.
            details=_values(request.path, request.path) | _values(_object(request.body), declared.records.body),
            result="unknown",
            error=None,
        )
        # This is the route without a token: an enrolment. The caller's name is known only from the reply.
        if change.kind == "invited":
            response = route(request)
            done = _done(change, declared, response)
            self.store.put(done.model_copy(update={"who": done.details.get("name", "")}))
            return response
        self.store.put(change)
        try:
            response = route(request)
        except RequestRefused as refusal:
            self._complete(change.model_copy(update={"result": "refused", "error": refusal.code}))
            raise
        self._complete(_done(change, declared, response))
        return response

    def _complete(self, change: Change) -> None:
        """Store the result. If that fails, the record stays `unknown`.

        The error is not raised, because the caller would then repeat a change that has been made.
        """
        try:
            self.store.put(change)
        except Exception:
            self.failed()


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


def _done(change: Change, declared: ApiRoute, response: Response) -> Change:
    """Return the change as a success, with the declared fields of the reply among its details."""
    reply = response.body.model_dump(mode="json") if isinstance(response.body, Contract) else {}
    details = change.details | _values(reply, declared.records.reply)
    return change.model_copy(update={"result": "done", "details": details})


def _object(body: bytes) -> Mapping[str, Any]:
    """Return a body's fields, or none if it is malformed or too large. Refusing it is left to its route."""
    # Routes accept a byte order mark, so the record does too. Deeply nested JSON raises `RecursionError`.
    try:
        document = json.loads(body.removeprefix(BOM_UTF8)) if len(body) <= limits.STATE_PAYLOAD_BYTES else None
    except ValueError, RecursionError:
        return {}
    return document if isinstance(document, dict) else {}


def _values(fields: Mapping[str, Any], names: Iterable[str]) -> dict[str, str]:
    """Return the fields with these `names` as text, without those that are missing or null."""
    return {name: _text(fields[name]) for name in names if fields.get(name) is not None}


def _text(value: object) -> str:
    """Return a value, or a list's values, as short text that UTF-8 can encode."""
    parts = value if isinstance(value, list) else [value]
    text = ", ".join(map(_part_text, parts))
    if len(text) > CHARACTERS:
        text = text[:CHARACTERS] + "..."
    # JSON's escapes can give lone surrogates, which become question marks here.
    return text.encode(errors="replace").decode()


def _part_text(part: object) -> str:
    if isinstance(part, str):
        return part
    if isinstance(part, list | dict):
        # Nested values are not recorded.
        return "..."
    return json.dumps(part)
