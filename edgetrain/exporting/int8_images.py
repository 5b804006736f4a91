"""Choose the images on which a detector is calibrated for int8, and others on which it is measured.

They are the task's imported images, or those of a user's folder.

*Calibration* runs the model on typical images, to find the range of each activation for its 8-bit scale. A test set is
a pair: images [n, height, width, 3], and their objects [n, objects, 6]. An object has its class first, which is
negative in an unused row. `make_reader_task` makes a stand-in for the task from its `spec`, for the readers of data.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain import keys, limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import ClientData, DataIndex, Manifest, TaskSpec
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.one_client import make_reader_task
from edgetrain.datasets.opening import Folder, FolderOptions, open_folder
from edgetrain.errors import DataFileInvalid, DataNotFound, PictureInvalid, UsageError
from edgetrain.federated import weights
from edgetrain.federated.headers import read_header
from edgetrain.inputs.images.decoding import read_rgb, resize
from edgetrain.server.state.current_task import find_index
from edgetrain.storage.base import ObjectStore, find_record, open_verified, read_verified

#: The most images for calibration.
CALIBRATION: Final = 100
REMEDY: Final = "name a folder of typical images with --pictures DIR"


@dataclass(frozen=True)
class Images:
    """Images for `calibration`, in the model's size, and a `test` set with its objects, if any are known.

    `notes` are those of the reader of the files.
    """

    calibration: Sequence[Array]
    test: tuple[Array, Array] | None
    notes: tuple[str, ...] = ()


def fetch_imported_images(data: ObjectStore, manifest: Manifest, spec: TaskSpec) -> Images:
    """Return training images from all over the clients, and the test set.

    They are from the data on which the version was trained, or else from the task's current data.

    Raises:
        UsageError: the version is from a private run.
        DataNotFound: the cloud has no images with the version's classes.
    """
    name = f"version {manifest.version} of task {manifest.task}"
    lineage = manifest.lineage
    if manifest.lineage.is_private:
        raise UsageError(
            f"{name} is from a private run, and its epsilon would not cover a calibration on the clients' "
            f"images: {REMEDY}"
        )
    dataset_id = lineage.dataset_id
    # An index lists the files of an imported data set. The first one that is usable and has the version's classes is
    # taken.
    indices = (
        dataset_id and find_record(data, keys.dataset_index(manifest.task, dataset_id), DataIndex),
        find_index(data, manifest.task),
    )
    # An index `is_retired` if some of its files may have been erased or deleted.
    index = next(
        (one for one in indices if one and one.clients and not one.is_retired and one.labels == spec.labels), None
    )
    if index is None:
        raise DataNotFound(f"the cloud has no images of {name}, and int8 is calibrated on some: {REMEDY}")
    test = weights.decode(read_verified(data, index.test.key, index.test.sha256))
    calibration = [resize(image, *spec.x.shape[:2]) for image in _sample_client_images(data, index.clients)]
    # `y` is [images, objects, numbers], with the class first. A negative class marks a row without an object.
    return Images(calibration, (test["x"], test["y"]) if (test["y"][..., 0] >= 0).any() else None)


def own_images(path: Path, spec: TaskSpec) -> Images:
    """Return the images of a folder.

    If they have boxes, the test set is the folder's own, or else those not used for calibration.

    Raises:
        DataFileInvalid: it has no images, or a file is invalid.
    """
    # With an `owner`, whose name does not matter, all images belong to one client. No test or validation images are
    # drawn, so only the folder's own splits count.
    folder = open_folder(path, FolderOptions(owner="pictures", hold_out=HoldOut(0.0), validates=False))
    # For a detector, these are the formats of annotations that the folder has.
    if folder.formats(make_reader_task(spec)):
        return _with_boxes(folder, spec)
    if not folder.image_files:
        raise DataFileInvalid(f"{path} has no images: expected JPEG or PNG files, with or without boxes")
    chosen = [folder.image_files[row] for row in _spread(len(folder.image_files), CALIBRATION)]
    return Images([resize(_read(file), *spec.x.shape[:2]) for file in chosen], None)


def _with_boxes(folder: Folder, spec: TaskSpec) -> Images:
    """Divide the labelled images of a folder into those for calibration and a test set."""
    source = folder.source(make_reader_task(spec))
    parts = {part.split: part for part in source}
    training = parts.get("train") or next(iter(parts.values()))
    test = parts.get("test") or parts.get("validation") or training
    count = len(training.y)
    # Without a test part, calibration takes at most half of the images, and the others are measured.
    rows = _spread(count, min(CALIBRATION, (count + 1) // 2) if test is training else CALIBRATION)
    others = np.setdiff1d(np.arange(len(test.y)), rows if test is training else [])
    # An image has one byte for each of its `spec.x.size` numbers, so this limits the test set's memory.
    others = others[_spread(len(others), max(1, limits.MEASURED_IMAGES_BYTES // spec.x.size))]
    has_objects = (test.y[others][..., 0] >= 0).any()
    return Images([*training.x[rows]], (test.x[others], test.y[others]) if has_objects else None, (*source.notes,))


def _sample_client_images(data: ObjectStore, clients: Sequence[ClientData]) -> Iterator[Array]:
    """Yield images from all over the clients' examples. Only these are downloaded."""
    rows = _spread(sum(client.num_examples for client in clients), CALIBRATION)
    begin = 0
    for client in clients:
        # `rows` counts through all clients' examples, and this client's are those from `begin` on.
        client_rows = rows[(rows >= begin) & (rows < begin + client.num_examples)] - begin
        begin += client.num_examples
        if not len(client_rows):
            continue
        source = open_verified(data, client.key, client.sha256)
        x = next(tensor for tensor in read_header(source).tensors if tensor.name == "x")
        for row in client_rows.tolist():
            # Only this image's bytes are read from the tensor [examples, height, width, channels], which begins at the
            # offset `x.begin` of the client's file.
            image = np.empty(x.shape[1:], weights.DTYPES[x.dtype])
            source.read_into(x.begin + row * image.nbytes, image.data.cast("B"))
            yield image.astype(np.uint8, copy=False)


def _read(file: Path) -> Array:
    try:
        return read_rgb(file)
    except PictureInvalid as error:
        raise DataFileInvalid(f"{file}: {error}") from error


def _spread(count: int, most: int) -> npt.NDArray[np.int64]:
    """Return up to `most` of the numbers below `count`, at equal distances."""
    chosen = min(count, most)
    return np.arange(chosen, dtype=np.int64) * count // max(chosen, 1)
