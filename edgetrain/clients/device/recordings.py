"""Cut a recording, such as a sensor's log or sound, into the windows that a version answers.

A kind of input that supports this provides a `Follower`. Its *cutter* is fed a recording piece by piece, and returns
each window once it is complete. `Cutting` keeps the cutter of one recording, also when another version takes over in
the middle of it.

A *window* is a stretch of a recording that the model takes as one example, and its *span* has its start and its end. A
table may hold several *series*, such as those of several machines, and a span then names its own. A *part* is what
`Answerer` handles: some `Instances` (here windows), a `Notice` for the owner, or an error such as a `Refusal`. A
`Chunk` yields the parts of one piece, and can be read again by another version. `worded(as_flag)` makes messages name
options as they are typed in a command.
"""

from collections.abc import Callable, Iterable, Iterator
from copy import deepcopy
from dataclasses import dataclass, replace
from typing import Final
from weakref import WeakKeyDictionary

import numpy as np

from edgetrain.clients.device.feeds import PIECE_BYTES
from edgetrain.clients.device.inputs import Chunk, Input, Instances, Notice, Part
from edgetrain.clients.device.refusals import Refusal
from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import as_flag, worded
from edgetrain.errors import DataFileInvalid, InputInvalid, UsageError
from edgetrain.inputs.base import InputSettings
from edgetrain.inputs.declarations import find_served_kind, find_served_settings
from edgetrain.inputs.encoders import Inputs, Recordings
from edgetrain.inputs.examples import ExampleBatch, InputOrigin, Span, get_series
from edgetrain.inputs.following import Cutter, Follower
from edgetrain.inputs.refusals import make_wrong_input_error
from edgetrain.inputs.tables.examples import Form
from edgetrain.inputs.tables.table import Table
from edgetrain.models.inference.predictor import Predictor

# A cache with each version's follower. An entry goes when its predictor is no longer used.
_FOLLOWERS: Final = WeakKeyDictionary[Predictor, Follower]()


def find_follower(predictor: Predictor) -> Follower | None:
    """Return what follows a recording for a version, if its kind of input can be followed."""
    if not (kind := find_served_kind(predictor.interface)).can_be_followed:
        return None
    if predictor not in _FOLLOWERS:
        _FOLLOWERS[predictor] = kind.load_module("follow").make_follower(find_served_settings(predictor.interface))
    return _FOLLOWERS[predictor]


def check_options(predictor: Predictor, options: Iterable[str]) -> None:
    """Raise `UsageError` for an option that a version's kind of input does not take."""
    kind = find_served_kind(predictor.interface)
    if unused := [name for name in options if name not in kind.reading_options]:
        raise UsageError(
            f"{as_flag(unused[0], '')} is given, but task {predictor.interface.task} takes {kind.noun}: leave it out"
        )


def find_form(predictor: Predictor) -> Form | None:
    """Return the columns that a version reads, whether it answers each row or windows of them.

    The result is None if the version does not read tables.
    """
    return (find_follower(predictor) or predictor).form


def follows_bytes(predictor: Predictor) -> bool:
    """Return whether a version takes recordings that are not text."""
    return find_follower(predictor) is not None and find_form(predictor) is None


def is_forecaster(predictor: Predictor) -> bool:
    """Return whether a version forecasts a log."""
    follower = find_follower(predictor)
    return follower is not None and follower.settings.is_forecast


def list_parts(batch: ExampleBatch, file: str, first: int) -> list[Part]:
    """Return a batch's messages and its examples, which are numbered from `first`."""
    parts: list[Part] = [*map(Notice, batch.notes)]
    parts += [Refusal(fault, "invalid_values") for fault in batch.faults]
    parts += [Refusal(gap, "gaps") for gap in batch.gaps]
    if len(batch.x):
        parts.append(Instances(file, "row", tuple(range(first, first + len(batch.x))), batch.x, batch.spans))
    return parts


class Cutting:
    """The state of one recording, which each version continues with its own settings."""

    def __init__(self, origin: InputOrigin) -> None:
        self._origin = origin
        # This counts the windows that the cutter has completed, and so gives the next one its number.
        self._count = 0
        self._cutter: Cutter | None = None
        self._settings: InputSettings | None = None
        #: The windows that `flush` has returned, and that the cutter may still complete.
        self._early: set[Span] = set()
        #: Whether input has arrived since the last `flush`.
        self.is_waiting = False

    @property
    def lacks_windows(self) -> bool:
        """Whether it has had input, but has given no window."""
        return self._cutter is not None and not self._count and not self._early

    @property
    def wanted_rows(self) -> int:
        """See `Cutter`."""
        return 0 if self._cutter is None else self._cutter.wanted_rows

    def cut(self, predictor: Predictor, piece: bytes | Table) -> list[Part]:
        """Return the windows that a piece completes, and what is wrong with it."""
        self.is_waiting = True
        return self._advance(predictor, piece)

    def flush(self, predictor: Predictor) -> list[Part]:
        """Return the last windows, as if the recording had ended.

        A copy of the cutter is finished, because the recording may continue after all. These windows are then not
        returned again.
        """
        was_waiting = self.is_waiting
        self.is_waiting = False
        if not was_waiting or find_follower(predictor) is None:
            return []
        parts = deepcopy(self)._advance(predictor, None)
        self._early.update(span for part in parts if isinstance(part, Instances) for span in part.spans)
        return parts

    def _advance(self, predictor: Predictor, piece: bytes | Table | None) -> list[Part]:
        """Feed the cutter a piece, or finish it.

        None as the `piece` finishes it. An error in reading is returned as a part, and not raised.
        """
        try:
            with worded(as_flag):
                cutter = self._prepare_cutter(predictor)
                batch = cutter.finish() if piece is None else cutter.feed(piece)
        except (InputInvalid, DataFileInvalid) as error:
            return self._refuse(predictor, piece, error)
        # Windows that `flush` has already returned are left out, but are counted, so that the later ones keep their
        # numbers.
        is_new = [span not in self._early for span in batch.spans]
        if not all(is_new):
            self._count += is_new.count(False)
            early = self._early
            self._early = self._early - {*batch.spans}
            batch = replace(batch, x=batch.x[is_new], spans=tuple(one for one in batch.spans if one not in early))
        # A series that has a new window has completed all of its earlier ones.
        advanced = {get_series(span) for span in batch.spans}
        self._early = {span for span in self._early if get_series(span) not in advanced}
        self._count += len(batch.x)
        return list_parts(batch, self._origin.where, self._count - len(batch.x))

    def _prepare_cutter(self, predictor: Predictor) -> Cutter:
        """Return the cutter with a version's settings, or raise `InputInvalid` if the version takes another kind."""
        follower = find_follower(predictor)
        before = self._settings
        if follower is None or (before and before.kind != follower.settings.kind):
            error = make_wrong_input_error(predictor.interface, "this recording")
            raise Refusal(f"{self._origin.where}: {error}", "wrong_kind")
        if self._cutter is None:
            self._cutter = follower.open_cutter(self._origin)
        elif follower.settings != before:
            self._cutter.continue_with(follower.settings)
        self._settings = follower.settings
        return self._cutter

    def _refuse(self, predictor: Predictor, piece: bytes | Table | None, error: Exception) -> list[Part]:
        """Return a refusal for a piece that cannot be read, or one for each of its rows."""
        form = find_form(predictor)
        if not isinstance(piece, Table) or form is None or form.columns is None:
            return [error if isinstance(error, InputInvalid) else InputInvalid(str(error))]
        missing = [name for name in form.columns.names if plain(name) not in map(plain, piece.names)]
        refusal = Refusal(str(error), "missing_columns" if missing else "invalid_values", missing)
        # The device's health counts refusals by rows.
        return [refusal for _ in piece.lines]


class BinaryRecording:
    """A recording that is not text, and arrives in pieces. It is used in place of `Lines`, the reader of text."""

    #: It has no unfinished line.
    waiting = None
    piece_bytes = PIECE_BYTES

    def __init__(self, origin: InputOrigin) -> None:
        self.cutting = Cutting(origin)
        #: Whether a piece could not be read. No later one can be, because nothing marks where to continue.
        self.has_failed = False

    def read(self, predictor: Predictor, piece: bytes, *, is_last: bool = False) -> Iterator[Input]:
        """Yield the windows that `piece` completes."""
        before = self.cutting

        def cut(reader: Predictor) -> list[Part]:
            # Another version may read this chunk again, so each reading starts from a copy of the earlier state.
            self.cutting = deepcopy(before)
            parts = self.cutting.cut(reader, piece) if piece else []
            self.has_failed = any(isinstance(part, InputInvalid) for part in parts)
            if is_last and not self.has_failed:
                parts += self.cutting.flush(reader)
            return parts

        if not self.has_failed:
            yield Chunk(cut, predictor)

    def flush(self, predictor: Predictor) -> Iterator[Input]:
        """Yield the last windows, as if the recording had ended."""
        return self.read(predictor, b"", is_last=True)

    def skip(self, predictor: Predictor, piece: bytes) -> None:
        """Pass over a piece that was answered before."""
        # The windows are discarded, and only the cutter advances.
        self.cutting.cut(predictor, piece)

    def count_rest_as_answered(self, predictor: Predictor) -> None:
        """Pass over the last windows, which were answered before."""
        self.cutting.flush(predictor)


@dataclass(frozen=True)
class CompleteInput:
    """The parts of an input that `read` returns whole for one version. A recording is decoded while it is answered.

    It is for input that has fully arrived, so no cutter is kept. `name` is its name in answers and messages.
    """

    name: str
    read: Callable[[Predictor], Inputs]
    predictor: Predictor

    def __iter__(self) -> Iterator[Part]:
        count = 0
        try:
            inputs = self.read(self.predictor)
            if isinstance(inputs, Table):
                numbers = tuple(inputs.lines.tolist())
                yield Instances(
                    self.name, "line" if inputs.unit == "line" else "row", numbers, replace(inputs, where=self.name)
                )
            elif isinstance(inputs, Recordings):
                for batch in self.predictor.encoder.encode(inputs, as_flag):
                    yield from list_parts(ExampleBatch(np.asarray(batch.x), batch.spans, batch.notes), self.name, count)
                    count += len(batch)
            else:
                yield Instances(self.name, "row", tuple(range(len(inputs))), np.asarray(inputs))
        except InputInvalid as error:
            yield error
