"""Run the operations that change stacks, one at a time.

`api.py` passes each request that changes a stack to `Worker.run`. An *operation* carries out the request, saves the
result to the disk, and returns the content of the response.

Unlike on AWS, a request is normally answered only when its operation has ended. But the Lambda function of a custom
resource may take longer than clients wait for a response. The request is then answered *early*, and the client follows
the stack's status, as it does on AWS.
"""

import logging
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextvars import copy_context
from typing import Any, Final

from localcloud.cloudformation.custom.kinds import has_handler
from localcloud.cloudformation.stack import Stack

logger = logging.getLogger(__name__)

#: Seconds after which a request is answered if its operation waits for a function. boto3 gives up after 60.
PATIENCE_SECONDS: Final = 20.0
#: After that, the interval at which it is checked whether the operation has begun to wait for one.
LOOK_SECONDS: Final = 0.1

Answer = dict[str, Any]


class Worker:
    """A thread for operations. `stacks` returns all stacks."""

    def __init__(self, stacks: Callable[[], list[Stack]]) -> None:
        self._stacks = stacks
        self._thread = ThreadPoolExecutor(1, "stacks")
        #: The last operation whose request was answered before its end, and its stack.
        self._early: tuple[Future[Answer], Stack] | None = None

    def run(self, operation: Callable[[], Answer]) -> Answer:
        """Run an operation in the worker's thread, with the IAM identity of the calling thread.

        Return its answer, or only the stack's id if it takes long and waits for the function of a custom resource.
        """
        # The identity is a context variable (`iam/acting.py`), so the copied context takes it to the other thread.
        future = self._thread.submit(copy_context().run, operation)
        seconds = PATIENCE_SECONDS
        while not wait([future], seconds).done:
            seconds = LOOK_SECONDS
            # An operation that is still queued is not answered early, because a waiting stack would belong to the
            # operation before it.
            if future.running() and (stack := next(filter(_waits_for_function, self._stacks()), None)) is not None:
                self._early = (future, stack)
                future.add_done_callback(_log_failure)
                return {"StackId": stack.stack_id}
        return future.result()

    def wait_until_saved(self) -> None:
        """Wait for an operation that was answered early, if its stack already shows its final status.

        The API calls this before it answers a reading request. The operation is then only being saved, and no client
        should see a result that a crash could still lose.
        """
        early = self._early
        if early is not None and not early[1].status.endswith("_IN_PROGRESS"):
            wait([early[0]])


def _waits_for_function(stack: Stack) -> bool:
    """Return whether a stack's latest event shows that the function of a custom resource is at work."""
    # Only the last event counts. The slice is empty for a stack without events.
    return any(has_handler(event.kind) and event.status.endswith("_IN_PROGRESS") for event in stack.events[-1:])


def _log_failure(future: Future[Answer]) -> None:
    """Log the error of an operation that was answered early, because no request is left to receive it."""
    if (error := future.exception()) is not None:
        logger.error("an operation on a stack did not end", exc_info=error)
