"""Say what is new in the data of an existing task, and how the task gets it.

A task fixes its classes, columns and categories, and later data may have more. That difference is a `Growth`. The
remedy depends on the task: `edgetrain tasks update` changes a generated file, while the user of a hand-written one is
told which lines to change.

A `Growth` has the new `classes` with their numbers of examples, the new `categories` by column, and the new `columns`.
`unclear` are new columns whose cells do not show their kind. `gone` are the task's columns that no table has, and
`incomplete` those that only some tables have.

A task has *public values* if it declares that its classes and scales do not come from the clients' data, as private
runs need. Nothing may then be copied into it from the data. `TaskFile` reads a task's source, and edits it in memory. A
*note* is a sentence from a reader of data, with a code and a subject by which it can be recognised.
"""

import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from difflib import SequenceMatcher
from pathlib import Path
from typing import Any, Final

from edgetrain.common.array_types import Array
from edgetrain.common.options import list_texts
from edgetrain.common.text.brevity import condense
from edgetrain.common.text.option_groups import MEASURING
from edgetrain.common.text.option_words import option
from edgetrain.datasets.command_words import format_options
from edgetrain.datasets.from_options import has_public_values, open_named_data
from edgetrain.datasets.growth import Growth, find_array_growth
from edgetrain.datasets.opening import load_source_module
from edgetrain.datasets.options import DataOptions, detect_format
from edgetrain.datasets.proposals import WIDE_COLUMNS
from edgetrain.datasets.task_editing import TaskFile
from edgetrain.errors import DataFileInvalid, TaskInvalid, UsageError
from edgetrain.inputs.registry import list_formats
from edgetrain.notes import find_note, has_code
from edgetrain.tasks.base import Task, columns_of
from edgetrain.tasks.files.loading import file_of_task
from edgetrain.tasks.registry import find_file_in_current_folder, task_names

#: More new names than these are counted instead of listed: they are hardly classes or categories.
MAX_LISTED: Final = 100


@dataclass(frozen=True)
class TaskData:
    """A task and its data: the files of the `options`, DataFrames, or arrays with these `labels`."""

    task: Task
    options: DataOptions = field(default_factory=DataOptions)
    frames: Mapping[str, Any] | None = None
    labels: Sequence[Array] = ()

    @property
    def file(self) -> Path | None:
        """Return the task's file, relative to the current folder if it is below that."""
        file = file_of_task(self.task)
        return file.relative_to(Path.cwd()) if file and file.is_relative_to(Path.cwd()) else file

    def find_growth(self) -> Growth:
        """Read the data, and return what is new. Raises `UsageError` if they cannot be read."""
        # Files and DataFrames are searched by the module for their kind of input. Otherwise there are only `labels`.
        if self.frames or (not self.labels and self.options.source() in list_formats()):
            options = detect_format(self.options, lambda: self.task)
            folder = open_named_data(options, task=self.task, frames=self.frames)
            folder.options = replace(folder.options, known_columns=tuple(self._list_known_columns()))
            return load_source_module(folder.choose_kind(self.task)).find_growth(self.task, folder)
        return find_array_growth(self.task, self.labels)

    @contextmanager
    def explain_refusals(self) -> Iterator[None]:
        """If the block refuses the data, add all that is new in them and the remedy."""
        try:
            yield
        except UsageError as error:
            # An option such as `--classes` may contradict the existing task. The note's subject is then the refusal
            # without its usual advice, which the advice below replaces.
            contradiction = find_note(error.args[0], "option_of_new_task")
            is_contradiction = contradiction is not None
            reason = str(error) if contradiction is None else contradiction.subject
            growth = Growth()
            if is_contradiction or isinstance(error, DataFileInvalid):
                with suppress(UsageError):  # the first refusal is raised below
                    growth = self.find_growth()
            # New columns and categories alone do not make an import fail, so they explain only a contradiction.
            has_classes = growth.classes or growth.head_classes
            if has_classes or growth.gone or growth.incomplete or (is_contradiction and describe_growth(growth)):
                # The message is changed in place, so that the error keeps its class.
                error.args = (f"{reason}. {self.advise(growth)}",)
            raise

    def condense_notes(self, notes: Sequence[str], *, is_new: bool) -> list[str]:
        """Return the lines for an import's notes. If the task `is_new`, its left-out columns have just been named."""
        named = self._list_known_columns() if is_new else []
        return condense(note for note in notes if _find_skipped_column(note) not in named)

    def note_growth(self, notes: Sequence[str], note: Callable[[str], None]) -> None:
        """Say what is new in accepted data.

        They are read again only if their reader's `notes` show that something may be.
        """
        known = (*self._list_known_columns(), *list_texts(self.options.ignore_column)) if notes else ()
        # The columns that the reader has skipped, although neither the task nor the user leaves them out on purpose.
        skipped = {*map(_find_skipped_column, notes)} - {None, *known}
        unknown = any(has_code(one, "unknown_categories", "other_classes") for one in notes)
        if unknown or (skipped and columns_of(self.task)):
            try:
                growth = self.find_growth()
            except UsageError as error:
                note(f"The data could not be searched for new classes and columns: {error}.")
                return
            if describe_growth(growth):
                note(self.advise(growth))

    def advise(self, growth: Growth) -> str:
        """Return sentences about what is new and what to do, without the last full stop."""
        return f"For task {self.task.name}, the data have {describe_growth(growth)}. {self._describe_remedy(growth)}"

    def _describe_remedy(self, growth: Growth) -> str:
        """Return the advice for this kind of task: without a file, hand-written, from public values, or generated."""
        if (file := self.file) is None:
            if self.task.name in task_names():
                return "An installed task cannot change: choose a new name, or write one with `edgetrain tasks new`"
            return (
                "Add what is new at the end of its `labels` or `columns`, and give its model an output for each class"
            )
        if not TaskFile(file.read_bytes()).is_generated:
            return describe_edits(self.task, file, growth)
        command = self._format_command(file, growth)
        if has_public_values(self.task):
            return (
                f"{file} has only public values, and takes none from the data: "
                f"name those that are public with {option('classes', 'A,B,...')}, "
                f"{option('categories', 'NAME=A,B,...')} or {option('bounds', 'NAME=LOW:HIGH')} in `{command}`"
            )
        choice = ""
        if growth.columns or growth.unclear:
            choice = f" ({option('ignore_column', 'NAME')} leaves a column out for good)"
        remedy = f"update {file}{choice}, run `{command}`"
        if growth.incomplete:
            return f"Add the missing columns to those tables, even if empty. Or, to remove them and {remedy}"
        return f"To {remedy}"

    def _format_command(self, file: Path, growth: Growth) -> str:
        """Return the command that updates the task from the same data; for DataFrames, the call in Python."""
        name = file.stem if find_file_in_current_folder(file.stem) == file else str(file)
        if self.frames:
            # The options that are repeated in the call. `MEASURING` names those that say how labelled files are read.
            names = (*MEASURING, "text_column", "keep_column", "classes", "bounds", "categories")
            given = {key: getattr(self.options, key) for key in names}
            given["ignore_column"] = [*list_texts(self.options.ignore_column), *growth.incomplete]
            keywords = "".join(f", {key}={value!r}" for key, value in given.items() if value)
            return f"edgetrain.update_task({name!r}, data=data{keywords})"
        # A command cannot be given arrays that are in memory, so it names their new classes instead.
        named = [*growth.classes] if self.labels and not has_public_values(self.task) else None
        further = DataOptions(classes=named, ignore_column=[*growth.incomplete])
        words = [*format_options(self.options, with_paths=True), *format_options(further)]
        return shlex.join(["edgetrain", "tasks", "update", name, *words])

    def list_wide_columns(self) -> list[str]:
        """Return the columns that the generated task has left out for their many categories, and still lacks."""
        columns = columns_of(self.task)
        file = self.file
        if columns is None or file is None or not file.is_file():
            return []
        return [name for name in TaskFile(file.read_bytes()).list_names(WIDE_COLUMNS) if name not in columns.names]

    def _list_known_columns(self) -> list[str]:
        """Return the columns that the task's file lists as known. Any that it does not use are left out on purpose."""
        file = self.file if columns_of(self.task) else None
        return TaskFile(file.read_bytes()).list_known_columns() if file and file.is_file() else []


def _find_skipped_column(note: str) -> str | None:
    """Return the name of the column of which a note says that it was skipped; None for any other note."""
    skipped = find_note(note, "skipped_column")
    return None if skipped is None else skipped.subject


def describe_growth(growth: Growth) -> str:
    """List what is new or missing; an empty text if nothing is."""
    classes = [f"{name!r} ({count:,})" if count else repr(name) for name, count in growth.classes.items()]
    columns = [*(column.name for column in growth.columns), *growth.unclear]
    parts = [
        _list_names("the new class", "the new classes", classes),
        *(
            f"{_list_names('the new class', 'the new classes', [*map(repr, values)])} of {name}"
            for name, values in growth.head_classes.items()
        ),
        *(
            f"{_list_names('the new category', 'the new categories', [*map(repr, values)])} of {name}"
            for name, values in growth.categories.items()
        ),
        _list_names("the new column", "the new columns", columns),
        _list_names("no column", "none of the columns", growth.gone),
        _list_names("only in some tables the column", "only in some tables the columns", growth.incomplete),
    ]
    return "; ".join(filter(None, parts))


def describe_edits(task: Task, file: Path, growth: Growth) -> str:
    """Return the changes that a user has to make in a task's file."""
    source = TaskFile(file.read_bytes())
    steps = list[str]()
    before = source.lines
    # `steps` gets exact edits by line, and `rest` what can only be described in words.
    rest = [f"add {name} to `columns`" for name in growth.unclear]
    rest += [f"remove {name} from `columns`, unless all tables get it" for name in growth.incomplete]
    if has_public_values(task):
        return f"In {file}, add those that are public at the end of `labels` and `columns`"
    # The edit is made only in memory. Its difference from the file gives the lines to change.
    try:
        source.grow(task, growth)
    except (TaskInvalid, SyntaxError) as error:
        rest.append(str(error) if isinstance(error, TaskInvalid) else "check the brackets")
    for kind, first, last, begin, end in SequenceMatcher(None, before, source.lines, autojunk=False).get_opcodes():
        # The old lines `first:last`, counted from 0, become the new lines `begin:end`. For an insertion that range is
        # empty, and `last` is the number of the line before it.
        lines = f"line {last}" if last - first <= 1 else f"lines {first + 1} to {last}"
        text = " and ".join(f"`{line.strip()}`" for line in source.lines[begin:end])
        wording = {
            "replace": f"change {lines} to {text}",
            "insert": f"add {text} after {lines}",
            "delete": f"delete {lines}",
        }
        if kind in wording:
            steps.append(wording[kind])
    advice = f"In {file}, {'; '.join([*steps, *rest])}"
    if growth.classes or growth.head_classes:
        advice += ". The model needs an output for each class"
    return advice


def _list_names(singular: str, plural: str, names: Sequence[str]) -> str:
    more = f" and {len(names) - MAX_LISTED:,} more" if len(names) > MAX_LISTED else ""
    return f"{plural if len(names) > 1 else singular} {', '.join(names[:MAX_LISTED])}{more}" if names else ""
