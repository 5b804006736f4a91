"""Detectors that find objects by their centres: the format of their examples, and the decoding of their output.

For each cell of its map, such a network returns a logit for each class, and a box: the distance of the object's centre
from the cell's, down and to the right, in cells, and the logarithm of its height and width in units of OBJECT_SIZE.
This is the output of an SSD with one anchor per cell (`edgetrain.models.detection.boxes`),
so code that reads an SSD can read it. A cell is a centre if no neighbour has a higher logit;
this replaces the suppression of overlapping boxes (Zhou et al., "Objects as Points", 2019, section 4).
A detector that averages boxes needs the neighbours' logits, so it keeps all cells.

An SSD (single-shot detector) encodes each box relative to a fixed box, its *anchor*. A *frozen* detector is the
published model, which only predicts. A *peak* is a cell that is a centre. A detector that *averages boxes* reports the
mean of the boxes that overlap a detection, and not only its best box. A *crowd* is one box around a group of objects,
as in COCO. All overlaps are intersections over union (IoU).
"""

from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.contracts import DetectorInput, DetectorSpec, SsdAnchors, SsdDecoder, TaskSpec

#: Numbers per object in an example: class (-1: no object), xmin, ymin, xmax, ymax as fractions of the image,
#: 1 for a crowd.
OBJECT_NUMBERS: Final = 6
#: Numbers per box in a network's output, after the classes' logits.
BOX_NUMBERS: Final = 4
#: The extent, as a fraction of the image, that a network encodes as 0.
OBJECT_SIZE: Final = 0.25
#: The logit assigned to a cell that is not a centre.
NO_CENTRE: Final = -30.0
#: The score threshold of a detector for which none was chosen on validation images.
MIN_SCORE: Final = 0.3
#: Of two boxes that overlap by more than this, the weaker is dropped. This limit is for a detector that keeps only
#: peaks.
SUPPRESSION_IOU_OF_PEAKS = 0.5
#: The limit for a detector that keeps all cells. It is lower, because the cells next to a peak have inexact boxes of
#: the same object.
SUPPRESSION_IOU_OF_CELLS = 0.4
#: Boxes that overlap a detection by more than this are averaged, if the task asks for that.
AVERAGE_IOU: Final = 0.6
#: The losses of such networks. Each has a module in `edgetrain.tasks.compiler.lowering`.
LOSSES: Final = ("centres", "regions", "soft_regions")
#: The names of a frozen detector's two outputs.
BOXES: Final = "boxes"
LOGITS: Final = "logits"


def with_zero_padding(objects: npt.NDArray[Any]) -> npt.NDArray[Any]:
    """Return `objects` with zeros after the class of each row that is no object.

    `objects` is [..., `OBJECT_NUMBERS`], and rows with the class -1 pad each image's objects to a fixed number. A
    training program computes with these rows, too, and a box outside the image would make its loss NaN.
    """
    cleared = objects.copy()
    cleared[objects[..., 0] < 0, 1:] = 0
    return cleared


def count_max_detections(spec: TaskSpec) -> int:
    """Return the most objects that a task's detector reports in an image: at least as many as an example can have."""
    # Devices that read only format 1 accept no larger limit.
    room = spec.y[0].size // OBJECT_NUMBERS if spec.format >= 2 else 0
    return min(max(room, limits.USUAL_DETECTIONS), limits.MAX_DETECTIONS)


def detector_of(spec: TaskSpec, cells: int, min_score: float = MIN_SCORE) -> DetectorSpec:
    """Return the `detector.json` of a task whose network has a map of `cells` x `cells` cells."""
    height, width, _ = spec.x.shape
    return DetectorSpec(
        task=spec.task,
        title=spec.title,
        labels=spec.labels,
        # The network itself scales the pixels to the range that it needs.
        input=DetectorInput(height=height, width=width, scale=1.0, offset=0.0),
        decoder=SsdDecoder(
            boxes=BOXES,
            logits=LOGITS,
            # The network has no logit for a background class.
            background=False,
            # An SSD moves a centre by `encoding / centre_scale` anchors of `OBJECT_SIZE`, so this makes the encoding
            # count in cells.
            centre_scale=OBJECT_SIZE * cells,
            size_scale=1.0,
            anchors=SsdAnchors(
                # There is one map, with one square anchor of `OBJECT_SIZE` in each cell. The stride is in pixels.
                strides=(height // cells,),
                min_scale=OBJECT_SIZE,
                max_scale=OBJECT_SIZE,
                aspect_ratios=(1.0,),
                interpolated_aspect_ratio=0.0,
            ),
        ),
        min_score=min_score,
        iou=SUPPRESSION_IOU_OF_CELLS if spec.averages_boxes else SUPPRESSION_IOU_OF_PEAKS,
        max_detections=count_max_detections(spec),
        average_iou=AVERAGE_IOU if spec.averages_boxes else None,
        most_instances=spec.most_instances,
    )


def read_answer(answer: npt.NDArray[np.float32], *, only_peaks: bool = True) -> dict[str, npt.NDArray[Any]]:
    """Convert one image's output [height, width, classes + 4] into that of a frozen detector.

    The result has `boxes` [cells, 4] and `logits` [cells, classes].
    With `only_peaks`, a cell that is no centre gets `NO_CENTRE`.
    """
    logits = answer[..., :-BOX_NUMBERS]
    boxes = answer[..., -BOX_NUMBERS:]
    height, width, classes = logits.shape
    if only_peaks:
        # The highest logit of each class among the 3 x 3 cells around each cell.
        padded = np.pad(logits, ((1, 1), (1, 1), (0, 0)), constant_values=-np.inf)
        highest = np.max([padded[i : i + height, j : j + width] for i in range(3) for j in range(3)], axis=0)
        logits = np.where(logits >= highest, logits, np.float32(NO_CENTRE))
    return {BOXES: boxes.reshape(-1, BOX_NUMBERS), LOGITS: logits.reshape(-1, classes)}


def with_mirrored(objects: npt.NDArray[np.float32]) -> npt.NDArray[np.float32]:
    """Return the objects [images, most, 6], followed by those of the same images flipped horizontally.

    `most` is the fixed number of rows of each image. Rows of padding keep their class -1.
    """
    mirrored = objects.copy()
    # Columns 1 and 3 are xmin and xmax, which change places.
    mirrored[..., [1, 3]] = 1 - objects[..., [3, 1]]
    return np.concatenate([objects, mirrored])
