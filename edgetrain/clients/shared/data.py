"""Read the files of a site or a device as the examples of one client, with the settings of its owner's policy.

The readers are those of `edgetrain.datasets`, whose messages name command-line options. An owner has a policy in place
of these options, so `format_as_setting` words each as the line to write there. `Words` is the type of
such a function. Within `for_the_owner`, the readers use it, and their `UsageError` becomes a `DataFileInvalid`.

`SiteData` has the owner's settings for reading. An owner has only a task's `task.json` (`TaskSpec`), from which
`make_reader_task` makes a task without a model for the readers.
"""

import hashlib
from collections.abc import Mapping
from dataclasses import replace
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from edgetrain.clients.shared.kept_sides import Divided, KeptSides
from edgetrain.clients.shared.results import list_versions
from edgetrain.common.options import list_texts
from edgetrain.common.reading_options import ReadingOptions
from edgetrain.common.text.option_groups import INPUT_OPTIONS, POLICY_READING
from edgetrain.common.text.option_words import Words, as_flag
from edgetrain.contracts import SiteData, TaskSpec
from edgetrain.contracts.sites.divisions import Division
from edgetrain.datasets.holdout.sources import NO_SOURCES
from edgetrain.datasets.holdout.train_test_split import HoldOut, StableHoldOut
from edgetrain.datasets.logs.opening import open_without_task
from edgetrain.datasets.one_client import ClientExamples, for_the_owner, make_reader_task, read_client
from edgetrain.datasets.opening import Folder, FolderOptions, open_folder
from edgetrain.datasets.own_reading import read_own
from edgetrain.datasets.tables.files import TableOptions, Tables
from edgetrain.datasets.tables.row_ids import choose_people_by_name
from edgetrain.errors import DataFileInvalid, DataInvalid
from edgetrain.inputs.base import FileFormat
from edgetrain.inputs.registry import list_owner_formats, list_readers
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.sheets import is_parquet
from edgetrain.inputs.tables.warehouse_files import is_table_file
from edgetrain.models.runtime.own_data import OwnData, Reader
from edgetrain.models.runtime.programs import Program, SelfTrainingProgram

#: The settings that apply to every format.
ALWAYS: Final = ("format", "test_share", "test_by")
#: The settings that apply if a trainer reads the files itself.
WITH_READ: Final = ("test_share", "test_by", "test_last")
#: Flags without a value, each with the line that a policy has in its place.
SETTING_BY_OPTION: Final[Mapping[str, str]] = {
    "header": "header = true",
    "no_header": "header = false",
    "test_last": "test_last = true",
}


def format_as_setting(name: str, value: str) -> str:
    """Return an option as a site's policy has it: `totals = "skip"`."""
    # Some options name a format, which a policy chooses with the one setting `format`.
    if name in list_owner_formats():
        return f'format = "{name}"'
    if name == "sources":
        name = "person_column"
    # An option for which a policy has no setting keeps its form as a flag.
    if name in SETTING_BY_OPTION or name not in SiteData.model_fields:
        return SETTING_BY_OPTION.get(name) or as_flag(name, value)
    return f'{name} = "{value}"' if value else name


def make_hold_out(options: SiteData, sources: str | None = None) -> HoldOut:
    """Return the owner's rule for choosing test examples. `sources` replaces a missing `person_column` in it.

    `HoldOut` draws them by position, so new examples change the choice. `StableHoldOut` decides by each one's content.
    """
    if options.test_by == "position":
        return HoldOut(options.test_share, last=options.test_last, sources=NO_SOURCES)
    return StableHoldOut(options.test_share, last=options.test_last, sources=options.person_column or sources)


def choose_division(path: Path, spec: TaskSpec, options: SiteData, *, is_private: bool) -> Division:
    """Return how an owner's files are divided. If they `is_private`, an epsilon for examples has to hold.

    Whether values repeat, and which images or rows resemble each other, depends on other people's data. So then only a
    column's name may show the sources.
    """
    sources = options.person_column
    if sources is None and is_private:
        sources = (None if options.test_last else _find_ids_by_name(path, spec, options)) or NO_SOURCES
    return Division(spec=spec, settings=options, sources=sources, is_private=is_private)


def _find_ids_by_name(path: Path, spec: TaskSpec, options: SiteData) -> str | None:
    """Return the column of tables or the array that the task names as its sources, or that is named like people."""
    if spec.reads_own_data or options.test_by == "position":
        return None
    with for_the_owner(format_as_setting):
        folder = open_owner_folder(path, options, "owner")
        task = make_reader_task(spec)
        names = folder.source(task).list_columns() if folder.format(task) in ("csv", "npz") else ()
    return choose_people_by_name(task, names)


def name_test_unit(options: SiteData, examples: ClientExamples) -> str:
    """Return the plural noun for what `ClientExamples.test_group` counts."""
    if examples.test_group < examples.test_people:
        return "sources"
    return options.name_counted(are_grouped=examples.persons is not None)


def number_items(folder: Path, examples: ClientExamples) -> str | None:
    """Return a value that stays the same while the items of a trainer's `read` keep their numbers; None without one."""
    x = examples.x
    test_x = examples.test_x
    if not isinstance(x, OwnData) or not isinstance(test_x, OwnData):
        return None
    if x.reading != test_x.reading:
        return "splits"
    files = sorted((str(path.relative_to(folder)), version.size) for path, version in list_versions(folder).items())
    return hashlib.sha256(repr((x.count, files)).encode()).hexdigest()


def open_owner_folder(path: Path, options: SiteData, client: str, sources: str | None = None) -> Folder:
    """Open a folder as the data of one client.

    Raises:
        DataFileInvalid: it does not exist.
    """
    return open_folder(
        path,
        FolderOptions(
            format=options.format,
            owner=client,
            # An owner cannot change the task, so examples of classes that it lacks are skipped with a note.
            skips_new_classes=True,
            hold_out=make_hold_out(options, sources),
            # A share that differs from the default is the owner's own choice. 0 contradicts no test set of the files.
            has_share=options.test_share not in (0, SiteData().test_share),
            input_options=options.model_dump(include={*INPUT_OPTIONS}),
            tables=TableOptions(
                _parse_reading(options),
                ignored=options.ignore_column,
                person_column=options.named_persons,
            ).with_labels(list_texts(options.label_column)),
        ),
    )


def _parse_reading(settings: SiteData) -> Reading:
    """Return how an owner's tables are read: with the reading options, and with the renames that only owners have."""
    # A policy has one setting for two flags: `header = false` stands for `--no-header`, and None leaves it to the
    # files.
    options = ReadingOptions(**settings.model_dump(include={*POLICY_READING}), no_header=settings.header is False)
    return replace(
        Reading.from_options(options),
        rename_columns=settings.rename_columns or {},
        rename_values=settings.rename_values or {},
    )


def read_examples(
    folder: Path, spec: TaskSpec, client: str, options: SiteData, sources: str | None = None
) -> ClientExamples:
    """Read all files below a folder as the examples of a site, and hold out its test set.

    Raises as `read_opened_examples` does.
    """
    with for_the_owner(format_as_setting):
        opened = open_owner_folder(folder, options, client, sources)
        # "csv" is the format of all tables, including Parquet files.
        if opened.format(make_reader_task(spec)) == "csv":
            _check_parquet(opened)
    return read_opened_examples(opened, spec, options, format_as_setting)


def read_by_trainer(
    folder: Path, program: Program, client: str, options: SiteData, words: Words = format_as_setting
) -> ClientExamples:
    """Read a folder with the trainer's own `read`. The caller has checked that its code is allowed.

    Raises:
        DataFileInvalid: `read` fails, or a setting cannot be applied.
            The message may quote the files, so it is only for the owner.
        DataInvalid: the program is not a trainer.
    """
    if not isinstance(program, SelfTrainingProgram):
        raise DataInvalid(f"task {program.spec.task} has no trainer: expected one with `read`")
    check_own_settings(options)
    with for_the_owner(words):
        # After that check, any given setting is about the test set, and `has_share` keeps it from being ignored.
        return read_own(
            program, folder, Reader(client), make_hold_out(options), has_share=bool(_list_given_settings(options))
        )


def divide_site_examples(
    folder: Path,
    client: str,
    division: Division,
    sides: KeptSides | None,
    min_people: int,
    program: Program | None = None,
) -> Divided:
    """Read a site's examples, and give them the sides that they have to keep. A `program` may read them itself.

    A site that is not set up yet has no `sides`.

    Raises as `read_examples` and `read_by_trainer` do.
    """

    def read(way: Division) -> ClientExamples:
        if program is not None and way.spec.reads_own_data:
            return read_by_trainer(folder, program, client, way.settings)
        return read_examples(folder, way.spec, client, way.settings, way.sources)

    drawn = read(division)
    if sides is None:
        return Divided(drawn)
    return sides.divide(drawn, division.model_copy(update={"numbering": number_items(folder, drawn)}), read, min_people)


def check_own_settings(options: SiteData) -> None:
    """Raise `DataFileInvalid` for a setting that has no effect on a trainer's own `read`."""
    if unused := [name for name in _list_given_settings(options) if name not in WITH_READ]:
        raise DataFileInvalid(
            f"{unused[0]} is set, but the task's trainer reads the files itself, so it has no effect: "
            "remove it, and leave in the folder only what the code may see"
        )


def read_opened_examples(folder: Folder, spec: TaskSpec, options: SiteData, words: Words) -> ClientExamples:
    """Read a folder that was opened with these settings.

    Raises:
        DataFileInvalid: the files or the settings do not fit the task.
            The message may quote the files, so it is only for the owner.
    """
    with for_the_owner(words):
        task = make_reader_task(spec)
        # The kind of input, such as tables or logs, and the files' format determine which settings have an effect.
        _check_settings(folder.choose_kind(task).get_format(folder.format(task)), options)
    return read_client(folder, spec, words)


def _list_given_settings(options: SiteData) -> list[str]:
    """Return the names of the settings that differ from their defaults, except the one that all data accept."""
    return [
        name
        for name, value in options
        if value != SiteData.model_fields[name].default and (name, value) != ("person_column", NO_SOURCES)
    ]


def _check_settings(chosen: FileFormat, options: SiteData) -> None:
    """Raise `DataFileInvalid` for a given setting that has no effect on files of this format."""
    for name in _list_given_settings(options):
        if name not in {*ALWAYS, *chosen.policy_settings}:
            # If several kinds of input share the format, its name would not say which of them lacks the setting.
            data = chosen.contents if len(list_readers(chosen.name)) > 1 else f"data in the format {chosen.name}"
            raise DataFileInvalid(f"{name} is set, but {data} have no such setting: remove it")


def _check_parquet(folder: Folder) -> None:
    """Refuse Parquet files if pyarrow is missing. A site's Lambda function lacks that package because of its size."""
    for path in () if find_spec("pyarrow") else folder.files:
        if is_table_file(path) and is_parquet(path):
            raise DataFileInvalid(
                f"{path} is a Parquet file, which needs pyarrow: on a server or a device run `pip install pyarrow`; "
                'in an AWS account set instance_type and requirements = ["pyarrow"] in the policy; '
                "or save the table as CSV"
            )


def open_tables(path: Path, options: SiteData, client: str) -> Tables:
    """Return the tables below a folder.

    Raises:
        DataFileInvalid: the folder has no table, or it has a Parquet file and pyarrow is missing.
    """
    folder = open_owner_folder(path, options, client)
    _check_parquet(folder)
    return open_without_task(folder)
