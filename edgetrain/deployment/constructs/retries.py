"""The errors that the state machines retry, with the number of attempts and the reason. Others are not retried.

Step Functions matches a function's error by the name of its class, and uses the first retrier that names it. So the
order within each tuple matters. A retry is safe because every step writes its objects only once.

A *step* is the code behind one state. A *batch* is the clients that one invocation of TrainClient trains in turn.
"""

from dataclasses import dataclass
from typing import Any, Final

from aws_cdk import Duration
from aws_cdk import aws_stepfunctions as sfn

from edgetrain import errors
from edgetrain.contracts.invocations import NOT_READY


@dataclass(frozen=True, kw_only=True)
class Retrier:
    """One entry of a state's `Retry` in Step Functions.

    `attempts` counts the retries. Delays, in seconds, start at `first_delay` and double up to `longest_delay`.
    With `jitter`, each actual delay is a random fraction of that. `reason` only documents the entry.
    """

    errors: tuple[str, ...]
    reason: str
    attempts: int
    first_delay: int = 1
    longest_delay: int = 30
    jitter: bool = True

    def retry_props(self) -> dict[str, Any]:
        """Return the keyword arguments of the CDK's `add_retry`."""
        if not self.attempts:
            return {"errors": list(self.errors), "max_attempts": 0}
        return {
            "errors": list(self.errors),
            "max_attempts": self.attempts,
            "interval": Duration.seconds(self.first_delay),
            "backoff_rate": 2,
            "max_delay": Duration.seconds(self.longest_delay),
            "jitter_strategy": sfn.JitterType.FULL if self.jitter else sfn.JitterType.NONE,
        }


#: Errors that end a whole batch of TrainClient, and would do so again.
#: Errors of single clients never leave the function.
PERMANENT_ERRORS: Final = (errors.DataInvalid, errors.ObjectNotFound, errors.ProgramInvalid)

THROTTLED: Final = "Lambda.TooManyRequestsException"

#: For every function. Throttling is not included, because states handle it differently.
_COMMON_RETRIERS: Final = (
    Retrier(
        errors=(
            "Lambda.ServiceException",
            "Lambda.AWSLambdaException",
            "Lambda.SdkClientException",
            "Lambda.ClientExecutionTimeoutException",
        ),
        reason="Lambda was unavailable; the function did not run, or may run again, because every step is write-once",
        attempts=6,
    ),
    Retrier(
        errors=(errors.TransientError.__name__,),
        reason="the step reports that a retry may succeed: throttling, a conflict, a client that failed once",
        attempts=3,
        longest_delay=10,
    ),
    Retrier(
        errors=("Lambda.Unknown", "Runtime.ExitError"),
        reason="the function's process ended without an error; a new one continues with its results",
        attempts=2,
        longest_delay=10,
    ),
    Retrier(
        errors=(*(f"Lambda.{code}" for code in NOT_READY), errors.FunctionUnavailable.__name__),
        reason=(
            "the function, or one that it calls, was idle for weeks, and takes minutes to become active; "
            "so this waits for ten"
        ),
        # Four delays of 2 to 16 seconds and 19 of 30 seconds make ten minutes.
        attempts=23,
        first_delay=2,
        jitter=False,
    ),
)

#: For the tasks that call a function, unless they have their own retriers below.
TRANSIENT_RETRIERS: Final = (
    *_COMMON_RETRIERS,
    Retrier(
        errors=(THROTTLED,),
        reason="the account's concurrent executions are in use, perhaps by clients that train for minutes",
        attempts=40,
    ),
)

#: For SiteCourier, the function that transfers a site's files. A retry resumes the transfer.
TRANSFER_RETRIERS: Final = (
    Retrier(
        errors=(errors.TransferUnfinished.__name__,),
        reason=(
            "the function's time was over, and the next invocation continues; these fill the longest wait of a round"
        ),
        attempts=110,
        longest_delay=2,
    ),
    Retrier(
        errors=(errors.TransientError.__name__,),
        reason="the link to the operator is down; this waits for about five minutes",
        attempts=24,
    ),
    # The usual retriers follow, without their entry for `TransientError`, which the one above replaces.
    *(retrier for retrier in TRANSIENT_RETRIERS if retrier.errors != (errors.TransientError.__name__,)),
)

#: For TrainClient. Step Functions uses the first retrier that names the error.
TRAINING_RETRIERS: Final = (
    *_COMMON_RETRIERS,
    Retrier(
        errors=(THROTTLED,),
        reason=(
            "a retrier cannot end at the round's deadline, so the batch's own loop takes over after a brief throttling"
        ),
        attempts=2,
    ),
    Retrier(
        errors=tuple(error.__name__ for error in PERMANENT_ERRORS),
        reason="the same call would fail again; without this row the next one would match",
        attempts=0,
    ),
    Retrier(
        errors=("States.TaskFailed",),
        reason=(
            "any other error may be the machine's: out of memory, a full disk. It does not match States.Timeout: "
            "after the round's deadline a retry would be late"
        ),
        attempts=2,
        longest_delay=10,
    ),
)

#: For HandOver, which starts another execution to continue a long run. That execution's own error is not one of Step
#: Functions', and matches none of these.
HAND_OVER_RETRIERS: Final = (
    Retrier(
        errors=(
            "StepFunctions.ExecutionLimitExceededException",
            "StepFunctions.AWSStepFunctionsException",
            "StepFunctions.SdkClientException",
        ),
        reason=(
            "Step Functions was unavailable or throttled the start; "
            "two executions of the same rounds write the same bytes"
        ),
        attempts=6,
    ),
)

#: SageMaker's error if all of the account's instances of a type are in use, or if it may not have any.
INSTANCE_QUOTA_ERROR: Final = "SageMaker.ResourceLimitExceededException"

#: For the states that run a job. A job that started and failed is `States.TaskFailed`, which matches none of these.
JOB_START_RETRIERS: Final = (
    Retrier(
        errors=("SageMaker.AmazonSageMakerException", "SageMaker.SdkClientException", "SageMaker.ThrottlingException"),
        reason="SageMaker was unavailable or throttled the start; a second start with the same name is refused",
        attempts=6,
    ),
)

#: For the states that wait for a free instance, TrainWhenFree and a site's Compare, in addition to the retriers for
#: starting a job.
INSTANCE_QUOTA_RETRIERS: Final = (
    Retrier(
        errors=(INSTANCE_QUOTA_ERROR,),
        reason="all of the account's instances of this type are in use, until other jobs end",
        attempts=6,
        first_delay=60,
        longest_delay=600,
    ),
)
