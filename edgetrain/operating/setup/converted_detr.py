"""The files of the pretrained detector DETR. Its weights are converted once, and kept in the user's cache.

The published weights come from the Hugging Face hub, and `convert` makes a LiteRT model of them. `first_detectors.py`
and `sdk/models/public.py` publish the resulting files as a version. `detr` is the module with the model's constants,
such as its classes and checksums, and `objects` is the built-in task that DETR belongs to by default.
"""

import hashlib
from collections.abc import Callable

from safetensors.numpy import load

from edgetrain import keys, limits
from edgetrain.common.application.files import bundled_file
from edgetrain.common.user_cache import writable_folder
from edgetrain.common.whole_files import replace_file
from edgetrain.contracts import DetectorSpec
from edgetrain.tasks.builtin import objects
from edgetrain.tasks.pretrained.detr import description as detr
from edgetrain.tasks.pretrained.detr.conversion import convert, decoder_of


def detr_files(say: Callable[[str], None], task: str = objects.TASK, *, fail_fast: bool = False) -> dict[str, bytes]:
    """Return name -> bytes of `model.tflite`, `detector.json` and `LICENSE`. `say` receives a line for each slow step.

    `detector.json` names `task`. With `fail_fast`, a hub that does not answer is given up after one time-out, and is
    not retried for minutes.

    Raises:
        PackageMissing: the weights cannot be downloaded, or have other bytes than the published ones.
        OSError: the cache cannot be written.
    """
    folder = writable_folder(detr.NAME)
    cached = folder / keys.MODEL_FILE
    model = cached.read_bytes() if cached.is_file() else b""
    # The conversion's result has a known checksum, so a cached file that is missing, damaged or outdated is rebuilt.
    if hashlib.sha256(model).hexdigest() != detr.MODEL_SHA256:
        weights = load(detr.WEIGHTS.read(say, fail_fast=fail_fast))
        say(f"converting {detr.WEIGHTS.repository} to LiteRT")
        model = convert(weights, detr.INPUT, detr.CATEGORIES)
    files = {
        keys.MODEL_FILE: model,
        # The cached copy always names the task `objects`. Only the returned one names `task`.
        keys.DETECTOR_FILE: _encode_spec(objects.TASK),
        # DETR's notice, followed by the text of Apache 2.0, which is also Edgetrain's own licence.
        keys.LICENSE_FILE: detr.NOTICE.encode() + bundled_file("LICENSE").read_bytes(),
    }
    for name, body in files.items():
        file = folder / name
        if not file.is_file() or file.read_bytes() != body:
            replace_file(file, body)
    return files | {keys.DETECTOR_FILE: _encode_spec(task)}


def _encode_spec(task: str) -> bytes:
    """Return `detector.json` for this task: how images enter the model, and how its outputs become detections."""
    spec = DetectorSpec(
        task=task,
        title=detr.TITLE,
        labels=detr.LABELS,
        input=detr.INPUT,
        decoder=decoder_of(detr.INPUT, detr.QUERIES),
        min_score=detr.MIN_SCORE,
        iou=detr.IOU,
        max_detections=limits.USUAL_DETECTIONS,
    )
    return (spec.model_dump_json(indent=2) + "\n").encode()
