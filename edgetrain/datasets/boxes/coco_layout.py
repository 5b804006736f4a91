"""Find the COCO file of each split in a folder, and the folder with its images.

A COCO file is JSON that lists images by their paths, with the boxes of their objects. A *split* is a data set's own
training, validation or test part. Tools arrange these files and the images in many ways, so when `coco.py` gets only a
folder, it calls `annotation_files`, and then `folder_of_images` for each file.

Names are compared by their words: `split_name` cuts `instances_train2017` into `instances`, `train` and `2017`, and has
nothing to do with splits. `recognise_split` returns the split whose word (one of `WORDS`) is in a name.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from edgetrain.common.text.folders import files_below, folders_in
from edgetrain.common.text.names import listed
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.boxes.coco_file import Image
from edgetrain.datasets.boxes.formats import COCO, format_of_file, refusal
from edgetrain.datasets.boxes.image_folder import TRIED, ImageFolder, find_common_folder, normalise_path
from edgetrain.datasets.splits import WORDS, FolderSplits, Split, recognise_split, split_name
from edgetrain.errors import DataFileInvalid

#: Words in the names of folders that hold images.
IMAGE_NAMES: Final = frozenset({"images", "image", "imgs", "img", "jpegimages", "pictures", "photos", "data"})
#: Words in the usual names of COCO files, apart from those for splits.
ANNOTATIONS: Final = frozenset({"instances", "annotations", "coco"})
#: The heading under which the import lists the JSON files that it has not read.
OTHER_FILES: Final = "Skipped other JSON files"


def annotation_files(folder: Path, remarks: Remarks) -> dict[Split, Path]:
    """Return the COCO file of each split. The name of a file, or else of its folder, gives its split.

    The JSON files that are not chosen are added to `remarks`, which the user sees at the end of the import.

    Raises:
        DataFileInvalid: there is no COCO file, or a split has several.
    """
    files = [file for file in files_below(folder) if file.suffix.lower() == ".json"]
    by_split: dict[Split | None, list[Path]] = {}
    folders = FolderSplits(folder)
    for file in files:
        # The format is recognised by the beginning of the content, and is None if that fits no known format.
        known = format_of_file(file)
        if known is COCO or (known is None and _has_usual_name(file)):
            split = recognise_split(file.stem)
            by_split.setdefault(folders.find_split(file.parent) if split is None else split, []).append(file)
    if not by_split:
        raise refusal(
            folder, COCO, "has no COCO file: expected one such as train.json or annotations/instances_train.json"
        )
    unnamed = by_split.pop(None, [])
    # Files whose names show no split are the training split, unless a file is named for that.
    if Split.TRAINING not in by_split and unnamed:
        by_split[Split.TRAINING] = unnamed
    chosen = {split: _only(folder, by_split[split]) for split in Split if split in by_split}
    for file in files:
        if file not in chosen.values():
            remarks.add(OTHER_FILES, file.relative_to(folder).as_posix())
    return chosen


def folder_of_images(file: Path, split: Split, images: Sequence[Image], top: Path) -> Path:
    """Return the folder in which the paths of a COCO `file`'s `images` begin.

    Each likely folder at or below `top` is tried with an even sample of at most `TRIED` images, and the one that has
    the most of them wins. If none has any, `top` is returned.
    """
    paths = [normalise_path(image.name) for image in images]
    # The paths may begin with folders of another machine. `ImageFolder` drops the part of `shared` that is missing.
    shared = find_common_folder(paths)
    stride = -(-len(paths) // TRIED)  # rounded up
    sample = [path for path in paths[::stride] if path]

    def count(folder: Path) -> int:
        finder = ImageFolder(folder, shared)
        return sum(finder.find(path) is not None for path in sample)

    # The folders from the file's own up to `top`. Of equally good candidates, `max` takes the first, which is the
    # nearest and most specific.
    bases = [folder for folder in file.parents if folder.is_relative_to(top)] or [top]
    candidates = [folder for base in bases for folder in _candidates(base, split, set(split_name(file.stem)))]
    best = max(candidates, key=count)
    return best if count(best) else top


def _has_usual_name(file: Path) -> bool:
    """Return whether a file is named like a COCO file.

    It is read even if it is damaged, because skipping it would lose a split.
    """
    words = [word for word in split_name(file.stem) if not word.isdecimal()]
    return bool(words) and all(word in WORDS or word in ANNOTATIONS for word in words)


def _only(folder: Path, files: list[Path]) -> Path:
    """Choose the file with boxes among the COCO files of one split, or raise `DataFileInvalid` if several remain.

    Files named `instances` are preferred, because COCO also has files with captions and keypoints. Then those without
    `trainval` are preferred, because that repeats `train`.
    """
    files = [file for file in files if "instances" in split_name(file.stem)] or files
    files = [file for file in files if "trainval" not in split_name(file.stem)] or files
    if len(files) > 1:
        names = listed([file.relative_to(folder).as_posix() for file in files])
        raise DataFileInvalid(
            f"{folder} has several COCO files for the same split ({names}): "
            "expected train, val or test in the name of one file each, or choose a file with --coco FILE --images DIR"
        )
    return files[0]


def _candidates(base: Path, split: Split, words: set[str], depth: int = 2) -> Iterator[Path]:
    """Yield the folders that may have a split's images, the most specific first.

    An example of that order is `train2017`, `train/images`, `images`, and `base` itself. `words` are those in the name
    of the split's COCO file, and `depth` is the number of levels below `base` that are searched.
    """
    if depth:
        folders = folders_in(base)
        # The folders named for this split. Those whose words are all in the file's name come first, so that
        # `instances_train2017.json` prefers `train2017` to `train2014`.
        of_split = sorted(
            (folder for folder in folders if recognise_split(folder.name) is split),
            key=lambda folder: not words.issuperset(split_name(folder.name)),
        )
        general = [
            one
            for one in folders
            if recognise_split(one.name) is None and IMAGE_NAMES.intersection(split_name(one.name))
        ]
        # CVAT names a file and its folder after their subset, which may have any name:
        # instances_default.json, images/default.
        named = [one for one in folders if recognise_split(one.name) is None and words.issuperset(split_name(one.name))]
        for folder in dict.fromkeys((*of_split, *named, *general)):
            yield from _candidates(folder, split, words, depth - 1)
    yield base
