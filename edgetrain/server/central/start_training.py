"""StartTraining: check the input, fix the version of the data, and build the request for SageMaker.

This is the first step of a central training. It does not start the job: it returns the request for CreateTrainingJob,
which the state machine sends. Whatever can be refused is refused here, before an instance costs money.

The step may run twice. So its choices (the data set, the base version, the defaults) go into a record that is written
once, and the request is always built from the stored record.

A data set's *index* lists its files, and a task's *program* is its compiled model, which `TaskSpec` describes. A
*channel* is a named input of the job. With `views`, a detector trains on a new random view of each image in each epoch.
"""

import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from typing import Any, Final, Literal

from edgetrain import __version__, keys, limits
from edgetrain.contracts import (
    JOB_METRICS,
    DataIndex,
    Manifest,
    StartedTraining,
    StartTrainingRequest,
    TaskSpec,
    TrainingDefaults,
    TrainingInput,
    TrainingRecord,
)
from edgetrain.contracts.base import LIVE_VERSION
from edgetrain.errors import InvalidRunInput, ModelNotFound, TaskChanged, TaskNotBuilt, UsageError
from edgetrain.federated.privacy.budgets import INSTEAD_OF_CENTRAL, refuse_without_privacy
from edgetrain.ids import run_id_from
from edgetrain.server.central.gathering import AcceptedFeedback, count_training, with_feedback
from edgetrain.server.central.instances import has_gpus
from edgetrain.server.rounds.shared import Clock, RoundStores
from edgetrain.server.state.current_task import find_job_archive, read_index, read_program
from edgetrain.server.state.deleted_versions import refuse_deleted_version
from edgetrain.server.state.live_version import find_released_version, resolve_base_version
from edgetrain.server.validation.data_and_program import import_command, other_model
from edgetrain.server.validation.inputs import parse_as
from edgetrain.server.validation.learners import refuse_central_training
from edgetrain.server.validation.new_tests import explain_known_tests, refuse_version
from edgetrain.server.validation.resuming import check_same
from edgetrain.server.validation.workload import check_comparison_time
from edgetrain.storage.base import find_record, read_record, write_record

#: Maximum length of a training job's name.
NAME_CHARACTERS: Final = 63


@dataclass(frozen=True)
class Platform:
    """The deployed resources that training jobs use.

    Attributes:
        image: The URI of the trainer's container image.
        role_arn: The role with which a job runs.
        instance_type: The instance type, unless a training names another.
        bucket_names: The names of the buckets `data` and `models`.
        trains_on_gpus: Whether the image supports GPUs.
        key_arn: The customer-managed key of those buckets, if there is one.
        tags: The tags that each job gets besides its training's id.
    """

    image: str
    role_arn: str
    instance_type: str
    bucket_names: Mapping[str, str]
    trains_on_gpus: bool
    key_arn: str | None = None
    tags: Mapping[str, str] = field(default_factory=dict)


def start_training(
    stores: RoundStores,
    feedback: AcceptedFeedback,
    platform: Platform,
    request: StartTrainingRequest,
    *,
    clock: Clock = time.time,
) -> StartedTraining:
    """Create the training, or find the existing one with this `training_id`, and return the request for its job.

    With `min_feedback`, accepted feedback is added to the data first. If there is too little new feedback, the result
    has `is_due` false, and no training starts.

    Raises:
        InvalidRunInput: the message names the field and what was expected.
        DataNotFound: no data of this task was imported.
        ModelNotFound: there is no such base version, or it has no weights.
        RunInputDiffers: the training exists and was started with another input.
    """
    run_input = parse_as(TrainingInput, request.input)
    _check_instance(run_input.instance_type, platform)
    training_id = run_input.training_id or run_id_from(request.execution_name)
    run_input = run_input.model_copy(update={"training_id": training_id})
    refuse_without_privacy(stores.state_table.privacy_budget(run_input.task), INSTEAD_OF_CENTRAL)
    # Next the data are chosen. `index` becomes None if there is too little new feedback. `known` is the record of an
    # earlier start with this id.
    index: DataIndex | None = read_index(stores.data, run_input.task)
    known = find_record(stores.runs, keys.training_file(training_id, keys.TRAINING_FILE), TrainingRecord)
    # Another version may be live by now. A repeated start keeps the one that `live` meant at first.
    if known is not None and known.input.base_version and run_input.base_version == LIVE_VERSION:
        run_input = run_input.model_copy(update={"base_version": known.input.base_version})
    run_input = resolve_base_version(stores.models, stores.devices, run_input)
    if known is None and index is not None and run_input.min_feedback is not None:
        bucket = platform.bucket_names["data"]
        index = with_feedback(stores.data, bucket, feedback, index, run_input.min_feedback, training_id)
    if index is None:
        return StartedTraining(training_id=training_id, is_due=False, job=None)
    # A stored record has the same fields, so a repeated start keeps what the program had determined at first.
    program = known or _of_program(stores, index, run_input)
    base = _check_base(stores, index, run_input, program)
    if program.defaults is not None:
        run_input = program.defaults.fill(run_input)
    record = TrainingRecord(
        training_id=training_id,
        task=run_input.task,
        input=run_input,
        defaults=program.defaults,
        archive_key=program.archive_key,
        spec_format=program.spec_format,
        model=program.model,
        # `find_live_version` would also look for the pretrained detector, which this function has no right to do.
        # ScoreModel needs the number if the version was only rolled out, because it may not read roll-outs.
        live_version=find_released_version(stores.models, stores.devices, run_input.task),
        dataset_id=index.dataset_id,
        # SageMaker allows no underscore in a job's name, and no hyphen at its end.
        job_name=training_id.replace("_", "-")[:NAME_CHARACTERS].rstrip("-"),
        execution_arn=request.execution_arn,
        created_at=datetime.fromtimestamp(clock(), UTC).isoformat(timespec="milliseconds"),
        code_version=__version__,
    )
    # This returns the record that was stored first. `check_same` raises if that has another input.
    known = write_record(stores.runs, keys.training_file(training_id, keys.TRAINING_FILE), record)
    check_same(f"training {training_id!r}", known.input, run_input)
    pinned = read_record(stores.data, keys.dataset_index(known.task, known.dataset_id), DataIndex)
    return StartedTraining(training_id=training_id, is_due=True, job=job_request(known, pinned, platform, base))


@dataclass(frozen=True)
class _OfProgram:
    """The fields of a training's record that come from the task's program, and its `spec`."""

    defaults: TrainingDefaults | None = None
    archive_key: str | None = None
    model: str | None = None
    spec: TaskSpec | None = None

    @property
    def spec_format(self) -> Literal[1, 2] | None:
        return None if self.spec is None else self.spec.format


def _of_program(stores: RoundStores, index: DataIndex, run_input: TrainingInput) -> _OfProgram:
    """Check the input against the task's training program, and return what that program determines.

    A task that is part of the trainer's container image needs no program, so a missing one is not an error.

    Raises:
        InvalidRunInput: the input names another model than that for which a detector's images were scaled, or has views
            for another kind of task; or ScoreModel would not finish.
    """
    try:
        program, spec = read_program(stores.models, index)
    except TaskNotBuilt, TaskChanged:
        return _OfProgram()
    refuse_central_training(run_input.task, spec.learner)
    is_detector = spec.kind == "detection"
    if run_input.views and not is_detector:
        raise InvalidRunInput(f"views is true: expected false for task {run_input.task!r}, which is not a detector")
    if is_detector and run_input.model not in (None, spec.model):
        raise InvalidRunInput(
            f"model is {run_input.model!r}: expected {spec.model!r}, for which the images were imported, "
            f"or import them again with `{import_command(run_input.task, index.source)} --model {run_input.model}`"
        )
    # `frozen_cost` is set if the model's frozen layers are slow. It applies only to the program's own model.
    if program.frozen_cost is not None and run_input.model in (None, spec.model):
        # This raises if ScoreModel could not measure the model on these examples in time.
        check_comparison_time(index, program.frozen_cost.shorten(index.token_share), further=index.validation_examples)
    archive_key = find_job_archive(stores.models, program)
    defaults = spec.training_defaults
    # The task states how many examples a training should see, so its defaults depend on the size of the data.
    if defaults is not None and defaults.examples_seen is not None:
        defaults = defaults.for_examples(count_training(stores.data, index))
    return _OfProgram(defaults, archive_key, spec.model if is_detector else None, spec)


def job_request(
    record: TrainingRecord, index: DataIndex, platform: Platform, base: Mapping[str, str]
) -> dict[str, Any]:
    """Build the request of SageMaker's CreateTrainingJob.

    Args:
        record: The training's stored record.
        index: The data set that the record names.
        platform: The deployed resources.
        base: The keys of the base version's files by input channel; empty if the training starts from scratch.
    """
    run_input = record.input
    buckets = platform.bucket_names
    settings = {"task": run_input.task, "epochs": run_input.epochs, "batch_size": run_input.batch_size}
    settings |= {"learning_rate": run_input.learning_rate, "patience": run_input.patience, "mirror": run_input.mirror}
    # A job that SageMaker stops has failed, so its limit is later than the program's own.
    job_seconds = min(run_input.max_seconds + limits.TRAINING_FINISH_SECONDS, limits.SAGEMAKER_TRAINING_SECONDS)
    settings |= {"seed": run_input.seed, "max_seconds": job_seconds - limits.TRAINING_FINISH_SECONDS}
    optional = {"model": run_input.model or record.model, "tune_backbone": run_input.tune_backbone}
    optional |= {"optimizer": run_input.optimizer}
    settings |= {name: value for name, value in optional.items() if value}
    if run_input.views is not None:
        settings["views"] = run_input.views
    output = {"S3OutputPath": f"s3://{buckets['models']}/{keys.job_output(record.training_id)}"}
    if platform.key_arn is not None:  # SageMaker ignores the bucket's default key, so checkpoints need it here too
        output["KmsKeyId"] = platform.key_arn
    stopping = {"MaxRuntimeInSeconds": job_seconds}
    if run_input.spot:  # it may wait for capacity for as long as it may train
        stopping["MaxWaitTimeInSeconds"] = job_seconds + run_input.max_seconds
    tags = {"edgetrain:training": record.training_id, **platform.tags}
    return {
        "TrainingJobName": record.job_name,
        "AlgorithmSpecification": {
            "TrainingImage": platform.image,
            "TrainingInputMode": "File",
            "MetricDefinitions": [{"Name": name, "Regex": pattern} for name, pattern in JOB_METRICS.items()],
        },
        "RoleArn": platform.role_arn,
        "HyperParameters": {name: str(value) for name, value in settings.items()},
        "InputDataConfig": _channels(record, index, buckets, base),
        "OutputDataConfig": output,
        "CheckpointConfig": {"S3Uri": f"s3://{buckets['models']}/{keys.job_checkpoints(record.training_id)}"},
        "ResourceConfig": {
            "InstanceCount": 1,
            "InstanceType": run_input.instance_type or platform.instance_type,
            "VolumeSizeInGB": run_input.instance_gigabytes,
        },
        "StoppingCondition": stopping,
        "EnableManagedSpotTraining": run_input.spot,
        "Tags": [{"Key": key, "Value": value} for key, value in tags.items()],
    }


def _channels(
    record: TrainingRecord, index: DataIndex, buckets: Mapping[str, str], base: Mapping[str, str]
) -> list[dict[str, Any]]:
    """Return the job's input channels, which SageMaker copies to the instance as folders.

    The job trains on the original images if there are any, and otherwise on the data of all clients together.
    """
    data = f"s3://{buckets['data']}"
    if index.pictures is not None:
        channel_keys = {"train": index.pictures.train_manifest.key, "test": index.pictures.test_manifest.key}
        if index.pictures.validation_manifest is not None:
            channel_keys["validation"] = index.pictures.validation_manifest.key
        kind = "ManifestFile"
    else:
        # The folder is taken from a client's key and not from the data set's id. After a client's data were erased, the
        # new data set refers to the remaining files in the folder of an earlier one.
        clients = index.clients[0].key.rpartition("/")[0] + "/"
        channel_keys = {"train": clients, "test": index.test.key}
        kind = "S3Prefix"
    channels = {name: (kind, f"{data}/{key}") for name, key in channel_keys.items()}
    # To continue from a base version, the job needs the names of the data's columns, which the index has.
    if base and index.columns:
        channels["index"] = ("S3Prefix", f"{data}/{keys.dataset_index(index.task, index.dataset_id)}")
    channels |= {name: ("S3Prefix", f"s3://{buckets['models']}/{key}") for name, key in base.items()}
    if record.archive_key is not None:
        channels["task"] = ("S3Prefix", f"s3://{buckets['models']}/{record.archive_key}")
    return [
        {
            "ChannelName": name,
            "DataSource": {
                "S3DataSource": {"S3DataType": data_type, "S3Uri": uri, "S3DataDistributionType": "FullyReplicated"}
            },
        }
        for name, (data_type, uri) in channels.items()
    ]


def _check_instance(instance_type: str | None, platform: Platform) -> None:
    """Refuse an instance type whose GPUs the deployed container image cannot use."""
    try:
        needs_gpus = instance_type is not None and has_gpus(instance_type)
    except UsageError as error:
        raise InvalidRunInput(f"instance_type: {error}") from error
    if needs_gpus and not platform.trains_on_gpus:
        raise InvalidRunInput(
            f"instance_type {instance_type} has GPUs, but the deployed container image does not support them: "
            f"expected an instance type such as {platform.instance_type}, "
            f"or a deployment with -c training_instance_type={instance_type}"
        )


def _check_base(
    stores: RoundStores, index: DataIndex, run_input: TrainingInput, program: TrainingRecord | _OfProgram
) -> dict[str, str]:
    """Return the keys of the base version's files by channel.

    Refuse a version that is known not to fit before an instance starts.
    """
    task = index.task
    version = run_input.base_version
    if version is None:
        return {}
    key = partial(keys.model_file, task, version)
    refuse_deleted_version(stores.models.get, task, version)
    if stores.models.find(key(keys.WEIGHTS_FILE)) is None:
        raise ModelNotFound(
            f"base_version is {version}: task {task!r} does not have this version, or it has no weights"
        )
    manifest = find_record(stores.models, key(keys.MANIFEST_FILE), Manifest)
    if manifest is not None and (why := explain_known_tests(index, manifest, stores.models.get)) is not None:
        raise refuse_version(why, f"edgetrain train --task {task}")
    channels = {"base": key(keys.WEIGHTS_FILE)}
    if (base := find_record(stores.models, key(keys.SPEC_FILE), TaskSpec)) is None:
        return channels
    # Only a detector has a `model` here, because its images were scaled for it.
    if program.model is not None and base.model != program.model:
        raise InvalidRunInput(other_model(version, base.model, program.model, index))
    spec = program.spec if isinstance(program, _OfProgram) else None
    # The weights can be checked here only against the program's own model, and only if that has no `constants` from
    # frozen layers. In other cases the job checks them, because only it can run or tune frozen layers, or build another
    # model. A repeated start has no `spec`, because the first one has made this check.
    if spec is not None and not spec.constants and (run_input.model or base.model) == spec.model:
        # Imported here, so that other trainings start without NumPy.
        from edgetrain.server.state.base_weights import plan_for_version

        # This only checks: it raises if the version's weights cannot be carried over to the current model.
        plan_for_version(version, base, spec)
    # A model with `features` has frozen layers in front, which are in its program and not among its weights.
    if base.features and stores.models.find(key(keys.PROGRAM_FILE)) is not None:
        channels = {"base_program": key(keys.PROGRAM_FILE), **channels}
    return {"base_spec": key(keys.SPEC_FILE), **channels}
