"""A small data set from a real photograph, for tests and for the manual's image: `python -m tools.coins MODEL_FOLDER`.

The photograph is scikit-image's `coins` (Brooklyn Museum Collection, no known copyright restrictions).
Its boxes come from a segmentation. Training images show its upper two rows of coins, test images the lower two,
so that no coin is in both.
"""

import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import numpy as np
import numpy.typing as npt
from PIL import Image, ImageDraw

from edgetrain.models.runtime.detector import Detector

#: Split -> the rows of pixels that its images show.
BANDS: Final = {"train": (0, 158), "test": (158, 303)}
#: A coin gets a box if this fraction of its box is in the image.
VISIBLE: Final = 0.3
IMAGE: Final = Path(__file__).parents[1] / "docs" / "images" / "coins.jpg"


def write_set(folder: Path, train: int = 40, test: int = 12) -> Path:
    """Write sections of the photograph in YOLO's layout, and return the folder."""
    for split, count in (("train", train), ("test", test)):
        for kind in ("images", "labels"):
            (folder / kind / split).mkdir(parents=True)
        for number, (image, boxes) in enumerate(sections(split, count)):
            image.save(folder / "images" / split / f"{split}{number}.jpg", quality=92)
            rows = np.concatenate([(boxes[:, :2] + boxes[:, 2:]) / 2, boxes[:, 2:] - boxes[:, :2]], 1)
            lines = (f"0 {' '.join(f'{value:.5f}' for value in row)}\n" for row in rows)
            (folder / "labels" / split / f"{split}{number}.txt").write_text("".join(lines))
    (folder / "data.yaml").write_text("train: images/train\ntest: images/test\nnames: [coin]\n")
    return folder


def sections(split: str, count: int) -> Iterator[tuple[Image.Image, npt.NDArray[np.float64]]]:
    """Yield random sections of a split's band, with the boxes [n, 4] of their coins: corners, as fractions."""
    from skimage import data

    photograph = Image.fromarray(data.coins()).convert("RGB")
    coins = _coins()
    low, high = BANDS[split]
    rng = np.random.default_rng(list(split.encode()))
    for _ in range(count):
        height = int(rng.integers(100, high - low + 1))
        width = height * 4 // 3
        left = int(rng.integers(photograph.width - width + 1))
        top = int(rng.integers(low, high - height + 1))
        boxes = (coins - [left, top, left, top]) / [width, height, width, height]
        inside = boxes.clip(0, 1)
        areas = [np.prod(corners[:, 2:] - corners[:, :2], 1) for corners in (inside, boxes)]
        section = photograph.resize((320, 240), box=(left, top, left + width, top + height))
        yield section, inside[areas[0] >= VISIBLE * areas[1]]


def _coins() -> npt.NDArray[np.int64]:
    """Return the boxes of all 24 coins, in pixels: left, top, right, bottom."""
    from skimage import data, filters, measure, segmentation

    grey = data.coins()
    basins = segmentation.watershed(filters.sobel(grey), np.select([grey < 30, grey > 150], [1, 2]))
    regions = [region for region in measure.regionprops(measure.label(basins == 2)) if region.area > 200]
    return np.array([region.bbox for region in regions])[:, [1, 0, 3, 2]]


def main() -> None:
    """Draw what the detector in a folder finds in three test images."""
    detector = Detector(Path(sys.argv[1]))
    sheet = Image.new("RGB", (3 * 324 - 4, 240), "white")
    for number, (image, _) in enumerate(sections("test", 3)):
        pen = ImageDraw.Draw(image)
        for found in detector.detect(np.asarray(image)):
            box = (320 * found.xmin, 240 * found.ymin, 320 * found.xmax - 1, 240 * found.ymax - 1)
            pen.rectangle(box, outline="#ffd23f", width=2)
            pen.text(
                (box[0] + 4, box[1] + 3),
                f"{found.score:.2f}",
                fill="#ffd23f",
                font_size=13,
                stroke_width=2,
                stroke_fill="black",
            )
        sheet.paste(image, (324 * number, 0))
    sheet.save(IMAGE, quality=85)


if __name__ == "__main__":
    main()
