"""Turn an image and its objects into the files of a detector's example, in the layout of `device run --keep`.

`adding.py` calls this when a program gives a device a labelled image, and writes the files into the device's folder of
examples. The layout is YOLO's, in a single folder: `NAME.jpg`, `NAME.txt` with a line for each object, and the list of
classes. A line names its class by the position in that list.
"""

from collections.abc import Sequence
from numbers import Real
from pathlib import Path
from typing import Any, Final

from edgetrain.clients.device.keeping import CLASSES_FILE, format_yolo_line
from edgetrain.common.text.decoding import decode_unicode
from edgetrain.common.text.folders import files_below
from edgetrain.common.text.names import listed, plain
from edgetrain.datasets.boxes.yolo_config import CONFIGS, is_list_of_classes
from edgetrain.errors import InputInvalid, PictureInvalid, UsageError
from edgetrain.inputs.images.photographs import scale
from edgetrain.models.detection.detections import Detection
from edgetrain.owners.device.example_files import ExampleFiles, name_by_content, read_bytes

EXPECTED: Final = "a list of (class, xmin, ymin, xmax, ymax), in fractions of the image's size"


def are_boxes(labels: Any) -> bool:
    """Return whether labels are a list of objects, each with the name of its class and four numbers."""
    return isinstance(labels, list | tuple) and all(map(_is_box, labels))


def _is_box(one: Any) -> bool:
    match one:
        case [str(), Real(), Real(), Real(), Real()]:
            return True
    return False


def convert_boxes(image: Any, boxes: Any, data: Path, known: Sequence[str]) -> ExampleFiles:
    """Return the files to add to the folder `data`: the list of classes, the label file, and last the image.

    Nothing is written here. The files are named by the image's content, so adding an image again replaces its labels.

    Args:
        image: The image, in a form that `read_bytes` accepts.
        boxes: Its objects, as `EXPECTED` describes them.
        data: The folder of examples.
        known: The classes of the running version. It is empty if no version has arrived, and any class is then
            accepted.

    Raises:
        InputInvalid: the image or an object is invalid.
        UsageError: see `_read_classes`.
    """
    if not are_boxes(boxes):
        raise InputInvalid(f"the labels are not the objects of one image: expected {EXPECTED}")
    try:
        # The result is an upright JPEG of limited size. The boxes are fractions of its size, so scaling leaves them
        # valid.
        body = scale(read_bytes(image))
    except PictureInvalid as error:
        raise InputInvalid(f"the image is invalid: {error}") from error
    names = _read_classes(data, known)
    lines = []
    for name, xmin, ymin, xmax, ymax in boxes:
        if not (0 <= xmin < xmax <= 1 and 0 <= ymin < ymax <= 1 and name.strip()):
            raise InputInvalid(f"an object is {(name, xmin, ymin, xmax, ymax)}: expected {EXPECTED}")
        # `plain` makes the comparison ignore letter case and extra spaces.
        if known and plain(name) not in map(plain, known):
            raise InputInvalid(f"an object has the class {name!r}: expected one of {listed(known)}")
        # A new class goes to the end, so that the numbers in the folder's earlier label files keep their meaning.
        if plain(name) not in map(plain, names):
            names.append(" ".join(name.split()))
        number = [*map(plain, names)].index(plain(name))
        # The score 1.0 is only a placeholder: a YOLO line has none.
        lines.append(format_yolo_line(Detection(number, 1.0, xmin, ymin, xmax, ymax)))
    stem = name_by_content(body)
    classes = "".join(f"{name}\n" for name in names)
    files = {CLASSES_FILE: classes.encode(), f"{stem}.txt": "".join(lines).encode(), f"{stem}.jpg": body}
    return ExampleFiles("yolo", files)


def _read_classes(data: Path, known: Sequence[str]) -> list[str]:
    """Return the classes in the order of their numbers in a folder's label files.

    A folder without a list of classes is taken to use the `known` ones, in their order.

    Raises:
        UsageError: the folder has another layout, or it has files and the classes' numbers are unknown.
    """
    files = [*files_below(data)]
    classes_file = data / CLASSES_FILE
    for file in files:
        # Subfolders, a YOLO configuration or another list of classes show a layout that the new files may not fit.
        if file.parent != data or file.suffix.lower() in CONFIGS or (is_list_of_classes(file) and file != classes_file):
            raise UsageError(
                f"{data} has {file.relative_to(data)}: boxes are only added to a folder with NAME.jpg, NAME.txt and "
                f"{CLASSES_FILE} next to each other. Train on such a folder, or write the files in your layout"
            )
    if classes_file in files:
        return decode_unicode(classes_file.read_bytes(), str(classes_file)).rstrip().splitlines()
    if files and not known:
        raise UsageError(
            f"no version has arrived yet, so the classes' numbers are unknown: list the classes in {classes_file}"
        )
    return [*known]
