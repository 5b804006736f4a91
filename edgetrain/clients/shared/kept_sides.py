"""Keep what a site or a device has trained on out of its test set, whatever has changed since (ADR 61).

The readers divide the files as if for the first time. `KeptSides.divide` corrects that from the owner's record
(`side_record.py`): an example stays in the training set if it or its source has trained, and otherwise in the test set
if it was held out. After a change of the task or of the settings, the files are also read in the earlier way, and each
example takes the state of its places (`example_marks.py`). What cannot be recognised counts as trained.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, Literal

import numpy as np

from edgetrain.clients.shared.example_marks import Marks
from edgetrain.clients.shared.side_record import (
    HELD,
    LONG_AGO,
    UNSEEN,
    Chapter,
    SideRecord,
    list_files,
    read_record,
    write_record,
)
from edgetrain.common.array_types import Array
from edgetrain.contracts.sites.divisions import Division, UnrecordedTraining
from edgetrain.datasets.holdout.sources import NO_SOURCES
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.datasets.own_reading import FOR_METRICS
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.declarations import find_encoding_settings
from edgetrain.inputs.equal_rows import Keys, Mask
from edgetrain.models.runtime.own_data import OwnData
from edgetrain.storage.base import ObjectStore

#: The most keys that a chapter keeps although the data no longer give them. They matter if an example is put back.
MAX_ABSENT: Final = 100_000
#: The most chapters of a record. Each may cost a further reading of the files.
MAX_CHAPTERS: Final = 8
#: Reads the owner's files under a division.
Read = Callable[[Division], ClientExamples]


@dataclass(frozen=True)
class Past:
    """What an owner knows of its training before the record began.

    Attributes:
        training: The tasks of that time.
        keys: The hashes of the inputs that it has noted then, if any.
        times: The time of each one's first training.
    """

    training: UnrecordedTraining
    keys: Keys = field(default_factory=lambda: np.empty(0, np.uint64))
    times: Array = field(default_factory=lambda: np.empty(0))


@dataclass
class Divided:
    """The `examples` to work with. `has_trained` says whether any example of the files has trained before."""

    examples: ClientExamples
    has_trained: bool = False
    is_as_drawn: bool = True
    #: Given the time of a training, it stores the record that includes it.
    _store: Callable[[float], None] | None = None

    def record_training(self, now: float) -> None:
        """Record that the training examples train, before they do. Further calls have no effect."""
        if self._store is not None:
            self._store(now)
            self._store = None


class KeptSides:
    """The sides of one task's examples at an owner."""

    def __init__(
        self, store: ObjectStore, task: str, afresh: str, past: Callable[[], Past | None] = lambda: None
    ) -> None:
        """`afresh` is the command that forgets the record. `past` is asked only as long as there is no record."""
        self._store = store
        self._task = task
        self._afresh = afresh
        self._past = past
        #: The files of the record when this object last read or wrote it.
        self._known: list[str] = []

    def has_changed(self) -> bool:
        """Return whether another process has changed the record since the last call of `divide`."""
        return self._list_names() != self._known

    def may_have_trained(self) -> bool:
        """Return whether any example may have trained, without a look at the data."""
        record = read_record(self._store, self._task)
        if record.files or record.is_lost:
            return record.is_lost or bool(record.chapters)
        return _has_trained(self._past())

    def _list_names(self) -> list[str]:
        return [file.key for file in list_files(self._store, self._task)]

    def divide(
        self, drawn: ClientExamples, division: Division, read: Read, min_people: int = 1, before: float = math.inf
    ) -> Divided:
        """Return the examples with the sides that they have to keep.

        Args:
            drawn: The examples as `division` gives them.
            division: The present way to read and divide the files.
            read: Reads the same files in another way.
            min_people: The smallest test set that is of use. Below it, the note says how to start afresh.
            before: Only a training until this time counts.
        """
        # Such a trainer loads its data by itself, and gives us none to divide.
        if division.spec.counts_own_data:
            return Divided(drawn)
        marks = Marks(drawn, division)
        found = {"id_column": marks.id_column, "tests_latest": drawn.tests_latest or division.settings.test_last}
        division = division.model_copy(update=found)
        record = read_record(self._store, self._task)
        self._known = [file.key for file in record.files]
        known = record if record.files or record.is_lost else _assume_record(self._past(), division, marks)
        tracer = _Tracer(marks, division, read)
        states = tracer.trace(known)
        has_trained = states <= min(before, np.nextafter(HELD, 0))
        trains, tests = _choose_sides(marks, division, has_trained, states == HELD)
        examples = drawn.redivide(trains, tests)
        if not np.array_equal(tests, marks.is_test):
            note = self._describe(int((marks.is_test & ~tests).sum()), examples, min_people, tracer.is_unsure)
            examples = replace(examples, notes=(*examples.notes, note))

        def store(now: float) -> None:
            present = np.select([has_trained, trains, tests], [states, now, HELD], UNSEEN)
            # A window that is left out may share rows with test windows, which its key would make look trained.
            is_recorded = trains | tests if marks.are_windows else present < UNSEEN
            write_record(self._store, self._task, tracer.update(known.chapters, present, is_recorded), record)
            self._known = self._list_names()

        return Divided(examples, bool(has_trained.any()), examples is drawn, store)

    def _describe(self, trained: int, examples: ClientExamples, min_people: int, is_unsure: bool) -> str:
        """Return the note about a test set that differs from the drawn one, of which this many have `trained`."""
        why = "they or their sources are trained on"
        if is_unsure:
            why = "it is unknown which have trained before, since the files have changed or the record is incomplete"
        if is_unsure and isinstance(examples.x, OwnData):
            why = (
                f"the files have changed, and with them perhaps the numbers of the items (to avoid this, {FOR_METRICS})"
            )
        kept = f"Examples keep their sides: the test set has {len(examples.test_x):,}"
        if trained:
            kept += f". It lacks {trained:,} that a new draw would take, because {why}"
        if examples.test_group >= max(min_people, 1):
            return kept
        return f"{kept}. That is too few: add new data, or, if no earlier version is used any more, run {self._afresh}"


def advise_forgetting(owner: Literal["site", "device"], task: str) -> str:
    """Return the command with which an owner starts afresh."""
    return f"`edgetrain {owner} forget-training {task}`"


def _has_trained(past: Past | None) -> bool:
    return past is not None and past.training != UnrecordedTraining()


def _assume_record(past: Past | None, division: Division, marks: Marks) -> SideRecord:
    """Return the record of an owner that has trained without one. It has divided single examples, or named people."""
    if past is None or not _has_trained(past):
        return SideRecord()
    person_column = division.settings.named_persons
    # The side of a file, of a person or of an array's row is the same under every encoding.
    is_unchanged = marks.are_files or marks.examples.is_from_arrays or person_column is not None
    if past.training.has_others and not is_unchanged and not division.spec.reads_own_data:
        return SideRecord(is_lost=True)
    specs = past.training.specs + ((division.spec,) if past.training.has_others else ())
    rule = {"sources": person_column or NO_SOURCES, "id_column": None, "is_assumed": True}
    rule["tests_latest"] = division.settings.test_last
    divisions = (division.model_copy(update={**rule, "spec": spec}) for spec in specs)
    assumed = [*{one.name: Chapter(one) for one in divisions}.values()]
    noted = Chapter(assumed[0].division.without_tests()).add(past.keys, past.times)
    return SideRecord((noted, *assumed) if len(noted.keys) else tuple(assumed))


class _Tracer:
    """Finds the present examples, `marks`, in the chapters of a record."""

    def __init__(self, marks: Marks, division: Division, read: Read) -> None:
        self._marks = marks
        self._division = division
        self._read = read
        self._readings = {division.name: marks}
        #: The keys that the files still give, by the name of a chapter's division. An unreadable one is missing.
        self._present: dict[str, list[Keys]] = {}
        #: Whether some examples count as trained only because nothing else is known.
        self.is_unsure = False

    def trace(self, record: SideRecord) -> Array:
        """Return each example's state."""
        states = np.full(len(self._marks.is_test), UNSEEN)
        self.is_unsure = record.is_lost
        rules: list[Division] = []
        for chapter in record.chapters:
            earlier = chapter.division
            is_rule = self._is_rule(earlier)
            # A division that has kept the test examples of an earlier rule has not applied its own.
            if is_rule and not earlier.is_assumed and any(map(earlier.keeps_tests_of, rules)):
                self._present[earlier.name] = []
                continue
            found = self._replay(earlier) if is_rule or earlier.is_assumed else self._recall(chapter)
            rules += [earlier] if is_rule else []
            if found is None:
                # A later chapter has taken over all that the files had at its time.
                self.is_unsure |= chapter.turn == record.chapters[-1].turn
            else:
                states = np.minimum(
                    states, np.where(self._division.keeps_tests_of(earlier) | (found < HELD), found, UNSEEN)
                )
        return self._marks.spread(np.where(self.is_unsure & (states >= HELD), LONG_AGO, states))

    def _is_rule(self, earlier: Division) -> bool:
        """Return whether a chapter's rule decides in place of its keys.

        With keys, one person's trained row would move an equal row of another person, which no epsilon covers.
        """
        now = self._division
        has_rows = not self._marks.are_files and now.numbering is None and not self._marks.examples.has_own_test
        is_private = now.is_private and now.is_by_content and earlier.is_private and earlier.is_by_content
        return is_private and has_rows and not self._marks.has_ids_of(earlier)

    def _replay(self, earlier: Division) -> Array | None:
        """Return the states that the examples have if an earlier division's rule has had them all."""
        old = self._read_as(earlier)
        if old is None:
            return None
        self._present[earlier.name] = []
        return self._marks.carry_over(old, np.where(old.is_test, HELD, LONG_AGO))

    def _recall(self, chapter: Chapter) -> Array | None:
        """Return the states that the examples have in a chapter, or None if they cannot be recognised."""
        earlier = chapter.division
        marks = self._marks
        now = self._division
        if earlier.numbering != now.numbering:
            return None
        is_same = earlier.encoding == now.encoding and not marks.are_windows
        readings = [marks]
        if not (is_same or marks.has_ids_of(earlier) or marks.are_files or now.numbering is not None):
            # Either the settings have changed with the files, or the earlier ones still read them.
            ways = (earlier, earlier.model_copy(update={"settings": now.settings}))
            readings = [old for way in ways if (old := self._read_as(way.without_tests())) is not None]
        if not readings:
            return None
        self._present[earlier.name] = [keys for old in readings for keys in old.keys]
        found = [marks.carry_over(old, old.recall(chapter, marks)) for old in readings]
        return np.asarray(np.min(found, axis=0))

    def _read_as(self, division: Division) -> Marks | None:
        """Return the examples under a division, or None if the files no longer fit it."""
        if division.name not in self._readings:
            if division.spec.reads_own_data != self._division.spec.reads_own_data:
                return None
            try:
                self._readings[division.name] = Marks(self._read(division), division)
            except DataFileInvalid:
                return None
        return self._readings[division.name]

    def update(self, chapters: Sequence[Chapter], states: Array, is_recorded: Mask) -> list[Chapter]:
        """Return the chapters after a training in which the examples have these `states`."""
        name = self._division.name
        last = chapters[-1] if chapters else Chapter(self._division)
        turn = last.turn + (last.division.name != name)
        own = next((one for one in chapters if one.division.name == name), Chapter(self._division))
        own = _bound(replace(own, turn=turn), np.concatenate([*self._marks.keys, *self._present.get(name, ())]))
        for keys in self._marks.keys:
            own = own.add(keys[is_recorded], states[is_recorded])
        others = [*self._reduce(one for one in chapters if one.division.name != name)]
        # The first chapter stays, because under an epsilon its rule decides.
        del others[1 : 1 + max(0, len(others) + 1 - MAX_CHAPTERS)]
        return [*others, own]

    def _reduce(self, chapters: Iterator[Chapter]) -> Iterator[Chapter]:
        """Yield what is still needed of earlier chapters, now that the present one has taken over their states."""
        for chapter in chapters:
            if (present := self._present.get(chapter.division.name)) is None:
                continue
            is_present = np.isin(chapter.keys, np.concatenate([chapter.keys[:0], *present]))
            # Windows of another length or hop cover other rows, so they cannot take all over.
            rest = chapter if self._marks.are_windows else chapter.select(~is_present & (chapter.states < HELD))
            rest = _bound(rest, chapter.keys[is_present])
            # With ids, the present chapter knows each person, so no earlier rule is needed.
            if self._division.id_column is None if self._is_rule(chapter.division) else len(rest.keys):
                yield rest


def _bound(chapter: Chapter, present: Keys) -> Chapter:
    """Return the chapter with the `present` keys, and the `MAX_ABSENT` others that have trained last."""
    is_kept = np.isin(chapter.keys, present)
    absent = np.flatnonzero(~is_kept & (chapter.states < HELD))
    is_kept[absent[np.argsort(chapter.states[absent], kind="stable")][-MAX_ABSENT:]] = True
    return chapter.select(is_kept)


def _choose_sides(marks: Marks, division: Division, has_trained: Mask, was_held: Mask) -> tuple[Mask, Mask]:
    """Return which examples train, and which test. The others are left out."""
    examples = marks.examples
    # Only a training sound has noisy copies, and a trainer's own test set is another object than its training set.
    is_apart = isinstance(examples.test_x, OwnData) and examples.test_x.numbers is None
    can_move = not is_apart and not find_encoding_settings(division.spec).count_copies()
    stays_held = was_held & (can_move and not examples.has_own_test)
    tests = (marks.is_test | stays_held) & ~has_trained
    if tests.all():
        tests = marks.is_test & ~has_trained
    trains = ~tests if can_move else ~marks.is_test
    if examples.has_own_test:
        # The files' own splits may divide a source. Its test examples are then left out.
        trains = ~marks.is_test
        tests &= marks.spread(np.where(trains, LONG_AGO, HELD)) == HELD
    if marks.are_windows and not np.array_equal(tests, marks.is_test):
        trains &= marks.carry_over(marks, np.where(tests, HELD, UNSEEN)) == UNSEEN
    return trains, tests
