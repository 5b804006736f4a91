"""The requests and replies of the steps of the state machine `FederatedTraining`, in their order.

They have only ids, keys and counts, and never weights: a state's payload is small, and is kept in the execution's
history. Each step reads everything else from the run's stored records (`records.py`, `rounds.py`).

In a round, SelectClients draws the *cohort*, the clients that take part. Those that Lambda functions train are divided
into *batches*, which are the items of *the map*, a Distributed Map state that invokes TrainClient for each. A *run
without rounds* only evaluates an existing version. `optional` and `exclude_if` leave a field out of the JSON while it
has its default, so the state machine has to test whether it is present.
"""

from typing import Any, Final, Literal

from pydantic import Field, field_validator

from edgetrain.contracts.base import Contract, Identifier, RoundNumber, optional
from edgetrain.contracts.rounds import ClientBatch


class StartRunRequest(Contract):
    """The request of StartRun. `input` is the execution's own, unchecked."""

    execution_arn: str
    execution_name: str
    input: Any


#: An input field with a name defined by AWS: Step Functions' console uses it to link the two executions.
STARTED_BY: Final = "AWS_STEP_FUNCTIONS_STARTED_BY_EXECUTION_ID"


class ContinuedRun(Contract):
    """The input of an execution that takes over a run from the execution `started_by`."""

    run_id: Identifier
    started_by: str = Field(alias=STARTED_BY)


class LastEvaluation(Contract):
    """The round whose model sites or devices evaluate at the end of a run, and how long the run waits for them."""

    round: RoundNumber
    seconds: int


class RunPosition(Contract):
    """The position of a run: the next round to run, or none. With `hand_over`, a new execution is to run it."""

    run_id: Identifier
    next_round: int = Field(ge=1)
    more_rounds: bool
    # Step Functions ends an execution after 25,000 history events, so a long run continues in further executions.
    hand_over: bool = False
    #: True if each of the run's rounds must reserve a share of a privacy budget first. It is omitted for other runs.
    is_private: bool = Field(default=False, exclude_if=lambda is_private: not is_private)
    # Present after the last round, if sites or devices are to evaluate the model.
    last_evaluation: LastEvaluation | None = optional()


class RoundRequest(Contract):
    """The request of SelectClients, SealRound, CloseRound and EvaluateModel.

    With `is_last`, it is about the evaluation by sites or devices at the end of the run.
    """

    run_id: Identifier
    round: RoundNumber
    is_last: bool = Field(default=False, exclude_if=lambda is_last: not is_last)

    @property
    def work(self) -> Literal["train", "evaluate"]:
        """Return the work of sites or devices that the request is about."""
        return "evaluate" if self.is_last else "train"


class SelectedCohort(Contract):
    """SelectClients' reply: the location of the map's items, and the deadline (seconds since 1970, UTC).

    `devices`: the number of device updates that the round waits for, and `device_wait_seconds` the maximum wait.
    `device_silence_seconds` is the maximum wait without any sign of a device; it applies only if it is shorter.
    `deadline_at` is the deadline as a timestamp, which a state machine can compare.
    A throttled batch pauses for a random time below `pause_seconds`.
    """

    run_id: Identifier
    round: RoundNumber
    # The key in RunsBucket of the JSON list of batches, of which the map trains `max_concurrency` at a time.
    # `timeout_seconds` limits one invocation of TrainClient.
    batches_key: str
    max_concurrency: int
    timeout_seconds: int
    deadline: float
    deadline_at: str
    pause_seconds: int
    devices: int
    device_wait_seconds: int
    device_silence_seconds: int
    #: Present only if functions have no client to train, so that the state machine skips its map.
    no_batches: bool = Field(default=False, exclude_if=lambda is_empty: not is_empty)


class InviteDevicesRequest(RoundRequest):
    """The request to open a round to devices or sites.

    With `task_token`, its holder tells Step Functions that there are enough updates.
    """

    task_token: str


class TrainClientRequest(Contract):
    """One item of the map. `attempt` counts the state machine's retries from 0."""

    run_id: Identifier
    round: RoundNumber
    batch: ClientBatch
    deadline: float
    attempt: int = Field(default=0, ge=0)


class BatchOutcome(Contract):
    """The output of one item of the map: whether Lambda throttled the batch for more than a moment."""

    # The batch's position in the map. A batch that has failed has an empty output, and so None.
    index: int | None = None
    throttled: bool = False


class SealRoundRequest(RoundRequest):
    """The round to seal, with the outputs of the map that trained its clients."""

    batches: tuple[BatchOutcome, ...] = ()

    @field_validator("batches", mode="before")
    @classmethod
    def _outcomes(cls, outputs: Any) -> Any:
        """Keep only the fields of `BatchOutcome`. Step Functions has its own for a failed or stopped item."""
        if not isinstance(outputs, list):
            return outputs
        described = (output for output in outputs if isinstance(output, dict))
        return tuple(
            {name: output[name] for name in BatchOutcome.model_fields if name in output} for output in described
        )


class SealedReply(Contract):
    """SealRound's reply: the tiles to sum, and how many of them at the same time."""

    run_id: Identifier
    round: RoundNumber
    tiles: tuple[int, ...]
    max_concurrency: int


class AggregateTileRequest(Contract):
    """The tile of the sealed round to sum."""

    run_id: Identifier
    round: RoundNumber
    tile: int = Field(ge=0)


class PublishModelRequest(Contract):
    """The request to publish the run's last global model."""

    run_id: Identifier


class PublishedModel(Contract):
    """PublishModel's reply, and the execution's output. `promote` is present if PromoteResult has yet to decide."""

    run_id: Identifier
    task: Identifier
    version: int
    manifest_key: str
    promote: bool = Field(default=False, exclude_if=lambda wanted: not wanted)
    metrics: dict[str, float] | None = optional("What a run without rounds has measured.")
    # The state MeasureVersion runs this input, if the new and the live version have to be measured for a comparison.
    evaluation: dict[str, Any] | None = optional("The input of a run without rounds that PromoteResult needs first.")


class PromoteResultRequest(Contract):
    """A run's published version. `error` names the error with which its promotion has failed."""

    run_id: Identifier
    version: int
    error: str | None = optional()
    # Present if that state has failed, so that PromoteResult has to decide without the comparison.
    failed_evaluation: dict[str, str | None] | None = optional("The `Error` and any `Cause` of MeasureVersion.")


class FailRunRequest(Contract):
    """The error that a `Catch` received."""

    execution_arn: str
    input: Any = None
    # `error` and `cause` are the `Error` and `Cause` of Step Functions. `input` is the execution's own, unchecked.
    error: str = "States.Unknown"
    cause: str = ""


class RunFailure(Contract):
    """The execution's own error and cause, in readable form."""

    error: str
    cause: str


class WriteReportRequest(Contract):
    """An execution that is about to end, with its own input, unchecked."""

    execution_arn: str
    input: Any = None


class WrittenReport(Contract):
    """WriteReport's reply: the report's key in RunsBucket, or None if the execution belongs to no run."""

    key: str | None
