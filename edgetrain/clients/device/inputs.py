"""The interface of a device's sources of input, and the things that they yield.

A `Source` is a folder, a file, standard input or a camera. `Runner` calls its `read` again and again, and passes each
`Input` to `Answerer`. An input is an image, a `Chunk` of a file, a notice for the owner, or an error. Errors are
yielded and not raised, so that bad input does not end the source.

`Runner` is in `running.py`, and `Answerer` in `answering.py`. An *instance* is what the model gives one answer for: a
row, an image, or a *window*, which is a stretch of a log or a sound. A `Predictor` is the loaded model of one *version*
of the task. Sources need it, because it says which columns and windows the model takes.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Final, Literal, Self

from edgetrain.common.array_types import Array
from edgetrain.errors import InputInvalid
from edgetrain.inputs.examples import Span
from edgetrain.inputs.images.examples import TrustedImage
from edgetrain.inputs.tables.table import Table
from edgetrain.models.inference.predictor import Predictor

STANDARD_INPUT: Final = "-"
#: The seconds between two scans of a folder without new files, and the longest time that a source waits for input.
LOOK_SECONDS: Final = 1.0
# Where an instance is in its file: the number of its line or row, or the times of its window.
Place = int | Span


@dataclass(frozen=True)
class InputImage:
    """An image's name for display, and the bytes of its file.

    An image from a stream has its number (from 1) as `frame`. An image from a live camera also has the `time` of its
    arrival, and is already decoded.
    """

    name: str
    image: TrustedImage
    frame: int | None = None
    time: float | None = None


@dataclass(frozen=True)
class Instances:
    """Several instances of one file, in their order.

    Attributes:
        file: the file's name for display.
        unit: what `numbers` count: lines (from 1) or rows (from 0).
        numbers: the line or row of each instance.
        inputs: the instances themselves, as the model's `Predictor` takes them.
        spans: for windows, the start and the end of each, perhaps followed by the forecast's time and the series.
    """

    file: str
    unit: Literal["line", "row"]
    numbers: tuple[int, ...]
    inputs: Table | Array | list[bytes]
    spans: tuple[Span, ...] = ()

    @property
    def places(self) -> tuple[Place, ...]:
        """Where each instance is in its file. A place means the same whichever version has read the file."""
        return self.spans or self.numbers

    def part(self, begin: int, end: int) -> Self:
        """Return the instances from position `begin` up to `end`."""
        inputs = self.inputs
        rows = slice(begin, end)
        return replace(
            self,
            spans=self.spans[rows],
            numbers=self.numbers[rows],
            inputs=inputs.rows(rows) if isinstance(inputs, Table) else inputs[rows],
        )


@dataclass(frozen=True)
class Notice:
    """A message about input that is left out on purpose, or that waits."""

    text: str


# What `Answerer` answers or reports. A `Chunk` consists of such parts.
Part = InputImage | Instances | Notice | InputInvalid


class Chunk:
    """A piece of a file, which can be read again by another version.

    Versions may differ in their columns or windows, so if the running version changes, the same bytes give other
    `parts`. `read` is the source's function that turns the piece into parts. It is called at once, and again for each
    change of the version. Each call also sets the source's state, so the source continues from the last reading.
    """

    def __init__(self, read: Callable[[Predictor], Iterable[Part]], predictor: Predictor) -> None:
        self._read = read
        self._predictor = predictor
        self.parts = read(predictor)

    def read_parts(self, predictor: Predictor) -> Iterable[Part]:
        """Return the parts as the version of `predictor` reads them. They are read again only if it has changed."""
        if predictor is not self._predictor:
            self.parts = self._read(predictor)
            self._predictor = predictor
        return self.parts


Input = InputImage | Chunk | Notice | InputInvalid


class Source:
    """The base class of a device's sources of input."""

    #: The seconds between two calls of `read`.
    pause = 0.0
    #: Whether it skips input by design, as a camera does with the frames that arrive while the model is busy.
    is_live = False
    #: Whether it ends without waiting for anything, as a file does.
    ends_by_itself = False
    #: The source sets this when no more input will come.
    has_ended = False

    def read(self, predictor: Predictor, *, is_last: bool = False) -> Iterator[Input]:
        """Yield what is new since the last call, and an error for each part that cannot be read.

        `is_last` means that no further call follows. The source counts a part as answered when the caller asks for the
        next one.

        Raises:
            UsageError: the source has video that a device does not decode.
        """
        raise NotImplementedError

    def close(self) -> None:
        """Stop what the source does in the background."""
