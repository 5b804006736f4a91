"""Call the API's routes by their declarations, and wait for what is slow to start on AWS.

The doctor, which checks a deployment, makes its API requests with a `Caller`: `examination.py` creates it, and
`checks.py` uses it. `diagnosis.py` explains a `CallFailed` to the user.

`ROUTES` declares each route under its name: its `key`, such as `GET /models/{task}`, and the type of the body for each
successful status. So every call also checks that the deployed API answers as this release declares. A `Reply` is the
raw HTTP response, and an `Answer` adds its timing and the parsed body.
"""

import json
import time
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field, replace
from email.utils import parsedate_to_datetime
from typing import Any
from urllib.parse import urlencode

from pydantic import TypeAdapter, ValidationError

from edgetrain.cloud.api_client import Send
from edgetrain.common.http import Reply
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.state.central.endpoints import STARTING

#: API Gateway's own statuses: while its authoriser does not yet know a new app client of Cognito, which has got the
#: token; and while a route or a function is throttled.
UNKNOWN_CLIENT = 401
THROTTLED = (429, 503)


@dataclass(frozen=True)
class Answer:
    """The last reply to a call of a route, after this number of `attempts`.

    `sent_at` is when the last attempt was sent, in seconds since the epoch by the API's clock. `ended` is when its
    reply arrived, by this machine's `time.monotonic`.
    """

    route: str
    reply: Reply
    sent_at: float
    ended: float
    attempts: int
    #: The body in its declared type; None after an error.
    body: Any = None


class CallFailed(Exception):
    """A route has not answered as it should."""

    def __init__(self, answer: Answer, message: str) -> None:
        super().__init__(message)
        self.answer = answer


@dataclass(frozen=True)
class Caller:
    """A client of the API at `url`, which sends `token` with each request if it has one.

    `send` makes one HTTP request from a method, a URL, headers and a body. `pause` waits before a retry, and returns
    False if there must be no further one.
    """

    url: str
    send: Send
    pause: Callable[[], bool]
    token: str | None = field(default=None, repr=False)

    def call(
        self,
        name: str,
        path: Mapping[str, object] | None = None,
        *,
        query: Mapping[str, object] | None = None,
        body: object = None,
        expected: Collection[str | int] = (),
    ) -> Answer:
        """Call a route, and retry while an endpoint starts, the token is still unknown, or requests are throttled.

        Args:
            name: The route's name in `ROUTES`.
            path: The values for the placeholders in its path.
            query: Its query parameters.
            body: What is sent as JSON.
            expected: Error codes or statuses that count as a right answer.

        Raises:
            CallFailed: the reply is another error, or does not have its declared type.
            ApiUnavailable: there is no reply.
        """
        method, template = ROUTES[name].key.split()
        url = self.url.rstrip("/") + template.format_map(path or {}) + (f"?{urlencode(query)}" if query else "")
        headers = {} if self.token is None else {"Authorization": f"Bearer {self.token}"}
        if body is not None:
            headers["Content-Type"] = "application/json"
        attempts = 0
        while True:
            started = time.monotonic()
            attempts = attempts + 1
            reply = self.send(method, url, headers, None if body is None else json.dumps(body).encode())
            ended = time.monotonic()
            code, message = reply.read_problem()
            # Only the API's own errors have a code. Without one, the reply is a success or comes from API Gateway.
            is_temporary = code in STARTING if code else reply.status in (UNKNOWN_CLIENT, *THROTTLED)
            if not (is_temporary and self.pause()):
                break
        # The reply's date less the duration of the last attempt is about the time at which that was sent.
        answer = Answer(name, reply, _read_date(reply) - (ended - started), ended, attempts)
        # `replies` has the statuses with which the route succeeds.
        if (declared := ROUTES[name].replies.get(reply.status)) is None:
            if code in expected or reply.status in expected:
                return answer
            raise CallFailed(answer, f"{reply.status} {code or message}" + (f" ({message})" if code else ""))
        try:
            parsed = None if declared.body is None else TypeAdapter(declared.body).validate_json(reply.body)
        except ValidationError as error:  # its text would quote the body
            first = error.errors()[0]
            where = ".".join(map(str, first["loc"])) or "the body"
            raise CallFailed(answer, f"{reply.status}, but {where} is unexpected: {first['msg']}") from None
        return replace(answer, body=parsed)


def _read_date(reply: Reply) -> float:
    """Return the time in a reply's `Date` header. This machine's clock may be wrong, and is only the fallback."""
    return parsedate_to_datetime(reply.headers["date"]).timestamp() if "date" in reply.headers else time.time()
