"""Keep one task's error from stopping a tick's work for the others."""

import logging
from collections.abc import Iterator
from contextlib import contextmanager

logger = logging.getLogger(__name__)


class Failures:
    """Collects the errors of a tick's independent pieces of work."""

    def __init__(self) -> None:
        self._errors: list[Exception] = []

    @contextmanager
    def collect(self, work: str) -> Iterator[None]:
        """Log and keep an error of the block, and go on after it. `work` names the block in the log."""
        try:
            yield
        except Exception as error:
            logger.exception("%s failed", work)
            self._errors.append(error)

    def raise_first(self) -> None:
        """Raise the first of the collected errors, if there is one."""
        if self._errors:
            raise self._errors[0]
