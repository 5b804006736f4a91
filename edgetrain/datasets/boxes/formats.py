"""Recognise the format of annotations by the beginning of their files.

Edgetrain reads COCO, Pascal VOC and YOLO. The other formats are listed only so that an error can name the format that
the user has, and say how to convert it.

*Annotations* are the boxes and classes of the objects in images. `datasets/opening.py` calls `find_formats` to choose a
reader for a folder. A reader that finds nothing of its own format builds its error with `refusal` or `other_format`.
"""

import json
import re
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from edgetrain.common.text.folders import files_below
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid

#: The number of bytes that are read from the beginning of a file.
LOOKED_AT: Final = 65_536
#: The number of files with the same extension that are read in each folder.
FILES: Final = 5
#: The two remedies with which most messages end.
CONVERT: Final = "convert them to COCO, Pascal VOC or YOLO format"
EXPORT: Final = "export the annotations in COCO format"


@dataclass(frozen=True)
class Format:
    """A format of annotations, and how its files are recognised.

    Attributes:
        endings: the extensions of its files, in lower case.
        pattern: a regular expression that occurs in the beginning of such a file. An empty one matches any file.
        text: the message that names the format and the remedy. `{coco}`, `{voc}` and `{yolo}` stand for options.
        hint: a weaker pattern. It suffices in a file longer than `LOOKED_AT`, where `pattern` may only come later.
    """

    endings: tuple[str, ...]
    pattern: str
    text: str
    hint: str | None = None

    def matches(self, beginning: str, *, is_whole: bool) -> bool:
        """Return whether a file with this beginning has the format. `is_whole`: the file has nothing more."""
        patterns = [self.pattern] if is_whole or self.hint is None else [self.pattern, self.hint]
        return any(re.search(pattern, beginning, re.DOTALL) for pattern in patterns)

    @property
    def sentence(self) -> str:
        """Return `text` with its options spelled as this user would type them, in a command or in Python."""
        return self.text.format(**{name: option(name) for name in ("coco", "voc", "yolo")})


JSON = (".json",)
XML = (".xml",)
CSV = (".csv",)
TEXT = (".txt",)
COCO: Final = Format(
    JSON,
    r'\A\s*\{.*"(?:images"\s*:\s*\[|image_id")',
    "these are annotations in COCO format: use {coco} with their folder",
    hint=r'\A\s*\{.*"categories"\s*:\s*\[',  # Label Studio's exports in YOLO format have a short file with only these
)
VOC: Final = Format(XML, r"<annotation[\s>]", "these are annotations in Pascal VOC format: use {voc} with their folder")
YOLO: Final = Format(
    (*TEXT, ".yaml", ".yml", ".data"),
    # A label line (a class and four fractions), or the key `names` of a description such as `data.yaml`.
    r"\A\s*\d+(?:[ \t]+[01]?[.,]\d+){4}|(?:\A|\n)names\s*[:=]",
    "these are annotations in YOLO format: use {yolo} with their folder",
)
#: The order matters: a file has the first format that matches it.
FORMATS: Final = (
    COCO,
    Format(JSON, '"_via_', "this is a project of VIA: export its annotations in COCO format"),
    Format(JSON, '"shape_attributes"', "these are annotations in VIA's own format: export them in COCO format"),
    Format(
        JSON,
        r'"shapes"\s*:',
        "this is a labelme file for one image: convert all of them to one COCO file with labelme2coco",
    ),
    Format(JSON, '"completed_by"|"rectanglelabels"', f"this is Label Studio's own format: {EXPORT}"),
    Format(JSON, r'\A\s*\[.*"coordinates"\s*:', f"these are annotations in CreateML format: {CONVERT}"),
    Format(JSON, '"classTitle"', f"this is Supervisely's own format: {EXPORT}"),
    Format(JSON, '"box2d"', f"these are annotations in the format of BDD100K: {CONVERT}"),
    Format((".manifest", ".jsonl"), '"source-ref"', f"these are annotations of SageMaker Ground Truth: {CONVERT}"),
    Format(XML, r"<annotations[\s>]", f"this is CVAT's own XML format: {EXPORT}"),
    Format(XML, r"<imagesize>|<pt/?>", f"these are annotations in LabelMe's XML format: {CONVERT}"),
    VOC,
    Format((".tfrecord", ".tfrecords", ".record"), "", f"these are examples in TFRecord format: {CONVERT}"),
    Format(CSV, r"\A[^\n]*ImageID[^\n]*XMin", f"these are annotations in the CSV format of Open Images: {CONVERT}"),
    Format(CSV, r"(?i)\A[^\n]*x_?min[^\n]*y_?max", f"these are annotations in TensorFlow's CSV format: {CONVERT}"),
    Format(TEXT, r"\A\s*[A-Za-z]\S*(?: -?[\d.]+){14}", f"these are annotations in KITTI format: {CONVERT}"),
    Format(TEXT, r"(?i)\A\S+\.(?:jpe?g|png)(?: \d+(?:,\d+){4})+", f"these are annotations of Keras YOLO: {CONVERT}"),
    YOLO,
)
#: It is recognised like the others, but is not in `FORMATS`, because an archive need not contain annotations.
ARCHIVE: Final = Format((".zip", ".tar", ".gz", ".tgz", ".7z", ".rar"), "", "this is an archive: unpack it first")


def format_of_file(file: Path) -> Format | None:
    """Return the format of a file; None if it is unknown.

    Raises:
        DataFileInvalid: the file cannot be read.
    """
    possible = [known for known in (*FORMATS, ARCHIVE) if file.suffix.lower() in known.endings]
    if not possible:
        return None
    try:
        with file.open("rb") as opened:
            beginning = opened.read(LOOKED_AT)
    except OSError as error:
        raise DataFileInvalid(f"{file} cannot be read: {error.strerror or error}") from error
    # Only words in ASCII are looked for.
    text = beginning.decode(json.detect_encoding(beginning), "replace")
    return next((known for known in possible if known.matches(text, is_whole=len(beginning) < LOOKED_AT)), None)


def find_formats(path: Path) -> dict[Format, Path]:
    """Return the formats that occur in a file or below a folder, each with the first file that has it."""
    found: dict[Format, Path] = {}
    # How many files were read, by folder and extension.
    seen = Counter[tuple[Path, str]]()
    for file in files_below(path) if path.is_dir() else [path]:
        if seen[file.parent, file.suffix] >= FILES:
            continue
        known = YOLO if _labels_no_objects(file) else format_of_file(file)
        # Blank files do not use up the `FILES` of a folder, so that the search reaches one with content.
        seen[file.parent, file.suffix] += not _is_blank(file)
        if known is not None:
            found.setdefault(known, file)
    return found


def _is_blank(file: Path) -> bool:
    """Return whether a text file has at most a line end, and so shows no format."""
    return file.suffix.lower() in TEXT and file.stat().st_size <= len(b"\r\n")


def _labels_no_objects(file: Path) -> bool:
    # In YOLO's format, an empty text file next to an image says that the image has no objects.
    return _is_blank(file) and file.with_suffix(".jpg").exists()


def other_format(path: Path, expected: Format | None = None) -> str | None:
    """Return a sentence that names a file at or below `path` in a format other than `expected`; None if none is."""
    others = {known: file for known, file in find_formats(path).items() if known is not expected}
    # If there are several, one that Edgetrain reads is preferred, because it needs no conversion.
    known = next((known for known in (COCO, VOC, YOLO, *FORMATS, ARCHIVE) if known in others), None)
    return None if known is None else f"{others[known]}: {known.sentence}"


def refusal(path: Path, expected: Format, lack: str) -> DataFileInvalid:
    """Return the error for a file or folder without the expected format.

    It names the actual format. If none is recognised, the message is the path followed by `lack`, such as "has no ...".
    """
    return DataFileInvalid(other_format(path, expected) or f"{path} {lack}")
