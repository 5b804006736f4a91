"""Distinguish the folders of a data set's own splits from those of its classes and clients.

A *split* is a part for training, validation or testing into which the data set's author has already divided it.

Splits may be at the top, as in `train/cats/1.jpg`, or below the clients, as in `anna/train/cats/1.jpg`. `find_splits`
removes them from each file's folders, so that the other modules here see only `CLASS` or `CLIENT/CLASS`.
`datasets/splits.py` has the rules for their names.
"""

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.labels.base import Found
from edgetrain.datasets.splits import SPLIT_NAMES, Split, splits_among_classes
from edgetrain.errors import DataFileInvalid

#: A split's folder is the first of a path, or the second, below a client's.
SPLIT_DEPTH: Final = 2
SPLIT_OR_NOT: Final = "expected only splits next to a split; move the other folders, or rename what is not a split"

#: The names of the folders above a file.
Place = tuple[str, ...]


def find_splits(folder: Path, paths: Sequence[Path], remarks: Remarks) -> list[Found]:
    """Return the files, each with its split and the names of its other folders."""
    places = {path: path.relative_to(folder).parts[:-1] for path in paths}
    splits = _recognise_splits(folder, {*places.values()}, remarks)
    for place, known in sorted(splits.items()):
        # A name such as `seg_test` gets a note, and an obvious one such as `test` does not.
        if place[-1].lower() not in SPLIT_NAMES:
            remarks.name("Folders that are splits", f"{place[-1]} ({known})")
    # Unpacking an archive often repeats its name: test_set/test_set/cats. These are the top folders in which every file
    # is below such a repetition and a further folder.
    repeated = {place[:1] for place in places.values()} - {
        place[:1] for place in places.values() if len(place) <= SPLIT_DEPTH or place[0] != place[1]
    }
    found: list[Found] = []
    for path, names in places.items():
        # `at` is the depth of the split's folder, and `of_split` has the depths that are removed from the path.
        at = next((at for at in range(min(SPLIT_DEPTH, len(names))) if names[: at + 1] in splits), None)
        split = None if at is None else splits[names[: at + 1]]
        of_split = (0, 1) if at == 0 and names[:1] in repeated else (at,)
        found.append(Found(path, split, [name for depth, name in enumerate(names) if depth not in of_split]))
    return found


def _recognise_splits(folder: Path, places: set[Place], remarks: Remarks) -> dict[Place, Split]:
    """Return the folders that are splits, among those above the files in `places`.

    A folder is one only if its siblings are, too.

    Raises:
        DataFileInvalid: a folder has the name and the form of a split, but not all of its siblings are splits.
    """
    # The names of each folder's subfolders. The top level is tried first, and the second only if that has no splits.
    # `like_splits` has, for each parent, those of its subfolders that are named like splits.
    inside = defaultdict[Place, set[str]](set)
    for place in places:
        for depth, name in enumerate(place):
            inside[place[:depth]].add(name)
    for depth in range(SPLIT_DEPTH):
        groups = {parent: names for parent, names in sorted(inside.items()) if len(parent) == depth}
        like_splits = {
            # A folder that is not in `places` has no files of its own. If none has, looser names such as `train_day`
            # count.
            parent: splits_among_classes(names, have_subfolders=all((*parent, name) not in places for name in names))
            for parent, names in groups.items()
        }
        not_all_splits = {parent: names for parent, names in groups.items() if names != {*like_splits[parent]}}
        for parent, names in not_all_splits.items():
            named = sorted(like_splits[parent])
            below = {plain(one) for name in named for one in inside.get((*parent, name), set()) - {name}}
            # Such folders are too like splits to pass as classes if they name several splits, or if their subfolders
            # are named like their siblings, as with `cats` next to `test/cats`.
            if len({*like_splits[parent].values()}) > 1 or not below.isdisjoint(map(plain, names)):
                raise DataFileInvalid(
                    f"{folder.joinpath(*parent)}: {listed(named)} may be splits, "
                    f"but not {listed(sorted(names - {*named}))}: {SPLIT_OR_NOT}"
                )
            for name in named:
                remarks.name("Not splits, because the folders next to them are not", "/".join((*parent, name)))
        # What remains are parents whose subfolders are all named like splits. Such a name is still a class if another
        # parent has it next to ordinary folders (`classes`). Otherwise it is a split in three cases:
        # - Some parent has several such folders (`has_several`).
        # - The folder has no files of its own, so the classes are below it.
        # - It is below a client, and no client has other folders, as in `anna/train/1.jpg`.
        classes = {plain(name) for names in not_all_splits.values() for name in names}
        has_several = any(len(names) > 1 for parent, names in groups.items() if parent not in not_all_splits)
        splits = {
            (*parent, name): like_splits[parent][name]
            for parent, names in groups.items()
            for name in names
            if parent not in not_all_splits
            and plain(name) not in classes
            and (has_several or (*parent, name) not in places or (depth and not not_all_splits))
        }
        if splits:
            return splits
    return {}
