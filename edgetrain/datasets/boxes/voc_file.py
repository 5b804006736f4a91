"""Read the XML file of one image in Pascal VOC's format, without expanding entities or reading other files.

M. Everingham et al.: "The PASCAL Visual Object Classes (VOC) Challenge" (IJCV 2010).
"""

import re
import reprlib
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NoReturn
from xml.etree.ElementTree import Element, TreeBuilder
from xml.parsers import expat

from edgetrain.common.text.values import flag_of
from edgetrain.datasets.boxes.annotations import MAX_COORDINATE, around_rotated
from edgetrain.datasets.boxes.coco_file import NO_BOX
from edgetrain.datasets.boxes.formats import VOC, format_of_file
from edgetrain.datasets.boxes.label_files import Labelled, TextFiles, coordinate
from edgetrain.errors import DataFileInvalid

CORNERS: Final = ("xmin", "ymin", "xmax", "ymax")
#: Finds the encoding that the XML declaration names. UTF encodings are ignored, because editors may save a file in
#: another encoding without changing its declaration.
DECLARED: Final = re.compile(rb"\s*<\?xml[^>]*encoding\s*=\s*[\"'](?!utf)([\w.-]+)", re.IGNORECASE)
#: The deepest nesting of elements. Pascal VOC has five levels.
MAX_DEPTH: Final = 100


@dataclass(frozen=True, slots=True)
class VocFile:
    """The content of a file: the image's name and size (empty and 0 if they are missing), and its objects."""

    filename: str
    size: tuple[int, int]
    #: Each has a class, a box (x, y, width, height) in pixels, and whether training ignores it (`difficult`).
    objects: list[Labelled]


def read_voc(file: Path, texts: TextFiles) -> VocFile | None:
    """Read a file; None if it is XML of another kind. Corners are taken as they are: the width is `xmax - xmin`.

    Raises:
        DataFileInvalid: it is not XML, has another program's annotations, or has a value that cannot be read.
    """
    body = texts.body(file)
    # `TextFiles.decode` uses the declared encoding only if the file is not Unicode and the user has named none.
    declared = DECLARED.match(body)
    root = _parse(file, texts.decode(file, body, declared[1].decode() if declared else None))
    if root.tag != "annotation":
        return None
    # LabelMe's XML has the same root element, but no `bndbox`.
    if root.find("object/bndbox") is None and (known := format_of_file(file)) is not None and known is not VOC:
        raise DataFileInvalid(f"{file}: {known.sentence}")
    objects = []
    for number, entry in enumerate(root.iterfind("object"), 1):
        boxes = _boxes(entry, f"{file}, object {number}")
        if not boxes:
            # `texts` also collects the remarks about the data set. Such an object is skipped with a remark.
            texts.remark(NO_BOX, file)
        objects += boxes
    width, height = (_side(root, name, str(file)) for name in ("width", "height"))
    return VocFile(_text(root, "filename") or _text(root, "path"), (width, height), objects)


def _boxes(entry: Element, where: str) -> list[Labelled]:
    """Return an object's boxes, usually one. The boxes of its parts, such as a person's head, are not objects."""
    name = " ".join(_text(entry, "name").split())
    difficult = _text(entry, "difficult")
    ignored = flag_of("" if difficult.casefold() == "unspecified" else difficult)
    if not name:
        raise DataFileInvalid(f"{where} has no name: expected its class in <name>")
    if ignored is None:
        raise DataFileInvalid(f"{where}: difficult is {reprlib.repr(difficult)}: expected 0 or 1")
    boxes: list[Labelled] = []
    degrees = _rotation(entry, where)
    for box in entry.iterfind("bndbox"):
        left, top, right, bottom = (_number(box, corner, where) for corner in CORNERS)
        numbers = left, top, right - left, bottom - top
        boxes.append((name, around_rotated(numbers, degrees) if degrees else numbers, ignored))
    return boxes


def _rotation(entry: Element, where: str) -> float:
    """Return the degrees by which an object's box is rotated.

    CVAT writes the box as it was before its rotation, and the angle as an attribute.
    """
    for attribute in entry.iterfind("attributes/attribute"):
        if _text(attribute, "name") == "rotation" and (text := _text(attribute, "value")):
            degrees = coordinate(text)
            if degrees is None or abs(degrees) > MAX_COORDINATE:
                raise DataFileInvalid(f"{where}: rotation is {reprlib.repr(text)}: expected a number of degrees")
            return degrees
    return 0.0


def _side(root: Element, name: str, where: str) -> int:
    size = root.find("size")
    return max(round(_number(size, name, where)), 0) if size is not None and _text(size, name) else 0


def _number(parent: Element, name: str, where: str) -> float:
    number = coordinate(_text(parent, name))
    if number is None or abs(number) > MAX_COORDINATE:
        raise DataFileInvalid(f"{where}: {name} is {reprlib.repr(_text(parent, name))}: expected a number of pixels")
    return number


def _text(parent: Element, name: str) -> str:
    return (parent.findtext(name) or "").strip()


def _parse(file: Path, text: str) -> Element:
    """Parse XML; the names of elements are in lower case and have no prefix. Expat itself never opens a file."""

    def refuse(name: str, *_: object) -> NoReturn:
        raise DataFileInvalid(f"{file} uses the entity {reprlib.repr(name)}: expected XML without entities")

    def start(name: str, _: object) -> None:
        open_names.append(name.rpartition(":")[2].lower())
        if len(open_names) > MAX_DEPTH:
            raise DataFileInvalid(f"{file} has more than {MAX_DEPTH} levels of elements: expected a Pascal VOC file")
        builder.start(open_names[-1], {})

    open_names: list[str] = []
    builder = TreeBuilder()
    parser = expat.ParserCreate()
    parser.StartElementHandler = start
    parser.EndElementHandler = lambda _: builder.end(open_names.pop())
    parser.CharacterDataHandler = builder.data
    # Entities could expand to a huge text or name other files, so any that is declared or unknown is refused.
    parser.EntityDeclHandler = parser.SkippedEntityHandler = refuse
    # Expat refuses white space before the XML declaration. An error's line number adds the skipped lines again.
    content = text.lstrip()
    try:
        parser.Parse(content, True)
    except expat.ExpatError as error:
        line = error.lineno + text.count("\n", 0, len(text) - len(content))
        raise DataFileInvalid(
            f"{file}, line {line}: the XML is invalid ({expat.ErrorString(error.code)}): expected a Pascal VOC file"
        ) from error
    return builder.close()
