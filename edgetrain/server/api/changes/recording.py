"""Record who calls a route that changes something.
The routes' declarations say which these are, and which values are kept.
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

#: How much of a value is kept.
CHARACTERS: Final = 200


@dataclass(frozen=True)
class Recorder:
    """Records the calls of these `routes`, by their names.
    `failed` is called while it handles an error that the caller does not get.
    """

    store: ChangeStore
    routes: Mapping[str, ApiRoute]
    now: Callable[[], float]
    failed: Callable[[], None]

    def call(self, route: Callable[[Request], Response], request: Request) -> Response:
        """Call a route. Its record is written first, so that nothing changes without one, and is completed afterwards.

        Anybody can call a route without a token, so of that only successes are recorded.
        Its callers repeat a request that fails.

        Raises:
            TransientError: the record cannot be written.
        """
        name, declared = next((name, one) for name, one in self.routes.items() if one.key == request.route)
        if not declared.is_recorded:
            return route(request)
        now = self.now()
        caller = _caller(request)
        change = Change(
            id=new_position(now),
            at=utc(now),
            kind=caller[0],
            who=caller[1],
            action=name,
            details=_values(request.path, request.path) | _values(_object(request.body), declared.records.body),
            result="unknown",
            error=None,
        )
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
        """Store the result. If that fails, the record stays `unknown`:
        an error would make the caller repeat what is done.
        """
        try:
            self.store.put(change)
        except Exception:
            self.failed()


def _caller(request: Request) -> tuple[CallerKind, str]:
    """Return the kind and the name of the caller. Only a person's token has a user name."""
    if "site" in request.caller:
        return "site", request.caller["site"]
    if "device" in request.caller:
        return "device", request.caller["device"]
    if "username" in request.claims:
        return "person", request.claims["username"]
    return ("script", request.claims.get("client_id", "")) if request.claims else ("invited", "")


def _done(change: Change, declared: ApiRoute, response: Response) -> Change:
    reply = response.body.model_dump(mode="json") if isinstance(response.body, Contract) else {}
    details = change.details | _values(reply, declared.records.reply)
    return change.model_copy(update={"result": "done", "details": details})


def _object(body: bytes) -> Mapping[str, Any]:
    """Return a body's fields. It has none if it is malformed or too large, which its route then refuses."""
    try:
        found = json.loads(body.removeprefix(BOM_UTF8)) if len(body) <= limits.STATE_PAYLOAD_BYTES else None
    except (ValueError, RecursionError):
        return {}
    return found if isinstance(found, dict) else {}


def _values(fields: Mapping[str, Any], names: Iterable[str]) -> dict[str, str]:
    return {name: _text(fields[name]) for name in names if fields.get(name) is not None}


def _text(value: object) -> str:
    """Return a value, or a list's values, as short text that UTF-8 can encode."""
    parts = value if isinstance(value, list) else [value]
    text = ", ".join(
        part if isinstance(part, str) else "..." if isinstance(part, list | dict) else json.dumps(part)
        for part in parts
    )
    text = text if len(text) <= CHARACTERS else text[:CHARACTERS] + "..."
    return text.encode(errors="replace").decode()
