"""Register the pretrained detectors as versions.

The small one becomes version 1 of the task `objects`, and DETR a later version of it.

`Models.import_pretrained` and the setup of a new deployment call these functions. They describe the two detectors, and
`server/setup/pretrained.py` writes the versions. A `PretrainedDetector` has a `lineage`, which records its source and
licence, and a *golden* test: an image, and the detections that an endpoint must get for it.
"""

import time
from collections.abc import Callable, Mapping

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.cloud.registry import list_models
from edgetrain.documents.models import PretrainedDocument
from edgetrain.server.setup.pretrained import (
    Clock,
    PretrainedDetector,
    Registered,
    register_first_version,
    register_next_version,
    register_small_detector,
)
from edgetrain.tasks.builtin import objects
from edgetrain.tasks.pretrained.detr import description as detr

#: Returns the files of a detector by name. It is only called if they are needed.
Load = Callable[[], Mapping[str, bytes]]


def describe_small_detector(load: Load | None = None) -> PretrainedDetector:
    """Return the small detector. By default its files come from the application's npm package."""
    return PretrainedDetector(
        lineage=objects.LINEAGE,
        golden=objects.GOLDEN,
        golden_image=objects.golden_image(),
        load=load or objects.pretrained_files,
    )


def describe_detr(load: Load) -> PretrainedDetector:
    """Return DETR, with the files that `load` returns."""
    return PretrainedDetector(lineage=detr.LINEAGE, golden=detr.GOLDEN, golden_image=objects.golden_image(), load=load)


def import_pretrained(
    federation: Federation, load: Load | None = None, *, clock: Clock = time.time
) -> PretrainedDocument:
    """Register the small pretrained detector as version 1 of task `objects`, unless it is registered.

    Raises:
        UsageError: version 1 of the task is another model.
        PackageMissing: the npm package with the detector is not installed.
        DataInvalid: a stored file has other content.
    """
    detector = describe_small_detector(load)
    return _make_document(register_first_version(federation.models, federation.state_table, detector, clock))


def import_detr(federation: Federation, load: Load, *, clock: Clock = time.time) -> PretrainedDocument:
    """Register DETR as the next version of task `objects`, unless it is registered.

    If the task has no version yet, the small detector is registered first: the endpoint serves it as version 1.

    Raises:
        PackageMissing: the files of one of the two are not available.
        DataInvalid: a stored file has other content.
    """

    def load_and_register_first() -> Mapping[str, bytes]:
        # DETR's files are loaded first, so that nothing is registered if that fails.
        files = load()
        if not any(list_models(federation, objects.TASK)):
            import_pretrained(federation, clock=clock)
        return files

    # The loader is only called if DETR's files are needed, so a repeated import downloads nothing.
    detector = describe_detr(load_and_register_first)
    return _make_document(
        register_next_version(federation.models, federation.state_table, objects.TASK, detector, clock)
    )


def register_first_detector(federation: Federation, say: Callable[[str], None]) -> bool:
    """Register the small detector, unless the deployment has a version of its task.

    Returns whether it was registered.
    """
    return register_small_detector(federation.models, federation.state_table, describe_small_detector(), say)


def _make_document(registered: Registered) -> PretrainedDocument:
    """Return the result as the Python API and `--json` give it. `imported` is False if the version already existed."""
    manifest = registered.manifest
    return PretrainedDocument(
        task=manifest.task,
        version=manifest.version,
        imported=registered.is_new,
        manifest_key=keys.model_file(manifest.task, manifest.version, keys.MANIFEST_FILE),
        source=str(manifest.lineage.source),
        licence=str(manifest.lineage.licence),
        files=manifest.files,
    )
