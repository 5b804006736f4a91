"""Read COCO's format: one file of annotations and a folder of images, or a folder with such a pair for each split.

`datasets/opening.py` and the job of a central training open such data with `CocoFolder`. This module only finds and
reads the files. The base class, `AnnotatedFolder`, assigns the classes and the clients, and yields the images.

A *split* is the training, validation or test part of a data set. A `Subset` has one split's annotations and the folder
of its images. `Remarks` collects notes for the user, such as on files that were skipped.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import ClassVar, Final

import numpy as np

from edgetrain.common.text.json_reading import read_member
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.boxes.annotated_folder import AnnotatedFolder
from edgetrain.datasets.boxes.checks import check_boxes
from edgetrain.datasets.boxes.coco_file import EXPECTED, read_coco
from edgetrain.datasets.boxes.coco_layout import annotation_files, folder_of_images
from edgetrain.datasets.boxes.subsets import Subset
from edgetrain.datasets.sources import MAX_EXAMPLES
from edgetrain.datasets.splits import Split

#: What the annotation tool Label Studio writes as `info.contributor` in its COCO files.
LABEL_STUDIO: Final = "Label Studio"


class CocoFolder(AnnotatedFolder):
    """A data set with boxes in COCO's format.

    If `annotations` is a file, all its images are the training split. They are in the folder `images`, or by default in
    the file's own folder. If `annotations` is a folder, it has one COCO file for each split, and the images are
    searched near those files, or below `images`. See `AnnotatedFolder` for the other arguments.
    """

    # `kind` names the format in the data set's description, and `no_boxes` is the error for a data set without boxes.
    kind: ClassVar[str] = "coco"
    no_boxes: ClassVar[str] = f"the file has no annotations with a box: {EXPECTED}"

    def __init__(
        self,
        annotations: Path,
        images: Path | None = None,
        clients: int | None = None,
        classes: Sequence[str] = (),
        most_images: int = MAX_EXAMPLES,
    ) -> None:
        remarks = Remarks()
        subsets = []
        if annotations.is_dir():
            folder = images or annotations
            files = annotation_files(annotations, remarks)
            for split, file in files.items():
                content = read_coco(file, remarks)
                subsets.append(Subset(split, folder_of_images(file, split, content.images, folder), content))
        else:
            folder = images or annotations.parent
            files = {Split.TRAINING: annotations}
            subsets.append(Subset(Split.TRAINING, folder, read_coco(annotations, remarks)))
        # Splits are ordered with the training split first. One file is enough to show which program wrote the
        # annotations.
        self._file = files[min(files)]
        super().__init__(
            annotations, folder, subsets, remarks, clients=clients, classes=classes, most_images=most_images
        )

    def _check_boxes(self) -> None:
        """Raise `DataFileInvalid` if the boxes do not look like COCO's (x, y, width, height) in pixels."""
        sizes = np.array([(image.width, image.height) for image in self._images], np.float64)
        # `_annotations` has a row for each box. Its field `image` is a position in `_images`, so each box gets its
        # image's size.
        check_boxes(self._annotations["box"], sizes[self._annotations["image"]])

    def _is_from_label_studio(self) -> bool:
        """Return whether Label Studio wrote the file. It records sizes before EXIF's rotation, and boxes after it."""
        info = read_member(self._file, "info")
        return isinstance(info, dict) and info.get("contributor") == LABEL_STUDIO
