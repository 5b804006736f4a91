"""Find the `source.py` and the `propose.py` that each kind of input has in its folder here,
and say what they provide.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol, cast

if TYPE_CHECKING:
    from edgetrain.contracts import TaskOrigin
    from edgetrain.datasets.growth import Growth
    from edgetrain.datasets.opening import Folder
    from edgetrain.datasets.options import DataOptions
    from edgetrain.datasets.sources import ClientSource
    from edgetrain.inputs.base import InputKind
    from edgetrain.tasks.base import Task


class SourceModule(Protocol):
    """A kind's `source.py`. Sites and devices run it, so it imports neither TensorFlow nor `sdk`.

    If its first format is folders of classes, `FILES` are their `ClassFiles`.
    It may have `count_examples(folder, tell)`, with which a device checks its data before it knows the task.
    """

    def open_source(self, task: "Task", folder: "Folder", /) -> "ClientSource":
        """Return the clients' examples in a folder.

        Raises:
            UsageError: the data or the options do not fit the task.
        """

    def find_growth(self, task: "Task", folder: "Folder", /) -> "Growth":
        """Return what the data have and the task lacks, for `edgetrain tasks update`. Raises as `open_source` does."""


@dataclass(frozen=True, kw_only=True)
class TaskRequest:
    """What a user has given for a new task.

    Attributes:
        file: the file that the task will have.
        folder: its data; None if it is made from options alone.
        options: the data options.
        classes: those of `--classes`. With them nothing in the task may come from imported data,
            so that private runs can use it.
        sample: set if `folder` is only a sample of the owners' data; its origin, which the task gets.
        model: the value of `--model`.
        seed: that of the import.
        frames: the DataFrames that `folder` stands for, if any.
        say: gets a line before a download.
    """

    file: Path
    folder: "Folder | None"
    options: "DataOptions"
    classes: tuple[str, ...] = ()
    sample: "TaskOrigin | None" = None
    model: str | None = None
    seed: int = 0
    frames: Mapping[str, Any] | None = None
    say: Callable[[str], None]

    @property
    def origin(self) -> "TaskOrigin":
        """The origin of a task for files with classes:
        its sample's, or else public if the user has named the classes.
        """
        from edgetrain.contracts import TaskOrigin

        return self.sample or TaskOrigin(kind="public" if self.classes else "clients")


@dataclass(frozen=True)
class Proposal:
    """The `source` of a task's file, and sentences with the `reasons` for its settings.

    `refine` gets that task, and returns the final proposal, if that needs the examples as the task encodes them.
    `basis` says what it was made from, unless that is the data.
    """

    source: str
    reasons: Sequence[str] = ()
    refine: Callable[["Task"], "Proposal"] | None = None
    basis: str | None = None


class ProposeModule(Protocol):
    """A kind's `propose.py`."""

    def propose_task(self, request: TaskRequest, /) -> Proposal:
        """Return a task that declares this kind of input.

        Raises:
            UsageError: the data cannot be read, or an option does not fit.
        """


def load_source_module(kind: "InputKind") -> SourceModule:
    """Import the module that reads a kind's labelled files as clients' data."""
    return cast("SourceModule", import_module(f"edgetrain.datasets.{kind.name}.source"))


def load_propose_module(kind: "InputKind") -> ProposeModule:
    """Import the module that generates a task for a kind of input."""
    return cast("ProposeModule", import_module(f"edgetrain.datasets.{kind.name}.propose"))
