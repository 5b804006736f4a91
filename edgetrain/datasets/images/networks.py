"""The networks of generated tasks for images, and the rule that chooses one (ADR 52)."""

from typing import Final

from edgetrain import limits
from edgetrain.datasets.images.survey import ImageSurvey

EFFICIENTNET, MOBILENET, SMALL = NETWORKS = ("efficientnet", "mobilenet", "small")
#: Height and width of the images in the small network. Smaller images have too few pixels for a backbone.
SMALL_SIDE: Final = 64
#: Those in a pretrained backbone; and the ones with which a client's greatest number of images fits into a function.
PRETRAINED_SIDE: Final = 224
REDUCED_SIDE: Final = 128
COLOURS: Final = 3


def choose_network(survey: ImageSurvey) -> tuple[str, str]:
    """Return the network that suits these images, and the reason."""
    if survey.side < SMALL_SIDE:
        return (
            SMALL,
            f"the images are tiny ({survey.side} pixels, and a pretrained network is chosen from {SMALL_SIDE})",
        )
    if 2 * len(survey.deep) > survey.count:
        return SMALL, "the images have 16 bits or floats, so they are probably no photographs"
    return EFFICIENTNET, f"the images have 8 bits and {survey.side:,} pixels, like photographs"


def choose_pretrained_side(client_images: int) -> int:
    """Return the height and width of a backbone's input, if the largest client has so many images."""
    fits = client_images * COLOURS * PRETRAINED_SIDE**2 <= limits.CLIENT_IMAGES_BYTES
    return PRETRAINED_SIDE if fits else REDUCED_SIDE
