"""Helpers that the readers of Pascal VOC and YOLO share (`voc*.py` and `yolo*.py` in this folder).

Both formats annotate images with boxes. They have a small label file for each image, and may have a list of images for
each *split*: training, validation or test. `TextFiles` reads such files in any encoding. `LabelledImages` collects
their objects in the form that COCO's reader returns, so that later code handles all three formats alike.

A *remark* reports something that was skipped or guessed, and does not stop the reading. `Remarks` makes one sentence of
each, with a count and the names of files.
"""

import io
import os
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path
from typing import Final

import numpy as np

from edgetrain.common.bounded_reads import read_bounded_file
from edgetrain.common.text.decoding import check_encoding, check_text, describe_guess, detect_encoding, is_unicode
from edgetrain.common.text.numbers import number_in
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.common.text.values import number_of
from edgetrain.datasets.boxes.annotations import AnnotationTable, BoxNumbers
from edgetrain.datasets.boxes.coco_file import Category, CocoFile, Image
from edgetrain.datasets.boxes.subsets import Subset
from edgetrain.datasets.splits import WORDS, Split, split_name
from edgetrain.errors import DataFileInvalid

#: Extensions of the images that can be read, and of all images: the others are found too,
#: so that a remark can name the reason.
READABLE: Final = frozenset({".jpg", ".jpeg", ".jpe", ".jfif", ".png"})
IMAGE_SUFFIXES: Final = READABLE | {".bmp", ".gif", ".tif", ".tiff", ".webp", ".heic", ".avif"}
#: Largest file of annotations or list of images.
MAX_BYTES: Final = 256 * 2**20
NO_SPLIT: Final = "Skipped images that are in none of the splits"

#: An object's class, its box (x, y, width, height), and whether it is ignored in training. x and y are the top left
#: corner. The numbers are pixels in Pascal VOC, and fractions of the image in YOLO.
Labelled = tuple[str, BoxNumbers, bool]


class TextFiles:
    """Reads the text files of a data set, and collects the remarks about it.

    Args:
        folder: The data set's folder.
        encoding: The user's encoding for files that are not Unicode.
        known: Words that the files may have, such as the classes. They help to detect an encoding.
    """

    def __init__(self, folder: Path, encoding: str | None, known: Collection[str]) -> None:
        self.folder = folder
        self.remarks = Remarks()
        self._encoding = encoding
        self._known = known

    def remark(self, remark: str, path: Path) -> None:
        """Count a file in a remark, under its path in the data set."""
        self.remarks.add(remark, str(path.relative_to(self.folder) if path.is_relative_to(self.folder) else path))

    def body(self, file: Path) -> bytes:
        """Return a file's bytes.

        Raises:
            DataFileInvalid: it cannot be read, or is too large.
        """
        try:
            if file.stat().st_size > MAX_BYTES:
                raise DataFileInvalid(f"{file} is too large for annotations: expected at most {MAX_BYTES >> 20} MB")
            return read_bounded_file(file, MAX_BYTES)  # a pipe has no size
        except OSError as error:
            raise DataFileInvalid(f"{file} cannot be read: {error.strerror or error}") from error

    def decode(self, file: Path, body: bytes, declared: str | None = None) -> str:
        """Decode a file's bytes in the detected encoding. The user's or the `declared` one replaces a guess.

        `declared` is the encoding that the file itself names.

        Raises:
            DataFileInvalid: the bytes are not text.
        """
        name = detect_encoding(io.BytesIO(body), self._known)
        named = self._encoding or declared
        if named is not None and not (name and is_unicode(name)):
            name = check_encoding(named, str(file))
        if name is None:
            raise DataFileInvalid(f"{file} is binary: expected text")
        check_text(io.BytesIO(body), str(file), name, f", or use {option('encoding')} to change it")
        if named is None and not is_unicode(name):
            self.remark(describe_guess(name), file)
        return body.decode(name)

    def text(self, file: Path) -> str:
        """Return a file's text.

        Raises:
            DataFileInvalid: see `body` and `decode`.
        """
        return self.decode(file, self.body(file))

    def entries(self, file: Path) -> list[str]:
        """Return the lines of a list without quotes, comments and empty lines."""
        lines = (line.strip().strip('"').strip() for line in self.text(file).splitlines())
        return [line for line in lines if line and not line.startswith("#")]


class LabelledImages:
    """Collects images with their objects, and returns them as one subset for each split."""

    def __init__(self) -> None:
        # For each split: its images as (id, path, (width, height)), and their objects. The ids count from 1 across all
        # splits, and `_count` is the last one.
        self._images: dict[Split, list[tuple[int, Path, tuple[int, int]]]] = {}
        self._tables: dict[Split, AnnotationTable] = {}
        self._count = 0
        #: The names of the objects' classes -> their numbers, in the order of their first use.
        self.names: dict[str, int] = {}

    def add(self, split: Split, image: Path, size: tuple[int, int], objects: Iterable[Labelled]) -> None:
        """Add an image with its objects. `size` is the width and height in its label file; 0 stands for unknown."""
        if split not in self._tables:
            self._images[split] = []
            self._tables[split] = AnnotationTable()
        for name, box, ignored in objects:
            number = self.names.setdefault(name, len(self.names))
            # These formats give an object neither an id (-1) nor an area (0.0). The second argument is the image's
            # position in its split. An ignored object is stored like COCO's crowds; `drawn` would mean an outline.
            self._tables[split].add(-1, len(self._images[split]), number, box, 0.0, crowd=ignored, drawn=False)
        self._count += 1
        self._images[split].append((self._count, image, size))

    def subsets(self, classes: Sequence[str]) -> list[Subset]:
        """Return one subset for each split: the images' common folder, and what a COCO file would say about them.

        `classes` has all of `names`, and perhaps more. Its order becomes that of the categories.
        """
        categories = tuple(Category(name, None) for name in classes)
        places = {name: place for place, name in enumerate(classes)}
        # This maps the numbers in the order of first use, which the tables have, to positions in `classes`.
        numbers = np.array([places[name] for name in self.names], np.int32)
        subsets = []
        for split, listed in sorted(self._images.items()):
            folder = Path(os.path.commonpath({path.parent for _, path, _ in listed}))
            # The empty string is the image's `camera`, an extension of COCO that names its client.
            images = [Image(id_, path.relative_to(folder).as_posix(), *size, "") for id_, path, size in listed]
            annotations = self._tables[split].annotations()
            annotations["category"] = numbers[annotations["category"]]
            subsets.append(Subset(split, folder, CocoFile(categories, images, annotations)))
        return subsets


def absolute(path: Path) -> Path:
    """Return an absolute path without `..`.

    Symbolic links are not resolved, because labels are found by the names of the images' folders.
    """
    return Path(os.path.normpath(path.absolute()))


def is_image(file: Path) -> bool:
    """Return whether a file has the extension of an image."""
    return file.suffix.lower() in IMAGE_SUFFIXES


def recognise_split_list(file: Path) -> Split | None:
    """Return the split of a list such as `train.txt` or `val2017.txt`, or None for others, as `cat_train.txt`."""
    words = [word for word in split_name(file.stem) if not word.isdecimal() and word != "list"]
    return WORDS.get(words[0]) if len(words) == 1 and file.suffix.lower() == ".txt" else None


def coordinate(text: str) -> float | None:
    """Parse a number with a decimal point or comma, or return None if the text is not a finite number."""
    number = number_of(text)
    # The text must have a digit, because `number_in` would also accept words such as `true`.
    if number is None and any(map(str.isdecimal, text)):
        return number_in(text, "," if "," in text else ".")
    return number
