"""Find out how large and how deep a folder's images are, mostly from their headers."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from statistics import median_low
from typing import Final

from edgetrain.detection.pictures import read_own_header, read_pixels
from edgetrain.errors import DataFileInvalid, PictureInvalid

USUAL_PIXELS: Final = (0.0, 255.0)


@dataclass(frozen=True)
class ImageSurvey:
    """`side` is the median of the images' longer sides. `deep` are the images with more than 8 bits (`read_pixels`), of `count` in all."""

    side: int
    deep: tuple[Path, ...]
    count: int

    def measure_pixel_range(self) -> tuple[float, float]:
        """Return the lowest and the highest pixel that a model gets from the images. One with 8 bits counts as 0 to 255.

        Raises:
            DataFileInvalid: an image cannot be read.
        """
        ends = {*USUAL_PIXELS} if len(self.deep) < self.count else set()
        for path in self.deep:
            with naming_the_image(path):
                levels = read_pixels(path)
            ends |= {float(levels.min()), float(levels.max())}
        return (min(ends), max(ends)) if len(ends) > 1 else USUAL_PIXELS


def survey_images(paths: Iterable[Path]) -> ImageSurvey:
    """Read the headers of one or more images.

    Raises:
        DataFileInvalid: one cannot be read.
    """
    sides, deep = [], []
    for path in paths:
        with naming_the_image(path):
            size, is_deep = read_own_header(path)
        sides.append(max(size))
        deep += [path] * is_deep
    return ImageSurvey(median_low(sides), tuple(deep), len(sides))


@contextmanager
def naming_the_image(path: Path) -> Iterator[None]:
    """Turn the block's `PictureInvalid` into a `DataFileInvalid` that names the file."""
    try:
        yield
    except PictureInvalid as error:
        raise DataFileInvalid(f"{path}: {error}") from error
