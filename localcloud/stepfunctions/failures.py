"""Errors in definitions, states, executions and requests.

The constants are the error names that the States Language predefines; `ALL` is the wildcard of Retry and Catch. A
*definite* path consists of names and single indexes, and so selects one value. The *journal* is the database in which
executions are saved.
"""

from typing import Final

RUNTIME: Final = "States.Runtime"
DATA_LIMIT_EXCEEDED: Final = "States.DataLimitExceeded"
TIMEOUT: Final = "States.Timeout"
HEARTBEAT_TIMEOUT: Final = "States.HeartbeatTimeout"
INTRINSIC_FAILURE: Final = "States.IntrinsicFailure"
NO_CHOICE_MATCHED: Final = "States.NoChoiceMatched"
RESULT_PATH_MATCH_FAILURE: Final = "States.ResultPathMatchFailure"
ITEM_READER_FAILED: Final = "States.ItemReaderFailed"
EXCEED_TOLERATED_FAILURES: Final = "States.ExceedToleratedFailureThreshold"
TASK_FAILED: Final = "States.TaskFailed"
ALL: Final = "States.ALL"


class InvalidDefinition(Exception):
    """A definition is invalid or uses unsupported features. The text has AWS's format, with locations."""


class StateFailed(Exception):
    """A state failed with an error name and a cause. The state's Retry or Catch may handle it."""

    def __init__(self, error: str | None, cause: str | None = None) -> None:
        # Both may be None, because a Fail state need not have either.
        super().__init__(error, cause)
        self.error = error
        self.cause = cause


class EvaluationFailed(StateFailed):
    """A path, template or number of the definition does not fit the data. The state's name is added to the cause."""


class HistoryFull(Exception):
    """The execution has reached the maximum number of events. Nothing can catch this error."""


class PathNotFound(Exception):
    """A definite path has no value. The text is the missing part of the path."""


class JournalUnreadable(Exception):
    """The journal was written by another version of this program."""
