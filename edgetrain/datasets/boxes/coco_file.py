"""Read the relevant parts of a COCO file, in the variants that programs write.

T.-Y. Lin et al.: "Microsoft COCO: Common Objects in Context" (ECCV 2014);
`images`, `annotations` and `categories` are used.

The file refers to images and categories by ids, which may be numbers or text (`Key`). The result refers to them by
their positions in its lists. The code calls an image's position its *row*, and a category's its *column*. An *object*
is an annotation with a box, and a record in the structured array `Annotations`.
"""

from collections import deque
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain.common.text.json_reading import read_entries, read_member
from edgetrain.common.text.remarks import Remarks
from edgetrain.common.text.values import flag_of, number_of, whole_of
from edgetrain.datasets.boxes.annotations import MAX_COORDINATE, Annotations, AnnotationTable, read_box
from edgetrain.datasets.boxes.checks import EXPECTED as PIXELS
from edgetrain.datasets.boxes.formats import COCO, format_of_file
from edgetrain.errors import DataFileInvalid

EXPECTED: Final = "expected a COCO file with images, annotations and categories"
#: The fields of an entry that are kept.
OF_CATEGORIES: Final = frozenset({"id", "name", "supercategory"})
OF_IMAGES: Final = frozenset({"id", "file_name", "original_name", "coco_url", "width", "height", "camera"})
OF_ANNOTATIONS: Final = frozenset(
    {"id", "image_id", "category_id", "bbox", "iscrowd", "segmentation", "attributes", "rotation", "area"}
)
NO_BOX: Final = "Skipped annotations without a box"
NO_IMAGE: Final = "Skipped annotations of images that the file does not list"

#: Ids below this fit into int64, and are stored as numbers.
MAX_ID: Final = 2**63
Key = int | str
#: The position of each id. None, which stands for a missing id, may be looked up, but is never a key.
Places = Mapping[Key | None, int]


@dataclass(frozen=True, slots=True)
class Category:
    """An entry of `categories`. `group` is its supercategory, or None if the entry lacks that field."""

    name: str
    group: str | None


@dataclass(frozen=True, slots=True)
class Image:
    """An entry of `images`; missing fields are 0 or empty.

    `camera` is an extension of COCO that names the client to which the image belongs.
    Edgetrain's own files name an image by its content hash. `original_name` distinguishes two with the same content.
    """

    id: int
    name: str
    width: int
    height: int
    camera: str
    original_name: str = ""


@dataclass(frozen=True)
class CocoFile:
    """The content of a file: categories sorted by id, images and objects in the file's order."""

    categories: tuple[Category, ...]
    images: list[Image]
    annotations: Annotations


def read_coco(file: Path, remarks: Remarks) -> CocoFile:
    """Read a file; `remarks` collect what is left out.

    Raises:
        DataFileInvalid: it is not a COCO file, or is ambiguous.
    """
    reader = _Reader(file, remarks)
    categories, columns = reader.categories()
    images, rows = reader.images()
    return CocoFile(categories, images, reader.annotations(rows, columns))


class _Reader:
    """Reads the three lists of one file, each separately, and with only the fields that are used."""

    def __init__(self, file: Path, remarks: Remarks) -> None:
        self._file = file
        self._remarks = remarks

    def categories(self) -> tuple[tuple[Category, ...], Places]:
        """Return the categories sorted by id, and the position of each id."""
        by_id: dict[Key, Category] = {}
        for key, entry in self._entries("categories", OF_CATEGORIES):
            name = entry.get("name")
            if not isinstance(name, str | int) or not str(name).strip():
                raise self._wrong(f"category {key} has the name {name!r}: expected text")
            group = str(entry["supercategory"] or "") if "supercategory" in entry else None
            category = Category(str(name).strip(), group)
            if by_id.setdefault(key, category) != category:
                raise self._wrong(f"two categories have the id {key}: expected one")
        # Numeric ids come before those that are text, because Python cannot compare the two.
        order = sorted(by_id, key=lambda key: (isinstance(key, str), key))
        return tuple(by_id[key] for key in order), {key: place for place, key in enumerate(order)}

    def images(self) -> tuple[list[Image], Places]:
        """Return the images, and the position of each id."""
        images: list[Image] = []
        rows: dict[Key | None, int] = {}
        for key, entry in self._entries("images", OF_IMAGES):
            name = entry.get("file_name") or entry.get("coco_url")
            image = Image(
                id=key if isinstance(key, int) else len(images) + 1,
                name=name if isinstance(name, str) else "",
                width=_read_side(entry.get("width")),
                height=_read_side(entry.get("height")),
                camera=str(entry.get("camera") or ""),
                original_name=str(entry.get("original_name") or ""),
            )
            # This is true for a new id. An entry that repeats an id is accepted only if it describes the same image.
            if rows.setdefault(key, len(images)) == len(images):
                images.append(image)
            elif images[rows[key]] != image:
                raise self._wrong(
                    f"two images have the id {key}, {images[rows[key]].name!r} and {name!r}: expected one"
                )
        if any(isinstance(key, str) for key in rows):  # in this case all images get new ids
            images = [replace(image, id=number) for number, image in enumerate(images, 1)]
        return images, rows

    def annotations(self, rows: Places, columns: Places) -> Annotations:
        """Return the annotations that have a box and belong to an image.

        `rows` has the position of each image's id, and `columns` that of each category's id.
        """
        table = AnnotationTable()
        # The rows of the images that have an object, and the ids of images that the file does not list.
        annotated = set[int]()
        unknown = set[Key | None]()
        for entry in read_entries(self._file, "annotations", OF_ANNOTATIONS):
            if not isinstance(entry, dict):
                raise self._wrong(f"an annotation is {entry!r}: expected an object with image_id, category_id and bbox")
            image = _key(entry.get("image_id"))
            where = f"annotation {entry.get('id')}"
            row = rows.get(image)
            column = columns.get(_key(entry.get("category_id")))
            # Without a `bbox`, this is the box around the annotation's outline (`segmentation`).
            box = read_box(entry)
            crowd = flag_of(entry.get("iscrowd"))
            id_ = _key(entry.get("id"))
            if row is None:
                unknown.add(image)
                self._remarks.add(NO_IMAGE, f"image {image}")
            elif column is None:
                known = ", ".join(map(str, list(columns)[:20]))
                raise self._wrong(
                    f"{where}: category {entry.get('category_id')!r} does not exist: expected one of {known}"
                )
            elif crowd is None:
                raise self._wrong(f"{where}: iscrowd is {entry['iscrowd']!r}: expected 0 or 1")
            elif box is None:
                self._remarks.add(NO_BOX, where)
            else:
                annotated.add(row)
                # With -1 for any object, the table numbers all objects anew.
                number = id_ if isinstance(id_, int) and 0 <= id_ < MAX_ID else -1
                # The area only serves to check the form of `bbox` below, so it is not kept for a box around an outline.
                area = number_of(entry.get("area")) if entry.get("bbox") else None
                table.add(number, row, column, box, area or 0.0, crowd=crowd, drawn=bool(entry.get("segmentation")))
        self._refuse_moved(rows, annotated, unknown)
        # Some programs write a box's corners in place of (x, y, width, height). `corners` counts the boxes whose area
        # fits only that reading, and `others` the remaining ones with a known area.
        corners, others = table.corners()
        if corners > others:
            raise self._wrong(f"{corners:,} boxes have the area of [xmin, ymin, xmax, ymax]: {PIXELS}")
        return table.annotations()

    def _refuse_moved(self, rows: Places, annotated_rows: set[int], unknown: set[Key | None]) -> None:
        """Refuse annotations whose image ids are all off by one, because nearly all would go to the wrong image."""
        if not unknown or not all(isinstance(key, int) for key in (*rows, *unknown)):
            return
        keys = np.fromiter(rows, np.int64, len(rows))
        # These are all image ids that annotations refer to. They count as shifted if they are more than half as many as
        # the images, and all exist after adding or subtracting 1.
        annotated = np.union1d(keys[sorted(annotated_rows)], np.array(list(unknown), np.int64))
        for moved in (-1, 1):
            if 2 * len(annotated) > len(keys) and np.isin(annotated + moved, keys).all():
                raise self._wrong(
                    f"the images have the ids {keys.min()} to {keys.max()}, but the annotations refer to images "
                    f"{annotated.min()} to {annotated.max()}: expected the same ids in both"
                )

    def _entries(self, part: str, only: Collection[str]) -> Iterator[tuple[Key, Mapping[str, Any]]]:
        """Yield the entries of one of the file's lists with their ids."""
        read = read_member(self._file, part, only)
        place = -1
        entries = deque(read if isinstance(read, list) else ())
        del read
        while entries:  # free each entry after its use, to save memory
            place = place + 1
            entry = entries.popleft()
            key = _key(entry.get("id")) if isinstance(entry, dict) else None
            if key is None:
                raise self._wrong(f"entry {place} of {part} has no id: expected a number")
            yield key, entry
        if place < 0:
            # The list is missing or empty. If the file has another known format, the message names that.
            known = format_of_file(self._file)
            raise self._wrong(
                f"the file has no {part}: {EXPECTED if known is None or known is COCO else known.sentence}"
            )

    def _wrong(self, what: str) -> DataFileInvalid:
        return DataFileInvalid(f"{self._file}: {what}")


def _read_side(value: object) -> int:
    """Return an image's width or height; 0 if it is unknown.

    A huge one is clipped, because it may not fit into a float.
    """
    return min(max(whole_of(value) or 0, 0), MAX_COORDINATE)


def _key(value: object) -> Key | None:
    """Return an id in a normalised form: `7`, `7.0` and `"7"` are the same."""
    # Unlike `isinstance`, this does not take JSON's `true` and `false` for integers.
    if type(value) is int:
        return value
    whole = whole_of(value)
    if whole is not None and abs(whole) < MAX_ID:
        return whole
    return value if isinstance(value, str) and value else None
