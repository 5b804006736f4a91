"""Add accepted feedback from people and devices to a detector's training data.

*Feedback* is an image with corrected objects that a reviewer has accepted. StartTraining calls `with_feedback` if its
input has `min_feedback`. Data sets never change, so the result is a new data set, whose COCO file for training has the
additional images, and the task's pointer is moved to it.

A data set's *index* lists its files. For a detector, `index.pictures` has a COCO file for each of `train`, `test` and
perhaps `validation`. A *COCO file* is JSON with the lists `images` and `annotations`, which are the boxes. The
`train_manifest` lists the objects that SageMaker copies into a training job. `index.source` records where the data came
from, and gets the entry `feedback` here.
"""

import hashlib
import json
from collections.abc import Iterable, Mapping
from typing import Any, Final, Protocol

from edgetrain import keys
from edgetrain.contracts import DataIndex, DatasetPointer, Feedback
from edgetrain.errors import InvalidRunInput
from edgetrain.server.state.central.coco_files import JSON, write_part
from edgetrain.server.state.current_task import write_index
from edgetrain.storage.base import ObjectStore, read_verified

#: The length of a data set's id, which is the beginning of a SHA-256 in hexadecimal.
ID_DIGITS: Final = 32


class AcceptedFeedback(Protocol):
    """The part of `edgetrain.server.state.central.feedback.FeedbackStore` that is used here."""

    def accepted(self, task: str) -> Iterable[Feedback]: ...

    def image(self, feedback: Feedback) -> bytes: ...


def with_feedback(
    data: ObjectStore, bucket: str, feedback: AcceptedFeedback, index: DataIndex, least: int, training_id: str
) -> DataIndex | None:
    """Make a data set with the feedback that `index` lacks, and make it the task's current one.

    Only the central training set grows. The test set stays the same, so that versions can be compared, and so do the
    data of a federation's clients. Feedback that shows a test or validation image is left out, and counted. Objects of
    unknown classes are left out. If an image was accepted twice, the later decision counts.

    Args:
        data: The bucket of data sets.
        bucket: That bucket's name, for SageMaker's manifest file.
        feedback: The source of the accepted feedback.
        index: The task's current data set.
        least: The fewest new images for which a training is worthwhile.
        training_id: The training that asks. A second call for the same training returns the same data set.

    Returns:
        The new data set's index, or None if there are fewer than `least` new images.

    Raises:
        InvalidRunInput: the task is not a detector.
    """
    if index.pictures is None:
        raise InvalidRunInput(
            f"min_feedback is {least}: task {index.task!r} has no image data, so it cannot use feedback"
        )
    document = json.loads(read_verified(data, index.pictures.train.key, index.pictures.train.sha256))
    # An image that an earlier call has added has its feedback's id in this field.
    known = {image.get("feedback") for image in document["images"]}
    # The last decision on each image, by the image's SHA-256.
    latest = {
        entry.sha256: entry
        for entry in sorted(feedback.accepted(index.task), key=lambda entry: entry.reviewed_at or "")
    }
    held_out_images = [
        image
        for file in filter(None, (index.pictures.test, index.pictures.validation))
        for image in json.loads(read_verified(data, file.key, file.sha256))["images"]
    ]
    # An image's file is named after its SHA-256, so the names show which feedback is on the very file.
    held_out_files = {image["file_name"].partition(".")[0] for image in held_out_images}
    held_out = {entry.sha256 for entry in latest.values() if {entry.sha256, entry.sent_sha256} & held_out_files}
    new = [entry for entry in latest.values() if entry.id not in known and entry.sha256 not in held_out]
    if len(new) >= max(least, 1):
        # Imported here, so that other trainings start without NumPy.
        from edgetrain.server.central.held_out_feedback import find_held_out

        held_out |= find_held_out(data, held_out_images, new, feedback.image)
        new = [entry for entry in new if entry.sha256 not in held_out]
    if len(new) < least:
        # A retry finds nothing new, because the first attempt has already moved the pointer.
        was_made = index.source.get("feedback", {}).get("training_id") == training_id
        return index if was_made else None
    # The correction of an imported image replaces its boxes, although that file has metadata which the feedback lacks.
    files = {image["file_name"].partition(".")[0]: image["file_name"] for image in document["images"]}
    names = [
        files.get(entry.sent_sha256) or _store_image(data, index.task, entry, feedback.image(entry)) for entry in new
    ]
    _add_to_coco(document, index.labels, dict(zip(names, new, strict=True)))
    # The id follows from the old data set and the added feedback, so a retry writes the same objects.
    ids = sorted(entry.id for entry in new)
    dataset_id = hashlib.sha256(json.dumps([index.dataset_id, ids]).encode()).hexdigest()[:ID_DIGITS]
    train, manifest = write_part(data, bucket, index.task, dataset_id, "train", document)
    images = index.pictures.model_copy(update={"train": train, "train_manifest": manifest})
    added = {"pictures": len(new), "added_to": index.dataset_id, "training_id": training_id}
    if held_out:
        added["held_out"] = len(held_out)
    changed = index.model_copy(
        update={"dataset_id": dataset_id, "pictures": images, "source": {**index.source, "feedback": added}}
    )
    key = keys.dataset_index(index.task, dataset_id)
    extended = write_index(data, changed)
    # The pointer is moved last, when everything that it leads to is stored.
    pointer = DatasetPointer(task=index.task, dataset_id=dataset_id, index_key=key)
    data.put(keys.dataset_pointer(index.task), pointer.model_dump_json().encode(), content_type=JSON)
    return extended


def count_training(data: ObjectStore, index: DataIndex) -> int:
    """Return the number of examples that a central training gets: the clients', and the images from feedback."""
    if index.pictures is None or "feedback" not in index.source:
        return sum(client.num_examples for client in index.clients)
    return len(json.loads(read_verified(data, index.pictures.train.key, index.pictures.train.sha256))["images"])


def _store_image(data: ObjectStore, task: str, feedback: Feedback, body: bytes) -> str:
    """Store the image with the data set's images unless it is there, and return its name, which is a content hash."""
    name = keys.image_name(feedback.sha256, feedback.picture_key.rsplit(".", 1)[-1])
    key = keys.images_prefix(task) + name
    if data.find(key) is None:
        data.put_once(key, body, content_type="image/png" if name.endswith("png") else "image/jpeg")
    return name


def _add_to_coco(document: dict[str, Any], labels: tuple[str, ...], new: Mapping[str, Feedback]) -> None:
    """Add the new images and their objects to a COCO `document`, in place.

    `new` has the feedback by the name of its image's file, and `labels` are the data set's classes. If an image exists
    already, its corrected objects replace the old ones.
    """
    replaced = {image["id"] for image in document["images"] if image["file_name"] in new}
    images = [image for image in document["images"] if image["id"] not in replaced]
    annotations = [annotation for annotation in document["annotations"] if annotation["image_id"] not in replaced]
    image_id = max((image["id"] for image in document["images"]), default=0)
    annotation_id = max((annotation["id"] for annotation in document["annotations"]), default=0)
    for name, feedback in new.items():
        image_id += 1
        size = {"width": feedback.width, "height": feedback.height}
        origin = {"camera": keys.FEEDBACK_CAMERA, "feedback": feedback.id}
        if feedback.device is not None:
            origin["device"] = feedback.device
        images.append({"id": image_id, "file_name": name, **size, **origin})
        for number, xmin, ymin, xmax, ymax in feedback.objects:
            # `number` counts in the labels that are stored with the feedback, which may differ from the data set's.
            label = feedback.labels[number]
            if label not in labels:
                continue
            annotation_id += 1
            # Feedback has corners as fractions of the image; COCO wants a corner and a size in pixels.
            width = (xmax - xmin) * feedback.width
            height = (ymax - ymin) * feedback.height
            annotations.append(
                {
                    "id": annotation_id,
                    "image_id": image_id,
                    # COCO counts its categories from 1.
                    "category_id": labels.index(label) + 1,
                    "bbox": [xmin * feedback.width, ymin * feedback.height, width, height],
                    "area": width * height,
                    "iscrowd": 0,
                }
            )
    document["images"] = images
    document["annotations"] = annotations
