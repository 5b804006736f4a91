"""Declare images as a kind of input: the settings `Images`, and the registry's entry `IMAGES` (see `inputs/base.py`).

The entry lists no endings, because they are all that Pillow reads (`decoding.own_formats`). Its `stored_as` and
`served_as` are the names that stored data sets and the API have for images.
"""

from collections.abc import Sequence
from typing import Any, ClassVar, Final

from edgetrain import limits
from edgetrain.inputs.base import (
    CLASS_FOLDER_OPTIONS,
    LABEL_SETTINGS,
    LABELLED_FILE_OPTIONS,
    FileFormat,
    InputKind,
    InputSettings,
)

#: An image is [height, width, channels], with 1 channel for grey or 3 for colour.
IMAGE_RANK: Final = 3
CHANNELS: Final = (1, 3)
#: The largest value of a pixel.
WHITE: Final = 255


def is_like_image(shape: Sequence[int]) -> bool:
    """Return whether examples of this shape may be images."""
    return len(shape) == IMAGE_RANK and shape[-1] in CHANNELS


class Images(InputSettings):
    """Images, which are scaled to the model's input, with pixels from 0 to 255."""

    kind: ClassVar[str] = "images"

    def explain_misfit(self, shape: tuple[int, ...]) -> str | None:
        """Return which input is expected, unless this is the shape of an image.

        Args:
            shape: The shape of the model's input for one example.
        """
        return None if is_like_image(shape) else "Input((height, width, 3)), or 1 channel for grey"

    def make_example(self) -> dict[str, Any]:
        """Return what an image looks like in JSON."""
        return {"data": "<a JPEG or PNG file as base64>"}

    def count_most_examples(self, _shape: tuple[int, ...], /) -> int:
        """Return how many images one request may have."""
        return limits.MAX_INSTANCES


IMAGES: Final = InputKind(
    settings=Images,
    # A format's `options` are the data options that can be combined with it, and `policy_settings` are the same for a
    # site's policy. `expected` describes its path in messages.
    formats=(
        FileFormat(
            name="images",
            contents="images in folders of classes",
            options=LABELLED_FILE_OPTIONS,
            policy_settings=LABEL_SETTINGS,
            stored_as="pictures",
        ),
        FileFormat(
            name="coco",
            contents="boxes in COCO format",
            options=(*CLASS_FOLDER_OPTIONS, "images"),
            expected="an annotation file, such as instances_train2017.json, or a folder",
        ),
        FileFormat(
            name="voc",
            contents="boxes in Pascal VOC format",
            options=(*CLASS_FOLDER_OPTIONS, "encoding"),
            policy_settings=("encoding",),
            expected="a folder",
        ),
        FileFormat(
            name="yolo",
            contents="boxes in YOLO format",
            options=(*CLASS_FOLDER_OPTIONS, "encoding"),
            policy_settings=("encoding",),
            expected="a folder, data.yaml or obj.data",
        ),
    ),
    # All clients can read images, so they need not declare that feature.
    is_baseline=True,
    # Predictions read images with a separate `Encoder`, and not with `encode_file`.
    has_recordings=False,
    media_types=("image/jpeg", "image/png", "application/x-image"),
    # This folder has a module `summaries.py`.
    has_summaries=True,
    noun="images",
    instance='an image (in JSON {"data": "<base64>"})',
    served_as="pictures",
)
