"""Read Pascal VOC's format: a folder with an XML file for each image.

`datasets/opening.py` creates a `VocFolder` for the option `--voc`, or for a folder in this format. `voc_file.py` parses
one XML file, and `voc_layout.py` finds its image and its *splits*: training, validation or test. This module joins the
results into one *subset* for each split, and the base class `AnnotatedFolder` checks the images and assigns clients.

An *object* is an annotated box with its class. A *remark* is a heading, such as the three below, under which an import
counts the files that it skips or changes. `TextFiles` reads the files in any encoding, and collects the remarks.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import ClassVar, Final

from edgetrain.common.text.folders import files_below
from edgetrain.common.text.names import plain
from edgetrain.datasets.boxes.annotated_folder import AnnotatedFolder
from edgetrain.datasets.boxes.formats import VOC, refusal
from edgetrain.datasets.boxes.label_files import NO_SPLIT, LabelledImages, TextFiles, absolute
from edgetrain.datasets.boxes.voc_file import VocFile, read_voc
from edgetrain.datasets.boxes.voc_layout import NOT_ANNOTATED, assign_splits, match_images
from edgetrain.datasets.sources import MAX_EXAMPLES
from edgetrain.errors import DataFileInvalid

OTHER_XML: Final = "Skipped XML files that are not in Pascal VOC format"
NO_IMAGE: Final = "Skipped XML files whose image is missing or has another XML file"
SPELLING: Final = "Objects whose class has another spelling elsewhere"


class VocFolder(AnnotatedFolder):
    """The XML files and images below a folder, with the classes in alphabetical order.

    `encoding` is that of files that are not Unicode and do not declare theirs. See `AnnotatedFolder` for the other
    arguments.
    """

    # The format's name, and this format's wording of the messages of `AnnotatedFolder`.
    kind: ClassVar[str] = "voc"
    no_boxes: ClassVar[str] = "the XML files have no objects with a box: expected <object> with <name> and <bndbox>"
    unlabelled: ClassVar[tuple[str, ...]] = (NOT_ANNOTATED,)
    ignored: ClassVar[str] = "Difficult objects, which are ignored in training"

    def __init__(
        self,
        folder: Path,
        clients: int | None = None,
        classes: Sequence[str] = (),
        encoding: str | None = None,
        most_images: int = MAX_EXAMPLES,
    ) -> None:
        texts = TextFiles(absolute(folder), encoding, classes)
        files = list(files_below(texts.folder)) if folder.is_dir() else []
        read = _read_all(files, texts)
        if not read:
            raise refusal(folder, VOC, "has no Pascal VOC files: expected a folder with an XML file for each image")
        # `images` maps each XML file that has an image to that image's file.
        images = match_images({file: content.filename for file, content in read.items()}, files, texts)
        if not images:
            raise DataFileInvalid(
                f"{folder} contains none of the images of its {len(read):,} XML files: "
                "expected the folder that has both, such as the one above Annotations and JPEGImages"
            )
        splits = assign_splits(images, files, texts)
        labelled = LabelledImages()
        for file, content in read.items():
            if file not in images:
                texts.remark(NO_IMAGE, file)
            elif not splits[file]:
                texts.remark(NO_SPLIT, images[file])
            # Lists may name a file in several splits. `find_images` later keeps it in only one.
            for split in splits.get(file, ()):
                labelled.add(split, images[file], content.size, content.objects)
        subsets = labelled.subsets(sorted(labelled.names, key=plain))
        super().__init__(
            folder, texts.folder, subsets, texts.remarks, clients=clients, classes=classes, most_images=most_images
        )

    def _check_boxes(self) -> None:
        """Refuse boxes whose numbers seem to have another meaning than corners in pixels."""
        # [objects, 4]: x, y, width and height. So the first sum below is (xmax, ymax).
        boxes = self._annotations["box"]
        if (boxes[:, :2] + boxes[:, 2:] <= 1).all():
            raise DataFileInvalid("all corners are at most 1: expected pixels, not fractions of the image")
        # More than half of the boxes have a negative width or height.
        if 2 * (boxes[:, 2:] < 0).any(1).sum() > len(boxes):
            raise DataFileInvalid(
                "most boxes have an xmax or ymax below their xmin or ymin: expected corners, not a width and a height"
            )


def _read_all(files: Sequence[Path], texts: TextFiles) -> dict[Path, VocFile]:
    """Read the XML files among `files`, and skip those of other formats.

    Class names with the same `plain` form, which ignores letter case and extra spaces, are one class. All of them get
    the spelling that occurs first.
    """
    read: dict[Path, VocFile] = {}
    spellings: dict[str, str] = {}
    for file in files:
        if file.suffix.lower() != ".xml":
            continue
        content = read_voc(file, texts)
        if content is None:
            texts.remark(OTHER_XML, file)
            continue
        for place, (name, box, ignored) in enumerate(content.objects):
            first = spellings.setdefault(plain(name), name)
            if first != name:
                texts.remarks.add(SPELLING, f"{name} is read as {first}")
            content.objects[place] = first, box, ignored
        read[file] = content
    return read
