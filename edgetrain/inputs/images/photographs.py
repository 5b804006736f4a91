"""Read images of any size from their owners: phones and cameras take larger ones than the API accepts.

An *owner's* image is a local file, such as one of a data set that is imported, or from a device's camera. It has higher
limits than an image in a request. An import calls `read_header` to learn an image's size, and `scale` if it is too
large. A device calls `scale` before it keeps or sends an image.

An image's *essence* is its file with only the parts that are needed to decode it. `own_essence` extracts it, and checks
an owner's limits. `body` is always the bytes of a file.
"""

from dataclasses import dataclass

from PIL import Image

from edgetrain import limits
from edgetrain.inputs.images.decoding import (
    OwnImage,
    fitting,
    is_deep,
    media_type,
    open_image,
    orientation_of,
    own_essence,
    read_rgb,
    shrink_parts,
    to_jpeg,
)
from edgetrain.inputs.images.structure import END_OF_IMAGE, JPEG, damaged


@dataclass(frozen=True, slots=True)
class Header:
    """An image's header.

    Attributes:
        width: Its width in pixels as it is stored, before the `orientation` is applied.
        height: The same for its height.
        orientation: EXIF's orientation, from 1 to 8.
        is_large: Whether it is too large for the API and the training jobs, so that it has to be scaled.
        is_deep: Whether it has 16 bits per channel.
    """

    width: int
    height: int
    orientation: int
    is_large: bool
    is_deep: bool = False


def read_header(body: bytes) -> Header:
    """Read an image's header without decoding pixels.

    Raises:
        PictureInvalid: it is neither JPEG nor PNG, is truncated, or has more pixels than can be decoded.
    """
    image = own_essence(body)
    # `own_essence` accepts a JPEG without its final marker, and nothing is decoded here that would notice the
    # truncation.
    if image.media_type == JPEG and not image.body.endswith(bytes((0xFF, END_OF_IMAGE))):
        raise damaged("it ends too early")
    is_large = len(body) > limits.IMAGE_BYTES or max(image.width, image.height) > limits.IMAGE_SIDE
    return Header(image.width, image.height, orientation_of(open_image(image)), is_large, is_deep(body))


def scale(body: bytes) -> bytes:
    """Convert an image of any size and format into an upright JPEG with no side above `limits.DETECTION_SIDE`.

    Raises:
        PictureInvalid: see `read_header`, or a pixel cannot be decoded.
    """
    # `media_type` is None for formats other than JPEG and PNG, which are decoded whole and then resized. An empty body
    # goes on to `own_essence`, which refuses it as empty.
    if body and media_type(body) is None:
        image = Image.fromarray(read_rgb(OwnImage(body)))
        return to_jpeg(image.resize(fitting(image.size, limits.DETECTION_SIDE), Image.Resampling.BILINEAR))
    # This decodes a large JPEG at a reduced size, and does not compress a small one again if it needs no change.
    return shrink_parts(own_essence(body)).body
