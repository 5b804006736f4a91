"""What a source of a device's input is, and what it yields."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from edgetrain.detection.pictures import Rgb
from edgetrain.device.lines import Instances
from edgetrain.errors import InputInvalid
from edgetrain.prediction.predictor import Predictor

STANDARD_INPUT: Final = "-"
#: Seconds between two looks at a folder without new files, and the longest that a source waits for input.
LOOK_SECONDS: Final = 1.0


@dataclass(frozen=True)
class Picture:
    """An image's name for display, and its file's bytes.

    One of a stream has its number (from 1) as `frame`. One of a live camera also has the `time` of its arrival, and is decoded.
    """

    name: str
    body: bytes
    frame: int | None = None
    time: float | None = None
    rgb: Rgb | None = field(default=None, compare=False)


Input = Picture | Instances | InputInvalid


class Source:
    """A source of input. `pause` is the seconds between two calls of `read`. One that `is_live` skips input by design."""

    pause = 0.0
    is_live = False
    #: Whether it ends without waiting for anything, as a file does.
    ends_by_itself = False
    has_ended = False

    def read(self, predictor: Predictor, *, is_last: bool = False) -> Iterator[Input]:
        """Yield what is new since the last call, and an error for each part that cannot be read. `is_last`: no call follows.

        A part counts as answered when the caller asks for the next one.

        Raises:
            UsageError: the source has video that a device does not decode.
        """
        raise NotImplementedError

    def close(self) -> None:
        """Stop what the source does in the background."""
