"""The status of an execution in Step Functions."""

from typing import Literal

Status = Literal["RUNNING", "SUCCEEDED", "FAILED", "ABORTED", "TIMED_OUT"]
