"""SageMaker's folder contract: where a training container finds its input and stores its output.

    input/config/hyperparameters.json     a map of strings
    input/config/inputdataconfig.json     the channels and their input modes
    input/config/resourceconfig.json      the instance's type
    input/data/<channel>/                 a channel's objects (mode File or FastFile)
    model/                                becomes model.tar.gz
    checkpoints/                          synchronised with S3 (CheckpointConfig)
    output/failure                        why the job failed; SageMaker shows its first 1,024 characters
    output/result.json                    the manifest with the worst examples, for `train --local`; not uploaded

All folders are in one base folder, `/opt/ml` in a container.
"""

import os
from dataclasses import dataclass
from pathlib import Path
from typing import Final

#: SageMaker's own toolkit also reads the base folder from this variable.
BASE_VARIABLE: Final = "SAGEMAKER_BASE_DIR"
#: `train --local` sets this to a cache folder, which simulations and later trainings share. It holds the outputs of a
#: model's frozen layers for each example, rounded to one byte for each number (ADR 27).
FEATURES_VARIABLE: Final = "EDGETRAIN_JOB_FEATURES"
DEFAULT_BASE: Final = "/opt/ml"
TRAIN: Final = "train"
TEST: Final = "test"
#: The channel with validation examples, if the data have their own.
VALIDATION: Final = "validation"
#: The channel with the parts of the task that the image lacks, if there are any (`edgetrain.tasks.files.job_archive`).
TASK: Final = "task"
#: The channel with initial weights, if there are any.
BASE: Final = "base"
#: Three channels with one file each: the `task.json` and the training program of the version from which the initial
#: weights come, and the index of the data set, which has the names of its columns.
BASE_SPEC: Final = "base_spec"
BASE_PROGRAM: Final = "base_program"
INDEX: Final = "index"
FAILURE_CHARACTERS: Final = 1024


@dataclass(frozen=True)
class JobFolders:
    """The folders of one job."""

    base: Path

    @classmethod
    def from_environment(cls) -> "JobFolders":
        """Return the folders of this container, or those below the folder that `SAGEMAKER_BASE_DIR` names."""
        return cls(Path(os.environ.get(BASE_VARIABLE, DEFAULT_BASE)))

    @property
    def hyperparameters(self) -> Path:
        return self.base / "input" / "config" / "hyperparameters.json"

    @property
    def channels(self) -> Path:
        """Return the path of the file that lists the input channels and their modes."""
        return self.base / "input" / "config" / "inputdataconfig.json"

    @property
    def resources(self) -> Path:
        """Return the path of the file that describes the job's instances."""
        return self.base / "input" / "config" / "resourceconfig.json"

    @property
    def is_in_container(self) -> bool:
        """Whether the job runs in a container. `train --local` and the embedded cloud run it as a local process."""
        return self.base == Path(DEFAULT_BASE)

    @property
    def model(self) -> Path:
        """Return the folder that becomes `model.tar.gz`."""
        return self.base / "model"

    @property
    def checkpoints(self) -> Path:
        return self.base / "checkpoints"

    @property
    def failure(self) -> Path:
        """Return the path of the file in which a failed job gives its reason."""
        return self.base / "output" / "failure"

    @property
    def result(self) -> Path:
        return self.base / "output" / "result.json"

    def channel(self, name: str) -> Path:
        """Return the folder with a channel's objects."""
        return self.base / "input" / "data" / name

    def write_failure(self, reason: str) -> None:
        """Store why the job has failed, for SageMaker to show."""
        self.failure.parent.mkdir(parents=True, exist_ok=True)
        self.failure.write_text(reason[:FAILURE_CHARACTERS])
