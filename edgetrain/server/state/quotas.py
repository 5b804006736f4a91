"""Read the account's quotas."""

from typing import Any

from botocore.exceptions import ClientError

from edgetrain.storage.failures import code_of, translated


def concurrency_quota(functions: Any) -> int | None:
    """Return how many concurrent executions the account's Lambda functions without a reservation share.

    `functions` is a client of Lambda. The result is None if the caller may not read the account's settings.

    Raises:
        TransientError: Lambda is busy or unreachable.
    """
    try:
        with translated("Lambda's account settings"):
            return int(functions.get_account_settings()["AccountLimit"]["UnreservedConcurrentExecutions"])
    except ClientError as error:
        if code_of(error) != "AccessDeniedException":
            raise
        return None
