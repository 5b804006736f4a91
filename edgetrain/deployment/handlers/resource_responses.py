"""Respond to CloudFormation's request for a custom resource.

CloudFormation ignores what the function returns. It waits for an upload to the request's `ResponseURL`.
"""

import json
from collections.abc import Mapping
from typing import Any

import urllib3


def make_response(
    event: Mapping[str, Any], *, failure: str | None = None, attributes: Mapping[str, str] | None = None
) -> dict[str, Any]:
    """Return the response to a request. A `failure` rolls the stack back, and `attributes` are for `Fn::GetAtt`."""
    response = {name: event[name] for name in ("StackId", "RequestId", "LogicalResourceId")}
    # With another id, CloudFormation would take an update for a replacement, and delete the resource afterwards.
    response["PhysicalResourceId"] = event.get("PhysicalResourceId", event["LogicalResourceId"])
    if failure is not None:
        return response | {"Status": "FAILED", "Reason": failure}
    return response | {"Status": "SUCCESS", "Data": dict(attributes or {})}


def upload_response(url: str, response: dict[str, Any]) -> None:
    """Send the response. If that fails, the error makes Lambda repeat the invocation."""
    # The URL is signed for an empty content type.
    reply = urllib3.request("PUT", url, body=json.dumps(response).encode(), headers={"Content-Type": ""}, timeout=10)
    if reply.status != 200:
        raise RuntimeError(f"CloudFormation has refused the response with status {reply.status}")
