"""Photographs from the package scikit-image and from the web app, for the demo, the tests and the benchmark."""

import io
from typing import Final

from edgetrain.common.application.files import bundled_file
from edgetrain.common.installation import install_command
from edgetrain.errors import ExtraMissing

#: The name of a function in `skimage.data` -> the label of the object that the pretrained detector finds in its image.
PHOTOGRAPHS: Final = {"astronaut": "Person", "chelsea": "Cat", "coffee": "Coffee cup"}
#: The JPEG quality with which these are saved.
QUALITY: Final = 92


def photograph(name: str) -> bytes:
    """Return one of `PHOTOGRAPHS` as a JPEG file.

    Raises:
        ExtraMissing: scikit-image is not installed.
    """
    # The libraries are imported here, so that the module can be imported without them.
    from PIL import Image

    try:
        from skimage import data
    except ModuleNotFoundError as error:
        raise ExtraMissing(
            f"the photographs come from scikit-image, which is not installed: {install_command()}"
        ) from error
    written = io.BytesIO()
    Image.fromarray(getattr(data, name)()).save(written, "JPEG", quality=QUALITY)
    return written.getvalue()


def read_sample(name: str) -> bytes:
    """Return one of the web app's sample photographs, such as `espresso`, as a JPEG file."""
    return bundled_file(f"web/src/samples/sample-{name}.jpg").read_bytes()
