"""The requests and responses of custom resources.

https://docs.aws.amazon.com/AWSCloudFormation/latest/UserGuide/crpg-ref.html
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

MAX_RESPONSE_BYTES: Final = 4_096
MAX_ID_BYTES: Final = 1_024
#: The longest `ServiceTimeout`, and its default.
MAX_TIMEOUT_SECONDS: Final = 3_600
#: Fields that a response copies from its request.
COPIED: Final = ("StackId", "RequestId", "LogicalResourceId")

Event = Mapping[str, Any]


class NoValidResponse(Exception):
    """A request got no response in time, or one that CloudFormation does not accept."""


@dataclass(frozen=True)
class Response:
    """A valid response. `failure` is its reason if the status is FAILED."""

    physical_id: str
    attributes: Mapping[str, Any]
    failure: str | None


def as_strings(value: Any) -> Any:
    """Return a value with its numbers and truth values as strings, at any depth, as CloudFormation passes them on."""
    if isinstance(value, Mapping):
        return {name: as_strings(member) for name, member in value.items()}
    if isinstance(value, list):
        return [as_strings(element) for element in value]
    return json.dumps(value) if isinstance(value, (bool, int, float)) else value


def read_timeout(properties: Mapping[str, Any]) -> int:
    """Return the seconds for which CloudFormation waits for a response. Raise `ValueError` if they are out of range."""
    seconds = str(properties.get("ServiceTimeout", MAX_TIMEOUT_SECONDS))
    if not seconds.isdecimal() or not 1 <= int(seconds) <= MAX_TIMEOUT_SECONDS:
        raise ValueError(f"ServiceTimeout must be an integer from 1 to {MAX_TIMEOUT_SECONDS}, not {seconds}")
    return int(seconds)


def read_response(body: bytes, event: Event) -> Response:
    """Parse the response to a request. Raise `NoValidResponse` if it breaks one of CloudFormation's rules."""
    if len(body) > MAX_RESPONSE_BYTES:
        raise NoValidResponse("Response object is too long.")
    try:
        response = json.loads(body)
    except ValueError as error:
        raise NoValidResponse("Response is not valid JSON") from error
    if not isinstance(response, dict) or response.get("Status") not in ("SUCCESS", "FAILED"):
        raise NoValidResponse("Invalid Response object: 'Status' must be SUCCESS or FAILED")
    if wrong := [name for name in COPIED if response.get(name) != event[name]]:
        raise NoValidResponse(f"Invalid Response object: {', '.join(wrong)} must be as in the request")
    physical_id = response.get("PhysicalResourceId")
    attributes = response.get("Data")
    if not isinstance(physical_id, str) or not 0 < len(physical_id.encode()) <= MAX_ID_BYTES:
        raise NoValidResponse("Invalid PhysicalResourceId")
    if not isinstance(attributes, dict | None):
        raise NoValidResponse("Invalid Response object: Value of property Data must be an object")
    failure = (
        f"Received response status [FAILED] from custom resource. Message returned: {response.get('Reason')} "
        f"(RequestId: {event['RequestId']})"
    )
    return Response(physical_id, as_strings(attributes or {}), failure if response["Status"] == "FAILED" else None)
