"""A task's call of a service, and the interpretation of its response."""

from collections.abc import Callable
from dataclasses import dataclass
from email.utils import formatdate
from typing import Any

from localcloud.stepfunctions.failures import StateFailed
from localcloud.stepfunctions.identities import new_id
from localcloud.stepfunctions.ports import ServiceError


@dataclass(frozen=True, kw_only=True)
class TaskCall:
    """A call. `perform` blocks and runs in a worker thread. The other functions convert its result for the state.

    `name` is used in the error for a response that is too large.
    `answer` raises StateFailed if the response is an error.
    """

    name: str
    perform: Callable[[], Any]
    answer: Callable[[Any], Any]
    refused: Callable[[ServiceError], StateFailed]
    #: Error name if the service did not answer.
    unreachable: str
    #: Returns the result that an interrupted attempt already has, or None to repeat the call.
    found: Callable[[], Any] = lambda: None


def refused_cause(error: ServiceError, service: str) -> str:
    """Format the cause of a rejection as AWS's optimised integrations do. `service` is the SDK's name."""
    return (
        f"{error.message} (Service: {service}; Status Code: {error.status_code}; Error Code: {error.code}; "
        f"Request ID: {new_id()}; Proxy: null)"
    )


def with_metadata(answer: dict[str, Any], length: int, status: int, headers: dict[str, str]) -> dict[str, Any]:
    """Add the metadata of AWS's optimised integrations to a response of `length` bytes."""
    request_id = new_id()
    all_headers = {
        "Connection": "keep-alive",
        "Content-Length": str(length),
        "Date": formatdate(usegmt=True),
        **headers,
        "x-amzn-RequestId": request_id,
    }
    metadata = {
        "SdkHttpMetadata": {
            "AllHttpHeaders": {name: [header] for name, header in all_headers.items()},
            "HttpHeaders": all_headers,
            "HttpStatusCode": status,
        },
        "SdkResponseMetadata": {"RequestId": request_id},
    }
    return dict(sorted({**answer, **metadata}.items()))
