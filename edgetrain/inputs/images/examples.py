"""Convert an image into a model's example. Endpoints, devices and commands all use this conversion."""

from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.inputs.images.characters import draw_character

if TYPE_CHECKING:
    from edgetrain.inputs.images.decoding import OwnImage


def image_to_example(interface: ModelInterface, image: "bytes | Path | OwnImage | Array") -> Array:
    """Decode and resize an image into the model's input, as training does. An array is RGB, uint8 [height, width, 3].

    Raises:
        PictureInvalid: it is not an image, is damaged, or is too large.
    """
    # These import Pillow, which functions that only measure lack.
    from edgetrain.inputs.images.decoding import read_rgb
    from edgetrain.inputs.images.resizing import example_of, fit_image

    # `fit` is set for a trainer that reads its own images, and says how it scales and crops them. `ink` is set for the
    # task `digits`, and has the values of paper and ink.
    if interface.fit is not None:
        return fit_image(image if isinstance(image, np.ndarray) else read_rgb(image), interface.shape, interface.fit)
    if interface.ink is not None:
        rgb = image if isinstance(image, np.ndarray) else read_rgb(image)
        return draw_character(rgb, interface.shape, *interface.ink).astype(np.float32)
    if interface.kind == "detection" and not isinstance(image, np.ndarray):  # detectors learn from 8 bits
        return read_rgb(image, (interface.shape[0], interface.shape[1]))
    # The result's second part only says whether the image had more than 8 bits.
    return example_of(image, interface.shape)[0]


class TrustedImage:
    """The bytes of an image file that its owner trusts.
    The decoded example is cached, so another thread can prepare it in advance.
    """

    def __init__(self, body: bytes) -> None:
        self.body = body
        self._decoded: tuple[ModelInterface, Array] | None = None

    def example(self, interface: ModelInterface) -> Array:
        """Return the image as the model's input, and decode it only once for the same `interface`."""
        from edgetrain.inputs.images.decoding import OwnImage

        if self._decoded is None or self._decoded[0] is not interface:
            self._decoded = interface, image_to_example(interface, OwnImage(self.body))
        return self._decoded[1]


#: An untrusted file's bytes, a trusted file or its bytes, or uint8 [height, width, 3].
ImageLike = bytes | Path | TrustedImage | Array


def is_image_file(path: Path) -> bool:
    """Return whether a file's name is that of an image."""
    from edgetrain.inputs.images.decoding import own_formats

    return path.suffix.lower() in own_formats()
