"""Small data sets with boxes, written from tables of their files."""

import json
import zlib
from collections.abc import Mapping
from pathlib import Path

from edgetrain.datasets.boxes.images import ImageCollection
from tests.helpers.fakes.coco import annotation, jpeg

#: Path -> content. None is an image of 400 x 200 pixels whose bytes differ from all others'.
Files = Mapping[str, str | bytes | None]
#: The box that `voc`, `coco` and `YOLO` describe.
DOG = ("dog", [100, 50, 200, 100], False)
YOLO = "1 0.5 0.5 0.5 0.5\n"
CORNERS = "<xmin>100</xmin><ymin>50</ymin><xmax>300</xmax><ymax>150</ymax>"


def write_files(folder: Path, files: Files) -> Path:
    for name, content in files.items():
        body = jpeg(400, 200, comment=str(zlib.crc32(name.encode()))) if content is None else content
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(body.encode() if isinstance(body, str) else body)
    return folder


def thing(name: str = "dog", corners: str = CORNERS, more: str = "") -> str:
    return f"<object><name>{name}</name>{more}<bndbox>{corners}</bndbox></object>"


def voc(*objects: str, filename: str = "", size: tuple[object, object] = (400, 200)) -> str:
    sides = f"<size><width>{size[0]}</width><height>{size[1]}</height></size>"
    return f"<annotation>\n<filename>{filename}</filename>\n{sides}\n{''.join(objects or [thing()])}\n</annotation>\n"


def coco(*names: str, categories: tuple[str, ...] = ("cat", "dog"), boxes: bool = True) -> str:
    """Return a COCO file with a dog in each image. All ids begin with 1."""
    images = [{"id": id_, "file_name": name, "width": 400, "height": 200} for id_, name in enumerate(names, 1)]
    dogs = [annotation(image["id"], image["id"], categories.index("dog") + 1, DOG[1]) for image in images if boxes]
    named = [{"id": id_, "name": name} for id_, name in enumerate(categories, 1)]
    return json.dumps({"images": images, "annotations": dogs, "categories": named})


def splits(collection: ImageCollection) -> dict[str, str]:
    """Return the stems of the images in each split, sorted and joined;
    `drawn` are those from which the import draws a test set.
    """
    stems: dict[str, list[str]] = {}
    for image in collection:
        split = "validation" if image.validation else {None: "drawn", False: "train", True: "test"}[image.held_out]
        stems.setdefault(split, []).append(Path(image.name).stem)
    return {split: "".join(sorted(own)) for split, own in stems.items()}
