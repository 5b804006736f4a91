"""The results of the Python API, which the commands also print with `--json`.

This file has those about data, tasks, central trainings and the cloud; each other topic has its own file. Their
schemas in docs/reference/ are generated from these classes (`make generate`).

The classes' docstrings and the fields' descriptions become part of those schemas. A field made with `optional` is left
out of the JSON while it is None.

A task's *program* is its compiled model for training. A *central training* is a SageMaker job on all imported examples.
It publishes a *version*, which is *promoted* if it becomes the *live* one, with which the endpoint answers. A *trainer*
is a task's own training code. The *embedded cloud* imitates AWS on the user's machine.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal, Self

from pydantic import Field, PrivateAttr
from pydantic.json_schema import SkipJsonSchema

from edgetrain.contracts import (
    ClientSettings,
    Kind,
    TrainingInput,
)
from edgetrain.contracts.base import Document, optional
from edgetrain.contracts.executions import TrainingStatus
from edgetrain.contracts.listed.trainings import ABOUT_TRAINING_STATUS, TrainingEntry
from edgetrain.contracts.tasks import Carried
from edgetrain.contracts.verdicts import InterfaceChange, Verdict
from edgetrain.errors import UsageError


class ImportDocument(Document):
    """`edgetrain data import --json`."""

    task: str
    dataset_id: str
    data_bucket: str
    index_key: str
    source: str = Field(description="LEAF, npz, csv, generated, or split for the task's own data, split over clients.")
    clients: int
    examples: int
    test_examples: int
    validation_examples: int = Field(default=0, description="A detector's images for choosing its score threshold.")
    examples_per_client: dict[str, int]
    examples_per_label: dict[str, int] = Field(
        description=(
            "Number of training examples by label, in the order of the class numbers. "
            "For a detector: objects, not images."
        )
    )
    notes: tuple[str, ...] = Field(description="Notes about the import, such as skipped parts of files.")
    model: str = Field(default="", description="The task's model that new runs and trainings use.")
    program_id: str
    program_uploaded: bool = Field(description="False if ModelsBucket already had this program.")
    is_text: bool = Field(default=False, exclude=True, description="Whether the labels are the characters of texts.")

    def describe_sizes(self) -> str:
        """Return the numbers of examples and clients in words."""
        sizes = self.examples_per_client.values()
        clients = f"{self.clients:,} clients ({min(sizes):,} to {max(sizes):,} each)" if len(sizes) > 1 else "1 client"
        words = f"{self.examples:,} examples of task {self.task} for {clients}, {self.test_examples:,} in the test set"
        return f"{words}, {self.validation_examples:,} for validation" if self.validation_examples else words


class HoldOutDocument(Document):
    """`edgetrain data hold-out --json`."""

    task: str
    dataset_id: str = Field(description="Id of the new data set, which is now the current one.")
    clients: int
    examples: int = Field(description="Number of training examples.")
    tested_clients: int = Field(description="Number of clients with their own test set.")
    tested_examples: int = Field(description="Number of examples in these test sets.")


class ErasedDocument(Document):
    """`edgetrain data erase --json`."""

    task: str
    client: str
    deleted_objects: int = Field(description="Number of objects that this call deleted, each with all its versions.")
    retired_datasets: tuple[str, ...] = Field(
        description="Data sets that had the client. Their runs cannot be resumed."
    )
    dataset_id: str | None = Field(description="The task's current data set; null if it has none left.")
    clients: int = Field(description="Number of clients in the current data set.")
    rounds: dict[str, tuple[int, ...]] = Field(
        description="For each run, the rounds in which the client's update was erased."
    )
    emptied_rounds: dict[str, tuple[int, ...]] = Field(
        default_factory=dict,
        description="For each run, the rounds that have lost all updates or their model, and cannot be verified.",
    )
    exposing_versions: tuple[int, ...] = Field(
        default=(),
        description="Versions from which the client's update can be computed, as no other round or client hides it.",
    )
    trainings: tuple[str, ...] = Field(description="Central trainings that used the client's examples.")
    changed_versions: tuple[int, ...] = Field(
        default=(), description="Versions from whose files this call removed test examples."
    )
    runs_with_values: tuple[str, ...] = Field(
        default=(),
        description=(
            "Runs of trees without a `min_group`, whose rounds' models may still list the client's values. "
            "`prune --run` deletes them."
        ),
    )
    stray_files: tuple[str, ...] = Field(
        default=(),
        description="Files that this call removed from the task's archives, because only its data had named them.",
    )


class TaskSetting(Document):
    """A setting of a task's training."""

    name: str
    value: str = Field(description="As it is shown.")
    origin: str = Field(description="`the task`, `compile`, `the model` (its shapes), or `default`.")


class TaskDocument(Document):
    """`edgetrain tasks show --json`, and an entry of `edgetrain tasks list --json`."""

    name: str
    title: str
    models: tuple[str, ...] = Field(description="The default first.")
    labels: tuple[str, ...]
    example_shape: tuple[int, ...] = Field(description="Empty if the task's trainer reads its own data.")
    client: ClientSettings
    kind: Kind = Field(description="Kind of prediction.")
    loss: str = Field(description="Keras name of the loss; `own` for a function of the task.")
    metrics: tuple[str, ...] = Field(description="Reports and targets use the first one.")
    sent: int | None = Field(
        default=None,
        description="Number of parameters in a client's update; null if it is unknown before the model is built.",
    )
    frozen: int | None = Field(
        default=None, description="Number of parameters in frozen layers, which are not sent; null if it is unknown."
    )
    engine: Literal["native", "litert", "trainer", "trees", "regression"] | None = Field(
        default=None,
        description=(
            "Training engine of the first model on this machine; null before its program is built, and in lists."
        ),
    )
    settings: tuple[TaskSetting, ...] = ()


class TasksDocument(Document):
    """`edgetrain tasks list --json`."""

    tasks: tuple[TaskDocument, ...]


class NewTaskDocument(Document):
    """`edgetrain tasks new --json`."""

    task: str
    file: str


class TaskUpdateDocument(Document):
    """`edgetrain tasks update --json`: what is added and removed, and the file's changes as a unified diff."""

    task: str
    file: str
    # These three are what is added: classes, categories by their column's name, and columns.
    classes: tuple[str, ...]
    categories: dict[str, tuple[str, ...]]
    columns: tuple[str, ...]
    removed_columns: tuple[str, ...]
    diff: str
    # False after a dry run, and if nothing has changed.
    written: bool


class BuildDocument(Document):
    """`edgetrain tasks build --json`."""

    task: str
    model: str
    program_id: str
    parameters: int
    folder: str
    files: tuple[str, ...]
    uploaded_to: str | None = Field(description="Name of ModelsBucket, or null if nothing was uploaded.")
    #: Why nothing was uploaded. It is not part of the JSON document.
    not_uploaded: SkipJsonSchema[str | None] = Field(default=None, exclude=True)


class TrainDocument(Document):
    """`edgetrain train --local --json`: central training on this machine."""

    task: str
    metrics: dict[str, float] = Field(description="Metrics on the same test set as for a federation.")
    seconds: float
    folder: str = Field(description="Folder with the same layout as /opt/ml in a SageMaker training job.")
    notes: tuple[str, ...] = Field(default=(), description="Each row, column and file of the data that was left out.")
    verdict: Verdict | None = Field(default=None, description="How good the model is.")


@dataclass(frozen=True)
class _Saver:
    """Holds the function that saves a training's model.

    That needs a connection, so it is not part of a document's value or of its deep copies.
    """

    save: Callable[..., Path] | None = field(default=None, compare=False)

    def __reduce__(self) -> tuple[type["_Saver"], tuple[()]]:
        # A deep copy or a serialised document gets an empty saver.
        return _Saver, ()


class TrainingDocument(Document):
    """`edgetrain train --json`, `edgetrain trainings show --json`: a central training on SageMaker."""

    training_id: str
    task: str
    status: TrainingStatus = Field(description=ABOUT_TRAINING_STATUS)
    input: TrainingInput = Field(description="The training's input, including all defaults.")
    dataset_id: str
    execution_arn: str
    created_at: str
    ended_at: str | None
    deleted_at: str | None = optional("When `edgetrain prune` deleted it. Only its records are left.")
    version: int | None = Field(description="The published version, promoted or not.")
    why: str | None = Field(description="Reason for the status, in one sentence.")
    error: str | None = Field(description="Class name of the error, if the training failed.")
    metrics: dict[str, float] = Field(description="Metrics of the exported model on the test set.")
    # A score on the test set for each class, by its name. It is empty until the model was measured.
    by_class: dict[str, float]
    live_version: int | None = Field(description="The live version that it was compared with.")
    live_metrics: dict[str, float] | None = Field(
        description="Metrics of the live version; null if it could not be compared."
    )
    history: tuple[dict[str, float], ...] = Field(description="Metrics of each epoch, from the job's log.")
    # If the task has changed since the base version: sentences on what is taken over from it, and what starts fresh.
    carried: Carried = ()
    interface_change: InterfaceChange | None = Field(default=None, description="Compared with the live version.")
    verdict: Verdict | None = Field(default=None, description="How good the model is.")
    # Only the result of `Training.wait` has a function in it (see `with_saver`).
    _saver: _Saver = PrivateAttr(default_factory=_Saver)

    def with_saver(self, save: Callable[..., Path]) -> Self:
        """Return the same document, whose `save` calls this function."""
        document = self.model_copy()
        document._saver = _Saver(save)
        return document

    def save(self, folder: str | Path, format: str | None = None, **options: Any) -> Path:  # noqa: A002 (as in `Result.save`)
        """Do what `Training.save` does, if this is the result of `Training.wait`.

        Args:
            folder: It is created if it is missing.
            format: `keras`, `onnx` or `int8`, as in `Result.save`.
            **options: `columns` and `images`, as in `Training.save`.

        Raises:
            UsageError: It is only the record of a training.
        """
        if self._saver.save is None:
            raise UsageError(f"this is only the record of a training: use `edgetrain models download {self.task}`")
        return self._saver.save(folder, format, **options)


class TrainingSummary(TrainingEntry):
    """A line of `edgetrain trainings list`."""

    execution_arn: str


class TrainingsDocument(Document):
    """`edgetrain trainings list --json`, newest first."""

    trainings: tuple[TrainingSummary, ...]


class StartedTrainingDocument(Document):
    """`edgetrain train --detach --json`."""

    training_id: str
    execution_arn: str


class LoopDocument(Document):
    """`edgetrain demo central --json`."""

    first: TrainingDocument
    second: TrainingDocument = Field(description="The second training, with corrected images of the device.")
    corrected: int = Field(description="Number of corrected and accepted images.")
    before: float = Field(description="AP50 of the first version on new images of the device's camera.")
    after: float = Field(description="AP50 of the second version on the same images.")
    picture: str = Field(description="Image file with detections before (top) and after (bottom).")


class AccountDocument(Document):
    """An additional account of the embedded cloud."""

    account: str
    running: bool
    region: str | None = Field(
        default=None, description="Null if the account is not running, like `pid` and `endpoint`."
    )
    pid: int | None = None
    endpoint: str | None = None
    data_dir: str = Field(description="With this `--data-dir`, commands use the account.")


class StatusDocument(Document):
    """`edgetrain status --json`."""

    running: bool
    cloud: Literal["embedded", "endpoint", "aws"]
    pid: int | None = Field(default=None, description="Process id of the embedded cloud.")
    endpoint: str | None = None
    web: str | None = Field(
        default=None, description="URL of the web app without a trailing slash; null if it is not deployed."
    )
    data_dir: str | None = None
    stacks: dict[str, str] = Field(default_factory=dict, description="Stack name -> CloudFormation's status.")
    accounts: tuple[AccountDocument, ...] = Field(default=(), description="Additional accounts of the embedded cloud.")
    not_deployed: dict[str, str] = Field(
        default_factory=dict, description="A part that is not deployed -> the command that adds it on AWS."
    )


#: What became of the pretrained detector DETR, which `edgetrain setup` serves as the task `coco`. With `no_endpoint`,
#: the deployment has no shared endpoint. With `name_taken`, the user has a task of this name.
CocoState = Literal["live", "skipped", "no_endpoint", "name_taken", "failed"]


class SetupDocument(Document):
    """`edgetrain setup --json`."""

    web_url: str | None = Field(description="URL of the web app without a trailing slash; null if it is not deployed.")
    state_machine_arn: str = Field(description="The state machine of federated runs.")
    console_url: str | None = Field(description="Its page in the AWS console; null in the embedded cloud.")
    run_input: dict[str, Any] | None = Field(
        description="An input for a first run; null if the deployment uses task digits without imported data."
    )
    registered_detector: bool = Field(description="True if this call has registered the first detector.")
    imported_digits: bool = Field(description="True if this call has imported the sample digits.")
    operator: str | None = Field(description="The operator's name or e-mail address, if one was given.")
    password: str | None = Field(
        description=(
            "The operator's generated password, which is not stored; null if the account existed, or if it was mailed."
        )
    )
    mailed_password: bool = Field(default=False, description="True if Cognito has mailed the operator a password.")
    not_deployed: dict[str, str] = Field(
        default_factory=dict, description="A part that is not deployed -> the command that adds it on AWS."
    )
    coco: CocoState = Field(
        default="skipped", description="`live` if DETR answers as task coco, or else why it does not."
    )
    coco_failure: str | None = Field(default=None, description="The error, if `coco` is `failed`.")


class PublishedDocument(Document):
    """`edgetrain web publish --json`."""

    url: str = Field(description="URL of the web app, without a trailing slash.")
    bucket: str
    uploaded: tuple[str, ...] = Field(description="Keys of new and changed files.")
    unchanged: int = Field(description="Number of unchanged files.")
    removed: tuple[str, ...] = Field(description="Keys of deleted files from earlier versions.")
    invalidation: str | None = Field(description="Id of the CloudFront invalidation; null if nothing changed.")


class LogLine(Document):
    """One event of a Lambda function's log."""

    function: str = Field(description="Name of the function's state.")
    timestamp: str = Field(description="ISO 8601, UTC.")
    message: str


class LogsDocument(Document):
    """`edgetrain logs --json`, oldest first."""

    lines: tuple[LogLine, ...]


class DoctorFinding(Document):
    """Result of one check."""

    level: Literal["ok", "warn", "fail"] = Field(
        description="warn: some features will not work, or not well; fail: Edgetrain does not work until this is fixed."
    )
    # `what` names the check, and `found` is its result.
    what: str
    found: str
    do: str = Field(description="Suggested fix; empty if there is no problem.")


class UpgradeStep(Document):
    """A step that the migration has yet to take, or that it has left to a person."""

    release: str = Field(description="The deployed release.")
    topic: str
    text: str


class DeployedRelease(Document):
    """The release of Edgetrain that wrote a deployment."""

    installed: str = Field(description="The release of this installation.")
    oldest: str | None = Field(default=None, description="The oldest release that it can be; null if nothing is known.")
    newest: str | None = Field(default=None, description="The same as `oldest`, unless only a range is known.")
    is_recorded: bool = Field(default=False, description="Whether the deployment itself names its release.")
    upgraded_from: str | None = Field(
        default=None, description="The release that has migrated its data before; null if that is not recorded."
    )
    is_upgrade_unfinished: bool = Field(default=False, description="Whether its data are not migrated yet.")
    steps: tuple[UpgradeStep, ...] = Field(
        default=(), description="What is left of the migration to the installed release."
    )


class DoctorDocument(Document):
    """`edgetrain doctor --json`."""

    target: Literal["embedded", "aws"]
    healthy: bool = Field(description="True if no check failed; there may be warnings.")
    findings: tuple[DoctorFinding, ...]
    release: DeployedRelease | None = Field(default=None, description="Null if no deployment was found or readable.")


class ErrorDetail(Document):
    """An error."""

    code: str = Field(description="Class name of the error (docs/reference/errors.md).")
    message: str


class ErrorDocument(Document):
    """Document that `--json` prints if a command fails."""

    error: ErrorDetail


#: File name in docs/reference/ -> the document.
DOCUMENTS: dict[str, type[Document]] = {
    "import": ImportDocument,
    "hold_out": HoldOutDocument,
    "erased": ErasedDocument,
    "task": TaskDocument,
    "tasks": TasksDocument,
    "new_task": NewTaskDocument,
    "task_update": TaskUpdateDocument,
    "build": BuildDocument,
    "train": TrainDocument,
    "training": TrainingDocument,
    "trainings": TrainingsDocument,
    "started_training": StartedTrainingDocument,
    "loop": LoopDocument,
    "status": StatusDocument,
    "setup": SetupDocument,
    "published": PublishedDocument,
    "logs": LogsDocument,
    "doctor": DoctorDocument,
    "error": ErrorDocument,
}
