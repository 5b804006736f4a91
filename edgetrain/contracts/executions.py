"""The status of an execution in Step Functions, and of a central training."""

from typing import Literal

Status = Literal["RUNNING", "SUCCEEDED", "FAILED", "ABORTED", "TIMED_OUT"]
#: A training's outcome, or else its execution's status.
#: `UNFINISHED`: it has no outcome, and its execution is no longer known.
TrainingStatus = Literal["RUNNING", "PROMOTED", "REJECTED", "FAILED", "ABORTED", "TIMED_OUT", "UNFINISHED"]
