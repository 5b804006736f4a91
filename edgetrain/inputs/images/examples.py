"""Convert an image into a model's example. Endpoints, devices and commands all use this conversion.

An *example* is the array that the model takes. The version's `ModelInterface` describes it: its `shape` is [height,
width, colours].

An image is *trusted* if it is the user's own, as on a device or in a command. It may then be larger than the API
allows, or have a format that the API does not accept. The decoder treats plain `bytes` as untrusted, and bytes in an
`OwnImage` as trusted.
"""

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
    # These modules import Pillow. They are imported late, so that Lambda functions without it can import this module.
    from edgetrain.inputs.images.decoding import read_rgb
    from edgetrain.inputs.images.resizing import example_of, fit_image

    # `fit` is set for a task whose own training code reads the images, and says how that code scales and crops them.
    # `ink` is set for the task `digits`, and has the pixel values of paper and of ink.
    if interface.fit is not None:
        return fit_image(image if isinstance(image, np.ndarray) else read_rgb(image), interface.shape, interface.fit)
    if interface.ink is not None:
        rgb = image if isinstance(image, np.ndarray) else read_rgb(image)
        return draw_character(rgb, interface.shape, *interface.ink).astype(np.float32)
    # Detectors are trained on 8-bit RGB, whereas `example_of` below preserves a grey image's greater bit depth.
    if interface.kind == "detection" and not isinstance(image, np.ndarray):
        return read_rgb(image, (interface.shape[0], interface.shape[1]))
    # The result's second part only says whether the image had more than 8 bits.
    return example_of(image, interface.shape)[0]


class TrustedImage:
    """The bytes of an image file that its owner trusts.

    The decoded example is cached, so that another thread, such as a camera's, can prepare it in advance.
    """

    def __init__(self, body: bytes) -> None:
        self.body = body
        # The last example, with the interface for which it was made. Another version has another interface.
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
    """Return whether a file's ending is that of an image format that Edgetrain reads from trusted files."""
    from edgetrain.inputs.images.decoding import own_formats

    return path.suffix.lower() in own_formats()
