"""Convert boxes for a user's trainer that is a detector (docs/own_trainer.md#detectors).

Our arrays have a fixed number of rows for each image, and pad the unused ones. The trainer's `train` gets the true
objects without that padding. Its `predict` may answer as Ultralytics, torchvision or `transformers` do, and these
answers are converted back into padded rows.

A *crowd* is one box around a group of objects, as in COCO. *Candidates* are the possible objects in one image, before
the final ones are selected. `Misused` is the error for a fault in the user's code.
"""

from collections.abc import Iterator, Mapping
from typing import Any

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.predictions import BoxFormat
from edgetrain.errors import ModelDiverged
from edgetrain.models.detection.centres import OBJECT_NUMBERS
from edgetrain.models.detection.output_formats import (
    EXPECTED_NAMES,
    OUTPUT_NAMES,
    Candidates,
    find_format,
    read_candidates,
    select_detections,
)
from edgetrain.models.runtime.trainers.arrays import array_of
from edgetrain.models.runtime.trainers.calls import Misused


def list_objects(padded: Array) -> Array:
    """Return an array with an entry for each image: float32 [objects, 5] with class, xmin, ymin, xmax and ymax.

    Crowds are left out.
    """
    listed = np.empty(len(padded), object)
    for image, rows in enumerate(np.asarray(padded, np.float32)):
        # A row is a class, a box, and whether it is a crowd. Padding has the class -1.
        listed[image] = rows[(rows[:, 0] >= 0) & (rows[:, -1] == 0), :-1]
    return listed


def read_predictions(spec: TaskSpec, returned: Any) -> Iterator[Candidates]:
    """Yield the candidates of each image, from a `predict` that has returned one batch, or yields several.

    Raises:
        Misused: they are in none of the known formats, or do not fit the task.
        ModelDiverged: a number is not finite.
    """
    for batch in returned if isinstance(returned, Iterator) else [returned]:
        try:
            for box_format, outputs in _split_batch(batch):
                yield read_candidates(box_format, outputs, len(spec.labels), spec.x.shape)
        # The messages of `_split_batch` and `read_candidates` are worded to complete this sentence.
        except (TypeError, ValueError) as error:
            raise Misused(f"the boxes of predict have {error}") from error


def pad_detections(spec: TaskSpec, returned: Any, images: int) -> Array:
    """Return [images, most, 6]: the best detections as `Detection.row` has them, then rows of -1.

    A row is (class, score, xmin, ymin, xmax, ymax), and `most` is `limits.MAX_DETECTIONS`. If `predict` has returned a
    number that is not finite, the whole result is NaN, and nothing is raised.

    Raises:
        Misused: they are for another number of images, or see `read_predictions`.
    """
    # A detection has as many numbers as a true object, although they have other meanings.
    rows = np.full((images, limits.MAX_DETECTIONS, OBJECT_NUMBERS), -1.0)
    count = 0
    try:
        for count, candidates in enumerate(read_predictions(spec, returned), 1):
            # Surplus images are only counted, for the message below. The 0.0 keeps any score above 0.
            if count <= images and (found := select_detections(candidates, 0.0, limits.MAX_DETECTIONS)):
                rows[count - 1, : len(found)] = [one.row() for one in found]
    except ModelDiverged:
        return np.full_like(rows, np.nan)
    if count != images:
        raise Misused(
            f"predict returns boxes for {count:,} images: expected {images:,}, also for those without objects"
        )
    return rows


def _split_batch(batch: Any) -> Iterator[tuple[BoxFormat, dict[str, Array]]]:
    """Yield the format and the outputs of each image in a batch."""
    if isinstance(batch, Mapping):
        box_format, outputs = _read_named(batch)
        # Each output has the batch as its first axis, so a row has all outputs of one image.
        for row in zip(*outputs.values(), strict=True):
            yield box_format, dict(zip(outputs, row, strict=True))
        return
    if not isinstance(batch, list) and not hasattr(batch, "shape"):
        raise TypeError(
            f"the type {type(batch).__name__}: expected a dict, an array, or a list with an entry for each image"
        )
    for image in batch:
        if isinstance(image, Mapping):
            yield _read_named(image)
        else:  # an array, or one of Ultralytics's `Results`
            yield "ultralytics", {"output0": array_of(image.boxes.data if hasattr(image, "boxes") else image)}


def _read_named(outputs: Mapping[str, Any]) -> tuple[BoxFormat, dict[str, Array]]:
    if (box_format := find_format(outputs)) is None:
        raise ValueError(f"the names {', '.join(map(str, outputs))}: expected {EXPECTED_NAMES}")
    return box_format, {name: array_of(outputs[name]) for name in OUTPUT_NAMES[box_format]}
