"""`detector.json`: how a host prepares an image for a detector, and turns the model's raw output into boxes.

With it, an endpoint, a device and a browser all detect in the same way (docs/adr/0010-one-detection-everywhere.md). The
functions that the docstrings name as `detection...` are in `edgetrain.models.detection`.

A *host* is any of these three. An *SSD* (single-shot detector) predicts a box and class logits for each of many fixed
default boxes, its *anchors*, which are laid out in the cells of one or more grids, the *feature maps*.
"""

from typing import Annotated, Final, Literal

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts.base import Contract, Identifier, optional

#: The task of the pretrained detectors.
PRETRAINED_TASK: Final = "objects"
#: The task under whose name `edgetrain setup` serves DETR, a pretrained detector for the classes of the data set COCO.
COCO_TASK: Final = "coco"


class DetectorInput(Contract):
    """The input format of a detector: the whole image, resized to `height` x `width`.

    RGB, float32, each pixel value p in 0..255 as p * `scale` + `offset`.
    """

    height: int = Field(ge=1, le=limits.IMAGE_SIDE)
    width: int = Field(ge=1, le=limits.IMAGE_SIDE)
    scale: float
    offset: float


class SsdAnchors(Contract):
    """The parameters from which an SSD's anchors are made (`detection.anchors.ssd_anchors`).

    There is one feature map for each of `strides` (in pixels of the input).
    `offset` is the position of an anchor's centre in its cell.
    """

    strides: tuple[Annotated[int, Field(ge=1)], ...] = Field(min_length=1)
    # The anchors' size as a fraction of the input. It grows evenly from the first feature map to the last.
    min_scale: float = Field(gt=0, le=1)
    max_scale: float = Field(gt=0, le=1)
    # Width divided by height. Each cell has one anchor for each ratio.
    aspect_ratios: tuple[Annotated[float, Field(gt=0)], ...] = Field(min_length=1)
    # The ratio of one more anchor in each cell, whose size is between this map's and the next one's.
    interpolated_aspect_ratio: float = Field(default=1.0, ge=0, description="0: no anchor between two scales.")
    fewer_in_first_map: bool = Field(default=False, description="Three anchors a cell in the first map.")
    offset: float = Field(default=0.5, ge=0, le=1)


class SsdDecoder(Contract):
    """The conversion of raw box encodings (y, x, height, width) and logits into boxes: `detection.boxes`.

    `boxes` and `logits` name the model's outputs, [1, anchors, 4] and [1, anchors, classes].
    If `background` is true, the first logit belongs to the background and is ignored.
    """

    kind: Literal["ssd"] = "ssd"
    boxes: str
    logits: str
    background: bool
    # An anchor's centre is moved by `encoding / centre_scale` times its size, and its height and width are multiplied
    # by `exp(encoding / size_scale)`.
    centre_scale: float = Field(gt=0)
    size_scale: float = Field(gt=0)
    anchors: SsdAnchors


class DetectorSpec(Contract):
    """`detector.json`: everything that a host needs to detect objects with `model.tflite`.

    `labels[i]` names class i of a detection. `min_score` and the next three are the defaults of every request:
    the minimum score, the overlap (intersection over union) above which the weaker of two boxes is dropped,
    whether this also applies to boxes of different classes, and the maximum number of detections.

    With `average_iou`, each kept box becomes an average of those that overlap it by more than this
    (`detection.suppression`).
    """

    format: Literal[1] = 1
    task: Identifier
    title: str
    labels: tuple[str, ...] = Field(min_length=1)
    input: DetectorInput
    decoder: SsdDecoder  # becomes a union by `kind` when there is a second kind
    min_score: float = Field(ge=0, le=1)
    iou: float = Field(ge=0, le=1)
    across_classes: bool = False
    max_detections: int = Field(ge=1, le=limits.MAX_DETECTIONS)
    average_iou: float | None = optional(ge=0, lt=1)
    most_instances: int | None = optional("Images in one request, if the model is slow.", ge=1, le=limits.MAX_INSTANCES)
