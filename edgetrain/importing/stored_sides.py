"""Read from a stored data set on which side (training, validation or test) each of its examples is (ADR 61).

`side_history.py` merges the results. Examples are identified as an import identifies them: rows by their hashes, and
photographs also by fingerprints, which their resized copies share. Before a data set is deleted, `store_sides` saves
these, so that its sides outlive its examples.

An example's *key* is a 64-bit hash of its content (`Keys`); the module `keys` has the unrelated names of S3 objects.
Its *owned* key also includes its client (`bind_keys`). A *fingerprint* is a thumbnail. An *erasure* deletes one
client's examples: it lists the client in `index.erased`, and stores a *successor* data set without it. A detector's
data set has `index.pictures`, which are COCO files that list its images.
"""

import json
from collections.abc import Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Final, NamedTuple

import numpy as np
import safetensors.numpy
from safetensors import SafetensorError

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.contracts import SOURCES, ClientData, DataIndex, FileEntry
from edgetrain.datasets.boxes.images import GENERATED, IMAGE_FOLDERS
from edgetrain.datasets.holdout.image_sides import identify_file
from edgetrain.datasets.holdout.known_sides import TEST, TRAINING, VALIDATION, KnownSides, bind_keys, make_entries
from edgetrain.datasets.holdout.overlap import list_telling_keys
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.federated import weights
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.importing.dataset_ids import compute_successor_id
from edgetrain.importing.sampled_tests import HeldOutSample
from edgetrain.inputs.images.copies import fingerprint_pixels
from edgetrain.inputs.images.spec import is_like_image
from edgetrain.storage.base import ObjectStore, find_record, read_verified
from edgetrain.tasks.example_identity import Keys, RowIdentifier, hash_rows

DOWNLOADS: Final = 8


class Part(NamedTuple):
    """A client's examples. `owned` are their keys for `KnownSides.owned`, and only photographs have fingerprints."""

    client: str
    keys: Keys
    owned: Keys
    sides: Array
    fingerprints: list[bytes]
    sources: Keys | None

    def encode(self) -> bytes:
        """Return all but the client's name as a safetensors file."""
        tensors = {
            "keys": self.keys,
            "bound": self.owned,
            "sides": self.sides.astype(np.uint8),
            "fingerprints": np.array([np.frombuffer(one, np.uint8) for one in self.fingerprints], np.uint8),
            **({} if self.sources is None else {SOURCES: self.sources}),
        }
        return safetensors.numpy.save({name: np.ascontiguousarray(one) for name, one in tensors.items()})

    @classmethod
    def decode(cls, client: str, body: bytes) -> "Part":
        """Return the part of a file from `encode`. Raises `DataInvalid` if that is damaged."""
        try:
            tensors = safetensors.numpy.load(body)
            fingerprints = [*map(bytes, tensors["fingerprints"])]
            return cls(client, tensors["keys"], tensors["bound"], tensors["sides"], fingerprints, tensors.get(SOURCES))
        except (SafetensorError, KeyError) as error:
            raise DataInvalid(f"the sides of the examples of {client or 'the test set'} are damaged") from error


def find_dataset(data: ObjectStore, task: str, dataset_id: str) -> DataIndex | None:
    """Return a data set, or after erasures its last successor that exists. Return None if there is no such data set."""
    index = find_record(data, keys.dataset_index(task, dataset_id), DataIndex)
    if index is None or not index.erased:
        return index
    return find_dataset(data, task, compute_successor_id(index, index.erased[0])) or index


def find_sides(data: ObjectStore, index: DataIndex, known: KnownSides, *, is_trained: bool) -> KnownSides | None:
    """Return a data set's sides for `KnownSides.merge`, or None if it is damaged.

    `is_trained` says whether a model has trained on the data set; its training examples are then marked as trained.
    Image files that are `known` are not read again.
    """
    try:
        return collect_sides(read_parts(data, index, known), is_trained=is_trained)
    except ObjectNotFound, DataInvalid:
        return None


def collect_sides(parts: Iterable[Part], *, is_trained: bool) -> KnownSides:
    """Return the sides of a data set's parts, as `find_sides` does."""
    # Both lists begin with an empty array of the right type, so that they can always be concatenated.
    entries = [KnownSides().entries]
    owned = [KnownSides().owned]
    fingerprints = dict[int, bytes]()
    for part in parts:
        trained = is_trained & (part.sides == TRAINING)
        entries.append(make_entries(part.keys, part.sides, trained, part.sources))
        owned_sources = None if part.sources is None else bind_keys(part.sources, [part.client])
        owned.append(make_entries(part.owned, part.sides, trained, owned_sources))
        fingerprints.update(zip(part.keys.tolist(), part.fingerprints, strict=False))
    return KnownSides(np.concatenate(entries), fingerprints, owned=np.concatenate(owned))


def store_sides(data: ObjectStore, index: DataIndex, parts: Iterable[Part] | None = None) -> None:
    """Store what `find_sides` needs after a data set's deletion. `parts` stand in for its examples.

    Each client gets its own object, so that an erasure can delete it. The object of the examples without a client is
    written last. A damaged data set does not get that one, and so stays unreadable.
    """
    common = b""
    with suppress(ObjectNotFound, DataInvalid):
        for part in read_parts(data, index, KnownSides()) if parts is None else parts:
            if part.client:
                data.put_once(keys.dataset_sides(index.task, index.dataset_id, part.client), part.encode())
            else:
                common = part.encode()
        data.put(keys.dataset_sides(index.task, index.dataset_id), common)


def read_test(data: ObjectStore, index: DataIndex, known: KnownSides) -> Part:
    """Return the rows of the common test set, in their order. It has no keys if equal inputs are no sign of a copy."""
    tensors = _read_tensors(data, index.test)
    x = tensors["x"]
    if index.pictures is not None:
        image_keys, fingerprints = _identify_test_images(data, index, known)
    elif index.source.get("kind") == IMAGE_FOLDERS:
        image_keys = hash_rows(x)
        fingerprints = [*map(fingerprint_pixels, x)]
    else:
        image_keys = list_telling_keys(x, count_examples(index), may_recur=index.has_recurring_inputs)
        fingerprints = []
    sources = tensors[SOURCES].view(np.uint64) if SOURCES in tensors else None
    return Part("", image_keys, image_keys, np.full(len(x), TEST), fingerprints, sources)


def find_trained(known: KnownSides, x: Array, examples: int) -> Array:
    """Return which of these examples, from a data set of this size, a model has trained on."""
    # `list_telling_keys` returns the rows' hashes, or none if equal rows are too common to prove a copy.
    if not len(known) or not len(row_keys := list_telling_keys(x, examples)):
        return np.zeros(len(x), np.bool_)
    are_images = bool(known.fingerprints) and is_like_image(x.shape[1:])
    return known.find(row_keys, [*map(fingerprint_pixels, x)] if are_images else [])["trained"]


def count_examples(index: DataIndex) -> int:
    """Return the number of the clients' examples on all sides."""
    return sum(one.num_examples for one in (*index.clients, *index.client_tests)) + index.validation_examples


def compute_test_share(index: DataIndex) -> float:
    """Return the fraction of the clients' examples that are test examples."""
    return sum(one.num_examples for one in index.client_tests) / count_examples(index)


def read_parts(data: ObjectStore, index: DataIndex, known: KnownSides) -> Iterator[Part]:
    """Yield the examples of each client. Image files that are `known` are not read again."""
    if index.deleted_at is not None:
        return _read_stored_sides(data, index)
    return _read_images(data, index, known) if index.pictures else _read_rows(data, index)


def _read_stored_sides(data: ObjectStore, index: DataIndex) -> Iterator[Part]:
    matches = map(keys.CLIENT_DATA.fullmatch, data.keys(keys.dataset_sides_prefix(index.task, index.dataset_id)))
    # The empty name stands for the examples without a client. That object is empty if there are none.
    for client in (*(key["client"] for key in matches if key and key["client"] not in index.erased), ""):
        if body := data.get(keys.dataset_sides(index.task, index.dataset_id, client)):
            yield Part.decode(client, body)


def _read_rows(data: ObjectStore, index: DataIndex) -> Iterator[Part]:
    files: dict[str, list[tuple[ClientData | FileEntry, int]]] = {}
    # `split` marks a task's built-in data, which come with a test set. What their clients hold out is for validation.
    held_out = VALIDATION if "split" in index.source else TEST
    for members, side in ((index.clients, TRAINING), (index.client_tests, held_out)):
        for member in members:
            if member.client not in index.erased:
                files.setdefault(member.client, []).append((member, side))
    # The common test set is read only if it is not a sample of the clients' own, and not after an erasure, which may
    # have deleted it. It gets the empty client name.
    if (has_public_test(index) or not index.client_tests) and not index.erased:
        files[""] = [(index.test, TEST)]
    identifier = RowIdentifier()
    examples = count_examples(index)
    for client, client_files in files.items():
        parts = [_read_tensors(data, file) for file, _ in client_files]
        x, y = (np.concatenate([part[name] for part in parts]) for name in "xy")
        sides = np.repeat([side for _, side in client_files], [len(part["y"]) for part in parts])
        sources = np.concatenate([part[SOURCES] for part in parts]).view(np.uint64) if SOURCES in parts[0] else None
        if index.source.get("kind") == IMAGE_FOLDERS:
            image_keys = hash_rows(x)
            owned = bind_keys(image_keys, [client])
            yield Part(client, image_keys, owned, sides, [*map(fingerprint_pixels, x)], sources)
        else:
            # For `owned`, a client's keys must not depend on other clients' examples, so the data set's size is
            # estimated from its own.
            apart = RowIdentifier(client).identify(x, y, len(x) * len(index.clients)).keys
            yield Part(client, identifier.identify(x, y, examples).keys, bind_keys(apart, [client]), sides, [], sources)


def _read_images(data: ObjectStore, index: DataIndex, known: KnownSides) -> Iterator[Part]:
    clients: dict[str, list[tuple[int, int, bytes | None, int | None]]] = {}
    for part, side in (("train", TRAINING), ("validation", VALIDATION), ("test", TEST)):
        # These files mix all clients' images, so they are not read after an erasure.
        if (file := getattr(index.pictures, part)) is not None and not index.erased:
            image_keys, owners, fingerprints, sources = _identify_images(data, index, file, known)
            for row, owner in enumerate(owners):
                clients.setdefault(owner, []).append(
                    (int(image_keys[row]), side, fingerprints[row] if fingerprints else None, sources[row])
                )
    for client, images in clients.items():
        numbers, sides, thumbnails, of_images = zip(*images, strict=True)
        image_keys = np.array(numbers, np.uint64)
        source_keys = None if None in of_images else np.array(of_images, np.int64).view(np.uint64)
        owned = bind_keys(image_keys, [client])
        yield Part(client, image_keys, owned, np.array(sides), [*filter(None, thumbnails)], source_keys)


def _identify_images(
    data: ObjectStore, index: DataIndex, coco: FileEntry, known: KnownSides
) -> tuple[Keys, list[str], list[bytes], list[int | None]]:
    """Return the keys, clients, fingerprints and sources of a COCO file's images, which are named by their SHA-256."""
    images = json.loads(read_verified(data, coco.key, coco.sha256))["images"]
    # An import writes each image's client into the field `camera`.
    names, owners = ([str(image[field]) for image in images] for field in ("file_name", "camera"))
    # An image's key is the first 64 bits of the hash in its name.
    image_keys = [int(name.rpartition("/")[2][:16], 16) for name in names]

    def fingerprint(key: int, name: str) -> bytes:
        return known.fingerprints.get(key) or identify_file(data.get(keys.images_prefix(index.task) + name))[1]

    with ThreadPoolExecutor(DOWNLOADS, thread_name_prefix="sides") as pool:
        # Generated images are no photographs, and get no fingerprints.
        is_generated = index.source.get("kind") == GENERATED
        return (
            np.array(image_keys, np.uint64),
            owners,
            [] if is_generated else [*pool.map(fingerprint, image_keys, names)],
            [image.get(SOURCES) for image in images],
        )


def _identify_test_images(data: ObjectStore, index: DataIndex, known: KnownSides) -> tuple[Keys, list[bytes]]:
    """Return the keys and fingerprints of a detector's test images, in the order of the common test set."""
    assert index.pictures is not None  # noqa: S101
    image_keys, owners, fingerprints, _ = _identify_images(data, index, index.pictures.test, known)
    # The sample follows from the seed and the clients' numbers of images, so it is drawn again from their positions.
    sample = HeldOutSample(index.test_examples, index.source["seed"])
    for owner in dict.fromkeys(owners):
        positions = np.flatnonzero(np.array(owners) == owner)
        sample.add(owner, positions, positions)
    rows = sample.arrays()[0]
    return image_keys[rows], [fingerprints[row] for row in rows] if fingerprints else []


def _read_tensors(data: ObjectStore, file: ClientData | FileEntry) -> Mapping[str, Array]:
    return weights.decode_as_views(read_verified(data, file.key, file.sha256))
