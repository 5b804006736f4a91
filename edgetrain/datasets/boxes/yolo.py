"""Read YOLO's format, in the layouts of Darknet and of Ultralytics: a text file of labels for each image.

A *description* (`config`) is the `data.yaml` or `obj.data` that names the classes and perhaps the images of each
*split*: training, validation and test. `texts` reads the text files, and collects *remarks* for the user, each a
heading with the files that it applies to.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import ClassVar, Final

from edgetrain.common.text.folders import files_below
from edgetrain.datasets.boxes.annotated_folder import AnnotatedFolder
from edgetrain.datasets.boxes.formats import YOLO, other_format
from edgetrain.datasets.boxes.label_files import LabelledImages, TextFiles, absolute, recognise_split_list
from edgetrain.datasets.boxes.yolo_config import find_config, read_config
from edgetrain.datasets.boxes.yolo_labels import read_labels
from edgetrain.datasets.boxes.yolo_layout import NO_LABELS, LabelFiles, find_splits
from edgetrain.datasets.sources import MAX_EXAMPLES
from edgetrain.datasets.splits import Split
from edgetrain.errors import DataFileInvalid

BACKGROUND: Final = "Images without a label file, which count as images without objects"
NO_IMAGE: Final = "Skipped label files that belong to no imported image"


class YoloFolder(AnnotatedFolder):
    """A YOLO data set, given by its folder, its `data.yaml` or its `obj.data`.

    `encoding` is that of files that are not Unicode. See `AnnotatedFolder` for `clients`, `classes` and `most_images`.

    With `has_owner`, the folder is one client's, and needs no list of classes. Its numbers are then those of `classes`,
    as in the labels that `device run --keep` writes.
    """

    kind: ClassVar[str] = "yolo"
    #: The error for a data set without boxes.
    no_boxes: ClassVar[str] = "the label files are empty: expected a line for each object"
    #: The remarks about images that are left out because they have no annotations.
    unlabelled: ClassVar[tuple[str, ...]] = (NO_LABELS,)
    #: Boxes are fractions of the image, and not pixels.
    in_fractions: ClassVar[bool] = True

    def __init__(
        self,
        path: Path,
        clients: int | None = None,
        classes: Sequence[str] = (),
        encoding: str | None = None,
        most_images: int = MAX_EXAMPLES,
        *,
        has_owner: bool = False,
    ) -> None:
        texts = TextFiles(absolute(path if path.is_dir() else path.parent), encoding, classes)
        described = None if path.is_dir() else read_config(absolute(path), texts)
        # A description may be in a large folder that has little to do with its data. So the folder is not searched if
        # the description names the training images.
        files = [] if described and Split.TRAINING in described.splits else list(files_below(texts.folder))
        config = described or find_config(path, files, texts, classes if has_owner else ())
        labels = LabelFiles()
        labelled = LabelledImages()
        splits = find_splits(config, files, labels, texts)
        # `claim` returns an image's label file or None, and marks the file as used. Calling it twice does no harm.
        if not any(labels.claim(image) for images in splits.values() for image in images):
            raise DataFileInvalid(
                other_format(texts.folder, YOLO)
                or (
                    f"{path} has no image with a label file: expected NAME.txt next to NAME.jpg, "
                    "or in labels/ next to images/"
                )
            )
        for split, images in splits.items():
            for image in images:
                file = labels.claim(image)
                if file is None:
                    texts.remark(BACKGROUND, image)
                # YOLO records no image size, hence (0, 0): its boxes are fractions.
                labelled.add(split, image, (0, 0), () if file is None else read_labels(file, config, texts))
        for file in labels.list_unused():
            # A text file that lists a split's images is not a stray label file.
            if recognise_split_list(file) is None:
                texts.remark(NO_IMAGE, file)
        # Two numbers with the same name are one class.
        subsets = labelled.subsets(list(dict.fromkeys(config.names.values())))
        super().__init__(
            path, texts.folder, subsets, texts.remarks, clients=clients, classes=classes, most_images=most_images
        )
