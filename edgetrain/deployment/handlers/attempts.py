"""Run the steps of a custom resource with retries and a time limit, and return failures instead of raising them.

If the function of a custom resource fails or times out, CloudFormation rolls the whole stack back. `setup_entry.py`
therefore runs each step through `Attempts`, and reports a failure in an output of the stack.
"""

import logging
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

from botocore.exceptions import ClientError

from edgetrain.errors import TransientError
from edgetrain.storage.failures import is_denied

logger = logging.getLogger(__name__)

#: IAM is eventually consistent, and the function's role is only seconds old. For this long, a refusal may be temporary.
ROLE_DELAY_SECONDS: Final = 60
#: How often a step is tried if it fails for a transient reason, such as throttling.
MAX_ATTEMPTS: Final = 3
PAUSE_SECONDS: Final = 1
#: The reason for one failure is cut at this length, because a custom resource's whole response may have 4,096 bytes.
MAX_REASON_BYTES: Final = 400
OUT_OF_TIME: Final = "the function's time was over"


class _OutOfTime(BaseException):
    """Interrupts a step. No `except Exception` of a library catches it."""


class Attempts:
    """The steps of one invocation, which together may take `seconds`."""

    def __init__(
        self,
        seconds: float,
        *,
        clock: Callable[[], float] = time.monotonic,
        sleep: Callable[[float], None] = time.sleep,
    ) -> None:
        self._clock = clock
        self._sleep = sleep
        self._began = clock()
        self._deadline = self._began + seconds
        #: Whether a step has failed for lack of time.
        self.is_out_of_time = False

    def run(self, step: Callable[[], object]) -> str | None:
        """Run a step that can be repeated. Return None, or the reason for its failure, whose traceback is logged."""
        seconds = self._deadline - self._clock()
        if seconds <= 0:
            self.is_out_of_time = True
            return OUT_OF_TIME
        try:
            with _interrupt_after(seconds):
                self._repeat(step)
        except _OutOfTime:
            logger.exception(OUT_OF_TIME)
            self.is_out_of_time = True
            return OUT_OF_TIME
        except Exception as error:
            logger.exception("a step has failed")
            return describe_failure(error)
        return None

    def _repeat(self, step: Callable[[], object]) -> None:
        """Call `step` until it succeeds. Refusals of a role that is still new do not count towards `MAX_ATTEMPTS`."""
        failures = 0
        while True:
            try:
                step()
            except Exception as error:
                is_role_new = self._clock() - self._began < ROLE_DELAY_SECONDS
                if not (is_role_new and _was_denied(error)):
                    failures += 1
                    if failures == MAX_ATTEMPTS or not isinstance(error, TransientError):
                        raise
                logger.info("trying again after: %s", error)
                self._sleep(PAUSE_SECONDS)
            else:
                return


def describe_failure(error: Exception) -> str:
    """Return an error as one short line of ASCII, for a stack's output."""
    text = " ".join(str(error).split()) or type(error).__name__
    # JSON would escape backslashes, quotes and other characters than ASCII, which would take more of the response's
    # bytes.
    line = text.encode("ascii", "replace").decode().replace("\\", "/").replace('"', "'")
    return line if len(line) <= MAX_REASON_BYTES else f"{line[:MAX_REASON_BYTES]}..."


def _was_denied(error: BaseException | None) -> bool:
    """Return whether an error, or one of its causes, is AWS's refusal of the function's role."""
    while error is not None:
        if isinstance(error, ClientError) and is_denied(error):
            return True
        error = error.__cause__
    return False


@contextmanager
def _interrupt_after(seconds: float) -> Iterator[None]:
    """Raise `_OutOfTime` in the block when the time is over, even while it waits for a response."""

    def interrupt(*_: object) -> None:
        raise _OutOfTime

    # Python handles signals only in the main thread, so this must be called there.
    earlier = signal.signal(signal.SIGALRM, interrupt)
    earlier_timer = signal.setitimer(signal.ITIMER_REAL, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, *earlier_timer)
        signal.signal(signal.SIGALRM, earlier)
