"""Find the image and the split of each XML file in a folder of Pascal VOC annotations.

The original layout has `Annotations/`, `JPEGImages/`, and lists of the splits in `ImageSets/Main/`. Exports of other
programs vary all three, and the `<filename>` in an XML file need not be its image's name. So files are matched by their
names and by the words in their folders' names, and not by fixed paths.

`voc.py` calls `match_images`, and then `assign_splits`. A `Split` is training, validation or test, and `FolderSplits`
finds it in the names of a file's folders. A *list* is a text file such as `train.txt`, with one image of a split in
each line. A *stem* is a name without its extension. Names are compared in their `plain` form, which ignores letter case
and extra spaces. `texts` reads the lists, and collects the *remarks*: headings under which the user is shown the files
that were skipped or are doubtful.
"""

import posixpath
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from itertools import product
from pathlib import Path
from typing import Final

from edgetrain.common.text.names import plain
from edgetrain.datasets.boxes.coco_layout import IMAGE_NAMES
from edgetrain.datasets.boxes.image_folder import normalise_path
from edgetrain.datasets.boxes.label_files import READABLE, TextFiles, is_image, recognise_split_list
from edgetrain.datasets.splits import FolderSplits, Split, split_name
from edgetrain.errors import DataFileInvalid

#: Words in the names of folders that distinguish annotations from images, and nothing else.
KINDS: Final = IMAGE_NAMES | {
    "annotations",
    "annotation",
    "annots",
    "anno",
    "ann",
    "labels",
    "label",
    "xml",
    "xmls",
    "voc",
}
#: Words in the names of folders with segmentation masks, which are ignored. An image there counts as a mask only if a
#: photograph elsewhere has its stem, and no XML file of that stem is next to it.
MASKS: Final = frozenset({"segmentation", "mask", "masks", "trimaps"})
#: The folders between a data set's folder and its lists, as in `ImageSets/Main/train.txt`.
LISTS: Final = ("imagesets", "main")
#: The headings of remarks.
OTHER_NAME: Final = "XML files whose <filename> is another image, used for the image with their own name"
NOT_ANNOTATED: Final = "Skipped images without an XML file"
NOT_THERE: Final = "Skipped entries of the splits' lists without an XML file"


def match_images(filenames: Mapping[Path, str], files: Sequence[Path], texts: TextFiles) -> dict[Path, Path]:
    """Return the image of each XML file that has one.

    The image has the XML file's own name, or else the name that the file gives. It is in the corresponding folder, as
    `train/images` is for `train/labels`, or else in any folder that does not name another split.

    Args:
        filenames: The XML files, each with the text of its `<filename>`.
        files: All files of the data set.
        texts: Has the data set's folder, and receives the remarks.

    Raises:
        DataFileInvalid: several images fit a file, or several files an image.
    """
    # `split_name` divides a path into its words; it has nothing to do with a data set's splits.
    words = cache(lambda folder: tuple(split_name(str(folder.relative_to(texts.folder)))))
    # A folder's place is its path without the words of `KINDS`, so `train/images` and `train/labels` have the same.
    place = cache(lambda folder: tuple(word for word in words(folder) if word not in KINDS))
    split = cache(FolderSplits(texts.folder).find_split)
    images = [file for file in files if is_image(file)]
    # Leave out the masks, so that none is taken for the photograph with the same stem.
    masks = {
        one for one in images if MASKS.intersection(words(one.parent)) and one.with_suffix(".xml") not in filenames
    }
    photographs = {plain(one.stem) for one in images if one not in masks}
    images = [one for one in images if one not in masks or plain(one.stem) not in photographs]
    stems = {plain(image.stem) for image in images}
    # Image -> its XML file.
    owners: dict[Path, Path] = {}
    # Four passes, from the most certain rule to the least: in the corresponding folder by the XML file's own stem, and
    # there by its `<filename>`; then the same two in any folder. Each matches only what the earlier ones have left.
    for anywhere, by_filename in product((False, True), repeat=2):
        done = set(owners.values())
        named = defaultdict[tuple[object, str], list[Path]](list)
        for image in images:
            if image not in owners:
                # With `anywhere`, the key's first part is True for all images, so that their folders no longer matter.
                named[anywhere or place(image.parent), plain(image.stem)].append(image)
        for file in (file for file in filenames if file not in done):
            stem = _stem(file.stem)
            written = _stem(filenames[file])
            # An image does not fit if its folder belongs to one split, and the XML file's folder to another.
            fitting = [
                image
                for image in named.get((anywhere or place(file.parent), written if by_filename else stem), ())
                if split(image.parent) is None or split(file.parent) in (None, split(image.parent))
            ]
            if fitting:
                _claim(owners, _only(file, filenames[file], fitting), file)
                # The file's own name has won, although its `<filename>` names another existing image.
                if not by_filename and written != stem and written in stems:
                    texts.remark(OTHER_NAME, file)
    for image in images:
        if image not in owners:
            texts.remark(NOT_ANNOTATED, image)
    return {file: image for image, file in owners.items()}


def assign_splits(images: Mapping[Path, Path], files: Sequence[Path], texts: TextFiles) -> dict[Path, list[Split]]:
    """Return the splits of each XML file. `images` is the result of `match_images`.

    Lists such as `ImageSets/Main/train.txt` decide, or else the names of folders. A list applies to the files below the
    folder that has it, or that has its `ImageSets`. A file may get several splits, or none.

    If no file is in the training split, all files without a split are put there.
    """
    # The lists, by the folder to which they apply. A text file next to an XML file of the same stem belongs to that
    # image, and is not a list.
    lists: dict[Path, list[Path]] = defaultdict(list)
    for file in files:
        if recognise_split_list(file) is not None and file.with_suffix(".xml") not in images:
            lists[_scope(file.parent, texts.folder)].append(file)
    splits: dict[Path, list[Split]] = {}
    for scope, entries in lists.items():
        below = {file: image for file, image in images.items() if file.is_relative_to(scope)}
        if below:
            splits |= _read_split_lists(entries, below, texts)
    folders = FolderSplits(texts.folder)
    for file, image in images.items():
        if file not in splits:
            # The XML file's folder decides, or else the image's. The list is empty if neither names a split.
            splits[file] = [split for one in (file, image) if (split := folders.find_split(one.parent)) is not None][:1]
    if any(Split.TRAINING in entries for entries in splits.values()):
        return splits
    return {file: entries or [Split.TRAINING] for file, entries in splits.items()}


def _read_split_lists(lists: Iterable[Path], images: Mapping[Path, Path], texts: TextFiles) -> dict[Path, list[Split]]:
    """Return the splits of the XML files that the lists name.

    VOC's list `trainval` has both training and validation images. Those that `val` does not name go to training.
    """
    # The XML files by each name that a list may use: the stem of the file or of its image, with or without its folder.
    # The inner dicts are sets that keep their order.
    named: dict[str, dict[Path, None]] = defaultdict(dict)
    for file, image in images.items():
        for path in (file, image):
            named[plain(path.stem)][file] = named[plain(f"{path.parent.name}/{path.stem}")][file] = None
    splits: dict[Path, list[Split]] = defaultdict(list)
    # `trainval` is read last, when the validation images are known.
    for list_ in sorted(lists, key=_is_trainval):
        split = recognise_split_list(list_) or Split.TRAINING
        for entry in texts.entries(list_):
            # An entry is tried whole and then as its first word, each first with its folder and then without.
            names = (_stem(text, parts) for text in (entry, entry.split()[0]) for parts in (2, 1))
            listed = next((named[name] for name in names if name in named), {})
            if not listed:
                texts.remarks.add(NOT_THERE, entry)
            for file in listed:
                if split not in splits[file] and not (_is_trainval(list_) and Split.VALIDATION in splits[file]):
                    splits[file].append(split)
    return splits


def _is_trainval(list_: Path) -> bool:
    return "trainval" in list_.name.lower()


def _scope(folder: Path, top: Path) -> Path:
    """Return the folder to whose files the lists in a folder refer.

    The lists of VOC's other contests, such as `ImageSets/Segmentation`, get their own folder, and so apply to no file.
    """
    while folder != top and folder.name.lower() in LISTS:
        folder = folder.parent
    return folder


def _stem(name: str, parts: int = 1) -> str:
    """Return the `plain` form of a path's last `parts`, without the extension if it is an image's or `.xml`."""
    path = "/".join(normalise_path(name).split("/")[-parts:])
    stem, ending = posixpath.splitext(path)
    return plain(stem if ending.lower() == ".xml" or is_image(Path(path)) else path)


def _claim(owners: dict[Path, Path], image: Path, file: Path) -> None:
    """Record an XML file as that of an image, or raise `DataFileInvalid` if the image has another one."""
    if owners.setdefault(image, file) != file:
        raise DataFileInvalid(f"{owners[image]} and {file} are both for {image}: expected one XML file for each image")


def _only(file: Path, filename: str, images: list[Path]) -> Path:
    """Return the one of the fitting `images` that an XML file is for, or raise `DataFileInvalid` if several remain."""
    # Of several images, prefer one next to the XML file, then one in a readable format, then the one that the file
    # names. A rule that would leave none is skipped.
    name = plain(posixpath.basename(normalise_path(filename)))
    images = [image for image in images if image.parent == file.parent] or images
    images = [image for image in images if image.suffix.lower() in READABLE] or images
    images = [image for image in images if plain(image.name) == name] or images
    if len(images) > 1:
        raise DataFileInvalid(f"{file} may be for {images[0]} or for {images[1]}: expected only one of them")
    return images[0]
