"""Pass the caller of a request to another account in a header: its principal and its policies.

Each account of the embedded cloud is a process of its own. A request for another account's function or bucket is
authenticated by the caller's account, which then forwards it with `headers_for` (`accounts/forwarding.py`). In the
account that owns the resource, `authoriser.py` reads the caller with `forwarded_caller`.

Access across accounts needs the permission of both sides: the caller's policies, and the resource's. The policies
themselves are sent, and not a decision, so the owning account can also evaluate permissions that turn out to be needed
while it handles the request.
"""

import json
from dataclasses import asdict
from functools import lru_cache
from typing import Any, Final

from localcloud.iam.acting import Caller
from localcloud.iam.evaluator import Permissions
from localcloud.iam.policies import Policy, read_statement
from localcloud.iam.principals import Principal
from localcloud.wsgi import Request

HEADER: Final = "x-localcloud-caller"
#: The beginning of a forwarded request's Authorization header, which is trusted without a check. Only this machine's
#: processes can send it, because `nearby/doors.py` lets no signed request in from the network. These processes could
#: act as the administrator anyway.
SIGNED: Final = "AWS4-HMAC-SHA256 Credential=localcloud-forwarded/"


def headers_for(caller: Caller, service: str, region: str) -> dict[str, str]:
    """Return the headers that identify the caller to another account."""
    permissions = caller.permissions
    # `via` is the AWS service that calls on the principal's behalf, if any. The last three are the principal's own
    # policies, its permissions boundary, and its session policies.
    described = {
        "principal": asdict(caller.principal),
        "via": caller.via,
        "identity": _written(permissions.identity),
        "boundary": None if permissions.boundary is None else _written(permissions.boundary),
        "sessions": [_written(session) for session in permissions.sessions],
    }
    # The signature is not verified. The other account reads only its prefix, the region and the service.
    signature = f"{SIGNED}20260101/{region}/{service}/aws4_request, SignedHeaders=host, Signature=0"
    return {"authorization": signature, HEADER: json.dumps(described)}


def is_forwarded(request: Request) -> bool:
    """Return whether another account forwarded the request."""
    return request.header("authorization").startswith(SIGNED)


def forwarded_caller(request: Request) -> Caller:
    """Return the caller of a forwarded request."""
    return _caller(request.header(HEADER))


@lru_cache(maxsize=64)
def _caller(text: str) -> Caller:
    """Parse the header's JSON. The result is cached, because a caller sends the same policies with each request."""
    described = json.loads(text)
    permissions = Permissions(
        _policy(described["identity"]),
        None if described["boundary"] is None else _policy(described["boundary"]),
        tuple(_policy(session) for session in described["sessions"]),
    )
    return Caller(Principal(**described["principal"]), permissions, described["via"])


def _written(policy: Policy) -> list[tuple[Any, ...]]:
    """Return each statement as the arguments with which `read_statement` parses it again."""
    return [
        (statement.written, statement.policy, statement.index, statement.with_variables)
        for statement in policy.statements
    ]


def _policy(statements: list[list[Any]]) -> Policy:
    """Rebuild a policy from the result of `_written`."""
    return Policy(read_statement(*statement) for statement in statements)
