"""Choose where the classes of a folder's files are read from: their folders, their names, or a table.

The user's options decide first (`read_as_told`). Otherwise an existing task takes the reading that gives the most files
one of its classes. A new task takes the only likely reading. If several are likely and disagree, the error asks for
`--labels-from`.

A *reading* is a `Labelling`: the class, and possibly the client, that one of these sources gives each file. Names are
compared in their `plain` form, which ignores letter case and extra spaces. In a pattern, `{class}` stands for the part
of the path that is the class.
"""

import re
import shlex
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Final

from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.datasets.labels.base import FOLDERS, NAMES, Found, Labelling, LabelOptions, UnclearLabels
from edgetrain.datasets.labels.paths import EXAMPLES, label_by_names, label_by_pattern
from edgetrain.datasets.labels.tables import (
    FileFinder,
    FileTable,
    label_by_tables,
    name_most_files,
    read_file_table,
    read_file_tables,
)
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.tables.endings import strip_table_ending

#: Names with digits are classes only if each has so many files on average.
#: Otherwise they may be the ids of altered copies.
MIN_FILES_OF_NUMBERED: Final = 10
#: Classes with a subfolder for each recording.
OUTER_FOLDERS: Final = "{class}/*/*"
DIGITS: Final = re.compile(r"\d+")
WORD: Final = re.compile(r"[^\W_]+")


def advise_label_places() -> str:
    """Return the option that names the place of the classes, with its values, to follow "expected"."""
    return (
        f"{option('labels_from')} with {FOLDERS}, {NAMES}, a table that lists the files, "
        f"or a pattern such as {EXAMPLES}"
    )


def advise_forecast() -> str:
    """Return the option with which logs need no labels, to follow "expected"."""
    return f"{option('ahead', '1h')}, for example, to forecast a column of logs without labels"


@dataclass(frozen=True)
class LabelSearch:
    """The search for the classes of a folder's files.

    Attributes:
        folder: The folder.
        files: The files that need a class.
        other_files: Its remaining files, among which there may be tables.
        options: What the user says.
        classes: The task's classes. They are empty for a new task.
        are_logs: Whether the files are logs. A class may then have a single file, and folders may be mere recordings or
            clients.
    """

    folder: Path
    files: Sequence[Found]
    other_files: Sequence[Path]
    options: LabelOptions
    classes: Collection[str]
    are_logs: bool

    def read_as_told(self) -> Labelling | None:
        """Return the labels as the options say; None if they say nothing, or name the folders.

        Raises:
            UsageError: an option is invalid, or does not fit the files.
        """
        given = self.options.labels_from
        if given is None:
            # A column for the label or the client can only be meant for a table.
            if not self.options.names_columns:
                return None
            if self.tables:
                return label_by_tables(self.folder, self.tables, self.options, self.classes)
            raise DataFileInvalid(
                f"{self.folder} has no table that lists its files, so no column can be read: expected "
                f"{option('labels_from')} with the table's path"
            )
        # Any other value is a pattern if it has a brace, and otherwise the path of a table.
        if given not in (FOLDERS, NAMES) and "{" not in given:
            path = next((path for path in (self.folder / given, from_home(given)) if path.is_file()), None)
            if path is None:
                raise UsageError(f"there is no table {given}: expected {advise_label_places()}")
            table = read_file_table(path, self._finder, self.options)
            return label_by_tables(self.folder, [table], self.options, self.classes)
        if self.options.names_columns:
            unused = option("label_column" if self.options.label_column else "client_column")
            raise UsageError(f"{unused} cannot be combined with {option('labels_from', given)}: leave one out")
        if given == FOLDERS:
            return None
        return label_by_names(self.files) if given == NAMES else label_by_pattern(self.files, given)

    def choose(self, by_folders: Labelling) -> Labelling:
        """Return the labels that fit the task's classes, or for a new task the likely ones.

        The default is `by_folders`.

        Raises:
            DataFileInvalid: two readings are possible; or none is, for logs.
        """
        # If the folders give most files one of the task's classes, no other reading is tried.
        if self.options.labels_from == FOLDERS or 2 * self._count_known(by_folders) > len(self.files):
            return by_folders
        by_names = label_by_names(self.files)
        by_outer_folders = [label_by_pattern(self.files, OUTER_FOLDERS)] if self.are_logs else []
        has_folders = _has_classes(by_folders) if self.are_logs else len(by_folders.list_classes()) > 1
        by_tables = []
        # Next to folders that may be classes, a table competes only if it has a column that looks like labels.
        if self.tables and (not has_folders or any(one.list_label_columns(self.classes) for one in self.tables)):
            by_tables.append(label_by_tables(self.folder, self.tables, self.options, self.classes))
        if self.classes:
            return max([by_folders, *by_tables, by_names, *by_outer_folders], key=self._count_known)
        likely = [by_folders] if has_folders else []
        likely += by_tables
        if self._are_names_likely(by_names, by_folders if has_folders else None):
            likely.append(by_names)
        for labelling in by_outer_folders:
            # If the subfolders recur at several clients, they are the classes, and the outer folders are not.
            if _has_classes(labelling) and not (has_folders and _share_classes(by_folders)):
                likely.append(labelling)
        return self._require_one(likely) if likely or self.are_logs else by_folders

    @cached_property
    def tables(self) -> list[FileTable]:
        """The tables that list the files, if together they name most of them. Text files need `--labels-from`."""
        tables = read_file_tables(self.other_files, self._finder, self.options)
        return tables if name_most_files(tables, len(self.files)) or self.options.names_columns else []

    @cached_property
    def _finder(self) -> FileFinder:
        return FileFinder(self.folder, [one.path for one in self.files])

    def _count_known(self, labelling: Labelling) -> int:
        """Return how many files get the name of one of the task's classes."""
        known = {*map(plain, self.classes)}
        return sum(plain(one.label) in known for one in labelling.labels.values())

    def _are_names_likely(self, by_names: Labelling, by_folders: Labelling | None) -> bool:
        """Return whether the files seem to be named after classes.

        `by_folders` is given if the folders may be classes too. Most of the names then have to occur in several
        folders.
        """
        classes = by_names.list_classes()
        if not _has_classes(by_names) or (by_folders is not None and not _share_classes(by_names)):
            return False
        if any(map(DIGITS.search, classes)) and len(self.files) < MIN_FILES_OF_NUMBERED * len(classes):
            return False
        # Names such as `cat.12.jpg` begin with their class. A whole name is a class only for logs.
        if all("." in strip_table_ending(one.path.name) for one in self.files) and len(self.files) > len(classes):
            return True
        words = Counter(word for name in classes for word in {*WORD.findall(plain(name))})
        # If a word recurs, as in anna_walk and ben_walk, only a part of each name is the class. Names that recur in
        # several folders are accepted regardless.
        return self.are_logs and (by_folders is not None or len(words) == words.total())

    def _require_one(self, likely: Sequence[Labelling]) -> Labelling:
        if not likely:
            other = f"; or {advise_forecast()}" if self.are_logs and not self.classes else ""
            raise DataFileInvalid(
                f"{self.folder} does not show the classes of its files: expected {advise_label_places()}{other}"
            )
        if all(map(likely[0].has_same_classes, likely[1:])):
            return likely[0]
        places = ", or ".join(one.describe() for one in likely)
        options = " or ".join(option("labels_from", shlex.quote(one.labels_from)) for one in likely)
        raise UnclearLabels(f"{self.folder}: the classes may be {places}: expected {options}")


def _has_classes(labelling: Labelling) -> bool:
    """Return whether the labels all differ in more than a number, unlike `walk1` and `walk2`."""
    classes = labelling.list_classes()
    return len({DIGITS.sub("", plain(name)) for name in classes}) == len(classes) > 1


def _share_classes(labelling: Labelling) -> bool:
    """Return whether most classes are at several clients."""
    clients = Counter(label for label, _ in {(plain(one.label), one.client) for one in labelling.labels.values()})
    return 2 * sum(count > 1 for count in clients.values()) > len(clients)
