"""The call that a Task state makes to a service, and the conversion of its response.

AWS's *optimised integrations* are those with a resource such as `arn:aws:states:::dynamodb:putItem`, as opposed to the
generic `aws-sdk:` ones. Their results and errors have a form of their own, which the functions here imitate.
"""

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
    `answer` turns what `perform` has returned into the state's result, or raises `StateFailed` if it reports an error.
    `refused` turns a `ServiceError` that `perform` has raised into the state's failure.
    """

    name: str
    perform: Callable[[], Any]
    answer: Callable[[Any], Any]
    refused: Callable[[ServiceError], StateFailed]
    #: The state's error name if the service did not answer, or if the call raised an unexpected exception.
    unreachable: str
    #: Is asked when an execution resumes after an interruption, and the call had been started before. It returns what
    #: `perform` would have returned, such as the execution that the call has started, or None to repeat the call.
    found: Callable[[], Any] = lambda: None


def refused_cause(error: ServiceError, service: str) -> str:
    """Format the cause of a rejection as AWS's optimised integrations do. `service` is the SDK's name."""
    return (
        f"{error.message} (Service: {service}; Status Code: {error.status_code}; Error Code: {error.code}; "
        f"Request ID: {new_id()}; Proxy: null)"
    )


def with_metadata(answer: dict[str, Any], length: int, status: int, headers: dict[str, str]) -> dict[str, Any]:
    """Add the metadata of AWS's optimised integrations to a response of `length` bytes.

    `status` and `headers` are those of the imitated HTTP response. The result's fields are sorted by name.
    """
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
