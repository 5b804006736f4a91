"""Find the central trainings in RunsBucket, and their status.

The SDK and the API use this to list trainings, and `edgetrain prune` to choose those that it deletes. Each training has
a folder in RunsBucket (`runs`). Its *record*, `training.json`, has its input and the ARN of its execution in Step
Functions. Its *outcome*, `outcome.json`, has its result once it has ended.
"""

from collections.abc import Callable

from edgetrain import keys
from edgetrain.contracts import TrainingOutcome, TrainingRecord
from edgetrain.contracts.deletions import DeletionMark
from edgetrain.contracts.executions import TrainingStatus
from edgetrain.storage.base import ObjectStore, find_record
from edgetrain.storage.executions import Execution


def training_ids(runs: ObjectStore) -> list[str]:
    """Return the ids of all trainings that have a record."""
    # The id is the folder below the prefix.
    return [key.split("/")[1] for key in runs.keys(keys.TRAININGS_PREFIX) if key.endswith(f"/{keys.TRAINING_FILE}")]


def settled_training(
    runs: ObjectStore, describe: Callable[[str], Execution | None], record: TrainingRecord
) -> tuple[TrainingStatus, TrainingOutcome | None]:
    """Return a training's status, and its outcome if it has one. `describe` finds an execution by its ARN.

    An aborted or timed-out execution cannot record an outcome, so without an outcome the status is the execution's. It
    is UNFINISHED if the execution is unknown, or has succeeded without an outcome. `settled` in `run_history.py` does
    the same for a run.
    """
    key = keys.training_file(record.training_id, keys.OUTCOME_FILE)
    if (outcome := find_record(runs, key, TrainingOutcome)) is None:
        if (execution := describe(record.execution_arn)) is None:
            return "UNFINISHED", None
        # If the execution has ended, the outcome is read again: it may have been written since the first read.
        if execution.status == "RUNNING" or (outcome := find_record(runs, key, TrainingOutcome)) is None:
            if execution.status == "SUCCEEDED":
                return "UNFINISHED", None
            return execution.status, None
    return outcome.status, outcome


def find_deletion_time(runs: ObjectStore, training_id: str) -> str | None:
    """Return when `edgetrain prune` deleted a training, or None."""
    mark = find_record(runs, keys.training_file(training_id, keys.DELETED_FILE), DeletionMark)
    return None if mark is None else mark.deleted_at
