"""Read the parameters of requests, which were validated against Step Functions' model before."""

from collections.abc import Mapping
from typing import Any

from localcloud.json_api import Refused
from localcloud.limits import DEFAULT_EXECUTIONS_PAGE

Request = Mapping[str, Any]


def named(request: Request, member: str, kind: str) -> str:
    """Return the ARN in a parameter, for a resource of this kind (`execution`).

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
    """Return the maximum number of rows in a page; 0 selects the default."""
    return request.get("maxResults") or DEFAULT_EXECUTIONS_PAGE
