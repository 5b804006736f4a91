"""The types of arguments that several functions of the API take."""

from collections.abc import Callable, Mapping, Sequence
from os import PathLike
from pathlib import Path
from typing import Any, Protocol, TypeAlias

import numpy.typing as npt

from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.sources import ClientSource
from edgetrain.tasks.base import Task
from edgetrain.tasks.partition import Split


class Frame(Protocol):
    """A DataFrame of pandas."""

    @property
    def columns(self) -> Any: ...

    @property
    def iloc(self) -> Any: ...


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
RowsLike: TypeAlias = str | Path | Frame | Mapping[str, Any] | DataOptions | npt.NDArray[Any] | bytes | Sequence[Any]
