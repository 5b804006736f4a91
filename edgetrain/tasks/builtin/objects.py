"""Everyday objects: the initial detector, taken from an npm package.

`@mediapipe/objectron` (Apache-2.0) has an SSD with a MobileNetV2 backbone and its label map inside one file of assets.
npm downloads the package by name and version, and the bytes are checked here; this repository contains none of them.

A. Kuznetsova et al.: "The Open Images Dataset V4" (IJCV 2020); M. Sandler et al.: "MobileNetV2" (CVPR 2018); Liu et
al.: "SSD" (ECCV 2016).
"""

import hashlib
import os
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.common.archives import pack
from edgetrain.contracts import DetectorInput, DetectorSpec, GoldenTest, Lineage, SsdAnchors, SsdDecoder
from edgetrain.contracts.detectors import PRETRAINED_TASK
from edgetrain.errors import PackageMissing
from edgetrain.tasks.pretrained.hub import FOLDER_VARIABLE

TASK: Final = PRETRAINED_TASK
PACKAGE: Final = "@mediapipe/objectron"
VERSION: Final = "0.4.1675468480"
SOURCE: Final = f"npm:{PACKAGE}@{VERSION}"
LICENCE: Final = "Apache-2.0"

ASSETS: Final = "objectron_solution_packed_assets.data"
ASSETS_SHA256: Final = "470986ca5df183f41698da6de74b027d838fe289d77b5ab094497d350bee664e"
MODEL_SHA256: Final = "d0a5255bf8c4f5a0bc4240741a76c41d5e939f7655078f945f50ab53a9375da6"
#: Positions of the two files in the assets (the package's own loader lists them).
LABEL_MAP: Final = slice(0, 184)
MODEL: Final = slice(184, 9_987_912)
BACKGROUND: Final = "???"  # the label map's name for the background

#: The version's origin, for its manifest.
LINEAGE: Final = Lineage(
    architecture="pretrained",
    source=SOURCE,
    licence=LICENCE,
    package_file=ASSETS,
    package_file_sha256=ASSETS_SHA256,
    trained_on="Open Images V4",
)

NOTICE: Final = f"""\
model.tflite: an SSD-MobileNetV2 trained on Open Images V4 by the MediaPipe Authors, copied unchanged out of
the file {ASSETS} of the npm package
{PACKAGE} {VERSION}, which is licensed under the Apache License, Version 2.0, below.

"""

INPUT: Final = DetectorInput(height=300, width=300, scale=1 / 127.5, offset=-1.0)
DECODER: Final = SsdDecoder(
    boxes="raw_outputs/box_encodings",
    logits="raw_outputs/class_predictions",
    background=True,
    centre_scale=10.0,
    size_scale=5.0,
    anchors=SsdAnchors(
        strides=(16, 32, 64, 128, 256, 512),
        min_scale=0.2,
        max_scale=0.95,
        aspect_ratios=(1.0, 2.0, 0.5, 3.0, 0.3333),
        fewer_in_first_map=True,
    ),
)

#: The model's detection in `golden_image`, a cat: class, score and box.
GOLDEN: Final = GoldenTest(picture=keys.GOLDEN_FILE, detections=((7, 0.887, 0.003, 0.0, 0.989, 1.0),))


def golden_image() -> bytes:
    """Return the JPEG with which a device tests the model: Chelsea the cat, by Stéfan van der Walt (CC0)."""
    return Path(__file__).with_name("objects.jpg").read_bytes()


def detector_spec(labels: tuple[str, ...]) -> DetectorSpec:
    """Return the `detector.json` of the package's model."""
    return DetectorSpec(
        task=TASK,
        title="Everyday objects (SSD-MobileNetV2, Open Images V4)",
        labels=labels,
        input=INPUT,
        decoder=DECODER,
        min_score=0.4,
        iou=0.5,
        max_detections=100,
    )


def pretrained_files(package: Path | None = None) -> dict[str, bytes]:
    """Return name -> bytes of the initial detector's files: `model.tflite`, `detector.json`, `LICENSE`.

    `package` is the folder of the npm package; the default is the application's.

    Raises:
        PackageMissing: the package is not installed, or is another version.
    """
    folder = os.environ.get(FOLDER_VARIABLE)
    if package is None and folder and Path(folder, keys.DETECTOR_FILE).is_file():  # in a training job
        return {file.name: file.read_bytes() for file in Path(folder).iterdir() if file.is_file()}
    # Imported late: the training image has this module, but no application.
    from edgetrain.common.application.files import bundled_file
    from edgetrain.common.application.npm import npm_package

    package = package or npm_package(PACKAGE)
    assets = _assets(package)
    model = assets[MODEL]
    if hashlib.sha256(model).hexdigest() != MODEL_SHA256:
        raise PackageMissing(f"the model in {package / ASSETS} does not have the SHA-256 {MODEL_SHA256}")
    labels = assets[LABEL_MAP].decode().splitlines()
    spec = detector_spec(tuple(label for label in labels if label != BACKGROUND))
    return {
        keys.MODEL_FILE: model,
        keys.DETECTOR_FILE: (spec.model_dump_json(indent=2) + "\n").encode(),
        keys.LICENSE_FILE: NOTICE.encode() + bundled_file("LICENSE").read_bytes(),
    }


def first_model_archive() -> bytes:
    """Return `pretrained_files` as a reproducible `model.tar.gz`, which SageMaker unpacks below /opt/ml/model.

    Raises:
        PackageMissing: see `pretrained_files`.
    """
    return pack(pretrained_files())


def _assets(package: Path) -> bytes:
    file = package / ASSETS
    try:
        body = file.read_bytes()
    except OSError as error:
        raise PackageMissing(
            f"the npm package {PACKAGE} is not installed (no {file}): run `npm ci` in the folder with node_modules"
        ) from error
    if hashlib.sha256(body).hexdigest() != ASSETS_SHA256:
        raise PackageMissing(
            f"{file} does not have the SHA-256 {ASSETS_SHA256} of {PACKAGE} {VERSION}: "
            "run `npm ci` in the folder with node_modules"
        )
    return body
