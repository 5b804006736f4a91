"""Images of coloured squares, and a detector with chosen weights that finds them."""

import json
from functools import cache
from pathlib import Path

import numpy as np
from PIL import Image

from edgetrain import keys
from edgetrain.contracts import ClientSettings, TaskSpec, TensorSpec
from edgetrain.models.detection.centres import detector_of

SIDE = 64
SQUARE = 16
CELLS = 16
LABELS = ("red", "green")


def spec_of(model) -> TaskSpec:
    """Return the `task.json` of a Keras model for such images."""
    from edgetrain.tasks.compiler.variables import weight_specs

    weights = weight_specs(model)
    return TaskSpec(
        task="squares",
        title="Squares",
        model="m",
        program_batch=1,
        x=TensorSpec(name="x", shape=(SIDE, SIDE, 3)),
        y=(TensorSpec(name="y", shape=(16, 6)),),
        weights=weights,
        labels=LABELS,
        loss="centres",
        metrics=("ap50", "ap"),
        client=ClientSettings(),
        statistics=tuple(one.name for one in weights if "moving" in one.name),
    )


def build_model():
    """Return the network. A cell's logit grows with the share of its surroundings that has the class's colour."""
    from keras import Input, Model, layers

    image = Input((SIDE, SIDE, 3))
    answer = layers.Conv2D(6, SQUARE, strides=SIDE // CELLS, padding="same")
    model = Model(image, answer(layers.Rescaling(1 / 255)(image)))
    kernel = np.zeros((SQUARE, SQUARE, 3, 6), np.float32)
    kernel[..., :2] = np.eye(3, 2) * 16 / SQUARE**2
    answer.set_weights([kernel, np.array([-11, -11, 0, 0, 0.05, -0.05])])
    return model


@cache
def files(**fields) -> dict[str, bytes]:
    """Return the files of a version."""
    from edgetrain.tasks.compiler.freezing import freeze

    model = build_model()
    spec = spec_of(model).model_copy(update=fields)
    return {
        keys.MODEL_FILE: freeze(model, spec).program,
        keys.SPEC_FILE: spec.model_dump_json().encode(),
        keys.DETECTOR_FILE: detector_of(spec, CELLS).model_dump_json().encode(),
        keys.LICENSE_FILE: b"a notice",
    }


def make_image(number: int) -> tuple[np.ndarray, int, int, int]:
    """Return an image with one square, and the square's class, left and top."""
    rng = np.random.default_rng(number)
    rgb = rng.integers(0, 30, (SIDE, SIDE, 3), np.uint8)
    left, top = rng.integers(0, SIDE - SQUARE, 2).tolist()
    rgb[top : top + SQUARE, left : left + SQUARE, number % 2] = 255
    return rgb, number % 2, left, top


def write_images(folder: Path, numbers: range, annotations: Path | None = None) -> Path:
    """Write images into a folder, with a COCO file if one is named."""
    folder.mkdir(parents=True)
    images = []
    boxes = []
    for number in numbers:
        rgb, label, left, top = make_image(number)
        Image.fromarray(rgb).save(folder / f"{number}.png")
        images.append({"id": number, "file_name": f"{number}.png", "width": SIDE, "height": SIDE})
        boxes.append({"id": number, "image_id": number, "category_id": label + 1, "bbox": [left, top, SQUARE, SQUARE]})
    if annotations is not None:
        categories = [{"id": number, "name": name} for number, name in enumerate(LABELS, 1)]
        annotations.write_text(json.dumps({"images": images, "annotations": boxes, "categories": categories}))
    return folder
