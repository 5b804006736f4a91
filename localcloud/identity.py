"""Read the access key, the region and the service of a request from its signature.

The signature is not verified here. It is in the Authorization header, or in the query of a presigned URL.
"""

import re
from typing import Final

from localcloud.place import REGION
from localcloud.wsgi import Request

#: `Credential=KEY/20260101/us-east-1/s3/aws4_request` in the header. The groups are the key, the region and the
#: service.
CREDENTIAL: Final = re.compile(r"Credential=([^/,\s]+)/[^/]*/([^/]*)/([^/]*)/aws4_request")


def access_key_of(request: Request) -> str:
    """Return the access key of a signed request, or an empty string."""
    match = CREDENTIAL.search(request.header("authorization"))
    if match:
        return match.group(1)
    presigned = request.query.get("X-Amz-Credential", "")
    return presigned.split("/", 1)[0] or request.query.get("AWSAccessKeyId", "")


def region_of(request: Request) -> str:
    """Return the region in a request's Authorization header, or else this account's."""
    match = CREDENTIAL.search(request.header("authorization"))
    return match.group(2) if match else REGION


def service_of(request: Request) -> str:
    """Return the service in a request's signature, or an empty string."""
    match = CREDENTIAL.search(request.header("authorization"))
    if match:
        return match.group(3).lower()
    scope = request.query.get("X-Amz-Credential", "").split("/")
    # The parts are the key, the date, the region, the service and `aws4_request`.
    if len(scope) == 5:
        return scope[3].lower()
    # This parameter marks a presigned URL of the older form, which names no service and is used for S3.
    return "s3" if "AWSAccessKeyId" in request.query else ""
