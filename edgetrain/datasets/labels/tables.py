"""Read the labels of files from tables that have a row for each file.

Such a table is like `file,label` with a row `1.jpg,cat`. Its columns may have any names, so the one that names the most
files is taken for the files. A further column may name each file's client or split.

A `place` is the position of a column. A file's *ending* is its extension, such as `.jpg`, whereas an *end* of a path is
its last parts, such as `cats/1.jpg`. A *word* is a cell that is neither empty nor a number. A *split* is the training,
validation or test set. Names are compared by `plain`, which ignores letter case and extra spaces.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Final

from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.datasets.holdout.ids import IdFinder
from edgetrain.datasets.holdout.sources import NO_SOURCES
from edgetrain.datasets.labels.base import FileLabel, Labelling, LabelOptions, UnclearLabels
from edgetrain.datasets.splits import SPLIT_NAMES, Split, recognise_split
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.cells import is_number, read_cell_text
from edgetrain.inputs.tables.endings import ENDINGS, find_table_ending, strip_table_ending
from edgetrain.inputs.tables.labels import USUAL
from edgetrain.inputs.tables.persons import person_id
from edgetrain.inputs.tables.reading import Reading, read_table
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.tags import are_tags

#: The usual names of a column with labels.
LABEL_COLUMNS: Final = (*USUAL, "category")
#: At most this many tables are searched for the names of the files, those in the highest folders first.
MAX_TABLES: Final = 20
CLIENT_COLUMN: Final = "client"
#: The names by which a header is recognised, and the column of the files among several that fit.
FILE_COLUMNS: Final = ("file", "filename", "file_name", "fname", "path", "name", "image", "id")


class FileFinder:
    """Finds a file by any end of its path, with or without its ending."""

    def __init__(self, folder: Path, paths: Collection[Path]) -> None:
        #: None for an end that several files share.
        self._files: dict[str, Path | None] = {}
        for path in paths:
            relative = path.relative_to(folder)
            # A table may name a compressed log as it was called before.
            names = relative.as_posix(), relative.with_suffix("").as_posix(), strip_table_ending(relative.as_posix())
            for key in {end for name in {*names} for end in _list_ends(name)}:
                self._files[key] = None if key in self._files else path

    def find(self, text: str, beside: str) -> Path | None:
        """Return the only file that a cell names. `beside` is the name of the table's folder."""
        # The longest end that is known decides. With the table's folder in front, `1.jpg` in `train/labels.csv` finds
        # `train/1.jpg` rather than `test/1.jpg`.
        ends = _list_ends(f"{beside}/{text}".replace("\\", "/")) if text else ()
        return next((self._files[end] for end in ends if end in self._files), None)


@dataclass(frozen=True)
class FileTable:
    """A table whose column at `place` names files. `files` has each row's file, or None if none is found."""

    path: Path
    table: Table
    place: int
    files: list[Path | None]

    @property
    def has_endings(self) -> bool:
        """Whether it names a file with its ending, which leaves no doubt that a file is meant."""
        named = zip(self.read_texts(self.place), self.files, strict=True)
        return any(file is not None and text.lower().endswith(file.suffix.lower()) for text, file in named)

    @property
    def names_by_chance(self) -> bool:
        """Whether its cells may match the files' names only by chance, as a number may match a plot called `1.png`.

        That is assumed if the different files that it names are at most half as many as the rows that name a file. If
        the column has only numbers, they are compared with all rows.
        """
        found = [file for file in self.files if file is not None]
        is_numbered = not self.table.numbers(self.place).words.any()
        return 2 * len({*found}) <= (len(self.files) if is_numbered else len(found))

    def read_texts(self, place: int) -> list[str]:
        """Return the cells of a column as text."""
        return [*map(read_cell_text, self.table.columns[place].tolist())]

    def list_label_columns(self, classes: Collection[str]) -> list[str]:
        """Return the columns that may have the labels: those with words among the `classes`, or with a usual name.

        If some columns fit both conditions, only those are returned. Classes that are numbers prove nothing, because
        any column may have the same numbers.
        """
        others = {name: at for at, name in enumerate(self.table.names) if name and at != self.place}
        words = {plain(name) for name in classes if not is_number(name)}
        known = [name for name, at in others.items() if not words.isdisjoint(map(plain, {*self.read_texts(at)}))]
        usual = [name for name in known or others if plain(name) in LABEL_COLUMNS]
        return usual or known

    def read_splits(self) -> list[Split | None] | None:
        """Return each row's split, if a column has nothing but the names of several splits."""
        for place in range(len(self.table.names)):
            splits = [SPLIT_NAMES.get(text.lower()) for text in self.read_texts(place)]
            if None not in splits and len({*splits}) > 1:
                return splits
        return None


def read_file_table(path: Path, finder: FileFinder, options: LabelOptions) -> FileTable:
    """Read a table, and find the column that names the most files.

    Raises:
        DataFileInvalid: it cannot be read, or names none.
    """
    names = (*LABEL_COLUMNS, *FILE_COLUMNS, *filter(None, (options.label_column, options.client_column)))
    # The header is found by these `names`. `totals="keep"` keeps a last row that looks like a total, since here each
    # row stands for a file.
    table = read_table(path, Reading(names=names, totals="keep"))
    # If a column's name is that of a file, the first row is data, and not a header.
    if table.has_header and any(finder.find(name, "") and "." in name for name in table.names):
        table = read_table(path, Reading(header=False, totals="keep"))
    # For each column, the file that each of its cells names, or None.
    found = [[finder.find(read_cell_text(cell), path.parent.name) for cell in one.tolist()] for one in table.columns]

    # Of columns that name equally many files, prefer one with words, and then one with a usual name.
    def rank(place: int) -> tuple[int, bool, bool]:
        name = plain(table.names[place])
        return len({*found[place]} - {None}), bool(table.numbers(place).words.any()), name in FILE_COLUMNS

    place = max(range(len(found)), key=rank)
    if not any(found[place]):
        raise DataFileInvalid(f"{path} names none of the files: expected a column with their names or paths")
    return FileTable(path, table, place, found[place])


def read_file_tables(paths: Iterable[Path], finder: FileFinder, options: LabelOptions) -> list[FileTable]:
    """Return those tables among the `paths` that name any of the finder's files. Text files are left out."""
    candidates = [path for path in paths if find_table_ending(path) in {*ENDINGS} - {".txt"}]
    tables = []
    for path in sorted(candidates, key=lambda path: len(path.parts))[:MAX_TABLES]:
        with suppress(DataFileInvalid):  # it is something else, and is named among the skipped files
            tables.append(read_file_table(path, finder, options))
    return tables


def name_most_files(tables: Iterable[FileTable], files: int) -> bool:
    """Return whether the tables together name more than half of this number of `files`."""
    return 2 * len({file for table in tables for file in table.files} - {None}) > files


def label_by_tables(
    folder: Path, tables: Sequence[FileTable], options: LabelOptions, classes: Collection[str]
) -> Labelling:
    """Return the labels in these tables. `classes` are the task's, if it exists.

    Raises:
        DataFileInvalid: the column of the labels is missing or unclear, or a file has two classes.
    """
    # The longest table that seems to have labels decides which columns are tried. Several columns are accepted only if
    # they divide the files into the same classes.
    largest = max(tables, key=lambda one: (bool(one.list_label_columns(classes)), len(one.table)))
    others = [name for at, name in enumerate(largest.table.names) if name and at != largest.place]
    # If no column seems to have labels, the table's other columns are the candidates, and there must be exactly one.
    columns = [options.label_column] if options.label_column else largest.list_label_columns(classes) or others
    if len(columns) == 1 or largest.list_label_columns(classes):
        first, *rest = (_read_column(folder, tables, column, options) for column in columns)
        # One column may have the classes' numbers, and another their names. The names are preferred.
        if all(map(first.has_same_classes, rest)):
            labelling = min([first, *rest], key=lambda one: all(map(is_number, one.list_classes())))
            if not classes and are_tags(Counter(one.label for one in labelling.labels.values())):
                raise DataFileInvalid(
                    f"{largest.path} lists tags for its files ({listed(sorted(labelling.list_classes()))}), but a file "
                    "has one class: expected a column of yes and no for one tag, or each combination as one name, "
                    "such as a+b"
                )
            return labelling
    raise UnclearLabels(
        f"{largest.path} lists the files, but does not show which column has their classes: expected "
        f"{option('label_column')} with one of {listed(columns) or 'its columns'}"
    )


def _read_column(folder: Path, tables: Sequence[FileTable], column: str, options: LabelOptions) -> Labelling:
    """Return the labels in one column. Several tables may be named after their splits."""
    # Tables without the column are left out. If all lack it, all are kept, so that `Table.place` raises its error.
    tables = [file_table for file_table in tables if file_table.table.find(column) is not None] or tables
    source_column = _find_source_column(tables, column, options)
    labels: dict[Path, FileLabel] = {}
    # For each table, the cells of its file column for which no file was found.
    absent: dict[Path, list[str]] = {}
    for file_table in tables:
        table = file_table.table
        texts = file_table.read_texts(table.place(column, f"one for {option('label_column')}"))
        place = table.find(CLIENT_COLUMN)
        if options.client_column is not None:
            place = table.place(options.client_column, f"one for {option('client_column')}")
        clients = [""] * len(table) if place is None else file_table.read_texts(place)
        of_sources = None if source_column is None else table.find(source_column)
        sources = [""] * len(table) if of_sources is None else [*map(person_id, file_table.read_texts(of_sources))]
        # A column of splits decides. Otherwise, among several tables, each one's name gives the split of all its rows.
        named_split = recognise_split(strip_table_ending(file_table.path.name)) if len(tables) > 1 else None
        splits = file_table.read_splits() or [named_split] * len(table)
        absent[file_table.path] = [
            name
            for name, file in zip(file_table.read_texts(file_table.place), file_table.files, strict=True)
            if not file
        ]
        for row, file in enumerate(file_table.files):
            if file is None or not texts[row]:
                continue
            if place is not None and not clients[row]:
                raise DataFileInvalid(f"{table.cell(row, place)}: expected the file's client")
            earlier = labels.get(file, FileLabel(texts[row]))
            if plain(earlier.label) != plain(texts[row]):
                raise DataFileInvalid(
                    f"{table.where}, {table.unit} {table.lines[row]}: "
                    f"{file.name} is both {earlier.label} and {texts[row]}: expected one class for each file"
                )
            labels[file] = FileLabel(texts[row], clients[row], earlier.split or splits[row], sources[row])
    names = [(path.relative_to(folder) if path.is_relative_to(folder) else path).as_posix() for path in absent]
    where = listed(names)
    # The three texts are the value of `--labels-from` that chooses this labelling, and the phrases that follow "The
    # classes are" and "Skipped images" in messages.
    return Labelling(names[0], f"in the column {column} of {where}", f"that have no class in {where}", labels, absent)


def _find_source_column(tables: Sequence[FileTable], label_column: str, options: LabelOptions) -> str | None:
    """Return the column with the files' sources: the one that the user names, or else one with ids that repeat."""
    if options.source_column is not None:
        return None if options.source_column == NO_SOURCES else options.source_column
    client_column = options.client_column or CLIENT_COLUMN
    finder = IdFinder()
    for file_table in tables:
        finder.add(file_table.table, "", file_table.table.find(client_column))
    first = tables[0]
    roles = {first.place, *map(first.table.find, (label_column, client_column))}
    return finder.find(label_column, [name for at, name in enumerate(first.table.names) if at not in roles])


def _list_ends(path: str) -> Iterator[str]:
    """Yield a path in its plain form, and then without each further folder."""
    parts = PurePosixPath(plain(path).lstrip("/")).parts
    return ("/".join(parts[at:]) for at in range(len(parts)))
