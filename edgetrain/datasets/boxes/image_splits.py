"""Find the images of a data set's subsets, and assign them to splits and clients.

`AnnotatedFolder` calls `find_images` with what a format's reader has found. Images whose files are missing are dropped,
and one that is in two splits stays in only one. An image belongs to the client that its camera or folder names, and
images without either are spread evenly. The objects are then renumbered to match the remaining images.

A *split* is training, validation or test. A *subset* is the annotations of the images below one folder, which are all
of one split. An *object* is one annotated box, and a row of the structured array `Annotations`. An image's *owner* is
its `camera` (an extension of COCO), or else the first folder in its path that not all images share.
"""

import hashlib
import os
import posixpath
from collections import Counter
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.boxes.annotations import Annotations, each_once
from edgetrain.datasets.boxes.image_folder import ImageFolder, find_common_folder, normalise_path
from edgetrain.datasets.boxes.subsets import Subset
from edgetrain.datasets.owners import client_ids, spread
from edgetrain.datasets.sources import MAX_EXAMPLES
from edgetrain.datasets.splits import Split, settle
from edgetrain.errors import DataFileInvalid

#: Number of clients for images without an owner; there are more if each would have too many,
#: fewer if each would have only one.
CLIENTS: Final = 10
NOT_THERE: Final = "Skipped images that are not in the folder"
TWICE: Final = "Skipped duplicate annotations"
NO_BOXES: Final = "Skipped the {split} split, because it has no boxes"
NO_TRAINING: Final = "Gave other clients the test and validation images of cameras without training images"


@dataclass(frozen=True, slots=True)
class FoundImage:
    """An annotated image whose file exists.

    `path` is relative to the data set's folder, and `size` is in bytes. `width` and `height` are those of the
    annotations, or 0 if they have none. `id` is that of the annotations, unless ids clash. `name` is its name there, or
    its `path` if there are several subsets. `client` is at first the owner's name, which may be empty, and in the
    result of `find_images` the client's id.
    """

    id: int
    name: str
    path: str
    size: int
    client: str
    width: int
    height: int
    split: Split


def find_images(
    subsets: Sequence[Subset], annotations: Annotations, folder: Path, clients: int | None, remarks: Remarks
) -> tuple[list[FoundImage], Annotations]:
    """Return the images that exist, sorted by client and split, and their objects.

    In the returned objects, `image` is a position in the returned list.

    Args:
        subsets: The annotations of each split.
        annotations: The objects of all subsets, from `join_subsets`.
        folder: The data set's folder.
        clients: If given, the images are spread over that many clients, whoever owns them.
        remarks: Receives what is left out.

    Raises:
        DataFileInvalid: no image of a subset exists, there is no training split, or there are more clients than images.
    """
    sizes = [len(subset.content.images) for subset in subsets]
    # The split of each image, then that of each object's image: the result is the splits that have any object.
    with_boxes = set(np.unique(np.repeat([subset.split for subset in subsets], sizes)[annotations["image"]]).tolist())
    found: list[FoundImage] = []
    # For each image of all subsets, its position in `found`, or -1 if it is left out.
    rows: list[int] = []
    for subset, size in zip(subsets, sizes, strict=True):
        if subset.split in with_boxes:
            rows += _add_existing(subset, folder, found, remarks, one_of_several=len(subsets) > 1)
        elif subset.split is Split.TRAINING:
            raise DataFileInvalid(f"the training images in {subset.folder} have no boxes: expected their annotations")
        else:
            remarks.state(NO_BOXES.format(split=subset.split))
            rows += [-1] * size
    # Each subset may number its images from the start, so ids can clash.
    if len({image.id for image in found}) < len(found):
        found = [replace(image, id=number) for number, image in enumerate(found, 1)]
    # `settle` returns each image's final split, or None for one that is dropped.
    splits = settle([one.split for one in found], _contents(found, folder), [one.path for one in found], remarks)
    used = {place: replace(found[place], split=split) for place, split in enumerate(splits) if split is not None}
    for place, client in zip(list(used), _owners(list(used.values()), clients, remarks), strict=True):
        used[place] = replace(used[place], client=client)
    order = sorted(used, key=lambda place: (used[place].client, used[place].split, used[place].id))
    moved = _sort_objects(annotations, np.array(rows, np.int32), order, len(found))
    once = each_once(moved)
    if len(once) < len(moved):
        remarks.add(TWICE, "with the same box", len(moved) - len(once))
    return [used[place] for place in order], once


def check_clients(images: Sequence[FoundImage], most: int = MAX_EXAMPLES) -> None:
    """Check that no client has too many images.

    Raises:
        DataFileInvalid: one has; the message says how many clients are needed.
    """
    client, count = Counter(image.client for image in images).most_common(1)[0]
    if count > most:
        enough = -(-len(images) // most)
        raise DataFileInvalid(
            f"client {client} has {count:,} images: expected at most {most:,}; "
            f"split them with --clients {enough} or more"
        )


def _add_existing(
    subset: Subset, folder: Path, found: list[FoundImage], remarks: Remarks, *, one_of_several: bool
) -> list[int]:
    """Append a subset's existing images to `found`, and return each image's position there, or -1 if it is missing.

    Each gets its camera or folder as `client`. Entries with the same file are one image. If the subset is
    `one_of_several`, images are named by their paths, because their names may recur in another subset.
    """
    images = subset.content.images
    paths = [normalise_path(image.name) for image in images]
    finder = ImageFolder(subset.folder, find_common_folder(paths))
    below = _relative(subset.folder, folder)
    places: dict[tuple[str, str], int] = {}
    rows = []
    for image, path in zip(images, paths, strict=True):
        file = finder.find(path) if path else None
        if file is None:
            remarks.add(NOT_THERE, image.name or f"image {image.id}")
            rows.append(-1)
            continue
        # `file` is its path below the subset's folder, and its size. Edgetrain's own data sets name files by their
        # content, so two images may share a file, and differ only in `original_name`.
        rows.append(places.setdefault((file[0], image.original_name), len(found)))
        if rows[-1] == len(found):
            whole = posixpath.join(below, file[0])
            owner = image.camera or finder.find_first_folder(file[0])
            name = whole if one_of_several else image.name
            found.append(FoundImage(image.id, name, whole, file[1], owner, image.width, image.height, subset.split))
    if not places:
        other = finder.elsewhere(paths)
        advice = f"some are in {other}" if other else "expected the folder that their paths are relative to"
        raise DataFileInvalid(
            f"{subset.folder} contains none of the {len(images):,} images, such as {images[0].name!r}: {advice}"
        )
    return rows


def _relative(path: Path, folder: Path) -> str:
    """Return the way from a folder to a path, which may be outside it; an empty string for the folder itself."""
    inside = path.is_relative_to(folder)
    way = path.relative_to(folder).as_posix() if inside else os.path.relpath(path.resolve(), folder.resolve())
    return "" if way == "." else way


def _contents(images: Sequence[FoundImage], folder: Path) -> list[Hashable]:
    """Return values that are equal for images of different splits with the same bytes.

    Only files of equal size are read.
    """
    # For each file size, the number of splits that have it. Only a size that two splits share can be a copy.
    splits = Counter(size for size, _ in {(image.size, image.split) for image in images})
    return [_digest(folder / image.path) if splits[image.size] > 1 else image.path for image in images]


def _digest(path: Path) -> Hashable:
    """Return a file's SHA-256, or its path if it cannot be read."""
    try:
        with path.open("rb") as opened:
            return hashlib.file_digest(opened, "sha256").digest()
    except OSError:  # the image is reported when its header is read
        return path


def _owners(images: Sequence[FoundImage], clients: int | None, remarks: Remarks) -> list[str]:
    """Return the id of each image's client. Every client has training images.

    So far, an image's `client` is the name of its camera or folder, or empty. Images without a client that trains are
    spread evenly, split by split.
    """
    training = [image for image in images if image.split is Split.TRAINING]
    if clients is not None:
        _check_enough(clients, len(training), draws_tests=clients > 1 and len(training) == len(images))
    # Only cameras with training images become clients, and `clients` overrides the cameras altogether.
    ids = client_ids((one.client for one in training if one.client), remarks) if clients is None else {}
    owners = [ids.get(image.client, "") for image in images]
    unowned: dict[Split, list[int]] = {split: [] for split in Split}
    for place in sorted(range(len(images)), key=lambda place: images[place].id):
        image = images[place]
        if not image.client and image.split is not Split.TRAINING:
            # If all of a split's images are in one camera's folder, they share it, so it was not taken as their owner.
            owners[place] = ids.get(posixpath.basename(posixpath.dirname(image.path)), "")
        if not owners[place]:
            unowned[image.split].append(place)
            if image.client and clients is None:
                remarks.add(NO_TRAINING, image.client)
    unowned_training = len(unowned[Split.TRAINING])
    # `enough` clients keep each within `MAX_EXAMPLES`. The limit of half the training images gives each two, so that
    # one can be held out.
    enough = max(CLIENTS, -(-sum(map(len, unowned.values())) // MAX_EXAMPLES))
    count = clients or max(1, min(enough, unowned_training // 2))
    # If all training images have owners, a made-up client would have nothing to train on, so the real ones get the
    # rest.
    names = [f"client-{number:03d}" for number in range(count)] if unowned_training else sorted(ids.values())
    for places in unowned.values():
        for place, client in zip(places, spread(len(places), names), strict=True):
            owners[place] = client
    return owners


def _check_enough(clients: int, images: int, *, draws_tests: bool) -> None:
    """Check that there are enough training `images` for the clients.

    With `draws_tests`, the data set has only training images, so each client also needs one to hold out.
    """
    if draws_tests and 2 * clients > images:
        raise DataFileInvalid(
            f"{clients} clients are too many for {images} images: expected at least two images per client, "
            "one of them for the test set"
        )
    if clients > images:
        raise DataFileInvalid(
            f"{clients} clients are too many for {images} training images: expected at least one per client"
        )


def _sort_objects(
    annotations: Annotations, rows: npt.NDArray[np.int32], order: Sequence[int], images: int
) -> Annotations:
    """Sort objects by their images' new positions, and leave out those whose image is not used.

    Args:
        annotations: The objects. Their `image` counts through all subsets.
        rows: For each such image, its position among the found images, or -1.
        order: The positions of the found images that are used, in their new order.
        images: The number of found images.
    """
    # The further, last entry is the one that a row of -1 selects.
    places = np.full(images + 1, -1, np.int32)
    places[list(order)] = np.arange(len(order))
    image = places[rows[annotations["image"]]]
    # Objects without an image have -1, so they sort first and are cut off.
    wanted = np.argsort(image, kind="stable")[np.count_nonzero(image < 0) :]
    moved = annotations[wanted]
    moved["image"] = image[wanted]
    return moved
