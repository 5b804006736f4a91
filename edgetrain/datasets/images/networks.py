"""The sizes of images in generated tasks (ADR 52)."""

from typing import Final

from edgetrain import limits

#: Height and width of the images in the small network. Smaller images have too few pixels for a backbone.
SMALL_SIDE: Final = 64
#: Height and width for a pretrained backbone. The reduced size is for clients with so many images that these would not
#: fit into a function's memory otherwise.
PRETRAINED_SIDE: Final = 224
REDUCED_SIDE: Final = 128
#: The same for DINOv2, which takes multiples of 14, and is no better with 224 (ADR 52).
DINOV2_SIDE: Final = 196
REDUCED_DINOV2_SIDE: Final = 126
COLOURS: Final = 3


def choose_pretrained_side(backbone: str, client_images: int = 0) -> int:
    """Return the height and width of a backbone's input, if the largest client has `client_images` images."""
    if backbone == "dinov2":
        side = DINOV2_SIDE
        reduced = REDUCED_DINOV2_SIDE
    else:
        side = PRETRAINED_SIDE
        reduced = REDUCED_SIDE
    return side if client_images * COLOURS * side**2 <= limits.CLIENT_IMAGES_BYTES else reduced
