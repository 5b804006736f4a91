"""Find the central trainings in RunsBucket, and their status."""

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
    """Return a training's status, and its outcome if it has one.

    An aborted or timed-out execution cannot record an outcome. So, as for a run (`settled`),
    look at the execution if there is no outcome, and if the execution has ended look for the outcome again.
    The status is UNFINISHED if there is no outcome, and the execution is unknown or has succeeded.
    """
    key = keys.training_file(record.training_id, keys.OUTCOME_FILE)
    if (outcome := find_record(runs, key, TrainingOutcome)) is None:
        if (execution := describe(record.execution_arn)) is None:
            return "UNFINISHED", None
        if execution.status == "RUNNING" or (outcome := find_record(runs, key, TrainingOutcome)) is None:
            if execution.status == "SUCCEEDED":
                return "UNFINISHED", None
            return execution.status, None
    return outcome.status, outcome


def find_deletion_time(runs: ObjectStore, training_id: str) -> str | None:
    """Return when `edgetrain prune` deleted a training, or None."""
    mark = find_record(runs, keys.training_file(training_id, keys.DELETED_FILE), DeletionMark)
    return None if mark is None else mark.deleted_at
