"""Find the images of each split of a YOLO data set, and their label files.

A label file has its image's name, with the ending `.txt`. Darknet keeps it next to the image, and Ultralytics in a
folder `labels` that mirrors `images`. `yolo_config.py` reads the description, such as `data.yaml`, that may name the
splits.

A *split* is the training, validation or test part. A *list* is a text file with one image's path in each line.
`TextFiles` reads such files, knows the data set's `folder`, and collects the `remarks` that the user gets about skipped
files. `Places` finds a path that may have been written on another machine. `plain` gives the normalised form of a name,
without letter case or extra spaces.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from edgetrain.common.text.folders import files_below, files_in
from edgetrain.common.text.names import plain
from edgetrain.datasets.boxes.image_folder import Places, normalise_path
from edgetrain.datasets.boxes.image_splits import NOT_THERE
from edgetrain.datasets.boxes.label_files import IMAGE_SUFFIXES, NO_SPLIT, TextFiles, is_image, recognise_split_list
from edgetrain.datasets.boxes.yolo_config import YoloConfig, is_list_of_classes
from edgetrain.datasets.splits import FolderSplits, Split, recognise_split
from edgetrain.errors import DataFileInvalid

#: The word in a folder's name that is replaced to get the folder of the labels, and its replacements.
IMAGES: Final = re.compile(r"(?<![a-z])(?:(?:jpeg)?images?|imgs?)(?![a-z])", re.IGNORECASE)
LABELS: Final = ("labels", "Labels", "LABELS", "label", "annotations", "Annotations")
MISSING_SPLIT: Final = "Skipped folders or lists of the {split} split that have no images"
NO_LABELS: Final = "Skipped images in folders without label files"

Splits = dict[Split, list[Path]]


class LabelFiles:
    """The label files for images: in `labels` where the image's path has `images`, or else next to the image."""

    def __init__(self) -> None:
        self._by_folder: dict[Path, dict[str, Path]] = {}
        self._used = set[Path]()

    def claim(self, image: Path) -> Path | None:
        """Return an image's label file, and count it as used."""
        files = self.for_folder(image.parent)
        # The last form finds a label file that keeps the image's ending, such as `a.jpg.txt`.
        file = files.get(image.stem) or files.get(plain(image.stem)) or files.get(plain(image.name))
        if file is not None:
            self._used.add(file)
        return file

    def for_folder(self, folder: Path) -> dict[str, Path]:
        """Return the label files for a folder of images, by their names without `.txt`, as they are and normalised.

        The result is empty if the folder's images have no label files.
        """
        if folder not in self._by_folder:
            files = [file for place in (folder, *_label_folders(folder)) for file in files_in(place, {".txt"})]
            images = {plain(name) for one in files_in(folder, IMAGE_SUFFIXES) for name in (one.stem, one.name)}
            files = [file for file in files if not _is_other_text(file, images)]
            # Of two files with one name, the later wins, which is the one in the folder of labels.
            self._by_folder[folder] = {plain(file.stem): file for file in files} | {file.stem: file for file in files}
        return self._by_folder[folder]

    def list_unused(self) -> list[Path]:
        """Return the label files for the folders so far that `claim` never returned."""
        return sorted({file for files in self._by_folder.values() for file in files.values()} - self._used)


def find_splits(config: YoloConfig, files: Sequence[Path], labels: LabelFiles, texts: TextFiles) -> Splits:
    """Return each split's images.

    The description decides, or else lists such as `train.txt`, or else the names of folders. `files` are those below
    the data set's folder; none are needed if the description names the training images.

    Raises:
        DataFileInvalid: the training images do not exist.
    """
    images = [file for file in files if is_image(file)]
    lists = [] if config.splits else [file for file in files if _is_list(file, texts)]
    if config.splits:
        splits = _read_configured_splits(config, texts)
    elif lists:
        splits = defaultdict(list)
        for file in lists:
            splits[recognise_split_list(file) or Split.TRAINING] += _list_images(file, [texts.folder], texts)
    else:
        splits = {}
    # Without listed training images, the names of folders decide about the images that no list has.
    if Split.TRAINING not in splits:
        listed = {image for of_split in splits.values() for image in of_split}
        for split, of_split in _by_folders([one for one in images if one not in listed], labels, texts).items():
            # A split that has a list keeps exactly its listed images.
            splits.setdefault(split, of_split)
    used = {image for of_split in splits.values() for image in of_split}
    if not images:  # the data set's folder was not listed, so look for unused images only next to the used ones
        images = [file for folder in sorted({one.parent for one in used}) for file in files_in(folder, IMAGE_SUFFIXES)]
    for image in images:
        if image not in used:
            texts.remark(NO_SPLIT if labels.for_folder(image.parent) else NO_LABELS, image)
    return {split: sorted(set(splits[split])) for split in sorted(splits)}


def _read_configured_splits(config: YoloConfig, texts: TextFiles) -> Splits:
    """Return the images of the folders and lists that the description names. Only training images must exist."""
    here = config.file.parent
    # `config.base` is the description's `path`. It may be from another machine, so the description's own folder and the
    # one above are tried too.
    base = Places([here, here.parent]).find(config.base) if config.base else None
    folders = [base, here] if base is not None and base.is_dir() else [here]
    splits: Splits = defaultdict(list)
    for split, names in config.splits.items():
        for name in names:
            found = _locate_split(name, folders) or _locate_split(name, [here.parent])
            images = [] if found is None else list(_list_images(found, [*folders, here.parent], texts))
            if not images and split is Split.TRAINING:
                what = "does not exist" if found is None else "has no existing images"
                raise DataFileInvalid(
                    f"{config.file}: train is {name!r}, which {what}: expected a folder or a list of images, "
                    f"relative to {here}"
                )
            if not images:
                texts.remarks.add(MISSING_SPLIT.format(split=split), name)
            splits[split] += images
    return splits


def _locate_split(name: str, folders: Sequence[Path]) -> Path | None:
    """Return a split's folder or list. Another folder `images` is not taken for a missing `test/images`."""
    found = Places(folders).find(name)
    # `Places` also tries a path without its first parts. So if its last two parts name a split, those of the result
    # must have that name too.
    needed = {plain(part) for part in normalise_path(name).split("/")[-2:] if recognise_split(part) is not None}
    if found is None or (needed and needed.isdisjoint(map(plain, found.parts[-2:]))):
        return None
    return found


def _list_images(path: Path, folders: Sequence[Path], texts: TextFiles) -> Iterator[Path]:
    """Yield the images below a folder, or the existing ones that a list names; its paths may begin in `folders`."""
    if path.is_dir():
        yield from filter(is_image, files_below(path))
        return
    places = Places([path.parent, *folders])
    for entry in texts.entries(path):
        image = places.find(entry)
        if image is not None and is_image(image):
            yield image
        else:
            texts.remarks.add(NOT_THERE, entry)


def _by_folders(images: Sequence[Path], labels: LabelFiles, texts: TextFiles) -> Splits:
    """Return the images of folders that have label files, by the split that their folder names.

    If no folder names the training split, the images without a split are taken for it.
    """
    splits: dict[Split | None, list[Path]] = defaultdict(list)
    folders = FolderSplits(texts.folder)
    for image in images:
        if labels.for_folder(image.parent):
            splits[folders.find_split(image.parent)].append(image)
    if None in splits:
        splits.setdefault(Split.TRAINING, splits[None])
    return {split: of_split for split, of_split in splits.items() if split is not None}


def _label_folders(folder: Path) -> list[Path]:
    """Return the existing folder that has `labels` in place of a folder's last `images`, if there is one."""
    parts = folder.parts
    for place in reversed(range(len(parts))):
        for word in LABELS if IMAGES.search(parts[place]) else ():
            other = Path(*parts[:place], IMAGES.sub(word, parts[place]), *parts[place + 1 :])
            if other.is_dir():
                return [other]
    return []


def _is_list(file: Path, texts: TextFiles) -> bool:
    """Return whether a file lists a split's images. Its name is not enough: `test1.txt` may label `test1.jpg`."""
    return recognise_split_list(file) is not None and any(is_image(Path(entry)) for entry in texts.entries(file))


def _is_other_text(file: Path, images: set[str]) -> bool:
    """Return whether a file is a list of classes, or a notice.

    A file with the name of one of the `images` is never a notice.
    """
    is_notice = file.stem.lower().startswith(("readme", "license", "licence")) and plain(file.stem) not in images
    return is_notice or is_list_of_classes(file)
