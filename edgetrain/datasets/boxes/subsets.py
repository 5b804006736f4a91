"""The parts of a data set with boxes, as the reader of any format returns them.

A *split* is the part for training, validation or testing, as the data set itself defines it. Every format is read into
COCO's form (`CocoFile`): categories, images, and annotations. The annotations are a structured array with a row for
each object, whose `category` and `image` are positions in the other two lists.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from edgetrain.datasets.boxes.annotations import Annotations
from edgetrain.datasets.boxes.coco_file import Category, CocoFile
from edgetrain.datasets.splits import Split


@dataclass(frozen=True)
class Subset:
    """Annotations of images below `folder`, all of one split. A data set without splits has only training subsets."""

    split: Split
    folder: Path
    content: CocoFile


def join_subsets(subsets: Sequence[Subset]) -> tuple[tuple[Category, ...], Annotations]:
    """Return the categories and the objects of all subsets together.

    Equal categories are merged. An object's `image` is then a position among the images of all subsets, in their order.
    If any `id` occurs twice, all objects are numbered anew.
    """
    if len(subsets) == 1:
        return subsets[0].content.categories, subsets[0].content.annotations
    places: dict[Category, int] = {}
    annotations = np.concatenate([subset.content.annotations for subset in subsets])
    first = earlier_images = 0
    for subset in subsets:
        # The position of each of this subset's categories among the merged ones.
        numbers = [places.setdefault(category, len(places)) for category in subset.content.categories]
        # This is a view, so the next two lines change `annotations`.
        objects = annotations[first : first + len(subset.content.annotations)]
        objects["category"] = np.array(numbers, np.int32)[objects["category"]]
        objects["image"] += earlier_images
        first = first + len(objects)
        earlier_images = earlier_images + len(subset.content.images)
    if len(np.unique(annotations["id"])) < len(annotations):
        annotations["id"] = np.arange(1, len(annotations) + 1)
    return tuple(places), annotations
