"""JSON documents about federated runs: what was run, planned, verified and reported.

They are the output of commands with `--json`, and the source of the schemas in docs/reference/, so users read the
classes' docstrings and descriptions. A field with `optional` defaults to None, and is then left out of the JSON;
`exclude_if` leaves a field out on its own condition. `Carried` and `TrainerSettings` bring their descriptions with
them.

A *trainer* is a user's own training code. A *learner*, such as boosted trees, learns from sums over the examples in
place of averaged weights. A round is *closed* once its next model and its record `closed.json` are written.
"""

from typing import Literal

from pydantic import Field

from edgetrain.contracts import (
    ClientKind,
    ClientSettings,
    MetricSpread,
    NumberFormat,
    PrivacyCondition,
    PrivacyLoss,
    ReportedRound,
    RoundNumber,
    RunInput,
    RunPromotion,
    Sha256,
    SiteNeeds,
    StatePointer,
)
from edgetrain.contracts.base import Document, optional
from edgetrain.contracts.baselines import Baselines
from edgetrain.contracts.coefficients import Coefficients
from edgetrain.contracts.estimates import PlanDocument
from edgetrain.contracts.evaluations import Evaluation
from edgetrain.contracts.executions import Status
from edgetrain.contracts.listed.runs import BriefRun
from edgetrain.contracts.metrics import ABOUT_MEANS
from edgetrain.contracts.tasks import Carried
from edgetrain.contracts.trainers import TrainerSettings
from edgetrain.contracts.verdicts import Verdict


class UpdateDocument(Document):
    """An accepted update of a round."""

    client: str
    key: str = Field(
        description=(
            "Key in RunsBucket. The object has safetensors: deltas in the run's format (docs/reference/protocol.md)."
        )
    )
    version_id: str = Field(description="S3 version of the object that was aggregated.")
    num_examples: int
    sha256: Sha256
    kind: ClientKind = Field(description="Type of client: a Lambda function, an enrolled device, a browser, or a site.")


class RefusedDocument(Document):
    """A client whose update was refused or is missing."""

    client: str
    error: str = Field(description="Class name of the reason (docs/reference/errors.md).")
    message: str
    kind: ClientKind


class RoundDocument(Document):
    """One closed round."""

    round: RoundNumber
    metrics: dict[str, float] = Field(
        description="Metrics of the next global model on the test set; empty before the evaluation."
    )
    client_means: tuple[str, ...] = Field(default=(), description=ABOUT_MEANS)
    client_metrics: dict[str, MetricSpread] = Field(
        description="Each metric over the clients' own test sets (`evaluation_clients`); empty if no client evaluates."
    )
    personal_metrics: dict[str, MetricSpread] = Field(
        default_factory=dict, description="In a personalised run: the same for each client's own model."
    )
    accuracy: float | None = Field(description="metrics.accuracy, if the task has it.")
    loss: float | None = Field(description="metrics.loss.")
    train_loss: float | None = Field(description="Mean training loss of the clients.")
    train_metrics: dict[str, float] = Field(
        default_factory=dict,
        exclude_if=lambda figures: not figures,
        description="The figures that a trainer's `train` reports, as means over the clients that share them.",
    )
    examples: int = Field(description="Number of examples of the accepted updates.")
    global_key: str = Field(description="Key of the model at the start of the round, in RunsBucket.")
    global_sha256: Sha256
    next_global_key: str = Field(description="Key of the resulting model, in RunsBucket.")
    next_global_sha256: Sha256
    number_format: NumberFormat = Field(description="Fixed-point format of the round's sums.")
    client_learning_rate: float = Field(description="Learning rate of the clients in this round.")
    server_learning_rate: float = Field(description="Learning rate of the server in this round.")
    state: tuple[StatePointer, ...] = Field(
        description=(
            "State of the strategy after the round, in RunsBucket, as raw little-endian float64; empty for fedavg."
        )
    )
    updates: tuple[UpdateDocument, ...]
    refused: tuple[RefusedDocument, ...]
    seconds: float = Field(
        description=(
            "Duration from the selection of clients to the evaluation, "
            "or to the end of aggregation without an evaluation."
        )
    )
    reported: ReportedRound | None = Field(
        default=None,
        description=(
            "The metrics that sites or devices have reported for the round's model; "
            "without a test set they are `metrics`."
        ),
    )
    metrics_deviation: float | None = Field(
        default=None,
        description="The standard deviation of the noise in `metrics`; null if there is none, or it is unknown.",
    )
    devices_wanted: int = Field(
        default=0, description="Number of updates of devices and browsers that the round has waited for."
    )
    missing_devices: tuple[str, ...] = Field(
        default=(),
        exclude_if=lambda names: not names,
        description=(
            "With fewer updates than that: the names of up to 20 devices that have not come. A private run names none."
        ),
    )
    epsilon: float | None = Field(
        default=None, description="Privacy loss per client of a private run, from its first round to this one."
    )
    privacy_loss: PrivacyLoss | None = Field(
        default=None,
        description=(
            "Privacy loss of the round's model, including its task and base versions; null if it has no epsilon."
        ),
    )
    example_epsilon: float | None = Field(
        default=None,
        description="The model's privacy loss per example, including its task and base versions; null if it has none.",
    )


class ModelDocument(Document):
    """The published model of a run. All fields except `task` are null before it is published."""

    task: str
    version: int | None = None
    round: int | None = Field(default=None, description="The round whose model it is.")
    stopped_because: str | None = optional("Set if `patience` or convergence has ended the run before its last round.")
    manifest_key: str | None = Field(default=None, description="Key of the manifest, in ModelsBucket.")
    key: str | None = Field(default=None, description="Key of the weights, in ModelsBucket.")
    sha256: Sha256 | None = Field(default=None, description="SHA-256 of the weights.")
    metrics: dict[str, float] | None = None
    client_means: tuple[str, ...] | None = Field(default=None, description=ABOUT_MEANS)
    promotion: RunPromotion | None = Field(
        default=None,
        exclude_if=lambda promotion: promotion is None,
        description="With `promote`: whether the version was promoted, and why.",
    )
    verdict: Verdict | None = optional("How good the model is.")
    coefficients: Coefficients | None = optional("The table of a regression.")


class RunDocument(Document):
    """`edgetrain federate --json`, `edgetrain runs show RUN --json`."""

    run_id: str
    execution_arn: str = Field(description="The latest execution of the run.")
    status: Status
    error: str | None = Field(default=None, description="Class name of the error, if the run failed.")
    cause: str | None = Field(default=None, description="Message of the error.")
    created_at: str
    deleted_at: str | None = optional("When `edgetrain prune` deleted it. Only its records are left.")
    runs_bucket: str = Field(description="Bucket of all keys below, except those of the model.")
    models_bucket: str
    dataset_id: str
    program_id: str
    input: RunInput = Field(description="The run's input, including all defaults.")
    client: ClientSettings = Field(
        description="Training settings of the clients: those of the task, overridden by those of the run."
    )
    trainer_settings: TrainerSettings = None
    statistics: tuple[str, ...] = Field(
        default=(),
        description=(
            "Tensors that the server's optimizer does not change: moving means and variances, "
            "and a strategy's auxiliary tensors."
        ),
    )
    model: ModelDocument
    rounds: tuple[RoundDocument, ...]
    evaluation: Evaluation | None = optional("The results of a run without rounds, which publishes no model.")
    notes: tuple[str, ...] = Field(
        default=(), description="In a simulation: each row, column and file of the data that was left out."
    )
    privacy: tuple[PrivacyCondition, ...] = Field(
        default=(), description="For a private run: what its epsilon has to cover, and whether it does."
    )
    baselines: Baselines | None = optional("In a simulation: what federating is worth.")
    carried: Carried = ()
    masks_note: str | None = optional(
        "If masks are the run's default, as with a learner: that it has them, or why it has not."
    )
    site_needs: SiteNeeds | None = Field(
        default=None,
        description="What the run has got because its sites require it, and what it takes of their budgets.",
    )


class StartedDocument(Document):
    """`edgetrain federate --detach --json`."""

    run_id: str
    execution_arn: str


class RunSummary(BriefRun):
    """A line of `edgetrain runs list`."""

    error: str | None = Field(default=None, description="Class name of the error, if the run failed.")
    execution_arn: str


class RunsDocument(Document):
    """`edgetrain runs list --json`, newest first."""

    runs: tuple[RunSummary, ...]


class VerifiedRound(Document):
    """Result of the verification of a round."""

    round: RoundNumber
    updates: int = Field(description="Number of updates according to the round's record.")
    recomputed: bool = Field(
        description="True if record, model and state were recomputed from the updates with identical bits."
    )
    chained: bool = Field(description="True if the record could be read, with the SHA-256 of the previous records.")
    closed_sha256: Sha256 | None = Field(description="SHA-256 of the round's closed.json; null if it is missing.")
    is_summed: bool = Field(
        default=False,
        description=(
            "True if the noise of a private round was not recomputed, and the sums of its updates are identical."
        ),
    )
    deleted: str | None = Field(
        default=None,
        description="Why the round can no longer be recomputed, if its updates expired or a client was erased.",
    )


class FindingDocument(Document):
    """An object that is missing, altered or different."""

    code: Literal["missing", "unreadable", "altered", "differs"] = Field(
        description=(
            "The object is missing; is not a valid record; differs from its recorded SHA-256; "
            "or differs from the recomputed one."
        )
    )
    key: str = Field(description="Key in RunsBucket, or in ModelsBucket if it starts with programs/.")
    message: str
    round: RoundNumber | None = Field(description="Null if the object belongs to the whole run.")
    client: str | None = Field(description="The client, if the object is an update.")
    version_id: str | None = Field(description="S3 version of the update.")
    byte: int | None = Field(
        description="Offset of the first different byte; null if only the expected SHA-256 is known."
    )


class VerifiedRunDocument(Document):
    """`edgetrain verify --json`."""

    run_id: str
    verified: bool = Field(description="True if there are no findings, and every closed round was recomputed.")
    chained: bool = Field(description="True if the records of all rounds form a hash chain.")
    head_sha256: Sha256 | None = Field(
        description="SHA-256 of the last closed.json. With a hash chain, it covers all records."
    )
    rounds: tuple[VerifiedRound, ...]
    findings: tuple[FindingDocument, ...]


class ReportDocument(Document):
    """`edgetrain report --json`."""

    runs: tuple[str, ...] = Field(description="Ids of the runs, or the id of one central training.")
    file: str = Field(description="Absolute path of the report.")
    size: int = Field(description="Size in bytes.")


#: File name in docs/reference/ -> the document.
RUN_DOCUMENTS: dict[str, type[Document]] = {
    "run": RunDocument,
    "plan": PlanDocument,
    "started": StartedDocument,
    "runs": RunsDocument,
    "report": ReportDocument,
    "verified_run": VerifiedRunDocument,
}
