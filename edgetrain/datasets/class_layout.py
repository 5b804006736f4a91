"""Find the client, the class and the split of each file below a folder, by the names of its folders."""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from edgetrain.common.text.classes import Classes
from edgetrain.common.text.folders import files_below
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.boxes.formats import other_format
from edgetrain.datasets.class_names import are_classes_second, note_spellings
from edgetrain.datasets.owners import client_ids, format_client_id, spread
from edgetrain.datasets.sources import MAX_EXAMPLES, NO_CLIENT
from edgetrain.datasets.splits import NO_TEST, SPLIT_NAMES, TRAINED_ON, Split, recognise_split, splits_among_classes
from edgetrain.errors import DataFileInvalid

#: Clients of a data set that has no owners.
CLIENTS: Final = 10
#: A split's folder is the first of a path, or the second, below a client's.
SPLIT_DEPTH: Final = 2
SPLIT_OR_NOT: Final = "expected only splits next to a split; move the other folders, or rename what is not a split"
TOGETHER: Final = "Folders that are read together, with their subfolders as classes"

#: The names of the folders above a file.
Place = tuple[str, ...]
Found = tuple[Path, Split | None, list[str]]


@dataclass(frozen=True, kw_only=True)
class ClassFiles:
    """The files that folders of classes hold.

    Attributes:
        noun: what messages call several of them.
        example: the name of one.
        endings: in lower case, with the dot.
        find_damage: returns why a file cannot be read, or None.
        unsupported: the remark for each ending of similar files that are skipped.
        other_layout: what else an owner's folder may hold, for the end of a refusal.
    """

    noun: str
    example: str
    endings: Collection[str]
    find_damage: Callable[[Path], str | None] = lambda _: None
    unsupported: Mapping[str, str] = field(default_factory=dict)
    other_layout: str = ""

    @property
    def unreadable(self) -> str:
        """The remark about damaged files."""
        return f"Skipped {self.noun} that cannot be read"


@dataclass(frozen=True)
class Sorted:
    """A file with its client's id, which is empty if it has no owner, its class, and its split if the data have their own."""

    path: Path
    client: str
    label: str
    split: Split | None
    #: The folder of its client, also if all files are read for one owner.
    origin: str = ""


@dataclass(frozen=True)
class Layout:
    """The files that are used, whether their folders name the clients, remarks about the other files, and the damaged files."""

    files: list[Sorted]
    has_owners: bool
    remarks: Remarks
    damaged: list[str]


def find_layout(
    folder: Path, wanted: ClassFiles, clients: int | None, owner: str | None = None, classes: Classes | None = None
) -> Layout:
    """Sort the files: `CLIENT/CLASS/`, or `CLASS/` to be divided among `clients`. Either may be in splits, and have subfolders.

    With an `owner`, all files are this client's, however many there are, and the task's `classes` show which layout it is.
    Files that cannot be read are skipped.

    Raises:
        DataFileInvalid: the folder has no such files, has a detector's data or unclear splits, or a client has too many files.
    """
    remarks = Remarks()
    found = _list_files(folder, wanted, remarks)
    has_splits = any(split is not None for _, split, _ in found)
    if clients is None and not has_splits and all(len(names) <= 1 for _, _, names in found):
        clients = _count_default_clients(found)
    if owner is None:
        has_owners = not _are_classes(found) or (clients is None and not has_splits)
    else:
        has_owners = classes is not None and are_classes_second(folder, {(*names,) for _, _, names in found}, classes)
    owners = {names[0] for _, _, names in found if len(names) > 1} if has_owners else set()
    _check_owners(folder, sorted(owners), remarks, are_one=owner is not None)
    files, ids = [], client_ids(owners, remarks) if clients is None and owner is None else {}
    for path, split, names in found:
        if len(names) > has_owners:
            owner_folder = names[0] if has_owners else ""
            files.append(Sorted(path, ids.get(names[0], owner or NO_CLIENT), names[has_owners], split, owner_folder))
        else:
            remarks.add(f"Skipped {wanted.noun} outside the folders of classes", path.relative_to(folder).as_posix())
    if len({one.label for one in files}) <= 1 and (boxes := other_format(folder)):  # train/images/ looks like a class
        raise DataFileInvalid(boxes)
    files, damaged = _skip_damaged(files, wanted, folder, remarks)
    if not files:
        raise DataFileInvalid(f"{folder}: {_explain_no_files(wanted, remarks, owner)}")
    if classes is not None:
        note_spellings((file.label for file in files), classes, remarks, wanted.noun)
    files = _in_two_splits(files, folder, remarks) if has_splits else files
    if owner is not None:
        return Layout(files, False, remarks, damaged)
    if clients is not None or not has_owners:
        files = _spread_over_clients(files, clients or CLIENTS)
    client, count = Counter(one.client for one in files).most_common(1)[0]
    if count > MAX_EXAMPLES:
        raise DataFileInvalid(
            f"{folder}: {f'client {client}' if client else 'the test split'} has too many {wanted.noun}: "
            f"expected at most {MAX_EXAMPLES:,}"
        )
    return Layout(files, has_owners and clients is None, remarks, damaged)


def clients_for_classes(folder: Path, wanted: ClassFiles) -> int | None:
    """Return a number of clients for a folder with only classes; None if its folders name clients or splits."""
    found = _list_files(folder, wanted, Remarks())
    if not _are_classes(found) or any(split is not None for _, split, _ in found):
        return None
    return _count_default_clients(found)


def _check_owners(folder: Path, owners: Sequence[str], remarks: Remarks, *, are_one: bool) -> None:
    """Refuse a client's folder that may be a test set, and note one that resembles it. `are_one`: all have the same owner."""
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
    intact, damaged = [], []
    for file in files:
        if (damage := wanted.find_damage(file.path)) is None:
            intact.append(file)
        else:
            damaged.append(file.path.relative_to(folder).as_posix())
            remarks.add(wanted.unreadable, f"{damaged[-1]}: {damage}")
    return intact, damaged


def _explain_no_files(wanted: ClassFiles, remarks: Remarks, owner: str | None) -> str:
    reasons = (*wanted.unsupported.values(), wanted.unreadable)
    if skipped := [note for note in remarks.sentences() if note.startswith(reasons)]:
        return ". ".join([f"no {wanted.noun} are left", *skipped])
    expected = f"CLASS/{wanted.example}: expected one folder per class"
    if owner is None:
        return f"no {wanted.noun} in CLIENT/{expected}, or one folder per client with one subfolder per class"
    return f"no {wanted.noun} in {expected}{wanted.other_layout}"


def _count_default_clients(found: Sequence[Found]) -> int:
    return max(1, min(CLIENTS, len(found) // 2))


def _list_files(folder: Path, wanted: ClassFiles, remarks: Remarks) -> list[Found]:
    """Return the files, each with its split and the names of its other folders."""
    places: dict[Path, Place] = {}
    for path in files_below(folder):
        if path.suffix.lower() in wanted.endings:
            places[path] = path.relative_to(folder).parts[:-1]
        else:
            remarks.add(
                wanted.unsupported.get(path.suffix.lower(), f"Skipped files that are not {wanted.noun}"),
                path.relative_to(folder).as_posix(),
            )
    splits = _splits(folder, {*places.values()}, remarks)
    for place, known in sorted(splits.items()):
        if place[-1].lower() not in SPLIT_NAMES:
            remarks.name("Folders that are splits", f"{place[-1]} ({known})")
    # Unpacking an archive often repeats its name: test_set/test_set/cats.
    repeated = {place[:1] for place in places.values()} - {
        place[:1] for place in places.values() if len(place) <= SPLIT_DEPTH or place[0] != place[1]
    }
    found: list[Found] = []
    for path, names in places.items():
        at = next((at for at in range(min(SPLIT_DEPTH, len(names))) if names[: at + 1] in splits), None)
        split = None if at is None else splits[names[: at + 1]]
        of_split = (0, 1) if at == 0 and names[:1] in repeated else (at,)
        found.append((path, split, [name for depth, name in enumerate(names) if depth not in of_split]))
    return found


def _are_classes(found: Sequence[Found]) -> bool:
    """Return whether each first folder has files of its own, as that of a class has."""
    with_files = {plain(names[0]) for _, _, names in found if len(names) == 1}
    return all(plain(names[0]) in with_files for _, _, names in found if names)


def _splits(folder: Path, places: set[Place], remarks: Remarks) -> dict[Place, Split]:
    """Return the folders that are splits, among those above the files in `places`. A folder is one only if its siblings are, too.

    Raises:
        DataFileInvalid: a folder has the name and the form of a split, but not all of its siblings are splits.
    """
    inside = defaultdict[Place, set[str]](set)
    for place in places:
        for depth, name in enumerate(place):
            inside[place[:depth]].add(name)
    for depth in range(SPLIT_DEPTH):
        groups = {above: names for above, names in sorted(inside.items()) if len(above) == depth}
        like_splits = {
            above: splits_among_classes(names, have_subfolders=all((*above, name) not in places for name in names))
            for above, names in groups.items()
        }
        others = {above: names for above, names in groups.items() if names != {*like_splits[above]}}
        for above, names in others.items():
            named = sorted(like_splits[above])
            below = {plain(one) for name in named for one in inside.get((*above, name), set()) - {name}}
            if len({*like_splits[above].values()}) > 1 or not below.isdisjoint(map(plain, names)):
                raise DataFileInvalid(
                    f"{folder.joinpath(*above)}: {listed(named)} may be splits, but not {listed(sorted(names - {*named}))}: {SPLIT_OR_NOT}"
                )
            for name in named:
                remarks.name("Not splits, because the folders next to them are not", "/".join((*above, name)))
        # An only folder is a class if others have it among their classes, or if it has files where classes are.
        classes = {plain(name) for names in others.values() for name in names}
        has_several = any(len(names) > 1 for above, names in groups.items() if above not in others)
        splits = {
            (*above, name): like_splits[above][name]
            for above, names in groups.items()
            for name in names
            if above not in others
            and plain(name) not in classes
            and (has_several or (*above, name) not in places or (depth and not others))
        }
        if splits:
            return splits
    return {}


def _in_two_splits(files: list[Sorted], folder: Path, remarks: Remarks) -> list[Sorted]:
    """Return the files for training and for testing. Use the validation split as the test set if there is no test split."""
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
