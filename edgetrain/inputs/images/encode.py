"""Read images for a prediction.

`Encoder` overrides the steps of `InputEncoder` that differ for images. Images travel through them as a list of paths or
of files' bytes. Any other form of `Inputs`, such as an array of pixels, is left to the base class.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from edgetrain.common.array_types import Array
from edgetrain.common.text.option_words import Words
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.inputs import bounds
from edgetrain.inputs.encoders import (
    ARRAY_ENDINGS,
    CSV,
    EncodedInputs,
    InputEncoder,
    Inputs,
    decode_base64_file,
    select_endings,
)
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.images.examples import ImageLike, TrustedImage, image_to_example, is_image_file
from edgetrain.inputs.images.spec import IMAGES
from edgetrain.inputs.refusals import as_input_invalid, make_wrong_input_error, name_unnamed_example


class Encoder(InputEncoder):
    """Gives one example for each image."""

    def group_files(self, files: Sequence[Path]) -> list[list[Path]]:
        """Return the images and the arrays, in the order that the model prefers."""
        images = [*filter(is_image_file, files)]
        if self.kind is IMAGES:
            return [images, select_endings(files, *ARRAY_ENDINGS)]
        # A model of another kind gets this encoder if it is trained on arrays but also takes images, as the task
        # `digits` does. It prefers arrays.
        return [*super().group_files(files), images]

    def read_body(self, body: bytes, media_type: str, origin: InputOrigin, /) -> Inputs:
        """Refuse a request's body that is neither an array, JSON, a JPEG nor a PNG.

        The base class refuses it too. But the API labels a file of an unknown format as CSV, so a model of images gets
        a message that also mentions other formats of images.
        """
        if media_type == CSV and self.kind is IMAGES:
            raise make_wrong_input_error(self.interface, "a table, nor an image that is neither JPEG nor PNG")
        return super().read_body(body, media_type, origin)

    def parse_objects(self, instances: Sequence[Any], where: str, first: int, unit: str, /) -> Inputs:
        """Decode the images in a JSON request from base64, and return their bytes.

        Messages call the list `where`, and each entry a `unit`, numbered from `first`.
        """
        return [
            decode_base64_file(self.interface, one, f"{where}, {unit} {at}") for at, one in enumerate(instances, first)
        ]

    def limit_request(self, inputs: Inputs, /) -> Inputs:
        """Return the input, unless its images have too many pixels."""
        if isinstance(inputs, list):
            bounds.check_pixels(inputs)
        return inputs

    def encode_raw(self, inputs: Inputs, words: Words, /) -> Iterator[EncodedInputs]:
        """Return the images as one batch that is decoded on demand."""
        if not isinstance(inputs, Sequence):
            return super().encode_raw(inputs, words)
        return iter([EncodedInputs(LazyImageExamples(inputs, self.interface))])


class LazyImageExamples:
    """Images as a model's examples. Each is decoded when it is asked for, so that only one is in memory."""

    def __init__(self, images: Sequence[ImageLike], interface: ModelInterface) -> None:
        self._images = images
        self._interface = interface

    def __len__(self) -> int:
        return len(self._images)

    def __getitem__(self, row: int) -> Array:
        image = self._images[row]
        with as_input_invalid(_name_image(image, row)):
            # These bytes come from a local caller and not from a request. They keep their decoded example.
            if isinstance(image, TrustedImage):
                return image.example(self._interface)
            return image_to_example(self._interface, image)


def _name_image(image: ImageLike, row: int) -> str:
    """Return what messages call an image: its path, or else its row in the input."""
    return str(image) if isinstance(image, Path) else name_unnamed_example(row)
