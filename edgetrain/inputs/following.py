"""The interfaces with which a device follows a recording while it is being made, such as a growing log.

A kind of input that offers this has a `follow.py` with `make_follower(settings)`. Its `Follower` opens a `Cutter` for
each recording. The device feeds that the new bytes or rows, and gets the examples that they complete.
"""

from abc import ABC, abstractmethod
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from edgetrain.common.array_types import Array
from edgetrain.inputs.base import InputSettings
from edgetrain.inputs.examples import ExampleBatch, InputOrigin

if TYPE_CHECKING:
    from edgetrain.inputs.tables.examples import Form


class Cutter(Protocol):
    """Cuts one recording in constant memory, whatever the sizes of its pieces.
    A deep copy is cheap, and continues independently.
    """

    def feed(self, piece: Any, /) -> ExampleBatch:
        """Return the examples that further bytes complete, or further rows in a `Table` if the `Follower` has a `form`.

        Raises:
            InputInvalid, DataFileInvalid: nothing of the piece can be read.
        """

    def finish(self) -> ExampleBatch:
        """Return the examples that the end of the recording completes. Raises as `feed` does."""

    def continue_with(self, settings: Any, /) -> None:
        """Cut the rest of the recording for a version with other settings."""


class Follower(ABC):
    """The result of `make_follower(settings)` in a kind's `follow.py`.

    Attributes:
        settings: those of the version.
        form: the columns of a recording that is a table.
        rows_per_hop: how many rows an example stands for when a device compares its answers with its refused rows.
        window_seconds: the length of an example.
        hop_seconds: the time from its start to that of the next.
        ending: that of the files from `write_example`.
    """

    settings: InputSettings
    form: "Form | None" = None
    rows_per_hop = 1
    window_seconds: float
    hop_seconds: float
    ending: str

    @abstractmethod
    def open_cutter(self, origin: InputOrigin) -> Cutter:
        """Return the cutter for a new recording."""

    @abstractmethod
    def can_follow(self, path: Path, origin: InputOrigin) -> bool:
        """Return whether a file can be cut while it grows. Otherwise the kind's `encode_file` reads it whole."""

    @abstractmethod
    def write_example(self, x: Array, label: tuple[str, str]) -> bytes:
        """Return a file from which training reads this example.

        A table also gets the `label`, which is a column's name and its value.
        """

    def tag_example(self, _label_column: str, /) -> str:
        """Return what the name of a file from `write_example` needs for training to recognise it.

        That is either nothing, or some text and a dash.
        """
        return ""
