"""Read COCO's format: one file of annotations and a folder of images, or a folder with such a pair for each split."""

from collections.abc import Sequence
from pathlib import Path
from typing import ClassVar, Final

import numpy as np

from edgetrain.common.text.json_files import read_member
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.boxes.annotated_folder import AnnotatedFolder
from edgetrain.datasets.boxes.checks import check_boxes
from edgetrain.datasets.boxes.coco_file import EXPECTED, read_coco
from edgetrain.datasets.boxes.coco_layout import annotation_files, folder_of_images
from edgetrain.datasets.boxes.subsets import Subset
from edgetrain.datasets.sources import MAX_EXAMPLES
from edgetrain.datasets.splits import Split

LABEL_STUDIO: Final = "Label Studio"


class CocoFolder(AnnotatedFolder):
    """A COCO file and the folder of its `images`, or a folder with COCO files.

    The images of a folder's files are searched near those files, or below `images`. See `AnnotatedFolder` for the other
    arguments.
    """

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
        sizes = np.array([(image.width, image.height) for image in self._images], np.float64)
        check_boxes(self._annotations["box"], sizes[self._annotations["image"]])

    def _is_from_label_studio(self) -> bool:
        info = read_member(self._file, "info")
        return isinstance(info, dict) and info.get("contributor") == LABEL_STUDIO
