"""`DataOptions`: the options that choose the data, and the way from them to a source of examples.

`option_fields.py` declares the options. The readers depend only on that module, so that this one can call them.
Each start of the command imports this module, which therefore imports the readers, and with them NumPy, only on use.

Commands and the Python API call `DataOptions.data`. A *source* is where the examples come from: files in a *format*
such as `csv` or `coco`, a public data set, or a generator. Most formats have an option of the same name for their path.
The option `files` (`--data`) gives a path without a format, which `detect_format` then finds out. A *kind* of input,
such as tables or images, reads one or more formats.

`given()` lists the options that are set, and `flag` turns an option's name into its spelling on the command line.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from edgetrain.common.options import flag
from edgetrain.common.reporter import SILENT, Reporter
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.datasets.formats import check_pairs, list_combinable, list_named_sources
from edgetrain.datasets.option_fields import DATA_OPTIONS, OptionFields
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.datasets.sources import ClientSource
    from edgetrain.tasks.base import Task
    from edgetrain.tasks.partition import Split

#: The options with which a user says how files are assigned to clients or classes.
LAYOUT_OPTIONS: Final = frozenset({"clients", "labels_from", "label_column", "client_column"})


class DataOptions(OptionFields):
    """The options of `edgetrain data import` (docs/data.md), with underscores for hyphens.

    Functions that take data also take these as keywords. `csv` and `public_test` may be DataFrames.

    Examples:
        >>> edgetrain.DataOptions(csv="stations", label_column="soil", test_share=0.2).given()
        ['test_share', 'csv', 'label_column']
    """

    def source(self) -> str | None:
        """Return the option that names the source of the data; None for the task's own.

        Raises:
            UsageError: the options cannot be combined.
        """
        from edgetrain.inputs.registry import list_formats

        named = list_named_sources(self)
        if self.coco is not None and "images" in named:
            named.remove("images")  # it is then the folder of COCO's images, and no source of its own
        if len(named) > 1:
            raise UsageError(f"{' and '.join(map(flag, named))} cannot be combined: expected only one of them")

        # `described` is what the error below calls the source.
        if isinstance(self, DetectedOptions):
            source = self.format
            described = list_formats()[source].contents
        elif self.files is not None:
            # The detected options name their format, so this recursion ends after one call.
            return detect_format(self, lambda: None).source()
        elif named:
            source = named[0]
            described = option(source)
        else:
            source = None
            described = "the data that comes with the task"

        allowed = {source, "files", *list_combinable(source)}
        for name in self.given():
            if name not in allowed:
                raise UsageError(f"{option(name)} cannot be combined with {described}")
        check_pairs(self)
        if source == "csv" and self.alpha is not None and self.clients is None:
            raise UsageError(f"{option('alpha')} is for tables that are divided: expected {option('clients')}, too")
        return source

    def data(self, task: "Task", seed: int, reporter: Reporter = SILENT) -> "Split | ClientSource":
        """Return a split of the task's own data, or a source of client data.

        Args:
            task: The task for which the data are read.
            seed: The seed of the division among clients, and of the test set.
            reporter: Receives the notes and the progress of a download.

        Raises:
            UsageError: the options cannot be combined, or a folder does not exist.
            DataFileInvalid: a folder does not have the expected layout.
            DatasetUnavailable: a public data set cannot be downloaded.
        """
        from edgetrain.datasets.builtin_data import own_data
        from edgetrain.datasets.command_words import format_options
        from edgetrain.datasets.from_options import choose_source, with_test_clients
        from edgetrain.tasks.calls import refuse_own_data

        # A trainer that reads its own files takes no examples from Edgetrain. That differs from `own_data` below: the
        # examples that come with a task, which a `Split` says how to divide among clients.
        refuse_own_data(task)
        options = detect_format(self, lambda: task)
        if options.source() is None:
            return own_data(task, options.clients, options.alpha, seed)
        source = with_test_clients(choose_source(options, task, seed, reporter), options.test_clients, seed)
        # The data's index keeps these words, so that a report can show the command that repeats the import.
        words = format_options(options)
        if seed:
            words += ["--seed", str(seed)]
        source.import_options = tuple(words)
        return source


@dataclass(frozen=True, kw_only=True)
class DetectedOptions(DataOptions):
    """Options whose `files` are in a `format` that has no option of its own, as that of a new kind of input."""

    format: str


def detect_format(options: DataOptions, task: Callable[[], "Task | None"]) -> DataOptions:
    """Return the options with the format of their `files` named: `files="stations"` may become `csv="stations"`.

    Args:
        options: Any data options. They are returned unchanged if they have no `files`, or know their format.
        task: Returns the task, or None for a new one. It is called only if the files alone do not show one format,
            because loading a task runs its code, which may import TensorFlow.

    Raises:
        UsageError: the files do not exist, or have no known format.
    """
    if options.files is None or isinstance(options, DetectedOptions):
        return options
    if others := list_named_sources(options):
        raise UsageError(f"{option(others[0])} cannot be combined with {option('data')}: expected only one of them")
    from edgetrain.datasets.opening import open_folder

    path = from_home(options.files)
    is_single_array_file = path.is_file() and path.suffix.lower() == ".npz"
    if not path.exists() or is_single_array_file:
        raise UsageError(
            f"data is {options.files}, which is not a table or a folder: expected one with a file for each client, as "
            'in data="stations"'
        )
    folder = open_folder(path)
    # The task is loaded only if the files fit several formats, or none.
    format_name = folder.format(None if len(folder.formats()) == 1 else task())
    options = _divide_class_folders(options, path, format_name)
    if format_name not in DATA_OPTIONS:
        return DetectedOptions(**vars(options), format=format_name)
    changes: dict[str, Any] = {"files": None, format_name: path}
    return replace(options, **changes)


def _divide_class_folders(options: DataOptions, path: Path, format_name: str) -> DataOptions:
    """Return the options with a default number of `clients`, if `path` has folders of classes with subfolders.

    Without that number, `CLASS/SUBFOLDER/FILE` would be read as `CLIENT/CLASS/FILE`. The first folders count as classes
    if each also has files of its own. Nothing changes if the user has given one of `LAYOUT_OPTIONS`.
    """
    from edgetrain.datasets.class_layout import clients_for_classes
    from edgetrain.datasets.opening import load_source_module
    from edgetrain.inputs.registry import list_readers

    kind = list_readers(format_name)[0]
    # Only a kind's first format can be folders of classes. The kind's `source.py` then has `FILES`, which says what
    # files belong in them.
    if LAYOUT_OPTIONS.intersection(options.given()) or format_name != kind.formats[0].name:
        return options
    class_files = getattr(load_source_module(kind), "FILES", None)
    if class_files is None:
        return options
    return replace(options, clients=clients_for_classes(path, class_files))
