"""Find the test examples of a data set on which the models of the task's other data sets have trained (ADR 61).

Functions cannot read training data, so an import enters the result in its index, and
`server/validation/new_tests.py` leaves those examples out. An *earlier* data set is one that a model has trained on.
"""

from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

import numpy as np

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.common.array_types import Array
from edgetrain.contracts import DataIndex, RunRecord
from edgetrain.contracts.datasets import FORECASTS, TESTS_KNOWN_SOURCES, are_enough
from edgetrain.datasets.boxes.images import IMAGE_FOLDERS
from edgetrain.datasets.holdout.known_sides import NOTHING_KNOWN, TEST, KnownSides
from edgetrain.importing.dataset_ids import compute_dataset_id
from edgetrain.importing.side_history import FIRST_ID, TRACED, SideHistory
from edgetrain.importing.stored_sides import Part, count_examples, find_dataset, find_sides, read_parts, read_test
from edgetrain.notes import has_code
from edgetrain.server.state.current_task import write_index
from edgetrain.storage.base import ObjectStore, find_record
from edgetrain.tasks.example_identity import Mask


def mark_trained_tests(
    federation: Federation, index: DataIndex, history: SideHistory, kept: KnownSides = NOTHING_KNOWN
) -> DataIndex:
    """Return the index with entries for what the history's data sets have trained on. Nothing is stored.

    `kept` has the sides that its import has imposed.
    """
    search = _Search(federation.data, index, history, kept)
    tests = {**index.trained_tests}
    client_tests = {*index.trained_client_tests}
    for dataset_id in sorted({*history.datasets} - {index.dataset_id}):
        trained, knows_clients = search.find_trained(dataset_id)
        if trained is None or trained.any():
            tests[dataset_id] = None if trained is None else format_rows(trained)
        if knows_clients:
            client_tests.add(dataset_id)
    marked = index.model_copy(update={"trained_tests": tests, "trained_client_tests": tuple(sorted(client_tests))})
    return add_private_runs(federation, marked)


def add_private_runs(federation: Federation, index: DataIndex) -> DataIndex:
    """Repeat the index's entries under the ids of their private runs, whose versions name no data set."""
    tests = {**index.trained_tests}
    client_tests = {*index.trained_client_tests}
    for row in federation.state_table.runs() if tests or client_tests else ():
        run = find_record(federation.runs, keys.run_record(row.run_id), RunRecord) if row.task == index.task else None
        if run is not None and run.is_protected:
            if run.dataset_id in tests:
                tests[run.run_id] = tests[run.dataset_id]
            if run.dataset_id in client_tests:
                client_tests.add(run.run_id)
    return index.model_copy(update={"trained_tests": tests, "trained_client_tests": tuple(sorted(client_tests))})


def store_marked(
    federation: Federation, index: DataIndex, history: SideHistory, kept: KnownSides = NOTHING_KNOWN
) -> DataIndex:
    """Return a stored data set after `mark_trained_tests`.

    An index never changes, so new entries get a new one, with another id and the same objects.
    """
    if (marked := mark_trained_tests(federation, index, history, kept)) == index:
        return index
    if None in marked.trained_tests.values():
        marked = marked.with_notes([note for note in marked.read_notes() if not has_code(note, "sides_kept")])
    about = marked.model_dump(include={"dataset_id", "trained_tests", "trained_client_tests"})
    changes = {
        "dataset_id": compute_dataset_id(index.task, about, []),
        "source": {FIRST_ID: index.dataset_id, **index.source},
    }
    return write_index(federation.data, marked.model_copy(update=changes))


def is_new_to_all(federation: Federation, index: DataIndex | None, history: SideHistory) -> bool:
    """Return whether a data set exists, and can be used again because no model has trained on what it holds out."""
    # A retired data set has lost files to an erasure or a deletion. Only test examples are checked, so a data set with
    # validation examples must have been in use already.
    if index is None or index.is_retired or (index.validation is not None and index.dataset_id not in history.datasets):
        return False
    return not mark_trained_tests(federation, index, history).trained_tests


def describe_trained_tests(index: DataIndex) -> list[str]:
    """Return what a data set's entries mean for the task's versions, if it has any."""
    if not index.trained_tests:
        return []
    known = [None if bits is None else int(bits, 16).bit_count() for bits in index.trained_tests.values()]
    most = max(count or 0 for count in known)
    cause = f"Earlier versions have trained on up to {most:,} of the {index.test_examples:,} test examples"
    if None in known:
        cause = "Nothing shows which test examples some earlier versions have trained on"
    elif are_enough(index.test_examples - most, index.test_examples):
        return [f"{cause}, and are measured on the others."]
    return [f"{cause}, so they are not comparable, and cannot be continued."]


def format_rows(rows: Mask) -> str:
    """Return a mask as the hexadecimal number whose lowest bit is its first row."""
    return f"{int.from_bytes(np.packbits(rows, bitorder='little').tobytes(), 'little'):x}"


def keep_rows(index: DataIndex, kept: Mask) -> dict[str, str | None]:
    """Return the index's `trained_tests` for a test set of only the `kept` rows."""
    rows = np.flatnonzero(kept).tolist()
    return {
        name: bits and format_rows(np.array([known >> row & 1 for row in rows], np.bool_))
        for name, bits in index.trained_tests.items()
        for known in [int(bits or "0", 16)]
    }


def tests_later(index: DataIndex) -> bool:
    """Return whether the test examples are each client's latest. The model is then meant for known sources."""
    return FORECASTS in index.source or bool(_get_hold_out(index).get("last"))


@dataclass
class _Search:
    """Looks for one data set's test examples in the `history`."""

    data: ObjectStore
    index: DataIndex
    history: SideHistory
    kept: KnownSides
    _sides: dict[str, KnownSides | None] = field(default_factory=dict)

    def find_trained(self, dataset_id: str) -> tuple[Mask | None, bool]:
        """Return the test rows that a data set's models know, or None if they cannot be told.

        The second result says whether these models may know examples of the clients' own test sets.
        """
        index = self.index
        nothing = np.zeros(index.test_examples, np.bool_), False
        earlier = find_dataset(self.data, index.task, dataset_id)
        if earlier is not None and _has_same_tests(index, earlier):
            return nothing
        if earlier is None or dataset_id in self.history.unreadable or self._tests_erased_client(dataset_id):
            return None, True
        if index.test_row_clients and not self._can_recognise(earlier):
            tested = self._find_clients(earlier)
            return tested, bool(tested.any())
        # Equal inputs at different times are no copies, so they count only if nothing else rules an overlap out.
        if index.has_recurring_inputs or not self._can_recognise(earlier):
            # A log that has lost its end is tested on an earlier period.
            has_shrunk = self._can_recognise(earlier) and count_examples(index) < count_examples(earlier)
            if (_is_later(index, earlier) and not has_shrunk) or self._keeps_sides(earlier):
                return nothing
            if not self._can_recognise(earlier):
                return None, True
        # Usually no model at all knows a test example, and then no earlier data set has to be read.
        if not self._is_any_known and not self._find_clients(earlier).any():
            return nothing
        if (known := self._read_sides(earlier)) is None:
            return None, True
        trained, knows_clients = self._match(known)
        trained |= self._find_clients(earlier)
        return trained, knows_clients or bool(trained.any() and index.test_row_owners)

    def _can_recognise(self, earlier: DataIndex) -> bool:
        """Return whether a test example has a key by which it is found among those of an earlier data set."""
        # Photographs are recognised in any size.
        if self.index.pictures is not None or self.index.source.get("kind") == IMAGE_FOLDERS:
            return True
        return _encodes_alike(self.index, earlier) and len(self._test.keys) > 0

    def _keeps_sides(self, earlier: DataIndex) -> bool:
        """Return whether the import's rule has kept an earlier data set's training examples out of the test set."""
        index = self.index
        # Other settings cut other examples from the same files, unless the import has traced the files.
        if _get_settings(earlier) != _get_settings(index) and index.client_tests:
            if {one.client for one in earlier.clients}.isdisjoint(one.client for one in index.client_tests):
                return True
            if TRACED not in index.source:
                return False
        # If clients are divided apart, equal rows keep their sides only at the same client.
        by_owner = _get_hold_out(index).get("is_apart", False)
        kept = self.kept.owned if by_owner else self.kept.entries
        if not len(kept):
            return False
        # Under their earlier encoding, examples that a later import has moved to the test set still seem to train.
        latest = find_dataset(self.data, index.task, self.history.datasets[-1])
        if not _encodes_alike(index, earlier) and (
            latest is None or latest.find_trained_tests(earlier.dataset_id) != 0
        ):
            return False
        if not len(moved := kept["key"][kept["trained"] & (kept["side"] == TEST)]):
            return True
        known = self._read_sides(earlier)
        return (
            known is not None
            and not KnownSides(known.owned if by_owner else known.entries).find(moved)["trained"].any()
        )

    def _tests_erased_client(self, dataset_id: str) -> bool:
        """Return whether the test set has a client that was erased from a data set, with other test examples there.

        An erasure also forgets that client's sides, so only equal checksums of its test examples rule out an overlap.
        """
        earlier = find_record(self.data, keys.dataset_index(self.index.task, dataset_id), DataIndex)
        if earlier is None:
            return False
        had, has = ({one.client: one.sha256 for one in index.client_tests} for index in (earlier, self.index))
        return any(has[client] != had.get(client) for client in earlier.erased if client in has)

    def _find_clients(self, earlier: DataIndex) -> Mask:
        """Return the rows of whole test clients that an earlier data set has for training."""
        if not self.index.test_row_clients:
            return np.zeros(self.index.test_examples, np.bool_)
        owners = self.index.test_row_owners or ("",) * self.index.test_examples
        return np.isin(owners, [one.client for one in earlier.clients])

    def _match(self, known: KnownSides) -> tuple[Mask, bool]:
        """Return the test rows that are trained, or whose sources are; and whether the clients' test sets have any."""
        test = self._test
        trained: Array = known.find(test.keys, test.fingerprints)["trained"].copy()
        by_source = not tests_later(self.index) and TESTS_KNOWN_SOURCES not in self.index.source
        knows_clients = False
        for part in self._parts:
            found = known.find(part.keys, part.fingerprints)["trained"]
            knows_clients |= bool(part.client and found[part.sides == TEST].any())
            # An earlier data set may lack sources, or have other keys for them, so its examples give them away.
            if by_source and part.sources is not None and test.sources is not None and found.any():
                trained |= np.isin(test.sources, part.sources[found])
        if by_source and test.sources is not None:
            trained |= known.find(test.sources)["trained"]
        return trained, knows_clients

    def _read_sides(self, earlier: DataIndex) -> KnownSides | None:
        """Return one earlier data set's sides. Only the last result is kept, because it may be large."""
        if earlier.dataset_id not in self._sides:
            sides = find_sides(self.data, earlier, self.history.known, is_trained=True)
            self._sides = {earlier.dataset_id: None if sides is None else NOTHING_KNOWN.merge(sides)}
        return self._sides[earlier.dataset_id]

    @cached_property
    def _is_any_known(self) -> bool:
        trained, knows_clients = self._match(self.history.known)
        return knows_clients or bool(trained.any())

    @cached_property
    def _test(self) -> Part:
        return read_test(self.data, self.index, self.history.known)

    @cached_property
    def _parts(self) -> list[Part]:
        """The clients' examples, unless the import has kept every trained one, and its source, out of the test set."""
        if self.kept.excludes_overlap(by_owner=_get_hold_out(self.index).get("is_apart", False)):
            return []
        return [*read_parts(self.data, self.index, self.history.known)]


def _has_same_tests(index: DataIndex, earlier: DataIndex) -> bool:
    """Return whether two data sets have the same test examples, perhaps in another encoding of the user's file."""
    own_file = index.source.get("test_sha256")
    if own_file is not None and own_file == earlier.source.get("test_sha256") and not index.client_tests:
        return True
    had, has = ({one.test.sha256, *(test.sha256 for test in one.client_tests)} for one in (earlier, index))
    return has <= had


def _is_later(index: DataIndex, earlier: DataIndex) -> bool:
    """Return whether both test on the latest examples, and the test has not grown, nor got clients that trained."""
    tested_whole = set(index.source.get("test_clients", ()))
    return (
        tests_later(index)
        and tests_later(earlier)
        and _get_share(index) <= _get_share(earlier)
        and tested_whole.isdisjoint(one.client for one in earlier.clients)
    )


def _encodes_alike(index: DataIndex, earlier: DataIndex) -> bool:
    """Return whether equal examples have equal inputs in both."""
    one = index.encoding
    other = earlier.encoding
    if one is None or other is None:
        return True
    return (one.x, one.columns, one.input_settings) == (other.x, other.columns, other.input_settings)


def _get_share(index: DataIndex) -> float:
    """Return the share of each client's examples that an import was asked to hold out."""
    from edgetrain.datasets.logs.forecast_source import TEST_SHARE

    hold_out = _get_hold_out(index)
    is_default = bool(hold_out.get("together"))
    return TEST_SHARE if is_default and FORECASTS in index.source else float(hold_out.get("share", 0))


def _get_hold_out(index: DataIndex) -> dict[str, Any]:
    return dict(index.source.get("hold_out") or {})


def _get_settings(index: DataIndex) -> dict[str, Any]:
    return index.encoding.input_settings if index.encoding else {}
