"""Read images of any size from their owners: phones and cameras take larger ones than the API accepts."""

from dataclasses import dataclass

from edgetrain import limits
from edgetrain.detection.pictures import Rgb, decode, fitting, is_deep, open_image, orientation_of, resize, shrink_parts
from edgetrain.detection.structure import END_OF_PICTURE, JPEG, Essence, damaged, essence
from edgetrain.errors import PictureInvalid


@dataclass(frozen=True, slots=True)
class Header:
    """An image's header: `width` and `height` are in pixels as stored, before EXIF's `orientation` is applied.

    `is_large`: the API and the training jobs do not accept such a file, so it has to be scaled. `is_deep`: it has 16 bits per channel.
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
    picture = _essence(body)
    if picture.media_type == JPEG and not picture.body.endswith(bytes((0xFF, END_OF_PICTURE))):
        raise damaged("it ends too early")
    is_large = len(body) > limits.PICTURE_BYTES or max(picture.width, picture.height) > limits.PICTURE_SIDE
    return Header(picture.width, picture.height, orientation_of(open_image(picture)), is_large, is_deep(body))


def scale(body: bytes) -> bytes:
    """Convert an image of any size into an upright JPEG of at most `limits.DETECTION_SIDE` pixels in width and height.

    Raises:
        PictureInvalid: see `read_header`, or a pixel cannot be decoded.
    """
    return shrink_parts(_essence(body)).body


def read_photograph(body: bytes) -> Rgb:
    """Decode an image of any size as `read_picture` does. A JPEG that the API would refuse is decoded at a fraction of its size.

    Raises:
        PictureInvalid: see `scale`.
    """
    picture = _essence(body)
    is_large = max(picture.width, picture.height) > limits.PICTURE_SIDE
    return decode(picture, fitting((picture.width, picture.height), limits.DETECTION_SIDE) if is_large else None)


def read_scaled(body: bytes, height: int, width: int) -> Rgb:
    """Decode an image of any size and stretch it to [height, width, 3], quickly: a JPEG is decoded no larger than needed.

    Raises:
        PictureInvalid: see `scale`.
    """
    side = max(height, width)  # EXIF may swap the sides
    return resize(decode(_essence(body), (side, side)), height, width)


def _essence(body: bytes) -> Essence:
    picture = essence(body, largest=limits.PHOTOGRAPH_BYTES, side=limits.PHOTOGRAPH_SIDE)
    if picture.width * picture.height > limits.PHOTOGRAPH_PIXELS:
        raise PictureInvalid(
            f"the image has {picture.width} x {picture.height} pixels: expected at most {limits.PHOTOGRAPH_PIXELS:,} in total",
            code="picture_dimensions",
        )
    return picture
