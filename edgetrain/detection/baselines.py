"""Score a constant box as a detector's baseline. It needs no picture, and scores well on photographs with one large object."""

import numpy as np
import numpy.typing as npt

from edgetrain.contracts.metrics import CONSTANT_AP50
from edgetrain.detection.detections import Detection
from edgetrain.detection.scoring import average_precision

Objects = npt.NDArray[np.float32]


def constant_metrics(objects: Objects, labels: tuple[str, ...]) -> dict[str, float]:
    """Return the AP50 of a constant box on pictures with these objects [pictures, most, 6], as a metric."""
    return {CONSTANT_AP50: average_precision(constant_boxes(objects), objects, labels)["ap50"]}


def constant_boxes(objects: Objects) -> list[tuple[Detection, ...]]:
    """Return, for each picture, the median box of each class.

    The median is that of the other half of the pictures, so that no picture gets a box that was made from its own objects.
    """
    of_others = (_medians(objects[1::2]), _medians(objects[::2]))
    return [of_others[picture % 2] for picture in range(len(objects))]


def worse_than_constant(metrics: dict[str, float]) -> str | None:
    """Return a sentence if these metrics are those of a detector that does not beat a constant box, otherwise None."""
    if CONSTANT_AP50 not in metrics or metrics["ap50"] > metrics[CONSTANT_AP50]:
        return None
    return (
        f"ap50 is {metrics['ap50']:.4f}, and a constant box in every picture has {metrics[CONSTANT_AP50]:.4f}: the model has not "
        "learned to find the objects, and needs more training or more pictures"
    )


def _medians(objects: Objects) -> tuple[Detection, ...]:
    rows = objects[(objects[..., 0] >= 0) & (objects[..., 5] == 0)]
    return tuple(
        Detection(int(label), 1.0, *np.median(rows[rows[:, 0] == label, 1:5], axis=0).tolist())
        for label in np.unique(rows[:, 0])
    )
