"""Load the module that generates a task for a kind of input, and define its argument and its result.

A *kind of input* is, for example, tables, logs or audio. Each has a folder with its name in this package. Its
`propose.py` writes the Python source of a task that suits the user's data. Its `source.py`, which `opening.py` loads,
reads the examples.

A task's *origin* says whether its classes and columns come from the clients' data, or are public. Private runs refuse a
task that has them from the clients' data without noise.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import Any, Protocol, cast

from edgetrain.contracts import TaskOrigin
from edgetrain.datasets.opening import Folder
from edgetrain.datasets.options import DataOptions
from edgetrain.inputs.base import InputKind
from edgetrain.tasks.base import Task


@dataclass(frozen=True, kw_only=True)
class TaskRequest:
    """What a user has given for a new task.

    Attributes:
        file: The file that the task will have.
        folder: The folder with the data, or None if the task is made only from options.
        options: The options that say how to read the data, such as `--label-column`.
        classes: The names of `--classes`. With them, nothing in the task may come from imported data, so that private
            runs can use it.
        sample: If `folder` is only a sample of the owners' data: the sample's origin, which the task gets.
        model: The value of `--model`.
        network_reason: Why the job cannot have trees, if it cannot, as a clause that follows "because".
        seed: The seed of the import.
        frames: The DataFrames that `folder` stands for, if the user has passed the data in memory.
        say: Shows a message to the user, such as that a download begins.
    """

    file: Path
    folder: Folder | None
    options: DataOptions
    classes: tuple[str, ...] = ()
    sample: TaskOrigin | None = None
    model: str | None = None
    network_reason: str | None = None
    seed: int = 0
    frames: Mapping[str, Any] | None = None
    say: Callable[[str], None]

    @property
    def origin(self) -> TaskOrigin:
        """The origin that the generated task declares.

        It is the sample's origin, if there is a sample. Otherwise it is public only if the user has named the classes.
        """
        return self.sample or TaskOrigin(kind="public" if self.classes else "clients")


@dataclass(frozen=True)
class Proposal:
    """A generated task, before its file is written.

    Attributes:
        source: The Python source of the task's file.
        reasons: Sentences that tell the user why it has its settings.
        refine: Set if some settings depend on the examples as the task encodes them. It gets the task of `source`, and
            returns the final proposal.
        basis: Words for the user that say what the task was made from. None means the data.
    """

    source: str
    reasons: Sequence[str] = ()
    refine: Callable[[Task], "Proposal"] | None = None
    basis: str | None = None


class ProposeModule(Protocol):
    """A kind's `propose.py`."""

    def propose_task(self, request: TaskRequest, /) -> Proposal:
        """Return a task that declares this kind of input.

        Raises:
            UsageError: the data cannot be read, or an option does not fit.
        """


def load_propose_module(kind: InputKind) -> ProposeModule:
    """Import the module that generates a task for a kind of input."""
    return cast("ProposeModule", import_module(f"edgetrain.datasets.{kind.name}.propose"))
