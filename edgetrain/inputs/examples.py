"""What the `encode.py` of a kind of input provides: the examples of a file or a stream, without labels.

Training, predictions and devices all call the same `encode.py`, so that a model always gets its input in the same form.
A *recording* is a file or stream that gives any number of examples, such as a log or a sound. A *span* says where an
example lies in its recording.

The *kinds of input* are tables, arrays, images, logs and sound, and each has its folder in this package. A *window* is
one example that is cut from a recording. A *long table* is a log that holds several *series*, such as the sales of
several shops, with columns that name each row's series.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, BinaryIO, Final, Protocol

from edgetrain.errors import InputInvalid

if TYPE_CHECKING:
    from edgetrain.common.array_types import Array
    from edgetrain.inputs.tables.reading import Reading

#: (start, end), (start, end, at) or (start, end, at, series). `start` and `end` are the example's place in its
#: recording, and `at` is the time that a forecast is for. These are numbers, or dates in ISO 8601. `series` is the name
#: of its series in a long table; `at` is then None unless the model is a forecast.
Span = tuple[float | str | None, ...]
#: The names of a span's items in the answer to a prediction.
SPAN_FIELDS: Final = ("start", "end", "at", "series")


def name_times(span: Span) -> dict[str, float | str]:
    """Return the items of a span by their names in `SPAN_FIELDS`, without those that are missing or None."""
    return {name: value for name, value in zip(SPAN_FIELDS, span, strict=False) if value is not None}


def add_series(spans: tuple[Span, ...], series: str | None) -> tuple[Span, ...]:
    """Return the spans with the name of their series appended. With None, they are returned unchanged."""
    if series is None:
        return spans
    # The series is always the fourth field, so a span without a forecast gets None as its third.
    return tuple((start, end, forecast[0] if forecast else None, series) for start, end, *forecast in spans)


def get_series(span: Span) -> float | str | None:
    """Return the name of a span's series, if it has one."""
    return name_times(span).get("series")


def describe_start(span: Span) -> str:
    """Return where a window begins, for a message."""
    series = get_series(span)
    return f"{span[0]}" if series is None else f"{span[0]} in the series {series}"


class NoWindow(InputInvalid):
    """A recording can be read, but gives no whole window."""


@dataclass(frozen=True)
class ExampleBatch:
    """Any number of examples, with the messages about the part of the input that they are from.

    Attributes:
        x: The examples [n, ...].
        spans: The span of each example. It is empty if they have none.
        notes: What was changed or left out.
        faults: The parts of a stream that could not be read, and were skipped.
        gaps: Each place at which a stream lacks readings, or its clock jumps.
    """

    x: "Array"
    spans: tuple[Span, ...] = ()
    notes: tuple[str, ...] = ()
    faults: tuple[str, ...] = ()
    gaps: tuple[str, ...] = ()


@dataclass(frozen=True)
class InputOrigin:
    """What the caller knows about an input, apart from its content.

    Attributes:
        where: The name by which messages refer to the input, such as its file's.
        reading: How a table is written, such as its text encoding and its decimal mark.
        options: Further options of `edgetrain data import`, by their names in Python, such as `time_column`.
    """

    where: str
    reading: "Reading | None" = None
    options: Mapping[str, Any] = field(default_factory=dict)


class EncodeModule(Protocol):
    """A kind's `encode.py`. Endpoints run it, so it imports nothing of `datasets`, `tasks` or `sdk`.

    If its files are tables, it also has `encode_table`, and for recordings of several files `group_recordings` and
    `encode_files`.
    A kind whose inputs are single examples, and not recordings, has a class `Encoder` in place of these functions
    (`edgetrain.inputs.encoders`).
    """

    def encode_file(self, settings: Any, file: BinaryIO, origin: InputOrigin, /) -> Iterator[ExampleBatch]:
        """Yield the examples of a seekable file, in batches of bounded size.

        `settings` are the task's `InputSettings` for this kind of input.

        Raises:
            DataFileInvalid: it cannot be read.
        """
