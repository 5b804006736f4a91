"""Declare the data options: for each its type, its help, and its form on the command line.

Those that say how a table is read are in `edgetrain/common/reading_options.py`, as sites and the API share them.
Users pass `DataOptions` (`options.py`), which adds the methods that open the data.

The *data options* say which data a command or a Python call reads, and how they are split. The first argument of an
`Option` is the panel in which `--help` lists it. `DATASET` is the panel for public data sets, and `PUBLIC` that for
values which a private run may treat as publicly known.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, fields
from enum import StrEnum
from pathlib import Path
from typing import Annotated, Any, Final, Literal, Protocol

from edgetrain.common.option_panels import DATASET, FOLDERS, IMAGES, PUBLIC, RECORDINGS, SPLIT, TABLES
from edgetrain.common.options import Option, list_texts
from edgetrain.common.reading_options import ReadingOptions
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.errors import UsageError


class Frame(Protocol):
    """A DataFrame of pandas, described by two of its attributes so that pandas need not be imported."""

    @property
    def columns(self) -> Any: ...

    @property
    def iloc(self) -> Any: ...


#: One DataFrame, or one for each client.
type Frames = Frame | Mapping[Any, Frame] | Sequence[Frame]


class Learned(StrEnum):
    """Meaning of a label column."""

    CLASSES = "classes"
    NUMBERS = "numbers"
    COUNTS = "counts"
    TAGS = "tags"


# `init`, `repr` and `eq` are off because this class is only a base, and generating these methods would slow the start
# of every command.
@dataclass(frozen=True, kw_only=True, init=False, repr=False, eq=False)
class _FirstFields:
    """The options that come before the reading options: the split, public data sets, folders and tables."""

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
            "0.1, up to 0.2 for few clients). With 0, a regression is fitted to all rows.",
            is_share=True,
            metavar="SHARE",
        ),
    ] = None
    test_last: Annotated[
        bool | None, Option(SPLIT, "--csv, --npz: for series, take each client's last examples as its test set.")
    ] = None
    sources: Annotated[
        str | None,
        Option(
            SPLIT,
            "The column that says which rows belong together, such as a patient's, so that none of them trains if one "
            "is tested; or `none` to test on single examples (default: ids, order and similar images are recognised).",
            metavar="COLUMN|none",
        ),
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
            "A folder or `s3://` prefix whose files show its format. To simulate a trainer with `read`: "
            "one subfolder per client, each of which holds out 0.2 by default.",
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
            "A table, or a folder with one per client: CSV or JSON Lines, also compressed, a workbook, or Parquet.",
            flags=("--csv", "--tables"),
            metavar="DIR|FILE",
        ),
    ] = None
    label_column: Annotated[
        list[str] | str | None,
        Option(
            TABLES,
            "The label column (default: label, or the name of the number to predict). Repeat it for several.",
            metavar="NAME",
        ),
    ] = None
    event_column: Annotated[
        str | None,
        Option(
            TABLES,
            "For survival: the column that says whether the label's time ended with the event. "
            "status=2 also names the value that means the event.",
            metavar="NAME",
        ),
    ] = None
    learn: Annotated[
        Learned | Literal["classes", "numbers", "counts", "tags"] | None,
        Option(
            TABLES,
            "For a new task: content of the label column; counts give a regression Poisson's family "
            "(default: tags for cells such as a;b, classes for other words and a few whole numbers).",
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
            TABLES, "A column of free text, which a pretrained encoder reads. Repeat it for several.", metavar="NAME"
        ),
    ] = None


# A dataclass has the fields of its last base first. `--help` and an import's recorded command have that order.
@dataclass(frozen=True, kw_only=True)
class OptionFields(ReadingOptions, _FirstFields):
    """The values of all data options, as the readers of data take them. None means that an option is not given."""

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

    def __post_init__(self) -> None:
        if self.sources is not None and not str(self.sources).strip():
            raise UsageError(
                f"{option('sources')} is empty: expected the name of a column, or none to test on single examples; "
                "without this option, the sources are searched"
            )

    @property
    def first_label_column(self) -> str | None:
        """The value of `label_column`, for code that takes only one."""
        return next(iter(list_texts(self.label_column)), None)

    def given(self) -> list[str]:
        """Return the names of the options that are set."""
        values = {name: getattr(self, name) for name in DATA_OPTIONS}
        # A command passes False for a flag that was not typed. The test is `is`, because 0 is a value.
        return [name for name, value in values.items() if value is not None and value is not False]

    def path(self, name: str) -> Path | None:
        """Return an option's value as a path, or None if it is not set.

        Args:
            name: The option's name in Python, such as `public_test`.
        """
        value = getattr(self, name)
        return None if value is None else from_home(value)


#: The name of each data option -> its declaration, `Annotated[TYPE, Option(...)]`.
DATA_ANNOTATIONS: Final[Mapping[str, Any]] = {field.name: field.type for field in fields(OptionFields)}
#: The names of all data options.
DATA_OPTIONS: Final = tuple(DATA_ANNOTATIONS)
