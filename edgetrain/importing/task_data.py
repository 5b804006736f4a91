"""Import the data that a task brings itself, and the steps for storing that all imports share.

A task's own examples are divided among made-up clients. Every import writes the objects first, then the index that
lists them, and last the task's pointer to that index, so a run never sees a partial data set.

A `Split` has the settings of that division: the number of clients, the Dirichlet `alpha` that says how evenly they get
the classes, and the seed. An example's *side* is the set that it belongs to, such as training or test. A known example
keeps its side, so that a published version is not tested on examples that it has trained on.
"""

import hashlib
from collections.abc import Callable, Iterator
from dataclasses import asdict, replace
from functools import lru_cache
from math import ceil, prod
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain import __version__, keys, limits
from edgetrain.cloud.federation import Federation
from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES, ClientData, DataIndex, DatasetPointer, FileEntry, TensorSpec
from edgetrain.contracts.datasets import EQUAL_BY_CHANCE
from edgetrain.datasets.client_parts import take_rows
from edgetrain.datasets.holdout.known_sides import TEST, UNKNOWN, KnownSides
from edgetrain.datasets.holdout.overlap import (
    find_shared_rows,
    hash_examples,
    leave_out_copies,
    measure_chance,
)
from edgetrain.datasets.owners import format_client_id
from edgetrain.datasets.sources import Rows
from edgetrain.errors import DataInvalid, DataNotFound, UsageError
from edgetrain.federated import weights
from edgetrain.importing.dataset_ids import compute_dataset_id
from edgetrain.importing.encoding import count_labels, derive_encoding, select_client_counts, serialise_data_settings
from edgetrain.importing.side_history import update_history
from edgetrain.importing.trained_tests import store_marked
from edgetrain.models.runtime.padding import count_tokens
from edgetrain.server.state.current_task import write_index
from edgetrain.storage.base import ObjectStore, StoredObject, find_record, put_pieces
from edgetrain.tasks.base import Examples, Task, columns_of
from edgetrain.tasks.example_identity import hash_rows
from edgetrain.tasks.files.loading import load_seeded_examples
from edgetrain.tasks.label_signs import count_signs, describe_signs
from edgetrain.tasks.partition import Split, dirichlet, groups_of

#: Names of the tensors for inputs and labels (`TaskSpec.x`, `TaskSpec.y`).
X = "x"
Y = "y"
PRUNED_MEANWHILE: Final = "`edgetrain prune` has deleted these data during their import: import them again"
JSON = "application/json"
#: Approximate size of the pieces in which examples are encoded.
PIECE_BYTES = 4 * limits.MIB
#: Inputs below this size are stored in one request, and not streamed.
SMALL_BYTES = 1 << 16
#: The share of tokens is rounded up to a multiple of the inverse of this. Shorter texts than that are hardly faster.
TOKEN_SHARE_STEPS: Final = 16


#: Checks examples against the model. The text is the beginning of an error message.
Check = Callable[[str, Rows], None]


def import_data(
    federation: Federation, task: Task, split: Split, progress: Callable[[int, int], None] | None = None
) -> DataIndex:
    """Store the task's data, one object per client, and make it current.

    Writes the objects first, then the index, then the pointer, so that runs never see a partial data set.

    Raises:
        UsageError, DataInvalid: see `store_split`.
    """
    index = store_split(federation, task, split, progress)
    make_current(federation.data, index)
    return index


def store_split(
    federation: Federation,
    task: Task,
    split: Split,
    progress: Callable[[int, int], None] | None = None,
    check: Check | None = None,
) -> DataIndex:
    """Store the task's data, one object per client, and their index. Runs use them only after `make_current`.

    The same data with the same split have the same id and keys, so importing them twice stores nothing new.
    `progress` receives the number of stored objects and the total.

    Raises:
        UsageError: the number of clients or alpha is invalid.
        DataInvalid: a stored object of this data set was modified.
    """
    examples = load_seeded_examples(task)
    if examples.sample_weight is not None and task.weighted is not True and task.class_weight is None:
        raise UsageError(
            f"the examples of task {task.name} have a {SAMPLE_WEIGHT}: expected `weighted = True` in the task, too"
        )
    if check is not None:
        check(f"task {task.name}", examples.x)
        check(f"the test set of task {task.name}", examples.test_x)
    history = update_history(federation, task.name)
    # The test set was drawn from the examples, and not given by the task, so the sides of earlier imports apply.
    if examples.is_drawn:
        examples = _keep_sides(examples, history.known)
    trained = hash_examples(examples.x, examples.y)
    chance = measure_chance(trained)
    shared, may_be_chance = find_shared_rows(trained, chance, examples.test_x, examples.test_y)
    left_out, notes, caveats = leave_out_copies(shared, may_be_chance=may_be_chance)
    if left_out.any():
        kept = ~left_out
        test_weights = take_rows(examples.test_sample_weight, kept)
        examples = replace(
            examples, test_x=examples.test_x[kept], test_y=examples.test_y[kept], test_sample_weight=test_weights
        )
    bodies = split_bodies(examples, split)
    test = encode_examples(examples.test_x, examples.test_y, examples.test_sample_weight)
    source = {"split": "dirichlet", **asdict(split), "imported_with": __version__}
    source |= describe_signs(task, count_signs(examples.y))
    if chance:
        source[EQUAL_BY_CHANCE] = chance
    encoding = derive_encoding(task)
    digests = [*(compute_sha256(body) for body, _ in bodies), compute_sha256(test)]
    dataset_id = compute_dataset_id(task.name, {**asdict(split), **serialise_data_settings(task, encoding)}, digests)
    clients = []
    counts = {}
    total = len(bodies) + 1
    for number, (body, count) in enumerate(bodies):
        if progress is not None:
            progress(number, total)
        client = format_client_id(number)
        key = keys.client_data(task.name, dataset_id, client)
        clients.append(store_part(federation.data, key, client, body, count))
        counts[client] = count_labels(weights.decode_as_views(body)[Y], encoding)
    test_file = store_test(federation.data, task.name, dataset_id, test)
    if progress is not None:
        progress(total, total)
    index = DataIndex(
        task=task.name,
        dataset_id=dataset_id,
        clients=tuple(clients),
        test=test_file,
        test_examples=len(examples.test_y),
        token_share=measure_token_share(task, examples.test_x),
        source=source,
        encoding=encoding,
        examples_per_label=tuple(count_labels(examples.y, encoding).tolist()),
        labels_by_client=select_client_counts(counts),
        notes=tuple(notes),
        caveats=tuple(caveats),
    )
    return store_marked(federation, store_index(federation.data, index), history)


def _keep_sides(examples: Examples, known: KnownSides) -> Examples:
    """Move examples to the sides that they had before, unless that leaves one side empty."""
    if not len(known):
        return examples
    x = np.concatenate([examples.x, examples.test_x])
    y = np.concatenate([examples.y, examples.test_y])
    earlier = known.find(hash_rows(x))["side"]
    # An unknown example keeps the side that it has now: the test examples are the last rows.
    tested = np.where(earlier == UNKNOWN, np.arange(len(y)) >= len(examples.y), earlier == TEST)
    return Examples(x[~tested], y[~tested], x[tested], y[tested]) if 0 < tested.sum() < len(y) else examples


def encode_examples(
    x: Rows, y: npt.NDArray[Any], sample_weight: Rows | None = None, sources: Rows | None = None
) -> bytes:
    """Encode examples for DataBucket, as safetensors.

    `x` [n, ...] is float32, or uint8 for images. `y` [n, ...] is int32 or float32. The examples' weights, if they have
    any, follow as float32, and the keys of their sources as int64.
    """
    return b"".join(encode_in_pieces(x, y, sample_weight, sources))


def encode_in_pieces(
    x: Rows, y: npt.NDArray[Any], sample_weight: Rows | None = None, sources: Rows | None = None
) -> Iterator[bytes]:
    """Yield the bytes of `encode_examples` in pieces, so that `x` does not need to fit in memory."""
    kinds = {
        X: "uint8" if x.dtype == np.uint8 else "float32",
        Y: "float32" if y.dtype.kind == "f" else "int32",
        SAMPLE_WEIGHT: "float32",
        SOURCES: "int64",
    }
    given: dict[str, Rows | None] = {X: x, Y: y, SAMPLE_WEIGHT: sample_weight, SOURCES: sources}
    arrays = [(name, array) for name, array in given.items() if array is not None]
    yield _encode_header(tuple((name, tuple(array.shape), kinds[name]) for name, array in arrays))
    for name, array in arrays:
        kind = np.dtype(kinds[name]).newbyteorder("<")
        rows = max(1, PIECE_BYTES // max(1, prod(array.shape[1:]) * kind.itemsize))
        for begin in range(0, len(array), rows):
            yield array[begin : begin + rows].astype(kind, copy=False).tobytes()


@lru_cache(maxsize=1024)
def _encode_header(tensors: tuple[tuple[str, tuple[int, ...], str], ...]) -> bytes:
    """Return the header for tensors with these names, shapes and types. Many small clients have the same."""
    return weights.encode_header([TensorSpec(name=name, shape=shape, dtype=kind) for name, shape, kind in tensors])


def split_bodies(examples: Examples, split: Split) -> list[tuple[bytes, int]]:
    """Return each client's encoded examples and their number."""
    try:
        parts = dirichlet(groups_of(examples.y), split.clients, split.alpha, split.seed)
    except ValueError as error:
        raise UsageError(str(error)) from error
    arrays = [array for array in (examples.x, examples.y, examples.sample_weight) if array is not None]
    return [(encode_examples(*(array[part] for array in arrays)), len(part)) for part in parts]


def store(data: ObjectStore, key: str, body: bytes) -> None:
    """Store an object, unless it exists.

    Raises:
        DataInvalid: the stored object has other content.
    """
    written = data.put_once(key, body)
    if not written.created and data.get(key) != body:
        raise DataInvalid(f"{key} has unexpected content: an imported data set was modified")


def store_examples(
    data: ObjectStore,
    key: str,
    x: Rows,
    y: npt.NDArray[Any],
    sample_weight: Rows | None = None,
    sources: Rows | None = None,
) -> StoredObject:
    """Encode and store examples in pieces, unless the object exists."""
    pieces = encode_in_pieces(x, y, sample_weight, sources)
    return data.put_once(key, b"".join(pieces)).stored if is_small(x) else put_pieces(data, key, pieces)


def is_small(x: Rows) -> bool:
    """Return whether examples are in memory, and so few that the overhead of an object outweighs their bytes."""
    return isinstance(x, np.ndarray) and x.nbytes < SMALL_BYTES


def store_part(data: ObjectStore, key: str, client: str, body: bytes, examples: int) -> ClientData:
    """Store a client's encoded examples, unless they exist, and return their entry in the index."""
    store(data, key, body)
    return ClientData(client=client, key=key, num_examples=examples, sha256=compute_sha256(body))


def measure_token_share(task: Task, x: Array) -> float | None:
    """Return the share of the inputs for tokens that examples use, rounded up. None: there are no such inputs."""
    columns = columns_of(task)
    if columns is None or not columns.token_inputs or not len(x):
        return None
    share = count_tokens(x, columns.token_inputs).mean() / columns.token_inputs
    return ceil(share * TOKEN_SHARE_STEPS) / TOKEN_SHARE_STEPS


def store_test(data: ObjectStore, task: str, dataset_id: str, body: bytes) -> FileEntry:
    """Store the common test set, unless it exists, and return its entry in the index."""
    key = keys.test_data(task, dataset_id)
    store(data, key, body)
    return FileEntry(name=key.rsplit("/", 1)[-1], key=key, sha256=compute_sha256(body), size=len(body))


def store_index(data: ObjectStore, index: DataIndex) -> DataIndex:
    """Store the index, unless it exists, and return the stored one."""
    stored = find_record(data, keys.dataset_index(index.task, index.dataset_id), DataIndex)
    # `edgetrain prune` has deleted this data set before. It can come back only if all its files exist again.
    if stored and stored.deleted_at and index.file_keys.difference(data.keys(keys.datasets_prefix(index.task))):
        raise DataNotFound(PRUNED_MEANWHILE)
    return write_index(data, index)


def make_current(data: ObjectStore, index: DataIndex) -> None:
    """Make a completely stored data set the current one, which new runs use."""
    index_key = keys.dataset_index(index.task, index.dataset_id)
    if (stored := find_record(data, index_key, DataIndex)) is not None and stored.deleted_at is not None:
        raise DataNotFound(PRUNED_MEANWHILE)
    pointer = DatasetPointer(task=index.task, dataset_id=index.dataset_id, index_key=index_key)
    data.put(keys.dataset_pointer(index.task), pointer.model_dump_json().encode(), content_type=JSON)


def compute_sha256(body: bytes) -> str:
    """Return the SHA-256 in hex."""
    return hashlib.sha256(body).hexdigest()
