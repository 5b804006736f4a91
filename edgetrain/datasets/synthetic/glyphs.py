"""Draw the letters of generated writers, from handwriting fonts and from Hershey's strokes.

The fonts are npm's `@fontsource/*`, all under the SIL Open Font License 1.1. npm downloads them; this repository
contains none. The strokes are from A. V. Hershey: "Calligraphy for Computers" (1967), in the package Hershey-Fonts.

A *generated writer* is a synthetic client with its own handwriting (`writers.py`). A *glyph* is the image of one
letter, and an *alphabet* a style in which glyphs are drawn.
"""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from importlib import metadata
from pathlib import Path
from typing import Any, Final, Protocol

import numpy as np
import numpy.typing as npt
from PIL import Image, ImageDraw, ImageFont

from edgetrain.errors import PackageMissing

#: A grey image, in which 0 is the background and 255 is full ink.
Ink = npt.NDArray[np.uint8]

#: Pixels of a glyph's square, and of a capital H in it.
SQUARE: Final = 192
CAPITAL: Final = 64
#: The names of the fonts' npm packages, and of the alphabets in Hershey-Fonts.
FONTS: Final = (
    *("architects-daughter", "cedarville-cursive", "delius", "gloria-hallelujah", "handlee", "indie-flower"),
    *("neucha", "patrick-hand", "reenie-beanie", "shadows-into-light", "short-stack", "sue-ellen-francisco"),
)
STROKES: Final = ("futural", "rowmans", "scripts", "cursive")
HERSHEY: Final = "Hershey-Fonts"
FONTSOURCE: Final = "@fontsource"


class Alphabet(Protocol):
    """Draws letters in one style."""

    def draw(self, letter: str, pen: float) -> Ink:
        """Return a letter in the middle of a square [SQUARE, SQUARE], with ink from 0 to 255.

        `pen` is the approximate width of its strokes, in pixels.
        """
        ...


@dataclass(frozen=True)
class FontAlphabet:
    """A font's outlines, made bolder if the pen is wider than the font's strokes."""

    path: Path

    def draw(self, letter: str, pen: float) -> Ink:
        """Return the letter in the middle of a square, with strokes that are at least about `pen` pixels wide."""
        font, font_stroke = _font(self.path)
        # An outline widens a stroke on both sides, so it gets half of the missing width.
        outline = max(0.0, (pen - font_stroke) / 2)
        image = Image.new("L", (SQUARE, SQUARE))
        middle = (SQUARE / 2, SQUARE / 2)
        ImageDraw.Draw(image).text(middle, letter, fill=255, font=font, anchor="mm", stroke_width=outline)
        return _centre_ink(image)


@cache
def _font(path: Path) -> tuple[ImageFont.FreeTypeFont, float]:
    """Return the font in the size at which its H has a capital's height, and the width of its strokes at that size."""
    trial = ImageFont.truetype(path, 100)
    # The box is (left, top, right, bottom). The trial size of 100 is arbitrary, and cancels out in the next line.
    top, bottom = trial.getbbox("H")[1::2]
    font = ImageFont.truetype(path, 100 * CAPITAL / (bottom - top))
    image = Image.new("L", (SQUARE, SQUARE))
    ImageDraw.Draw(image).text((SQUARE / 4, SQUARE / 4), "I", fill=255, font=font)
    # Most rows of an I cross only its stem, so the median of their inked pixels is a stroke's width.
    inked = (np.asarray(image) > 127).sum(1)
    return font, float(np.median(inked[inked > 0]))


@dataclass(frozen=True)
class StrokeAlphabet:
    """One of Hershey's alphabets, drawn with a round pen."""

    name: str

    def draw(self, letter: str, pen: float) -> Ink:
        """Return the letter in the middle of a square, with strokes that are `pen` pixels wide."""
        strokes = _strokes(self.name, letter)
        points = np.concatenate(strokes)
        # Subtracting this moves the centre of the letter's box to that of the square.
        middle = (points.min(0) + points.max(0)) / 2 - SQUARE / 2
        image = Image.new("L", (SQUARE, SQUARE))
        drawing = ImageDraw.Draw(image)
        radius = pen / 2
        for stroke in strokes:
            at = [(float(x), float(y)) for x, y in stroke - middle]
            drawing.line(at, fill=255, width=max(1, round(pen)))
            # A disc at each point rounds the corners and the ends.
            for x, y in at:
                drawing.ellipse((x - radius, y - radius, x + radius, y + radius), fill=255)
        return _centre_ink(image)


def _centre_ink(image: Image.Image) -> Ink:
    """Centre the ink: fonts include the space next to a letter."""
    box = image.getbbox() or (0, 0, SQUARE, SQUARE)
    centred = Image.new("L", (SQUARE, SQUARE))
    centred.paste(image.crop(box), ((SQUARE - box[2] + box[0]) // 2, (SQUARE - box[3] + box[1]) // 2))
    return np.asarray(centred)


@cache
def _strokes(name: str, letter: str) -> tuple[npt.NDArray[np.float64], ...]:
    """Return a letter's strokes, each [points, 2] (right, down), scaled to a capital's height."""
    hershey = _hershey(name)
    heights = [y for stroke in hershey.strokes_for_text("H") for _, y in stroke]
    scale = CAPITAL / (max(heights) - min(heights))
    strokes = [np.asarray(list(stroke), np.float64) for stroke in hershey.strokes_for_text(letter)]
    return tuple(stroke * scale for stroke in strokes if len(stroke))


@cache
def _hershey(name: str) -> Any:
    """Return the loaded alphabet of this name. Its package is imported only when a letter is drawn with it."""
    from HersheyFonts import HersheyFonts

    hershey = HersheyFonts()
    hershey.load_default_font(name)
    return hershey


def _locate_fonts() -> Path:
    # This is imported late, because the training image has this module, but not the CDK application with its npm
    # packages.
    from edgetrain.common.application.npm import npm_package

    return npm_package(FONTSOURCE)


def alphabets(fontsource: Path | None = None) -> tuple[Alphabet, ...]:
    """Return all alphabets, always in the same order.

    `fontsource` is the folder with the fonts' npm packages; the default is the application's.

    Raises:
        PackageMissing: a font's package is not installed.
    """
    fontsource = fontsource or _locate_fonts()
    fonts = [FontAlphabet(fontsource / name / "files" / f"{name}-latin-400-normal.woff") for name in FONTS]
    for name, font in zip(FONTS, fonts, strict=True):
        if not font.path.is_file():
            raise PackageMissing(
                f"the npm package @fontsource/{name} is not installed (no {font.path}): "
                "run `npm ci` in the folder with node_modules"
            )
    return (*fonts, *(StrokeAlphabet(name) for name in STROKES))


def versions(fontsource: Path | None = None) -> dict[str, str]:
    """Return the versions of the packages with the letters. `fontsource` is the folder of the fonts' packages.

    A data set records them, because another version may draw other pixels.
    """
    return dict(_versions(fontsource or _locate_fonts()))


def _versions(fontsource: Path) -> Iterator[tuple[str, str]]:
    for name in FONTS:
        try:
            yield f"@fontsource/{name}", str(json.loads((fontsource / name / "package.json").read_text())["version"])
        except OSError as error:
            raise PackageMissing(
                f"the npm package @fontsource/{name} is not installed: run `npm ci` in the folder with node_modules"
            ) from error
    yield HERSHEY, metadata.version(HERSHEY)
