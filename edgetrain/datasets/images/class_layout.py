"""Find the client, the class and the split of each image below a folder, by the names of its folders."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from edgetrain.datasets.boxes.formats import other_format
from edgetrain.datasets.owners import client_ids, numbered, spread
from edgetrain.datasets.sources import MAX_EXAMPLES, NO_CLIENT
from edgetrain.datasets.splits import NO_TEST, SPLIT_NAMES, Split, are_splits, is_held_out
from edgetrain.detection.pictures import own_formats
from edgetrain.errors import DataFileInvalid
from edgetrain.text.folders import files_below
from edgetrain.text.names import listed
from edgetrain.text.remarks import Remarks

LAYOUT: Final = "CLIENT/CLASS/picture.jpg"
#: Clients of a data set that has no owners.
CLIENTS: Final = 10
#: A split's folder is the first of a path, or the second, below a client's.
SPLIT_DEPTH: Final = 2
SPLIT_OR_NOT: Final = "expected only splits next to a split; move the other folders, or rename what is not a split"
HEIC_ENDINGS: Final = (".heic", ".heif")
HEIC: Final = (
    "Skipped HEIC images, which cannot be read; export them from the phone as JPEG, or convert them with heif-convert"
)

#: The names of the folders above an image.
Place = tuple[str, ...]
Found = tuple[Path, Split | None, list[str]]


@dataclass(frozen=True)
class Sorted:
    """An image with its client's id, which is empty if it has no owner, its class, and its split if the data have their own."""

    path: Path
    client: str
    label: str
    split: Split | None


@dataclass(frozen=True)
class Layout:
    """The images that are used, whether their folders name the clients, and remarks about the other files."""

    pictures: list[Sorted]
    has_owners: bool
    remarks: Remarks


def layout_of(folder: Path, clients: int | None, owner: str | None = None) -> Layout:
    """Sort the images: `CLIENT/CLASS/`, or `CLASS/` to be divided among `clients`. Either may be in splits, and have subfolders.

    With an `owner`, the folders are classes, and all images are this client's, however many there are.

    Raises:
        DataFileInvalid: the folder has no such images, has a detector's data or unclear splits, or a client has too many images.
    """
    remarks = Remarks()
    found = _found(folder, remarks)
    has_splits = any(split is not None for _, split, _ in found)
    if clients is None and not has_splits and all(len(names) <= 1 for _, _, names in found):
        clients = _count_default_clients(found)
    has_owners = owner is None and (not _are_classes(found) or (clients is None and not has_splits))
    owners = {names[0] for _, _, names in found if len(names) > 1} if has_owners else set()
    if unclear := sorted(filter(is_held_out, owners)):
        raise DataFileInvalid(f"{folder}: {unclear[0]} may be a split or a client: {SPLIT_OR_NOT}")
    images, ids = [], client_ids(owners, remarks) if clients is None else dict.fromkeys(owners, NO_CLIENT)
    for path, split, names in found:
        if len(names) > has_owners:
            images.append(Sorted(path, ids[names[0]] if has_owners else owner or NO_CLIENT, names[has_owners], split))
        else:
            remarks.add("Skipped images outside the folders of classes", path.relative_to(folder).as_posix())
    if len({picture.label for picture in images}) <= 1 and (
        boxes := other_format(folder)
    ):  # train/images/ looks like a class
        raise DataFileInvalid(boxes)
    if not images and (skipped := [note for note in remarks.sentences() if note.startswith(HEIC)]):
        raise DataFileInvalid(f"{folder}: no images are left. {skipped[0]}")
    if not images and owner is not None:
        raise DataFileInvalid(
            f"{folder}: no images in CLASS/picture.jpg: expected one folder per class, or for a detector the boxes, such as NAME.txt "
            "next to NAME.jpg"
        )
    if not images:
        raise DataFileInvalid(
            f"{folder}: no images in {LAYOUT}: expected one folder per class, or one folder per client with one subfolder per class"
        )
    images = _in_two_splits(images, folder, remarks) if has_splits else images
    if owner is not None:
        return Layout(images, False, remarks)
    if clients is not None or not has_owners:
        images = _divided(images, clients or CLIENTS)
    client, count = Counter(picture.client for picture in images).most_common(1)[0]
    if count > MAX_EXAMPLES:
        raise DataFileInvalid(
            f"{folder}: {f'client {client}' if client else 'the test split'} has too many images: expected at most {MAX_EXAMPLES:,}"
        )
    return Layout(images, has_owners and clients is None, remarks)


def clients_for_classes(folder: Path) -> int | None:
    """Return a number of clients for a folder with only classes; None if its folders name clients or splits."""
    found = _found(folder, Remarks())
    if not _are_classes(found) or any(split is not None for _, split, _ in found):
        return None
    return _count_default_clients(found)


def _count_default_clients(found: Sequence[Found]) -> int:
    return max(1, min(CLIENTS, len(found) // 2))


def _found(folder: Path, remarks: Remarks) -> list[Found]:
    """Return the images, each with its split and the names of its other folders."""
    places: dict[Path, Place] = {}
    for path in files_below(folder):
        if path.suffix.lower() in own_formats():
            places[path] = path.relative_to(folder).parts[:-1]
        else:
            remarks.add(
                HEIC if path.suffix.lower() in HEIC_ENDINGS else "Skipped files that are not images",
                path.relative_to(folder).as_posix(),
            )
    splits = _splits(folder, {*places.values()}, remarks)
    found: list[Found] = []
    for path, names in places.items():
        at = next((at for at in range(min(SPLIT_DEPTH, len(names))) if names[: at + 1] in splits), None)
        split = None if at is None else SPLIT_NAMES[names[at].lower()]
        found.append((path, split, [name for depth, name in enumerate(names) if depth != at]))
    return found


def _are_classes(found: Sequence[Found]) -> bool:
    """Return whether each first folder has images of its own, as that of a class has."""
    return {names[0] for _, _, names in found if names} == {names[0] for _, _, names in found if len(names) == 1}


def _splits(folder: Path, places: set[Place], remarks: Remarks) -> set[Place]:
    """Return the folders that are splits, among those above the images in `places`. A folder is one only if its siblings are, too.

    Raises:
        DataFileInvalid: a folder has the name and the form of a split, but not all of its siblings are splits.
    """
    inside = defaultdict[Place, set[str]](set)
    for place in places:
        for depth, name in enumerate(place):
            inside[place[:depth]].add(name)
    for depth in range(SPLIT_DEPTH):
        groups = {above: names for above, names in sorted(inside.items()) if len(above) == depth}
        others = {above: names for above, names in groups.items() if not are_splits(names)}
        for above, names in others.items():
            named = sorted(name for name in names if are_splits([name]))
            if len(named) > 1 or any(names & inside.get((*above, name), set()) - {name} for name in named):
                raise DataFileInvalid(
                    f"{folder.joinpath(*above)}: {listed(named)} may be splits, but not {listed(sorted(names - {*named}))}: {SPLIT_OR_NOT}"
                )
            for name in named:
                remarks.name("Not splits, because the folders next to them are not", "/".join((*above, name)))
        # An only folder is a class if others have it among their classes, or if it has images where classes are.
        classes = {name for names in others.values() for name in names}
        has_several = any(len(names) > 1 for above, names in groups.items() if above not in others)
        splits = {
            (*above, name)
            for above, names in groups.items()
            for name in names
            if above not in others
            and name not in classes
            and (has_several or (*above, name) not in places or (depth and not others))
        }
        if splits:
            return splits
    return set()


def _in_two_splits(images: list[Sorted], folder: Path, remarks: Remarks) -> list[Sorted]:
    """Return the images for training and for testing. Use the validation split as the test set if there is no test split."""
    has_test = any(image.split is Split.TEST for image in images)
    kept = []
    for image in images:
        if image.split is not Split.VALIDATION:
            kept.append(image if image.split is Split.TEST else replace(image, split=Split.TRAINING))
        elif has_test:
            remarks.add(
                "Skipped the validation split, which a classifier does not use",
                image.path.parent.relative_to(folder).as_posix(),
            )
        else:
            remarks.state(NO_TEST)
            kept.append(replace(image, split=Split.TEST))
    return kept


def _divided(images: list[Sorted], clients: int) -> list[Sorted]:
    """Spread the images evenly over clients. Those of a test split belong to none."""
    tested = [replace(image, client=NO_CLIENT) for image in images if image.split is Split.TEST]
    others = [image for image in images if image.split is not Split.TEST]
    owners = spread(len(others), [*map(numbered, range(clients))])
    return [*(replace(image, client=owner) for image, owner in zip(others, owners, strict=True)), *tested]
