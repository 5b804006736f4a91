"""Refuse a request with the message that the command would print."""

from collections.abc import Iterator
from contextlib import contextmanager

from edgetrain.errors import NameTaken, RequestRefused, TaskChanged, UsageError


@contextmanager
def refuse_usage_errors() -> Iterator[None]:
    """Turn a mistake in a name, a count or a task into `RequestRefused`."""
    try:
        yield
    except (UsageError, TaskChanged) as error:
        raise RequestRefused(
            str(error), code="name_taken" if isinstance(error, NameTaken) else "body_invalid"
        ) from error
