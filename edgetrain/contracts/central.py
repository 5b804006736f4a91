"""The messages and records of central training, in which one SageMaker job trains on all data.

The state machine `CentralTraining` takes a `TrainingInput`. StartTraining writes the `TrainingRecord`, and returns the
job's request. The job's archive has a `TrainedModel`. ScoreModel compares it with the live version (`ScoredModel`),
RegisterModel publishes it, and PromoteModel or RejectModel ends with the `TrainingOutcome`. Between the steps, mostly
the training's id travels.

The steps are in `server/central/`, each in the module of its name; RejectModel and FailTraining are in `ending.py`. The
records that are named by a file, such as `training.json`, are stored in RunsBucket. A task's *pointer* is the object
`served.json`, which names its live version. An *execution* is one run of the state machine, and a request's `input` is
*unchecked* if it is the JSON with which the execution was started, which may be invalid.

`optional()` and `exclude_if` leave a field out of the JSON while it has its default. `SINGLE_EXAMPLES` marks a field
that shows single examples, and that is emptied before more people may read the record (`single_examples.py`).
"""

from typing import Annotated, Any, Final, Literal

from pydantic import Field, model_validator

from edgetrain import limits
from edgetrain.contracts.base import Contract, Identifier, Sha256, VersionOrLive, optional
from edgetrain.contracts.quality import SeenPicture
from edgetrain.contracts.results import ModelResults, ShownPart
from edgetrain.contracts.single_examples import SINGLE_EXAMPLES
from edgetrain.contracts.tasks import Carried, Thresholds
from edgetrain.contracts.training_settings import CentralOptimizer, TrainingDefaults
from edgetrain.contracts.verdicts import InterfaceChange
from edgetrain.contracts.yardsticks import ReleaseTerms, Yardstick
from edgetrain.migrations.records.runs import read_promotion, read_scored_model, read_trained_model

ImageChoice = Literal["worst", "first"]
#: Metrics that a training job prints -> the pattern by which SageMaker finds them (`MetricDefinitions` of
#: CreateTrainingJob).
JOB_METRICS: Final = {
    name: rf"\b{name}=([0-9.eE+-]+)"
    for name in (
        "train_loss",
        *(
            f"{part}_{metric}"
            for part in ("validation", "test")
            for metric in ("loss", "accuracy", "ap50", "ap", "f1_score", "mean_absolute_error", "r2_score")
        ),
    )
}
#: Parameters of a job, which the state machine passes from StartTraining to SageMaker's CreateTrainingJob.
JOB_FIELDS: Final = (
    "TrainingJobName",
    "AlgorithmSpecification",
    "RoleArn",
    "HyperParameters",
    "InputDataConfig",
    "OutputDataConfig",
    "CheckpointConfig",
    "ResourceConfig",
    "StoppingCondition",
    "EnableManagedSpotTraining",
    "Tags",
)


class TrainedFile(Contract):
    """A file in `model.tar.gz`, with its path in the archive."""

    name: str
    sha256: Sha256
    size: int = Field(ge=0)


class TrainedModel(Contract):
    """`manifest.json` of `model.tar.gz`.

    `metrics` are those of the selected epoch: those of the test set by their own names,
    and those of training and validation by their names in `history`, which has the metrics of every epoch.
    """

    format: Literal[1] = 1
    task: Identifier
    model: str
    files: tuple[TrainedFile, ...]
    metrics: dict[str, float]
    history: tuple[dict[str, float], ...]
    hyperparameters: dict[str, Any]
    #: Sentences about what the model has taken over from its base version, if the task has changed since.
    carried: Carried = ()
    # For a detector: the score below which a detection is doubtful.
    doubt_score: float | None = Field(default=None, exclude_if=lambda score: score is None)
    quality: ModelResults | None = optional()

    _read = model_validator(mode="before")(read_trained_model)


class TrainingInput(Contract):
    """The input of a central training. Only `task` is required.

    A task may have its own defaults (`TrainingDefaults`).
    """

    task: Identifier
    model: Identifier | None = Field(default=None, description="The task's model to train (default: the first).")
    epochs: int = Field(default=40, ge=1, le=10_000)
    batch_size: int = Field(
        default=32, ge=1, le=65_536, description="Examples per training step, for each GPU or for all processors."
    )
    learning_rate: float = Field(default=0.002, gt=0, le=10)
    optimizer: CentralOptimizer | None = optional(
        "`adam`, or `muon`, which needs fewer steps (default: `adam`, or as the model says)."
    )
    patience: int = Field(
        default=8,
        ge=0,
        le=10_000,
        description=(
            "Stop after this many epochs without a better validation loss. 0: train all epochs, and keep the last."
        ),
    )
    mirror: bool = Field(default=False, description="Also train on horizontally flipped images.")
    views: bool | None = Field(
        default=None,
        exclude_if=lambda wanted: wanted is None,
        description=(
            "For detectors: train on a new random view of each image in each epoch (default: as the model says)."
        ),
    )
    tune_backbone: bool = Field(
        default=False,
        exclude_if=lambda wanted: not wanted,
        description="Also train the model's frozen layers, at a lower learning rate.",
    )
    seed: int = Field(default=7, ge=0, lt=2**31)
    instance_type: str | None = Field(
        default=None,
        pattern=r"^ml\.[a-z0-9-]+\.[a-z0-9]+$",
        description="SageMaker instance type (default: that of the deployment).",
    )
    instance_gigabytes: int = Field(default=30, ge=1, le=16_384, description="Size of the instance's disk.")
    max_seconds: int = Field(default=4 * 3600, ge=60, le=limits.SAGEMAKER_TRAINING_SECONDS)
    spot: bool = Field(default=False, description="Use spot instances: cheaper, but they can be interrupted.")
    base_version: VersionOrLive | None = Field(
        default=None, description="Start from the weights of this version, or of the `live` one."
    )
    # *Feedback* is images with labels that users or devices have sent to the API.
    min_feedback: int | None = Field(
        default=None,
        ge=1,
        description="Also train on accepted feedback; do nothing if fewer images than this are new.",
    )
    margin: float = Field(
        default=0, ge=0, le=1, description="How much worse than the live version the new one may be to replace it."
    )
    accept_interface_change: bool | None = optional(
        "Whether the result may go live with another interface. "
        "Default: unless it would refuse input that the live version answers."
    )
    # A schedule is a rule by which the function RunSchedules retrains a task without an operator.
    release_terms: ReleaseTerms | None = optional("Set by a schedule: what else the result needs to go live.")
    training_id: Identifier | None = None


class StartTrainingRequest(Contract):
    """The request of StartTraining. `input` is the execution's own, unchecked."""

    execution_arn: str
    execution_name: str
    input: Any


class TrainingRequest(Contract):
    """The request of all steps after the first."""

    training_id: Identifier


class TrainingRecord(Contract):
    """`training.json`: the input with all defaults filled in, and the exact versions that the training uses.

    `defaults` are the task's own, and `archive_key` names the parts of the task that the job gets from ModelsBucket.
    """

    training_id: Identifier
    task: Identifier
    input: TrainingInput
    #: The data set that the job trains on. It stays the same if newer data are imported meanwhile.
    dataset_id: Identifier
    job_name: str
    execution_arn: str
    created_at: str
    code_version: str
    defaults: TrainingDefaults | None = Field(default=None, exclude_if=lambda defaults: defaults is None)
    archive_key: str | None = Field(default=None, exclude_if=lambda key: key is None)
    #: The `format` of the `task.json` of the task's program, which the version gets, too.
    spec_format: Literal[1, 2] | None = Field(default=None, exclude_if=lambda number: number is None)
    #: The model for which a detector's images were imported.
    model: str | None = Field(default=None, exclude_if=lambda model: model is None)
    #: The live version at the start. ScoreModel needs it if that version was rolled out to devices but not promoted,
    #: because that step has no permission to read roll-outs.
    live_version: int | None = Field(default=None, exclude_if=lambda version: version is None)


class StartedTraining(Contract):
    """StartTraining's reply.

    `job` is the request of SageMaker's CreateTrainingJob, or null if there are no new data to train on.
    """

    training_id: Identifier
    #: False if there are no new data, so that no job starts.
    is_due: bool
    job: dict[str, Any] | None


class ScoredModel(Contract):
    """`scored.json`: the new model and the live one on the same test examples.

    `live_metrics` is None if no version is live, or if it cannot be compared. `why` explains the decision.
    """

    training_id: Identifier
    metrics: dict[str, float]
    #: The new model's result for each class, by the class's name.
    by_class: dict[str, float] = Field(default_factory=dict)
    carried: Carried = ()
    live_version: int | None
    live_metrics: dict[str, float] | None
    #: Like `by_class`, for the live version.
    live_by_class: dict[str, float] = Field(default_factory=dict)
    is_good_enough: bool
    why: str
    #: True if the model is held back for a person to look at, and not simply rejected.
    needs_person: bool = Field(default=False, exclude_if=lambda needs: not needs)
    #: True if it is worse than the live version or a constant box, so that a promotion by hand has to be forced.
    needs_force: bool = Field(default=False, exclude_if=lambda needs: not needs)
    yardstick: Yardstick | None = optional("If it is good enough: what its successors will have to reach.")
    #: How the new model's input and answers differ from the live version's, such as other columns or classes.
    interface_change: InterfaceChange | None = optional()
    #: The metrics of each epoch, as the job printed them.
    history: tuple[dict[str, float], ...] = ()
    #: Some of a detector's images.
    pictures: Annotated[tuple[SeenPicture, ...], SINGLE_EXAMPLES] = ()
    #: Whether they are those with most errors, or simply the first.
    image_choice: ImageChoice = "worst"
    #: The part of the data set from which the `pictures` come: `validation` or `test`.
    images_of: ShownPart = Field(default="test", exclude_if=lambda part: part == "test")
    quality: ModelResults | None = optional()
    #: A decision threshold for each class, in the order of the labels.
    thresholds: Thresholds | None = optional(
        "Those that an operator has chosen for the base version, if they are kept."
    )
    remarks: tuple[str, ...] = Field(
        default=(),
        exclude_if=lambda remarks: not remarks,
        description="What has become of the thresholds of the live or the base version.",
    )

    _read = model_validator(mode="before")(read_scored_model)


class RegisteredModel(Contract):
    """RegisterModel's reply."""

    training_id: Identifier
    task: Identifier
    version: int
    is_good_enough: bool
    why: str
    #: True if it is good enough, but its schedule promotes it only after the last stage of its roll-out.
    awaits_stages: bool = Field(default=False, exclude_if=lambda awaits: not awaits)


class PromoteModelRequest(Contract):
    """The version that is to become the live one."""

    training_id: Identifier
    task: Identifier
    version: int


class Promotion(Contract):
    """The reply of PromoteModel: the state of a promotion. The initial state is also stored as `promotion.json`.

    `before` is the exact content of the previous pointer. `endpoint` is None if the task has none.
    """

    training_id: Identifier
    task: Identifier
    version: int
    endpoint: str | None
    before: str | None = None
    #: `promotion.json` always has CHANGING. A reply has one of the other two, and `why` explains a rejection.
    state: Literal["CHANGING", "PROMOTED", "REJECTED"] = "CHANGING"
    why: str | None = None

    _read = model_validator(mode="before")(read_promotion)


class RejectModelRequest(Contract):
    """The request of RejectModel. `why` is the explanation of ScoreModel or PromoteModel."""

    training_id: Identifier
    version: int
    why: str
    #: The reply of the state before.
    decision: RegisteredModel | Promotion


class FailTrainingRequest(Contract):
    """The error that was caught. `input` is the execution's own, unchecked."""

    execution_arn: str
    execution_name: str
    input: Any
    error: str
    cause: str


class TrainingOutcome(Contract):
    """`outcome.json`: the result of a training.

    `why` explains it, and `error` is the error's name if the training failed.
    """

    training_id: Identifier
    status: Literal["PROMOTED", "REJECTED", "FAILED"]
    version: int | None = None
    why: str
    error: str | None = None
    ended_at: str


# The request of WriteTrainingReport, which stores the training's report.
class WriteTrainingReportRequest(Contract):
    """An execution that is about to end; `input` is its own, unchecked."""

    execution_name: str
    input: Any
