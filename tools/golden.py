"""Golden vectors: expected results of the web app's code.

Each file is {"cases": [{inputs, "expected": result}]}.
Numbers are accurate to about 1e-9, a model's own results to about 1e-3, because CPUs add differently.
Resized images and files are exact. (`tools.golden_training` has the vectors for clients.)
"""

import base64
import json
import math
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np

from edgetrain.contracts import DetectorInput, DetectorSpec, SsdAnchors, SsdDecoder
from edgetrain.inputs.images.decoding import read_image, resize
from edgetrain.models.detection.anchors import ssd_anchors
from edgetrain.models.detection.boxes import best_classes, decode_boxes
from edgetrain.models.detection.detections import detections_of
from edgetrain.models.detection.suppression import suppress
from edgetrain.models.runtime.detector import Detector
from edgetrain.tasks.builtin import objects
from tools import golden_formats, golden_outliers, golden_predictions, golden_recordings, golden_training

FOLDER = Path(__file__).parents[1] / "web" / "tests" / "golden"
#: Tolerances for models on different CPUs, and for everything else, which differs by the last bits of an exponential.
OF_THE_MODEL = 2e-3
OF_STEPS = 1e-5
OF_NUMPY = 1e-9
SEED = 20
IMAGES_MIN_SCORE = 0.3
#: A very small detector: 2 x 2 cells with 3 anchors and 1 with 3, two classes and the background.
SMALL = DetectorSpec(
    task="small",
    title="Two classes, fifteen anchors",
    labels=("one", "two"),
    input=DetectorInput(height=20, width=20, scale=1 / 127.5, offset=-1.0),
    decoder=SsdDecoder(
        boxes="boxes",
        logits="logits",
        background=True,
        centre_scale=10.0,
        size_scale=5.0,
        anchors=SsdAnchors(
            strides=(10, 20), min_scale=0.3, max_scale=0.8, aspect_ratios=(1.0, 2.0), fewer_in_first_map=True
        ),
    ),
    min_score=0.4,
    iou=0.5,
    max_detections=100,
)
OTHER_ANCHORS = SsdAnchors(
    strides=(8, 16, 16),
    min_scale=0.2,
    max_scale=0.9,
    aspect_ratios=(1.0, 0.5),
    interpolated_aspect_ratio=0.0,
    offset=0.0,
)
ONE_MAP = SsdAnchors(strides=(32,), min_scale=0.2, max_scale=0.6, aspect_ratios=(1.0,))


def golden_vectors(folder: Path) -> dict[str, list[dict[str, Any]]]:
    """Return file name without extension -> its cases. `folder` has the images as PNG files, and a training program."""
    return {
        "anchors": _anchors(),
        "boxes": _boxes(),
        "suppression": _suppression(),
        "resize": _resize(),
        "detections": _detections(),
        "images": _images(sorted(folder.glob("*.png"))),
        "rows": golden_predictions.rows_cases(),
        "arrays": golden_predictions.arrays_cases(),
        "answers": golden_predictions.answers_cases(),
        "decisions": golden_predictions.decisions_cases(),
        "outliers": golden_outliers.list_outlier_cases(),
        "sensors": golden_recordings.list_sensor_cases(),
        "sounds": golden_recordings.list_sound_cases(),
        "draws": golden_training.draws_cases(),
        "handwriting": golden_training.handwriting_cases(),
        "masks": golden_formats.masks_cases(),
        "mask_contexts": golden_formats.context_cases(),
        "int8": golden_formats.int8_cases(),
        "moments": golden_training.moments_cases(folder),
        "safetensors": golden_training.safetensors_cases(),
        "training": golden_training.training_cases(folder),
        "training_normalised": golden_training.training_cases(folder, golden_training.NORMALISED),
        "training_fine_tuned": golden_training.training_cases(folder, golden_training.FINE_TUNED),
    }


def write(folder: Path = FOLDER) -> None:
    """Write the files that are missing or out of date. The others stay, because this CPU may give other last digits."""
    for name, cases in golden_vectors(folder).items():
        file = folder / f"{name}.json"
        if not file.exists() or any(differences(json.loads(file.read_text())["cases"], cases, tolerance_for(name))):
            lines = ",\n".join(json.dumps(case) for case in cases)  # one case a line, so that diffs are readable
            file.write_text(f'{{"cases": [\n{lines}\n]}}\n', encoding="utf-8")


def tolerance_for(name: str) -> float:
    """Return by how much the numbers of a file may differ between CPUs."""
    if name.startswith("training") or name in {"moments", "rows", "sensors", "sounds"}:
        return OF_STEPS
    return OF_THE_MODEL if name == "images" else OF_NUMPY


def differences(stored: Any, expected: Any, tolerance: float, path: str = "cases") -> Iterator[str]:
    """Yield the paths at which two JSON documents differ. Numbers that are not integers may differ by the tolerance."""
    if isinstance(expected, dict) and isinstance(stored, dict) and list(stored) == list(expected):
        for name in expected:
            yield from differences(stored[name], expected[name], tolerance, f"{path}.{name}")
    elif isinstance(expected, list | tuple) and isinstance(stored, list) and len(stored) == len(expected):
        for index, (one, other) in enumerate(zip(stored, expected, strict=True)):
            yield from differences(one, other, tolerance, f"{path}[{index}]")
    elif isinstance(expected, float) and isinstance(stored, int | float):
        if not math.isclose(stored, expected, abs_tol=tolerance, rel_tol=1e-12):
            yield path
    elif isinstance(expected, dict) or stored != expected:
        yield path


def _anchors() -> list[dict[str, Any]]:
    cases = []
    for parameters, height, width in (
        (objects.DECODER.anchors, 300, 300),
        (SMALL.decoder.anchors, 20, 20),
        (OTHER_ANCHORS, 24, 40),
        (ONE_MAP, 100, 50),
    ):
        anchors = ssd_anchors(parameters, height, width)
        at = sorted({0, 1, 2, 3, len(anchors) // 2, len(anchors) - 2, len(anchors) - 1} & set(range(len(anchors))))
        expected = {
            "count": len(anchors),
            "sums": anchors.sum(axis=0).tolist(),
            "samples": [{"index": index, "anchor": anchors[index].tolist()} for index in at],
        }
        cases.append({"parameters": parameters.model_dump(), "height": height, "width": width, "expected": expected})
    return cases


def _raw() -> tuple[Any, Any]:
    """Return encodings and logits for SMALL, in float32:
    ordinary ones, one that would overflow and one outside the image.
    """
    draws = np.random.default_rng(SEED)
    encodings = draws.normal(0, 3, (15, 4)).astype(np.float32)
    logits = draws.normal(0, 2, (15, 3)).astype(np.float32)
    encodings[3, 2:] = 1e6
    logits[3] = (0, 3, -3)
    encodings[4, :2] = 1e6
    logits[4] = (0, 3, 3)
    logits[5] = (9, 1, 1)  # a strong background hides nothing, and of equal classes the first counts
    return encodings, logits


def _boxes() -> list[dict[str, Any]]:
    encodings, logits = _raw()
    anchors = ssd_anchors(SMALL.decoder.anchors, SMALL.input.height, SMALL.input.width)
    cases: list[dict[str, Any]] = []
    for background in (True, False):
        labels, scores = best_classes(logits, background=background)
        expected = {
            "boxes": decode_boxes(encodings, anchors, SMALL.decoder).tolist(),
            "labels": labels.tolist(),
            "scores": scores.tolist(),
        }
        decoder = SMALL.decoder.model_copy(update={"background": background})
        cases.append(
            {
                "decoder": decoder.model_dump(),
                "anchors": anchors.tolist(),
                "encodings": encodings.tolist(),
                "logits": logits.tolist(),
                "expected": expected,
            }
        )
    return cases


def _suppression() -> list[dict[str, Any]]:
    left = [0.0, 0.0, 0.5, 0.5]
    near = [0.05, 0.0, 0.55, 0.5]
    far = [0.6, 0.6, 0.9, 0.9]
    half = [0.0, 0.0, 0.5, 0.25]
    empty = [0.2, 0.2, 0.2, 0.2]
    usual = {"iou": 0.5, "across_classes": False, "limit": 100}
    rows: list[tuple[str, list[list[float]], list[float], list[int], dict[str, Any]]] = [
        ("nothing", [], [], [], {}),
        ("one", [left], [0.9], [0], {}),
        ("the weaker of two goes", [left, near, far], [0.8, 0.9, 0.7], [0, 0, 0], {}),
        ("two classes stay", [left, near], [0.9, 0.8], [0, 1], {}),
        ("across classes the weaker goes", [left, near], [0.9, 0.8], [0, 1], {"across_classes": True}),
        ("a tie: the earlier stays", [near, left, far], [0.9, 0.9, 0.9], [0, 0, 0], {}),
        ("just as much overlap as allowed", [left, half], [0.9, 0.8], [0, 0], {}),
        ("a little less allowed", [left, half], [0.9, 0.8], [0, 0], {"iou": 0.4999}),
        ("at most two", [left, far, near, far], [0.9, 0.8, 0.7, 0.6], [0, 1, 2, 3], {"limit": 2}),
        ("none wanted", [left], [0.9], [0], {"limit": 0}),
        ("empty boxes cover nothing", [empty, empty], [0.9, 0.8], [0, 0], {}),
        ("nothing may overlap", [left, far, near], [0.7, 0.8, 0.9], [0, 0, 0], {"iou": 0.0}),
    ]
    cases = []
    for name, boxes, scores, labels, changed in rows:
        settings: dict[str, Any] = usual | changed
        kept = suppress(
            np.array(boxes, np.float64).reshape(-1, 4), np.array(scores), np.array(labels, np.int64), **settings
        )
        cases.append({"name": name, "boxes": boxes, "scores": scores, "labels": labels, **settings, "expected": kept})
    return cases


def _resize() -> list[dict[str, Any]]:
    draws = np.random.default_rng(SEED)
    cases = []
    for (height, width), (to_height, to_width) in (
        ((5, 7), (3, 3)),
        ((3, 2), (6, 7)),
        ((4, 4), (4, 4)),
        ((1, 1), (2, 3)),
        ((9, 1), (2, 2)),
        ((4, 2), (1, 1)),
        ((16, 12), (5, 12)),
    ):
        rgb = draws.integers(0, 256, (height, width, 3)).astype(np.uint8)
        cases.append(
            {
                "height": height,
                "width": width,
                "rgb": rgb.ravel().tolist(),
                "to_height": to_height,
                "to_width": to_width,
                "expected": resize(rgb, to_height, to_width).ravel().tolist(),
            }
        )
    return cases


def _detections() -> list[dict[str, Any]]:
    encodings, logits = _raw()
    outputs = {"boxes": encodings, "logits": logits}
    anchors = ssd_anchors(SMALL.decoder.anchors, SMALL.input.height, SMALL.input.width)
    cases = []
    for spec, settings in (
        (SMALL, {}),
        (SMALL, {"min_score": 0.8}),
        (SMALL, {"min_score": 0.0, "max_detections": 3}),
        (SMALL, {"min_score": 1.0}),
        (SMALL.model_copy(update={"across_classes": True, "iou": 0.1}), {"min_score": 0.0}),
        (SMALL.model_copy(update={"average_iou": 0.2}), {"min_score": 0.0}),
        (SMALL.model_copy(update={"average_iou": 0.05}), {"min_score": 0.8}),
    ):
        detections = detections_of(outputs, anchors, spec, **settings)  # type: ignore[arg-type]
        cases.append(
            {
                "spec": spec.model_dump(),
                "outputs": {name: array.tolist() for name, array in outputs.items()},
                **settings,
                "expected": [detection.row() for detection in detections],
            }
        )
    return cases


def _images(files: list[Path]) -> list[dict[str, Any]]:
    """Return the first detector's results.

    `rgb`: the pixels in base64; `resized_sum`: that of the 300 x 300 pixels that the model receives.
    """
    cases = []
    with tempfile.TemporaryDirectory() as name:
        model = Path(name)
        for part, body in objects.pretrained_files().items():
            (model / part).write_bytes(body)
        detector = Detector(model)
        for file in files:
            image = read_image(file.read_bytes())
            detections = detector.detect(image.rgb, min_score=IMAGES_MIN_SCORE)
            seen = resize(image.rgb, objects.INPUT.height, objects.INPUT.width)
            cases.append(
                {
                    "name": file.name,
                    "height": image.height,
                    "width": image.width,
                    "rgb": base64.b64encode(image.rgb.tobytes()).decode(),
                    "resized_sum": int(seen.sum(dtype=np.int64)),
                    "min_score": IMAGES_MIN_SCORE,
                    "labels": [detector.spec.labels[detection.label] for detection in detections],
                    "expected": [detection.row() for detection in detections],
                }
            )
    return cases
