"""The types of arguments that several functions of the API take."""

from collections.abc import Callable, Mapping, Sequence
from os import PathLike
from pathlib import Path
from typing import Any, TypeAlias

import numpy.typing as npt

from edgetrain.datasets.option_fields import Frame, Frames
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.sources import ClientSource
from edgetrain.tasks.base import Task
from edgetrain.tasks.partition import Split

#: A Keras model is callable, too.
TaskLike: TypeAlias = str | PathLike[str] | Task | Callable[..., Any]
TestLike: TypeAlias = tuple[Any, Any] | tuple[Any, Any, Any] | Frame
DataLike: TypeAlias = (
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
ThresholdsLike: TypeAlias = Mapping[Any, float | str] | Sequence[str] | str | float
LabelledLike: TypeAlias = str | Path | Frames | DataOptions
RowsLike: TypeAlias = str | Path | Frame | Mapping[str, Any] | DataOptions | npt.NDArray[Any] | bytes | Sequence[Any]
