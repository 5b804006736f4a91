"""Generate a writer's personal style, and write letters in this style.

A letter is first drawn from a font (`glyphs.py`), and then distorted: slanted, turned, stretched and bent. The writer's
style sets the usual distortion, and each image varies it a little. The images have the form of FEMNIST's.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.datasets.synthetic.glyphs import CAPITAL, SQUARE, Alphabet, Ink

#: An image has SIDE x SIDE pixels. Each pixel is the mean of FINE x FINE points, its *fine samples*.
SIDE: Final = 28
FINE: Final = 3
#: Images that are drawn at a time; each of their fine samples takes a few numbers in memory.
AT_ONCE: Final = 64
#: The fraction of letters taken from another alphabet than the writer's own.
STRANGE: Final = 0.15
#: LEAF's FEMNIST: 805,263 samples of 3,550 writers, mean 226.83, standard deviation 88.94.
MEAN_SAMPLES: Final = 226.83
DEVIATION: Final = 88.94
#: The bounds of the number of one writer's images.
MIN_SAMPLES = 19
MAX_SAMPLES = 600
#: Digits, capitals and small letters in EMNIST's ByClass, the source of LEAF's writers: the number of labels in each
#: group, and the group's share of all samples.
GROUPS: Final = ((10, 0.495), (26, 0.27), (26, 0.235))
FloatArray = npt.NDArray[np.float32]
IntArray = npt.NDArray[np.int64]


@dataclass(frozen=True)
class WritingStyle:
    """A writer's style. Lengths are in pixels of the image.

    Attributes:
        slant: How far a stroke moves to the right for each pixel upwards.
        turn: The letters' rotation, in radians.
        width: The factor on their width.
        size: The height of a capital.
        pen: The width of a stroke.
        pressure: The factor on the ink's darkness.
        wave: The amplitude of the waves that bend the strokes.
        wave_length: The length of these waves.
        unsteady: The factor on the variation from image to image.
        samples: The number of the writer's images.
        shares: How often the writer writes each label. They add up to 1.
    """

    slant: float
    turn: float
    width: float
    size: float
    pen: float
    pressure: float
    wave: float
    wave_length: float
    unsteady: float
    samples: int
    shares: npt.NDArray[np.float64]
    #: The alphabet for each label's letter.
    sources: IntArray


def draw_writing_style(rng: np.random.Generator, alphabets: int) -> WritingStyle:
    """Draw a random writer, who takes each letter from one of `alphabets` fonts.

    The number of images is log-normal with LEAF's mean and deviation, and is clipped at both ends.
    """
    # These parameters give the log-normal distribution LEAF's mean and standard deviation.
    spread = np.sqrt(np.log1p((DEVIATION / MEAN_SAMPLES) ** 2))
    samples = rng.lognormal(np.log(MEAN_SAMPLES) - spread**2 / 2, spread)
    labels = sum(count for count, _ in GROUPS)
    usual_alphabet = rng.integers(alphabets)
    strange = rng.random(labels) < STRANGE
    return WritingStyle(
        slant=rng.normal(0.12, 0.2),
        turn=rng.normal(0, 0.06),
        width=rng.lognormal(-0.05, 0.15),
        size=float(np.clip(rng.normal(9.5, 1.6), 6, 15)),
        pen=rng.uniform(0.8, 1.6),
        pressure=rng.uniform(0.95, 1.4),
        wave=abs(rng.normal(0, 0.4)),
        wave_length=rng.uniform(8, 20),
        unsteady=rng.uniform(0.5, 1.6),
        samples=int(np.clip(round(samples), MIN_SAMPLES, MAX_SAMPLES)),
        shares=_label_shares(rng),
        sources=np.where(strange, rng.integers(alphabets, size=labels), usual_alphabet),
    )


def _label_shares(rng: np.random.Generator) -> npt.NDArray[np.float64]:
    """Return how often each label is written, which also differs between writers."""
    # The concentrations 20 and 3 set how much writers differ, between the groups and within each: larger means more
    # alike.
    groups = rng.dirichlet([20 * share for _, share in GROUPS])
    return np.concatenate(
        [share * rng.dirichlet(np.full(count, 3.0)) for (count, _), share in zip(GROUPS, groups, strict=True)]
    )


def write(
    hand: WritingStyle,
    labels: IntArray,
    letters: Sequence[str],
    alphabets: Sequence[Alphabet],
    rng: np.random.Generator,
) -> FloatArray:
    """Return an image for each label: [n, 28, 28], background 1.0, ink 0.0, in steps of 1/255.

    `hand` is the writer's style. `labels` [n] are positions in `letters`, the characters to write. `alphabets` are the
    fonts to which `hand.sources` refers.
    """
    # Glyphs are drawn larger than the image, with capitals of `CAPITAL` pixels, so the pen grows in proportion.
    pen = hand.pen * CAPITAL / hand.size
    # Each letter is drawn once. `inks` is [letters, SQUARE, SQUARE], and `which` has each image's position in it.
    used, which = np.unique(labels, return_inverse=True)
    inks = np.stack([alphabets[hand.sources[label]].draw(letters[label], pen) for label in used])
    parts = [which[start : start + AT_ONCE] for start in range(0, len(which), AT_ONCE)]
    return np.concatenate([_images(hand, inks, part, rng) for part in parts])


def _images(hand: WritingStyle, inks: Ink, which: npt.NDArray[np.intp], rng: np.random.Generator) -> FloatArray:
    """Draw images: for each fine sample, look up the glyph's point that the writer's distortion moves there.

    `inks` [letters, SQUARE, SQUARE] has the undistorted glyphs, from 0 for no ink to 255. `which` [images] selects one
    for each image.
    """
    places = [_pixel(points * np.float32(CAPITAL / hand.size)) for points in _glyph_points(hand, len(which), rng)]
    right, down = places
    # `right` and `down` are [images, SIDE * FINE, SIDE * FINE]. With the offset of each image's glyph, they index the
    # flattened glyphs.
    first = which.astype(np.int32)[:, None, None] * (SQUARE * SQUARE)
    sampled = inks.reshape(-1)[first + down * SQUARE + right]
    # The mean of each pixel's FINE x FINE samples smooths the edges.
    covered = sampled.reshape(len(which), SIDE, FINE, SIDE, FINE).mean((2, 4), dtype=np.float32)
    images: FloatArray = np.rint(np.clip(255 - hand.pressure * covered, 0, 255)).astype(np.float32) / np.float32(255)
    return images


def _pixel(places: FloatArray) -> npt.NDArray[np.int32]:
    """Convert distances from a glyph's middle into columns or rows of its square.

    Points outside the square are moved to its edge, which has no ink.
    """
    pixels: npt.NDArray[np.int32] = np.clip(places + np.float32(SQUARE / 2), 0, SQUARE - 1).astype(np.int32)
    return pixels


def _glyph_points(hand: WritingStyle, count: int, rng: np.random.Generator) -> tuple[FloatArray, FloatArray]:
    """Return where each fine sample of `count` images is on the undistorted letter: right and down of its middle.

    Both arrays are [count, SIDE * FINE, SIDE * FINE], in pixels of the image. This is the inverse of the distortion, so
    a larger letter divides the distances.
    """

    def deviations(deviation: float) -> FloatArray:
        """Draw one normal number for each image, [count, 1, 1]."""
        return rng.normal(0, deviation * hand.unsteady, (count, 1, 1)).astype(np.float32)

    # The centres of the fine samples, in pixels from the image's middle. `across` is [count, 1, samples] and `along` is
    # [count, samples, 1]. The numbers below are the deviations of each image's shift, turn, slant, size and width.
    steps = ((np.arange(SIDE * FINE) + 0.5) / FINE - SIDE / 2).astype(np.float32)
    across = steps[None, None, :] - deviations(0.4)
    along = steps[None, :, None] - deviations(0.4)
    turn = np.float32(hand.turn) + deviations(0.05)
    slant = np.float32(hand.slant) + deviations(0.06)
    larger = np.exp(deviations(0.06))
    wider = np.float32(hand.width) * np.exp(deviations(0.06))
    y = np.cos(turn) * along - np.sin(turn) * across
    x = np.cos(turn) * across + np.sin(turn) * along + slant * y
    phases = rng.uniform(0, 2 * np.pi, (2, count, 1, 1)).astype(np.float32)
    wave = np.float32(hand.wave) + abs(deviations(0.15))
    wave_number = np.float32(2 * np.pi / hand.wave_length)
    # The waves run along the image's axes, so a sine is computed for each row and column, and not for each point.
    x = x + wave * np.sin(wave_number * along + phases[0])
    y = y + wave * np.sin(wave_number * across + phases[1])
    return x / (wider * larger), y / larger
