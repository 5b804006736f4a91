"""Let a request with the header `Idempotency-Key` take effect once, however often it is sent.

Each key of a caller has a row in the state table, which passes through these states:

1. *Claimed*: a function works on the request. A repeat is told to wait. If that function fails or dies, a repeat takes
   over, because nothing has changed yet.
2. *Begun*: the route has reached its writes (`acting` in `actions.py`). It never runs again. If its function fails or
   dies now, a repeat learns that the outcome is unknown.
3. *Answered*: a repeat gets the stored answer, which may be a refusal.

The key itself is not stored. So it can encrypt an answer that has a secret, which only its sender can then read.
"""

import base64
import hashlib
import json
import re
import secrets
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.contracts import Contract
from edgetrain.errors import RequestRefused, ServiceBusy
from edgetrain.server.api.http import IDEMPOTENCY_KEY, Action, Request, Response
from edgetrain.server.api.refusals import UNAVAILABLE, status_of
from edgetrain.server.api.routes.base import ApiRoute
from edgetrain.server.api.routes.functions import FUNCTIONS
from edgetrain.storage.rows import TableRows

if TYPE_CHECKING:
    from cryptography.fernet import Fernet

#: Visible characters of ASCII.
KEY: Final = re.compile(rf"[!-~]{{1,{limits.MAX_ACTION_KEY_CHARACTERS}}}")
#: A claim lasts this much longer than its function can run, because the functions' clocks may differ.
MARGIN_SECONDS: Final = 2


class _Answer(Contract):
    """A response, whose `text` is its JSON; or a refusal with a `code`, whose `text` is its message."""

    status: int
    text: str
    code: str | None = None
    headers: dict[str, str]


class _Row(Contract):
    """The row of a caller's key. Times are seconds since 1970."""

    #: A digest of the request.
    request: str
    first_at: float
    #: A random id of the invocation that has claimed the key, and the time by which that has ended.
    holder: str
    held_until: float
    has_begun: bool = False
    answer: _Answer | None = None


@dataclass(frozen=True)
class Idempotency:
    """Guards those of the `routes` that are actions.

    `failed` is called if a route's outcome cannot be stored. It runs inside the `except` block, so it can log that
    error.
    """

    rows: TableRows
    routes: Mapping[str, ApiRoute]
    now: Callable[[], float]
    failed: Callable[[], None]

    def call(self, route: Callable[[Request], Response], request: Request) -> Response:
        """Call a route, unless the request is a repeat.

        Raises:
            RequestRefused: the key is invalid or belongs to another request, or the first request was interrupted.
            ServiceBusy: the first request is still in progress.
        """
        declared = next(one for one in self.routes.values() if one.key == request.route)
        key = request.headers.get(IDEMPOTENCY_KEY.lower())
        if key is None or not declared.is_action:
            return route(request)
        _check_key(key, declared)
        caller = request.claims.get("sub") or request.claims.get("username") or request.claims.get("client_id")
        sort = _digest("row", caller, key)
        cipher = _build_cipher(caller, key) if declared.answers_secret else None
        holder = secrets.token_hex(16)
        row = self._claim(sort, _digest_request(request), holder, FUNCTIONS[declared.needs.function].seconds)
        if row.answer is not None:
            return _replay(row.answer, cipher)

        def begin() -> None:
            if self._update(sort, holder, has_begun=True).holder != holder:
                raise _build_busy_error()

        try:
            response = route(replace(request, action=Action(id=sort, first_at=row.first_at, begin=begin)))
        except RequestRefused as refusal:
            self._finish(sort, holder, _keep_refusal(refusal))
            raise
        except Exception:
            self._finish(sort, holder, None)
            raise
        self._finish(sort, holder, _keep_response(response, cipher))
        return response

    def _claim(self, sort: str, request: str, holder: str, seconds: int) -> _Row:
        """Return the key's row, which either has an answer or is now held by `holder`."""
        now = self.now()
        held_until = now + seconds + MARGIN_SECONDS

        def claimed(row: _Row | None) -> _Row:
            # DynamoDB may take days to delete an expired row.
            if row is None or _compute_expiry(row) <= now:
                return _Row(request=request, first_at=now, holder=holder, held_until=held_until)
            if row.request != request:
                raise RequestRefused(
                    f"this {IDEMPOTENCY_KEY} was used for another request: expected a new one for each change",
                    code="key_reused",
                )
            # The row is this invocation's own if boto3 has repeated the write.
            if row.answer is not None or row.holder == holder:
                return row
            if now < row.held_until:
                raise _build_busy_error()
            if row.has_begun:
                raise RequestRefused(
                    "the first request for this change was interrupted, and may have made it: "
                    "look at the present state, and make the change anew if it is missing",
                    code="outcome_unknown",
                )
            return row.model_copy(update={"holder": holder, "held_until": held_until})

        return self.rows.change(row_keys.DYNAMO_ACTIONS, sort, _Row, claimed, until=_compute_expiry)

    def _update(self, sort: str, holder: str, **fields: Any) -> _Row:
        """Change the key's row, unless another invocation has taken over. Return the row."""

        def updated(row: _Row | None) -> _Row:
            if row is None:  # it has expired during this request
                raise _build_busy_error()
            return row.model_copy(update=fields) if row.holder == holder else row

        return self.rows.change(row_keys.DYNAMO_ACTIONS, sort, _Row, updated)

    def _finish(self, sort: str, holder: str, answer: _Answer | None) -> None:
        """End the claim, with an answer if there is one. If that fails, the claim lapses as if the function had died.

        The error is not raised, because the caller needs the route's own outcome.
        """
        try:
            self._update(sort, holder, answer=answer, held_until=0)
        except Exception:
            self.failed()


def _check_key(key: str, declared: ApiRoute) -> None:
    """Refuse a malformed key, and one that is too short to protect the route's secret."""
    least = limits.MIN_SECRET_ACTION_KEY_CHARACTERS if declared.answers_secret else 1
    if not KEY.fullmatch(key) or len(key) < least:
        raise RequestRefused(
            f"{IDEMPOTENCY_KEY} is invalid: expected {least} to {limits.MAX_ACTION_KEY_CHARACTERS} random characters "
            "of ASCII without spaces, such as a UUID",
            code="parameter_invalid",
        )


def _compute_expiry(row: _Row) -> float:
    return row.first_at + limits.ACTION_KEY_HOURS * 3600


def _build_busy_error() -> ServiceBusy:
    return ServiceBusy("the first request for this change is still in progress", code="in_progress", retry_after=1)


def _digest(*parts: object) -> str:
    return hashlib.sha256(json.dumps(parts).encode()).hexdigest()


def _digest_request(request: Request) -> str:
    return _digest(request.route, sorted(request.path.items()), request.query, hashlib.sha256(request.body).hexdigest())


def _build_cipher(caller: str | None, key: str) -> "Fernet":
    # Only the functions whose answers have secrets have this library.
    from cryptography.fernet import Fernet

    return Fernet(base64.urlsafe_b64encode(bytes.fromhex(_digest("cipher", caller, key))))


def _keep_refusal(refusal: RequestRefused) -> _Answer | None:
    """Return a refusal as it is stored, or None if it only asks the caller to try again."""
    if (status := status_of(refusal.code)) == UNAVAILABLE:
        return None
    # A message may quote the request, whose JSON can have half of a surrogate pair.
    message = str(refusal).encode(errors="backslashreplace").decode()
    return _Answer(status=status, text=message, code=refusal.code, headers=dict(refusal.headers))


def _keep_response(response: Response, cipher: "Fernet | None") -> _Answer:
    """Return a response as it is stored. The body of each action's response is a contract."""
    text = response.body.model_dump_json()
    if cipher is not None:
        text = cipher.encrypt(text.encode()).decode()
    return _Answer(status=response.status, text=text, headers=dict(response.headers))


def _replay(answer: _Answer, cipher: "Fernet | None") -> Response:
    """Return a stored response, or raise a stored refusal."""
    if answer.code is not None:
        raise RequestRefused(answer.text, code=answer.code, headers=answer.headers)
    body = answer.text.encode() if cipher is None else cipher.decrypt(answer.text)
    return Response(answer.status, body, answer.headers)
