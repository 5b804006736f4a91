"""Read the label file of one image in YOLO's format.

Each line is an object: its class's number, and then a box (centre x, centre y, width, height) or the points of a
polygon. All coordinates are fractions of the image, as in `0 0.5 0.5 0.2 0.4`.

`yolo.py` calls `read_labels` for each label file of a data set. The `YoloConfig` has the classes' names by their
numbers, usually from `data.yaml`. Its `keypoints` is set for a data set of *poses*, in which each box is followed by
points such as a body's joints. These points are ignored.

An object is returned as `Labelled`: (class name, box, whether training ignores it). That box is (left, top, width,
height), still in fractions.
"""

import re
import reprlib
from pathlib import Path
from typing import Final

from edgetrain.common.text.names import listed
from edgetrain.datasets.boxes.annotations import BoxNumbers, around_points
from edgetrain.datasets.boxes.formats import YOLO, format_of_file
from edgetrain.datasets.boxes.label_files import Labelled, TextFiles, coordinate
from edgetrain.datasets.boxes.yolo_config import YoloConfig
from edgetrain.errors import DataFileInvalid

#: How many numbers a box has, and how many a polygon has at least (three points).
BOX: Final = 4
POLYGON: Final = 6
#: A pose's point is x, y and a visibility of 0, 1 or 2. This visibility means that the point can be seen.
VISIBLE: Final = 2
#: A box may reach over the edge, but a larger number is not a fraction.
MAX_FRACTION: Final = 2
#: Enough for a polygon with 25,000 points.
MAX_LINE_CHARACTERS: Final = 1_000_000
EXPECTED: Final = "expected a class and the box's centre x, centre y, width and height, or the points of a polygon"
#: Spaces and semicolons separate numbers, also with a comma next to them.
SEPARATOR: Final = re.compile(r",?[\s;]+,?\s*")


def read_labels(file: Path, config: YoloConfig, texts: TextFiles) -> list[Labelled]:
    """Return the objects in a file; a polygon or a rotated box becomes the box around it.

    `texts` reads and decodes the data set's text files.

    Raises:
        DataFileInvalid: a line is not an object of a named class.
    """
    objects: list[Labelled] = []
    for number, line in enumerate(texts.text(file).splitlines(), 1):
        content = line.partition("#")[0].strip().strip(",;")
        if content:
            try:
                objects.append(_object(content, config))
            except DataFileInvalid as error:
                # If the file is in another known format, naming that helps more than the line's own error.
                known = format_of_file(file)
                reason = error if known is None or known is YOLO else known.sentence
                raise DataFileInvalid(f"{file}, line {number}: {reason}") from error
    return objects


def _object(line: str, config: YoloConfig) -> Labelled:
    """Parse one line, from which the comment was removed. Raise `DataFileInvalid` if it is not an object."""
    if len(line) > MAX_LINE_CHARACTERS:
        raise DataFileInvalid(f"it has more than {MAX_LINE_CHARACTERS:,} characters: {EXPECTED}")
    words = SEPARATOR.split(line)
    # A comma may be a decimal comma, so commas separate numbers only in a line without another separator.
    numbers = [_number(word) for word in (line.split(",") if len(words) == 1 else words)]
    name = config.names.get(int(numbers[0])) if numbers[0].is_integer() else None
    if name is None:
        known = listed([f"{number} ({name})" for number, name in config.names.items()])
        raise DataFileInvalid(f"class {numbers[0]:g} is not in {config.file.name}: expected one of {known}")
    return name, _box(numbers[1 : 1 + BOX] if config.keypoints else numbers[1:]), False


def _number(word: str) -> float:
    number = coordinate(word)
    if number is None:
        raise DataFileInvalid(f"{reprlib.repr(word)} is not a number: {EXPECTED}")
    return number


def _is_pose(numbers: list[float]) -> bool:
    """Return whether a box is followed by points with x, y and a visibility, in a way that no polygon explains."""
    points = numbers[BOX:]
    visibilities = {*points[2::3]}
    if not points or len(points) % 3 or not visibilities <= {0, 1, VISIBLE}:
        return False
    # Visibilities of 0 and 1 could be a polygon's coordinates. But a polygon has no coordinate of 2, no odd count of
    # numbers, and not only zeros.
    return VISIBLE in visibilities or len(numbers) % 2 == 1 or not any(points)


def _box(numbers: list[float]) -> BoxNumbers:
    """Return (left, top, width, height) for the numbers that follow a line's class.

    Raises:
        DataFileInvalid: they are neither a box nor a polygon in fractions of the image.
    """
    if _is_pose(numbers):
        raise DataFileInvalid(
            "this is a pose, a box followed by points with their visibility: expected "
            f"`kpt_shape: [{(len(numbers) - BOX) // 3}, 3]` in data.yaml, with which the box is read"
        )
    if len(numbers) != BOX and (len(numbers) < POLYGON or len(numbers) % 2):
        hint = " (a fifth number is the confidence of a prediction)" if len(numbers) == BOX + 1 else ""
        raise DataFileInvalid(f"the class is followed by {len(numbers)} numbers{hint}: {EXPECTED}")
    if abs(largest := max(numbers, key=abs)) > MAX_FRACTION:
        raise DataFileInvalid(f"{largest:g} is not a fraction of the image: expected numbers from 0 to 1, not pixels")
    if len(numbers) == BOX:
        x, y, width, height = numbers
        return x - width / 2, y - height / 2, width, height
    return around_points(numbers)
