"""RejectModel and FailTraining: record why a central training ended without a new live version.

Every training ends with one outcome record, which `end_training` writes once; PromoteModel uses it too.

All three are states of the state machine for central training. To *promote* a version is to make it the live one, which
the API serves. `stores.measures` collects CloudWatch metrics.
"""

import time
from datetime import UTC, datetime
from typing import Any, Literal

from edgetrain import keys
from edgetrain.contracts import (
    FailTrainingRequest,
    RegisteredModel,
    RejectModelRequest,
    RunFailure,
    TrainingOutcome,
    TrainingRecord,
    TrainingRequest,
)
from edgetrain.ids import is_id, run_id_from
from edgetrain.server.rounds.shared import Clock, RoundStores
from edgetrain.server.state.causes import failure_of
from edgetrain.storage.base import find_record, write_record


def training_id_of(execution_name: str, execution_input: Any) -> str:
    """Return the id of the training that an execution with this input runs. The training may not exist."""
    named = execution_input.get("training_id") if isinstance(execution_input, dict) else None
    return str(named or run_id_from(execution_name))


def end_training(
    stores: RoundStores,
    training_id: str,
    status: Literal["PROMOTED", "REJECTED", "FAILED"],
    why: str,
    clock: Clock,
    *,
    version: int | None = None,
    error: str | None = None,
) -> TrainingOutcome:
    """Write the training's outcome, and return it. If one is stored already, that one is kept and returned.

    Args:
        stores: The deployment's stores.
        training_id: The training that has ended.
        status: How it ended.
        why: The reason, as a sentence for people.
        clock: Returns the time, in seconds since 1970.
        version: The version that the training has registered, if it got that far.
        error: The name of the error, for a training that has failed.
    """
    outcome = TrainingOutcome(
        training_id=training_id,
        status=status,
        version=version,
        why=why,
        error=error,
        ended_at=datetime.fromtimestamp(clock(), UTC).isoformat(timespec="milliseconds"),
    )
    return write_record(stores.runs, keys.training_file(training_id, keys.OUTCOME_FILE), outcome)


def reject_model(stores: RoundStores, request: RejectModelRequest, *, clock: Clock = time.time) -> TrainingRequest:
    """Reject a version: it stays in the registry, and the live version stays live. The result is the state's output."""
    # PromoteModel writes this record before its self-test. If it exists, the rejection comes from that step.
    has_tried_promotion = stores.runs.find(keys.training_file(request.training_id, keys.PROMOTION_FILE)) is not None
    end_training(stores, request.training_id, "REJECTED", request.why, clock, version=request.version)
    # A version that awaits its stages is only postponed, and so does not count in the metric of rejections.
    if not (isinstance(request.decision, RegisteredModel) and request.decision.awaits_stages):
        stores.measures.add("RejectModelRejected", reason="EndpointFailed" if has_tried_promotion else "WorseThanLive")
    return TrainingRequest(training_id=request.training_id)


def fail_training(stores: RoundStores, request: FailTrainingRequest, *, clock: Clock = time.time) -> RunFailure:
    """Return the error and cause with which the execution ends.

    If the execution's input names a training that belongs to another execution,
    that training's records are not changed.
    """
    failure = failure_of(request.error, request.cause)
    training_id = training_id_of(request.execution_name, request.input)
    # The input is unchecked, and may be the cause of the failure, so the id may not be valid in a key.
    if is_id(training_id) and _is_its_own(stores, training_id, request.execution_arn):
        end_training(stores, training_id, "FAILED", failure.cause, clock, error=failure.error)
    stores.measures.add("FailTrainingFailed", reason=failure.error)
    return failure


def _is_its_own(stores: RoundStores, training_id: str, execution_arn: str) -> bool:
    """Return whether the training is this execution's. It counts as such if it failed before its record was written."""
    record = find_record(stores.runs, keys.training_file(training_id, keys.TRAINING_FILE), TrainingRecord)
    return record is None or record.execution_arn == execution_arn
