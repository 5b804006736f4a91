"""Add accepted feedback from people and devices to a detector's training data."""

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

#: Hex digits of the SHA-256 that is used as a data set's id.
ID_DIGITS: Final = 32


class AcceptedFeedback(Protocol):
    """The part of `edgetrain.server.state.central.feedback.FeedbackStore` that is used here."""

    def accepted(self, task: str) -> Iterable[Feedback]: ...

    def image(self, feedback: Feedback) -> bytes: ...


def with_feedback(
    data: ObjectStore, bucket: str, feedback: AcceptedFeedback, index: DataIndex, least: int, training_id: str
) -> DataIndex | None:
    """Add the feedback accepted since the data set was made, and make the result current.

    Return None if it is fewer than `least` images.

    A second call for the same training returns the same data set.

    Only the training set grows: the test set stays the same, so that versions can be compared,
    and so does the data of a federation's clients. Feedback on a test or validation image is left out, and counted.
    Objects of unknown classes are left out. If an image was accepted twice, the later decision counts.

    Raises:
        InvalidRunInput: the task is not a detector.
    """
    if index.pictures is None:
        raise InvalidRunInput(
            f"min_feedback is {least}: task {index.task!r} has no image data, so it cannot use feedback"
        )
    document = json.loads(read_verified(data, index.pictures.train.key, index.pictures.train.sha256))
    known = {image.get("feedback") for image in document["images"]}
    latest = {
        entry.sha256: entry
        for entry in sorted(feedback.accepted(index.task), key=lambda entry: entry.reviewed_at or "")
    }
    held_out = {
        image["file_name"].partition(".")[0]
        for file in filter(None, (index.pictures.test, index.pictures.validation))
        for image in json.loads(read_verified(data, file.key, file.sha256))["images"]
    } & latest.keys()
    new = [entry for entry in latest.values() if entry.id not in known and entry.sha256 not in held_out]
    if len(new) < least:
        was_made = index.source.get("feedback", {}).get("training_id") == training_id
        return index if was_made else None
    names = [_keep(data, index.task, entry, feedback.image(entry)) for entry in new]
    _extend(document, index.labels, dict(zip(names, new, strict=True)))
    ids = sorted(entry.id for entry in new)
    dataset_id = hashlib.sha256(json.dumps([index.dataset_id, ids]).encode()).hexdigest()[:ID_DIGITS]
    train, manifest = write_part(data, bucket, index.task, dataset_id, "train", document)
    images = index.pictures.model_copy(update={"train": train, "train_manifest": manifest})
    added = {"pictures": len(new), "added_to": index.dataset_id, "training_id": training_id}
    added |= {"held_out": len(held_out)} if held_out else {}
    changed = index.model_copy(
        update={"dataset_id": dataset_id, "pictures": images, "source": {**index.source, "feedback": added}}
    )
    key = keys.dataset_index(index.task, dataset_id)
    extended = write_index(data, changed)
    pointer = DatasetPointer(task=index.task, dataset_id=dataset_id, index_key=key)
    data.put(keys.dataset_pointer(index.task), pointer.model_dump_json().encode(), content_type=JSON)
    return extended


def count_training(data: ObjectStore, index: DataIndex) -> int:
    """Return the number of examples that a central training gets: the clients', and the images from feedback."""
    if index.pictures is None or "feedback" not in index.source:
        return sum(client.num_examples for client in index.clients)
    return len(json.loads(read_verified(data, index.pictures.train.key, index.pictures.train.sha256))["images"])


def _keep(data: ObjectStore, task: str, feedback: Feedback, body: bytes) -> str:
    """Store the image with the data set's images unless it is there, and return its name, which is a content hash."""
    name = keys.image_name(feedback.sha256, feedback.picture_key.rsplit(".", 1)[-1])
    key = keys.images_prefix(task) + name
    if data.find(key) is None:
        data.put_once(key, body, content_type="image/png" if name.endswith("png") else "image/jpeg")
    return name


def _extend(document: dict[str, Any], labels: tuple[str, ...], new: Mapping[str, Feedback]) -> None:
    """Add COCO entries for the new images. If an image exists already, its corrected objects replace the old ones."""
    replaced = {image["id"] for image in document["images"] if image["file_name"] in new}
    images = [image for image in document["images"] if image["id"] not in replaced]
    annotations = [annotation for annotation in document["annotations"] if annotation["image_id"] not in replaced]
    image_id = max((image["id"] for image in document["images"]), default=0)
    annotation_id = max((annotation["id"] for annotation in document["annotations"]), default=0)
    for name, feedback in new.items():
        image_id += 1
        size = {"width": feedback.width, "height": feedback.height}
        images.append(
            {"id": image_id, "file_name": name, **size, "camera": keys.FEEDBACK_CAMERA, "feedback": feedback.id}
        )
        for number, xmin, ymin, xmax, ymax in feedback.objects:
            label = feedback.labels[number]
            if label not in labels:
                continue
            annotation_id += 1
            width = (xmax - xmin) * feedback.width
            height = (ymax - ymin) * feedback.height
            annotations.append(
                {
                    "id": annotation_id,
                    "image_id": image_id,
                    "category_id": labels.index(label) + 1,
                    "bbox": [xmin * feedback.width, ymin * feedback.height, width, height],
                    "area": width * height,
                    "iscrowd": 0,
                }
            )
    document["images"] = images
    document["annotations"] = annotations
