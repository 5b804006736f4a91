"""Read the parameters of requests to the embedded Step Functions API, for `api.py`.

A `Request` is the JSON body of a call. It has already been validated against the service's API model, so a required
parameter exists and has the right type. `Refused` becomes an error response with AWS's code and message.
"""

from collections.abc import Mapping
from typing import Any

from localcloud.json_api import Refused
from localcloud.limits import DEFAULT_EXECUTIONS_PAGE

Request = Mapping[str, Any]


def named(request: Request, member: str, kind: str) -> str:
    """Return the ARN in the parameter `member`, after checking that it names a resource of this `kind`.

    `kind` is the resource type in the ARN, such as `execution`. Whether the resource exists is not checked.

    Raises:
        Refused: InvalidArn.
    """
    arn: str = request[member]
    # The seven parts are `arn:PARTITION:states:REGION:ACCOUNT:KIND:NAME`, and the name may contain colons.
    parts = arn.split(":", 6)
    if parts[0] != "arn":
        raise Refused("InvalidArn", f"Invalid Arn: 'Invalid ARN prefix: {arn}'")
    if len(parts) < 7:
        raise Refused("InvalidArn", f"Invalid Arn: 'Arn missing resource component: {arn}'")
    if parts[2] != "states" or parts[5] != kind:
        raise Refused("InvalidArn", f"Invalid Arn: 'Resource type not valid in this context: {parts[5]}'")
    return arn


def page(request: Request) -> int:
    """Return the most entries that one page of a listing may have. A `maxResults` of 0 or none selects the default."""
    return request.get("maxResults") or DEFAULT_EXECUTIONS_PAGE
