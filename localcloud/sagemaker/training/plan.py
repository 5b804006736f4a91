"""Parse a CreateTrainingJob request, and reject features that the embedded cloud lacks.

`api.py` calls `read_plan` to check a request, and `job.py` to get the `Plan` by which the job runs.

A *channel* is one named input of a job, which SageMaker provides as a folder below `/opt/ml`. A job's *checkpoints* are
a folder that is kept in S3, so that it can continue after an interruption. A *spot* job runs on spot instances, and may
have to wait for one.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Any, Final
from urllib.parse import urlsplit

#: Folder of the job's data in a container.
OPT_ML: Final = PurePosixPath("/opt/ml")
#: SageMaker's default folder for checkpoints.
CHECKPOINTS: Final = "/opt/ml/checkpoints"
#: The supported input modes, in which the job sees files, and the supported ways to name a channel's objects.
FILE_MODES: Final = frozenset({"File", "FastFile"})
S3_TYPES: Final = frozenset({"S3Prefix", "ManifestFile"})
#: The default of MaxRuntimeInSeconds.
DAY_SECONDS: Final = 86_400
#: Parameters of the request, and of its AlgorithmSpecification, that are not supported.
NOT_HERE: Final = (
    *("TensorBoardOutputConfig", "DebugRuleConfigurations", "ProfilerRuleConfigurations"),
    *("ServerlessJobConfig", "MlflowConfig", "ModelPackageConfig"),
)
NOT_HERE_OF_ALGORITHM: Final = ("AlgorithmName", "ContainerEntrypoint", "ContainerArguments", "TrainingImageConfig")


@dataclass(frozen=True)
class Place:
    """A location in S3: a bucket, and a key or a prefix."""

    bucket: str
    key: str

    @classmethod
    def of(cls, url: str) -> "Place":
        """Parse `s3://bucket/key`.

        Raises:
            ValueError: the URL is invalid.
        """
        parts = urlsplit(url, allow_fragments=False)
        if parts.scheme != "s3" or not parts.netloc:
            raise ValueError(f"{url} is not an S3 URL: expected s3://BUCKET/KEY")
        return cls(parts.netloc, url.removeprefix(f"s3://{parts.netloc}").removeprefix("/"))

    def __str__(self) -> str:
        return f"s3://{self.bucket}/{self.key}"

    def below(self, name: str) -> "Place":
        """Return a location below this one, as in a folder."""
        return Place(self.bucket, f"{self.key.removesuffix('/')}/{name}".removeprefix("/"))


@dataclass(frozen=True, kw_only=True)
class Channel:
    """One input of a job: all objects whose keys begin with `place`, or those that the manifest at `place` lists.

    `described` is the channel's entry in `inputdataconfig.json`, which the job's program can read.
    """

    name: str
    place: Place
    is_manifest: bool
    described: Mapping[str, str]


@dataclass(frozen=True, kw_only=True)
class Plan:
    """A job for this cloud. `checkpoint_folder` is relative to `/opt/ml`, and times are in seconds.

    `most_running` is MaxRuntimeInSeconds, which counts only the time on instances. `most_waiting` is
    MaxWaitTimeInSeconds of a spot job, which counts from its creation. `is_isolated` is EnableNetworkIsolation.
    `variables` are the program's environment. `metrics` maps each metric's name to the expression whose group finds its
    value in the program's output.
    """

    name: str
    image: str
    role_arn: str
    variables: Mapping[str, str]
    hyperparameters: Mapping[str, str]
    channels: tuple[Channel, ...]
    output: Place
    kms_key: str | None
    checkpoints: Place | None
    checkpoint_folder: str
    instance_type: str
    most_running: int
    most_waiting: int | None
    is_spot: bool
    is_isolated: bool
    metrics: Mapping[str, "re.Pattern[str]"]


def read_plan(parameters: Mapping[str, Any]) -> Plan:
    """Parse the parameters of CreateTrainingJob.

    Raises:
        ValueError: they are inconsistent, or the embedded cloud does not support them;
            the message says what it expects.
    """
    algorithm = parameters.get("AlgorithmSpecification", {})
    _refuse(parameters, NOT_HERE, "")
    _refuse(algorithm, NOT_HERE_OF_ALGORITHM, "AlgorithmSpecification.")
    if "TrainingImage" not in algorithm:
        raise ValueError("AlgorithmSpecification has no TrainingImage: expected the URI of an image")
    output = parameters["OutputDataConfig"]
    if output.get("CompressionType", "GZIP") != "GZIP":
        raise ValueError(
            "OutputDataConfig: the embedded cloud stores models as model.tar.gz, expected CompressionType GZIP"
        )
    checkpoints = parameters.get("CheckpointConfig")
    most_running, most_waiting = _limits(parameters)
    return Plan(
        name=parameters["TrainingJobName"],
        image=algorithm["TrainingImage"],
        role_arn=parameters["RoleArn"],
        variables=parameters.get("Environment") or {},
        hyperparameters=parameters.get("HyperParameters") or {},
        channels=tuple(
            _channel(channel, algorithm["TrainingInputMode"]) for channel in parameters.get("InputDataConfig", [])
        ),
        output=Place.of(output["S3OutputPath"]),
        kms_key=output.get("KmsKeyId") or None,
        checkpoints=Place.of(checkpoints["S3Uri"]) if checkpoints else None,
        checkpoint_folder=_below_opt_ml((checkpoints or {}).get("LocalPath") or CHECKPOINTS),
        instance_type=_instance_type(parameters.get("ResourceConfig", {})),
        most_running=most_running,
        most_waiting=most_waiting,
        is_spot=bool(parameters.get("EnableManagedSpotTraining")),
        is_isolated=bool(parameters.get("EnableNetworkIsolation")),
        metrics={definition["Name"]: _expression(definition) for definition in algorithm.get("MetricDefinitions", [])},
    )


def _refuse(parameters: Mapping[str, Any], names: tuple[str, ...], within: str) -> None:
    """Raise `ValueError` if one of these parameters is set. `within` precedes its name in the message."""
    for name in names:
        if parameters.get(name):
            raise ValueError(f"{within}{name} is not supported by the embedded cloud's training jobs")


def _limits(parameters: Mapping[str, Any]) -> tuple[int, int | None]:
    """Return MaxRuntimeInSeconds and MaxWaitTimeInSeconds. A spot job needs the second; others may not have it."""
    condition = parameters.get("StoppingCondition", {})
    running = condition.get("MaxRuntimeInSeconds", DAY_SECONDS)
    waiting = condition.get("MaxWaitTimeInSeconds")
    if parameters.get("EnableManagedSpotTraining"):
        if waiting is None or waiting < running:
            raise ValueError(
                "Invalid MaxWaitTimeInSeconds. It must be present and be greater than or equal to MaxRuntimeInSeconds"
            )
    elif waiting is not None:
        raise ValueError("MaxWaitTimeInSeconds is for managed spot training: EnableManagedSpotTraining is not true")
    return running, waiting


def _instance_type(resources: Mapping[str, Any]) -> str:
    if resources.get("InstanceCount") != 1 or "InstanceType" not in resources:
        raise ValueError(
            "ResourceConfig: the embedded cloud trains on one instance, expected InstanceType and InstanceCount 1"
        )
    return str(resources["InstanceType"])


def _below_opt_ml(path: str) -> str:
    """Return the checkpoints' folder relative to `/opt/ml`, or raise `ValueError` if it is not below that."""
    folder = PurePosixPath(path)
    if not folder.is_relative_to(OPT_ML) or folder == OPT_ML or ".." in folder.parts:
        raise ValueError(
            f"CheckpointConfig.LocalPath is {path}: the embedded cloud only supports folders below {OPT_ML}"
        )
    return str(folder.relative_to(OPT_ML))


def _expression(defined: Mapping[str, str]) -> "re.Pattern[str]":
    """Compile the regular expression of one entry of MetricDefinitions."""
    try:
        expression = re.compile(defined["Regex"])
    except re.error as error:
        raise ValueError(f"The regex of metric {defined['Name']!r} is invalid: {error}") from error
    if not expression.groups:
        raise ValueError(f"The regex of metric {defined['Name']!r} has no group: expected one around the number")
    return expression


def _channel(parameters: Mapping[str, Any], mode_of_all: str) -> Channel:
    """Parse one entry of InputDataConfig."""
    name = parameters["ChannelName"]
    source = parameters["DataSource"].get("S3DataSource")
    # `mode_of_all` is the algorithm's TrainingInputMode, which a channel may override.
    mode = parameters.get("InputMode") or mode_of_all
    if source is None or source["S3DataType"] not in S3_TYPES:
        raise ValueError(f"Channel {name!r}: the embedded cloud reads {' and '.join(sorted(S3_TYPES))} of S3DataSource")
    if mode not in FILE_MODES:
        raise ValueError(
            f"Channel {name!r} comes in mode {mode}: the embedded cloud has {' and '.join(sorted(FILE_MODES))}"
        )
    wrapped = (parameters.get("CompressionType") or "None", parameters.get("RecordWrapperType") or "None")
    if wrapped != ("None", "None"):
        raise ValueError(f"Channel {name!r}: CompressionType and RecordWrapperType are for mode Pipe, expected None")
    content = {"ContentType": parameters["ContentType"]} if parameters.get("ContentType") else {}
    return Channel(
        name=name,
        place=Place.of(source["S3Uri"]),
        is_manifest=source["S3DataType"] == "ManifestFile",
        described={
            **content,
            "TrainingInputMode": mode,
            # With a single instance, sharding by key is the same as full replication.
            "S3DistributionType": source.get("S3DataDistributionType") or "FullyReplicated",
            "RecordWrapperType": "None",
        },
    )
