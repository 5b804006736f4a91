"""Find the client, the class and the split of each file below a folder.

Images, sounds and logs with one class for each file all go through `sort_files`. The usual layouts are
`CLIENT/CLASS/FILE` and `CLASS/FILE`, perhaps below splits such as `train/` and `test/`. The modules in `labels/` also
find classes in the files' names or in a table. Only `ClassFiles.find_damage` looks into the sorted files.

The readers of these three kinds of data call it, both to import data and to generate a task. The terms:

- A *split* is the data's own division into training, validation and test files.
- The data *have owners* if their folders, or a table, name real clients. Otherwise the files are spread over generated
  clients. The parameter `owner` means that all files are one client's, as at a site or on a device.
- A `Found` is (path, split, folders): a file, the split whose folder contains it, and its other folders' names, from
  the outermost. The *first folders* are the outermost of these.
- A `Labelling` is one way to read the labels: from the folders, the names or a table. Its `labels` give each labelled
  file its class, and perhaps a client and a split. Its `lack` describes the other files, for messages. A `LabelSearch`
  chooses between the labellings.
- `Remarks` collects notes for the user. `add` counts a case and names it, `name` only names it, and `state` adds a
  plain sentence.
"""

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from edgetrain.common.text.folders import files_below
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.boxes.formats import FORMATS, find_formats, other_format
from edgetrain.datasets.class_names import are_classes_second, note_spellings
from edgetrain.datasets.holdout.file_names import NamedFile, are_source_folders, refuse_source_column
from edgetrain.datasets.labels.base import FOLDERS, Found, Labelling, LabelOptions
from edgetrain.datasets.labels.choosing import LabelSearch, advise_label_places
from edgetrain.datasets.labels.paths import label_by_folders
from edgetrain.datasets.labels.split_folders import SPLIT_OR_NOT, find_splits
from edgetrain.datasets.owners import client_ids, format_client_id, spread
from edgetrain.datasets.sources import MAX_EXAMPLES, NO_CLIENT
from edgetrain.datasets.splits import NO_TEST, TRAINED_ON, Split, recognise_split, splits_among_classes
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.classes import Classes
from edgetrain.inputs.tables.endings import has_table_ending, strip_table_ending
from edgetrain.inputs.tables.table_files import select_files

#: The default number of generated clients for a data set that has no owners.
CLIENTS: Final = 10
#: The remark that names the first folders if all of them are read as one owner's.
TOGETHER: Final = "Folders that are read together, with their subfolders as classes"


@dataclass(frozen=True, kw_only=True)
class ClassFiles:
    """One kind of files that can be sorted into classes, such as images.

    Attributes:
        noun: the plural by which messages call them, such as "images".
        example: a file's name for messages, such as "image.jpg".
        endings: their endings, in lower case, with the dot.
        find_damage: returns why a file cannot be read, or None.
        unsupported: the remark for each ending of similar files that are skipped.
        other_layout: what else an owner's folder may hold, for the end of a refusal.
        are_logs: whether the files are logs, which changes where their classes are looked for.
    """

    noun: str
    example: str
    endings: Collection[str]
    find_damage: Callable[[Path], str | None] = lambda _: None
    unsupported: Mapping[str, str] = field(default_factory=dict)
    other_layout: str = ""
    are_logs: bool = False

    @property
    def unreadable(self) -> str:
        """The remark about damaged files."""
        return f"Skipped {self.noun} that cannot be read"


@dataclass(frozen=True)
class Sorted:
    """A file with its client's id, its class and its split.

    `client` is empty if the file belongs to no client. `split` is None unless the data have their own splits.
    """

    path: Path
    client: str
    label: str
    split: Split | None
    #: The client that its folder or a table names, if any. It is kept also if all files are read for one `owner`.
    origin: str = ""
    #: Its folders that are neither a class, a client nor a split.
    subfolder: str = ""
    #: Its source, if a table names that.
    source: str = ""

    @property
    def named(self) -> NamedFile:
        """What its source is found from, without reading it."""
        return NamedFile(strip_table_ending(self.path.name), self.label, self.origin, self.subfolder, self.source)


@dataclass(frozen=True)
class Layout:
    """The result of `sort_files`: the files that are used, and what the user should know about them and the others."""

    files: list[Sorted]
    #: False if the clients were generated, or if all files are one `owner`'s.
    has_owners: bool
    remarks: Remarks
    #: The paths, within the folder, of the files that cannot be read.
    damaged: list[str]
    #: A sentence that says where the classes are.
    reason: str
    #: The tables in which the classes were found.
    tables: Collection[Path]
    #: The number of files without a label.
    unlabelled: int = 0


def find_layout(
    folder: Path,
    wanted: ClassFiles,
    clients: int | None,
    owner: str | None = None,
    classes: Classes | None = None,
    *,
    options: LabelOptions | None = None,
) -> Layout:
    """Sort all files below a folder that have the `wanted` endings, as `sort_files` does."""
    paths, others = _list_files(folder, wanted)
    return sort_files(folder, paths, others, wanted, clients=clients, owner=owner, classes=classes, options=options)


def sort_files(
    folder: Path,
    paths: Sequence[Path],
    other_files: Sequence[Path],
    wanted: ClassFiles,
    *,
    clients: int | None,
    owner: str | None,
    classes: Classes | None,
    options: LabelOptions | None,
) -> Layout:
    """Give each file its client, class and split: by its folders, its name, or a table. Skip unreadable files.

    Args:
        folder: The folder that has all files.
        paths: The files to sort.
        other_files: The folder's remaining files. A table among them may list the classes.
        wanted: The kind of the files to sort.
        clients: If given, the files are spread over this many clients, whatever their folders say.
        owner: If given, all files are this client's, however many there are.
        classes: The task's classes, if it exists. They show which level of folders has the classes.
        options: What the user says about the place of the classes.

    Raises:
        UsageError: there are no such files, their classes or splits are unclear, they are a detector's, or a client has
            too many.
    """
    remarks = Remarks()
    found = find_splits(folder, paths, remarks)
    names = classes.names if classes else ()
    search = LabelSearch(folder, found, other_files, options or LabelOptions(), names, wanted.are_logs)
    # `read_as_told` returns None unless the options name another place of the classes than the folders.
    labelling = search.read_as_told() or _choose_labelling(search, clients, owner, classes)
    _note_unused(search, labelling, wanted, remarks)
    # A log may have that column itself.
    if not wanted.are_logs and not any(entry.source for entry in labelling.labels.values()):
        why = f"no table with the classes of the {wanted.noun} in {folder} has that column"
        refuse_source_column(search.options.source_column, why)
    owners = sorted({entry.client for entry in labelling.labels.values()} - {""})
    if labelling.labels_from == FOLDERS:
        # This may refuse a folder such as `test`, which could be a split as well as a client.
        _check_owners(folder, owners, remarks, are_one=owner is not None)
    has_owners = bool(owners) and clients is None and owner is None
    # Without ids, each file below gets the `owner`, or else no client until the files are spread.
    ids = client_ids(owners, remarks) if has_owners else {}
    files = [
        Sorted(
            path,
            ids.get(labelled.client, owner or NO_CLIENT),
            labelled.label,
            labelled.split or split,
            labelled.client,
            "/".join(name for name in folders if name not in (labelled.label, labelled.client)),
            labelled.source,
        )
        for path, split, folders in found
        if (labelled := labelling.labels.get(path)) is not None
    ]
    has_splits = any(file.split is not None for file in files)
    files, damaged = _skip_damaged(files, wanted, folder, remarks)
    if not files:
        if found and not damaged and labelling.labels_from != FOLDERS:
            example = paths[0].relative_to(folder).as_posix()
            raise DataFileInvalid(
                f"{folder} has only {wanted.noun} {labelling.lack}, such as {example}: expected {advise_label_places()}"
            )
        raise DataFileInvalid(f"{folder}: {_explain_no_files(wanted, remarks, owner)}")
    if classes is not None:
        note_spellings((file.label for file in files), classes, remarks, wanted.noun)
    if has_splits:
        files = _in_two_splits(files, folder, remarks)
    if owner is None:
        if not has_owners:
            default_clients = CLIENTS if has_splits else _count_default_clients(found)
            files = _spread_over_clients(files, clients or default_clients)
        _check_counts(folder, files, wanted)
    # The explanation names only the classes of files that were kept.
    used = replace(labelling, labels={file.path: labelling.labels[file.path] for file in files})
    reason = _explain_labels(used, sorted({file.client for file in files}) if has_owners else [])
    unlabelled = sum(entry.path not in labelling.labels for entry in found)
    return Layout(files, has_owners, remarks, damaged, reason, labelling.tables, unlabelled)


def clients_for_classes(folder: Path, wanted: ClassFiles) -> int | None:
    """Return a default number of clients if the layout is `CLASS/SUBFOLDER/FILE`, and otherwise None.

    `datasets/options.py` passes it on as `clients`, because that layout would otherwise be read as `CLIENT/CLASS/FILE`.
    Data with splits do not need it: `_choose_labelling` recognises their classes by itself.
    """
    found = find_splits(folder, _list_files(folder, wanted)[0], Remarks())
    if not _are_classes(found) or any(one.split is not None for one in found):
        return None
    return _count_default_clients(found) if any(len(one.folders) > 1 for one in found) else None


def _choose_labelling(
    search: LabelSearch, clients: int | None, owner: str | None, classes: Classes | None
) -> Labelling:
    """Return the labels of the folders, unless the search finds better ones. Refuse a detector's data."""
    folder = search.folder
    found = search.files
    # `has_owners` is true if the first folders are clients, with the classes below them. There are three cases:
    # - For one owner's data, the task's classes show which level has the classes.
    # - Without `clients`, splits or logs, a second level of folders anywhere is enough.
    # - Otherwise the first folders are clients, unless each of them directly contains files.
    if owner is not None:
        has_owners = classes is not None and are_classes_second(folder, {(*one.folders,) for one in found}, classes)
    elif clients is None and not search.are_logs and all(one.split is None for one in found):
        has_owners = any(len(one.folders) > 1 for one in found) and not _have_sources(found)
    else:
        has_owners = not _are_classes(found)
    by_folders = label_by_folders(found, has_owners=has_owners)
    if search.are_logs or len({one.label for one in by_folders.labels.values()}) > 1:
        return search.choose(by_folders)
    # The folders give at most one class, so this may be a detector's data set.
    # Its `train/images/` would look like a class. `FORMATS` are formats of files with boxes, and `other_format` returns
    # a sentence about such a file, or None.
    has_boxes = not find_formats(folder).keys().isdisjoint(FORMATS)
    labelling = by_folders if has_boxes else search.choose(by_folders)
    if labelling is by_folders and (other := other_format(folder)):
        raise DataFileInvalid(other)
    return labelling


def _note_unused(search: LabelSearch, labelling: Labelling, wanted: ClassFiles, remarks: Remarks) -> None:
    """Name the files that are of another kind or have no label, and the rows of tables that have no file."""
    for path in search.other_files:
        if path not in labelling.tables and not (
            has_table_ending(path) if wanted.are_logs else path.suffix.lower() in wanted.endings
        ):
            remark = wanted.unsupported.get(path.suffix.lower(), f"Skipped files that are not {wanted.noun}")
            remarks.add(remark, path.relative_to(search.folder).as_posix())
    for one in search.files:
        if one.path not in labelling.labels:
            remarks.add(f"Skipped {wanted.noun} {labelling.lack}", one.path.relative_to(search.folder).as_posix())
    for path, names in labelling.tables.items():
        for name in names:
            remarks.add(f"Skipped rows of {path.name} whose file is not there, or not the only one of its name", name)
    if search.options.labels_from is None and not labelling.tables:
        for table in search.tables:
            remarks.name(
                f"Tables that list the files, and are not used without {option('label_column')}", table.path.name
            )


def _explain_labels(labelling: Labelling, owners: Sequence[str]) -> str:
    """Return a sentence for the user that says where the classes were found, and names them and the clients."""
    classes = listed(labelling.list_classes())
    if labelling.labels_from != FOLDERS:
        clients = f", and the clients are {listed(owners)}" if owners else ""
        return f"The classes are {labelling.describe()}{clients}."
    if owners:
        return f"The folders are clients ({listed(owners)}), and their subfolders are classes ({classes})."
    return f"The folders are classes ({classes})."


def _check_counts(folder: Path, files: Sequence[Sorted], wanted: ClassFiles) -> None:
    """Raise `DataFileInvalid` if a client, or the test split without a client, has more than `MAX_EXAMPLES` files."""
    client, count = Counter(one.client for one in files).most_common(1)[0]
    if count > MAX_EXAMPLES:
        raise DataFileInvalid(
            f"{folder}: {f'client {client}' if client else 'the test split'} has too many {wanted.noun}: "
            f"expected at most {MAX_EXAMPLES:,}"
        )


def _check_owners(folder: Path, owners: Sequence[str], remarks: Remarks, *, are_one: bool) -> None:
    """Refuse a client's folder that may be a test or validation split, and note one whose name only resembles that.

    `owners` are the names of the clients' folders. A name such as `test` is refused. One that only contains such a word
    gets a remark that it is trained on. With `are_one`, all folders are read as one owner's, and a remark names them.
    """
    splits = splits_among_classes(owners)
    for name in owners:
        if splits.get(name, Split.TRAINING) is not Split.TRAINING:
            raise DataFileInvalid(f"{folder}: {name} may be a split or a client: {SPLIT_OR_NOT}")
        if are_one or recognise_split(name) not in (None, Split.TRAINING):
            remarks.name(TOGETHER if are_one else TRAINED_ON, name)


def _skip_damaged(
    files: list[Sorted], wanted: ClassFiles, folder: Path, remarks: Remarks
) -> tuple[list[Sorted], list[str]]:
    """Return the files that can be read, and the names of the others."""
    intact = []
    damaged = []
    for file in files:
        if (damage := wanted.find_damage(file.path)) is None:
            intact.append(file)
        else:
            damaged.append(file.path.relative_to(folder).as_posix())
            remarks.add(wanted.unreadable, f"{damaged[-1]}: {damage}")
    return intact, damaged


def _explain_no_files(wanted: ClassFiles, remarks: Remarks, owner: str | None) -> str:
    """Return why there are no files: the reasons for which they were skipped, or else the expected layout."""
    reasons = (*wanted.unsupported.values(), wanted.unreadable)
    if skipped := remarks.sentences(only=reasons):
        return ". ".join([f"no {wanted.noun} are left", *skipped])
    expected = f"CLASS/{wanted.example}: expected one folder per class"
    if owner is None:
        return (
            f"no {wanted.noun} in CLIENT/{expected}, or one folder per client with one subfolder per class; "
            f"or {advise_label_places()}"
        )
    return f"no {wanted.noun} in {expected}{wanted.other_layout}; or {advise_label_places()}"


def _count_default_clients(found: Sequence[Found]) -> int:
    # Each client gets at least two files, so that one can be held out.
    return max(1, min(CLIENTS, len(found) // 2))


def _list_files(folder: Path, wanted: ClassFiles) -> tuple[list[Path], list[Path]]:
    """Return the files with the wanted endings, and the others."""
    every = [*files_below(folder)]
    paths = select_files(every, wanted.endings)
    selected = {*paths}
    return paths, [path for path in every if path not in selected]


def _are_classes(found: Sequence[Found]) -> bool:
    """Return whether each first folder directly contains a file. A class's folder does, and a client's does not.

    Folders of clips or people show classes too. Names are compared in their `plain` form, which ignores letter case.
    """
    with_files = {plain(names[0]) for _, _, names in found if len(names) == 1}
    return all(plain(names[0]) in with_files for _, _, names in found if names) or _have_sources(found)


def _have_sources(found: Sequence[Found]) -> bool:
    """Return whether the layout is `CLASS/SOURCE/FILE`, with a subfolder for each clip or person."""
    subfolders = {(*names,) for _, _, names in found if len(names) > 1}
    return are_source_folders({(names[0], "/".join(names[1:])) for names in subfolders})


def _in_two_splits(files: list[Sorted], folder: Path, remarks: Remarks) -> list[Sorted]:
    """Return the files, each in either the training or the test split. A file without a split is for training.

    The validation split becomes the test split if there is none, and is otherwise left out.
    """
    has_test = any(file.split is Split.TEST for file in files)
    kept = []
    for file in files:
        if file.split is not Split.VALIDATION:
            kept.append(file if file.split is Split.TEST else replace(file, split=Split.TRAINING))
        elif has_test:
            remarks.add(
                "Skipped the validation split, which a classifier does not use",
                file.path.parent.relative_to(folder).as_posix(),
            )
        else:
            remarks.state(NO_TEST)
            kept.append(replace(file, split=Split.TEST))
    return kept


def _spread_over_clients(files: list[Sorted], clients: int) -> list[Sorted]:
    """Spread the files evenly over clients. Those of a test split belong to none."""
    tested = [replace(file, client=NO_CLIENT) for file in files if file.split is Split.TEST]
    others = [file for file in files if file.split is not Split.TEST]
    owners = spread(len(others), [*map(format_client_id, range(clients))])
    return [*(replace(file, client=owner) for file, owner in zip(others, owners, strict=True)), *tested]
