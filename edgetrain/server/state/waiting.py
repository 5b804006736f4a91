"""Send callbacks to state machine tasks that wait for them (`.waitForTaskToken`).

A *task* here is a state of Step Functions, not a model's task. It waits for a round's clients until it is sent its
`token`, or until it times out. A heartbeat restarts only the timeout for heartbeats.
"""

from typing import TYPE_CHECKING, Any, Final, Protocol

from botocore.exceptions import ClientError

from edgetrain.storage.failures import code_of, translated

if TYPE_CHECKING:
    from mypy_boto3_stepfunctions import SFNClient

#: The task no longer waits: it timed out, was answered, or its execution has ended.
GONE: Final = frozenset({"TaskTimedOut", "TaskDoesNotExist"})


class WaitingTasks(Protocol):
    """Both methods return whether the task was still waiting, and raise `TransientError` if a retry may succeed."""

    def succeed(self, token: str) -> bool:
        """Report that the task is done."""
        ...

    def beat(self, token: str) -> bool:
        """Send a heartbeat for the task."""
        ...


class StepFunctionsTasks:
    """`WaitingTasks` of AWS Step Functions."""

    def __init__(self, client: "SFNClient") -> None:
        self._client = client

    def succeed(self, token: str) -> bool:
        """See `WaitingTasks`."""
        return self._tell(self._client.send_task_success, taskToken=token, output="{}")

    def beat(self, token: str) -> bool:
        """See `WaitingTasks`."""
        return self._tell(self._client.send_task_heartbeat, taskToken=token)

    @staticmethod
    def _tell(call: Any, **arguments: str) -> bool:
        """Make a call of Step Functions, and return False if the task no longer waits."""
        try:
            # `translated` raises `TransientError` for throttling and network errors. The text names the subject in
            # messages.
            with translated("the round's task"):
                call(**arguments)
        except ClientError as error:
            if code_of(error) not in GONE:
                raise
            return False
        return True
