"""The options that choose the data, in Python and for `edgetrain data import`, `simulate` and `train --local`."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, fields, replace
from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final, Literal, Protocol, TypeAlias

from edgetrain.common.options import Option, flag
from edgetrain.common.reporter import SILENT, Reporter
from edgetrain.common.text.option_groups import READING, TEST_OPTIONS
from edgetrain.common.text.paths import from_home
from edgetrain.datasets.kinds import load_source_module
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.datasets.sources import ClientSource
    from edgetrain.tasks.base import Task
    from edgetrain.tasks.partition import Split

#: Option for data that are not the user's files -> the options that can be combined with it.
WITHOUT_FILES: Final = {
    "generate_writers": TEST_OPTIONS,
    "dataset": ("test_share", "clients", "alpha"),
    "generate": (),
}
#: Options that say how labelled files are read for an existing model.
MEASURING: Final = ("labels_from", "label_column", "client_column", *READING, "time_column", "rate")
#: Options that say how the input of a prediction is read.
PREDICTING: Final = (*READING, "time_column", "rate")
OF_THE_TASKS_OWN: Final = {"clients", "alpha"}

SPLIT: Final = "Clients and test set"
DATASET: Final = "Public data sets"
FOLDERS: Final = "Your own data, one part per client"
TABLES: Final = "Tables"
TABLE_FORMS: Final = "How the tables are written"
IMAGES: Final = "Images"
RECORDINGS: Final = "Logs and sound"
PUBLIC: Final = "Public values, for private runs (docs/privacy.md)"
#: The panels of the help, in their order.
DATA_TOPICS: Final = (DATASET, FOLDERS, TABLES, TABLE_FORMS, IMAGES, RECORDINGS, SPLIT, PUBLIC)


class Frame(Protocol):
    """A DataFrame of pandas."""

    @property
    def columns(self) -> Any: ...

    @property
    def iloc(self) -> Any: ...


#: One DataFrame, or one for each client.
Frames: TypeAlias = Frame | Mapping[Any, Frame] | Sequence[Frame]


class Learned(StrEnum):
    """Meaning of a label column."""

    CLASSES = "classes"
    NUMBERS = "numbers"


class Totals(StrEnum):
    """What happens to a row that may be a total."""

    SKIP = "skip"
    KEEP = "keep"


class DateOrder(StrEnum):
    """Order of day and month."""

    DAY_FIRST = "day-first"
    MONTH_FIRST = "month-first"


class DecimalMark(StrEnum):
    """The mark before a number's fraction."""

    POINT = "point"
    COMMA = "comma"


@dataclass(frozen=True, kw_only=True)
class DataOptions:
    """The options of `edgetrain data import` (docs/data.md), with underscores for hyphens.

    Functions that take data also take these as keywords. `csv` and `public_test` may be DataFrames.

    Examples:
        >>> edgetrain.DataOptions(csv="stations", label_column="soil", test_share=0.2).given()
        ['test_share', 'csv', 'label_column']
    """

    clients: Annotated[
        int | None,
        Option(
            SPLIT,
            "Number of clients over which the data are split (default: "
            "20 for the task's own data and public data sets).",
            least=1,
        ),
    ] = None
    alpha: Annotated[
        float | None,
        Option(
            SPLIT,
            "Dirichlet alpha of the split: small values give each client few labels, "
            "large values make clients alike (default: 0.3; tables are split evenly).",
        ),
    ] = None
    test_share: Annotated[
        float | None,
        Option(
            SPLIT,
            "Share for the test set, of your own data without one and of generated writers (default: "
            "0.1, up to 0.2 for few clients).",
            is_share=True,
            metavar="SHARE",
        ),
    ] = None
    test_last: Annotated[
        bool | None, Option(SPLIT, "--csv, --npz: for series, take each client's last examples as its test set.")
    ] = None
    test_clients: Annotated[
        str | float | Sequence[str] | None,
        Option(
            SPLIT,
            "Test on whole clients, which do not train: about this share of them, such as 0.2, "
            "or those with these names.",
            metavar="SHARE|A,B,...",
        ),
    ] = None
    dataset: Annotated[
        str | None,
        Option(
            DATASET,
            "A public data set: mnist, fashion-mnist, cifar10, heart (four hospitals), shakespeare (by speaker), or "
            "for detectors bccd (blood cells). It is downloaded once, or read from the folder in EDGETRAIN_DATASETS.",
            metavar="NAME",
        ),
    ] = None
    files: Annotated[
        Path | str | None,
        Option(
            FOLDERS,
            "A folder whose files show its format. To simulate a trainer with `read`: one subfolder per client, "
            "each of which holds out 0.2 by default.",
            flags=("--data", "--files"),
            metavar="DIR",
        ),
    ] = None
    labels_from: Annotated[
        str | None,
        Option(
            FOLDERS,
            "Where the class of each image, sound or log is: `folders`, `names`, a table that lists the files, "
            "or a pattern for their paths, such as `{class}_{client}_*` or `*{walk,run}*` (default: detected).",
            metavar="PLACE",
        ),
    ] = None
    leaf: Annotated[
        Path | str | None, Option(FOLDERS, "Folder in LEAF's layout: `train/*.json` and `test/*.json`.", metavar="DIR")
    ] = None
    npz: Annotated[
        Path | str | None, Option(FOLDERS, "Folder with one .npz file per client, with arrays x and y.", metavar="DIR")
    ] = None
    csv: Annotated[
        Path | str | Frames | None,
        Option(
            TABLES,
            "A table, or a folder with one per client: .csv or other text, .xlsx or another workbook, or .parquet.",
            flags=("--csv", "--tables"),
            metavar="DIR|FILE",
        ),
    ] = None
    label_column: Annotated[
        str | None, Option(TABLES, "The label column (default: label, or the name of the number to predict).")
    ] = None
    learn: Annotated[
        Learned | Literal["classes", "numbers"] | None,
        Option(
            TABLES,
            "For a new task: content of the label column (default: classes for words and a few whole numbers).",
        ),
    ] = None
    client_column: Annotated[str | None, Option(TABLES, "The column with the client of each row.", metavar="NAME")] = (
        None
    )
    ignore_column: Annotated[
        list[str] | str | None, Option(TABLES, "A column to leave out. Repeat it for several.", metavar="NAME")
    ] = None
    keep_column: Annotated[
        list[str] | str | None,
        Option(
            TABLES,
            "A column that is an input, although it looks like an id or a clock, or has many categories.",
            metavar="NAME",
        ),
    ] = None
    text_column: Annotated[
        list[str] | str | None,
        Option(
            TABLES, "A column of free text, whose words are hashed into inputs. Repeat it for several.", metavar="NAME"
        ),
    ] = None
    missing: Annotated[
        list[str] | str | None,
        Option(TABLE_FORMS, "Treat this text as a missing value, such as -999. Can be repeated.", metavar="TEXT"),
    ] = None
    header: Annotated[
        bool | None, Option(TABLE_FORMS, "The first row has the names of the columns, although they are numbers.")
    ] = None
    no_header: Annotated[
        bool | None, Option(TABLE_FORMS, "No row has names. The columns are called 1, 2 and so on.")
    ] = None
    totals: Annotated[
        Totals | Literal["skip", "keep"] | None, Option(TABLE_FORMS, "What to do with a last row that may be a total.")
    ] = None
    date_order: Annotated[
        DateOrder | Literal["day-first", "month-first"] | None,
        Option(
            TABLE_FORMS,
            "The meaning of 01/02/2024 (default: that of the task, or what the other dates of an import show).",
        ),
    ] = None
    decimal_mark: Annotated[
        DecimalMark | Literal["point", "comma"] | None,
        Option(
            TABLE_FORMS,
            "The meaning of 1.250 (default: that of the task, or what the other numbers of an import show).",
        ),
    ] = None
    encoding: Annotated[
        str | None,
        Option(
            FOLDERS,
            "--csv, --voc, --yolo: the encoding of text that is not Unicode, such as windows-1252 (default: "
            "detected from the labels).",
            metavar="NAME",
        ),
    ] = None
    generate_writers: Annotated[
        int | None,
        Option(
            FOLDERS,
            "For femnist and shakespeare without LEAF's files: generate data of N writers, or of N roles in plays.",
            least=1,
            metavar="N",
        ),
    ] = None
    coco: Annotated[
        Path | str | None,
        Option(
            IMAGES,
            "For detectors: a folder with COCO files and their images, "
            "or one COCO file (`instances_*.json`) with --images.",
            metavar="DIR|FILE",
        ),
    ] = None
    voc: Annotated[
        Path | str | None,
        Option(IMAGES, "For detectors: a folder with Pascal VOC's XML files and their images.", metavar="DIR"),
    ] = None
    yolo: Annotated[
        Path | str | None,
        Option(
            IMAGES,
            "For detectors: a folder with YOLO's label files and their images, or its data.yaml or obj.data.",
            metavar="DIR|FILE",
        ),
    ] = None
    images: Annotated[
        Path | str | None,
        Option(
            IMAGES,
            "With --coco: the folder of its images. Without: a folder with one subfolder per client, "
            "and one per class in each; or only those of classes, with --clients.",
            metavar="DIR",
        ),
    ] = None
    generate: Annotated[
        int | None,
        Option(
            IMAGES,
            "For detectors: generate N scenes with digits on photographs, from ten cameras.",
            least=1,
            metavar="N",
        ),
    ] = None
    audio: Annotated[
        Path | str | None,
        Option(RECORDINGS, "A folder of sound files, as CLIENT/CLASS/clip.wav or CLASS/clip.wav.", metavar="DIR"),
    ] = None
    window: Annotated[
        str | None,
        Option(
            RECORDINGS,
            "For a new task: the length of an example, such as 2.56s, or 30rows of a log. "
            "With --csv, the tables are then logs.",
            metavar="TIME",
        ),
    ] = None
    hop: Annotated[
        str | None,
        Option(
            RECORDINGS,
            "For a new task: the time from one window to the next (default: half a window, and less for a forecast).",
            metavar="TIME",
        ),
    ] = None
    ahead: Annotated[
        str | None,
        Option(
            RECORDINGS,
            "For a new task: forecast the label column of logs this far ahead, such as 1h, 1w, 1month or 3rows.",
            metavar="TIME",
        ),
    ] = None
    rate: Annotated[
        str | float | None,
        Option(
            RECORDINGS,
            "The rows per second of logs without times, as 50 or 1/15min. "
            "A new task resamples other logs to it (default: their own).",
            metavar="HZ",
        ),
    ] = None
    time_column: Annotated[
        str | None,
        Option(
            RECORDINGS,
            "The column with the times of logs, or several as in `Date+Time` (default: detected).",
            metavar="NAME",
        ),
    ] = None
    sensors: Annotated[
        str | Sequence[str] | None,
        Option(
            RECORDINGS,
            "For a new task: the sensors that make one log, as its files or a column name them; "
            "or `none` (default: detected).",
            metavar="A,B,...",
        ),
    ] = None
    public_test: Annotated[
        Path | str | Frame | None,
        Option(
            PUBLIC,
            "--csv, --npz: a file of the same kind with the test set, which belongs to no client.",
            metavar="FILE",
        ),
    ] = None
    classes: Annotated[
        str | Sequence[str] | None,
        Option(PUBLIC, "The names of all classes, instead of those that the data have.", metavar="A,B,..."),
    ] = None
    bounds: Annotated[
        list[str] | str | Mapping[str, tuple[float, float]] | None,
        Option(
            PUBLIC,
            "For a new task: the usual range of a column of numbers. Repeat it for each.",
            metavar="NAME=LOW:HIGH",
        ),
    ] = None
    categories: Annotated[
        list[str] | str | Mapping[str, Sequence[str]] | None,
        Option(PUBLIC, "For a new task: the values of a column of words. Repeat it for each.", metavar="NAME=A,B,..."),
    ] = None
    statistics_epsilon: Annotated[
        float | None,
        Option(
            PUBLIC,
            "With --bounds: the epsilon for computing means and deviations with noise; "
            "0 takes them from the bounds (default: 0.5 if there are enough clients).",
        ),
    ] = None

    def given(self) -> list[str]:
        """Return the names of the options that are set."""
        return [
            field.name
            for field in fields(DataOptions)
            if getattr(self, field.name) is not None and getattr(self, field.name) is not False
        ]

    def path(self, name: str) -> Path | None:
        """Return the option of this name as a path."""
        value = getattr(self, name)
        return None if value is None else from_home(value)

    def source(self) -> str | None:
        """Return the option that names the source of the data; None for the task's own.

        Raises:
            UsageError: the options cannot be combined.
        """
        from edgetrain.inputs.registry import list_formats

        given = self.given()
        sources = {*list_formats(), *WITHOUT_FILES}
        kinds = [name for name in given if name in sources and (name != "images" or self.coco is None)]
        if len(kinds) > 1:
            raise UsageError(f"{' and '.join(map(flag, kinds))} cannot be combined: expected only one of them")
        kind = kinds[0] if kinds else None
        named = flag(kind) if kind else "the data that comes with the task"
        if isinstance(self, DetectedOptions):
            kind = self.format
            named = list_formats()[self.format].contents
        elif self.files is not None:
            return detect_format(self, lambda: None).source()
        for name in given:
            if name not in {kind, "files", *list_combinable(kind)}:
                raise UsageError(f"{flag(name)} cannot be combined with {named}")
        check_pairs(self)
        if kind == "csv" and self.alpha is not None and self.clients is None:
            raise UsageError("--alpha is for tables that are divided: expected --clients, too")
        return kind

    def data(self, task: "Task", seed: int, reporter: Reporter = SILENT) -> "Split | ClientSource":
        """Return a split of the task's own data, or a source of client data.

        Raises:
            UsageError: the options cannot be combined, or a folder does not exist.
            DataFileInvalid: a folder does not have the expected layout.
            DatasetUnavailable: a public data set cannot be downloaded.
        """
        from edgetrain.datasets.builtin_data import own_data
        from edgetrain.datasets.from_options import choose_source, with_test_clients
        from edgetrain.tasks.calls import refuse_own_data

        refuse_own_data(task)
        if (detected := detect_format(self, lambda: task)) is not self:
            return detected.data(task, seed, reporter)
        if self.source() is None:
            return own_data(task, self.clients, self.alpha, seed)
        source = with_test_clients(choose_source(self, task, seed, reporter), self.test_clients, seed)
        source.import_options = (*format_options(self), *(("--seed", str(seed)) if seed else ()))
        return source


@dataclass(frozen=True, kw_only=True)
class DetectedOptions(DataOptions):
    """Options whose `files` are in a `format` that has no option of its own."""

    format: str


#: The names of all data options.
DATA_OPTIONS: Final = tuple(field.name for field in fields(DataOptions))


def check_pairs(options: DataOptions) -> None:
    """Raise `UsageError` if two options exclude each other."""
    tests = [("test_clients", other) for other in ("test_share", "test_last", "public_test")]
    for pair in (("header", "no_header"), ("clients", "client_column"), ("public_test", "test_last"), *tests):
        if set(pair) <= set(options.given()):
            raise UsageError(f"{' and '.join(map(flag, pair))} cannot be combined: expected only one of them")


def list_combinable(source: str | None) -> set[str]:
    """Return the options that can be combined with a result of `DataOptions.source`, for any kind of input."""
    from edgetrain.inputs.registry import list_readers

    if source is None:
        return OF_THE_TASKS_OWN
    if source in WITHOUT_FILES:
        return {*WITHOUT_FILES[source]}
    return {name for kind in list_readers(source) for name in kind.get_format(source).options}


def format_options(options: DataOptions, *, with_paths: bool = False) -> list[str]:
    """Return the options as words of a command line, with DIR and FILE in place of paths unless `with_paths`."""
    from edgetrain.inputs.registry import list_formats

    words = []
    for name in options.given():
        value = getattr(options, name)
        if name in (*list_formats(), "files", "public_test"):
            value = from_home(value) if with_paths else "DIR" if from_home(value).is_dir() else "FILE"
        elif isinstance(value, Mapping):
            separator = ":" if name == "bounds" else ","
            value = [
                f"{column}={own if isinstance(own, str) else separator.join(map(_quote_name, own))}"
                for column, own in value.items()
            ]
        elif name in ("classes", "test_clients", "sensors") and not isinstance(value, str | float):
            value = ",".join(map(_quote_name if name == "classes" else str, value))
        for one in value if isinstance(value, list | tuple) else [value]:
            words += (
                [flag(name)]
                if one is True
                else [f"{flag(name)}={one}"]
                if str(one).startswith("-")
                else [flag(name), str(one)]
            )
    return words


def _quote_name(name: object) -> str:
    """Return a name as one of a list with commas."""
    return '"' + str(name).replace('"', '""') + '"' if {*str(name)} & {",", '"'} else str(name)


def detect_format(options: DataOptions, task: Callable[[], "Task | None"]) -> DataOptions:
    """Return options that name the format of their `files`, if any.

    `task` is called if there are several, and returns None for a new one.

    Raises:
        UsageError: they do not exist, or have no known format.
    """
    from edgetrain.inputs.registry import list_formats, list_readers

    if (given := options.files) is None or isinstance(options, DetectedOptions):
        return options
    if others := [name for name in options.given() if name in {*list_formats(), *WITHOUT_FILES}]:
        raise UsageError(f"{flag(others[0])} cannot be combined with --data: expected only one of them")
    from edgetrain.datasets.class_layout import clients_for_classes
    from edgetrain.datasets.opening import open_folder

    path = from_home(given)
    if not path.exists() or (path.is_file() and path.suffix.lower() == ".npz"):
        raise UsageError(
            f"data is {given}, which is not a table or a folder: expected one with a file for each client, "
            'as in data="stations"'
        )
    folder = open_folder(path)
    name = folder.format(task() if len(folder.formats()) != 1 else None)
    kind = list_readers(name)[0]
    has_layout = not {"clients", "labels_from", "label_column", "client_column"}.isdisjoint(options.given())
    if not has_layout and name == kind.formats[0].name:
        source = load_source_module(kind)
        if hasattr(source, "FILES"):
            options = replace(options, clients=clients_for_classes(path, source.FILES))
    if name not in DataOptions.__annotations__:
        return DetectedOptions(**vars(options), format=name)
    named: dict[str, Any] = {"files": None, name: path}
    return replace(options, **named)
