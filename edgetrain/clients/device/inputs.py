"""The interface of a device's sources of input, and the things that they yield.

A `Source` is a folder, a file, standard input or a camera. `Runner` calls its `read` again and again, and passes each
`Input` to `Answerer`. An input is an image, a `Chunk` of a file, a notice for the owner, or an error. Errors are
yielded and not raised, so that bad input does not end the source.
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
#: Seconds between two looks at a folder without new files, and the longest that a source waits for input.
LOOK_SECONDS: Final = 1.0
# Where an instance is in its file: the number of its line or row, or the times of its window.
Place = int | Span


@dataclass(frozen=True)
class InputImage:
    """An image's name for display, and its file.

    One of a stream has its number (from 1) as `frame`. One of a live camera also has the `time` of its arrival,
    and is decoded.
    """

    name: str
    image: TrustedImage
    frame: int | None = None
    time: float | None = None


@dataclass(frozen=True)
class Instances:
    """Instances of a file, with the number of each one's line (from 1) or row (from 0). Windows also have `spans`."""

    file: str
    unit: Literal["line", "row"]
    numbers: tuple[int, ...]
    inputs: Table | Array | list[bytes]
    spans: tuple[Span, ...] = ()

    @property
    def places(self) -> tuple[Place, ...]:
        """Where each one is in its file, whichever version has read it."""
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
    `parts`. Reading also advances the source: it continues from the state that the last reading has left.
    """

    def __init__(self, read: Callable[[Predictor], Iterable[Part]], predictor: Predictor) -> None:
        self._read = read
        self._predictor = predictor
        self.parts = read(predictor)

    def read_parts(self, predictor: Predictor) -> Iterable[Part]:
        """Return the parts as this version reads them."""
        if predictor is not self._predictor:
            self.parts = self._read(predictor)
            self._predictor = predictor
        return self.parts


Input = InputImage | Chunk | Notice | InputInvalid


class Source:
    """A source of input. `pause` is the seconds between two calls of `read`.
    One that `is_live` skips input by design.
    """

    pause = 0.0
    is_live = False
    #: Whether it ends without waiting for anything, as a file does.
    ends_by_itself = False
    has_ended = False

    def read(self, predictor: Predictor, *, is_last: bool = False) -> Iterator[Input]:
        """Yield what is new since the last call, and an error for each part that cannot be read.

        `is_last`: no call follows.

        A part counts as answered when the caller asks for the next one.

        Raises:
            UsageError: the source has video that a device does not decode.
        """
        raise NotImplementedError

    def close(self) -> None:
        """Stop what the source does in the background."""
