"""The format int8 of a detector, whose `model.tflite` computes only with integers.

The float model is *calibrated*: run on typical images to find the range of each layer's values. Both files are then
measured, and the staged folder gets the files with which a device can run the new one.

A model is *staged* when its files have been written into a temporary folder, from which a download is made. The
*self-test* is a file with expected answers, with which a device checks the model before it uses it.
"""

import shutil
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.cloud.registry import describe_local_files, stage_files
from edgetrain.common.quiet import quiet
from edgetrain.contracts import FileEntry, TaskSpec
from edgetrain.contracts.detectors import PRETRAINED_TASK
from edgetrain.documents.models import Int8Document
from edgetrain.errors import UsageError
from edgetrain.exporting.int8_images import REMEDY, Images, own_images
from edgetrain.exporting.model_source import ModelSource
from edgetrain.exporting.staged_models import StagedModel
from edgetrain.models.inference.made_up_inputs import make_self_test
from edgetrain.models.runtime.frozen import measure
from edgetrain.tasks.export.int8.conversion import convertible, to_int8
from edgetrain.tasks.pretrained.detr import description as detr

#: The version's files that are needed, or passed on.
FILES: Final = (keys.MODEL_FILE, keys.DETECTOR_FILE, keys.SPEC_FILE, keys.LICENSE_FILE, keys.REFERENCE_FILE)
#: The self-test's tolerance, as a share of the largest number. It is wide because implementations of int8 operators
#: round differently, by whole steps in each layer. LiteRT's own two implementations differ by up to 0.11.
SELF_TEST_SHARE: Final = 0.4


def convert_to_int8(
    model: StagedModel, source: ModelSource, images: Path | None
) -> tuple[tuple[FileEntry, ...], Int8Document]:
    """Replace a staged detector by its int8 form, and return its files and how good it is.

    It is calibrated on the folder `images`, or else on the data of its `source`.

    Raises:
        UsageError: the model is not a trained detector, or cannot be converted.
        DataNotFound, DataFileInvalid: there are no images.
    """
    _check_detector(model)
    files = {name: body for name in FILES if (body := model.read(name)) is not None}
    spec = model.spec
    # A personal model, which is adapted to `source.client`, takes the manifest of the version that it was made from.
    manifest = model.manifest or source.shared_manifest
    note = model.note
    with quiet():  # LiteRT prints a greeting
        # This reads the network, and refuses one with an unsupported operator before any image is loaded.
        network = convertible(files[keys.MODEL_FILE])
    if images is not None:
        chosen = own_images(images, spec)
    elif source.images is not None:
        chosen = source.images(spec)
    else:
        raise UsageError(f"a saved model has no images, and int8 is calibrated on some: {REMEDY}")
    for sentence in chosen.notes:
        note(sentence)
    note(f"calibrating on {len(chosen.calibration):,} images")
    with quiet():
        quantized = to_int8(network, chosen.calibration)
        converted = files | {keys.MODEL_FILE: quantized}
        if (self_test := make_self_test(quantized, spec, SELF_TEST_SHARE)) is not None:
            converted[keys.SELF_TEST_FILE] = self_test
        result = Int8Document(
            calibration_pictures=len(chosen.calibration),
            # `test` is a pair of images and their objects, or None if no objects are known.
            test_pictures=0 if chosen.test is None else len(chosen.test[0]),
            metrics=_measure_on_test_set(converted, spec, chosen),
            float_metrics=_measure_on_test_set(files, spec, chosen),
        )
    entries = describe_local_files(converted)
    if manifest is not None:
        lineage = manifest.lineage.model_copy(update={"format": "int8", "client": source.client})
        # `golden` has the detections that a device expects of the float model in a test image.
        changes = {"files": entries, "metrics": result.metrics, "lineage": lineage, "golden": None}
        manifest = manifest.model_copy(update=changes)
    shutil.rmtree(model.folder)  # its other files describe the float model
    stage_files(model.folder, converted.items(), manifest)
    return entries, result


def _check_detector(model: StagedModel) -> None:
    """Raise `UsageError` unless the model is a detector that was trained with Edgetrain, and has a LiteRT file."""
    manifest = model.manifest
    name = f"task {model.spec.task}" if manifest is None else f"version {manifest.version} of task {manifest.task}"
    # The pretrained detectors are the versions of `PRETRAINED_TASK`, and DETR, which may be in another task.
    if manifest is not None and (manifest.task == PRETRAINED_TASK or detr.is_detr(manifest)):
        raise UsageError(
            f"the format int8 is for trained detectors, and {name} is pretrained: "
            "train one with `edgetrain train --task detection`"
        )
    if model.frozen is None or model.read(keys.DETECTOR_FILE) is None:
        raise UsageError(
            f"the format int8 is for detectors with a {keys.MODEL_FILE}, and {name} is not one: "
            "download it in another format"
        )


def _measure_on_test_set(files: Mapping[str, bytes], spec: TaskSpec, images: Images) -> dict[str, float]:
    """Return the metrics of the model with these files, or none if there is no test set."""
    if images.test is None:
        return {}
    with tempfile.TemporaryDirectory(prefix="edgetrain-") as folder:
        return measure(stage_files(Path(folder), files.items()), spec, *images.test).metrics
