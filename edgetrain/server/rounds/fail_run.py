"""FailRun: describe in one sentence why a run ended, and record it.

The state machine goes to this state after any error that it does not handle. The request has the `error` and the
`cause` that Step Functions caught, and the execution's ARN and original input. Afterwards the report is written, and
the execution fails with the error and the cause that are returned here.
"""

from contextlib import suppress
from typing import Any, Final

from edgetrain import errors
from edgetrain.contracts import STARTED_BY, FailRunRequest, RunFailure, RunRow
from edgetrain.ids import run_id_from
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.causes import failure_of

#: The names of the errors with which StartRun refuses what a user has asked for.
REFUSALS: Final = frozenset(
    error.__name__
    for error in (
        *(errors.InvalidRunInput, errors.RunInputDiffers, errors.PrivacyBudgetSpent, errors.SpendingUnconfirmed),
        *(errors.TaskNotFound, errors.TaskNotBuilt, errors.TaskChanged, errors.DataNotFound, errors.ModelNotFound),
    )
)


def fail_run(stores: RoundStores, request: FailRunRequest) -> RunFailure:
    """Mark the run as failed, and return the error and the cause with which the execution should end.

    The run's row in the state table is changed only if it names this execution. An execution that was refused, because
    a run with this id has another input, must not mark that run as failed.
    """
    # The cause may be JSON that wraps the message of a function or of a nested execution. This unwraps it.
    failure = failure_of(request.error, request.cause)
    run_id = resolve_run_id(request.execution_arn, request.input)

    def mark_failed(row: RunRow) -> RunRow:
        if row.execution_arn != request.execution_arn:
            return row
        return row.model_copy(update={"status": "FAILED", "error": failure.error, "cause": failure.cause})

    has_begun = False
    with suppress(errors.RunNotFound):  # it failed before the run was created
        has_begun = stores.state_table.change_run(run_id, mark_failed).execution_arn == request.execution_arn
    # A long run continues in a nested execution, whose input has the field `STARTED_BY`. Its failure also fails the
    # execution that waits for it. Only that one adds the CloudWatch metric, so that the run is counted once.
    was_handed_over = isinstance(request.input, dict) and STARTED_BY in request.input
    if not was_handed_over:
        stores.measures.add("FailRunFailed", reason=failure.error)
        # The alarm for failed runs subtracts these.
        if not has_begun and failure.error in REFUSALS:
            stores.measures.add("FailRunRefused")
    return failure


def resolve_run_id(execution_arn: str, execution_input: Any) -> str:
    """Return the run id in the execution's input, or else the one derived from the execution's name.

    The input may be any JSON, because it may be what made the run fail, and the run need not exist. WriteReport uses
    this function, too.
    """
    named = execution_input.get("run_id") if isinstance(execution_input, dict) else None
    return str(named or run_id_from(execution_arn.rsplit(":", 1)[-1]))
