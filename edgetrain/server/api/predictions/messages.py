"""The query, the request and the responses of the routes for predictions.

`make_predictions.py` reads a `PredictionQuery`, and `served_tasks.py` uses the `Served...` classes. A task is *served*
if it has a live version. An *instance* is one input of a request, such as a table's row or an image.

The classes' docstrings and the fields' descriptions are published in the API's OpenAPI description.
"""

from typing import Any, Literal

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts import Contract, Identifier
from edgetrain.contracts.base import optional
from edgetrain.contracts.prediction_files import SentFile
from edgetrain.contracts.predictions import ModelInterface, Takes
from edgetrain.contracts.reading import ReadingQuery
from edgetrain.contracts.tasks import Kind
from edgetrain.server.api.queries import TaskName


class _ModelQuery(Contract):
    """The part of `PredictionQuery` that chooses the model, and sets a detector's limits."""

    task: TaskName = Field(description="The task whose live version answers", examples=["objects"])
    min_score: float | None = Field(default=None, ge=0, le=1, description="Only for detectors: minimum score")
    max_detections: int | None = Field(
        default=None, ge=1, le=limits.MAX_DETECTIONS, description="Only for detectors: maximum number in an image"
    )


# `ReadingQuery` has the options that say how a table is written, such as the order of its dates.
# Pydantic puts the fields of the last base first, so the API's description begins with `task`.
class PredictionQuery(ReadingQuery, _ModelQuery):
    """`POST /predictions`."""

    separator: Literal["semicolon"] | None = Field(
        default=None,
        description="Only for rows in JSON: their texts are the cells of a file with semicolons, and are read alike",
    )
    rate: float | None = Field(
        default=None, gt=0, allow_inf_nan=False, description="Only for a log without times: its rows per second"
    )
    time_column: str | None = Field(
        default=None,
        min_length=1,
        max_length=64,
        description="Only for a log: its column of times, in place of the task's",
    )
    count: Literal["no"] | None = Field(default=None, description="Leave a test request out of the monitoring")


# This class only documents the JSON body. The API passes a body on unparsed, and the endpoint reads it.
class PredictionRequest(Contract):
    """The input of a model. `GET /predictions/{task}` describes an instance."""

    instances: list[dict[str, Any] | list[Any]] = Field(
        min_length=1,
        description="Rows by column name (null is a gap), nested or flat lists of numbers, "
        'or files {"data": "<base64>"}. '
        "For a model of logs, the rows are one log.",
    )


class FilePieceQuery(SentFile):
    """`POST /prediction-files/{file}`."""

    offset: int = Field(
        default=0, ge=0, le=limits.PREDICTION_FILE_BYTES, description="The position of the piece's first byte"
    )


class FileAnswersQuery(Contract):
    """`GET /prediction-files/{file}`."""

    part: int = Field(default=0, ge=0, le=limits.PREDICTION_FILE_ANSWERS, description="Counted from 0")


class ServedTaskEntry(Contract):
    """A task that answers."""

    task: Identifier
    title: str
    version: int = Field(description="The live version.")
    # `kind` is the kind of task, such as classification. `takes` names its kind of input, such as `rows`.
    kind: Kind
    takes: Takes


class ServedTasks(Contract):
    """The tasks that answer, by name."""

    tasks: tuple[ServedTaskEntry, ...]


# `ModelInterface` has what callers depend on, such as the model's columns and classes.
class ServedTask(ModelInterface):
    """The input and the answers of a task's live version."""

    version: int = Field(description="The live version.")
    ignored: tuple[str, ...] = Field(
        default=(), exclude_if=lambda names: not names, description="Columns that the task leaves out on purpose."
    )
    not_in_browser: Literal["closed", "onnx", "tokens"] | None = optional(
        "Why the caller's browser cannot run the version: the caller may not download it, it is an ONNX file, "
        "or it needs a tokenizer."
    )
