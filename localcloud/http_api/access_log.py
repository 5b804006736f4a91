"""Imitate API Gateway's access log: one line for each request to an HTTP API.

A *stage* is a deployment of an API, and its settings name a log group and a format with `$context` variables. The
gateway joins the results of `call_values` and `known_values` with facts about the response, formats them with `line`,
and passes the text to `AccessLog.write`.
"""

import json
import re
import threading
import time
import uuid
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from localcloud.functions.logs import LogWriter
from localcloud.http_api.events import Call
from localcloud.place import ACCOUNT

#: A variable such as `$context.requestId`, with API Gateway's names.
VARIABLE: Final = re.compile(r"\$context\.([A-Za-z][A-Za-z0-9_.:-]*)")
ABSENT: Final = "-"
#: This variable includes its quotation marks.
QUOTED: Final = "error.messageString"
#: A variable's second name -> the name under which the gateway records its value.
ALIASES: Final = {
    "integration.error": "integrationErrorMessage",
    "integration.integrationStatus": "integrationStatus",
    "integration.latency": "integrationLatency",
}

PutEvents = Callable[[str, str, Sequence[tuple[int, str]]], None]


class AccessLog:
    """Writes access logs in the background. Each gateway process has its own stream."""

    def __init__(self, put_log_events: PutEvents, clock: Callable[[], int] = time.time_ns) -> None:
        """`put_log_events` takes a log group, a stream and events (milliseconds since the epoch, text).

        `clock` returns nanoseconds since the epoch.
        """
        self._writer = LogWriter(put_log_events)
        self._stream = uuid.uuid4().hex
        self._clock = clock
        self._latest = 0
        self._lock = threading.Lock()

    def write(self, group: str, text: str) -> None:
        """Append a line with the current time."""
        # CloudWatch Logs requires events in chronological order, and requests end in any order.
        with self._lock:
            self._latest = max(self._latest, self._clock() // 1_000_000)
            self._writer.write(group, self._stream, [(self._latest, text)])

    def flush(self) -> None:
        """Wait until all earlier lines are in CloudWatch Logs."""
        self._writer.flush()

    def close(self) -> None:
        """Write the pending lines, and end the background thread."""
        self._writer.close()


def line(form: str, values: Mapping[str, Any]) -> str:
    """Format a line. Variables without a value become `-`.

    In a JSON format, values are escaped.
    """
    is_json = form.lstrip().startswith("{")

    def value_of(match: re.Match[str]) -> str:
        value = values.get(match[1])
        if match[1] == QUOTED and value is not None:
            return json.dumps(value)
        if value is None and match[1].endswith("."):  # the full stop of a sentence
            return f"{text_of(values.get(match[1][:-1]))}."
        return text_of(value)

    def text_of(value: Any) -> str:
        text = ABSENT if value is None or value == "" else str(value)
        # The format has its own quotation marks, so the slice removes those of `dumps`.
        return json.dumps(text, ensure_ascii=False)[1:-1] if is_json else re.sub(r"[\r\n]", " ", text)

    return VARIABLE.sub(value_of, form)


def call_values(call: Call) -> dict[str, Any]:
    """Return the log variables of a request that are known before it is answered."""
    return {
        "accountId": ACCOUNT,
        "apiId": call.api_id,
        "domainName": call.domain,
        "domainPrefix": call.api_id,
        "extendedRequestId": call.request_id,
        "httpMethod": call.method,
        "identity.sourceIp": call.source_ip,
        "identity.userAgent": call.headers.get("user-agent"),
        "path": call.path,
        "protocol": call.protocol,
        "requestId": call.request_id,
        "requestTime": call.time,
        # This is in seconds, unlike `timeEpoch` in a function's event.
        "requestTimeEpoch": int(call.at.timestamp()),
        "stage": call.stage,
    }


def known_values(values: Mapping[str, Any], caller: Mapping[str, Any]) -> dict[str, Any]:
    """Return the variables that became known while answering, under all their names, and the authorizer's.

    Args:
        values: The variables that the gateway has recorded, such as `integrationLatency`.
        caller: What the authorizer has found out, by names without the prefix `authorizer.`, such as `claims.sub`.
    """
    aliases = {alias: values.get(name) for alias, name in ALIASES.items()}
    return {**{f"authorizer.{name}": value for name, value in caller.items()}, **values, **aliases}
