"""Write a data set's COCO files to DataBucket, with the manifests that list the images for a training job.

Imports of a detector's data call this, and so do the steps that derive a new data set by adding feedback or by erasing
examples. A *part* is a data set's `train`, `validation` or `test` images. Its *COCO file* lists them with their boxes.
The images are stored separately, under one prefix that all of the task's data sets share. A *channel* is one input
folder of a SageMaker training job, and its *manifest* lists the objects that SageMaker downloads into it.

Each file is written *once*: an object that exists is never replaced, so a call can be repeated.
"""

import hashlib
import json
from collections.abc import Iterable
from typing import Any, Final

from edgetrain import keys
from edgetrain.contracts import FileEntry
from edgetrain.storage.base import ObjectStore

JSON: Final = "application/json"
#: The last folder of `keys.images_prefix`. A training job finds the images under this name in its channel.
IMAGES: Final = "pictures/"


def write_part(
    data: ObjectStore, bucket: str, task: str, dataset_id: str, part: str, document: dict[str, Any]
) -> tuple[FileEntry, FileEntry]:
    """Store one part of a data set, once: its COCO file, and the manifest of its channel in a training job.

    Args:
        data: DataBucket.
        bucket: the name of that bucket, which the manifest has to give.
        task: the task's name.
        dataset_id: the data set's id.
        part: `train`, `validation` or `test`.
        document: the COCO file's content. It names the images relative to `keys.images_prefix`.

    Returns:
        The entries of the two files, for the data set's index.
    """
    annotations = _put(data, keys.annotations(task, dataset_id, part), document)
    names = (image["file_name"] for image in document["images"])
    return annotations, write_manifest(data, bucket, task, dataset_id, part, names)


def write_pieces(data: ObjectStore, task: str, dataset_id: str, part: str, pieces: Iterable[bytes]) -> FileEntry:
    """Store a part's COCO file from consecutive `pieces`, once, so that it need not fit in memory.

    The caller also has to call `write_manifest`.

    Raises:
        DataInvalid: a different one is stored.
    """
    key = keys.annotations(task, dataset_id, part)
    writer = data.writer(key)
    try:
        for piece in pieces:
            writer.write(piece)
        stored = writer.finish().stored
    except BaseException:
        writer.abort()
        raise
    return FileEntry(name=key.rsplit("/", 1)[-1], key=key, sha256=stored.sha256, size=stored.size)


def write_manifest(
    data: ObjectStore, bucket: str, task: str, dataset_id: str, part: str, names: Iterable[str]
) -> FileEntry:
    """Store the manifest of a part's channel, once. It lists the COCO file and the named images."""
    # `root` is the task's folder in the bucket, which has both the images and the data sets' folders.
    root = keys.images_prefix(task).removesuffix(IMAGES)
    images = sorted({f"{IMAGES}{name}" for name in names})
    annotations = keys.annotations(task, dataset_id, part).removeprefix(root)
    # This is SageMaker's manifest format: a common prefix, and then each file's key relative to it.
    listed = [{"prefix": f"s3://{bucket}/{root}"}, annotations, *images]
    return _put(data, keys.channel_manifest(task, dataset_id, part), listed)


def _put(data: ObjectStore, key: str, document: Any) -> FileEntry:
    """Store a document as JSON unless the key has an object, and return the document's entry for the index."""
    body = json.dumps(document, separators=(",", ":")).encode()
    data.put_once(key, body, content_type=JSON)
    return FileEntry(name=key.rsplit("/", 1)[-1], key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body))
