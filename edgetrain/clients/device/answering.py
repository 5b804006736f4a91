"""Answer the input that a source yields, and report what cannot be answered.

An *instance* is one row, image or window. Instances are answered in batches, and a failing batch is halved until the
bad instances are found, so that they do not cost the others their answers. If a version refuses input that its
predecessor can answer, the version is at fault, and the predecessor takes over.

A source yields `Input`s (see `inputs.py`), which consist of *parts*: an image, several `Instances`, a `Notice` for the
owner, or an error. A `Chunk` is a piece of a file that each version divides into parts in its own way. A `Place` is an
instance's position in its file. A *window* is a stretch of a recording, such as a sensor's log, and its *span* has its
start and its end.

`Running` is a loaded version, and `Seen` has answers with the version that gave them. A `Refusal` is input that got no
answer, with a code for the cause. The device's *health* is the count of answers and refusals that it reports to the
API.
"""

import math
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from datetime import UTC, datetime
from itertools import groupby
from typing import Any, Final

from edgetrain import limits
from edgetrain.clients.device.device import Device, Seen
from edgetrain.clients.device.inputs import Chunk, Input, InputImage, Instances, Notice, Part, Place
from edgetrain.clients.device.models import Running
from edgetrain.clients.device.recordings import find_follower
from edgetrain.clients.device.refusals import Refusal, classify_unanswered, classify_unread
from edgetrain.common.recent import remember_recent
from edgetrain.common.text.option_words import get_words
from edgetrain.common.text.printable import shortened
from edgetrain.errors import InputInvalid, ModelDiverged, PictureInvalid
from edgetrain.federated.fleet.health import describe_cause
from edgetrain.inputs.examples import describe_start, name_times
from edgetrain.inputs.tables.table import Table
from edgetrain.models.inference.answers import Answers
from edgetrain.notes import find_note, has_code, read_message

#: The most instances that are answered at once.
BATCH: Final = 256
#: Notes that are remembered, so that each is printed once.
NOTES: Final = 100
#: The time between two notes on the outliers of one column.
OUTLIER_SECONDS: Final = 3_600


class Answerer:
    """Answers a device's input. `tell` receives each instance's answer, `say` messages for people."""

    def __init__(
        self,
        device: Device,
        tell: Callable[[dict[str, Any]], None],
        say: Callable[[str], None],
        is_stopped: Callable[[], bool],
    ) -> None:
        self._device = device
        self._tell = tell
        self._say = say
        self._is_stopped = is_stopped
        # These are the notes on reading that were printed, and for each column the time of its last note on outliers.
        self._notes: set[str] = set()
        self._noted_at: dict[str, float] = {}
        self._lasting_faults: dict[str, None] = {}
        self._is_cut_short = False
        #: The number of answers given to `tell`, and of times that some input got no answer.
        self.answered = self.unanswered = 0

    def answer(self, given: Input) -> bool:
        """Answer each instance once, or report why that is not possible.

        Returns:
            False if the work was cut short, by a stop or because no version runs.
        """
        models = self._device.models
        done = set[Place]()
        self._is_cut_short = False
        while (running := models.running) is not None:
            parts = given.read_parts(running.predictor) if isinstance(given, Chunk) else [given]
            remarks = self._answer_parts(running, parts, done)
            # The cause "gaps" marks a place where a recording lacks readings. No input was refused there, so it is no
            # reason to try the predecessor.
            refusals = [remark for remark in remarks if isinstance(remark, Refusal) and remark.cause != "gaps"]
            if refusals and models.running is running:
                self._compare_with_predecessor(running, given, done, refusals)
            # If the version has changed meanwhile, the one that runs now gets the rest.
            if models.running is running or not refusals or self._is_cut_short:
                self._report(running, remarks)
                return not self._is_cut_short
        self.unanswered += 1
        self._say("no version runs any more: some input was not answered")
        return False

    def _answer_parts(self, running: Running, parts: Iterable[Part], done: set[Place]) -> list[Notice | Refusal]:
        """Answer the instances whose places are not in `done`, and add their places to it.

        Returns:
            The notices and refusals. They are not reported yet, because the predecessor may still answer that input.
        """
        device = self._device
        remarks = list[Notice | Refusal]()

        def ask(part: InputImage | Instances) -> Seen:
            if isinstance(part, InputImage):
                seen = device.look(part.image)
            elif part.spans:
                seen = device.answer_windows(running, part)
            else:
                seen = device.predict(part.inputs)
            # The device returns None if it has no version left. As an error, that becomes a refusal in `_try_parts`.
            if seen is None:
                raise ModelDiverged("no version runs any more")
            return seen

        for outcome in self._try_parts(running, _skip_answered(parts, done), ask):
            if isinstance(outcome, tuple):
                part, seen = outcome
                self._tell_all(running, part, seen)
                done.update(part.places if isinstance(part, Instances) else ())
            else:
                # A fault of all rows repeats its message for each row. Reusing the previous object saves memory.
                remarks.append(remarks[-1] if remarks and str(remarks[-1]) == str(outcome) else outcome)
        return remarks

    def _compare_with_predecessor(
        self, running: Running, given: Input, done: set[Place], refusals: list[Refusal]
    ) -> None:
        """Return to the previous version if it answers any of what is not `done`."""
        # `Models.predict` counts the model's own errors, and no version can read a damaged image.
        refusals = [one for one in refusals if one.cause not in {"model_failed", "camera"}]
        # Report the most specific refusal: preferably one of readable input that names columns.
        refusal = min(refusals, key=lambda one: (one.cause == "unreadable", not one.columns), default=None)
        # Only a `Chunk` can be read again by another version. Any other unreadable input stays unreadable.
        if refusal is None or (refusal.cause == "unreadable" and not isinstance(given, Chunk)):
            return

        def answers_some(previous: Running) -> bool:
            parts = given.read_parts(previous.predictor) if isinstance(given, Chunk) else [given]
            outcomes = self._try_parts(
                previous,
                _skip_answered(parts, done),
                lambda part: previous.answer([part.image] if isinstance(part, InputImage) else part.inputs),
            )
            # A version has a follower if it answers windows of a recording. The previous one is then better if it has
            # fewer refusals.
            if find_follower(previous.predictor) or find_follower(running.predictor):
                # A row that is taken may complete no window, and the two versions' windows may differ.
                return sum(isinstance(one, Refusal) and one.cause != "gaps" for one in outcomes) < len(refusals)
            return any(isinstance(outcome, tuple) for outcome in outcomes)

        cause = describe_cause(refusal.cause, refusal.columns)
        if (message := self._device.models.fall_back_if(answers_some, running, cause)) is not None:
            self._say(f"{message}. It had said: {refusal}")
        elif isinstance(given, Chunk):
            # Reading a chunk also sets the state from which its source continues. The predecessor may have read it
            # last, so the running version reads it again, only for that effect.
            given.read_parts(running.predictor)

    def _try_parts[Result](
        self, running: Running, parts: Iterable[Part], ask: Callable[[InputImage | Instances], Result]
    ) -> Iterator[tuple[InputImage | Instances, Result] | Notice | Refusal]:
        """Yield parts with their answers.

        If instances fail together, each half is tried, until the failing ones are found.

        `ask` answers one part. A notice is passed on, and an error is yielded as a `Refusal`.
        """
        for part in parts:
            if self._is_stopped():
                self._is_cut_short = True
                return
            if isinstance(part, Notice | InputInvalid):
                yield part if isinstance(part, Notice) else classify_unread(part)
                continue
            try:
                yield part, ask(part)
            except (PictureInvalid, InputInvalid, ModelDiverged) as error:
                # For a single instance `half` is 0, which ends the halving.
                if isinstance(part, Instances) and (half := len(part.numbers) // 2):
                    yield from self._try_parts(running, [part.part(0, half), part.part(half, len(part.numbers))], ask)
                else:
                    yield _make_refusal(running, part, error)

    def _tell_all(self, running: Running, part: InputImage | Instances, seen: Seen) -> None:
        """Pass on each instance's answer with its origin, print new notes, and count the answers for the health."""
        now = self._device.clock()
        # `abs` lets a note through after the clock was set back, too.
        for outlier in seen.answers.outliers:
            if abs(now - self._noted_at.get(outlier.name, -math.inf)) >= OUTLIER_SECONDS:
                remember_recent(self._noted_at, outlier.name, now, limits.MAX_REMEMBERED_NOTES)
                self._say(outlier._replace(first=_locate_outlier(part, outlier.first)).note)
        for note in (*seen.answers.reading_notes, *seen.answers.describe_cut()):
            if note not in self._notes and len(self._notes) < NOTES:
                self._notes.add(note)
                self._say(shortened(note))
        # An origin has the fields of an answer that say where its instance is. Only a live camera's image has the time
        # of its arrival, and other answers get the current time.
        origins: list[dict[str, Any]]
        if isinstance(part, InputImage):
            frame = {} if part.frame is None else {"frame": part.frame}
            origins = [{"picture": part.name, **frame}]
            arrived = part.time
        elif part.spans:
            origins = [{"file": part.file, **name_times(span)} for span in part.spans]
            arrived = None
        else:
            origins = [{"file": part.file, part.unit: number} for number in part.numbers]
            arrived = None
        detections = seen.answers.detections
        moment = datetime.fromtimestamp(arrived or time.time(), UTC).isoformat(timespec="milliseconds")
        answers, model = self._choose_answers(running, part, seen)
        for index, (origin, document) in enumerate(zip(origins, answers.to_documents(), strict=True)):
            rows = {} if detections is None else {"detections": [detection.row() for detection in detections[index]]}
            self._tell({**origin, "time": moment, "version": seen.version, **model, **rows, **document})
            self.answered += 1
        follower = find_follower(running.predictor)
        # The health compares answers with refused rows, so a window counts as the rows that it stands for.
        self._device.health.count(seen.version, len(origins) * (follower.rows_per_hop if follower else 1))

    def _choose_answers(
        self, running: Running, part: InputImage | Instances, seen: Seen
    ) -> tuple[Answers, dict[str, str]]:
        """Return the answers for the owner, and the fields to add to each.

        On a device with personal models, the field `model` says whether the personal or the shared one has answered.

        A *personal* model is the running version after further training on this device's own examples.
        """
        if (personal := self._device.personal) is None:
            return seen.answers, {}
        personal_answers = None
        if seen.version == running.version:  # otherwise another version has just replaced it
            inputs = [part.image] if isinstance(part, InputImage) else part.inputs
            personal_answers = personal.answer(
                running.release, lambda predictor: predictor.predict(inputs, words=get_words())
            )
        return (
            (seen.answers, {"model": "shared"})
            if personal_answers is None
            else (personal_answers, {"model": "personal"})
        )

    def _report(self, running: Running, remarks: list[Notice | Refusal]) -> None:
        """Count and name input that got no answer. A fault of all rows, such as a missing column, is named once."""
        for remark in remarks:
            if isinstance(remark, Refusal):
                if remark.cause != "gaps":  # they show in the health, but hold no input
                    self.unanswered += 1
                self._device.health.count(running.version, refusal=remark)
        # `groupby` merges equal messages that follow each other.
        for text, _ in groupby(one.text if isinstance(one, Notice) else read_message(one) for one in remarks):
            if text not in self._lasting_faults:
                self._say(text)
            if has_code(text, "lasting_fault"):
                remember_recent(self._lasting_faults, text, None, NOTES)


def _locate_outlier(part: InputImage | Instances, named: str) -> str:
    """Return the place in its file of an instance that a predictor has `named` by its position in a part."""
    if isinstance(part, InputImage):
        return _name_place(part)
    # Such a note has the instance's position in the part as its `amount`. Any other name already says where it is.
    example = find_note(named, "unnamed_example")
    return named if example is None else _name_place(part.part(example.amount, example.amount + 1))


def _name_place(part: InputImage | Instances) -> str:
    """Return the file of a single instance, with its frame, window, line or row."""
    if isinstance(part, InputImage):
        return part.name if part.frame is None else f"{part.name}, frame {part.frame}"
    if part.spans:
        places = [f"window at {describe_start(span)}" for span in part.spans]
    else:
        places = [f"{part.unit} {number}" for number in part.numbers]
    return ", ".join([part.file, *places])


def _skip_answered(parts: Iterable[Part], done: Collection[Place]) -> Iterator[Part]:
    """Yield the parts without the instances whose places are `done`, and with at most `BATCH` in each."""
    skipped = frozenset(done)
    for part in parts:
        # This version cannot read the line or row `number`, but another version has already answered it.
        if isinstance(part, Refusal) and part.number in skipped:
            continue
        if not isinstance(part, Instances) or not part.numbers:
            yield part
            continue
        end = 0
        # Each run of consecutive unanswered instances, from `begin` up to `end`, is cut into batches.
        for is_done, numbers in groupby(part.places, skipped.__contains__):
            begin = end
            end = end + len([*numbers])
            if not is_done:
                yield from (part.part(at, min(at + BATCH, end)) for at in range(begin, end, BATCH))


def _make_refusal(
    running: Running, part: InputImage | Instances, error: InputInvalid | PictureInvalid | ModelDiverged
) -> Refusal:
    """Return the refusal of one instance, with a message that says where it is."""
    interface = running.predictor.interface
    where = _name_place(part)
    if isinstance(part, InputImage):
        return classify_unanswered(f"{where}: {error}", error, interface)
    # A predictor knows the place of a table's row, but not that of an array's example or of an image.
    unnamed = find_note(read_message(error), "unnamed_input", "unnamed_example")
    # Its message then begins with a stand-in such as "the input, row 0". `subject` is the rest of the sentence.
    message = str(error) if unnamed is None else where + unnamed.subject
    header = part.inputs.names if isinstance(part.inputs, Table) else None
    return classify_unanswered(
        message if message.startswith(part.file) else f"{where}: {message}", error, interface, header
    )
