"""Import data that come with one part for each client, such as a folder of tables.

The source is read as a stream, and its parts are uploaded in several threads. A data set is immutable, and its id is a
hash of the files and the settings, so an interrupted import continues where it stopped. Runs see a data set only when
the task's pointer names it, which is written last.

`store_clients` decides which data set is needed: examples keep the sides (training or test) that they had in the task's
earlier data (`side_history.py`). `_store_dataset` then stores it.

A *part* is one client's training examples or its test examples (`held_out`), or a set that belongs to no client. The
*index* is the record that lists a data set's objects and counts.
"""

import hashlib
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final

import numpy as np

from edgetrain import __version__, keys, limits
from edgetrain.cloud.federation import Federation
from edgetrain.common.text.option_words import option
from edgetrain.contracts import ClientData, DataIndex, DatasetPointer, Encoding, FileEntry
from edgetrain.contracts.datasets import (
    CLIENT_FOLDS,
    EQUAL_BY_CHANCE,
    FORECASTS,
    RECURRING_INPUTS,
    TESTS_KNOWN_SOURCES,
)
from edgetrain.datasets.boxes.images import GENERATED, IMAGE_FOLDERS
from edgetrain.datasets.holdout.known_sides import NOTHING_KNOWN
from edgetrain.datasets.holdout.new_sources import NewSources
from edgetrain.datasets.holdout.overlap import (
    MIN_CAVEAT_SHARE,
    find_shared_rows,
    hash_examples,
    leave_out_copies,
    measure_chance,
)
from edgetrain.datasets.holdout.sources import NO_SOURCES
from edgetrain.datasets.sources import NO_CLIENT, ClientPart, ClientSource
from edgetrain.errors import DataFileInvalid, DataInvalid, DataNotFound
from edgetrain.importing.dataset_ids import compute_dataset_id
from edgetrain.importing.encoding import (
    Counts,
    count_labels,
    derive_encoding,
    select_client_counts,
    serialise_data_settings,
)
from edgetrain.importing.sampled_tests import HeldOutSample
from edgetrain.importing.side_history import FIRST_ID, KEPT, TRACED, is_same_import, update_history
from edgetrain.importing.stored_images import StoredImages
from edgetrain.importing.stored_sides import compute_test_share
from edgetrain.importing.task_data import (
    Check,
    encode_in_pieces,
    is_small,
    make_current,
    measure_token_share,
    store_examples,
    store_index,
)
from edgetrain.importing.trained_tests import is_new_to_all, store_marked
from edgetrain.inputs.declarations import describe_encoding, is_forecast
from edgetrain.models.detection.model_choice import MODEL_REASON
from edgetrain.notes import has_code
from edgetrain.server.validation.data_and_program import IMPORT_OPTIONS
from edgetrain.storage.base import ObjectStore, find_record, sha256_of
from edgetrain.tasks.base import Task, has_regression
from edgetrain.tasks.example_identity import Keys
from edgetrain.tasks.label_signs import count_signs, describe_signs

#: Parallel uploads; the same number of parts may wait in the queue.
UPLOADS: Final = 8
#: Maximum size of the test set for each round's model. The clients' own test sets are not limited.
TEST_EXAMPLES: Final = 10_000
SMALL_TEST: Final = (
    "The test set has less than half its share, because the other examples were for training before: "
    "for a larger one, give a larger --test-share, or --afresh"
)


@dataclass
class _Import:
    """State of an import."""

    data: ObjectStore
    task: str
    dataset_id: str
    #: Keys that exist from an interrupted import of the same data.
    existing: frozenset[str]
    encoding: Encoding
    images: StoredImages | None
    clients: dict[str, ClientData] = field(default_factory=dict)
    client_tests: dict[str, ClientData] = field(default_factory=dict)
    #: Client -> number of its training examples by label.
    labels: dict[str, Counts] = field(default_factory=dict)
    #: Client -> `count_signs` of its training labels.
    signs: dict[str, Counts] = field(default_factory=dict)
    #: `hash_examples` of each client's training examples; None for generated data, for forecasts, and for images,
    #: whose readers count copies.
    trained: list[Keys] | None = None

    def put(self, part: ClientPart) -> ClientPart | None:
        """Store a part, unless it exists, and record it. Thread-safe. Returns the part unless it is for training."""
        if self.images is not None:
            self.images.put(part)
        # Validation examples, and a test set that belongs to no client, get no object of their own. The caller samples
        # them.
        if part.validation or part.client == NO_CLIENT:
            return part
        key_of = keys.client_test_data if part.held_out else keys.client_data
        key = key_of(self.task, self.dataset_id, part.client)
        digest = self._hash_if_stored(key, part) if key in self.existing else None
        if digest is None:
            digest = store_examples(self.data, key, part.x, part.y, part.sample_weight, part.sources).sha256
        entry = ClientData(client=part.client, key=key, num_examples=len(part.y), sha256=digest)
        if part.held_out:
            self.client_tests[part.client] = entry
            return part
        if self.trained is not None:
            self.trained.append(hash_examples(part.x, part.y))
        self.clients[part.client] = entry
        self.labels[part.client] = count_labels(part.y, self.encoding)
        self.signs[part.client] = count_signs(part.y)
        return None

    def _hash_if_stored(self, key: str, part: ClientPart) -> str | None:
        """Return the SHA-256 of a part that is already stored, or None."""
        stored = self.data.find(key)
        if stored is None:
            return None
        digest = hashlib.sha256()
        for piece in encode_in_pieces(part.x, part.y, part.sample_weight, part.sources):
            digest.update(piece)
        stored_digest = stored.sha256 or sha256_of(self.data.open(key, version_id=stored.version_id, size=stored.size))
        if stored_digest != digest.hexdigest():
            raise DataInvalid(f"{key} has unexpected content: an imported data set was modified")
        return stored_digest


def import_clients(
    federation: Federation,
    task: Task,
    source: ClientSource,
    *,
    seed: int = 0,
    test_examples: int = TEST_EXAMPLES,
    progress: Callable[[int, int], None] | None = None,
) -> DataIndex:
    """Store each client's training and test examples, and make the data set current.

    Writes the objects first, then the index, then the pointer, so that runs never see a partial data set.

    Raises:
        DataFileInvalid, DataInvalid: see `store_clients`.
    """
    index = store_clients(federation, task, source, seed=seed, test_examples=test_examples, progress=progress)
    make_current(federation.data, index)
    return index


def store_clients(
    federation: Federation,
    task: Task,
    source: ClientSource,
    *,
    seed: int = 0,
    test_examples: int = TEST_EXAMPLES,
    long_tests: int | None = None,
    progress: Callable[[int, int], None] | None = None,
    check: Check | None = None,
) -> DataIndex:
    """Store each client's training and test examples and their index. Runs use them only after `make_current`.

    The id of the data set is a hash of its files and of the task's settings for examples, so a second call stores only
    what is missing. Examples keep the sides that they had in the task's earlier data, which are then part of the id.

    Args:
        federation: the deployment's stores.
        task: the task that gets the data.
        source: yields the clients' parts.
        seed: draws the common test set.
        test_examples: the most examples in that set. It is a random sample of all clients' test examples, on which each
            round's model is evaluated.
        long_tests: a further limit on that set, for texts with the most tokens. Of shorter texts, it may have more.
        progress: receives the number of stored parts and the total.
        check: raises an error if a part's examples do not fit the model.

    Raises:
        DataFileInvalid: a file does not have the expected layout.
        DataInvalid: a stored object of this data set was modified.
    """
    source.earlier_columns = columns_now(federation.data, task.name)
    data = federation.data
    current = None if source.starts_afresh else _find_current(federation.data, task.name)
    source.choose_default_test(current)
    settings = {**source.description(), "test_examples": test_examples, "seed": seed}
    if long_tests is not None:
        settings["long_tests"] = long_tests
    if source.test_clients:
        settings["test_clients"] = sorted(source.test_clients)
    # The id that these data have in a task without a history.
    first_id = compute_dataset_id(
        task.name, {**settings, **serialise_data_settings(task, derive_encoding(task, source.labels))}, []
    )
    if current is not None and is_same_import(current, first_id):
        return current
    # There are two ways to store the data: with the sides of earlier imports imposed, under an id that covers these
    # sides; or else by the source's own rule, under `first_id`. `store_marked` then enters what models know.
    history = update_history(federation, task.name)
    store = partial(_store_dataset, federation, task, source, progress=progress, check=check)
    kept = NOTHING_KNOWN
    if _draws(task, settings) and not source.starts_afresh:
        kept = history.sides_to_keep(data, current, task.name, settings["hold_out"])
    # Earlier sides are imposed, unless the data set without them exists and tests on nothing that was trained on.
    first = find_record(data, keys.dataset_index(task.name, first_id), DataIndex)
    if len(kept) and not is_new_to_all(federation, first, history):
        source.earlier_sides = kept
        source.earlier_settings = history.list_other_settings(data, task.name, describe_encoding(task))
        about = {FIRST_ID: first_id, "columns": kept.columns}
        dataset_id = compute_dataset_id(
            task.name, about, [hashlib.sha256(one.tobytes()).hexdigest() for one in (kept.entries, kept.owned)]
        )
        # If clients are divided apart, equal rows keep their sides only at one client, which `--clients N` changes.
        if settings["hold_out"].get("is_apart") and not source.has_owners:
            kept = NOTHING_KNOWN
        with suppress(_SideEmpty):  # all were trained on, and the rule alone chooses
            return store_marked(federation, store(dataset_id, {**settings, FIRST_ID: first_id}), history, kept)
    source.earlier_sides = NOTHING_KNOWN
    source.earlier_settings = ()
    try:
        return store_marked(federation, store(first_id, settings), history)
    except _SideEmpty as side:
        fault = f"task {task.name}: the {source.kind} data have no {side} examples: expected at least one"
        if str(side) == "test" and settings.get("hold_out", {}).get("share") == 0 and not source.has_common_test:
            fault += f"; only a regression does without them, so give a larger {option('test_share')}"
            if source.kind in ("csv", "npz"):
                fault += f", or a file of them as {option('public_test')}"
        elif str(side) == "test" and any(has_code(note, "sources") for note in source.notes):
            fault += (
                "; their sources, such as people, are too few to test one and still train on each class: "
                f"add more, or give {option('sources', NO_SOURCES)} if the model is only for those that it knows"
            )
        elif str(side) == "test" and source.has_owners:
            fault += (
                f"; if each client has only one example, test on whole clients with {option('test_clients', '0.2')}"
            )
        raise DataFileInvalid(". ".join([fault, *source.notes])) from None


class _SideEmpty(Exception):
    """A data set lacks examples on the side that the message names."""


def _draws(task: Task, settings: Mapping[str, Any]) -> bool:
    """Return whether a source with this description draws examples in a way that heeds their earlier sides."""
    hold_out = settings.get("hold_out")
    if hold_out is None or is_forecast(task):
        return False
    # "by" marks a hold-out that draws by the examples' content. With "last", the latest rows are taken instead.
    return task.kind == "detection" or ("by" in hold_out and hold_out["share"] > 0 and not hold_out["last"])


def _store_dataset(
    federation: Federation,
    task: Task,
    source: ClientSource,
    dataset_id: str,
    settings: Mapping[str, Any],
    *,
    progress: Callable[[int, int], None] | None,
    check: Check | None,
) -> DataIndex:
    """Store the source's parts, the common test set and the index under this id, unless that data set exists.

    Raises:
        _SideEmpty: there are no training examples, or no test examples.
    """
    data = federation.data
    encoding = derive_encoding(task, source.labels)
    seed = settings["seed"]
    test_examples = settings["test_examples"]
    existing_index = find_record(data, keys.dataset_index(task.name, dataset_id), DataIndex)
    # A retired data set was deleted or had a client erased, so objects that its index names may be missing.
    if existing_index is not None and not existing_index.is_retired:
        return existing_index
    existing = frozenset(data.keys(keys.dataset_prefix(task.name, dataset_id)))
    bucket = federation.outputs.data_bucket
    images = StoredImages(data, bucket, task.name, source.labels) if task.kind == "detection" else None
    state = _Import(data, task.name, dataset_id, existing, encoding, images)
    if images is not None or source.kind == IMAGE_FOLDERS:  # a function holds them in memory
        test_examples = min(test_examples, max(1, limits.MEASURED_IMAGES_BYTES // task.x.size))
    elif source.kind != GENERATED and not is_forecast(task):
        state.trained = []
    tests = HeldOutSample(test_examples, seed, are_forecasts=is_forecast(task))
    validations = HeldOutSample(test_examples, seed)
    hold_out = settings.get("hold_out", {})
    new_sources = NewSources(source.earlier_sides, is_drawn=bool(hold_out.get("share")) and not source.test_clients)
    # A test on the latest examples asks how a model does later, also for people whom it knows.
    is_later = hold_out.get("last") or is_forecast(task)
    read_parts = source.read_parts() if is_later else new_sources.filter(source.read_parts())
    for number, held_out in enumerate(_store_parts(state, read_parts, check)):
        # If the source has a separate common test set, the clients' own test examples stay out of the sample.
        if held_out is not None and (held_out.client == NO_CLIENT or not source.has_common_test):
            (validations if held_out.validation else tests).add(
                held_out.client, held_out.x, held_out.y, held_out.sample_weight, held_out.sources
            )
        if progress is not None:
            progress(number + 1, len(source))
    if not state.clients:
        raise _SideEmpty("training")
    if not tests:
        # A regression's result is its coefficients, so it may be fitted to all rows.
        if not has_regression(task) or hold_out.get("share") != 0 or source.has_common_test:
            raise _SideEmpty("test")
        tests.add(NO_CLIENT, np.zeros((0, *task.x.shape), np.float32), np.zeros((0, *task.y[0].shape), np.float32))
    shared = np.zeros(len(tests), np.bool_)
    may_be_chance = False
    chance = 0.0
    recurring_share = 0.0
    if state.trained and tests:
        trained = np.concatenate(state.trained)
        # Equal inputs that were recorded at different times are not copies.
        is_recurring = np.isin(trained[:, 0], source.recurring_inputs)
        trained = trained[~is_recurring]
        chance = measure_chance(trained)
        shared, may_be_chance = find_shared_rows(trained, chance, *tests.arrays()[:2])
        recurring_share = float(is_recurring.mean())
    left_out, notes, caveats = leave_out_copies(shared, may_be_chance=may_be_chance)
    tests.remove(left_out)
    token_share = measure_token_share(task, tests.arrays()[0])
    if token_share is not None and "long_tests" in settings:
        tests.remove(np.arange(len(tests)) >= int(settings["long_tests"] / token_share))
    index = DataIndex(
        task=task.name,
        dataset_id=dataset_id,
        clients=tuple(state.clients[name] for name in sorted(state.clients)),
        client_tests=tuple(state.client_tests[name] for name in sorted(state.client_tests)),
        test=_store_sample(data, keys.test_data(task.name, dataset_id), tests),
        test_examples=len(tests),
        token_share=token_share,
        test_row_clients=tests.list_clients() if source.test_clients else (),
        test_row_owners=tests.list_owners(),
        labels_by_client=select_client_counts(state.labels),
        validation=_store_sample(data, keys.validation_data(task.name, dataset_id), validations)
        if validations
        else None,
        validation_examples=len(validations),
        labels=source.labels,
        pictures=None if images is None else images.finish(dataset_id),
        source={
            **settings,
            "imported_with": __version__,
            **({IMPORT_OPTIONS: list(source.import_options)} if source.import_options else {}),
            **({CLIENT_FOLDS: True} if source.has_client_folds else {}),
            **({FORECASTS: True} if is_forecast(task) else {}),
            **describe_signs(task, np.sum([*state.signs.values()], axis=0)),
            **({RECURRING_INPUTS: True} if recurring_share >= MIN_CAVEAT_SHARE else {}),
            **({EQUAL_BY_CHANCE: chance} if chance else {}),
            **({TESTS_KNOWN_SOURCES: True} if new_sources.caveats else {}),
            **({TRACED: True} if source.has_traced_sides else {}),
            **({MODEL_REASON: source.model_reason} if source.model_reason else {}),
        },
        encoding=encoding,
        examples_per_label=tuple(np.sum(list(state.labels.values()), axis=0).tolist()),
        caveats=(*source.caveats, *new_sources.caveats, *caveats),
        columns=source.columns,
    )
    all_notes = [*source.notes, *new_sources.notes, *notes]
    # This key is there only if earlier sides were imposed.
    if FIRST_ID in settings:
        all_notes.append(KEPT)
        if 0 < compute_test_share(index) < settings["hold_out"]["share"] / 2:
            all_notes.append(SMALL_TEST)
    # An index that names a missing file would fail every run on it, and every later erasure.
    if index.file_keys.difference(data.keys(keys.datasets_prefix(task.name))):
        raise DataNotFound(
            "`edgetrain data erase` or `edgetrain prune` has deleted a part of these data during their import: "
            "repeat the erasure, if there was one, and import them again without that client's files"
        )
    return store_index(data, index.with_notes(all_notes))


def _store_sample(data: ObjectStore, key: str, sample: HeldOutSample) -> FileEntry:
    stored = store_examples(data, key, *sample.arrays())
    return FileEntry(name=key.rsplit("/", 1)[-1], key=key, sha256=stored.sha256, size=stored.size)


def columns_now(data: ObjectStore, task: str) -> tuple[str, ...]:
    """Return the columns of the task's current data, if it was imported from tables."""
    index = _find_current(data, task)
    return () if index is None else index.columns


def _find_current(data: ObjectStore, task: str) -> DataIndex | None:
    """Return the task's current data; None also if their index is missing, which an import repairs."""
    pointer = find_record(data, keys.dataset_pointer(task), DatasetPointer)
    return None if pointer is None else find_record(data, pointer.index_key, DataIndex)


def _store_parts(state: _Import, parts: Iterable[ClientPart], check: Check | None) -> Iterator[ClientPart | None]:
    """Store the parts in parallel, and yield the result of each in order (None for a training part)."""
    waiting: deque[Future[ClientPart | None]] = deque()
    pool = ThreadPoolExecutor(UPLOADS, thread_name_prefix="import")
    try:
        for part in parts:
            if check is not None:
                check(f"client {part.client}" if part.client else "the test set", part.x)
            # A store without a network (`ahead` is 0) takes a small part sooner than a thread could. No part may be
            # waiting, because the results have to keep their order.
            if is_small(part.x) and not (waiting or state.data.ahead):
                yield state.put(part)
                continue
            waiting.append(pool.submit(state.put, part))
            # Waiting here keeps the reader from running ahead of the uploads, and so bounds the memory.
            if len(waiting) == 2 * UPLOADS:
                yield waiting.popleft().result()
        while waiting:
            yield waiting.popleft().result()
    finally:
        pool.shutdown(cancel_futures=True)
