"""Start, follow and list central trainings, for `Deployment.train` and `Training`.

A central training is an execution of a state machine that runs a SageMaker job. Its steps write records into
RunsBucket, from which `read_training` makes one document.

A training has up to three records: `TrainingRecord` with its input, `ScoredModel` with the test metrics of the new
model and of the live version, and its *outcome*, which says how it ended and which version it published. The training's
id is also the name of its execution. `sdk/runs/methods.py` starts trainings, and `Training` in `sdk/runs/public.py`
follows them.
"""

import json
import re
import secrets
import time
from collections.abc import Callable, Generator, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, Final

from edgetrain import keys
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import read_outputs, require
from edgetrain.contracts import ScoredModel, TrainingInput, TrainingRecord
from edgetrain.documents.general import TrainingDocument, TrainingSummary
from edgetrain.errors import DataNotFound, RunInputDiffers, TrainingNotFound
from edgetrain.ids import is_id
from edgetrain.models.evaluation.verdicts import judge_training
from edgetrain.runs.records import failure
from edgetrain.server.history.trainings import TrainingHistory
from edgetrain.server.state.central.trainings import find_deletion_time, settled_training
from edgetrain.server.state.change_entries import note
from edgetrain.server.validation.inputs import parse_as
from edgetrain.storage.base import ObjectStore, find_record
from edgetrain.storage.executions import Execution, Executions, StepFunctionsExecutions
from edgetrain.storage.s3 import S3ObjectStore

if TYPE_CHECKING:
    from mypy_boto3_logs import CloudWatchLogsClient

LOG_GROUP: Final = "/aws/sagemaker/TrainingJobs"
#: A generated id begins with at most this many characters of the task's name.
TASK_CHARACTERS: Final = 20
#: The beginning of the line that the job logs after each epoch (`training_jobs/fitting.py`).
EPOCH: Final = re.compile(r"^epoch=(\d+) ")


@dataclass(frozen=True)
class Trainings:
    """A deployment's resources for central training.

    `runs` is RunsBucket, `data` is DataBucket, `executions` are those of the state machine, and `logs` reads the jobs'
    logs.
    """

    runs: ObjectStore
    executions: Executions
    logs: "CloudWatchLogsClient"
    data: ObjectStore


@dataclass(frozen=True)
class TrainingExecution:
    """A central training and its execution."""

    training_id: str
    execution_arn: str


def connect_trainings(connection: Connection) -> Trainings:
    """Connect to the central training of a deployment.

    Raises:
        CloudNotRunning: the cloud does not respond.
        NotDeployed: central training is not deployed.
    """
    # The CloudFormation outputs of the deployment's stacks, by name. The text for `require` is a part of its message.
    flat = read_outputs(connection)
    require(flat, ("RunsBucket", "DataBucket", "CentralTrainingArn"), "central training is", connection)
    s3 = connection.client("s3")
    return Trainings(
        runs=S3ObjectStore(s3, flat["RunsBucket"]),
        executions=StepFunctionsExecutions(connection.client("stepfunctions"), flat["CentralTrainingArn"]),
        logs=connection.client("logs"),
        data=S3ObjectStore(s3, flat["DataBucket"]),
    )


def start_training(
    trainings: Trainings, training_input: Mapping[str, Any], *, now: datetime | None = None
) -> TrainingExecution:
    """Start a central training with this input. Fields that are None use their defaults.

    Raises:
        InvalidRunInput: a field is invalid; the message names it.
        RunInputDiffers: a training with this id has ended, or is running with another input.
    """
    wanted = {name: value for name, value in training_input.items() if value is not None}
    checked = parse_as(TrainingInput, wanted)
    stamp = (now or datetime.now(UTC)).strftime("%Y%m%d-%H%M%S")
    training_id = checked.training_id or f"{checked.task[:TASK_CHARACTERS]}-{stamp}-{secrets.token_hex(4)}"
    note(training=training_id)
    arn = trainings.executions.start(training_id, json.dumps(wanted))
    if arn is None:
        raise RunInputDiffers(f"training {training_id!r} exists already: expected another id")
    return TrainingExecution(training_id, arn)


def follow(
    trainings: Trainings, started: TrainingExecution, pause: float, sleep: Callable[[float], None] = time.sleep
) -> Iterator[str]:
    """Yield the lines of the training job's log until the execution has ended. It polls every `pause` seconds."""
    token: dict[str, Any] = {}
    stream = None
    while True:
        # The status is read before the log, so that the last lines of an ended job are not missed.
        execution = trainings.executions.describe(started.execution_arn)
        stream = stream or _find_log_stream(trainings, started)
        if stream is not None:
            token = yield from _new_lines(trainings.logs, stream, token)
        if execution is None or execution.status != "RUNNING":
            return
        sleep(pause)


def parse_epoch(line: str) -> int | None:
    """Return the epoch of a line with the metrics of an epoch, or None for other lines."""
    match = EPOCH.match(line)
    return int(match[1]) if match else None


def list_trainings(trainings: Trainings) -> Iterator[TrainingSummary]:
    """List all central trainings, newest first."""
    history = TrainingHistory(trainings.runs, trainings.executions.describe)
    numbered = history.list_numbered()
    for training, entry in zip(numbered, history.entries(numbered), strict=True):
        yield TrainingSummary(**dict(entry), execution_arn=training.record.execution_arn)


def read_training(trainings: Trainings, training_id: str, execution: Execution | None = None) -> TrainingDocument:
    """Read the document of a central training. A caller that has its `execution` already saves a request with it.

    Raises:
        TrainingNotFound: the training does not exist.
    """
    key = keys.training_file(training_id, keys.TRAINING_FILE) if is_id(training_id) else None
    record = None if key is None else find_record(trainings.runs, key, TrainingRecord)
    if record is None:
        raise TrainingNotFound(
            f"there is no central training {training_id!r}: `edgetrain trainings list` lists all trainings"
        )
    # The status is that of the outcome. A training without one, such as a stopped one, has that of its execution.
    status, outcome = settled_training(
        trainings.runs, lambda arn: execution or trainings.executions.describe(arn), record
    )
    scored = find_record(trainings.runs, keys.training_file(training_id, keys.SCORED_FILE), ScoredModel)
    return TrainingDocument(
        training_id=training_id,
        task=record.task,
        status=status,
        input=record.input,
        dataset_id=record.dataset_id,
        execution_arn=record.execution_arn,
        created_at=record.created_at,
        ended_at=None if outcome is None else outcome.ended_at,
        deleted_at=find_deletion_time(trainings.runs, training_id),
        version=None if outcome is None else outcome.version,
        why=None if outcome is None else outcome.why,
        error=None if outcome is None else outcome.error,
        metrics={} if scored is None else scored.metrics,
        by_class={} if scored is None else scored.by_class,
        live_version=None if scored is None else scored.live_version,
        live_metrics=None if scored is None else scored.live_metrics,
        interface_change=None if scored is None else scored.interface_change,
        carried=() if scored is None else scored.carried,
        history=() if scored is None else scored.history,
        verdict=None if scored is None else judge_training(scored),
    )


def ended(trainings: Trainings, started: TrainingExecution) -> TrainingDocument:
    """Return the document of a training whose execution has ended, or raise the error with which it failed.

    Raises:
        DataNotFound: no training took place, because too few corrected images had been accepted since the last one
            (`edgetrain feedback retrain --min`).
        EdgetrainError: the training failed; the class is that of the execution's error.
    """
    execution = trainings.executions.describe(started.execution_arn)
    if execution is None or execution.status != "SUCCEEDED":
        raise failure(None if execution is None else execution.error, None if execution is None else execution.cause)
    try:
        return read_training(trainings, started.training_id, execution)
    # An execution that finds too little new feedback succeeds without writing a training's record.
    except TrainingNotFound as error:
        raise DataNotFound("there was no training: the number of new accepted images is below --min") from error


def _find_log_stream(trainings: Trainings, started: TrainingExecution) -> str | None:
    """Return the log stream of the training job, or None if it does not exist yet."""
    record = find_record(trainings.runs, keys.training_file(started.training_id, keys.TRAINING_FILE), TrainingRecord)
    if record is None:
        return None
    try:
        streams = trainings.logs.describe_log_streams(logGroupName=LOG_GROUP, logStreamNamePrefix=f"{record.job_name}/")
    except trainings.logs.exceptions.ResourceNotFoundException:
        return None
    return next((log_stream["logStreamName"] for log_stream in streams["logStreams"]), None)


def _new_lines(
    logs: "CloudWatchLogsClient", stream: str, token: dict[str, Any]
) -> Generator[str, None, dict[str, Any]]:
    """Yield the new lines of a log stream, and return the `token` for the next call.

    A token is the keyword argument with which CloudWatch Logs continues after the last line. It is empty at first.
    """
    while True:
        page = logs.get_log_events(logGroupName=LOG_GROUP, logStreamName=stream, startFromHead=True, **token)
        yield from (event["message"].rstrip("\n") for event in page["events"])
        following = {"nextToken": page["nextForwardToken"]}
        if following == token:  # an unchanged token marks the end; other pages may be empty
            return following
        token = following
