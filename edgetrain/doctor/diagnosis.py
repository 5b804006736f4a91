"""Explain a failed call: find the function's own error in its log, and choose a remedy."""

import json
import re
import time
from collections.abc import Iterable
from functools import cached_property
from typing import Any, Final

from botocore.exceptions import BotoCoreError, ClientError

from edgetrain.cloud.clouds import poll_interval
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.findings import Finding, fail
from edgetrain.cloud.logs import LogReader, log_groups
from edgetrain.cloud.outputs import MAIN_STACK, make_deploy_command
from edgetrain.doctor.calls import Answer, CallFailed
from edgetrain.errors import EdgetrainError, NotDeployed
from edgetrain.server.api.routes import ROUTES

#: The errors that become findings.
FAILURES: Final = (CallFailed, EdgetrainError, ClientError, BotoCoreError)
AUTHORISER: Final = "AuthoriseDevice"
#: How long after a call its log lines are awaited.
LOG_SECONDS: Final = 20
#: The lines that Lambda writes if a function raises, does not start, or is stopped.
CRASH: Final = re.compile(
    r"^\[ERROR\] ([^\r\n]+)|(Task timed out.*|Runtime exited.*|Status: (?:timeout|error).*)", re.MULTILINE
)
#: The first exception of a traceback, which has caused the others.
ROOT_CAUSE: Final = re.compile(
    r"^(?!Traceback)(?:\w+\.)*(\w.*?)(?=\n\n(?:The above exception|During handling)|\Z)", re.MULTILINE | re.DOTALL
)
DENIED: Final = "AccessDenied|not authorized"
#: Pattern in a route's failure -> remedy. The first match counts.
REMEDIES: Final = {
    "InvalidSignature|SignatureDoesNotMatch|IncompleteSignature": (
        "the function signs its requests wrongly: upgrade Edgetrain and run `{deploy}`; "
        "if that does not help, report a bug"
    ),
    DENIED: (
        "the function is denied this: "
        "check its role, your key's policy and your organisation's service control policies"
    ),
    "^503 (endpoint_busy|too_slow)": "the endpoint may still be starting: try again in a few minutes",
    "^503 endpoint_": "check the endpoint's status in SageMaker, and its log group below /aws/sagemaker/Endpoints",
    "^429|^503 Service Unavailable|Throttl|TooManyRequests": (
        "requests are throttled: try again when no run is active; `edgetrain doctor --target aws` shows Lambda's quota"
    ),
    "^401": "the API's authoriser has not accepted the new machine user yet: try again",
    # A call fails with status 200 if the reply is not what this version expects.
    "^200|^404 Not Found": "another version of Edgetrain may be deployed: run `{deploy}`",
    "": "read `edgetrain logs {function}`, and report a bug with this output",
}


class Diagnosis:
    """Turns errors in one deployment into findings."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        #: For remedies: the command that deploys to this cloud.
        self.deploy = make_deploy_command(MAIN_STACK) + (" --cloud local" if connection.is_local else "")

    def explain(self, what: str, error: Exception) -> Finding:
        """Return the finding for one of `FAILURES`. It is not redacted yet."""
        found = str(error)
        if isinstance(error, NotDeployed):
            return fail(what, error.missing, error.remedy)
        if not isinstance(error, CallFailed):
            if re.search(f"{DENIED}|credentials|security token|specify a region", found):
                return fail(what, found, "use an administrator's credentials, and the deployment's region")
            return fail(what, found, "check the connection and `edgetrain status`, and try again")
        route = ROUTES[error.answer.route]
        function: str = route.needs.function
        if error.answer.reply.status >= 500:
            try:
                # A device's request passes the authoriser first, so the error may be in that function's log.
                logged = self._await_error(error.answer, [function, AUTHORISER] if route.for_devices else [function])
                function, cause = logged or (function, "no error in its log")
            except FAILURES as unread:
                remedy = "use credentials that may read CloudWatch Logs, and try again"
                return fail(what, f"{found}; the log of {function} cannot be read: {unread}", remedy)
            found += f"; {function}: {cause}"
        # The message of a `CallFailed` usually begins with the status. The last pattern is empty, so one always
        # matches.
        remedy = next(remedy for pattern, remedy in REMEDIES.items() if re.search(pattern, found))
        return fail(what, found, remedy.format(function=function, deploy=self.deploy))

    @cached_property
    def _groups(self) -> dict[str, str]:
        return log_groups(self._connection)

    def _await_error(self, answer: Answer, functions: list[str]) -> tuple[str, str] | None:
        """Return the one of these functions that has logged an error since a call, and the error."""
        client = self._connection.client("logs")
        while True:
            for function in (name for name in functions if name in self._groups):
                # A new reader each time, because lines arrive out of order.
                # `sent_at` comes from a header with whole seconds, so the search begins a second earlier.
                lines = LogReader(client, {function: self._groups[function]}, since=answer.sent_at - 1).read()
                if cause := find_error((line.message for line in lines), ROUTES[answer.route].key):
                    return function, cause
            if time.monotonic() > answer.ended + LOG_SECONDS:
                return None
            time.sleep(poll_interval(self._connection.is_local))


def find_error(messages: Iterable[str], route: str = "") -> str | None:
    """Return the error in a function's log lines, or None if they have none.

    That is the root cause of the exception with which it has answered the `route`, such as `GET /runs`. The exception
    and the route are on separate lines, which have the same request id. Without such an exception, it is the first
    crash.
    """
    causes: dict[str | None, str] = {}
    crash = None
    for message in messages:
        entry = _parse_entry(message)
        request = entry.get("function_request_id")
        if cause := ROOT_CAUSE.search(entry.get("exception", "")):
            causes.setdefault(request, cause[1])
        elif entry.get("route") == route and request in causes:
            return causes[request]
        # Lambda reports a crash as JSON with this field, or as plain text.
        elif "errorType" in entry:
            crash = crash or f"{entry['errorType']}: {entry.get('errorMessage', '')}"
        elif not entry and (found := CRASH.search(message)):
            crash = crash or found[1] or found[2]
    return crash


def _parse_entry(message: str) -> dict[str, Any]:
    """Return the fields of a structured log line; none for plain text."""
    try:
        return dict(json.loads(message)) if message.startswith("{") else {}
    except ValueError:
        return {}
