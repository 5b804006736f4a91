"""Read the examples of a site or a device, as an import would for a client of its name.

The *owner* is the site or device whose files these are. It has only the task's `task.json`, not its Python file, so
`make_reader_task` builds a stand-in with which the readers of an import can work.

A *trainer* is a task's own training code. If it has a function `read`, that replaces these readers.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import Words, worded
from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES, TaskSpec
from edgetrain.contracts.learners import Regression
from edgetrain.datasets.opening import Folder
from edgetrain.datasets.source_counts import SourceCounts
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.tables.columns import Columns
from edgetrain.models.runtime.own_data import Inputs, OwnData
from edgetrain.notes import has_code
from edgetrain.tasks.base import Examples, Task
from edgetrain.tasks.example_identity import Mask


class NothingToTrain(DataFileInvalid):
    """The files have no example, or all are held out."""


@dataclass(frozen=True)
class ClientExamples:
    """A client's training examples and its test set, which may have no rows.

    If a trainer's own `read` has returned them, `x` and `test_x` are `OwnData`, and there are no labels.

    Attributes:
        x: The training inputs.
        y: The training labels by name, and `sample_weight` if there are weights.
        test_x: The test inputs.
        test_y: The test labels by name, with `sample_weight` and `sources` if the examples have these.
        notes: What was left out. They name files, lines and cells, so they are only for the owner.
        columns: The names of an example's numbers, if they are from tables and the task does not describe them.
        persons: A number for each training example, shared by those of one person if the owner names a `person_column`,
            or by those of one file if a file can give several.
        test_persons: The same for the test set.
        files: The path of each training example's file.
        test_files: The same for the test set.
        counts: What the reader used and left out. They are unknown after a trainer's `read`.
        sources: Each training example's source, if they have any.
        id_column: The column whose ids are the sources.
        lines: For tables: each training example's line in its file, or an array with the lines of each window.
        test_lines: The same for the test set.
        is_from_arrays: Whether the files are arrays, whose examples no task encodes in another way.
        has_own_test: Whether the files bring their own test set.
        tests_latest: Whether the reader has chosen by itself to test the latest examples.
    """

    x: Inputs
    y: dict[str, Array]
    test_x: Inputs
    test_y: dict[str, Array]
    notes: tuple[str, ...]
    columns: tuple[str, ...] = ()
    persons: Array | None = None
    test_persons: Array | None = None
    files: Array | None = None
    test_files: Array | None = None
    counts: SourceCounts | None = None
    sources: Array | None = None
    id_column: str | None = None
    lines: Array | None = None
    test_lines: Array | None = None
    is_from_arrays: bool = False
    has_own_test: bool = False
    tests_latest: bool = False

    @property
    def y_with_sources(self) -> dict[str, Array]:
        """Return `y` in the form of `test_y`, for a validation that divides the training examples further."""
        return self.y if self.sources is None else {**self.y, SOURCES: self.sources}

    @property
    def people(self) -> int:
        """Return the number of people with training examples. Without `persons`, each example is one."""
        return len(self.x if self.persons is None else np.unique(self.persons))

    @property
    def test_people(self) -> int:
        """Return the number of people in the test set."""
        return len(self.test_x if self.test_persons is None else np.unique(self.test_persons))

    @property
    def _test_members(self) -> Array | None:
        """Return a number for each test example that those of one person share, as far as anything says so.

        A found id or clip may be a person's. A stretch of time is not.
        """
        are_people = self.id_column is not None or (
            self.lines is None and not self.is_from_arrays and not self.tests_latest
        )
        return self.test_y[SOURCES] if are_people and SOURCES in self.test_y else self.test_persons

    @property
    def test_group(self) -> int:
        """Return the size of the test set as a policy's `min_group` counts it."""
        members = self._test_members
        return self.test_people if members is None else min(self.test_people, len(np.unique(members)))

    def weigh_test_people(self) -> Array:
        """Return the part of a person that each test example is. All together are at most `test_group`."""
        parts = np.ones(len(self.test_x))
        for people in (self.test_persons, self._test_members):
            if people is not None:
                _, person, rows = np.unique(people, return_inverse=True, return_counts=True)
                parts = np.minimum(parts, 1 / rows[person])
        return parts

    def select_tests(self, kept: Mask) -> "ClientExamples":
        """Return a copy with only the test examples that the mask `kept` marks."""
        trains = np.arange(len(self.x) + len(kept)) < len(self.x)
        return self.redivide(trains, np.concatenate([~trains[: len(self.x)], kept]))

    def split_off_test(self, held: Mask) -> "ClientExamples":
        """Return a copy whose test set is the training examples that the mask `held` marks."""
        none = np.zeros(len(self.test_x), np.bool_)
        return self.redivide(np.concatenate([~held, none]), np.concatenate([held, none]))

    def redivide(self, trains: Mask, tests: Mask) -> "ClientExamples":
        """Return the examples with other sides. The masks cover the training examples, and then the test examples."""
        count = len(self.x)
        if trains[:count].all() and tests[count:].all():
            return self

        def choose(rows: Mask, training: Any, test: Any) -> Any:
            return None if training is None else _join_rows(training, rows[:count], test, rows[count:])

        # A test set of the files' own may lack weights.
        test_y = {SAMPLE_WEIGHT: np.ones((len(self.test_x), *self.y.get(SAMPLE_WEIGHT, trains).shape[1:]), np.float32)}
        test_y |= self.test_y
        return replace(
            self,
            x=choose(trains, self.x, self.test_x),
            y={name: choose(trains, values, test_y.get(name)) for name, values in self.y.items()},
            test_x=choose(tests, self.x, self.test_x),
            test_y={name: choose(tests, values, test_y.get(name)) for name, values in self.y_with_sources.items()},
            persons=choose(trains, self.persons, self.test_persons),
            test_persons=choose(tests, self.persons, self.test_persons),
            files=choose(trains, self.files, self.test_files),
            test_files=choose(tests, self.files, self.test_files),
            sources=choose(trains, self.sources, test_y.get(SOURCES)),
            lines=choose(trains, self.lines, self.test_lines),
            test_lines=choose(tests, self.lines, self.test_lines),
        )

    def keep_recent_tests(self, count: int, min_people: int) -> "ClientExamples":
        """Return a copy with only the newest `count` test examples, or more if these are of fewer than `min_people`.

        An example's age is the time at which its file was changed. Then the file's name decides, and then the place in
        it.

        Raises:
            DataFileInvalid: their files are unknown, as after a trainer's `read`.
        """
        if isinstance(self.test_x, np.ndarray) and not len(self.test_x):
            return self
        if (files := self.test_files) is None:
            raise DataFileInvalid(
                "the task's own reader does not name an example's file, so its age is unknown: leave out "
                "--test-recent or test_recent, and keep only recent files in a folder `test` next to `train`"
            )
        ages = {file: (file.stat().st_mtime_ns, file.name) for file in set(files)}
        newest = np.array(sorted(range(len(files)), key=lambda row: ages[files[row]]), np.int64)[::-1]
        if (members := self._test_members) is not None:
            # The position of each person's newest example shows how many examples it takes to include that person.
            firsts = np.sort(np.unique(members[newest], return_index=True)[1])
            count = max([count, *(firsts[:min_people] + 1)])
        tests = np.isin(np.arange(len(self.x) + len(files)), len(self.x) + newest[:count])
        return self.redivide(np.arange(len(tests)) < len(self.x), tests)


def _join_rows(first: Any, first_rows: Mask, second: Any, second_rows: Mask) -> Any:
    """Return some rows of two arrays, or of two parts of a trainer's own data. A whole array is not copied."""
    if not second_rows.any():
        return first if first_rows.all() else first[first_rows]
    if not first_rows.any():
        return second[second_rows]
    if isinstance(first, OwnData):
        return replace(first, numbers=np.concatenate([first[first_rows].numbers, second[second_rows].numbers]))
    return np.concatenate([first[first_rows], second[second_rows]])


@contextmanager
def for_the_owner(words: Words) -> Iterator[None]:
    """Let the readers name options in these words, and turn their refusals into `DataFileInvalid`."""
    try:
        with worded(words):
            yield
    except UsageError as error:
        raise DataFileInvalid(str(error)) from error


def read_client(folder: Folder, spec: TaskSpec, words: Words) -> ClientExamples:
    """Return the examples of a folder that was opened for an owner.

    Args:
        folder: The folder, with `FolderOptions.owner` set.
        spec: The task's `task.json`.
        words: What the owner calls the options of an import, for messages.

    Raises:
        DataFileInvalid: the files do not fit the task. The message may quote them, so it is only for the owner.
    """
    with for_the_owner(words):
        source = folder.source(make_reader_task(spec))
        if source.weighted and not spec.weighted:
            raise DataFileInvalid(
                f"the data in {folder.path} have a {SAMPLE_WEIGHT}, and task {spec.task} takes none: "
                "remove it, or ask the operator for `weighted = True` in the task"
            )
        parts = {part.split: part for part in source}
        notes = [*source.notes, *(caveat.removesuffix(".") for caveat in source.caveats)]
        if "train" not in parts or not len(parts["train"].y):
            if any(has_code(note, "other_classes") for note in notes):
                notes.append(f"The classes of task {spec.task} are {listed(spec.labels)}")
            raise NothingToTrain(
                ". ".join([f"{folder.path} has no examples to train on: expected at least one", *notes])
            )
        training = parts["train"]
        test = parts.get("test")
        # An owner that does not validate uses the data's own validation split as its test set.
        if test is None and not folder.options.validates:
            test = parts.pop("validation", None)
        # The slice loads inputs that the reader has kept out of memory.
        x = training.x[:]
        test_x, test_y = (x[:0], training.y[:0]) if test is None else (test.x[:], test.y)
    if source.columns and (*source.columns,) != spec.input_spec.names:
        notes.append(f"Task {spec.task} does not name its columns: all sites need them in the same order")
    if "validation" in parts:
        notes.append(f"Validation images, which are neither trained nor tested on: {len(parts['validation'].y):,}")
    name = spec.y[0].name
    weights = {} if training.sample_weight is None else {SAMPLE_WEIGHT: training.sample_weight}
    beside = {} if test is None else {SAMPLE_WEIGHT: test.sample_weight, SOURCES: test.sources}
    return ClientExamples(
        x,
        {name: _cast_labels(training.y), **weights},
        test_x,
        {name: _cast_labels(test_y)} | {key: values for key, values in beside.items() if values is not None},
        tuple(notes),
        source.columns,
        training.persons,
        None if test is None else test.persons,
        training.files,
        None if test is None else test.files,
        source.count_omissions() or SourceCounts(used=len(x) + len(test_x)),
        training.sources,
        folder.options.tables.person_column or source.id_column,
        training.lines,
        None if test is None else test.lines,
        is_from_arrays=source.kind == "npz",
        has_own_test=source.has_own_test,
        tests_latest=source.tests_latest,
    )


class _Described(Task):
    """A task as far as its `task.json` describes its examples."""

    def models(self) -> Mapping[str, Callable[[], Any]]:
        """Return no model: a client has only the program."""
        return {}

    def load(self) -> Examples:
        """Refuse, because the task's own data are not part of its description."""
        raise UsageError(f"task {self.name} has no data of its own at a site or on a device")


def make_reader_task(spec: TaskSpec) -> Task:
    """Return a stand-in for the task, without a model, that has all that the readers of data ask of it."""
    columns = None if spec.input_spec.columns is None else Columns.of_json(spec.input_spec.columns)
    # Only detectors have validation images. `task.json` shows them by their loss, or by their kind if they have a
    # trainer.
    has_validation = spec.loss in ("regions", "soft_regions") or (spec.kind == "detection" and spec.trainer is not None)
    return _Described().changed(
        name=spec.task,
        kind=spec.kind,
        labels=spec.labels,
        output_heads=spec.heads,
        x=spec.x,
        y=spec.y,
        columns=columns,
        is_trainer=spec.trainer is not None,
        learner=Regression() if spec.is_regression else None,
        preprocessing=spec.preprocessing,
        input_spec=spec.input_spec,
        x_range=spec.input_spec.range,
        validation_share=limits.VALIDATION_SHARE if has_validation else 0.0,
    )


def _cast_labels(labels: Array) -> Array:
    """Return labels in the type in which an import stores them."""
    return labels.astype(np.float32 if labels.dtype.kind == "f" else np.int32, copy=False)
