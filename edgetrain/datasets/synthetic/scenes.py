"""Generate scenes for a detector: real handwritten digits, pasted into photographs (`--generate`).

The digits are from scikit-learn's package, the photographs from scikit-image's and scikit-learn's. Each of ten cameras
is a client, and shows one photograph with its own brightness and contrast. No person took these images, so the names of
cameras and files begin with `generated`.
"""

import io
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from importlib import metadata
from typing import Any, ClassVar, Final

import numpy as np
import numpy.typing as npt
from PIL import Image, ImageEnhance

from edgetrain.common.installation import install_command
from edgetrain.datasets.boxes.checks import Box
from edgetrain.datasets.boxes.images import AnnotatedImage, ImageCollection
from edgetrain.errors import ExtraMissing, UsageError

Rgb = npt.NDArray[np.uint8]

#: The version of the scenes: raised with every change of what is drawn.
VERSION: Final = 1
LABELS: Final = tuple("0123456789")
#: Each camera's photograph, by the camera's number. The last two are in scikit-learn's package.
PHOTOGRAPHS: Final = (
    *("astronaut", "chelsea", "coffee", "motorcycle_left", "camera", "brick", "grass", "gravel"),
    *("china", "flower"),
)
OF_SKLEARN: Final = frozenset({"china", "flower"})
#: Side length in pixels of a scene, and of a digit in it.
SIDE: Final = 192
MIN_DIGIT_SIZE = 28
MAX_DIGIT_SIZE = 80
MAX_DIGITS: Final = 6
#: Digits from this row of the collection on occur only in test scenes.
FIRST_HELD_OUT: Final = 1437
INK: Final = 0.35  # of a digit's darkest pixel: darker pixels belong to its box
#: The random places that are tried for a digit before it is left out.
TRIES: Final = 20
MAX_SCENES: Final = 100_000
ONE_HELD_OUT_IN: Final = 10
#: Packages of which another version may draw a pixel differently.
DRAWN_BY: Final = ("numpy", "pillow", "scikit-image", "scikit-learn")
#: The JPEG quality. Scenes are saved with `subsampling=0`, which keeps colours at full resolution.
QUALITY: Final = 90

#: A night camera's colour, its contrast relative to a day's, and the standard deviation of its noise.
NIGHT_COLOUR: Final = np.array([0.35, 0.95, 0.45], np.float32)
NIGHT_CONTRAST: Final = 0.6
NIGHT_GRAIN: Final = 10.0


@dataclass(frozen=True)
class Placed:
    """A digit in a scene: its class, and its box in pixels."""

    label: int
    xmin: int
    ymin: int
    xmax: int
    ymax: int

    def overlaps(self, other: "Placed") -> bool:
        """Return whether the two boxes share a pixel."""
        return self.xmin < other.xmax and other.xmin < self.xmax and self.ymin < other.ymax and other.ymin < self.ymax


def camera_name(number: int) -> str:
    """Return a camera's name."""
    return f"generated-camera-{number:02d}"


def draw_scene(seed: int, camera: int, number: int, *, held_out: bool) -> tuple[bytes, tuple[Placed, ...]]:
    """Return a scene as a JPEG file, and its objects. It depends only on the arguments, not on the number of scenes.

    Raises:
        ExtraMissing: scikit-learn or scikit-image is not installed.
    """
    rng = np.random.default_rng([VERSION, seed, camera, number, held_out])
    scene = np.asarray(_look(rng, _view(camera)), np.float32)
    placed: list[Placed] = []
    for _ in range(int(rng.integers(1, MAX_DIGITS + 1))):
        scene = _paste(rng, scene, placed, held_out=held_out)
    written = io.BytesIO()
    Image.fromarray(scene.round().astype(np.uint8)).save(written, "JPEG", quality=QUALITY, subsampling=0)
    return written.getvalue(), tuple(placed)


def draw_at_night(seed: int, number: int) -> tuple[bytes, tuple[Placed, ...]]:
    """Return a scene as seen by a night camera: green, noisy, with light and dark swapped.

    A detector has seen no such images yet.
    """
    body, placed = draw_scene(seed, 0, number, held_out=False)
    light = np.asarray(Image.open(io.BytesIO(body)).convert("L"), np.float32)
    grain = np.random.default_rng([VERSION, seed, number]).normal(0, NIGHT_GRAIN, light.shape)
    # Mirroring at middle grey (128) swaps light and dark.
    seen = np.clip(128 - NIGHT_CONTRAST * (light - 128) + grain, 0, 255)
    written = io.BytesIO()
    Image.fromarray((seen[..., None] * NIGHT_COLOUR).round().astype(np.uint8)).save(
        written, "JPEG", quality=QUALITY, subsampling=0
    )
    return written.getvalue(), placed


def _look(rng: np.random.Generator, photograph: Image.Image) -> Image.Image:
    """Return a random square section of the photograph."""
    side = int(rng.integers(min(photograph.size) // 3, min(photograph.size) + 1))
    left, top = (int(rng.integers(0, extent - side + 1)) for extent in photograph.size)
    return photograph.resize((SIDE, SIDE), Image.Resampling.BILINEAR, box=(left, top, left + side, top + side))


@lru_cache(maxsize=len(PHOTOGRAPHS))
def _view(camera: int) -> Image.Image:
    """Return a camera's photograph with the camera's brightness and contrast."""
    rng = np.random.default_rng([VERSION, camera])
    brighter = ImageEnhance.Brightness(_photograph(PHOTOGRAPHS[camera % len(PHOTOGRAPHS)]))
    contrast = ImageEnhance.Contrast(brighter.enhance(float(rng.uniform(0.6, 1.2))))
    return contrast.enhance(float(rng.uniform(0.6, 1.2)))


def _paste(rng: np.random.Generator, scene: Any, placed: list[Placed], *, held_out: bool) -> Any:
    """Add one more digit to the scene, if there is room for it."""
    images, targets = _digits()
    row = int(rng.integers(FIRST_HELD_OUT, len(targets)) if held_out else rng.integers(0, FIRST_HELD_OUT))
    size = int(rng.integers(MIN_DIGIT_SIZE, MAX_DIGIT_SIZE + 1))
    wide = max(MIN_DIGIT_SIZE // 2, round(size * float(rng.uniform(0.7, 1.1))))
    drawn = Image.fromarray(images[row]).resize((wide, size), Image.Resampling.BICUBIC)
    ink = np.asarray(drawn, np.float32) / 255
    # The box is that of the ink, and not of the digit's whole image.
    rows = np.flatnonzero(ink.max(1) > INK)
    columns = np.flatnonzero(ink.max(0) > INK)
    for _ in range(TRIES):
        left = int(rng.integers(0, SIDE - wide + 1))
        top = int(rng.integers(0, SIDE - size + 1))
        candidate = Placed(
            int(targets[row]),
            left + int(columns[0]),
            top + int(rows[0]),
            left + int(columns[-1]) + 1,
            top + int(rows[-1]) + 1,
        )
        if not any(candidate.overlaps(other) for other in placed):
            break
    else:
        return scene
    placed.append(candidate)
    under = scene[top : top + size, left : left + wide]
    colour = _pick_contrast_colour(rng, under)
    scene = scene.copy()
    # `cover` [height, width, 1] is the ink's opacity. The factor makes the middle of a stroke fully opaque.
    cover = np.clip(ink * 1.5, 0, 1)[..., None]
    scene[top : top + size, left : left + wide] = under * (1 - cover) + colour * cover
    return scene


def _pick_contrast_colour(rng: np.random.Generator, under: Any) -> Any:
    """Return a colour that contrasts with the background: dark on light, light on dark."""
    colour = rng.uniform(0, 90, 3)
    return colour if under.mean() > 110 else 255 - colour


@lru_cache(maxsize=1)
def _digits() -> tuple[Rgb, Sequence[int]]:
    """Return images uint8 [1797, 8, 8], and their classes."""
    try:
        from sklearn.datasets import load_digits
    except ModuleNotFoundError as error:
        raise ExtraMissing(
            f"generating scenes needs scikit-learn, which is not installed: {install_command()}"
        ) from error
    images, targets = load_digits(return_X_y=True)
    # scikit-learn's pixels are from 0 to 16.
    return (images.reshape(-1, 8, 8) * (255 / 16)).astype(np.uint8), targets.astype(int).tolist()


def _photograph(name: str) -> Image.Image:
    """Return one of `PHOTOGRAPHS`, in RGB."""
    try:
        if name in OF_SKLEARN:
            from sklearn.datasets import load_sample_image

            return Image.fromarray(load_sample_image(f"{name}.jpg"))
        from skimage import data
        from skimage import io as files

        if name == "motorcycle_left":  # its loader also needs the disparity map, which would have to be downloaded
            return Image.fromarray(files.imread(f"{data.data_dir}/{name}.png")[..., :3])
        return Image.fromarray(getattr(data, name)()).convert("RGB")
    except ModuleNotFoundError as error:
        raise ExtraMissing(
            f"generating scenes needs {error.name}, which is not installed: {install_command()}"
        ) from error


class GeneratedScenes(ImageCollection):
    """Generated scenes, spread evenly over ten cameras; one in ten is a test scene.

    A scene depends on the seed, its camera and its own number, not on the number of scenes.
    """

    kind: ClassVar[str] = "generated"
    labels = LABELS

    def __init__(self, scenes: int, seed: int, cameras: int = len(PHOTOGRAPHS)) -> None:
        if not 2 * cameras <= scenes <= MAX_SCENES:
            raise UsageError(f"cannot generate {scenes} scenes: expected {2 * cameras} to {MAX_SCENES:,}")
        self._scenes = scenes
        self._seed = seed
        self._cameras = cameras

    def description(self) -> Mapping[str, Any]:
        """Return the seed, the number of scenes, and the versions of everything that affects the drawing."""
        drawn_by = {name: metadata.version(name) for name in DRAWN_BY}
        return {
            "kind": self.kind,
            "generator": VERSION,
            "scenes": self._scenes,
            "cameras": self._cameras,
            "seed": self._seed,
            "drawn_by": drawn_by,
        }

    def clients(self) -> Sequence[str]:
        """Return the cameras."""
        return [camera_name(number) for number in range(self._cameras)]

    def __iter__(self) -> Iterator[AnnotatedImage]:
        """Yield the images, camera by camera."""
        for camera, client in enumerate(self.clients()):
            # Scenes are dealt to the cameras in turn, so the first cameras may get one more. The division is rounded
            # up.
            for number in range(-(-(self._scenes - camera) // self._cameras)):
                yield self._scene(camera, client, number)

    def _scene(self, camera: int, client: str, number: int) -> AnnotatedImage:
        # The second scene of every ten is a test scene, so that a camera with only two has one of each kind.
        held_out = number % ONE_HELD_OUT_IN == 1
        body, placed = draw_scene(self._seed, camera, number, held_out=held_out)
        id_ = 1 + camera + self._cameras * number
        return AnnotatedImage(
            id=id_,
            name=f"{client}/generated-{number:06d}.jpg",
            client=client,
            held_out=held_out,
            width=SIDE,
            height=SIDE,
            boxes=tuple(
                # Each scene has a range of ids for its boxes, so that they are unique in the data set.
                Box(id_ * (MAX_DIGITS + 1) + i, p.label, p.xmin, p.ymin, p.xmax - p.xmin, p.ymax - p.ymin)
                for i, p in enumerate(placed)
            ),
            where=f"{client}, scene {number}",
            read=lambda: body,
        )
