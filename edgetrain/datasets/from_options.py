"""Open the source of data that the data options name: generated data, a public data set, or the user's files.

The *data options* (`OptionFields`) are those by which a command or a Python call chooses data, such as `--csv` and
`--test-share` (docs/data.md). `DataOptions.data` in `options.py` calls `choose_source`. Code that generates a task from
data, and so has no task yet, calls `open_named_data` or `open_sample`.

- A *source* (`ClientSource`) yields each client's examples in the task's format.
- A `Folder` is a user's folder, file or DataFrames, opened but not yet encoded for a task.
- A *format* is a layout of files, such as `csv` or `coco`. A *kind* of input, such as tables or logs, reads formats.
- A *hold-out* is the rule that chooses each client's test examples.
- An *owner* is the one client that has all examples of a folder, as at a site or on a device.
- A *log* is a table of readings in time, and its *clock* is the column of times. Its examples are *windows* of
  consecutive readings. A *forecast* (`--ahead`) predicts a later reading.

The readers are imported on use, so that one kind of data does not load the libraries of all others.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, cast

from edgetrain.common.options import flag, list_texts
from edgetrain.common.reporter import Reporter
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_groups import INPUT_OPTIONS
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.datasets.formats import check_kind_options, find_format
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut, own_test_set
from edgetrain.datasets.holdout.whole_clients import ClientChoice
from edgetrain.datasets.option_fields import OptionFields
from edgetrain.datasets.public_values import parse_classes
from edgetrain.datasets.sources import ClientSource
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.answers import answers_among
from edgetrain.inputs.declarations import find_settings, is_forecast
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.registry import list_formats
from edgetrain.inputs.tables.reading import Reading
from edgetrain.tasks.base import Task, refuse_option_of_new_task

if TYPE_CHECKING:
    from edgetrain.datasets.boxes.annotated_folder import AnnotatedFolder
    from edgetrain.datasets.opening import Folder, FolderOptions
    from edgetrain.datasets.public.catalogue import PublicDataset
    from edgetrain.datasets.public.files import PublicFiles
    from edgetrain.datasets.tables.files import TableOptions, Tables
    from edgetrain.datasets.tables.label_survey import Learned

#: The default share of the test set.
TEST_SHARE: Final = 0.1
#: If `TEST_SHARE` would give fewer test examples than this, a fifth is held out.
TESTED: Final = 100


def choose_source(
    options: OptionFields, task: Task, seed: int, reporter: Reporter, frames: Mapping[str, Any] | None = None
) -> ClientSource:
    """Return the source that the options name, or that of DataFrames. See `DataOptions.data` for the errors.

    Args:
        options: The data options, after `detect_format`.
        task: The task for which the examples are encoded.
        seed: The seed of the division among clients, and of the test set.
        reporter: Receives the notes and the progress of a download.
        frames: DataFrames by client, which are read in place of the files of `--csv`.
    """
    hold_out = choose_hold_out(options, seed)
    classes = parse_classes(options)
    # Some tasks take their classes from the data. For any other, `--classes` may only repeat the task's own.
    if classes and _are_of_label_columns(classes, task):
        options = replace(options, classes=None)
    elif classes and not task.takes_labels():
        if {*classes} != {*task.labels}:
            raise refuse_option_of_new_task(
                task,
                f"{option('classes')} is {listed(classes)}, but task {task.name} has {listed(task.labels)}: "
                "expected the same, or none",
            )
        # The task's order holds, because `tasks update` appends new classes, wherever the user lists them.
        options = replace(options, classes=task.labels)
    if (files := find_public_files(options)) is not None:
        return _open_public_arrays(files, options, task, seed, reporter)
    if options.generate_writers is not None:
        return _generate_clients(task, options.generate_writers, seed, _hold_out_by_position(hold_out))
    # Public data sets of arrays were handled above, so only a detector's data are left for these two options.
    if options.generate is not None or options.dataset is not None:
        return _open_boxes(options, task, seed, hold_out, reporter)
    folder = open_named_data(options, seed, task=task, frames=frames)
    return _add_public_test(task, open_source(folder, options, task), options)


def _are_of_label_columns(classes: Sequence[str], task: Task) -> bool:
    """Return whether these are the classes of one of a task's several label columns: a head's, or yes and no."""
    if task.kind == "multilabel" and task.input_spec.label_column is None:
        return len(answers_among(classes)) == len(classes)
    return any({*classes} == {*head.labels} for head in task.output_heads)


def open_source(folder: "Folder", options: OptionFields, task: Task) -> ClientSource:
    """Return the examples of a folder that was opened with these options.

    Raises `UsageError` if they do not fit the task.
    """
    # Refuse options that do not apply to this kind of input.
    check_kind_options(options, folder.choose_kind(task), folder.format(task), task)
    return folder.source(task)


def open_named_data(
    options: OptionFields,
    seed: int = 0,
    owner: str | None = None,
    task: Task | None = None,
    frames: Mapping[str, Any] | None = None,
) -> "Folder":
    """Open the folder or file that the options name, or DataFrames.

    Args:
        options: The data options, after `detect_format`.
        seed: The seed of the test set.
        owner: If given, all examples are this one client's.
        task: The task for which they are read, or None if one is generated from them.
        frames: DataFrames by client, which are read in place of the files of `--csv`.

    Raises:
        UsageError: it does not exist, or needs a further option.
    """
    from edgetrain.datasets.opening import Folder
    from edgetrain.datasets.tables.listing import list_tables

    # DataFrames have no path. This one is only what messages call them.
    name, path = ("csv", Path("the DataFrames")) if frames else _find_path(options)
    has_clients = options.clients is not None or options.client_column is not None or owner is not None
    # A folder's files can name the clients, but a single table needs an option that divides it.
    if name == "csv" and not (frames or has_clients or wants_forecast(options.ahead, task)):
        if wants_survival(options, task) and (path.is_file() or path in list_tables(path, names_clients=True)):
            options = replace(options, clients=1)
        elif path.is_file():
            raise UsageError(
                f"{option('csv', path)} is one file: "
                f"expected {option('client_column', 'NAME')} or {option('clients', 'N')}, too"
            )
        elif path.is_dir() and path in list_tables(path, names_clients=True):
            raise UsageError(
                f"{option('csv', path)} is one table, whose parts are no clients: "
                f"expected {option('client_column', 'NAME')} or {option('clients', 'N')}, too"
            )
    if frames:
        frames = {client: _expose_times(frame, options, task) for client, frame in frames.items()}
    folder_options = _make_folder_options(options, name, choose_hold_out(options, seed, task), owner)
    if name == "coco":
        folder_options = replace(folder_options, images=_find_coco_images(path, options))
    return Folder(path, folder_options, frames)


def open_sample(sample: Any, format_name: str, options: OptionFields) -> "Folder":
    """Open the sample from which a new task is generated: a file, a folder or a DataFrame in a known format.

    All of it belongs to one owner, and nothing is held out.
    """
    from edgetrain.datasets.opening import Folder
    from edgetrain.datasets.samples import OWNER
    from edgetrain.datasets.tables.frames import is_frame

    options = replace(options, test_share=0)
    if is_frame(sample):
        return open_named_data(options, owner=OWNER, frames={OWNER: sample})
    return Folder(from_home(sample), _make_folder_options(options, format_name, HoldOut(0), OWNER))


def _make_folder_options(
    options: OptionFields, format_name: str, hold_out: HoldOut, owner: str | None
) -> "FolderOptions":
    """Convert the data options into those of a `Folder`, which sites and devices also use without a command line."""
    from edgetrain.datasets.opening import FolderOptions

    return FolderOptions(
        format=format_name,
        owner=owner,
        clients=options.clients,
        hold_out=hold_out,
        has_share=options.test_share is not None,
        tables=_make_table_options(options),
        classes=parse_classes(options),
        # The options that only some kinds of input have, such as `window`. They are passed as text, if they are set.
        input_options={one: _format_input(getattr(options, one)) for one in INPUT_OPTIONS if one in options.given()},
    )


def wants_forecast(ahead: object, task: Task | None) -> bool:
    """Return whether `--ahead` or the task asks for a forecast. A single table then needs no division into clients."""
    return ahead is not None or (task is not None and is_forecast(task))


def _expose_times(frame: Any, options: OptionFields, task: Task | None) -> Any:
    """Return a DataFrame with the times of its index in a column, if it is a log that needs them as its clock."""
    from edgetrain.datasets.clock_finder import find_log_clock
    from edgetrain.datasets.tables.frames import convert_to_log, convert_to_table, is_frame

    if not is_frame(frame):
        return frame
    settings = None if task is None else find_settings(task)
    default_name = settings.time_column if isinstance(settings, Windows) else str(frame.index.name or "time")
    # A forecast or a named time column always needs the times. Windows need them unless `--rate` is given. For a new
    # task, the index must also have dates, and the columns no better clock.
    if wants_forecast(options.ahead, task) or options.time_column is not None:
        needs_index = True
    elif task is not None:
        needs_index = isinstance(settings, Windows) and options.rate is None
    elif options.window is not None and options.rate is None:
        levels = map(frame.index.get_level_values, range(frame.index.nlevels))
        needs_index = any(level.dtype.kind == "M" for level in levels)  # datetime64
        if needs_index and (clock := find_log_clock(convert_to_table("data", frame))) is not None:
            # The columns have a clock, too. The index is still preferred if that clock has short dates, such as
            # `1949-01`, or consists of several columns, such as year and month. Those are mostly derived from the
            # index, which is finer.
            needs_index = clock.has_short_dates or len(clock.places) > 1
    else:
        needs_index = False
    # The last argument would name the column of a pandas Series, and has no effect on a DataFrame.
    return convert_to_log(frame, options.time_column or default_name, "") if needs_index else frame


def _format_input(value: object) -> str:
    """Return the value of an option for a kind of input as the command line spells it, such as `a,b` for a list."""
    if isinstance(value, timedelta):
        return f"{value.total_seconds():f}s"
    return ",".join(map(str, value)) if isinstance(value, list | tuple) else str(value)


def _find_path(options: OptionFields) -> tuple[str, Path]:
    """Return the format and the existing path that the options name."""
    if (found := find_format(options)) is None:
        raise UsageError(f"the options name no files: expected one of {', '.join(map(flag, list_formats()))}")
    # `name` is the option that the user typed: the format's own, or `files`, which is `--data`. `expected` describes a
    # valid path for error messages. A format without that text can only be a folder.
    name = found.name if options.files is None else "files"
    if found.expected is None:
        return found.name, require_folder(option(name), getattr(options, name))
    return found.name, _require_path(option(name), getattr(options, name), found.expected)


def find_public_files(options: OptionFields) -> "PublicFiles | None":
    """Return the data set of `--dataset` if it consists of arrays. Return None for a detector's, or without the option.

    Raises:
        UsageError: there is no such data set.
    """
    from edgetrain.datasets.public.catalogue import public_dataset
    from edgetrain.datasets.public.files import PublicFiles

    dataset = None if options.dataset is None else public_dataset(options.dataset)
    return dataset if isinstance(dataset, PublicFiles) else None


def _open_public_arrays(
    dataset: "PublicFiles", options: OptionFields, task: Task, seed: int, reporter: Reporter
) -> ClientSource:
    """Return the source of a public data set of arrays. The options and the task are checked before any download."""
    from edgetrain.datasets.public.loading import Division, fetch_and_read
    from edgetrain.datasets.public.source import DividedSource, PublicSource, check_task

    # Each of these data sets comes with its test set, so no share can be chosen.
    if options.test_share is not None:
        raise own_test_set()
    check_task(task, dataset)
    division = Division(options.clients, options.alpha, seed)
    data = fetch_and_read(dataset, division, reporter.note, reporter.counting)
    # A data set with `owners` has its own clients. Any other is divided among made-up ones.
    return PublicSource(task, data) if dataset.owners else DividedSource(task, data, division)


def _add_public_test(task: Task, source: ClientSource, options: OptionFields) -> ClientSource:
    """Return the source with the test set of `--public-test`, or unchanged if that is not given.

    The option names a file that belongs to no client: a table if the clients have tables, or else arrays `x` and `y`.
    """
    from edgetrain.datasets.arrays.in_memory import WithTestSet
    from edgetrain.datasets.tables.listing import list_tables
    from edgetrain.datasets.tables.rows import TableSource
    from edgetrain.inputs.arrays.examples import read_arrays

    if (file := options.path("public_test")) is None:
        return source
    clients = options.path("csv") or options.path("npz")
    if not (file.is_file() or (isinstance(source, TableSource) and file.is_dir() and file in list_tables(file))):
        raise UsageError(f"{option('public_test', file)}: expected a file")
    if clients is not None and file.resolve().is_relative_to(clients.resolve()):
        raise UsageError(
            f"{option('public_test', file)} is among the clients' data: "
            "expected a file elsewhere, which belongs to no client"
        )
    if isinstance(source, TableSource):
        return source.add_test_table(source.read(file))
    arrays = read_arrays(file, ("x", "y"))
    return WithTestSet(task, source, (arrays["x"], arrays["y"]), options.sources)


def with_test_clients(source: ClientSource, test_clients: object, seed: int) -> ClientSource:
    """Make the source use the clients of `--test-clients` only for testing, if that is given, and return it."""
    if test_clients is not None:
        source.hold_out_clients(ClientChoice.parse(test_clients, seed))
    return source


def choose_hold_out(options: OptionFields, seed: int, task: Task | None = None) -> HoldOut:
    """Return the rule that chooses each client's test examples.

    Args:
        options: The data options.
        seed: The seed of that choice.
        task: The task, if it exists already.
    """
    if options.test_share is not None:
        chosen = ImportHoldOut(options.test_share, seed)
    elif options.public_test is not None or options.test_clients is not None:
        chosen = ImportHoldOut(0, seed)  # the test set is that file, or those clients
    else:
        chosen = ImportHoldOut(TEST_SHARE, seed, together=TESTED)
    # *Public values* are classes, bounds and categories that the user states, so that they need not come from the
    # clients' data. Users state them for private runs, in which the choice of one client's test set must not depend on
    # another's examples. `is_apart` ensures that.
    is_apart = has_public_values(task) or any(name in options.given() for name in ("classes", "bounds", "categories"))
    return replace(chosen, last=bool(options.test_last), sources=options.sources, is_apart=is_apart)


def has_public_values(task: Task | None) -> bool:
    """Return whether a task declares that its classes and scales do not come from the clients, as private runs need."""
    return task is not None and task.task_origin is not None and task.task_origin.kind != "clients"


def _hold_out_by_position(hold_out: HoldOut) -> HoldOut:
    """Return a rule with the same settings that chooses test examples by their position, and not by their content.

    That suffices for generated data, which have no duplicates and a fixed order.
    """
    return HoldOut(hold_out.share, hold_out.seed, last=hold_out.last)


def wants_survival(options: OptionFields, task: Task | None) -> bool:
    """Return whether the labels are times to an event.

    A single table is then one client by default, because Cox's model compares only the rows of the same client.
    """
    return options.event_column is not None or (task is not None and task.kind == "survival")


def open_named_tables(options: OptionFields, frames: Mapping[str, Any] | None = None) -> "Tables":
    """Return the tables of `--csv`, or these DataFrames.

    Raises:
        UsageError: they do not exist, or a single file has no clients.
        DataFileInvalid: a folder does not have the expected layout.
    """
    return open_named_data(options, frames=frames).tables


def _make_table_options(options: OptionFields) -> "TableOptions":
    """Collect the options that say how tables are read, and which role each column has."""
    from edgetrain.datasets.tables.files import TableOptions

    return TableOptions(
        reading=Reading.from_options(options),
        client_column=options.client_column,
        clients=options.clients,
        alpha=options.alpha,
        ignored=list_texts(options.ignore_column),
        kept=list_texts(options.keep_column),
        texts=list_texts(options.text_column),
        event_column=options.event_column,
    ).with_labels(list_texts(options.label_column))


def parse_learned(given: str | None) -> "Learned | None":
    """Return the value of `--learn`, which says whether labels are classes, numbers or tags, or raise `UsageError`."""
    if given not in (None, "classes", "numbers", "tags"):
        raise UsageError(f"learn is {given!r}: expected classes, numbers or tags")
    return None if given is None else cast("Learned", str(given))


def require_folder(option: str, given: Path | str) -> Path:
    """Return the value of an `option` such as `--npz` as a path. Raise `UsageError` if it is not a folder."""
    folder = from_home(given)
    if not folder.is_dir():
        raise UsageError(f"{option} {folder}: expected a folder")
    return folder


def _generate_clients(task: Task, count: int, seed: int, hold_out: HoldOut) -> ClientSource:
    """Return `count` generated clients: roles in plays for a task on text, and otherwise writers of handwriting."""
    if task.characters:
        from edgetrain.datasets.synthetic.roles import GeneratedRoles

        return GeneratedRoles(task, count, seed, hold_out)
    from edgetrain.datasets.synthetic.writers import GeneratedWriters

    return GeneratedWriters(task, count, seed, hold_out)


def _open_boxes(options: OptionFields, task: Task, seed: int, hold_out: HoldOut, reporter: Reporter) -> ClientSource:
    """Return generated scenes, or a public data set with boxes."""
    from edgetrain.datasets.boxes.images import ImageSource, open_box_source
    from edgetrain.datasets.synthetic.scenes import GeneratedScenes

    if options.generate is not None:
        return ImageSource(task, GeneratedScenes(options.generate, seed), _hold_out_by_position(hold_out))
    return open_box_source(
        # The empty tuple means that the user has named no classes. The data set is opened only if the task is a
        # detector, so that nothing is downloaded in vain.
        task,
        partial(_open_public_boxes, options, reporter),
        hold_out,
        (),
        has_share=options.test_share is not None,
    )


def _find_coco_images(path: Path, options: OptionFields) -> Path | None:
    """Return the folder of `--images`, or None if the images are found in the folder of `--coco`, which is `path`."""
    from edgetrain.datasets.boxes.formats import COCO, other_format

    # A file is COCO's annotations. If it looks like another format, `other_format` returns a message that says so.
    if path.is_file():
        is_meant_as_coco = options.images is not None and path.suffix.lower() == ".json"
        if not is_meant_as_coco and (other := other_format(path, COCO)):
            raise DataFileInvalid(other)
        if options.images is None:
            raise UsageError(
                f"{option('coco', 'FILE')} also requires {option('images')} with the folder of the images; "
                f"{option('coco', 'DIR')} finds both"
            )
    return None if options.images is None else require_folder(option("images"), options.images)


def _open_public_boxes(options: OptionFields, reporter: Reporter, classes: tuple[str, ...]) -> "AnnotatedFolder":
    """Open a public data set with boxes, and download it unless the user has a copy in `EDGETRAIN_DATASETS`.

    The *pinned* files are those that the catalogue's checksums fix. A copy that differs from them may be in any of the
    formats `BOXES`, and is not recorded under the data set's name. Without `classes`, the data set's own are used.
    """
    from edgetrain.datasets.opening import BOXES, FolderOptions, open_folder
    from edgetrain.datasets.public.catalogue import format_credit, public_dataset, users_copy
    from edgetrain.datasets.public.download import fetch_folder

    # `choose_source` has dealt with `PublicFiles` already, so only a data set with boxes is left.
    dataset = cast("PublicDataset", public_dataset(options.dataset or ""))
    if options.alpha is not None:
        raise UsageError(
            f"{option('alpha')} cannot be combined with {option('dataset', dataset.name)}, "
            "whose images are divided evenly"
        )
    reporter.note(format_credit(dataset))
    copy = users_copy(dataset)
    folder = open_folder(copy or fetch_folder(dataset, reporter.counting), FolderOptions(clients=options.clients))
    if copy is None or dataset.is_in(copy):
        collection = folder.open_annotated("voc", classes)
        collection.dataset = dataset.name
        return collection
    reporter.note(f"Using your own copy in {copy}, which differs from the pinned files of commit {dataset.commit[:7]}.")
    found = [name for name in folder.formats() if name in BOXES]
    # The pinned files are VOC's, so that format is preferred. Without any annotations, its reader says what is missing.
    format_name = found[0] if found and "voc" not in found else "voc"
    return folder.open_annotated(format_name, classes)


def _require_path(option: str, given: Path | str, expected: str) -> Path:
    path = from_home(given)
    if not path.exists():
        raise UsageError(f"{option} {path} does not exist: expected {expected}")
    return path
