"""Convert AWS's error codes into the project's errors, and classify them for callers that handle some themselves.

Calls to AWS are wrapped in `translated`. The main distinction is `TransientError`, after which a retry may succeed, so
that callers need not know each service's codes.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from botocore.exceptions import ClientError, ConnectionError, HTTPClientError, IncompleteReadError

from edgetrain.contracts.invocations import NOT_READY
from edgetrain.errors import FunctionUnavailable, ObjectNotFound, TransientError

MISSING = frozenset({"404", "NoSuchKey", "NoSuchVersion", "NotFound"})
THROTTLED = frozenset(
    {
        "429",
        "KMS.ThrottlingException",  # from S3, for an object with a KMS key
        "ProvisionedThroughputExceededException",
        "RequestLimitExceeded",
        "SlowDown",
        "Throttling",
        "ThrottlingException",
        "TooManyRequestsException",
    }
)
TRANSIENT = THROTTLED | frozenset(
    {
        "409",
        "500",
        "502",
        "503",
        "504",
        "ConditionalRequestConflict",
        "InternalError",
        "InternalFailure",
        "InternalServerError",
        # it was completed by a request whose answer was lost, or was aborted because of its age: start again
        "NoSuchUpload",
        "OperationAborted",
        "RequestTimeout",
        "RequestTimeTooSkewed",
        "ServiceException",
        "ServiceUnavailable",
        "TransactionConflictException",
        "TransactionInProgressException",
    }
)
UNKNOWN_CREDENTIALS = ("InvalidAccessKeyId", "InvalidClientTokenId", "InvalidToken", "UnrecognizedClientException")
#: Reasons for which DynamoDB cancels a transaction that may succeed later. boto3 retries none of them.
TRANSIENT_REASONS = frozenset({"TransactionConflict", "ThrottlingError", "ProvisionedThroughputExceeded"})


def code_of(error: ClientError) -> str:
    """Return AWS's error code, such as `NoSuchKey`. The answer to a HEAD request has only its status, such as `404`."""
    return str(error.response.get("Error", {}).get("Code", ""))


def message_of(error: ClientError) -> str:
    """Return AWS's own sentence."""
    return str(error.response.get("Error", {}).get("Message", "")).rstrip(".")


def is_precondition(error: ClientError) -> bool:
    """Return whether a conditional write failed because the object exists."""
    return code_of(error) in {"412", "PreconditionFailed"}


def is_denied(error: ClientError) -> bool:
    """Return whether AWS has refused the caller's rights, or does not know its credentials yet.

    `HEAD` gets only a status.
    """
    return code_of(error).startswith("AccessDenied") or code_of(error) in ("403", *UNKNOWN_CREDENTIALS)


def is_about_key(error: ClientError) -> bool:
    """Return whether S3 has refused because an object's KMS key is unusable, or forbidden to the caller."""
    message = message_of(error)
    is_refused = code_of(error) == "AccessDenied" and ("perform: kms:" in message or "master key" in message)
    return is_refused or (code_of(error).startswith("KMS.") and "Throttling" not in code_of(error))


def cancellation_codes(error: ClientError) -> list[str]:
    """Return DynamoDB's reasons for cancelling a transaction: one code for each of its items, in order."""
    reasons: list[dict[str, Any]] = error.response.get("CancellationReasons", [])  # type: ignore[assignment]
    return [str(reason.get("Code", "None")) for reason in reasons]


def is_contended(error: BaseException | None) -> bool:
    """Return whether DynamoDB wrote nothing because a transaction held the item, or was itself throttled."""
    return isinstance(error, ClientError) and (
        code_of(error) == "TransactionConflictException" or not TRANSIENT_REASONS.isdisjoint(cancellation_codes(error))
    )


def explain_throttling(error: ClientError) -> str | None:
    """Return the cause and the remedy for a person if AWS has throttled the request, and otherwise None."""
    if code_of(error) not in THROTTLED:
        return None
    if error.operation_name == "Invoke":
        return (
            "all concurrent Lambda executions of the account are in use: try again when no run is active, "
            "or raise the quota (docs/runbook.md#functions-throttled)"
        )
    return f"AWS is throttling the account's requests ({error.operation_name}): run the command again in a minute"


@contextmanager
def translated(what: str) -> Iterator[None]:
    """Raise `ObjectNotFound` or `TransientError` for the AWS errors that mean the same; other errors pass."""
    try:
        yield
    except ClientError as error:
        code = code_of(error)
        if code in MISSING:
            raise ObjectNotFound(f"{what} does not exist") from error
        if error.operation_name == "Invoke" and code in (*NOT_READY, "TooManyRequestsException"):
            raise FunctionUnavailable(f"{what} is inactive or throttled: {code}") from error
        if code in TRANSIENT or is_contended(error):
            raise TransientError(f"{what}: {code}") from error
        raise
    except (ConnectionError, HTTPClientError, IncompleteReadError) as error:
        raise TransientError(f"{what}: {error}") from error
