"""Find the images of a data set's subsets, and assign them to splits and clients."""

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

from edgetrain.datasets.boxes.annotations import Annotations, each_once
from edgetrain.datasets.boxes.picture_folder import PictureFolder, path_of, shared_folder
from edgetrain.datasets.boxes.subsets import Subset
from edgetrain.datasets.owners import client_ids, spread
from edgetrain.datasets.sources import MOST_EXAMPLES
from edgetrain.datasets.splits import Split, settle
from edgetrain.errors import DataFileInvalid
from edgetrain.text.remarks import Remarks

#: Number of clients for images without an owner; there are more if each would have too many, fewer if each would have only one.
CLIENTS: Final = 10
NOT_THERE: Final = "Skipped images that are not in the folder"
TWICE: Final = "Skipped duplicate annotations"
NO_BOXES: Final = "Skipped the {split} split, because it has no boxes"
NO_TRAINING: Final = "Gave other clients the test and validation images of cameras without training images"


@dataclass(frozen=True, slots=True)
class FoundPicture:
    """An existing image: `path` is relative to the data set's folder, `size` in bytes, `width` and `height` as annotated (0: none)."""

    id: int
    name: str
    path: str
    size: int
    client: str
    width: int
    height: int
    split: Split


def find_pictures(
    subsets: Sequence[Subset], annotations: Annotations, folder: Path, clients: int | None, remarks: Remarks
) -> tuple[list[FoundPicture], Annotations]:
    """Return the images that exist, client by client and split by split, and their objects: `image` is then the image's position.

    `annotations` are those of all subsets (`joined`). With `clients`, images are spread over that many clients, whoever owns them.

    Raises:
        DataFileInvalid: no image of a subset exists, there is no training split, or there are more clients than images.
    """
    sizes = [len(subset.content.images) for subset in subsets]
    with_boxes = set(np.unique(np.repeat([subset.split for subset in subsets], sizes)[annotations["image"]]).tolist())
    found: list[FoundPicture] = []
    rows: list[int] = []
    for subset, size in zip(subsets, sizes, strict=True):
        if subset.split in with_boxes:
            rows += _add_existing(subset, folder, found, remarks, one_of_several=len(subsets) > 1)
        elif subset.split is Split.TRAINING:
            raise DataFileInvalid(f"the training images in {subset.folder} have no boxes: expected their annotations")
        else:
            remarks.state(NO_BOXES.format(split=subset.split))
            rows += [-1] * size
    if len({picture.id for picture in found}) < len(found):
        found = [replace(picture, id=number) for number, picture in enumerate(found, 1)]
    splits = settle([one.split for one in found], _contents(found, folder), [one.path for one in found], remarks)
    used = {place: replace(found[place], split=split) for place, split in enumerate(splits) if split is not None}
    for place, client in zip(list(used), _owners(list(used.values()), clients, remarks), strict=True):
        used[place] = replace(used[place], client=client)
    order = sorted(used, key=lambda place: (used[place].client, used[place].split, used[place].id))
    moved = _moved(annotations, np.array(rows, np.int32), order, len(found))
    once = each_once(moved)
    if len(once) < len(moved):
        remarks.add(TWICE, "with the same box", len(moved) - len(once))
    return [used[place] for place in order], once


def check_clients(pictures: Sequence[FoundPicture], most: int = MOST_EXAMPLES) -> None:
    """Check that no client has too many images.

    Raises:
        DataFileInvalid: one has; the message says how many clients are needed.
    """
    client, count = Counter(picture.client for picture in pictures).most_common(1)[0]
    if count > most:
        enough = -(-len(pictures) // most)
        raise DataFileInvalid(
            f"client {client} has {count:,} images: expected at most {most:,}; split them with --clients {enough} or more"
        )


def _add_existing(
    subset: Subset, folder: Path, found: list[FoundPicture], remarks: Remarks, *, one_of_several: bool
) -> list[int]:
    """Append a subset's existing images to `found`, each with its camera or folder as `client`. Return each image's position (-1: none).

    Images with the same file are one image. Images of several subsets are named by their paths, because their names may be the same.
    """
    images = subset.content.images
    paths = [path_of(image.name) for image in images]
    finder = PictureFolder(subset.folder, shared_folder(paths))
    below = _relative(subset.folder, folder)
    places: dict[tuple[str, str], int] = {}
    rows = []
    for image, path in zip(images, paths, strict=True):
        file = finder.find(path) if path else None
        if file is None:
            remarks.add(NOT_THERE, image.name or f"image {image.id}")
            rows.append(-1)
            continue
        rows.append(places.setdefault((file[0], image.original_name), len(found)))
        if rows[-1] == len(found):
            whole, owner = posixpath.join(below, file[0]), image.camera or finder.folder_of(file[0])
            name = whole if one_of_several else image.name
            found.append(FoundPicture(image.id, name, whole, file[1], owner, image.width, image.height, subset.split))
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


def _contents(pictures: Sequence[FoundPicture], folder: Path) -> list[Hashable]:
    """Return values that are equal for images of different splits with the same bytes. Only files of equal size are read."""
    splits = Counter(size for size, _ in {(picture.size, picture.split) for picture in pictures})
    return [_digest(folder / picture.path) if splits[picture.size] > 1 else picture.path for picture in pictures]


def _digest(path: Path) -> Hashable:
    try:
        with path.open("rb") as opened:
            return hashlib.file_digest(opened, "sha256").digest()
    except OSError:  # the image is reported when its header is read
        return path


def _owners(pictures: Sequence[FoundPicture], clients: int | None, remarks: Remarks) -> list[str]:
    """Return the client of each image; `client` is its camera or folder so far, or empty. Every client has training images."""
    training = [picture for picture in pictures if picture.split is Split.TRAINING]
    if clients is not None:
        _check_enough(clients, len(training), draws_tests=clients > 1 and len(training) == len(pictures))
    called = client_ids((one.client for one in training if one.client), remarks) if clients is None else {}
    owners = [called.get(picture.client, "") for picture in pictures]
    nobodys: dict[Split, list[int]] = {split: [] for split in Split}
    for place in sorted(range(len(pictures)), key=lambda place: pictures[place].id):
        picture = pictures[place]
        if not picture.client and picture.split is not Split.TRAINING:  # a split may have only one camera's folder
            owners[place] = called.get(posixpath.basename(posixpath.dirname(picture.path)), "")
        if not owners[place]:
            nobodys[picture.split].append(place)
            if picture.client and clients is None:
                remarks.add(NO_TRAINING, picture.client)
    spare = len(nobodys[Split.TRAINING])
    enough = max(CLIENTS, -(-sum(map(len, nobodys.values())) // MOST_EXAMPLES))
    count = clients or max(1, min(enough, spare // 2))
    names = [f"client-{number:03d}" for number in range(count)] if spare else sorted(called.values())
    for places in nobodys.values():
        for place, client in zip(places, spread(len(places), names), strict=True):
            owners[place] = client
    return owners


def _check_enough(clients: int, pictures: int, *, draws_tests: bool) -> None:
    if draws_tests and 2 * clients > pictures:
        raise DataFileInvalid(
            f"{clients} clients are too many for {pictures} images: expected at least two images per client, one of them for the test set"
        )
    if clients > pictures:
        raise DataFileInvalid(
            f"{clients} clients are too many for {pictures} training images: expected at least one per client"
        )


def _moved(annotations: Annotations, rows: npt.NDArray[np.int32], order: Sequence[int], pictures: int) -> Annotations:
    """Sort objects by their images' positions, and leave out those without an image."""
    places = np.full(pictures + 1, -1, np.int32)
    places[list(order)] = np.arange(len(order))
    image = places[rows[annotations["image"]]]
    wanted = np.argsort(image, kind="stable")[np.count_nonzero(image < 0) :]
    moved = annotations[wanted]
    moved["image"] = image[wanted]
    return moved
