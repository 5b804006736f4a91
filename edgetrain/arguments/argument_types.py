"""The types of arguments that several functions of the API take."""

from collections.abc import Callable, Mapping, Sequence
from os import PathLike
from pathlib import Path
from typing import Any

import numpy.typing as npt

from edgetrain.datasets.option_fields import Frame, Frames
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.sources import ClientSource
from edgetrain.tasks.base import Task
from edgetrain.tasks.partition import Split

#: A task's name or file, a `Task`, a Keras model, or a function that builds one. A Keras model is callable, too.
type TaskLike = str | PathLike[str] | Task | Callable[..., Any]
#: Labelled examples in memory: `(x, y)`, `(x, y, weights)`, or a pandas DataFrame, for which `Frame` stands.
type TestLike = tuple[Any, Any] | tuple[Any, Any, Any] | Frame
#: Training data. A mapping has each client's examples or folder by its name, and a sequence each client's examples. A
#: single set of examples is divided among clients. A path or `DataOptions` names files, and a `ClientSource` is a
#: reader of them. A `Split` says how to divide a task's own examples among clients at random.
type DataLike = (
    Mapping[Any, TestLike | str | PathLike[str]]
    | Sequence[TestLike]
    | TestLike
    | str
    | PathLike[str]
    | DataOptions
    | ClientSource
    | Split
)
#: Thresholds by class, texts such as `fails=0.1`, or one number for the rare one of two classes.
type ThresholdsLike = Mapping[Any, float | str] | Sequence[str] | str | float
#: Labelled data on which a model is evaluated: a file or folder, one DataFrame or one for each client (`Frames`), or
#: `DataOptions`.
type LabelledLike = str | Path | Frames | DataOptions
#: The input of a prediction. A mapping is one row or has columns, and `bytes` are a file's content. `read_parts` in
#: `predicting/inputs.py` reads every form.
type RowsLike = str | Path | Frame | Mapping[str, Any] | DataOptions | npt.NDArray[Any] | bytes | Sequence[Any]
