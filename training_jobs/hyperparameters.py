"""The hyperparameters of a central training's job. SageMaker passes them as a map of strings.

StartTraining derives them from the training's input (`edgetrain/server/central/start_training.py`), and SageMaker
writes them into the job's `hyperparameters.json`. `train.py` reads that file with `read_hyperparameters`, and pydantic
converts the strings to the fields' types. For `edgetrain train --local`, `local.py` makes the map with `as_strings`.
"""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, Any

from pydantic import BaseModel, BeforeValidator, ConfigDict, Field, ValidationError

from edgetrain.contracts.training_settings import CentralOptimizer
from edgetrain.errors import TrainingJobInvalid
from edgetrain.ids import ID_PATTERN


def _unquote(value: Any) -> Any:
    """Remove the quotes that SageMaker's Python SDK adds, because it sends strings as JSON."""
    if isinstance(value, str) and value.startswith('"'):
        return json.loads(value)
    return value


class Hyperparameters(BaseModel):
    """The hyperparameters. All except `task` have defaults; a task may have its own for some (`TrainingDefaults`)."""

    model_config = ConfigDict(frozen=True, extra="forbid", allow_inf_nan=False)

    #: The task's name, or the path of its file.
    task: Annotated[str, Field(pattern=rf"{ID_PATTERN}|\.py$"), BeforeValidator(_unquote)]
    #: One of the task's models; the default is the first.
    model: Annotated[str | None, BeforeValidator(_unquote)] = None
    epochs: int = Field(default=40, ge=1, le=10_000)
    batch_size: int = Field(default=32, ge=1, le=65_536)
    #: `adam` or `muon`. `exclude_if` leaves the default out of `model_dump`, whose result goes into the manifest, and
    #: into the hash that shows whether a checkpoint is of the same settings.
    optimizer: Annotated[CentralOptimizer, BeforeValidator(_unquote)] = Field(
        default="adam", exclude_if=lambda name: name == "adam"
    )
    #: The maximum learning rate: it is reached within the first steps,
    #: then falls to zero along a half cosine over all epochs.
    learning_rate: float = Field(default=0.002, gt=0, le=10)
    #: Whether to train on horizontally flipped images too. Not suitable for text and digits.
    mirror: bool = False
    #: Whether a detector gets a new, strongly changed view of each image in each epoch
    #: (`edgetrain.models.detection.views`).
    views: bool = Field(default=False, exclude_if=lambda wanted: not wanted)
    #: Whether the model's frozen layers learn too, at a lower rate (`training_jobs.optimizer`).
    tune_backbone: bool = False
    #: Fraction of the training examples that is used for validation, unless there is a channel `validation`.
    validation_share: float = Field(default=0.1, gt=0, lt=1)
    #: Training stops after this many epochs without a better validation loss, and keeps the best epoch.
    #: With 0, it runs all epochs and keeps the last.
    patience: int = Field(default=8, ge=0)
    seed: int = Field(default=7, ge=0, lt=2**31)
    #: The time limit for training. After the first epoch, the job begins none that would end later.
    #: StartTraining gives SageMaker a later limit, because a job that SageMaker stops has failed.
    max_seconds: int | None = Field(default=None, ge=1)


def read_hyperparameters(path: Path) -> Hyperparameters:
    """Read the job's hyperparameters, except those that SageMaker adds itself (`sagemaker_...`, `_...`).

    Raises:
        TrainingJobInvalid: the file cannot be read, or a value is wrong; the message names it.
    """
    try:
        values = json.loads(path.read_text())
    except (OSError, ValueError) as error:
        raise TrainingJobInvalid(f"{path} cannot be read as JSON: {error}") from error
    if not isinstance(values, dict):
        raise TrainingJobInvalid(f"{path} holds {type(values).__name__}: expected a map of strings")
    from_user = {name: value for name, value in values.items() if not name.startswith(("sagemaker_", "_"))}
    try:
        return Hyperparameters.model_validate(from_user)
    except ValidationError as error:
        raise TrainingJobInvalid(_describe_first_error(error)) from error


def as_strings(values: Mapping[str, object]) -> dict[str, str]:
    """Convert hyperparameters into SageMaker's format; None is left out, so that the default applies."""
    return {name: str(value) for name, value in values.items() if value is not None}


def _describe_first_error(error: ValidationError) -> str:
    """Return a sentence that names the first invalid hyperparameter, and says what is wrong with it."""
    first = error.errors()[0]
    name = ".".join(str(part) for part in first["loc"])
    if first["type"] == "extra_forbidden":
        return f"hyperparameter {name!r} is unknown: expected {', '.join(Hyperparameters.model_fields)}"
    if first["type"] == "missing":
        return f"hyperparameter {name!r} is missing"
    return f"hyperparameter {name!r} is {first['input']!r}: {first['msg'][0].lower()}{first['msg'][1:]}"
