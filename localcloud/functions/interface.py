"""Types of the executor's interface: its parameters, the services that it needs, and its results.

The *executor* is the part of the embedded cloud that runs Lambda functions, as local processes.
"""

import base64
import hashlib
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from localcloud import limits

LATEST: Final = "$LATEST"


@dataclass(frozen=True, kw_only=True)
class LayerContent:
    """A layer: the SHA-256 of its zip file, in hexadecimal or base64, and a function that reads the file."""

    sha256: str
    read: Callable[[], bytes]


@dataclass(frozen=True)
class EventRetries:
    """How often a failed asynchronous invocation is retried after its first attempt, and how old its event may get."""

    attempts: int
    max_age_seconds: float


DEFAULT_RETRIES: Final = EventRetries(2, limits.LAMBDA_EVENT_AGE_SECONDS)


@dataclass(frozen=True, kw_only=True)
class FunctionConfiguration:
    """A deployed function.

    `arn` is the invoked ARN, including any qualifier. `runtime` is Lambda's identifier (`python3.14`).
    `code_sha256` is the hash of the zip file that `read_code` returns, in hexadecimal or base64.
    `layers` are in the function's order: files of a later one take precedence. A new `revision` replaces the function:
    new processes start, and old ones end after their current event.
    `reserved_concurrency` is the maximum number of concurrent invocations; None for no limit.
    `require_active` is called before each invocation, and raises `InvocationError` while the function is inactive.
    `storage_mb` is the size of /tmp.
    """

    name: str
    arn: str
    handler: str
    runtime: str
    code_sha256: str
    read_code: Callable[[], bytes]
    layers: tuple[LayerContent, ...]
    environment: Mapping[str, str]
    memory_mb: int
    timeout_seconds: int
    role_arn: str
    log_group: str
    revision: str
    storage_mb: int = 512
    reserved_concurrency: int | None = None
    event_retries: EventRetries = DEFAULT_RETRIES
    require_active: Callable[[], None] = lambda: None

    @property
    def version(self) -> str:
        """Return the published version in `arn`, or `$LATEST`."""
        # The ARN is `arn:aws:lambda:REGION:ACCOUNT:function:NAME:QUALIFIER`. A qualifier that is not a number, such as
        # an alias, counts as `$LATEST`.
        parts = self.arn.split(":")
        return parts[7] if len(parts) > 7 and parts[7].isdigit() else LATEST


@dataclass(frozen=True, kw_only=True)
class Credentials:
    """Temporary credentials of a function's role."""

    access_key_id: str
    secret_access_key: str
    session_token: str


class FunctionServices(Protocol):
    """Services of the cloud for the executor. They are called from many threads."""

    def configuration(self, function: str) -> FunctionConfiguration:
        """Return the function with a name or ARN, with or without a qualifier.

        Raises:
            InvocationError: ResourceNotFoundException, if there is none.
        """
        ...

    def credentials(self, role_arn: str, session_name: str) -> Credentials:
        """Return credentials of the role, assumed through STS."""
        ...

    def put_log_events(self, group: str, stream: str, events: Sequence[tuple[int, str]]) -> None:
        """Append events (milliseconds since the epoch, text) to a log stream, which is created if necessary."""
        ...

    def measured(self, function: str, values: Mapping[str, float]) -> None:
        """Record Lambda's metrics of a function by name: `Duration` is in milliseconds, the others are counts."""
        ...


@dataclass(frozen=True, kw_only=True)
class Result:
    """The response of Invoke.

    `status_code` is 200, 202 (Event) or 204 (DryRun). If the function failed,
    `function_error` is `Unhandled`, for exceptions and for crashes, and `payload` has the error as JSON.
    `log_tail` is the end of the invocation's log, at most 4 KB; the API returns it only on request.
    """

    status_code: int
    payload: bytes
    function_error: str | None
    executed_version: str
    log_tail: bytes
    request_id: str


class InvocationError(Exception):
    """An error of Lambda's API: the function was not, or could not be, run."""

    # `code` is AWS's name for the error, such as ResourceNotFoundException, and `status` is the HTTP status.
    def __init__(self, code: str, status: int, message: str) -> None:
        super().__init__(message)
        self.code = code
        self.status = status
        self.message = message


def hex_digest(sha256: str) -> str:
    """Return a SHA-256 as 64 hexadecimal digits, from those or from base64.

    Raises:
        ValueError: the text is neither.
    """
    if re.fullmatch(r"[0-9a-fA-F]{64}", sha256):
        return sha256.lower()
    digest = base64.b64decode(sha256, validate=True)
    if len(digest) != hashlib.sha256().digest_size:
        raise ValueError(f"a SHA-256 has 32 bytes, and {sha256!r} has {len(digest)}")
    return digest.hex()
