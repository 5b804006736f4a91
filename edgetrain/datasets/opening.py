"""Open a folder or file of data: for imports, simulations, sites, devices and evaluations alike.

Readers are imported when their format is found, so arrays and images need only what a device has,
and tables need no Pillow.

A *format* is a layout of files, such as `csv`, `npz`, `images`, `coco`, or `leaf` for the JSON files of the benchmark
LEAF. A *kind* of input, such as tables or sound, reads some formats and turns them into examples. The *baseline* kinds
are arrays, tables and images. A task may *declare* its kind; for other tasks, `find_kind` guesses it. An *owner* is a
site or a device, all of whose files belong to one client.
"""

import re
import sys
from collections import Counter
from collections.abc import Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field, replace
from functools import cached_property
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from edgetrain.common.text.folders import files_below, refuse_pipe
from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.datasets.arrays.client_files import LIKE_A_TEST_SET, NPZ, ArrayFiles, ClientFolder, Listing
from edgetrain.datasets.boxes.formats import COCO, LOOKED_AT, VOC, YOLO, Format, find_formats, other_format
from edgetrain.datasets.decoded import Decoded
from edgetrain.datasets.formats import check_one_label
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.labels.base import LabelOptions
from edgetrain.datasets.labels.tables import FileFinder, name_most_files, read_file_tables
from edgetrain.datasets.sources import MAX_EXAMPLES, ClientSource
from edgetrain.datasets.tables.files import TableOptions, Tables
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.arrays.examples import array_names
from edgetrain.inputs.arrays.spec import ARRAYS
from edgetrain.inputs.base import InputKind
from edgetrain.inputs.declarations import find_declared_kind, find_kind, find_settings
from edgetrain.inputs.registry import KINDS, list_formats, list_readers
from edgetrain.inputs.tables.endings import (
    COMPRESSED_ENDINGS,
    ENDINGS,
    JSON_ENDINGS,
    find_table_ending,
    has_table_ending,
)
from edgetrain.inputs.tables.file_bytes import read_beginning
from edgetrain.inputs.tables.spec import TABLES
from edgetrain.inputs.tables.table_files import has_json_rows, select_tables
from edgetrain.tasks.base import Task, advise_generating

if TYPE_CHECKING:
    from edgetrain.datasets.boxes.annotated_folder import AnnotatedFolder
    from edgetrain.datasets.growth import Growth

BOXES: Final[Mapping[str, Format]] = {"coco": COCO, "voc": VOC, "yolo": YOLO}
#: Dimensions of an image: height, width, colours.
IMAGE_DIMENSIONS: Final = 3
#: A table up to this size is read to see whether it lists the other files.
MAX_SMALL_TABLE_BYTES: Final = 2**20
#: A cell of a text table, whatever its separator is.
CELL: Final = re.compile(r'[^,;|"\t\r\n]+')


@dataclass(frozen=True, kw_only=True)
class FolderOptions:
    """What a user says about the data in a folder: in a command, in Python, or at a site or a device."""

    #: Without it, the files and the task show the format.
    format: str | None = None
    #: If set, all examples are this client's, as at a site or on a device.
    owner: str | None = None
    #: Without an owner: the number of clients among which the examples are divided, unless the files name the clients.
    clients: int | None = None
    hold_out: HoldOut = field(default_factory=HoldOut)
    #: Whether the user has chosen the share of `hold_out`.
    has_share: bool = False
    #: How tables are read. Their encoding also applies to annotations.
    tables: TableOptions = field(default_factory=TableOptions)
    #: A detector's classes, if the user names them.
    classes: tuple[str, ...] = ()
    #: The folder of COCO's images, if they are not with the annotations.
    images: Path | None = None
    #: Whether a detector has validation images. If not, none are drawn, and the data's own may be an owner's test set.
    validates: bool = True
    #: Whether examples of classes that the task lacks are skipped with a note, for an owner who cannot change the task.
    skips_new_classes: bool = False
    #: Images that an earlier reading has decoded.
    decoded: Decoded | None = None
    #: False if all examples are measured, so that none gets altered copies.
    trains: bool = True
    #: The options that only some kinds of input have, such as `window`, by their names in Python.
    input_options: Mapping[str, str] = field(default_factory=dict)
    #: The columns that a task leaves out on purpose.
    known_columns: tuple[str, ...] = ()

    @property
    def names_clients(self) -> bool:
        """Whether each file is a client. That is so unless `--client-column` or `--clients` is given."""
        return self.clients is None and self.tables.client_column is None

    @property
    def labels(self) -> LabelOptions:
        """What the options say about the classes of whole files."""
        tables = self.tables
        sources = tables.person_column or self.hold_out.sources
        return LabelOptions(self.input_options.get("labels_from"), tables.label_column, tables.client_column, sources)


def open_folder(path: Path, options: FolderOptions | None = None) -> "Folder":
    """Open a folder with all that is below it, or a single file. Nothing is read yet.

    Args:
        path: The folder or file.
        options: What the user says about the data. Default: nothing, so that the files show it.

    Raises:
        DataFileInvalid: it does not exist, or is a pipe.
    """
    if not path.exists():
        raise DataFileInvalid(f"{path} does not exist: expected a folder or a file with data")
    return Folder(path, options or FolderOptions())


class Folder:
    """The files that `open_folder` has opened, or DataFrames in place of its tables.

    It finds their format, and hands them to the kind of input that reads it. Messages name options in the words of
    `option_words`, so that a site's owner reads the policy's setting where an operator reads a flag.
    """

    def __init__(self, path: Path, options: FolderOptions, frames: Mapping[str, Any] | None = None) -> None:
        if not frames:
            refuse_pipe(path)
        self.path = path
        self.options = options
        self.frames = frames

    # --- what it holds

    @cached_property
    def files(self) -> list[Path]:
        """Return all visible files."""
        return [*files_below(self.path)] if self.path.is_dir() else [self.path]

    @cached_property
    def table_files(self) -> list[Path]:
        """Return the files that are tables."""
        return select_tables(self.files)

    def formats(self, task: Task | None = None) -> list[str]:
        """Return the formats of which there are files, the most likely first.

        Args:
            task: If given, only formats that it can learn from are considered.
        """
        if self.options.format is not None:
            return [self.options.format]
        if task is not None and task.kind == "detection":
            return self._boxes
        endings = {path.suffix.lower() for path in self.files}
        table_endings = {*map(find_table_ending, self.table_files)}
        declared = None if task is None else find_declared_kind(task)
        # Kinds that the evidence below does not cover, such as sound, are recognised by their endings. Those that they
        # share with tables (`ENDINGS`) do not count.
        other_kinds = [
            kind for kind in KINDS if not kind.is_baseline and endings.intersection(kind.endings) - {*ENDINGS}
        ]
        if declared is not None and declared in other_kinds:
            return [declared.formats[0].name]
        arrays = [path for path in self.files if path.suffix.lower() == NPZ]
        takes_images = task is None or (len(task.x.shape) == IMAGE_DIMENSIONS and task.kind == "classification")
        images = self.image_files if takes_images else []
        if task is not None and images and not arrays:
            declares_images = declared is not None and declared.formats[0].name == "images"
            if declares_images or self.options.labels.labels_from:
                return ["images"]

        # The order of the following evidence is that of the result.
        likely = []
        if any(map(_may_have_examples, arrays)):
            likely.append("npz")
        # A single file that is not a table may have the annotations of boxes, as COCO's JSON file does.
        may_be_annotations = self.path.is_file() and not table_endings
        if task is None and (images or may_be_annotations):
            likely += self._boxes
        if self.options.owner is None and any(map(self._is_of_leaf, self.files)):
            likely.append("leaf")
        if self._are_in_classes(images, task):
            likely.append("images")
        if table_endings:
            likely += self._find_listed_formats(images, other_kinds if declared is None else [])
        is_unknown_file = self.path.is_file() and not (arrays or images or other_kinds)
        # Beside images, sounds or arrays, JSON usually describes them.
        describing = {".txt", *(JSON_ENDINGS if likely or other_kinds else ())}
        if table_endings - describing or is_unknown_file:
            likely.append("csv")
        likely += [kind.formats[0].name for kind in other_kinds]
        if likely:
            return [*dict.fromkeys(likely)]

        # A text file may be a README, and an image a plot. If there is nothing else, their readers say what is wrong.
        for name, found in (("npz", arrays), ("csv", table_endings), ("images", images)):
            if found:
                return [name]
        return []

    def format(self, task: Task | None = None) -> str:
        """Return the format in which the data are read for a task, or for one that is generated from them.

        Raises:
            DataFileInvalid: there are no such data, or without a task they may be images or tables.
        """
        if self.options.format is not None and self.options.owner is None:  # its reader says what does not fit
            return self.options.format
        found = self.formats(task)
        if not found and not self.files:
            raise DataFileInvalid(f"{self.path} has no files: expected the data there")
        if task is not None and task.kind == "detection" and not BOXES.keys() & found:
            lack = f"format is {found[0]}" if found else other_format(self.path) or f"{self.path} has no annotations"
            raise DataFileInvalid(
                f"{lack}; task {task.name} is a detector: expected boxes in the format {' or '.join(BOXES)}"
            )
        if not found:
            raise self.without_data(task)
        if task is None and self.has_images_or_tables():
            raise DataFileInvalid(
                f"{self.path} has both tables and images in folders, and no task says which are the data: expected "
                f"{option('csv')} or {option('images')}"
            )
        return found[0]

    def has_images_or_tables(self) -> bool:
        """Return whether there are both images in classes and unrelated tables, so that either may be the data."""
        return self.formats()[:2] == ["images", "csv"] and not self._lists_files(self.image_files)

    def without_data(self, task: Task | None = None) -> DataFileInvalid:
        """Return the error for a folder without any format. It names annotations and archives."""
        kind = None if task is None else find_declared_kind(task)
        if task is not None and kind is not None and not kind.is_baseline:
            expected = f"{kind.formats[0].contents} ({', '.join(kind.endings)})"
            return DataFileInvalid(f"{self.path} has no data for task {task.name}: expected {expected}")
        for_task = f" for task {task.name}" if task else ""
        boxes = "" if task else "images with boxes, "
        other = other_format(self.path)
        hint = f" ({other})" if other else ""
        return DataFileInvalid(
            f"{self.path} has no data{for_task}: expected tables, .npz files, {boxes}or for a classifier of images "
            f"one folder per class{hint}"
        )

    # --- reading

    def choose_kind(self, task: Task) -> InputKind:
        """Return the kind of input that reads the data for a task: its own, or one that gives plain numbers.

        Raises:
            UsageError: the task takes another kind.
        """
        chosen = self.format(task)
        declared = find_declared_kind(task)
        readers = list_readers(chosen)
        if declared is not None and declared in readers:
            return declared
        reader = readers[0]
        # The declared kind, if any, does not read this format. Arrays fit any task, and tables any task of a baseline
        # kind (arrays, tables or images). Another baseline reader fits a task that has no input settings.
        gives_numbers = reader is ARRAYS or (reader is TABLES and find_kind(task).is_baseline)
        if gives_numbers or (reader.is_baseline and find_settings(task) is None):  # the reader checks the shapes
            return reader
        if declared is None:
            raise UsageError(
                f"task {task.name} does not declare that it takes {reader.noun}: expected `input_kind = "
                f"edgetrain.inputs.{reader.settings.__name__}(...)`, or a new name, for which a task is generated"
            )
        raise UsageError(
            f"task {task.name} takes {declared.noun}, not {list_formats()[chosen].contents}: expected other data, or "
            f"another `input_kind` in the task's file. {advise_generating(task)}"
        )

    def source(self, task: Task) -> ClientSource:
        """Return the clients' examples.

        Raises:
            UsageError: the data do not fit the task or the options.
        """
        kind = self.choose_kind(task)
        check_one_label(kind, self.options.tables.label_names)
        return load_source_module(kind).open_source(task, self)

    def open_tables(self, task: Task) -> Tables:
        """Return the tables for a task.

        An owner's labels are by default in the same column as those of the operator's data.
        """
        # `self.tables` is cached for all tasks, so the options are changed only on a copy.
        tables = copy(self.tables)
        if self.options.owner is not None and not tables.options.label_names:
            tables.options = replace(tables.options, label_column=task.input_spec.label_column)
        return tables

    @cached_property
    def arrays(self) -> ArrayFiles:
        """Return the files of arrays.

        Raises:
            DataFileInvalid: see `ClientFolder`.
        """
        return ArrayFiles(self.find_client_files((NPZ,)))

    @cached_property
    def tables(self) -> Tables:
        """Return the tables.

        Raises:
            DataFileInvalid: see `ClientFolder`.
        """
        options = self.options
        files = self.frames or self.find_client_files(ENDINGS)
        return Tables(
            files,
            replace(
                options.tables,
                clients=options.clients,
                owner=options.owner,
                sources=options.hold_out.sources,
            ),
        )

    def open_annotated(self, name: str, classes: tuple[str, ...]) -> "AnnotatedFolder":
        """Return the images with boxes in the format `name`, which is a key of `BOXES`.

        Without `classes`, the annotations define them.

        Raises:
            DataFileInvalid: the files have another layout.
        """
        from edgetrain.datasets.boxes.coco import CocoFolder
        from edgetrain.datasets.boxes.voc import VocFolder
        from edgetrain.datasets.boxes.yolo import YoloFolder

        options = self.options
        if options.owner is None:
            clients = options.clients
            max_examples = MAX_EXAMPLES
        else:  # an owner's data are never divided, so the bound for one client of an import does not apply
            clients = 1
            max_examples = sys.maxsize
        if name == "coco":
            return CocoFolder(self.path, options.images, clients, classes, max_examples)
        encoding = options.tables.reading.encoding
        if name == "voc":
            return VocFolder(self.path, clients, classes, encoding, max_examples)
        return YoloFolder(self.path, clients, classes, encoding, max_examples, has_owner=options.owner is not None)

    def find_client_files(self, endings: Sequence[str], listing: Listing | None = None) -> ClientFolder:
        """Return the files as `ClientFolder` does. Refuse those that are a test set if another one would be drawn."""
        options = self.options
        files = ClientFolder(
            self.path, endings, options.owner, listing, trains=options.trains, names_clients=options.names_clients
        )
        # `tests` are an owner's files that are named like a test set. `share` is the fraction to hold out.
        if files.tests and self.options.hold_out.share:
            raise DataFileInvalid(f"{self.path}: {files.tests[0]} {LIKE_A_TEST_SET}")
        return files

    # --- evidence

    @cached_property
    def _boxes(self) -> list[str]:
        """Return the names of the formats in which the files have annotations of boxes."""
        found = find_formats(self.path)
        return [name for name, known in BOXES.items() if known in found]

    @cached_property
    def image_files(self) -> list[Path]:
        """Return the files that are named like images."""
        # This spares a folder of only arrays and tables the import below, which needs Pillow.
        if all(path.suffix.lower() in (NPZ, *ENDINGS, *COMPRESSED_ENDINGS) for path in self.files):
            return []
        from edgetrain.inputs.images.decoding import own_formats

        return [path for path in self.files if path.suffix.lower() in own_formats()]

    def _are_in_classes(self, images: list[Path], task: Task | None) -> bool:
        """Return whether the images' paths have one of the task's classes, or without a task show several classes."""
        folders = {path.relative_to(self.path).parts[:-1] for path in images} - {()}
        # A name such as cat.12.jpg begins with its class.
        prefixes = Counter(path.name.partition(".")[0] for path in images if "." in path.stem)
        if task is None:
            return len(folders) > 1 or sum(count > 1 for count in prefixes.values()) > 1
        names = {*prefixes, *(name for place in folders for name in place)}
        return not {*map(plain, task.labels)}.isdisjoint(map(plain, names))

    def _is_of_leaf(self, path: Path) -> bool:
        """Return whether a file is `train.json` or `train/*.json`, as in LEAF's layout."""
        names = path.relative_to(self.path).as_posix().lower().split("/")
        is_named = path.suffix.lower() == ".json" and (names == ["train.json"] or names[:-1] == ["train"])
        return is_named and not has_json_rows(path)

    def _find_listed_formats(self, images: list[Path], kinds: Sequence[InputKind]) -> list[str]:
        """Return the formats, of images and of these kinds, whose files the folder's tables list with their labels."""
        files_by_format = {"images": images}
        for kind in kinds:
            files_by_format[kind.formats[0].name] = [path for path in self.files if path.suffix.lower() in kind.endings]
        return [name for name, files in files_by_format.items() if self._lists_files(files)]

    def _lists_files(self, files: list[Path]) -> bool:
        """Return whether tables are only the index of these files, as the reader of their labels finds it."""
        if not files:
            return False
        finder = FileFinder(self.path, files)
        candidates = (path for path in self.files if has_table_ending(path) and _may_list_files(path, finder))
        tables = read_file_tables(candidates, finder, self.options.labels)
        # A cell that names a file with its ending leaves no doubt. Otherwise the tables have to name more than half of
        # the files, and not by chance, as a number may match a plot called `1.png`.
        return any(one.has_endings for one in tables) or name_most_files(
            [one for one in tables if not one.names_by_chance], len(files)
        )


class SourceModule(Protocol):
    """A kind's `source.py`. Sites and devices run it, so it imports neither TensorFlow nor `sdk`.

    If its first format is folders of classes, `FILES` are their `ClassFiles`. It may have
    `count_examples(folder, tell)`, with which a device checks its data before it knows the task.
    """

    def open_source(self, task: Task, folder: Folder, /) -> ClientSource:
        """Return the clients' examples in a folder.

        Raises:
            UsageError: the data or the options do not fit the task.
        """

    def find_growth(self, task: Task, folder: Folder, /) -> "Growth":
        """Return what the data have and the task lacks, for `edgetrain tasks update`. Raises as `open_source` does."""


def load_source_module(kind: InputKind) -> SourceModule:
    """Import the module that reads a kind's labelled files as clients' data."""
    return cast("SourceModule", import_module(f"edgetrain.datasets.{kind.name}.source"))


def _may_list_files(table: Path, finder: FileFinder) -> bool:
    """Return whether a table is small, or names a file in its beginning.

    This avoids reading all of a large table of data only because an image, such as a plot, is in the same folder.
    """
    if table.stat().st_size <= MAX_SMALL_TABLE_BYTES:
        return True
    cells = {*CELL.findall(read_beginning(table, LOOKED_AT).decode(errors="replace"))}
    return any(finder.find(cell, table.parent.name) for cell in cells)


def _may_have_examples(path: Path) -> bool:
    """Return whether an `.npz` file has `x` and `y`, or is damaged, which its reader reports."""
    names = {name.lower() for name in array_names(path)}
    return not names or {"x", "y"} <= names
