"""Tell the folders of a data set's own splits from those of its classes and clients."""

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
        found.append(Found(path, split, [name for depth, name in enumerate(names) if depth not in of_split]))
    return found


def _recognise_splits(folder: Path, places: set[Place], remarks: Remarks) -> dict[Place, Split]:
    """Return the folders that are splits, among those above the files in `places`.

    A folder is one only if its siblings are, too.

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
                    f"{folder.joinpath(*above)}: {listed(named)} may be splits, "
                    f"but not {listed(sorted(names - {*named}))}: {SPLIT_OR_NOT}"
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
