"""The interfaces with which a device follows a recording while it is being made, such as a growing log.

A *kind of input* is a package of `edgetrain/inputs/`. The kinds that can be followed, `logs` and `audio`, have a
`follow.py` with `make_follower(settings)`. The settings are those of the model's version, such as its rate.

The `Follower` opens a `Cutter` for each recording. The device feeds the cutter each new *piece* of bytes or rows, and
gets the examples that the piece completes (`edgetrain/clients/device/recordings.py`). An example is a *window* of the
recording, and the *hop* is the distance from one window's start to the next. The follower also writes a window to a
file if the device keeps it for training (`edgetrain/clients/device/keeping.py`).

An `InputOrigin` says how messages name the recording, and how to read it. An `ExampleBatch` has the examples, and the
notes about what was skipped.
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
    """Cuts one recording into examples in constant memory, whatever the sizes of its pieces.

    A deep copy of a cutter is cheap, and continues independently.
    """

    #: The rows that the next piece should have if they have arrived, because fewer would take more time for each.
    wanted_rows: int

    def feed(self, piece: Any, /) -> ExampleBatch:
        """Add the next piece, and return the examples that it completes.

        The piece is a `Table` of rows if the `Follower` has a `form`, and otherwise bytes.

        Raises:
            InputInvalid, DataFileInvalid: nothing of the piece can be read.
        """

    def finish(self) -> ExampleBatch:
        """Return the examples that the end of the recording completes. Raises as `feed` does."""

    def continue_with(self, settings: Any, /) -> None:
        """Cut the rest of the recording with other settings, because the device now runs another version."""


class Follower(ABC):
    """What a device needs to follow recordings for one version. A kind's `make_follower(settings)` returns it.

    Attributes:
        settings: the version's settings for its input.
        form: the expected columns if a recording is a table, and otherwise None.
        rows_per_hop: how many rows an answer stands for. A device compares its answers with its refused rows to judge
            its health, and so counts both in rows.
        window_seconds: the length of an example.
        hop_seconds: the time from the start of an example to the start of the next.
        ending: the file name extension for the files from `write_example`, with its dot.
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
        """Return the content of a file from which training reads the example `x`.

        `label` is a column's name and its value. It is written into the file only if that is a table.
        """

    def tag_example(self, _label_column: str, /) -> str:
        """Return the tag that the name of a file from `write_example` must contain, so that training recognises it.

        A tag is either empty, as by default, or some text and a dash.
        """
        return ""
