"""Makes a data set's successor without one client. It shares all objects in which that client has no part.

The other clients' objects are only listed again in the new index. The common test set, the validation sample and the
lists of images mix clients, so they are stored again without this client's rows.

An *index* (`DataIndex`) lists a data set's objects, and its `source` records how it was made. `client_tests` are the
test sets of single clients, and the *common test set*, `test`, is usually a sample of them. A detector's data set may
also have images, listed in one COCO file for each *part*: train, validation and test. The *validation sample* is an
encoded sample of its validation images. Examples are stored as named arrays, which `weights` encodes and decodes.
"""

import json
from collections import Counter
from collections.abc import Mapping
from itertools import compress
from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.contracts import DataIndex, FileEntry, PictureData
from edgetrain.federated import weights
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.importing.dataset_ids import compute_successor_id
from edgetrain.importing.encoding import count_labels
from edgetrain.importing.sampled_tests import HeldOutSample
from edgetrain.importing.stored_images import PARTS, VALIDATION
from edgetrain.importing.task_data import Y, compute_sha256, store, store_index
from edgetrain.importing.trained_tests import keep_rows
from edgetrain.server.state.central.coco_files import write_part
from edgetrain.storage.base import ObjectStore, read_verified

Tensors = Mapping[str, npt.NDArray[Any]]
Coco = dict[str, Any]


def has_client(data: ObjectStore, index: DataIndex, client: str) -> bool:
    """Return whether a data set has examples of the client, who may have only validation images or feedback."""
    if any(member.client == client for member in (*index.clients, *index.client_tests)):
        return True
    # Of a deleted data set, only one object for each client is left. It records the *sides* of the client's examples:
    # whether each was for training, validation or testing.
    if index.deleted_at is not None:
        return data.find(keys.dataset_sides(index.task, index.dataset_id, client)) is not None
    # After an erasure from this data set, its COCO files may be missing, so they are not read.
    parts = PARTS if "feedback" in index.source else (VALIDATION,)
    return not index.erased and any(client in _owners(_coco(data, index, part)) for part in parts)


def store_successor(federation: Federation, index: DataIndex, client: str) -> DataIndex | None:
    """Store the data set without the client, and return its index. Repeating the call stores nothing new.

    Returns None if no client or none of its test examples would be left.

    Raises:
        DataInvalid: a stored object does not match the index.
    """
    data = federation.data
    task = index.task
    clients = tuple(member for member in index.clients if member.client != client)
    test = _tensors(data, index.test)
    tested = _other_test_rows(data, index, client, test)
    if not clients or (index.test_examples and not tested.any()):
        return None
    dataset_id = compute_successor_id(index, client)
    changes = {
        "dataset_id": dataset_id,
        "clients": clients,
        "client_tests": tuple(member for member in index.client_tests if member.client != client),
        "test": index.test if tested.all() else _store_rows(data, keys.test_data(task, dataset_id), test, tested),
        "test_examples": int(tested.sum()),
        # Both have an entry for each row of the test set, or are empty: its client's number, and its name.
        "test_row_clients": tuple(compress(index.test_row_clients, tested)),
        "test_row_owners": tuple(compress(index.test_row_owners, tested)),
        "trained_tests": keep_rows(index, tested),
        "labels_by_client": {name: counts for name, counts in index.labels_by_client.items() if name != client},
        "examples_per_label": _subtract_labels(data, index, client),
        "source": {**index.source, "erased": [*index.source.get("erased", []), client]},
    }
    if index.validation is not None and not (kept := _other_validation_rows(data, index, client)).all():
        key = keys.validation_data(task, dataset_id)
        changes["validation"] = _store_rows(data, key, _tensors(data, index.validation), kept) if kept.any() else None
        changes["validation_examples"] = int(kept.sum())
    if index.pictures is not None:
        changes["pictures"] = _store_remaining_images(federation, index, client, dataset_id)
    return store_index(data, index.model_copy(update=changes))


def _other_test_rows(data: ObjectStore, index: DataIndex, client: str, test: Tensors) -> npt.NDArray[np.bool_]:
    """Return which rows of the common test set are not among the client's test examples.

    The client has no rows in it if the test set belongs to no client. The same holds if `data hold-out` has made the
    clients' test sets, because that command adds nothing to the common one.
    """
    client_test = next((member for member in index.client_tests if member.client == client), None)
    kept = np.ones(index.test_examples, np.bool_)
    if client_test is None or has_public_test(index) or "held_out" in index.source:
        return kept
    if index.test_row_owners:
        return np.array([owner != client for owner in index.test_row_owners])

    # The index does not name the rows' owners, so the client's rows are found by their content.
    def digests(tensors: Tensors) -> list[str]:
        columns = [tensors[name] for name in sorted(test)]
        return [compute_sha256(b"".join(cell.tobytes() for cell in row)) for row in zip(*columns, strict=True)]

    unmatched = Counter(digests(weights.decode(read_verified(data, client_test.key, client_test.sha256))))
    for row, digest in enumerate(digests(test)):
        if unmatched[digest]:
            unmatched[digest] -= 1
            kept[row] = False
    return kept


def _other_validation_rows(data: ObjectStore, index: DataIndex, client: str) -> npt.NDArray[np.bool_]:
    """Return which rows of the validation sample are not the client's.

    The index does not name their owners. But the sample follows from the seed and from each owner's name and number of
    images. So it is drawn again, with a flag in place of each image, which is true if another client owns it.
    """
    sample = HeldOutSample(index.validation_examples, index.source["seed"])
    for owner, count in _owners(_coco(data, index, VALIDATION)).items():
        is_other = np.full(count, owner != client)
        # `add` takes inputs and labels, and only the inputs are used.
        sample.add(owner, is_other, is_other)
    return np.asarray(sample.arrays()[0])


def _subtract_labels(data: ObjectStore, index: DataIndex, client: str) -> tuple[int, ...]:
    """Return the counts of training examples by label without the client's. Data sets without counts keep none."""
    entry = next((member for member in index.clients if member.client == client), None)
    if entry is None or index.encoding is None or not index.examples_per_label:
        return index.examples_per_label
    counts = count_labels(weights.decode(read_verified(data, entry.key, entry.sha256))[Y], index.encoding)
    return tuple(np.subtract(index.examples_per_label, counts).tolist())


def _store_remaining_images(federation: Federation, index: DataIndex, client: str, dataset_id: str) -> PictureData:
    """Store each part's COCO file, and its manifest for SageMaker, without the client's images."""
    data = federation.data
    bucket = federation.outputs.data_bucket
    files = {}
    for part in PARTS:
        coco = _coco(data, index, part)
        images = [image for image in coco["images"] if _owner(image) != client]
        # Only the validation part is optional, so the others are written even if they are empty.
        if images or part != VALIDATION:
            kept = {image["id"] for image in images}
            coco |= {"images": images, "annotations": [one for one in coco["annotations"] if one["image_id"] in kept]}
            files[part], files[f"{part}_manifest"] = write_part(data, bucket, index.task, dataset_id, part, coco)
    return PictureData(**files)


def _coco(data: ObjectStore, index: DataIndex, part: str) -> Coco:
    """Return a part's COCO file, which is empty if the data set lacks the part."""
    file = None if index.pictures is None else getattr(index.pictures, part)
    coco: Coco = {"images": []} if file is None else json.loads(read_verified(data, file.key, file.sha256))
    return coco


def _owner(image: Mapping[str, Any]) -> str:
    """Return the client of an image, which a COCO file has as `camera`. A person's feedback has none."""
    return str(image.get("device", "") if "feedback" in image else image["camera"])


def _owners(coco: Coco) -> Counter[str]:
    """Return the number of images of each client."""
    return Counter(map(_owner, coco["images"]))


def _tensors(data: ObjectStore, file: FileEntry) -> Tensors:
    return weights.decode(read_verified(data, file.key, file.sha256))


def _store_rows(data: ObjectStore, key: str, tensors: Tensors, rows: npt.NDArray[np.bool_]) -> FileEntry:
    """Store the selected rows of all arrays as a new object, and return its entry for the index."""
    body = weights.encode({name: values[rows] for name, values in tensors.items()})
    store(data, key, body)
    return FileEntry(name=key.rsplit("/", 1)[-1], key=key, sha256=compute_sha256(body), size=len(body))
